/* locks.h: the part of the gateway that has the requests in STAGE_LOCK_QUEUED. */
#ifndef DRAX_ACTORS_GATEWAY_LOCKS_H
#define DRAX_ACTORS_GATEWAY_LOCKS_H

#include "actors/gateway/answers.h"
#include "actors/gateway/waits.h"

/* What became of those that wait is asked this often, in commands of up to so many. */
#define GATEWAY_WAITS_CHECK_MS 5000u
#define GATEWAY_WAITS_COMMAND 8192u
static_assert(GATEWAY_WAITS_CHECK_MS < LIMIT_WAITER_GRACE_MS, "that also confirms them");
/* So often it is looked whether they are still connected. */
#define GATEWAY_WAITS_LOOK_MS 500u
/* After so long without a leader they are answered TIMEOUT. */
#define GATEWAY_LEADERLESS_MS 3000u

/* Numbers of requests that wait, for one of the gateway's own commands. */
typedef struct numbers {
    uint64_t *items;
    size_t count, capacity;
} numbers_t;

typedef struct gateway_locks {
    const gateway_node_t *node;
    pendings_t *pendings;
    gateway_answers_t *answers;

    waits_t *waits;
    numbers_t commands[2];  /* by wait_op_t, until there is a leader */
    uint64_t check_ms;      /* when to ask what became of them */
    uint64_t leaderless_ms; /* since when there is no leader; 0: there is one */
    uint64_t look_ms;       /* when to look for those that are gone */
} gateway_locks_t;

int gateway_locks_init(gateway_locks_t *self);
void gateway_locks_free(gateway_locks_t *self);
/* A lock request was opened. */
void gateway_lock_begin(gateway_locks_t *self, pending_t *pending, const request_t *request,
                        uint64_t now_ms);
/* For a request that has a `lock`: it got a new token before it was proposed. */
void gateway_lock_token_set(pending_t *pending, uint64_t token);
/* Such a request ends. */
void gateway_lock_end(gateway_locks_t *self, pending_t *pending);
/* It waits, as `waiter`. */
void gateway_lock_waits(gateway_locks_t *self, uint64_t token, uint64_t waiter);
/* Results of a block that was given up: those that wait in it and that nobody can ask for again do
 * not wait any longer. */
void gateway_lock_orphans(gateway_locks_t *self, batch_t *results);
void gateway_settled(gateway_locks_t *self, const message_outcomes_t *settled);
/* Its client does not want it any more: answered within LIMIT_REQUEST_TIMEOUT_MS. */
void gateway_lock_cancel(gateway_locks_t *self, const account_t *account, uint32_t msgid,
                         uint64_t now_ms);
/* Storage has come anew: what it told may be lost. */
void gateway_locks_again(gateway_locks_t *self);
/* A command for those that wait had no result in time: nor would a grant be told. */
void gateway_locks_unheard(gateway_locks_t *self);
/* Whether a request waits in a lock's queue. */
bool gateway_locks_waiting(const gateway_locks_t *self);
void gateway_locks_stop(gateway_locks_t *self);
void gateway_locks_turn(gateway_locks_t *self, uint64_t now_ms);
/* The next command about those that wait, for a block of this turn. False: there is none. */
bool gateway_locks_command(gateway_locks_t *self, buffer_t *out);
uint64_t gateway_locks_deadline(const gateway_locks_t *self);

#endif
