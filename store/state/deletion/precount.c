/* precount.c: see precount.h.
 *
 * Invariants
 *  1. The ranges are in key order and have no gaps between them. The first one starts with `span`.
 *  2. `stale` is the number of ranges that are not `counted`.
 */
#include "store/state/deletion/precount.h"

#include <assert.h>
#include <stdlib.h>

#include "store/kv/kv.h"

/* ---- creation and destruction ---- */

precount_t *precount_new(uint64_t lease, const span_t *span, uint64_t time_ms) {
    precount_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->lease = lease;
    self->span = *span;
    self->next = span->start;
    self->wanted_ms = time_ms;
    return self;
}

static void range_free(range_t *range) {
    free(range->first);
    buffer_free(&range->runs);
}

void precount_destroy(precount_t **self_p) {
    precount_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    for (size_t i = 0; i < self->count; i++)
        range_free(&self->ranges[i]);
    free(self->ranges);
    free(self);
}

bool precount_is_of(const precount_t *self, const span_t *span) {
    return self && span_equal(&self->span, span);
}

/* ---- writes during the count ---- */

static void range_touch(precount_t *self, slice_t pair_key) {
    if (!span_has(&self->span, pair_key) ||
        (!self->reached_end && kv_key_compare(pair_key, record_key(&self->next)) >= 0))
        return;
    size_t low = 0, high = self->count;
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        slice_t first = {self->ranges[middle].first, self->ranges[middle].first_size};
        if (kv_key_compare(first, pair_key) <= 0)
            low = middle;
        else
            high = middle;
    }
    if (high && self->ranges[low].counted) {
        self->ranges[low].counted = false;
        self->stale++;
        assert(self->stale <= self->count);
    }
}

void precount_touch(precount_t *self, slice_t pair_key, uint64_t was, uint64_t is) {
    record_key_t lease_key;
    if (!self->lease) {
        range_touch(self, pair_key);
    } else if (was == self->lease || is == self->lease) {
        record_key_lease_key(&lease_key, self->lease, data_key_of(pair_key));
        range_touch(self, record_key(&lease_key));
    }
}
