/* strand.h: the thread of one actor, in a process that runs all three actors (threads.h).
 *
 * Owns: the thread and its life_t. It shares only the atomic fields with the main thread. A thread
 * that changes a field that the other one waits for also writes to the other's eventfd, its "bell".
 */
#ifndef DRAX_ACTORS_STRAND_H
#define DRAX_ACTORS_STRAND_H

#include <pthread.h>
#include <stdatomic.h>

#include "actors/life/life.h"

typedef enum { STRAND_STOP = 1, STRAND_KEYS_RELOAD = 2 } strand_order_t;

/* The caller sets `options`, `pulse_ms` and `owner_bell`, and zeroes the rest. */
typedef struct strand {
    life_options_t options; /* strand_start sets the callbacks */
    uint64_t pulse_ms;      /* the maximum time between two turns; 0 for no limit */
    int owner_bell;

    log_t log;
    pthread_t thread;
    life_t *life;
    int bell;
    atomic_uint orders;
    atomic_bool ready, ended;
    _Atomic uint64_t turn_ms; /* the time of its last turn; 0 before the first */
} strand_t;

/* Returns false if no thread or descriptor is available. */
bool strand_start(strand_t *self);
void strand_order(strand_t *self, strand_order_t order);
/* Call this after `ended` has been set. */
void strand_join(strand_t *self);

#endif
