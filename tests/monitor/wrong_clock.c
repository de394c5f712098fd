/* wrong_clock.c: a shim for LD_PRELOAD that sets the time of day an hour ahead. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *out) {
    int rc = (int) syscall(SYS_clock_gettime, clock, out);
    if (rc == 0 && clock == CLOCK_REALTIME)
        out->tv_sec += 3600;
    return rc;
}
