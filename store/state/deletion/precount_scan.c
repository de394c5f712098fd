/* precount_scan.c: counts the ranges of a precount (precount.h), one at a time. */
#include <assert.h>
#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/error.h"
#include "store/state/internal.h"

#define RANGE_BYTES (256u << 10) /* a range also ends after reading this much */

static void run_add(buffer_t *runs, const record_t *record) {
    run_t *last = runs->size ? (run_t *) (void *) (runs->data + runs->size) - 1 : NULL;
    const run_t one = {.lease = record->lease, .keys = 1, .locked = record->locked};
    if (last && last->lease == one.lease && last->locked == one.locked)
        last->keys++;
    else
        buffer_append(runs, &one, sizeof one);
}

static void touched_widen(span_t *touched, slice_t key) {
    if (!touched->start.size || kv_key_compare(key, record_key(&touched->start)) < 0)
        record_key_copy(&touched->start, key);
    if (kv_key_compare(key, record_key(&touched->end)) >= 0)
        record_key_after(&touched->end, key);
}

static void key_add(precount_t *self, range_t *range, const merge_t *at, const record_t *record) {
    range->digest += record->hash;
    range->keys++;
    range->expiring += record->due_ms != 0;
    range->key_bytes += at->key.size - 1;
    range->value_bytes += record->value_size;
    run_add(&range->runs, record);
    touched_widen(&self->touched, at->key);
}

/* Adds the data key at the walk's position. For a lease, the walk is over its index records and
 * `users` finds the data key, which a range tombstone may cover already. */
static int pair_add(state_t *state, precount_t *self, range_t *range, const merge_t *walk,
                    merge_t *users) {
    const merge_t *at = self->lease ? users : walk;
    record_t record;
    int rc = self->lease ? lease_pair_find(users, walk->key) : 0;
    if (rc == 0)
        rc = budget_effort(&state->budget, LIMIT_KEY_COST_BYTES + at->key.size + at->value.size);
    if (rc == 0)
        rc = record_parse_head(at->value, at->size, &record);
    if (rc)
        return rc;
    if (self->lease && record.lease != self->lease)
        return DRAX_ECORRUPT;
    if (!self->lease || !range_tombstones_of(&state->tombstones, at->key, &record))
        key_add(self, range, at, &record);
    return 0;
}

/* Adds the keys up to `end`. If `end` is NULL, adds keys until the range is full, and sets `next`
 * to the first key after the range. */
static int range_read(state_t *state, precount_t *self, range_t *range, const slice_t *end,
                      merge_t *walk, merge_t *users) {
    slice_t first = {range->first, range->first_size};
    uint64_t pairs = 0, most = PRECOUNT_RANGE_SHARE * state->bulk_delete_keys;
    size_t bytes = 0;
    int rc = range_tombstones_seek(&state->tombstones, walk, first);
    while (rc == 0 && walk->valid && span_has(&self->span, walk->key) &&
           (!end || kv_key_compare(walk->key, *end) < 0)) {
        if (!end && (pairs == most || bytes > RANGE_BYTES)) {
            record_key_copy(&self->next, walk->key);
            return 0;
        }
        pairs++;
        bytes += walk->key.size + walk->value.size;
        rc = pair_add(state, self, range, walk, users);
        if (rc == 0)
            rc = range_tombstones_next(&state->tombstones, walk);
    }
    self->reached_end = self->reached_end || !end;
    return rc;
}

static int range_walk(state_t *state, precount_t *self, range_t *range, const slice_t *end) {
    merge_t walk, users = {0}; /* `users` is opened only for a lease */
    const span_t *span = &self->span;
    state_walk_range(state, &walk, record_key(&span->start), record_key(&span->end));
    if (self->lease)
        state_walk(state, &users);
    int rc = range_read(state, self, range, end, &walk, &users);
    merge_close(&users);
    merge_close(&walk);
    return rc;
}

static int range_count(state_t *state, precount_t *self, range_t *range, const slice_t *end) {
    self->keys -= range->keys;
    self->key_bytes -= range->key_bytes;
    self->value_bytes -= range->value_bytes;
    range->digest = range->keys = range->expiring = range->key_bytes = range->value_bytes = 0;
    buffer_reset(&range->runs);
    int rc = range_walk(state, self, range, end);
    range->counted = true;
    self->keys += range->keys;
    self->key_bytes += range->key_bytes;
    self->value_bytes += range->value_bytes;
    return rc == 0 && range->runs.failed ? DRAX_ENOMEM : rc;
}

static int range_append(state_t *state, precount_t *self) {
    assert(!self->reached_end);
    if (!ARRAY_RESERVE(self->ranges, self->capacity, self->count + 1))
        return DRAX_ENOMEM;
    range_t *range = &self->ranges[self->count];
    *range = (range_t){.first = malloc(self->next.size), .first_size = self->next.size};
    if (!range->first)
        return DRAX_ENOMEM;
    memcpy(range->first, self->next.bytes, self->next.size);
    self->count++;
    return range_count(state, self, range, NULL);
}

static int range_recount(state_t *state, precount_t *self) {
    size_t at = 0;
    while (at < self->count && self->ranges[at].counted)
        at++;
    assert(at < self->count); /* a range is stale */
    range_t *range = &self->ranges[at];
    slice_t end = record_key(&self->next);
    bool last = at + 1 == self->count;
    if (!last)
        end = (slice_t){range[1].first, range[1].first_size};
    self->stale--;
    if (!last || !self->reached_end)
        return range_count(state, self, range, &end);
    /* The last range may have grown so much that another range must follow it. */
    self->reached_end = false;
    return range_count(state, self, range, NULL);
}

int precount_step(state_t *state, precount_t *self) {
    assert(!precount_complete(self));
    assert(self->stale <= self->count);
    return self->stale ? range_recount(state, self) : range_append(state, self);
}

precount_t *precount_take(state_t *state, const span_t *span) {
    precount_t *precount = precount_is_of(state->precount, span) ? state->precount : NULL;
    if (precount)
        state->precount = NULL;
    return precount;
}

int precount_finish(state_t *state, precount_t *self) {
    int rc = 0;
    while (rc == 0 && !precount_complete(self))
        rc = precount_step(state, self);
    return rc;
}
