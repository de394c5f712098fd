/* strand.h: one actor's thread in a process that has all three (threads.h).
 *
 * Owns: the thread and its life. The process's first thread and it share the atomics alone; who
 * changes one that the other waits for rings the other's bell.
 */
#ifndef DRAX_ACTORS_STRAND_H
#define DRAX_ACTORS_STRAND_H

#include <pthread.h>
#include <stdatomic.h>

#include "actors/life/life.h"

typedef enum { STRAND_STOP = 1, STRAND_KEYS_RELOAD = 2 } strand_order_t;

/* Begins zeroed, but for the first block. */
typedef struct strand {
    life_options_t options; /* without its callbacks */
    uint64_t pulse_ms;      /* it takes a turn at least so often; 0: as it likes */
    int owner_bell;

    log_t log;
    pthread_t thread;
    life_t *life;
    int bell;
    atomic_uint orders;
    atomic_bool ready, ended;
    _Atomic uint64_t turn_ms; /* of its last turn; 0: none yet */
} strand_t;

/* False: no thread or descriptor. */
bool strand_start(strand_t *self);
void strand_order(strand_t *self, strand_order_t order);
/* Once it has ended. */
void strand_join(strand_t *self);

#endif
