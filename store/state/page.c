/* page.c: pairs into an answer, as many as a page holds. */
#include "store/state/page.h"

#include "broker/error.h"

page_t page_begin(state_t *self, const request_t *request) {
    buffer_reset(&self->pairs);
    return (page_t){
        .pairs = &self->pairs, .limit = request->limit, .keys_only = request->keys_only};
}

/* What is due but not expired yet is still there: at least 1. */
void ttl_write(uint64_t due_ms, uint64_t time_ms, buffer_t *out) {
    pack_str(out, "ttl_ms");
    pack_uint(out, due_ms > time_ms ? due_ms - time_ms : 1);
}

static int life_write(const page_t *self, const record_t *record) {
    lease_use_t use = {.lease.due_ms = record->due_ms};
    int rc = record->lease ? lease_load(self->lives, record->lease, &use) : 0;
    ttl_write(use.lease.due_ms, self->time_ms, self->pairs);
    pack_str(self->pairs, "lock");
    pack_bool(self->pairs, record->locked);
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
}

static size_t pair_bytes(const page_t *self, slice_t key, size_t value_size) {
    return key.size + (self->keys_only ? 0 : value_size);
}

static bool page_has_room(page_t *self, size_t size) {
    self->full = self->full || (self->limit && self->count == self->limit) ||
                 (self->count && self->pairs->size + size > LIMIT_PAGE_BYTES);
    return !self->full;
}

int page_add(page_t *self, slice_t key, slice_t bytes) {
    record_t record;
    if (record_parse(bytes, &record))
        return DRAX_ECORRUPT;
    if (!page_has_room(self, pair_bytes(self, key, record.value.size)))
        return 0;
    self->count++;
    bool mortal = self->lives && (record.due_ms || record.lease);
    pack_map(self->pairs, (self->keys_only ? 2u : 3u) + 2u * mortal);
    pack_str(self->pairs, "key");
    pack_key(self->pairs, key.data + 1, key.size - 1); /* without the prefix of its kind */
    if (!self->keys_only) {
        pack_str(self->pairs, "value");
        pack_bin(self->pairs, record.value.data, record.value.size);
    }
    pack_str(self->pairs, "index");
    pack_uint(self->pairs, record.index);
    int rc = mortal ? life_write(self, &record) : 0;
    return self->pairs->failed ? DRAX_ENOMEM : rc;
}

void page_write(const page_t *self, buffer_t *out) {
    pack_str(out, "pairs");
    pack_array(out, self->count);
    buffer_append(out, self->pairs->data, self->pairs->size);
}

int page_keys_take(state_t *state, uint64_t keys) {
    bool excessive = keys > state->keys_left;
    keys = excessive ? state->keys_left : keys;
    state->keys_left -= keys;
    int rc = budget_cost(&state->budget, keys * LIMIT_KEY_COST_BYTES);
    return rc == 0 && excessive ? DRAX_ETOOLARGE : rc;
}

/* Adds the pair where the walk stands. A large value is read only if it goes into the page. */
static int pair_take(page_t *self, state_t *state, merge_t *walk) {
    record_t record;
    int rc = page_keys_take(state, 1);
    if (rc == 0)
        rc = budget_effort(&state->budget, LIMIT_KEY_COST_BYTES + walk->value.size);
    if (rc == 0)
        rc = record_parse(walk->value, &record);
    if (rc)
        return rc;
    size_t size = pair_bytes(self, walk->key, record.value.size + walk->size - walk->value.size);
    if (!page_has_room(self, size))
        return 0;
    rc = budget_spend(&state->budget, size);
    if (rc == 0 && !self->keys_only)
        rc = merge_whole(walk);
    return rc ? rc : page_add(self, walk->key, walk->value);
}

int page_fill(page_t *self, state_t *state, merge_t *walk) {
    int rc = 0;
    while (rc == 0 && walk->valid && !self->full) {
        rc = pair_take(self, state, walk);
        if (rc == 0 && !self->full)
            rc = range_tombstones_next(&state->tombstones, walk);
    }
    return rc;
}
