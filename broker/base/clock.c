/* clock.c: see clock.h. */
#include "broker/base/clock.h"

#include <time.h>

static inline uint64_t clock_read(clockid_t clock, uint64_t units_per_second) {
    struct timespec now = {0, 0};
    (void) clock_gettime(clock, &now); /* fails only for a clock that does not exist */
    return (uint64_t) now.tv_sec * units_per_second +
           (uint64_t) now.tv_nsec / (1000000000u / units_per_second);
}

uint64_t clock_now_ms(void) {
    return clock_read(CLOCK_MONOTONIC, 1000);
}

uint64_t clock_now_us(void) {
    return clock_read(CLOCK_MONOTONIC, 1000000);
}

uint64_t clock_now_ns(void) {
    return clock_read(CLOCK_MONOTONIC, 1000000000);
}

uint64_t clock_thread_ns(void) {
    return clock_read(CLOCK_THREAD_CPUTIME_ID, 1000000000);
}

uint64_t clock_boot_ms(void) {
    return clock_read(CLOCK_BOOTTIME, 1000);
}

uint64_t clock_wall_ms(void) {
    return clock_read(CLOCK_REALTIME, 1000);
}

uint64_t clock_wall_us(void) {
    return clock_read(CLOCK_REALTIME, 1000000);
}
