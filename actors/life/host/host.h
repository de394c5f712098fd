/* host.h: the three actors of a node in one process, for an embedded node and for --actors threads.
 *
 *   ABSENT --> MADE --invariant 1--> RUNNING --its loop ends--> ENDING --destroyed--> ENDED
 *
 * A failure or a stop takes an actor from the first two phases to ENDING too.
 *
 * Owns: the lives, their queues and their scheduler. Signals, the watchdog and the locks of the
 * data directory belong to its owner.
 *
 * Invariants
 *  1. No actor begins before the gateway and raft have their ports, so a node whose port is in use
 *     does not format its data directory.
 *  2. The actors stop one after the other: gateway, raft, storage. After a failure they stop all
 *     at once, because there may be nobody left to wait for.
 *  3. Only the scheduler's own threads make and destroy a life.
 */
#ifndef DRAX_ACTORS_LIFE_HOST_HOST_H
#define DRAX_ACTORS_LIFE_HOST_HOST_H

#include "actors/life/host/scheduler.h"
#include "actors/life/life.h"

typedef struct host host_t;

static constexpr actor_t HOSTED_ACTORS[HOSTED_COUNT] = {ACTOR_GATEWAY, ACTOR_RAFT, ACTOR_STORAGE};

typedef enum { LIFE_ABSENT, LIFE_MADE, LIFE_RUNNING, LIFE_ENDING, LIFE_ENDED } host_phase_t;

/* How far a stop has come. It only rises. */
typedef enum {
    STOP_NONE,
    STOP_LINGERING, /* the gateway serves during its stop-wait (life_linger) */
    STOP_ORDERLY,
    STOP_HURRIED, /* without the stop-wait */
    STOP_FORCED   /* each actor ends after its present turn */
} host_stop_t;

/* The callbacks come from any thread that takes turns, with no lock held. */
typedef struct host_options {
    life_options_t lives[HOSTED_COUNT]; /* the host sets their `queues` and their callbacks */
    uint64_t turn_every_ms; /* at least this often, for a watchdog; 0: whenever the actor likes */
    /* An actor was made, has become ready, or has ended. */
    void (*changed)(void *hint);
    /* Comes before the actor is destroyed. `ran`: it had been made. `why` is never empty. */
    void (*failed)(void *hint, size_t actor, int rc, bool ran, const char *why);
    /* With `closed_time_runs`, the gateway begins only when storage is ready, and calls wait in its
     * sockets. Meanwhile this is called, and returns when to call it again. */
    uint64_t (*gateway_waits)(void *hint, uint64_t now_ms);
    void *hint;
} host_options_t;

/* Returns 0, DRAX_ENOMEM or DRAX_EMFILE. */
int host_new(host_t **out, const host_options_t *options);
/* After scheduler_join. */
void host_destroy(host_t **self);
/* The owner starts and joins it. */
scheduler_t *host_scheduler(host_t *self);

/* Any thread may call the rest, and so may a signal handler. */
void host_stop(host_t *self, host_stop_t level);
void host_keys_reload(host_t *self);
host_stop_t host_stop_level(const host_t *self);
host_phase_t host_phase(const host_t *self, size_t actor);
/* Whether every actor has reached `phase`, or a later one. */
bool host_has_reached(const host_t *self, host_phase_t phase);
/* Whether the actor has been ready once. HOSTED_COUNT: all of them. */
bool host_was_ready(const host_t *self, size_t actor);
/* When the actor last showed that it works; 0 before that, and once it has ENDED. */
uint64_t host_turn_ms(const host_t *self, size_t actor);

#endif
