/* expiry.h: cluster time, and the leader's proposals of expiries and timestamps. */
#ifndef DRAX_ACTORS_STORAGE_EXPIRY_H
#define DRAX_ACTORS_STORAGE_EXPIRY_H

#include "actors/storage/storage_actor.h"

typedef struct expiry_timer {
    uint64_t clock_ms, clock_at_ms; /* cluster time, and when raft sent it; 0: never */
    uint64_t retry_ms;              /* a proposal is in flight, and is given up at this time */
    uint64_t commit_ms; /* the age of the last entry at the start of the turn that applied it */
    uint64_t due_ms;    /* when the next expiry is to be proposed, if that is still to come */
} expiry_timer_t;

void storage_clock_set(storage_actor_t *self, uint64_t time_ms);
uint64_t storage_time_ms(const storage_actor_t *self, uint64_t now_ms);
/* Call this after each entry. `by_storage`: it was such a proposal. */
void storage_expiry_applied(storage_actor_t *self, bool by_storage, uint64_t now_ms);
void storage_expire_turn(storage_actor_t *self, uint64_t now_ms);
uint64_t storage_expire_deadline(const storage_actor_t *self, uint64_t now_ms);

#endif
