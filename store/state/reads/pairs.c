/* pairs.c: reads and writes single pairs of the state, and opens walks, through all its layers. */
#include <string.h>

#include "broker/error.h"
#include "store/state/internal.h"

/* A longer history record has values in it, so it belongs in the value log. */
#define NEAR_HISTORY_BYTES 8192U

int state_lookup_unflushed(state_t *self, slice_t key, found_t *out) {
    out->node = overlay_find(self->overlay, key);
    overlay_node_t *node = out->node;
    if (!node && self->frozen)
        node = overlay_find(self->frozen, key);
    if (node) {
        if (overlay_node_deleted(node))
            return DRAX_ENOTFOUND;
        out->value = overlay_node_value(node);
        return 0;
    }
    return DRAX_EAGAIN;
}

int state_lookup(state_t *self, slice_t key, found_t *out) {
    int rc = state_lookup_unflushed(self, key, out);
    if (rc != DRAX_EAGAIN)
        return rc;
    rc = (self->memory_only ? kv_get_cached : kv_get)(self->kv, key, &self->scratch);
    (void) budget_effort(&self->budget, EFFORT_LOOKUP_BYTES + self->scratch.size);
    if (rc == 0)
        out->value = slice_of_buffer(&self->scratch);
    return rc;
}

int state_pair_put(state_t *self, const found_t *at, slice_t key, slice_t value) {
    uint8_t *room = overlay_put(self->overlay, at->node, key, value.size);
    if (!room)
        return DRAX_ENOMEM;
    if (value.size)
        memcpy(room, value.data, value.size);
    return 0;
}

int state_pair_delete(state_t *self, const found_t *at, slice_t key) {
    return overlay_delete(self->overlay, at->node, key);
}

int state_pair_set(state_t *self, slice_t key, slice_t value) {
    found_t at = {.node = overlay_find(self->overlay, key)};
    return state_pair_put(self, &at, key, value);
}

int state_pair_clear(state_t *self, slice_t key) {
    found_t at = {.node = overlay_find(self->overlay, key)};
    return state_pair_delete(self, &at, key);
}

/* The meta record must not depend on another file, and the history's records are too short-lived
 * for the value log. */
void state_pair_write(kv_batch_t *batch, slice_t key, slice_t value) {
    bool near = key.data[0] == PREFIX_META ||
                (key.data[0] == PREFIX_HISTORY && value.size <= NEAR_HISTORY_BYTES);
    (near ? kv_batch_put_near : kv_batch_put)(batch, key, value);
}

void state_digest_swap(state_t *self, slice_t key, slice_t was, slice_t is) {
    if (was.size)
        self->meta.digest -= record_hash_plain(key, was);
    if (is.size)
        self->meta.digest += record_hash_plain(key, is);
}

int state_record_put(state_t *self, const record_key_t *key, const buffer_t *record) {
    slice_t bytes = {record->data, record->size};
    if (record->failed)
        return DRAX_ENOMEM;
    state_digest_swap(self, record_key(key), (slice_t){NULL, 0}, bytes);
    return state_pair_set(self, record_key(key), bytes);
}

void state_walk(state_t *self, merge_t *out) {
    (void) budget_effort(&self->budget, EFFORT_WALK_BYTES);
    merge_open(out, self->overlay, self->frozen, self->kv, self->applying ? &self->spare : NULL);
    merge_heads_only(out);
}

void state_walk_range(state_t *self, merge_t *out, slice_t start, slice_t end) {
    state_walk(self, out);
    merge_bound(out, start, end);
}

void state_walk_prefix(state_t *self, merge_t *out, slice_t prefix) {
    state_walk(self, out);
    merge_bound_prefix(out, prefix);
}
