/* versions.c: see versions.h.
 *
 *   link = index:u64      only in an overlay; a record is always longer
 */
#include "store/state/history/versions.h"

#include <assert.h>

#include "store/bytes.h"

#define LINK_BYTES 8U

/* ---- keeping ---- */

int version_keep(state_t *self, const user_t *user, moment_t ended) {
    uint8_t link[LINK_BYTES];
    slice_t value = {link, sizeof link};
    index_key_t key;
    version_key(&key, data_key_of(record_key(&user->key)), ended);
    if (user->at.node) {
        assert(!overlay_node_deleted(user->at.node));
        value = overlay_node_value(user->at.node);
    } else {
        size_t size = user->record.value_size;
        be64_write(link, user->record.index);
        self->linked_bytes += size <= STATE_LARGE_BYTES ? size : KV_HEAD_BYTES;
    }
    self->versions_added++;
    return state_pair_set(self, index_key(&key), value);
}

int version_omit(state_t *self, slice_t key, moment_t ended) {
    index_key_t stored;
    version_key(&stored, key, ended);
    self->versions_added++;
    return state_pair_set(self, index_key(&stored), (slice_t){NULL, 0});
}

bool version_link_write(kv_batch_t *batch, slice_t key, slice_t value) {
    record_key_t from;
    moment_t ended;
    if (value.size != LINK_BYTES || key.data[0] != PREFIX_VERSION)
        return false;
    int rc = version_key_parse(key, &from, &ended);
    assert(rc == 0);
    (void) rc;
    kv_batch_copy(batch, key, record_key(&from));
    return true;
}

/* ---- reading ---- */

static int stored_read(state_t *self, slice_t key, record_t *out) {
    int rc = kv_get(self->kv, key, &self->scratch);
    (void) budget_effort(&self->budget, EFFORT_LOOKUP_BYTES + self->scratch.size);
    if (rc)
        return rc;
    slice_t bytes = {self->scratch.data, self->scratch.size};
    return bytes.size ? record_parse(bytes, out) : DRAX_ECOMPACTED;
}

/* The pair is below the active overlay, under its data key, until the link's flush moves it. That
 * flush may be running, so the version's own key is tried last. */
static int link_follow(state_t *self, slice_t version, slice_t pair_key, uint64_t index,
                       record_t *out) {
    const overlay_node_t *node = self->frozen ? overlay_find(self->frozen, pair_key) : NULL;
    if (node && !overlay_node_deleted(node) && record_parse(overlay_node_value(node), out) == 0 &&
        out->index == index)
        return 0;
    int rc = stored_read(self, pair_key, out);
    if (rc == 0 ? out->index == index : rc != DRAX_ENOTFOUND)
        return rc;
    rc = stored_read(self, version, out);
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
}

int version_read(state_t *self, slice_t key, moment_t ended, record_t *out) {
    index_key_t stored;
    record_key_t pair_key;
    found_t at;
    version_key(&stored, key, ended);
    int rc = state_lookup(self, index_key(&stored), &at);
    if (rc)
        return rc;
    if (at.value.size != LINK_BYTES)
        return at.value.size ? record_parse(at.value, out) : DRAX_ECOMPACTED;
    record_key_user(&pair_key, key);
    return link_follow(self, index_key(&stored), record_key(&pair_key), be64_read(at.value.data),
                       out);
}

int version_index(const merge_t *walk, uint64_t *index) {
    record_t record;
    if (!walk->size)
        return DRAX_ECOMPACTED;
    if (walk->size == LINK_BYTES)
        record.index = be64_read(walk->value.data);
    else if (record_parse(walk->value, &record))
        return DRAX_ECORRUPT;
    *index = record.index;
    return 0;
}

int versions_find(versions_t *self, slice_t key, moment_t from) {
    merge_t *walk = &self->walk;
    index_key_t first;
    if (!walk->kv)
        state_walk(self->state, walk);
    version_key(&first, key, from);
    version_key(&self->bound, key, (moment_t){UINT64_MAX, 0});
    merge_bound(walk, (slice_t){NULL, 0}, index_key(&self->bound));
    (void) budget_effort(&self->state->budget, EFFORT_LOOKUP_BYTES);
    int rc = merge_seek(walk, index_key(&first));
    if (rc || !walk->valid)
        return rc ? rc : DRAX_ENOTFOUND;

    rc = version_key_parse(walk->key, &self->key, &self->ended);
    return rc ? rc : version_index(walk, &self->index);
}

int versions_read(versions_t *self, bool whole, record_t *out) {
    merge_t *walk = &self->walk;
    assert(walk->valid && walk->size);
    if (walk->size == LINK_BYTES)
        return link_follow(self->state, walk->key, record_key(&self->key), self->index, out);
    int rc = whole ? merge_whole(walk) : 0;
    return rc ? rc : record_parse_head(walk->value, walk->size, out);
}

void versions_close(versions_t *self) {
    merge_close(&self->walk);
}
