/* page.c: pairs into an answer, as many as a page holds. */
#include "store/state/reads/page.h"

#include <assert.h>

#include "broker/error.h"

/* The etcd port continues at the same revision, however short a page is. So such a page ends after
 * half of the attempt's effort, instead of being interrupted and waiting for a flush as a long
 * read. The same holds for the pages of a view.
 * The other half is for the last pair, and for counting the range. */
static uint64_t effort_end(const budget_t *budget, const request_t *request) {
    bool continues = request->view || (request->revision && (request->pin || request->pinned));
    return continues ? budget->effort / 2 + budget->effort_limit / 2 : UINT64_MAX;
}

page_t page_begin(state_t *self, const request_t *request) {
    buffer_reset(&self->pairs);
    return (page_t){.pairs = &self->pairs,
                    .limit = request->limit,
                    .max_bytes = request->max_bytes,
                    .budget = &self->budget,
                    .effort_end = effort_end(&self->budget, request),
                    .keys_only = request->keys_only,
                    .full_pairs = request->full,
                    .whole = request->whole,
                    .sizes = request->sizes};
}

static void pair_fields_pack(map_t *map, slice_t key, const record_t *record, unsigned form) {
    pack_key(map_entry(map, "key"), key.data, key.size);
    if (form & PAIR_VALUE)
        pack_bin(map_entry(map, "value"), record->value.data, record->value.size);
    map_uint(map, "index", record->index);
    if (!(form & PAIR_FULL))
        return;
    map_uint(map, "created", record->created);
    map_uint(map, "version", record->version);
    if (record->lease) {
        map_uint(map, "lease", record->lease);
        alias_field_pack(map, record->alias);
    }
}

void pair_pack(buffer_t *out, slice_t key, const record_t *record, unsigned form) {
    map_t map = map_begin(out);
    pair_fields_pack(&map, key, record, form);
}

void ttl_field_pack(map_t *map, uint64_t due_ms, uint64_t time_ms) {
    map_uint(map, "ttl_ms", due_ms > time_ms ? due_ms - time_ms : 1);
}

static int expiry_fields_pack(const page_t *self, map_t *map, const record_t *record) {
    lease_use_t use = {.lease.due_ms = record->due_ms};
    bool stays;
    int rc = lock_claim_is(self->ttl_state, record, CLAIM_DATA, &stays);
    if (rc || stays)
        return rc;
    rc = record->lease ? lease_load(self->ttl_state, record->lease, &use) : 0;
    ttl_field_pack(map, use.lease.due_ms, self->time_ms);
    map_bool(map, "lock", record->locked);
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
}

static size_t pair_bytes(const page_t *self, slice_t key, size_t value_size) {
    return key.size + (self->keys_only ? 0 : value_size);
}

static bool page_has_room(page_t *self, size_t size) {
    bool spent = self->budget && self->budget->effort > self->effort_end;
    self->full = self->full || (self->limit && self->count == self->limit) ||
                 (self->count && (spent || self->pairs->size + size > page_most_bytes(self)));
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

int page_record_add(page_t *self, slice_t key, const record_t *record) {
    if (!page_admits(self, key, record->value.size))
        return 0;
    self->count++;
    bool expires = self->ttl_state && (record->due_ms || record->lease);
    unsigned form = (self->keys_only ? 0u : PAIR_VALUE) | (self->full_pairs ? PAIR_FULL : 0u);
    map_t map = map_begin(self->pairs);
    pair_fields_pack(&map, data_key_of(key), record, form);
    if (self->sizes)
        map_uint(&map, "size", record->value_size);
    int rc = expires ? expiry_fields_pack(self, &map, record) : 0;
    return self->pairs->failed ? DRAX_ENOMEM : rc;
}

int page_add(page_t *self, slice_t key, slice_t bytes) {
    record_t record;
    return record_parse(bytes, &record) ? DRAX_ECORRUPT : page_record_add(self, key, &record);
}

void page_pack(const page_t *self, buffer_t *out) {
    assert(!self->limit || self->count <= self->limit);
    pack_array(out, self->count);
    buffer_append(out, self->pairs->data, self->pairs->size);
}

int page_keys_take(state_t *state, uint64_t keys) {
    bool excessive = keys > state->keys_left;
    keys = MIN_OF(keys, state->keys_left);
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
    const bool parsed_whole = walk->value.size == walk->size;
    if (rc == 0 && !parsed_whole && !self->keys_only)
        rc = merge_whole(walk);
    if (rc == 0 && !parsed_whole)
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
    slice_t key = data_key_of(prefix);
    self->count++;
    map_t map = map_begin(self->pairs);
    pack_key(map_entry(&map, "key"), key.data, key.size);
    map_bool(&map, "directory", true);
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
