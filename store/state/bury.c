/* bury.c: many keys that go at once, once they are counted (tally.h). Their records stay where they
 * are, held by a grave (graves.h), until clear.c comes by.
 */
#include "store/state/internal.h"

#include "broker/error.h"

/* Once an entry has added this much to the overlay, it buries even a few keys if they are long. */
#define ENTRY_GROWTH_BYTES (4u << 20)
#define LONG_KEYS_BYTES (16u << 10)

bool bury_wanted(const state_t *self, uint64_t keys, uint64_t key_bytes) {
    return keys >= self->bury_keys ||
           (key_bytes >= LONG_KEYS_BYTES && overlay_bytes(self->overlay) + key_bytes >
                                                self->entry_overlay_bytes + ENTRY_GROWTH_BYTES);
}

/* Adds up what goes, and tells history of it. */
static void ranges_add(state_t *self, const tally_t *tally, history_type_t type, range_t *sum) {
    bool told = history_room(&self->history, self->change_revision, tally_told(tally));
    const history_change_t like = {.revision = self->change_revision,
                                   .type = type,
                                   .by = self->author->name,
                                   .wall_s = self->wall_s};
    for (size_t i = 0; i < tally->count; i++) {
        const range_t *range = &tally->ranges[i];
        sum->digest += range->digest;
        sum->expiring += range->expiring;
        if (told)
            history_add_packed(&self->history, &like,
                               (slice_t){range->changes.data, range->changes.size},
                               range->key_bytes);
    }
}

void grave_counts_forget(state_t *self, const grave_t *grave) {
    static const uint8_t all[] = {PREFIX_USER};
    counts_forget(&self->counts,
                  grave->lease ? (slice_t){all, sizeof all} : record_key(&grave->prefix));
}

int tally_bury(state_t *self, const tally_t *tally, history_type_t type) {
    record_key_t key;
    range_t sum = {0};
    ranges_add(self, tally, type, &sum);
    grave_t *grave =
        graves_add(&self->graves, self->change_revision, tally->lease, record_key(&tally->prefix));
    if (!grave)
        return DRAX_ENOMEM;
    tally_destroy(&self->tally); /* it may have counted some of them */
    if (!tally->lease)
        grave->since = overlay_new(); /* without it walks take longer */
    self->meta.revision = self->change_revision;
    self->meta.digest -= sum.digest;
    self->meta.keys -= tally->keys;
    self->meta.expiring -= sum.expiring;
    grave_counts_forget(self, grave);
    grave_key(grave, &key);
    return state_pair_set(self, record_key(&key), record_key(&tally->prefix));
}

int lease_bury(state_t *self, uint64_t id, history_type_t type, gone_t *out) {
    record_key_t prefix;
    record_key_lease_key(&prefix, id, (slice_t){NULL, 0});
    tally_t *tally = tally_take(self, record_key(&prefix));
    if (!tally)
        tally = tally_new(id, record_key(&prefix), self->meta.time_ms);
    int rc = tally ? tally_finish(self, tally) : DRAX_ENOMEM;
    if (rc == 0) {
        *out = (gone_t){tally->keys, tally->key_bytes};
        rc = tally_bury(self, tally, type);
    }
    tally_destroy(&tally);
    return rc;
}
