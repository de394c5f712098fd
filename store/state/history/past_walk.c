/* past_walk.c: see past_walk.h.
 *
 * Invariant between calls: `present` and `replaced` stand at their first key at or beyond `key`,
 * except that `replaced` may have passed versions of `key`, and any that ended by the revision.
 */
#include "store/state/history/past_walk.h"

#include <assert.h>
#include <stddef.h>

#define STEPS_BEFORE_SEEK 8U /* over the versions of one key */
/* A jump is tried after this many absent keys in a row, and again whenever that number doubles. */
#define JUMP_KEYS 64U
#define JUMP_BYTES_PER_KEY 32U /* of history, which take about as long to read as one such key */

static bool stands_at(const merge_t *walk, slice_t key, const record_key_t *wanted) {
    return walk->valid && kv_key_compare(key, record_key(wanted)) == 0;
}

/* ---- the keys that have versions ---- */

/* `rc` is the result of the last move. */
static int replaced_settle(past_walk_t *self, int rc) {
    if (rc || !self->replaced.valid)
        return rc;
    rc = version_key_parse(self->replaced.key, &self->replaced_key, &self->replaced_ended);
    return rc ? rc : budget_effort(&self->state->budget, LIMIT_KEY_COST_BYTES);
}

static int replaced_seek(past_walk_t *self, slice_t key, bool reverse) {
    index_key_t bound;
    version_bound(&bound, key);
    return replaced_settle(
        self, (reverse ? merge_seek_before : merge_seek)(&self->replaced, index_key(&bound)));
}

static bool replaced_at_key(const past_walk_t *self) {
    return stands_at(&self->replaced, record_key(&self->replaced_key), &self->key);
}

/* Whether the version at which `replaced` stands may have been its key's pair at the revision. */
static bool replaced_may_match(const past_walk_t *self) {
    uint64_t index;
    return self->replaced_ended.revision > self->revision &&
           (version_index(&self->replaced, &index) != 0 || index <= self->revision);
}

/* Steps over the versions of `key` that are from other times, so that a key that has only passed
 * through the span costs no seek. */
static int replaced_skip(past_walk_t *self) {
    int rc = 0;
    while (rc == 0 && replaced_at_key(self) && !replaced_may_match(self) &&
           self->steps++ < STEPS_BEFORE_SEEK)
        rc = replaced_settle(self, merge_next(&self->replaced));
    return rc;
}

static int replaced_pass(past_walk_t *self) {
    merge_t *walk = &self->replaced;
    int rc = 0;
    while (rc == 0 && replaced_at_key(self)) {
        if (self->steps++ < STEPS_BEFORE_SEEK) {
            rc = replaced_settle(self, merge_next(walk));
            continue;
        }
        record_key_t after;
        record_key_after(&after, record_key(&self->key));
        (void) budget_effort(&self->state->budget, EFFORT_LOOKUP_BYTES);
        rc = replaced_seek(self, record_key(walk->reverse ? &self->key : &after), walk->reverse);
    }
    return rc;
}

/* ---- jumping over the keys that have not changed since the revision ---- */

/* Brings `target` closer to `replaced` if the record changes a key between the two. False: the
 * record does not name all its keys. */
static bool target_narrow(const past_walk_t *self, history_reader_t *record, record_key_t *target) {
    bool reverse = self->replaced.reverse;
    slice_t from = record_key(&self->replaced_key);
    history_change_t change;
    record_key_t changed;
    int rc;
    record->without_payload = true;
    while ((rc = history_next(record, &change)) > 0) {
        if (change.bulk || !change.key.size || change.key.size > LIMIT_KEY_BYTES)
            return false;
        record_key_user(&changed, change.key);
        slice_t key = record_key(&changed), to = record_key(target);
        if (kv_key_compare(reverse ? to : from, key) <= 0 &&
            kv_key_compare(key, reverse ? from : to) <= 0)
            (reverse ? record_key_after : record_key_copy)(target, key);
    }
    return rc == 0;
}

/* Finds where `replaced` must seek to reach the next key that has changed since the revision.
 * False: `bytes` of the history do not tell, or cannot be read. */
static bool target_find(const past_walk_t *self, uint64_t bytes, record_key_t *target) {
    state_t *state = self->state;
    history_reader_t record;
    merge_t records;
    uint64_t next = self->revision + 1;
    *target = self->replaced.reverse ? self->span->start : self->span->end;
    history_walk(state, &records);
    int rc = history_seek_holder(&records, next, &record);
    while (rc == 0 && record.head.first <= next && records.size <= bytes &&
           history_whole(&records, &record) == 0 && target_narrow(self, &record, target)) {
        bytes -= records.size;
        (void) budget_effort(&state->budget, LIMIT_KEY_COST_BYTES + records.size);
        next = record.head.last + 1;
        rc = history_step(&records, &record);
    }
    merge_close(&records);
    return next > state->meta.revision;
}

/* Only the versions that ended after the revision matter. If the revision is recent, the history's
 * records find the next one sooner than steps do. `absent` keys in a row have had no pair. */
static int replaced_jump(past_walk_t *self, uint64_t absent) {
    record_key_t target;
    if (!self->replaced.valid || self->state->meta.revision - self->revision > absent ||
        !target_find(self, absent * JUMP_BYTES_PER_KEY, &target))
        return 0;
    return replaced_seek(self, record_key(&target), self->replaced.reverse);
}

/* ---- one key ---- */

/* Sets `key` to the next key of either walk. False: there is none. */
static bool key_choose(past_walk_t *self) {
    const merge_t *present = &self->present;
    slice_t key = record_key(&self->replaced_key);
    if (!present->valid && !self->replaced.valid)
        return false;
    if (present->valid &&
        (!self->replaced.valid || (kv_key_compare(present->key, key) < 0) != present->reverse))
        key = present->key;
    record_key_copy(&self->key, key);
    self->steps = 0;
    return true;
}

static int key_pass(past_walk_t *self) {
    int rc =
        stands_at(&self->present, self->present.key, &self->key) ? merge_next(&self->present) : 0;
    return rc ? rc : replaced_pass(self);
}

/* Finds the pair that `key` had. DRAX_ENOTFOUND: it had none. */
static int pair_find(past_walk_t *self) {
    slice_t key = record_key(&self->key);
    record_t record;
    if (stands_at(&self->present, self->present.key, &self->key)) {
        if (record_parse(self->present.value, &record))
            return DRAX_ECORRUPT;
        self->is_version = false;
        if (record.index <= self->revision) {
            const range_tombstone_t *deletion =
                range_tombstones_first(&self->state->tombstones, key, &record);
            return deletion && deletion->revision <= self->revision ? DRAX_ENOTFOUND : 0;
        }
    }
    int rc = replaced_skip(self);
    if (rc || !replaced_at_key(self))
        return rc ? rc : DRAX_ENOTFOUND;
    self->is_version = true;
    rc = versions_find(&self->versions, data_key_of(key), (moment_t){self->revision + 1, 0});
    self->lost = self->versions.ended.revision;
    return rc == 0 && self->versions.index > self->revision ? DRAX_ENOTFOUND : rc;
}

/* Moves on to the first key that had a pair. `rc` is the result of the last move. */
static int settle(past_walk_t *self, int rc) {
    uint64_t absent = 0, jump_at = JUMP_KEYS;
    self->cursor.valid = false;
    while (rc == 0 && key_choose(self)) {
        rc = budget_effort(&self->state->budget, LIMIT_KEY_COST_BYTES + self->key.size);
        if (rc == 0)
            rc = pair_find(self);
        if (rc != DRAX_ENOTFOUND) {
            self->cursor.valid = rc == 0;
            self->cursor.key = record_key(&self->key);
            break;
        }
        rc = key_pass(self);
        if (rc == 0 && ++absent == jump_at) {
            rc = replaced_jump(self, absent);
            jump_at *= 2;
        }
    }
    return rc;
}

/* ---- the walk ---- */

int past_walk_seek(past_walk_t *self, slice_t key, bool reverse) {
    int rc = (reverse ? merge_seek_before : merge_seek)(&self->present, key);
    return settle(self, rc ? rc : replaced_seek(self, key, reverse));
}

int past_walk_next(past_walk_t *self) {
    assert(self->cursor.valid);
    return settle(self, key_pass(self));
}

int past_walk_read(past_walk_t *self, bool whole, record_t *out) {
    assert(self->cursor.valid);
    if (self->is_version)
        return versions_read(&self->versions, whole, out);
    int rc = whole ? merge_whole(&self->present) : 0;
    return rc ? rc : record_parse_head(self->present.value, self->present.size, out);
}

static_assert(offsetof(past_walk_t, cursor) == 0, "a cursor is cast to its walk");

static int cursor_seek(key_cursor_t *cursor, slice_t key) {
    return past_walk_seek((past_walk_t *) cursor, key, false);
}

static int cursor_next(key_cursor_t *cursor) {
    return past_walk_next((past_walk_t *) cursor);
}

void past_walk_open(past_walk_t *self, state_t *state, uint64_t revision, const span_t *span) {
    slice_t start = record_key(&span->start), end = record_key(&span->end);
    *self = (past_walk_t){.cursor = {.seek = cursor_seek, .next = cursor_next},
                          .state = state,
                          .revision = revision,
                          .span = span,
                          .versions.state = state};
    version_bound(&self->low, start);
    version_bound(&self->high, end);
    state_walk_range(state, &self->present, start, end);
    state_walk_range(state, &self->replaced, index_key(&self->low), index_key(&self->high));
}

void past_walk_close(past_walk_t *self) {
    merge_close(&self->present);
    merge_close(&self->replaced);
    versions_close(&self->versions);
}
