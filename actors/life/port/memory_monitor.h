/* memory_monitor.h: detects that the memory of the process is growing towards the gateway's limit.
 *
 * The gateway accounts for its own buffers, but not for what ZeroMQ has read on its behalf. That is
 * visible only in the memory usage of the process.
 *
 * Owns: when to check the usage, and whether it has grown enough to look for the cause.
 */
#ifndef DRAX_ACTORS_MEMORY_MONITOR_H
#define DRAX_ACTORS_MEMORY_MONITOR_H

#include <stdbool.h>
#include <stdint.h>

typedef struct memory_monitor {
    int statm;             /* /proc/self/statm; -1 disables the detection */
    uint64_t limit_bytes;  /* how much the gateway may use in addition to `start_bytes` */
    uint64_t start_bytes;  /* the usage of the process at the start */
    uint64_t lowest_bytes; /* the lowest usage since the last alarm */
    uint64_t check_ms;     /* the earliest time for the next check */
    uint64_t wake_ms;      /* the latest time for the next turn */
} memory_monitor_t;

/* A `limit_bytes` of 0 disables the detection. */
void memory_monitor_open(memory_monitor_t *self, uint64_t limit_bytes);
void memory_monitor_close(memory_monitor_t *self);
/* Call this in every turn, and no later than `wake_ms`. Returns true if more than half of the limit
 * is in use and the usage has grown since the last time that it returned true. */
bool memory_monitor_alarm(memory_monitor_t *self, uint64_t now_ms);

#endif
