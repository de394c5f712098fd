/* waits.h: the table of pending lock requests.
 *
 * Owns: the items. An item can be found by its connection and msgid. Once the state has queued the
 * request, the item can also be found by its waiter number, and by its deadline if it has one.
 * Must not know: how lock requests are served (locks.c).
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
    bool once; /* it has a client id and seq, so the client can retry it */
    uint64_t token;
    uint64_t waiter;      /* the number that the state gave it; 0: not known to be queued */
    uint64_t arrived_ms;  /* when the gateway received the request */
    uint64_t deadline_ms; /* when to cancel it, or to give up if it is cancelled already */
    uint64_t ttl_ms;
    uint64_t heartbeat_ms;  /* how often its client has promised to send something; 0: never */
    uint64_t connection_id; /* 0: assume that the connection is open */
    uint64_t gone_ms;       /* when the connection was found closed; 0: it is open */
    uint64_t missed_ms; /* when a roll call (locks.c) for it returned after its ttl_ms; 0: never */
} lock_item_t;

typedef struct waits waits_t;

int waits_new(waits_t **out); /* DRAX_ENOMEM */
void waits_destroy(waits_t **self);

/* Adds a copy of `spec`, without a waiter number. `account` must outlive it. NULL: no memory. */
lock_item_t *waits_open(waits_t *self, const lock_item_t *spec);
void waits_close(waits_t *self, lock_item_t **item);

/* Sets the waiter number, once. It must not be 0. Several requests may have the same number. */
void waits_waiter_set(waits_t *self, lock_item_t *item, uint64_t waiter);
void waits_deadline_set(waits_t *self, lock_item_t *item, uint64_t deadline_ms);

/* Each pair returns the first match and the match after `item`, or NULL if there is none. */
lock_item_t *waits_of_request(waits_t *self, const account_t *account, uint32_t msgid);
lock_item_t *waits_of_request_next(lock_item_t *item);
lock_item_t *waits_of_waiter(waits_t *self, uint64_t waiter);
lock_item_t *waits_of_waiter_next(lock_item_t *item);
/* All items that have a waiter number, in the order of these numbers. */
lock_item_t *waits_first(waits_t *self);
lock_item_t *waits_next(lock_item_t *item);
/* Among these items, the one with the earliest deadline. */
lock_item_t *waits_first_due(waits_t *self);

#endif
