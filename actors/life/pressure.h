/* pressure.h: notices that the memory of the process grows towards the gateway's limit.
 *
 * The gateway counts what it holds itself, but not what ZeroMQ has read for it. That shows only in
 * the memory of the process.
 *
 * Owns: when to look at that memory, and when it has grown enough to look for the cause.
 */
#ifndef DRAX_ACTORS_PRESSURE_H
#define DRAX_ACTORS_PRESSURE_H

#include <stdbool.h>
#include <stdint.h>

typedef struct pressure {
    int statm;             /* /proc/self/statm; -1: nothing is ever noticed */
    uint64_t limit_bytes;  /* that the gateway may add to … */
    uint64_t start_bytes;  /* … what the process had at the start */
    uint64_t lowest_bytes; /* since the last alarm */
    uint64_t look_ms;      /* not before */
    uint64_t wake_ms;      /* the loop is to take a turn by then */
} pressure_t;

/* With `limit_bytes` 0 nothing is ever noticed. */
void pressure_open(pressure_t *self, uint64_t limit_bytes);
void pressure_close(pressure_t *self);
/* To be called every turn, and by `wake_ms`. True: more than half of the limit is used, and the
 * memory has grown since the last time that this was true. */
bool pressure_rises(pressure_t *self, uint64_t now_ms);

#endif
