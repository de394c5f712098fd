/* bulk_delete.c: deletes many keys at once, after they have been counted (precount.h).
 *
 * The keys' records stay in the store. A range tombstone (range_tombstones.h) hides them until
 * clear.c removes them.
 */
#include <assert.h>

#include "store/state/history/history_bulk.h"

#include "broker/error.h"

/* Once an entry has added this much to the overlay, even a few keys are deleted in bulk, if they
 * and their versions may have LONG_KEYS_BYTES or more together. */
#define ENTRY_GROWTH_BYTES (4u << 20)
#define LONG_KEYS_BYTES (16u << 10)

bool bulk_delete_wanted(const state_t *self, uint64_t keys, uint64_t key_bytes) {
    uint64_t bytes = key_bytes + (history_indexes(self) ? keys * STATE_LARGE_BYTES : 0);
    return keys >= self->bulk_delete_keys ||
           (bytes >= LONG_KEYS_BYTES &&
            state_overlay_bytes(self) + bytes > self->entry_overlay_bytes + ENTRY_GROWTH_BYTES);
}

void range_tombstone_counts_forget(state_t *self, const range_tombstone_t *tombstone) {
    span_t all;
    span_of_range(&all, (slice_t){NULL, 0}, (slice_t){NULL, 0});
    counts_forget(&self->counts, tombstone->lease ? &all : &tombstone->span);
}

static int range_tombstone_store(state_t *self, const range_tombstone_t *tombstone) {
    record_key_t key;
    buffer_t value = {0};
    range_tombstone_key(tombstone, &key);
    range_tombstone_value(tombstone, &value);
    int rc = value.failed ? DRAX_ENOMEM
                          : state_pair_set(self, record_key(&key), slice_of_buffer(&value));
    buffer_free(&value);
    return rc;
}

int precount_delete(state_t *self, const precount_t *precount, history_type_t type) {
    assert(precount_complete(precount));
    assert(precount != self->precount); /* that one is destroyed below */
    range_tombstone_t *tombstone = range_tombstones_add(&self->tombstones, self->change_revision,
                                                        precount->lease, &precount->span);
    if (!tombstone)
        return DRAX_ENOMEM;
    precount_destroy(&self->precount); /* it may have counted some of the deleted keys */
    if (!precount->lease)
        tombstone->since = overlay_new(); /* on failure, walks are only slower */
    self->meta.revision = self->change_revision;
    self->meta.keys -= precount->keys;
    for (size_t i = 0; i < precount->count; i++) {
        self->meta.digest -= precount->ranges[i].digest;
        self->meta.expiring -= precount->ranges[i].expiring;
    }
    range_tombstone_counts_forget(self, tombstone);
    int rc = range_tombstone_store(self, tombstone);
    return rc ? rc : bulk_record(self, tombstone, precount, type);
}

int lease_bulk_delete(state_t *self, uint64_t id, history_type_t type, gone_t *out) {
    span_t span;
    span_of_deletion(&span, &(deletion_t){.lease = id});
    precount_t *precount = precount_take(self, &span);
    if (!precount)
        precount = precount_new(id, &span, self->meta.time_ms);
    int rc = precount ? precount_finish(self, precount) : DRAX_ENOMEM;
    if (rc == 0) {
        *out = (gone_t){precount->keys, precount->key_bytes};
        rc = precount_delete(self, precount, type);
    }
    precount_destroy(&precount);
    return rc;
}
