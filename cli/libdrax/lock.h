/* lock.h: locks, as the driver sees them.
 *
 * Taking a lock has two steps: `request` waits for the grant, and then the lock's keeper (keeper.h)
 * confirms the grant's lease. The lock is held as long as that keeper is alive.
 *
 * A lock asks under a client id of its own, so that one that waits for long does not hold up the
 * client's other writes (drive.c, invariant 2), and sent again keeps its place.
 *
 * A caller who stops waiting gets its error at once. Its request goes on alone, followed by
 * lock_cancel; should the grant have come first, its lease is revoked.
 */
#ifndef DRAX_CLI_LOCK_H
#define DRAX_CLI_LOCK_H

#include "cli/libdrax/keeper.h"

struct drax_lock {
    drax_keeper_t keeper; /* first, so that both have one address; its lease is the token */
    size_t key_size, value_size;
    bool has_value;
    client_id_t id; /* chosen while seq is 0 */
    uint64_t seq;
    call_t *request;   /* NULL, or the call that waits for the grant */
    uint64_t until_ms; /* when that wait is over, or DRAX_FOREVER */
    uint8_t bytes[];   /* the key, then the value */
};

/* ---- for the router; with the lock held ---- */

/* Sends lock_cancel for the requests that are to wait no longer. */
void locks_send(drax_t *self, uint64_t now_ms);

/* ---- for drive.c and client.c ---- */

/* Ends the keeper's attempt with `error`, and takes back its request for a lock, if it has one. */
void lock_attempt_abandon(drax_keeper_t *keeper, int error);
void locks_disown(drax_t *self); /* in the child of a fork: none is held or asked for */
void locks_close(drax_t *self);  /* for drax_destroy; without the lock */

#endif
