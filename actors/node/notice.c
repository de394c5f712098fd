/* notice.c: see notice.h. */
#include "actors/node/notice.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/layout.h"
#include "broker/parent_only.h"
#include "drax.h"
#include "store/home/owner.h"

#define NOTICE_FILE "run/notice"
#define SOUND "drax-sound"
#define FAILED "drax-failed"
#define PULSE_OFFSET (1 << 30) /* far beyond the lock whose length is a process id */
#define STANDBY_OFFSET (1 << 29)
#define NOTICE_BYTES                                                                               \
    (sizeof SOUND + LIMIT_ADDR_BYTES + (size_t) LIMIT_PEERS_BYTES + LIMIT_PATH_BYTES)

typedef enum { FIELD_STATE, FIELD_ADDR, FIELD_PEER, FIELD_KEY, FIELDS, FIELD_REASON = 1 } field_t;

typedef struct notice {
    char bytes[NOTICE_BYTES + FIELDS]; /* ends in zeros, so that a missing field is empty */
} notice_t;

static const char *field_of(const notice_t *self, field_t field) {
    const char *text = self->bytes;
    for (field_t before = FIELD_STATE; before < field; before++)
        text += strlen(text) + 1;
    return text;
}

static int file_open(const char *home, int flags) {
    return parent_only_open(layout_path(home, NOTICE_FILE).text, flags | O_NOFOLLOW | O_NONBLOCK);
}

/* Returns 0, or an errno if the file cannot be opened. */
static int notice_read(notice_t *out, const char *home) {
    memset(out, 0, sizeof *out);
    int fd = file_open(home, O_RDONLY);
    if (fd < 0)
        return errno;
    (void) !read(fd, out->bytes, NOTICE_BYTES);
    parent_only_close(&fd);
    return 0;
}

/* Returns the size. It has `addr` as it was given, because two processes of a fleet's instance can
 * find different routes to the shared name. */
static size_t notice_compose(notice_t *out, const settings_t *settings, bool unbound) {
    char peers[LIMIT_PEERS_BYTES];
    settings_peers(settings, peers);
    return 1 + (size_t) snprintf(out->bytes, sizeof out->bytes, SOUND "%c%s%c%s%c%s", 0,
                                 unbound ? "" : settings->addr_given, 0, peers, 0, settings->key);
}

/* ---- the node's side ---- */

int notice_open(int *fd, const char *home) {
    *fd = file_open(home, O_RDWR | O_CREAT);
    if (*fd < 0)
        return errno;
    owner_give(home, layout_path(home, NOTICE_FILE).text);
    return 0;
}

/* An unchanged notice is not written again, so that a restart needs no free space. */
int notice_publish(int fd, const settings_t *settings, bool unbound) {
    notice_t wanted, found;
    size_t size = notice_compose(&wanted, settings, unbound);
    bool same =
        notice_read(&found, settings->home) == 0 && memcmp(wanted.bytes, found.bytes, size) == 0;
    ssize_t written = same ? (ssize_t) size : pwrite(fd, wanted.bytes, size, 0);
    if (written != (ssize_t) size)
        return written < 0 ? errno : ENOSPC;
    struct flock lock = {.l_type = F_WRLCK, .l_len = getpid()};
    return fcntl(fd, F_OFD_SETLK, &lock) == 0 ? 0 : errno;
}

void notice_pulse_set(int fd, int64_t pulse) {
    const short type = pulse == NOTICE_SERVING ? F_UNLCK : F_WRLCK;
    (void) fcntl(fd, F_OFD_SETLK,
                 &(struct flock){.l_type = type, .l_start = PULSE_OFFSET, .l_len = pulse});
}

void notice_close(int *fd, const char *failure) {
    if (*fd >= 0 && failure) {
        notice_t notice;
        int size = 1 + snprintf(notice.bytes, sizeof notice.bytes, FAILED "%c%.1000s", 0, failure);
        (void) fcntl(*fd, F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK});
        if (pwrite(*fd, notice.bytes, (size_t) size, 0) != size)
            (void) !ftruncate(*fd, 0);
    }
    parent_only_close(fd);
}

/* ---- a standby's side ---- */

static struct flock lock_find(const char *home) {
    struct flock lock = {.l_type = F_RDLCK, .l_len = 1};
    int fd = file_open(home, O_RDONLY);
    if (fd < 0 || fcntl(fd, F_OFD_GETLK, &lock) != 0)
        lock.l_type = F_UNLCK;
    parent_only_close(&fd);
    return lock;
}

static int byte_lock(int fd, short type, off_t offset) {
    return fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = type, .l_start = offset, .l_len = 1});
}

void notice_standby_add(int fd) {
    (void) byte_lock(fd, F_RDLCK, STANDBY_OFFSET);
}

bool notice_has_other_standby(int fd) {
    struct flock lock = {.l_type = F_WRLCK, .l_start = STANDBY_OFFSET, .l_len = 1};
    return fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

bool notice_standby_remove(int fd) {
    (void) byte_lock(fd, F_UNLCK, STANDBY_OFFSET);
    return !notice_has_other_standby(fd) &&
           (byte_lock(fd, F_WRLCK, STANDBY_OFFSET + 1) == 0 || errno != EAGAIN);
}

bool notice_live(const char *home) {
    return lock_find(home).l_type != F_UNLCK;
}

int64_t notice_pulse(const char *home) {
    struct flock live = {.l_type = F_RDLCK, .l_len = 1};
    struct flock pulse = {.l_type = F_RDLCK, .l_start = PULSE_OFFSET};
    int fd = file_open(home, O_RDONLY);
    const bool known =
        fd >= 0 && fcntl(fd, F_OFD_GETLK, &live) == 0 && fcntl(fd, F_OFD_GETLK, &pulse) == 0;
    parent_only_close(&fd);
    if (!known)
        return NOTICE_SERVING;
    return live.l_type == F_UNLCK ? NOTICE_NO_NODE : pulse.l_len; /* 0 without that lock */
}

int notice_process(const char *home) {
    const struct flock lock = lock_find(home);
    return lock.l_type == F_UNLCK ? 0 : (int) lock.l_len;
}

static bool same_file(const char *path, const char *other_path) {
    struct stat one, other;
    return stat(path, &one) == 0 && stat(other_path, &other) == 0 && one.st_dev == other.st_dev &&
           one.st_ino == other.st_ino;
}

int notice_settings_check(const settings_t *settings, bool unbound, char *detail,
                          size_t detail_size) {
    static const char *const names[FIELDS] = {[FIELD_ADDR] = "addr", "peer", "key"};
    notice_t wanted, found;
    (void) notice_compose(&wanted, settings, unbound);
    (void) notice_read(&found, settings->home);
    if (strcmp(field_of(&found, FIELD_STATE), SOUND) != 0)
        return 0; /* the node has just failed */
    for (field_t field = FIELD_ADDR; field < FIELDS; field++) {
        const char *ours = field_of(&wanted, field), *theirs = field_of(&found, field);
        if (strcmp(ours, theirs) == 0 || (field == FIELD_KEY && same_file(ours, theirs)))
            continue;
        snprintf(detail, detail_size, "%s: the node that runs in %s has %s, but this open has %s",
                 names[field], settings->home, theirs[0] ? theirs : "none",
                 ours[0] ? ours : "none");
        return DRAX_ERR_USAGE;
    }
    return 0;
}

int notice_failure_check(const char *home, char *detail, size_t detail_size) {
    notice_t found;
    const int error = notice_read(&found, home);
    if (error)
        return error_describe(error, detail, detail_size, "cannot take over without %s/run/notice",
                              home);
    const char *state = field_of(&found, FIELD_STATE);
    if (strcmp(state, SOUND) == 0)
        return 0;
    snprintf(detail, detail_size, "%s; no process takes over until %s is opened again",
             strcmp(state, FAILED) == 0 ? field_of(&found, FIELD_REASON) : "the node's disk failed",
             home);
    return DRAX_EIO;
}
