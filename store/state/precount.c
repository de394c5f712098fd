/* precount.c: see precount.h.
 *
 * Invariants
 *  1. The ranges are in key order and have no gaps between them. The first one starts at `prefix`.
 *  2. `stale` is the number of ranges that are not `counted`.
 */
#include "store/state/precount.h"

#include <assert.h>
#include <stdlib.h>

#include "store/kv/kv.h"

/* ---- creation and destruction ---- */

precount_t *precount_new(uint64_t lease, slice_t prefix, uint64_t time_ms) {
    assert(prefix.size > 0 && prefix.size <= RECORD_KEY_BYTES);
    precount_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->lease = lease;
    memcpy(self->prefix.bytes, prefix.data, prefix.size);
    self->prefix.size = prefix.size;
    self->next = self->prefix;
    self->wanted_ms = time_ms;
    return self;
}

static void range_free(range_t *range) {
    free(range->first);
    buffer_free(&range->changes);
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

bool precount_is_of(const precount_t *self, slice_t prefix) {
    return self && kv_key_compare(record_key(&self->prefix), prefix) == 0;
}

/* ---- writes during the count ---- */

static void range_touch(precount_t *self, slice_t pair_key) {
    slice_t prefix = record_key(&self->prefix);
    if (pair_key.size < prefix.size || memcmp(pair_key.data, prefix.data, prefix.size) != 0 ||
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
        record_key_lease_key(&lease_key, self->lease,
                             (slice_t){pair_key.data + 1, pair_key.size - 1});
        range_touch(self, record_key(&lease_key));
    }
}
