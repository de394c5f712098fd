/* page.c: pairs into an answer, as many as a page holds. */
#include "store/state/reads/page.h"

#include "broker/error.h"

page_t page_begin(state_t *self, const request_t *request) {
    buffer_reset(&self->pairs);
    return (page_t){.pairs = &self->pairs,
                    .limit = request->limit,
                    .max_bytes = request->max_bytes,
                    .keys_only = request->keys_only,
                    .full_pairs = request->full,
                    .whole = request->whole,
                    .sizes = request->sizes};
}

/* As pair_pack, in a map that has room for `more` further fields. */
static void pair_begin(buffer_t *out, slice_t key, const record_t *record, unsigned form,
                       unsigned more) {
    bool valued = form & PAIR_VALUE, full = form & PAIR_FULL, leased = full && record->lease;
    pack_map(out, 2u + valued + 2u * full + leased + (leased && record->alias) + more);
    pack_str(out, "key");
    pack_key(out, key.data, key.size);
    if (valued) {
        pack_str(out, "value");
        pack_bin(out, record->value.data, record->value.size);
    }
    pack_str(out, "index");
    pack_uint(out, record->index);
    if (full) {
        pack_str(out, "created");
        pack_uint(out, record->created);
        pack_str(out, "version");
        pack_uint(out, record->version);
    }
    if (leased) {
        pack_str(out, "lease");
        pack_uint(out, record->lease);
        alias_field_pack(out, record->alias);
    }
}

void pair_pack(buffer_t *out, slice_t key, const record_t *record, unsigned form) {
    pair_begin(out, key, record, form, 0);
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
                 (self->count && self->pairs->size + size > page_most_bytes(self));
    return !self->full;
}

bool page_admits(page_t *self, slice_t key, size_t value_size) {
    return page_has_room(self, pair_bytes(self, key, value_size));
}

bool page_too_large(const page_t *self) {
    return self->whole && self->full && self->count != self->limit;
}

void page_key_add(page_t *self, slice_t key) {
    if (!page_has_room(self, key.size))
        return;
    self->count++;
    pack_key(self->pairs, key.data, key.size);
}

/* The data key of a stored key. */
static slice_t data_key(slice_t key) {
    return (slice_t){key.data + 1, key.size - 1};
}

int page_record_add(page_t *self, slice_t key, const record_t *record) {
    if (!page_admits(self, key, record->value.size))
        return 0;
    self->count++;
    bool mortal = self->lives && (record->due_ms || record->lease);
    unsigned form = (self->keys_only ? 0u : PAIR_VALUE) | (self->full_pairs ? PAIR_FULL : 0u);
    pair_begin(self->pairs, data_key(key), record, form, 2u * mortal + self->sizes);
    if (self->sizes)
        pack_named(self->pairs, "size", record->value_size);
    int rc = mortal ? life_write(self, record) : 0;
    return self->pairs->failed ? DRAX_ENOMEM : rc;
}

int page_add(page_t *self, slice_t key, slice_t bytes) {
    record_t record;
    return record_parse(bytes, &record) ? DRAX_ECORRUPT : page_record_add(self, key, &record);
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
    if (rc == 0)
        rc = record_parse_head(walk->value, walk->size, &record);
    return rc ? rc : page_record_add(self, walk->key, &record);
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

/* ---- one level of a directory ---- */

size_t subdirectory_size(slice_t key, size_t prefix_size) {
    /* In the root, a leading slash is part of the name, because the directory "/" is the root. */
    size_t from = prefix_size == 1 ? 2 : prefix_size;
    const uint8_t *slash = from < key.size ? memchr(key.data + from, '/', key.size - from) : NULL;
    return slash ? (size_t) (slash - key.data) + 1 : 0;
}

/* Adds the subdirectory with the stored `prefix`, and moves the walk past its keys. That seek costs
 * as much as a scan of its own. */
static int subdirectory_take(page_t *self, state_t *state, merge_t *walk, slice_t prefix) {
    int rc = page_keys_take(state, COST_SCAN_BYTES / LIMIT_KEY_COST_BYTES);
    if (rc == 0)
        rc = budget_effort(&state->budget, EFFORT_WALK_BYTES);
    if (rc || !page_has_room(self, prefix.size))
        return rc;
    slice_t key = data_key(prefix);
    self->count++;
    pack_map(self->pairs, 2);
    pack_str(self->pairs, "key");
    pack_key(self->pairs, key.data, key.size);
    pack_str(self->pairs, "directory");
    pack_bool(self->pairs, true);
    if (self->pairs->failed)
        return DRAX_ENOMEM;
    span_t span;
    span_of_prefix(&span, prefix);
    return range_tombstones_seek(&state->tombstones, walk, record_key(&span.end));
}

int page_shallow_fill(page_t *self, state_t *state, merge_t *walk, size_t prefix_size) {
    int rc = 0;
    while (rc == 0 && walk->valid && !self->full) {
        size_t size = subdirectory_size(walk->key, prefix_size);
        if (size) {
            rc = subdirectory_take(self, state, walk, (slice_t){walk->key.data, size});
            continue;
        }
        rc = pair_take(self, state, walk);
        if (rc == 0 && !self->full)
            rc = range_tombstones_next(&state->tombstones, walk);
    }
    return rc;
}
