/* clear.c: removes the records that a range tombstone covers (range_tombstones.h), and the history
 * that is due to be trimmed, a few at a time and between entries. The present state, and all
 * that the history promises, do not depend on its progress. */
#include <assert.h>

#include "store/state/internal.h"

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "store/state/reads/page.h"

#define CLEAR_RECORDS 1024u  /* per batch */
#define CLEAR_BYTES 1048576u /* of keys and record headers per batch */
#define CLEAR_SHARE 4u
#define CLEAR_EXTRA_RECORDS 8192u /* per call */

/* Looks at the next `most` pairs, and gathers those that a range tombstone covers in self->pairs.
 * Sets `*more` if further pairs follow. */
static int covered_gather(state_t *self, range_tombstone_t *tombstone, size_t most, merge_t *walk,
                          merge_t *data, bool *more) {
    int rc = merge_seek(walk, record_key(&tombstone->next));
    while (rc == 0 && walk->valid) {
        const merge_t *at = tombstone->lease ? data : walk;
        if (most-- == 0 || self->pairs.size > CLEAR_BYTES) {
            *more = true;
            record_key_copy(&tombstone->next, walk->key);
            return 0;
        }
        if (tombstone->lease)
            rc = lease_pair_find(data, walk->key);
        if (rc == 0 && range_tombstones_cover(&self->tombstones, at->key, at->value))
            rc = user_gather(self, at->key, at->value, at->size);
        if (rc == 0)
            rc = merge_next(walk);
    }
    return rc;
}

static int pairs_gather(state_t *self, range_tombstone_t *tombstone, size_t most, bool *more) {
    merge_t walk, data = {0}; /* `data` is opened only for a lease */
    *more = false;
    buffer_reset(&self->pairs);
    const span_t *span = &tombstone->span;
    state_walk_range(self, &walk, record_key(&span->start), record_key(&span->end));
    if (tombstone->lease)
        state_walk(self, &data);
    int rc = covered_gather(self, tombstone, most, &walk, &data, more);
    merge_close(&data);
    merge_close(&walk);
    return rc == 0 && self->pairs.failed ? DRAX_ENOMEM : rc;
}

static int range_tombstone_clear(state_t *self, range_tombstone_t *tombstone, size_t most) {
    assert(most > 0 && most <= CLEAR_RECORDS);
    assert(!self->applying && !self->changing);
    bool more;
    int rc = pairs_gather(self, tombstone, most, &more);
    if (rc == 0)
        rc = users_erase(self);
    if (rc == 0 && !more) {
        record_key_t key;
        range_tombstone_key(tombstone, &key);
        range_tombstones_remove(&self->tombstones, tombstone);
        rc = state_pair_clear(self, record_key(&key));
    }
    return rc;
}

/* Clears one extra record for every CLEAR_SHARE records that walks have skipped. So a client that
 * keeps reading a mostly deleted range is slow only a few times, even if the node is never idle. */
int state_clear(state_t *self, size_t most) {
    size_t extra = self->tombstones.skipped / CLEAR_SHARE;
    if (!self->failed && self->trim_due) {
        size_t added = self->versions_added;
        added = MIN_OF(added, CLEAR_EXTRA_RECORDS / 2);
        self->failed = history_trim(self, most + 2 * added);
        self->versions_added = self->trim_due ? self->versions_added - added : 0;
    }
    extra = MIN_OF(extra, CLEAR_EXTRA_RECORDS);
    most += extra;
    self->tombstones.skipped =
        self->tombstones.count ? self->tombstones.skipped - extra * CLEAR_SHARE : 0;
    while (!self->failed && self->tombstones.count && most) {
        size_t now = MIN_OF(most, CLEAR_RECORDS);
        self->failed = range_tombstone_clear(self, self->tombstones.items[0], now);
        self->cleared = true;
        most -= now;
        (void) budget_effort(&self->budget, (uint64_t) now * EFFORT_LOOKUP_BYTES);
    }
    return self->failed;
}

bool state_clears(const state_t *self) {
    return self->tombstones.count > 0 || self->trim_due;
}

bool state_frees(const state_t *self) {
    return state_clears(self) || kv_frees(self->kv);
}
