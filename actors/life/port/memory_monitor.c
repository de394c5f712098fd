/* memory_monitor.c: see memory_monitor.h. */
#include "actors/life/port/memory_monitor.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define CHECK_MS 4U
/* The assumed maximum rate at which memory fills. */
#define BYTES_PER_MS (1U << 20)
/* Growth by 1/STEP_PARTS of the limit raises an alarm. The loop wakes up for the next check in
 * about the time that it takes to fill 1/WAKE_PARTS of the limit. */
#define STEP_PARTS 32U
#define WAKE_PARTS 4U

/* Resident bytes that are not backed by a file, or 0 if the kernel does not report them. */
static uint64_t memory_read(const memory_monitor_t *self) {
    char text[128] = "";
    char *rest = text;
    if (pread(self->statm, text, sizeof text - 1, 0) <= 0)
        return 0;
    (void) strtoull(rest, &rest, 10); /* the virtual size */
    uint64_t resident = strtoull(rest, &rest, 10);
    uint64_t shared = strtoull(rest, &rest, 10);
    return resident > shared ? (resident - shared) * (uint64_t) sysconf(_SC_PAGESIZE) : 0;
}

void memory_monitor_open(memory_monitor_t *self, uint64_t limit_bytes) {
    *self = (memory_monitor_t){.limit_bytes = limit_bytes};
    self->statm = limit_bytes ? open("/proc/self/statm", O_RDONLY | O_CLOEXEC) : -1;
    if (self->statm < 0)
        self->check_ms = self->wake_ms = UINT64_MAX;
    else
        self->start_bytes = self->lowest_bytes = memory_read(self);
}

void memory_monitor_close(memory_monitor_t *self) {
    if (self->statm >= 0)
        (void) close(self->statm);
    self->statm = -1;
}

bool memory_monitor_alarm(memory_monitor_t *self, uint64_t now_ms) {
    if (now_ms < self->check_ms)
        return false;
    uint64_t bytes = memory_read(self);
    uint64_t step = self->limit_bytes / STEP_PARTS;
    bool alarm_due =
        bytes > self->start_bytes + (self->limit_bytes / 2) && bytes > self->lowest_bytes + step;
    if (alarm_due || bytes < self->lowest_bytes)
        self->lowest_bytes = bytes;
    self->check_ms = now_ms + CHECK_MS;
    self->wake_ms =
        self->check_ms + (alarm_due ? 0 : self->limit_bytes / WAKE_PARTS / BYTES_PER_MS);
    return alarm_due;
}
