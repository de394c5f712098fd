#include "store/home/claim.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "broker/error.h"
#include "broker/layout.h"
#include "broker/limits.h"
#include "broker/parent_only.h"
#include "store/hash.h"
#include "store/home/owner.h"
#include "store/journal/sync_note.h"

#define LOCK_STEP_MS 10u

int home_directories_make(const char *path) {
    char part[LIMIT_PATH_BYTES];
    snprintf(part, sizeof part, "%s", path);
    for (char *slash = strchr(part + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(part, 0700) != 0 && errno != EEXIST)
            return -1;
        *slash = '/';
    }
    return mkdir(part, 0700) != 0 && errno != EEXIST ? -1 : 0;
}

void home_folder_resolve(const char *path, char out[HOME_FOLDER_BYTES]) {
    char copy[HOME_FOLDER_BYTES], real[PATH_MAX], *rest = copy;
    snprintf(copy, sizeof copy, "%s", path);
    snprintf(out, HOME_FOLDER_BYTES, "/");
    for (const char *name; (name = strsep(&rest, "/"));) {
        size_t size = strlen(out);
        if (strcmp(name, "..") == 0 && size > 1)
            ((char *) memrchr(out, '/', size - 1))[1] = '\0';
        else if (name[0] && strcmp(name, ".") != 0)
            snprintf(out + size, HOME_FOLDER_BYTES - size, "%s/", name);
        if (realpath(out, real))
            snprintf(out, HOME_FOLDER_BYTES, "%s/", real[1] ? real : "");
    }
}

/* DRAX_EIO when it does not fit. */
static int path_join(char out[LIMIT_PATH_BYTES], const char *home, const char *name) {
    int length = snprintf(out, LIMIT_PATH_BYTES, "%s/%s", home, name);
    if (length > 0 && (size_t) length < LIMIT_PATH_BYTES)
        return 0;
    errno = ENAMETOOLONG;
    return DRAX_EIO;
}

int home_make(const char *home, char *detail, size_t detail_size) {
    char run[LIMIT_PATH_BYTES];
    layout_link_remove(home); /* of a nested home that was deleted after a crash */
    const bool fits = path_join(run, home, "run") == 0, is_new = fits && access(run, F_OK) != 0;
    if (!fits || home_directories_make(run) != 0)
        return owner_home_refuse(errno, home, home, detail, detail_size);
    if (is_new)
        owner_give(home, run);
    return 0;
}

/* Returns 0 or an errno, which is EWOULDBLOCK if another holder keeps the lock. */
static int lock_wait(int fd, int kind) {
    const struct timespec step = {.tv_nsec = LOCK_STEP_MS * 1000000};
    const uint64_t until_ms = clock_now_ms() + HOME_LOCK_WAIT_MS; /* signals cut the steps short */
    while (flock(fd, kind | LOCK_NB) != 0) {
        const int error = errno == EINTR ? EWOULDBLOCK : errno;
        if (error != EWOULDBLOCK || (kind & LOCK_NB) || clock_now_ms() >= until_ms)
            return error;
        (void) nanosleep(&step, NULL);
    }
    return 0;
}

static int lock_open(int *fd, const char *home, const char *name, int flags, char *detail,
                     size_t detail_size) {
    char path[LIMIT_PATH_BYTES];
    *fd = path_join(path, home, name) == 0 ? parent_only_open(path, flags) : -1;
    if (*fd >= 0)
        return 0;
    const bool missing = (errno == ENOENT || errno == ENOTDIR) && !(flags & O_CREAT);
    int rc = error_describe(errno, detail, detail_size, "cannot open the lock %s/%s", home, name);
    return missing ? DRAX_ENOTFOUND : rc;
}

static int lock_take(int *fd, const char *home, const char *name, int kind, char *detail,
                     size_t detail_size) {
    const int error = lock_wait(*fd, kind);
    if (error == 0)
        return 0;
    home_unlock(fd);
    if (error != EWOULDBLOCK)
        return error_describe(error, detail, detail_size, "cannot lock %s/%s", home, name);
    /* The Python binding searches for the words "lock file". */
    snprintf(detail, detail_size, "the data directory %s is in use: another node or process "
                                  "holds its lock file (%s)", home,
             name);
    return DRAX_EINUSE;
}

int home_lock(int *fd, const char *home, const char *name, char *detail, size_t detail_size) {
    int rc = lock_open(fd, home, name, O_RDWR | O_CREAT, detail, detail_size);
    if (rc)
        return rc;
    owner_give(home, layout_path(home, name).text);
    return lock_take(fd, home, name, LOCK_EX, detail, detail_size);
}

bool home_has_run(const char *home) {
    char path[LIMIT_PATH_BYTES];
    return path_join(path, home, "run/storage.lock") == 0 && access(path, F_OK) == 0;
}

int home_lock_try(int *fd, const char *home, const char *name, char *detail, size_t detail_size) {
    int rc = lock_open(fd, home, name, O_RDWR, detail, detail_size);
    return rc ? rc : lock_take(fd, home, name, LOCK_EX | LOCK_NB, detail, detail_size);
}

void home_unlock(int *fd) {
    parent_only_close(fd);
}

/* No program can choose the time at which a file was made; numbers of files are given again. */
uint32_t home_place(const char *home) {
    char path[LIMIT_PATH_BYTES];
    struct statx lock;
    if (path_join(path, home, "run/storage.lock") != 0 ||
        statx(AT_FDCWD, path, 0, STATX_INO | STATX_BTIME, &lock) != 0)
        return 0;
    const uint64_t made[] = {lock.stx_ino, (uint64_t) lock.stx_btime.tv_sec,
                             lock.stx_btime.tv_nsec};
    return (uint32_t) XXH3_64bits(made, sizeof made);
}

/* The kernel draws a new id at each boot; a quarter of its digits is enough. */
uint64_t home_machine(const char *home) {
    char text[16] = "";
    unsigned long long boot = 0;
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    bool read = file && fgets(text, sizeof text, file);
    if (file)
        (void) fclose(file);
    if (!read || sscanf(text, "%8llx", &boot) != 1 || sync_machine_doubt(boot << 32))
        boot = 1 + arc4random_uniform(INT32_MAX);
    return boot << 32 | home_place(home);
}

uint64_t home_boot_clock_id(const char *home) {
    char offsets[128];
    const int fd = open("/proc/self/timens_offsets", O_RDONLY | O_CLOEXEC);
    const bool has_namespaces = fd >= 0 || errno != ENOENT;
    const ssize_t size = fd >= 0 ? read(fd, offsets, sizeof offsets) : 0;
    if (fd >= 0)
        (void) close(fd);
    if (has_namespaces && size <= 0)
        return arc4random();
    return XXH3_64bits_withSeed(offsets, (size_t) size, home_machine(home));
}

bool home_witness(char out[LIMIT_PATH_BYTES], const char *home, const char *directory) {
    char real[PATH_MAX], name[32];
    if (!realpath(home, real))
        return false;
    /* Both layouts share a witness. If member/ is a link, it is named after the link's target. */
    const layout_t layout = layout_find(real);
    size_t size = strlen(layout.data);
    if (strncmp(directory, layout.data, size) == 0 && (directory[size] == '/' || !directory[size]))
        return false;
    snprintf(name, sizeof name, "%016llx", (unsigned long long) XXH3_64bits(layout.data, size));
    return path_join(out, directory, name) == 0;
}

int home_lock_read(int *fd, const char *home, const char *name, char *detail, size_t detail_size) {
    int rc = lock_open(fd, home, name, O_RDONLY | O_NONBLOCK, detail, detail_size);
    if (rc != DRAX_ENOTFOUND)
        return rc ? rc : lock_take(fd, home, name, LOCK_SH, detail, detail_size);
    detail[0] = '\0';
    return 0;
}

int home_idle_wait(const char *home, char *detail, size_t detail_size) {
    int fd;
    if (home_lock_read(&fd, home, "lock", detail, detail_size) == DRAX_EINUSE)
        return DRAX_EINUSE;
    home_unlock(&fd);
    detail[0] = '\0';
    return 0;
}
