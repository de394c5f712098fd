/* actor_thread.h: the thread of one actor, in a process that runs all three actors (threads.h).
 *
 * Owns: the thread and its life_t. It shares only the atomic fields with the main thread. A thread
 * that changes a field that the other one waits for also writes to the other's eventfd.
 */
#ifndef DRAX_ACTORS_ACTOR_THREAD_H
#define DRAX_ACTORS_ACTOR_THREAD_H

#include <pthread.h>
#include <stdatomic.h>

#include "actors/life/life.h"

typedef enum { ORDER_STOP = 1, ORDER_KEYS_RELOAD = 2 } actor_thread_order_t;

/* The caller sets `options`, `heartbeat_ms` and `owner_wake_fd`, and zeroes the rest. */
typedef struct actor_thread {
    life_options_t options; /* actor_thread_start sets the callbacks */
    uint64_t heartbeat_ms;  /* the maximum time between two turns; 0 for no limit */
    int owner_wake_fd;

    log_t log;
    pthread_t thread;
    life_t *life;
    int wake_fd;
    atomic_uint orders;
    atomic_bool ready, ended;
    _Atomic uint64_t turn_ms; /* the time of its last turn; 0 before the first */
} actor_thread_t;

/* Returns false if no thread or descriptor is available. */
bool actor_thread_start(actor_thread_t *self);
void actor_thread_order(actor_thread_t *self, actor_thread_order_t order);
/* Call this after `ended` has been set. */
void actor_thread_join(actor_thread_t *self);

#endif
