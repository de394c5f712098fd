/* old_pairs.h: collects pairs in any order, and keeps those that one page could begin with.
 *
 * A read at an older revision finds replaced pairs in the order of their changes, and there may be
 * as many as the history holds. Its page needs only the first few in key order.
 *
 * Invariant: it holds at most about twice as many pairs as could fit in the page, and at least one
 * more than do fit, unless fewer were added.
 */
#ifndef DRAX_STORE_STATE_OLD_PAIRS_H
#define DRAX_STORE_STATE_OLD_PAIRS_H

#include "store/state/page.h"

typedef struct old_pair {
    slice_t key; /* a stored key; it and the record's value borrow from `bytes` */
    record_t record;
    uint8_t bytes[];
} old_pair_t;

/* Set the first two fields, and zero the others. */
typedef struct old_pairs {
    const page_t *page; /* only its limits and options are used */
    bool reverse;
    old_pair_t **items;
    size_t count, capacity;
    size_t bytes, sorted_bytes; /* of all items; of those that the last sort kept */
    const old_pair_t *last;     /* pairs beyond this one are not needed; NULL: all may be */
} old_pairs_t;

/* Copies the pair, if it may be needed. `key` is a data key. DRAX_ENOMEM. */
int old_pairs_add(old_pairs_t *self, slice_t key, const record_t *record);
/* Sorts `items` in the order of the page, and drops those that are not needed. */
void old_pairs_sort(old_pairs_t *self);
void old_pairs_free(old_pairs_t *self);

/* Whether key `a` comes before key `b` in the page. */
static inline bool old_pairs_before(const old_pairs_t *self, slice_t a, slice_t b) {
    return self->reverse ? kv_key_compare(a, b) > 0 : kv_key_compare(a, b) < 0;
}

#endif
