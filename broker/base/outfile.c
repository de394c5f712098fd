/* outfile.c: see outfile.h. A writer holds a lock (flock) on its temporary file, which is how
 * other writers tell it from one that was left behind. */
#include "broker/base/outfile.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/magic.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "broker/base/minmax.h"

#define WRITERS_MAX 1000u /* of one path at the same time */
#define LINKS_MAX 40u
#define BLOCK_BYTES 16384u
#define ACL_NAME "system.posix_acl_access"
/* Two errno values that no file system call here returns. */
#define ERROR_SECRET EKEYREJECTED
#define ERROR_NO_SCRATCH ENOMEDIUM
/* What remains of the start of etcd's snapshot without the zeros and the bytes outside ASCII. */
#define ETCD_SNAPSHOT_START "\x04\x0c\x02"
/* The start of a line that holds a secret. Bytes outside ASCII have been removed. */
#define SECRET_LINE                                                                                \
    "^[ \t]*((secret[-_]key|node|server)[ \t]*=[ \t]*[\"']?[!-~]{40}|-----BEGIN .*PRIVATE KEY)"

static void close_quietly(int fd) {
    int error = errno;
    if (fd >= 0)
        (void) close(fd);
    errno = error;
}

static bool same_file(const struct stat *a, const struct stat *b) {
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

static bool path_fits(int size) {
    if (size >= PATH_MAX)
        errno = ENAMETOOLONG;
    return size < PATH_MAX;
}

/* Returns the directory that contains `path`, using `room` for it. */
static const char *directory_of(char room[PATH_MAX], const char *path) {
    snprintf(room, PATH_MAX, "%s", path);
    return dirname(room);
}

/* ---- what is at the path ---- */

bool outfile_is_standard_output(const char *path) {
    struct stat named, output;
    if (strcmp(path, "-") == 0)
        return true;
    return stat(path, &named) == 0 && fstat(STDOUT_FILENO, &output) == 0 &&
           same_file(&named, &output);
}

/* Follows symbolic links, also to a file that does not exist yet. Stops at a link in /proc, because
 * that stands for an open descriptor, and then sets `*descriptor`. */
static bool links_follow(char path[PATH_MAX], bool *descriptor) {
    char target[PATH_MAX], room[PATH_MAX], next[PATH_MAX];
    struct statfs system;
    for (unsigned links = 0; links < LINKS_MAX; links++) {
        ssize_t size = readlink(path, target, sizeof target - 1);
        if (size < 0)
            return true;
        target[size] = '\0';
        const char *directory = directory_of(room, path);
        *descriptor = statfs(directory, &system) == 0 && system.f_type == PROC_SUPER_MAGIC;
        if (*descriptor)
            return true;
        if (!path_fits(snprintf(next, PATH_MAX, "%s/%s", directory, target)))
            return false;
        snprintf(path, PATH_MAX, "%s", target[0] == '/' ? target : next);
    }
    errno = ELOOP;
    return false;
}

/* Reads the start of a file as ASCII, whichever Unicode encoding an editor has saved it in. */
static bool ascii_read(const char *path, char text[BLOCK_BYTES]) {
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t size = fd < 0 ? -1 : read(fd, text, BLOCK_BYTES - 1);
    size_t kept = 0;
    close_quietly(fd);
    for (ssize_t i = 0; i < size; i++)
        if (text[i] && !(text[i] & 0x80))
            text[kept++] = (char) (text[i] == '\r' ? '\n' : text[i]);
    text[kept] = '\0';
    return size >= 0;
}

static bool starts_as_snapshot(const char *text) {
    return strncmp(text, "DRAXSNAP", strlen("DRAXSNAP")) == 0 ||
           strncmp(text, ETCD_SNAPSHOT_START, strlen(ETCD_SNAPSHOT_START)) == 0;
}

bool outfile_is_snapshot(const char *path) {
    char text[BLOCK_BYTES];
    struct stat status;
    return !outfile_is_standard_output(path) && stat(path, &status) == 0 &&
           S_ISREG(status.st_mode) && ascii_read(path, text) && starts_as_snapshot(text);
}

/* Fails if the file holds secrets. The values in a snapshot do not count. */
static bool secrets_absent(const char *path) {
    char text[BLOCK_BYTES];
    regex_t secret;
    if (!ascii_read(path, text))
        return false;
    errno = ENOMEM;
    if (regcomp(&secret, SECRET_LINE, REG_EXTENDED | REG_ICASE | REG_NEWLINE | REG_NOSUB) != 0)
        return false;
    bool absent = starts_as_snapshot(text) || regexec(&secret, text, 0, NULL, 0) == REG_NOMATCH;
    regfree(&secret);
    explicit_bzero(text, sizeof text);
    errno = ERROR_SECRET;
    return absent;
}

/* ---- temporary files; those that are created are returned as a descriptor, or -1 ---- */

/* Locks `fd`, and checks that it still has this name. Where the file system has no locks, the
 * result is `lockless`. */
static bool name_claim(int fd, const char *name, bool lockless) {
    struct stat opened, named;
    if (flock(fd, LOCK_EX | LOCK_NB) != 0)
        return errno != EWOULDBLOCK && lockless;
    return fstat(fd, &opened) == 0 && lstat(name, &named) == 0 && same_file(&opened, &named) &&
           S_ISREG(opened.st_mode);
}

static void leftover_remove(const char *name) {
    int fd = open(name, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd >= 0 && name_claim(fd, name, false))
        (void) unlink(name);
    close_quietly(fd);
}

static int beside_create(char name[PATH_MAX], const char *path) {
    for (unsigned writer = 0; writer < WRITERS_MAX; writer++) {
        if (!path_fits(writer ? snprintf(name, PATH_MAX, "%s.%u.part", path, writer)
                              : snprintf(name, PATH_MAX, "%s.part", path)))
            return -1;
        leftover_remove(name);
        int fd = open(name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd < 0 ? errno != EEXIST : name_claim(fd, name, true))
            return fd;
        close_quietly(fd);
    }
    errno = EBUSY;
    return -1;
}

/* Unless `named`, the file has no name afterwards. Not every file system has O_TMPFILE. */
static int inside_create(char name[PATH_MAX], const char *directory, bool named) {
    int fd = named ? -1 : open(directory, O_TMPFILE | O_RDWR | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0 || !path_fits(snprintf(name, PATH_MAX, "%s/drax-XXXXXX", directory)))
        return fd;
    fd = mkostemp(name, O_CLOEXEC);
    if (fd >= 0 && !named)
        (void) unlink(name);
    return fd;
}

static int scratch_create(char name[PATH_MAX], bool named) {
    const char *const directories[] = {secure_getenv("TMPDIR"), "/var/tmp", "/tmp", "/dev/shm"};
    for (size_t i = 0; i < sizeof directories / sizeof *directories; i++) {
        bool set = directories[i] && directories[i][0];
        int fd = set ? inside_create(name, directories[i], named) : -1;
        if (fd >= 0)
            return fd;
    }
    errno = ERROR_NO_SCRATCH;
    return -1;
}

int outfile_unnamed(const char *directory) {
    char name[PATH_MAX];
    return directory ? inside_create(name, directory, false) : scratch_create(name, false);
}

/* ---- opening; these functions return the descriptor for `file`, or -1 ---- */

static int stream_open(outfile_t *self) {
    if (self->standard_output)
        (void) fflush(stdout); /* a failure stays in the stream, for its owner */
    int fd = self->standard_output ? fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0)
                                   : open(self->path, O_WRONLY | O_APPEND | O_CLOEXEC | O_NOCTTY);
    if (fd < 0 || !(self->flags & OUTFILE_STAGED))
        return fd;
    self->stream = fd;
    return scratch_create(self->temporary, true);
}

static int regular_open(outfile_t *self, bool exists) {
    if (exists && !(self->flags & OUTFILE_SECRET) && !secrets_absent(self->path))
        return -1;
    int fd = beside_create(self->temporary, self->path);
    self->in_place = fd < 0 && exists && (errno == EACCES || errno == EROFS) &&
                     faccessat(AT_FDCWD, self->path, W_OK, AT_EACCESS) == 0;
    return self->in_place ? scratch_create(self->temporary, true) : fd;
}

static int target_open(outfile_t *self) {
    struct stat status;
    bool descriptor = false;
    if (self->standard_output)
        return stream_open(self);
    bool exists = stat(self->path, &status) == 0;
    if (!exists && (errno != ENOENT || !self->path[0]))
        return -1;
    bool named = exists || lstat(self->path, &status) == 0;
    if (!links_follow(self->path, &descriptor))
        return -1;
    if (descriptor || (exists && !S_ISREG(status.st_mode)))
        return stream_open(self);
    errno = EEXIST;
    return named && (self->flags & OUTFILE_NEW) ? -1 : regular_open(self, exists);
}

bool outfile_open(outfile_t *self, const char *path, unsigned flags) {
    *self = (outfile_t){
        .flags = flags, .stream = -1, .standard_output = outfile_is_standard_output(path)};
    int fd = path_fits(snprintf(self->path, PATH_MAX, "%s", path)) ? target_open(self) : -1;
    self->file = fd < 0 ? NULL : fdopen(fd, "w");
    if (self->file)
        return true;
    if (fd >= 0 && self->temporary[0])
        (void) unlink(self->temporary);
    self->temporary[0] = '\0';
    close_quietly(fd);
    close_quietly(self->stream);
    return false;
}

/* ---- ending ---- */

/* Copies all of the regular file `from`. */
static bool data_copy(int from, int to) {
    char block[BLOCK_BYTES];
    for (off_t at = 0;;) {
        ssize_t size = pread(from, block, sizeof block, at);
        if (size == 0)
            return true;
        ssize_t written = size < 0 ? -1 : write(to, block, (size_t) size);
        if (written < 0 && errno != EINTR)
            return false;
        at += MAX_OF(written, 0);
    }
}

/* Pipes and some file systems cannot be synced, which is not a failure. */
static bool data_sync(int fd) {
    return fsync(fd) == 0 || errno == EINVAL || errno == EROFS;
}

static bool directory_sync(const char *path) {
    char room[PATH_MAX];
    int fd = open(directory_of(room, path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool synced = fd < 0 ? errno == EACCES : data_sync(fd);
    close_quietly(fd);
    return synced;
}

static bool attributes_copy(int fd, const char *path, const struct stat *old) {
    char acl[BLOCK_BYTES];
    ssize_t size = getxattr(path, ACL_NAME, acl, sizeof acl);
    if (size < 0)
        (void) fremovexattr(fd, ACL_NAME); /* one that was inherited from the directory */
    return fchown(fd, old->st_uid, old->st_gid) == 0 &&
           fchmod(fd, old->st_mode & ACCESSPERMS) == 0 &&
           (size < 0 || fsetxattr(fd, ACL_NAME, acl, (size_t) size, 0) == 0);
}

static bool in_place_write(const outfile_t *self) {
    int fd = open(self->path, O_WRONLY | O_TRUNC | O_CLOEXEC | O_NOFOLLOW);
    bool written = fd >= 0 && data_copy(fileno(self->file), fd) && data_sync(fd);
    close_quietly(fd);
    return written;
}

/* Some file systems do not support RENAME_NOREPLACE and others do not support hard links, so both
 * are tried. */
static bool rename_exclusive(const char *from, const char *to) {
    if (renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0)
        return true;
    return link(from, to) == 0 && unlink(from) == 0;
}

static bool regular_commit(outfile_t *self) {
    int fd = fileno(self->file);
    struct stat old;
    bool exclusive = self->flags & OUTFILE_NEW;
    bool replaces = !exclusive && stat(self->path, &old) == 0;
    if (self->in_place || (replaces && !attributes_copy(fd, self->path, &old)))
        return in_place_write(self);
    if (!replaces) /* whatever the umask is; a file system without modes refuses this */
        (void) fchmod(fd, self->flags & OUTFILE_PUBLIC ? 0644 : 0600);
    if (!data_sync(fd))
        return false;
    if (exclusive ? !rename_exclusive(self->temporary, self->path)
                  : rename(self->temporary, self->path) != 0)
        return replaces && errno == EBUSY && in_place_write(self);
    self->temporary[0] = '\0';
    return directory_sync(self->path);
}

static bool stream_commit(outfile_t *self) {
    if (self->stream < 0)
        return data_sync(fileno(self->file));
    (void) unlink(self->temporary); /* first, because SIGPIPE may end the process */
    self->temporary[0] = '\0';
    return data_copy(fileno(self->file), self->stream) && data_sync(self->stream);
}

bool outfile_commit(outfile_t *self) {
    assert(self->file);
    bool regular = self->temporary[0] && self->stream < 0;
    errno = errno ? errno : EIO; /* for a write that has failed earlier */
    bool done = fflush(self->file) == 0 && !ferror(self->file) &&
                (regular ? regular_commit(self) : stream_commit(self));
    outfile_abort(self);
    return done;
}

void outfile_abort(outfile_t *self) {
    int error = errno;
    if (!self->file)
        return;
    if (self->temporary[0])
        (void) unlink(self->temporary); /* while it is locked, so that the name is still ours */
    (void) fclose(self->file);          /* the data is already synced, or no longer needed */
    close_quietly(self->stream);
    self->file = NULL;
    self->temporary[0] = '\0';
    errno = error;
}

bool outfile_copy(const char *from, const char *path, unsigned flags) {
    outfile_t out = {0};
    int fd = open(from, O_RDONLY | O_CLOEXEC);
    bool copied = fd >= 0 && outfile_open(&out, path, flags) && data_copy(fd, fileno(out.file)) &&
                  outfile_commit(&out);
    outfile_abort(&out);
    close_quietly(fd);
    return copied;
}

const char *outfile_problem(int error) {
    if (error == ERROR_SECRET)
        return "it holds credentials or other secrets; choose another name, or remove it first";
    if (error == ERROR_NO_SCRATCH)
        return "there is no place for a temporary file; set TMPDIR to a writable directory";
    return strerror(error);
}
