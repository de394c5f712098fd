/* waits.c: see waits.h. Three red-black trees index one set of items.
 *
 * Invariants
 *  1. Every item is in `requests`.
 *  2. It is in `waiters` exactly when it has a number.
 *  3. It is in `deadlines` exactly when it has a number and a deadline.
 */
#include "actors/gateway/waits.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/error.h"

RB_HEAD(request_tree, lock_item);
RB_HEAD(waiter_tree, lock_item);
RB_HEAD(deadline_tree, lock_item);

struct waits {
    struct request_tree requests;
    struct waiter_tree waiters;
    struct deadline_tree deadlines;
};

static int order(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}

static int request_compare(const lock_item_t *a, const lock_item_t *b) {
    int by = order((uintptr_t) a->account, (uintptr_t) b->account);
    by = by ? by : order(a->msgid, b->msgid);
    return by ? by : order(a->token, b->token);
}

static int waiter_compare(const lock_item_t *a, const lock_item_t *b) {
    int by = order(a->waiter, b->waiter);
    return by ? by : order(a->token, b->token);
}

static int deadline_compare(const lock_item_t *a, const lock_item_t *b) {
    int by = order(a->deadline_ms, b->deadline_ms);
    return by ? by : order(a->token, b->token);
}

RB_GENERATE_INTERNAL(request_tree, lock_item, by_request, request_compare,
                     static __attribute__((unused)))
RB_GENERATE_INTERNAL(waiter_tree, lock_item, by_waiter, waiter_compare,
                     static __attribute__((unused)))
RB_GENERATE_INTERNAL(deadline_tree, lock_item, by_deadline, deadline_compare,
                     static __attribute__((unused)))

static bool has_deadline(const lock_item_t *item) {
    return item->waiter && item->deadline_ms != WAITS_NO_DEADLINE;
}

lock_item_t *waits_open(waits_t *self, const lock_item_t *spec) {
    lock_item_t *item = malloc(sizeof *item);
    if (!item)
        return NULL;
    *item = *spec;
    item->waiter = 0;
    const lock_item_t *duplicate = RB_INSERT(request_tree, &self->requests, item);
    assert(!duplicate); /* tokens are unique */
    return item;
}

void waits_close(waits_t *self, lock_item_t **item_p) {
    lock_item_t *item = *item_p;
    *item_p = NULL;
    RB_REMOVE(request_tree, &self->requests, item);
    assert(!item->waiter || RB_FIND(waiter_tree, &self->waiters, item) == item); /* invariant 2 */
    if (item->waiter)
        RB_REMOVE(waiter_tree, &self->waiters, item);
    if (has_deadline(item))
        RB_REMOVE(deadline_tree, &self->deadlines, item);
    free(item);
}

void waits_waiter_set(waits_t *self, lock_item_t *item, uint64_t waiter) {
    assert(waiter && !item->waiter);
    item->waiter = waiter;
    RB_INSERT(waiter_tree, &self->waiters, item);
    if (has_deadline(item))
        RB_INSERT(deadline_tree, &self->deadlines, item);
}

void waits_deadline_set(waits_t *self, lock_item_t *item, uint64_t deadline_ms) {
    if (has_deadline(item))
        RB_REMOVE(deadline_tree, &self->deadlines, item);
    item->deadline_ms = deadline_ms;
    if (has_deadline(item))
        RB_INSERT(deadline_tree, &self->deadlines, item);
}

/* ---- finding ---- */

lock_item_t *waits_of_request(waits_t *self, const account_t *account, uint32_t msgid) {
    lock_item_t wanted = {.account = (account_t *) (uintptr_t) account, .msgid = msgid};
    lock_item_t *item = RB_NFIND(request_tree, &self->requests, &wanted);
    return item && item->account == account && item->msgid == msgid ? item : NULL;
}

lock_item_t *waits_of_request_next(lock_item_t *item) {
    lock_item_t *next = request_tree_RB_NEXT(item);
    return next && next->account == item->account && next->msgid == item->msgid ? next : NULL;
}

lock_item_t *waits_of_waiter(waits_t *self, uint64_t waiter) {
    lock_item_t wanted = {.waiter = waiter};
    lock_item_t *item = RB_NFIND(waiter_tree, &self->waiters, &wanted);
    return item && item->waiter == waiter ? item : NULL;
}

lock_item_t *waits_of_waiter_next(lock_item_t *item) {
    lock_item_t *next = waits_next(item);
    return next && next->waiter == item->waiter ? next : NULL;
}

lock_item_t *waits_first(waits_t *self) {
    return RB_MIN(waiter_tree, &self->waiters);
}

lock_item_t *waits_next(lock_item_t *item) {
    return waiter_tree_RB_NEXT(item);
}

lock_item_t *waits_first_due(waits_t *self) {
    lock_item_t *item = RB_MIN(deadline_tree, &self->deadlines);
    assert(!item || has_deadline(item)); /* invariant 3 */
    return item;
}

/* ---- life ---- */

int waits_new(waits_t **out) {
    *out = calloc(1, sizeof **out);
    if (!*out)
        return DRAX_ENOMEM;
    RB_INIT(&(*out)->requests);
    RB_INIT(&(*out)->waiters);
    RB_INIT(&(*out)->deadlines);
    return 0;
}

void waits_destroy(waits_t **self) {
    waits_t *waits = *self;
    *self = NULL;
    if (!waits)
        return;
    lock_item_t *item;
    while ((item = RB_MIN(request_tree, &waits->requests)) != NULL) {
        RB_REMOVE(request_tree, &waits->requests, item);
        free(item);
    }
    free(waits);
}
