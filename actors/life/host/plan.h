/* plan.h: decides which thread takes which actor's turn, and when another thread must be woken.
 *
 * It has no side effects: scheduler.c calls it under one lock, and does what it returns.
 * tests/unit/actors/test_turn_plan.c tries every interleaving of its callers.
 *
 * Invariants
 *  1. An actor is taken by one thread at a time.
 *  2. A thread that leaves, or begins a turn that may block, first *covers* the other actors: it
 *     rings the bell if one is due, and sets the timer for those that are due later. One of the
 *     host's two threads then takes their turns. So no wake-up is lost, and a disk that hangs stops
 *     only storage.
 */
#ifndef DRAX_ACTORS_LIFE_HOST_PLAN_H
#define DRAX_ACTORS_LIFE_HOST_PLAN_H

#include <stddef.h>
#include <stdint.h>

/* The actors, in the order in which a write passes them and in which they stop. */
enum { HOSTED_GATEWAY, HOSTED_RAFT, HOSTED_STORAGE, HOSTED_COUNT };

constexpr uint64_t PLAN_NEVER = UINT64_MAX;
/* After this many turns, a thread looks at the sockets, and a caller returns to its program. */
constexpr unsigned PLAN_TURNS = 9;

/* What a turn may do to its thread. A thread takes the turns up to the risk that it accepts. */
typedef enum {
    RISK_NO_TURN, /* accepted by a caller that only announces its requests */
    RISK_NONE,    /* it does not block */
    RISK_SYNC,    /* it may wait for a disk that has been quick */
    RISK_ANY,     /* it may take any time, so only the host's own threads accept it */
    RISK_ENDED    /* the actor has no more turns */
} risk_t;

typedef struct next_turn {
    uint64_t due_ms; /* 0: at once */
    risk_t risk;
} next_turn_t;

typedef struct plan {
    next_turn_t turns[HOSTED_COUNT];
    bool taken[HOSTED_COUNT];
    size_t first;      /* the actor that is considered first, so that none starves */
    uint64_t timer_ms; /* what the timer was last set to */
} plan_t;

typedef struct cover {
    bool rings;
    uint64_t timer_ms; /* the timer's new time; 0: it stays */
} cover_t;

typedef struct choice {
    size_t actor;  /* HOSTED_COUNT: none, so the thread leaves */
    cover_t cover; /* to be done first */
} choice_t;

/* Every actor is due, for a turn of RISK_ANY. */
plan_t plan_new();
/* The actor gets a turn that begins after this call. */
void plan_wake(plan_t *self, size_t actor);
/* What a thread does next that has taken `count` turns since it arrived. */
choice_t plan_choose(plan_t *self, risk_t accepted, unsigned count, uint64_t now_ms);
/* The chosen turn is over. The thread must call plan_choose again. */
void plan_done(plan_t *self, size_t actor, next_turn_t next);
/* For a turn that is about to block, and may have sent messages. */
cover_t plan_cover(plan_t *self, uint64_t now_ms);
bool plan_is_over(const plan_t *self);

#endif
