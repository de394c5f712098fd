/* scheduler.h: gives turns to the three actors of one process.
 *
 * A thread that has news takes all turns that are due, so a message between actors wakes nobody.
 * That thread is one of the scheduler's two, or a caller of an embedded node (lines.h).
 *
 * Owns: the two threads, and the epoll, timer and bell that wake them. plan.h has the decisions and
 * the invariants. Must not know: what a turn does.
 */
#ifndef DRAX_ACTORS_LIFE_HOST_SCHEDULER_H
#define DRAX_ACTORS_LIFE_HOST_SCHEDULER_H

#include "actors/life/host/plan.h"

typedef struct scheduler scheduler_t;

typedef struct scheduler_options {
    /* Takes a turn. `looks`: the actor's descriptor has had an edge since its last turn began. */
    next_turn_t (*turn)(void *hint, size_t actor, bool looks);
    /* Whether another actor's turn has left a message for this one. It must not take a lock. */
    bool (*has_mail)(void *hint, size_t actor);
    void *hint;
} scheduler_options_t;

/* Returns 0, DRAX_ENOMEM or DRAX_EMFILE. */
int scheduler_new(scheduler_t **out, const scheduler_options_t *options);
/* After scheduler_join, and after the last scheduler_call. */
void scheduler_destroy(scheduler_t **self);
/* False: a thread could not be created, and no actor gets a turn. */
bool scheduler_start(scheduler_t *self);
/* Waits for the threads, which end when all actors have. */
void scheduler_join(scheduler_t *self);

/* From now on, an edge of `fd` wakes the actor. Returns 0 or DRAX_ENOMEM. */
int scheduler_watch(scheduler_t *self, size_t actor, int fd);
void scheduler_unwatch(scheduler_t *self, int fd);
/* Gives every actor a turn. A signal handler may call this. */
void scheduler_wake_all(scheduler_t *self);
/* As plan_cover. */
void scheduler_cover(scheduler_t *self);
/* Wakes the gateway, and takes the turns that are due on the calling thread, as far as it accepts
 * their risk. A turn on this thread may lower `*accepted`. */
void scheduler_call(scheduler_t *self, const risk_t *accepted);

#endif
