/* parent_only.c: see parent_only.h. */
#include "broker/parent_only.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <unistd.h>

#include "broker/base/minmax.h"

/* The kernel assigns the lowest free number, so a search ends after this many unused ones. */
#define UNUSED_RUN 1024
/* A program may fork faster than its disk opens a file. The last attempt accepts a child's copy. */
#define OPEN_ATTEMPTS 100u
/* A fork waits no longer for a bind, which may need a name server, or a lock of the allocator that
 * the fork already holds. */
#define BIND_WAIT_MS 1000u

/* Tells one file or socket from all others. A Unix socket has only its address, which the accepted
 * connections share. A TCP socket has both parts, and a file has no address. */
typedef struct identity {
    uint64_t device, inode;
    union {
        struct sockaddr any;
        struct sockaddr_un local;
        uint8_t bytes[sizeof(struct sockaddr_storage)];
    } address;
} identity_t;

typedef struct entry {
    struct entry *next;
    identity_t identity;
    int fd; /* -1 if it is not known */
    bool is_socket;
    bool found; /* only during parent_only_prune */
    bool open;  /* otherwise the entry is about to be removed */
} entry_t;

static pthread_once_t handlers_once = PTHREAD_ONCE_INIT;
static bool handlers_installed;
static pthread_mutex_t entries_lock = PTHREAD_MUTEX_INITIALIZER; /* guards what follows */
static entry_t *entries;
static uint64_t forks;
static unsigned binds; /* that are under way */

/* ---- recognizing descriptors ---- */

/* Unlike fstat, this does not ask the server of a network file system. */
static bool inode_read(int fd, identity_t *out) {
    struct statx status;
    if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &status) != 0)
        return false;
    out->device = makedev(status.stx_dev_major, status.stx_dev_minor);
    out->inode = status.stx_ino;
    return true;
}

/* Returns false, with errno, if `fd` is no socket. */
static bool socket_read(int fd, identity_t *out) {
    socklen_t size = sizeof out->address;
    memset(out, 0, sizeof *out);
    return getsockname(fd, &out->address.any, &size) == 0 &&
           (out->address.any.sa_family == AF_UNIX || inode_read(fd, out));
}

static bool identity_equal(const identity_t *one, const identity_t *other) {
    return one->device == other->device && one->inode == other->inode &&
           memcmp(one->address.bytes, other->address.bytes, sizeof one->address.bytes) == 0;
}

static entry_t *entry_find(const identity_t *identity) {
    entry_t *entry = entries;
    while (entry && !(entry->open && identity_equal(&entry->identity, identity)))
        entry = entry->next;
    return entry;
}

/* Calls `visit` for each descriptor of a listed socket. ZeroMQ opens and closes them in its own
 * thread, without telling their numbers. */
static void sockets_visit(void (*visit)(entry_t *entry, int fd)) {
    int end = 0;
    for (const entry_t *entry = entries; entry; entry = entry->next)
        if (entry->open)
            end = MAX_OF(end, entry->fd + UNUSED_RUN);
    for (int fd = 0; fd < end; fd++) {
        identity_t identity;
        bool is_socket = socket_read(fd, &identity);
        if (is_socket || errno != EBADF)
            end = MAX_OF(end, fd + UNUSED_RUN);
        entry_t *entry = is_socket ? entry_find(&identity) : NULL;
        if (entry)
            visit(entry, fd);
    }
}

/* ---- the fork handlers ---- */

static void fork_begin(void) {
    (void) pthread_mutex_lock(&entries_lock);
    for (unsigned waited_ms = 0; binds > 0 && waited_ms < BIND_WAIT_MS; waited_ms++) {
        (void) pthread_mutex_unlock(&entries_lock);
        (void) usleep(1000);
        (void) pthread_mutex_lock(&entries_lock);
    }
    forks++;
}

static void fork_end(void) {
    (void) pthread_mutex_unlock(&entries_lock);
}

static void socket_close(entry_t *entry, int fd) {
    (void) entry;
    (void) close(fd);
}

/* The entries are freed later, because the host's allocator may not be usable yet. */
static void child_begin(void) {
    int error = errno;
    sockets_visit(socket_close);
    for (entry_t *entry = entries; entry; entry = entry->next) {
        identity_t found;
        memset(&found, 0, sizeof found);
        if (entry->open && !entry->is_socket && inode_read(entry->fd, &found) &&
            identity_equal(&entry->identity, &found))
            (void) close(entry->fd);
        entry->open = false;
    }
    binds = 0;
    errno = error;
    fork_end();
}

static void handlers_install(void) {
    handlers_installed = pthread_atfork(fork_begin, fork_end, child_begin) == 0;
}

/* ---- the list ---- */

static void list_enter(void) {
    (void) pthread_once(&handlers_once, handlers_install);
    (void) pthread_mutex_lock(&entries_lock);
}

/* Also removes the entries that are no longer open. They are freed without the mutex, because a
 * fork may already hold the allocator's locks while it waits for the mutex. */
static void list_leave(void) {
    entry_t *removed = NULL;
    for (entry_t **link = &entries, *entry; (entry = *link) != NULL;) {
        if (entry->open) {
            link = &entry->next;
            continue;
        }
        *link = entry->next;
        entry->next = removed;
        removed = entry;
    }
    (void) pthread_mutex_unlock(&entries_lock);
    for (entry_t *next; removed; removed = next) {
        next = removed->next;
        free(removed);
    }
}

/* Returns false without memory. */
static bool entry_add(const identity_t *identity, int fd, bool is_socket) {
    entry_t *entry = malloc(sizeof *entry);
    if (!entry)
        return false;
    list_enter();
    *entry = (entry_t){
        .next = entries, .identity = *identity, .fd = fd, .is_socket = is_socket, .open = true};
    entries = entry;
    list_leave();
    return handlers_installed;
}

/* ---- files ---- */

static uint64_t forks_count(void) {
    list_enter();
    uint64_t count = forks;
    list_leave();
    return count;
}

/* A child that is forked before the file is listed keeps its copy, and would share a lock that is
 * taken later. So the file is opened again after such a fork. */
int parent_only_open(const char *path, int flags) {
    for (unsigned attempt = 1;; attempt++) {
        identity_t identity;
        memset(&identity, 0, sizeof identity);
        uint64_t before = forks_count();
        int fd = open(path, flags | O_CLOEXEC, 0600);
        if (fd < 0 || !inode_read(fd, &identity)) /* a sandbox may forbid statx */
            return fd;
        bool listed = entry_add(&identity, fd, false);
        if (listed && (forks_count() == before || attempt == OPEN_ATTEMPTS))
            return fd;
        parent_only_close(&fd);
        if (!listed) {
            errno = ENOMEM;
            return -1;
        }
    }
}

/* Closing alone would leave the locks to a child that has not run the handler, such as one of
 * posix_spawn before its exec. */
void parent_only_close(int *fd) {
    if (*fd < 0)
        return;
    (void) flock(*fd, LOCK_UN);
    (void) fcntl(*fd, F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK});
    list_enter();
    for (entry_t *entry = entries; entry; entry = entry->next)
        if (!entry->is_socket && entry->fd == *fd)
            entry->open = false;
    list_leave();
    (void) close(*fd);
    *fd = -1;
}

/* ---- sockets ---- */

void parent_only_bind_begin(void) {
    list_enter();
    binds++;
    list_leave();
}

void parent_only_bind_end(void) {
    list_enter();
    binds--;
    list_leave();
}

void parent_only_port(int listener) {
    identity_t identity;
    parent_only_prune(); /* a port is opened again whenever the secrets change */
    if (socket_read(listener, &identity))
        (void) entry_add(&identity, listener, true);
}

void parent_only_socket(const char *path) {
    identity_t identity;
    memset(&identity, 0, sizeof identity);
    identity.address.local.sun_family = AF_UNIX;
    snprintf(identity.address.local.sun_path, sizeof identity.address.local.sun_path, "%s", path);
    (void) entry_add(&identity, -1, true);
}

static void socket_keep(entry_t *entry, int fd) {
    (void) fd;
    entry->found = true;
}

void parent_only_prune(void) {
    list_enter();
    sockets_visit(socket_keep);
    for (entry_t *entry = entries; entry; entry = entry->next) {
        if (entry->is_socket)
            entry->open = entry->found;
        entry->found = false;
    }
    list_leave();
}
