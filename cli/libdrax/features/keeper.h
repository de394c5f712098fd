/* keeper.h: keeps a lease alive, and knows by the local clock when it is lost. Each lock has a
 * keeper for the lease of its grant.
 *
 *     ,-----------------prompt grant----------------------v
 *   IDLE --start, late grant--> CONFIRMING --renewed--> ALIVE --keeper_stop--> IDLE
 *     ^---------keeper_fail---------+                     `--keeper_fail--> LOST
 *
 * A lease may be old when the keeper hears of it, so it counts as alive only once it was renewed
 * after that. From then on it is renewed at a third of its TTL, by whichever thread drives, or else
 * by the client's own thread, which the first attempt starts. It is lost when a renewal says that
 * it has ended, or when a TTL has passed since the last successful renewal was first sent. That is
 * before the cluster can let it expire.
 *
 * A lock's request counts as the first renewal if the grant arrives before the next renewal would
 * be due. That is safe because the lease begins only after the request was first sent, whichever
 * node answers it and however long it has queued. A grant ends early only if a client ends it,
 * and then the next renewal notices that, as for any lease.
 *
 * A client may keep many thousands of leases, so a turn visits only the keepers that are due.
 *
 * Must not know: keys, how a lock is requested. All functions require the client's lock.
 */
#ifndef DRAX_CLI_CLIENT_KEEPER_H
#define DRAX_CLI_CLIENT_KEEPER_H

#include "cli/libdrax/client.h"

typedef enum { KEEPER_IDLE, KEEPER_CONFIRMING, KEEPER_ALIVE, KEEPER_LOST } keeper_state_t;

/* Ends the keeper's attempt with `error`, and takes back what the attempt has requested. */
typedef void keeper_abandon_fn(drax_keeper_t *self, int error);

struct drax_keeper {
    drax_t *client;
    LIST_ENTRY(drax_keeper) of_client, of_attempting;
    TAILQ_ENTRY(drax_keeper) of_lost;
    timer_entry_t timer;
    drax_lock_t *lock; /* NULL, or the lock whose first member this keeper is */
    keeper_state_t state;
    uint64_t lease;
    uint64_t ttl_ms; /* 0 until the first renewal has reported it */
    call_t *renewal; /* NULL if none is under way */
    /* NULL, or the attempt to start the keeper or to take its lock. This call is never sent, and
     * only carries the outcome to the caller who made that attempt. */
    call_t *attempt;
    keeper_abandon_fn *abandon;
    uint64_t renew_ms; /* when the next renewal is due */
    uint64_t valid_ms; /* the local deadline */
    uint64_t awake_ms; /* the same by CLOCK_BOOTTIME, which advances while the machine sleeps */
    uint64_t asked_ms; /* when the latest renewal was submitted, by CLOCK_BOOTTIME */
    char detail[CLIENT_DETAIL_BYTES]; /* why it was lost, or why the last renewal failed */
    drax_keeper_lost_fn *lost;        /* at most one of the two callbacks is set */
    drax_lock_lost_fn *lock_lost;
    void *arg;
    bool lost_due;  /* its callback is still to come */
    bool inherited; /* by fork(); lock.c clears it */
    bool destroyed; /* while its callback ran, whose thread frees it */
};

/* ---- for lock.c ---- */

/* Adds a zeroed keeper to the client. */
void keeper_add(drax_t *client, drax_keeper_t *self, keeper_abandon_fn *abandon);
/* Ends the callbacks, and waits for one that runs on another thread. */
void keeper_silence(drax_keeper_t *self);
/* Removes a silenced keeper that has no attempt, and frees it together with its lock. */
void keeper_free(drax_keeper_t *self);

/* Begins an attempt, whose outcome goes to `done`, or to keeper_attempt_await if that is NULL. A
 * keeper whose deadline has passed becomes LOST first. Returns DRAX_ERR_USAGE if the keeper is
 * alive or has an attempt, DRAX_ERR_NO_MEMORY, DRAX_ERR_SYSTEM, or the error of client_refusal. */
int keeper_attempt_begin(drax_keeper_t *self, drax_done_fn *done, void *arg);
/* Takes back an attempt whose first request could not be submitted. */
void keeper_attempt_undo(drax_keeper_t *self);
/* Waits for the outcome of the attempt, and returns its error. If the wait is interrupted, the
 * attempt is abandoned. `out` and `lease` may be NULL. */
int keeper_attempt_await(drax_keeper_t *self, drax_result_t **out, uint64_t *lease);

/* Starts to keep the lease that the call `grant` has won. `asked_ms` is when that call was
 * submitted, by CLOCK_BOOTTIME. After a late grant, the attempt ends with the first renewal. */
void keeper_granted(drax_keeper_t *self, uint64_t lease, call_t *grant, uint64_t asked_ms);
/* Stops renewing, without a callback. */
void keeper_stop(drax_keeper_t *self);
/* Ends the attempt with `error`, or loses the lease if it was alive. `detail` may be NULL. */
void keeper_fail(drax_keeper_t *self, int error, const char *detail);
bool keeper_alive(const drax_keeper_t *self);
/* Schedules the callback if the lease is lost. */
void keeper_lost_schedule(drax_keeper_t *self);

/* ---- for the router ---- */

/* Renews what is due, and finds what is lost. */
void keepers_turn(drax_t *self);
/* Loses every lease and lock, because the client has moved to another cluster. */
void keepers_lose(drax_t *self, const char *detail);

/* ---- for drive.c and client.c ---- */

bool keepers_alive(const drax_t *self); /* whether one may still be lost */
bool keepers_ready(const drax_t *self); /* whether there is a callback to make */
int keepers_deliver(drax_t *self);      /* makes them, with the lock free; returns how many */
void keepers_disown(drax_t *self);      /* in the child of a fork, none is alive or starting */
void keepers_close(drax_t *self);       /* frees them and their locks; without the lock */

#endif
