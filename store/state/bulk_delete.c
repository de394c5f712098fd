/* bulk_delete.c: deletes many keys at once, after they have been counted (precount.h).
 *
 * The keys' records stay in the store. A range tombstone (range_tombstones.h) hides them until
 * clear.c removes them.
 */
#include <assert.h>

#include "store/state/history_bulk.h"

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
    int rc = value.failed
                 ? DRAX_ENOMEM
                 : state_pair_set(self, record_key(&key), (slice_t){value.data, value.size});
    buffer_free(&value);
    return rc;
}

/* Whether `node` is a key that the current command has written, and is now deleting. */
static bool written_within(const state_t *self, const overlay_node_t *node,
                           const range_tombstone_t *tombstone) {
    slice_t key = overlay_node_key(node);
    record_t record;
    return !overlay_node_deleted(node) && key.data[0] == PREFIX_USER &&
           overlay_find(self->overlay, key) == node &&
           record_parse(overlay_node_value(node), &record) == 0 &&
           record.index == self->change_revision &&
           (tombstone->lease ? record.lease == tombstone->lease : span_has(&tombstone->span, key));
}

/* A range tombstone stands only for records of earlier revisions, because a transaction may write
 * the keys again after the deletion. So the keys that the transaction wrote before the deletion are
 * erased here. */
static int written_erase(state_t *self, const range_tombstone_t *tombstone) {
    const overlay_node_t *node;
    int rc = 0;
    buffer_reset(&self->pairs);
    for (size_t i = 0; rc == 0 && (node = overlay_changed(self->overlay, i)); i++) {
        slice_t record = overlay_node_value(node);
        if (written_within(self, node, tombstone))
            rc = user_gather(self, overlay_node_key(node), record, record.size);
    }
    if (rc == 0 && self->pairs.failed)
        rc = DRAX_ENOMEM;
    return rc ? rc : users_erase(self);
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
    if (rc == 0)
        rc = bulk_record(self, tombstone, precount, type);
    return rc ? rc : written_erase(self, tombstone);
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
