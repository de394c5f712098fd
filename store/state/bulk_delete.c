/* bulk_delete.c: many keys that go at once, once they are counted (precount.h). Their records stay where they
 * are, held by a grave (range_tombstones.h), until clear.c comes by.
 */
#include "store/state/internal.h"

#include "broker/error.h"

/* Once an entry has added this much to the overlay, it buries even a few keys if they are long. */
#define ENTRY_GROWTH_BYTES (4u << 20)
#define LONG_KEYS_BYTES (16u << 10)

bool bulk_delete_wanted(const state_t *self, uint64_t keys, uint64_t key_bytes) {
    return keys >= self->bulk_delete_keys ||
           (key_bytes >= LONG_KEYS_BYTES && overlay_bytes(self->overlay) + key_bytes >
                                                self->entry_overlay_bytes + ENTRY_GROWTH_BYTES);
}

/* Adds up what goes, and tells history of it. */
static void ranges_add(state_t *self, const precount_t *precount, history_type_t type,
                       range_t *sum) {
    bool told = history_room(&self->history, self->change_revision, precount_announced(precount));
    const history_change_t like = {.revision = self->change_revision,
                                   .type = type,
                                   .by = self->author->name,
                                   .wall_s = self->wall_s};
    for (size_t i = 0; i < precount->count; i++) {
        const range_t *range = &precount->ranges[i];
        sum->digest += range->digest;
        sum->expiring += range->expiring;
        if (told)
            history_add_packed(&self->history, &like,
                               (slice_t){range->changes.data, range->changes.size},
                               range->key_bytes);
    }
}

void range_tombstone_counts_forget(state_t *self, const range_tombstone_t *tombstone) {
    static const uint8_t all[] = {PREFIX_USER};
    counts_forget(&self->counts,
                  tombstone->lease ? (slice_t){all, sizeof all} : record_key(&tombstone->prefix));
}

int precount_delete(state_t *self, const precount_t *precount, history_type_t type) {
    record_key_t key;
    range_t sum = {0};
    ranges_add(self, precount, type, &sum);
    range_tombstone_t *tombstone = range_tombstones_add(
        &self->tombstones, self->change_revision, precount->lease, record_key(&precount->prefix));
    if (!tombstone)
        return DRAX_ENOMEM;
    precount_destroy(&self->precount); /* it may have counted some of them */
    if (!precount->lease)
        tombstone->since = overlay_new(); /* without it walks take longer */
    self->meta.revision = self->change_revision;
    self->meta.digest -= sum.digest;
    self->meta.keys -= precount->keys;
    self->meta.expiring -= sum.expiring;
    range_tombstone_counts_forget(self, tombstone);
    range_tombstone_key(tombstone, &key);
    return state_pair_set(self, record_key(&key), record_key(&precount->prefix));
}

int lease_bulk_delete(state_t *self, uint64_t id, history_type_t type, gone_t *out) {
    record_key_t prefix;
    record_key_lease_key(&prefix, id, (slice_t){NULL, 0});
    precount_t *precount = precount_take(self, record_key(&prefix));
    if (!precount)
        precount = precount_new(id, record_key(&prefix), self->meta.time_ms);
    int rc = precount ? precount_finish(self, precount) : DRAX_ENOMEM;
    if (rc == 0) {
        *out = (gone_t){precount->keys, precount->key_bytes};
        rc = precount_delete(self, precount, type);
    }
    precount_destroy(&precount);
    return rc;
}
