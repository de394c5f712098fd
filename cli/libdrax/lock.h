/* lock.h: locks, as the driver sees them.
 *
 *   FREE --take--> ASKING --granted--> CONFIRMING --renewed--> HELD --unlock--> FREE
 *     ^--refused-----+                     |                     |
 *     ^----------------gone----------------+      LOST <--gone---+
 *
 * A grant may be old when it is heard of, so a lock counts as held only once its lease was renewed
 * after that. From then on it is renewed at a third of its time to live, by whichever thread
 * drives, and counts as lost when a renewal says that it is gone, or when none was confirmed within
 * the time to live of the last one, counted from when that was sent: before anybody else can have
 * it.
 *
 * A lock asks under a client id of its own, so that one that waits for long does not hold up the
 * client's other writes (drive.c, invariant 2), and sent again keeps its place.
 *
 * Who stops waiting is FREE at once. Its request goes on alone, followed by lock_cancel; should the
 * grant have come first, its lease is revoked.
 */
#ifndef DRAX_CLI_LOCK_H
#define DRAX_CLI_LOCK_H

#include "cli/libdrax/client.h"

typedef enum { LOCK_FREE, LOCK_ASKING, LOCK_CONFIRMING, LOCK_HELD, LOCK_GONE } lock_state_t;

struct drax_lock {
    drax_t *client;
    drax_lock_t *previous, *next; /* of all locks of the client */
    buffer_t key, value;
    bool has_value;
    uint64_t ttl_ms;
    client_id_t id; /* chosen while seq is 0 */
    uint64_t seq;
    lock_state_t state;
    call_t *call; /* ASKING: for the lock; else a renewal under way, or NULL */
    call_t *taking;    /* of drax_lock_submit: never sent, it carries the outcome to the callback */
    uint64_t until_ms; /* ASKING: when the wait is over, or DRAX_FOREVER */
    uint64_t token;
    uint64_t renew_ms; /* when the next renewal is due */
    uint64_t valid_ms; /* held for certain until then, unless the machine sleeps meanwhile: … */
    uint64_t awake_ms; /* … and until then by CLOCK_BOOTTIME, which goes on */
    uint64_t asked_ms; /* when the renewal under way was asked for, by the same clock */
    int error;         /* of the last attempt to take it */
    char detail[CLIENT_DETAIL_BYTES];
    drax_lock_lost_fn *lost; /* NULL: none */
    void *arg;
    bool lost_due; /* its callback is still to come */
    bool destroyed; /* while its callback ran, whose thread frees it */
};

/* ---- for the router; with the lock held ---- */

/* Renews what is due, and finds what is lost. */
void locks_turn(drax_t *self, uint64_t now_ms);
/* Sends lock_cancel for the requests that are to wait no longer. */
void locks_send(drax_t *self, uint64_t now_ms);
uint64_t locks_next_ms(const drax_t *self);

/* ---- for drive.c ---- */

bool locks_alive(const drax_t *self); /* is there one that may be lost yet? */
bool locks_ready(const drax_t *self); /* is there a callback to make? */
int locks_deliver(drax_t *self);      /* makes them, with the lock free; returns how many */
void locks_withdraw(drax_t *self);    /* ends every wait with DRAX_ERR_CLOSED */
void locks_disown(drax_t *self);      /* in the child of a fork: none is held or asked for */
void locks_close(drax_t *self);       /* for drax_destroy */

#endif
