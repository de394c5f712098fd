/* waits.h: lock requests that are pending, and how they are found.
 *
 * Owns: the items. An item is found by its connection and msgid; once it is known to wait, by the
 * number that the state gave it, and by its deadline if it has one. Must not know: what becomes of
 * them (locks.c).
 */
#ifndef DRAX_ACTORS_GATEWAY_WAITS_H
#define DRAX_ACTORS_GATEWAY_WAITS_H

#include <bsd/sys/tree.h>

#include "actors/gateway/pending.h"

#define WAITS_NO_DEADLINE UINT64_MAX

typedef struct lock_item {
    RB_ENTRY(lock_item) by_request, by_waiter, by_deadline;
    account_t *account;
    uint32_t msgid;
    bool cancelled;
    bool once; /* its client can ask for it again */
    uint64_t token;
    uint64_t waiter;      /* 0: not known to wait */
    uint64_t deadline_ms; /* then it is cancelled; once it is, given up */
    uint64_t ttl_ms;
    uint64_t line;      /* names its connection; 0: that is believed to stand */
    uint64_t gone_ms;   /* since when it is known not to; 0: it stands */
    uint64_t missed_ms; /* when a roll call for it came out of the log after its ttl_ms; 0: none */
} lock_item_t;

typedef struct waits waits_t;

int waits_new(waits_t **out); /* DRAX_ENOMEM */
void waits_destroy(waits_t **self);

/* A copy of `spec`, which does not wait yet; `account` outlives it. NULL: no memory. */
lock_item_t *waits_open(waits_t *self, const lock_item_t *spec);
void waits_close(waits_t *self, lock_item_t **item);

/* It waits from now on, as `waiter` (not 0). Several requests may wait under one number. */
void waits_waiter_set(waits_t *self, lock_item_t *item, uint64_t waiter);
void waits_deadline_set(waits_t *self, lock_item_t *item, uint64_t deadline_ms);

/* The first of what is asked for, and the next one after `item`; NULL: there is none. */
lock_item_t *waits_of_request(waits_t *self, const account_t *account, uint32_t msgid);
lock_item_t *waits_of_request_next(lock_item_t *item);
lock_item_t *waits_of_waiter(waits_t *self, uint64_t waiter);
lock_item_t *waits_of_waiter_next(lock_item_t *item);
/* All that wait, in the order of their numbers. */
lock_item_t *waits_first(waits_t *self);
lock_item_t *waits_next(lock_item_t *item);
/* Of those that wait, the one whose deadline comes first. */
lock_item_t *waits_first_due(waits_t *self);

#endif
