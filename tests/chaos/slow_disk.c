/* slow_disk.c: a shim for LD_PRELOAD that makes syncs as slow as those of a worn or busy disk.
 *
 *   DRAX_SLOW_DISK = FILE   contains the delay of each sync in milliseconds; no delay if it is
 *                           missing. It is read at every sync, so a test can change the delay.
 *                           If the delay is negative, the sync fails with EIO.
 *   DRAX_SLOW_FILES = TEXT  limits that to the files that have TEXT in their path.
 */
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define EXPORT __attribute__((visibility("default")))

static bool is_slow(int fd) {
    const char *text = getenv("DRAX_SLOW_FILES");
    if (!text)
        return true;
    char link[32], path[PATH_MAX] = "";
    (void) snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, text);
}

/* Returns false, and sets errno, if the sync is to fail. */
static bool wait_longer(void) {
    const char *path = getenv("DRAX_SLOW_DISK");
    FILE *file = path ? fopen(path, "re") : NULL;
    int ms = 0;
    if (!file)
        return true;
    /* NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): the test's number */
    if (fscanf(file, "%d", &ms) == 1 && ms > 0) {
        struct timespec left = {ms / 1000, 1000000L * (ms % 1000)};
        while (nanosleep(&left, &left))
            ;
    }
    (void) fclose(file);
    if (ms < 0)
        errno = EIO;
    return ms >= 0;
}

EXPORT int fdatasync(int fd) {
    static int (*real)(int);
    if (is_slow(fd) && !wait_longer())
        return -1;
    if (!real)
        *(void **) &real = dlsym(RTLD_NEXT, "fdatasync");
    return real(fd);
}

EXPORT int fsync(int fd) {
    static int (*real)(int);
    if (is_slow(fd) && !wait_longer())
        return -1;
    if (!real)
        *(void **) &real = dlsym(RTLD_NEXT, "fsync");
    return real(fd);
}
