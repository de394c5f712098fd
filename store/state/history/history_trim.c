/* history_trim.c: how much history is kept, and the removal of the rest.
 *
 * A record stays while it is among the last `bytes` and `revisions` of changes. It also stays while
 * it is younger than `age_ms`, as far as `aged_bytes` allow. A record before the revision that
 * `compact` has set goes in any case, unless a range that is being read has pinned it. A pin also
 * extends the age by up to PIN_MOST_MS, as far as there is space.
 *
 * Records go oldest first, with their versions: some before each flush, and the rest between
 * entries (clear.c). The keys of a bulk deletion follow their record, a few at a time.
 *
 * Invariant: nothing is removed that a reader at state_history_first or later needs.
 */
#include <assert.h>

#include "broker/base/minmax.h"
#include "store/bytes.h"
#include "store/state/history/versions.h"

#define PIN_MOST_MS 600000u

void state_history_keep(state_t *self, uint64_t bytes, uint64_t revisions) {
    self->keep.bytes = bytes;
    self->keep.revisions = revisions;
}

/* ---- what stays ---- */

static bool young(const state_t *self, const history_head_t *record) {
    return self->keep.age.age_ms && history_now_ms(self) < record->time_ms + self->keep.age.age_ms;
}

/* Whether the oldest record may go. Skipped revisions must not age the history, so a record from
 * before a revision_raise counts from there. A huge record does not wait for later changes to push
 * it out, because they may never come. */
static bool outlived(const state_t *self, const history_head_t *record) {
    uint64_t total = self->history.now.total, before = self->meta.history.trimmed;
    uint64_t since = MAX_OF(record->last, self->meta.raised);
    bool pinned = record->last > history_pinned(self) && total - before <= self->keep.age.room;
    if (pinned && history_now_ms(self) < record->time_ms + self->keep.age.age_ms + PIN_MOST_MS)
        return false;
    if (record->last < self->meta.compacted && !pinned)
        return true;
    if (young(self, record) && total - before <= self->keep.age.bytes)
        return false;
    return since + self->keep.revisions <= self->meta.revision ||
           total - record->total >= self->keep.bytes ||
           record->total - before > self->keep.bytes + JOURNAL_KEEP_BYTES;
}

void state_history_age(state_t *self, const history_age_t *age) {
    self->keep.age = *age;
    /* Otherwise the next flush trims, but none may come while writes are refused. */
    if ((age->age_ms || self->keep.tight) && self->oldest.first && outlived(self, &self->oldest))
        self->trim_due = true;
}

history_status_t state_history_status(const state_t *self) {
    uint64_t now = history_now_ms(self),
             oldest_ms = self->oldest.first ? self->oldest.time_ms : now;
    return (history_status_t){.age_ms = oldest_ms && now > oldest_ms ? now - oldest_ms : 0,
                              .bytes = self->history.now.total - self->meta.history.trimmed,
                              .cut_short = now < self->keep.short_until_ms};
}

/* ---- removing ---- */

/* The overlay must not change during a walk, so the keys are gathered in `pairs` first. */
typedef struct trim {
    state_t *state;
    uint64_t left;    /* the number of pairs that may still be removed */
    uint64_t through; /* the records up to this revision go in any case */
} trim_t;

static void key_gather(void *hint, slice_t key) {
    trim_t *self = hint;
    uint8_t size[4];
    be32_write(size, (uint32_t) key.size);
    buffer_append(&self->state->pairs, size, sizeof size);
    buffer_append(&self->state->pairs, key.data, key.size);
    self->left -= self->left > 0;
    (void) budget_effort(&self->state->budget, LIMIT_KEY_COST_BYTES + key.size);
}

static int gathered_clear(state_t *self) {
    int rc = self->pairs.failed ? DRAX_ENOMEM : 0;
    self->cleared |= self->pairs.size > 0;
    for (size_t at = 0; rc == 0 && at < self->pairs.size;) {
        slice_t key = {self->pairs.data + at + 4, be32_read(self->pairs.data + at)};
        rc = state_pair_clear(self, key);
        at += 4 + key.size;
    }
    buffer_reset(&self->pairs);
    return rc;
}

static bool oldest_goes(const trim_t *self) {
    const state_t *state = self->state;
    return state->oldest.first &&
           (state->oldest.last <= self->through || outlived(state, &state->oldest));
}

/* With the greatest age, it is normal that space ends the history, and no reason for an alert. */
static uint64_t promised_ms(const history_age_t *age) {
    return age->age_ms == HISTORY_AGE_MAX_MS ? HISTORY_AGE_USUAL_MS : age->age_ms;
}

static int oldest_gather(trim_t *self, merge_t *walk, history_reader_t *record) {
    state_t *state = self->state;
    const history_head_t *head = &record->head;
    int rc = record->has_versions ? history_whole(walk, record) : 0;
    if (rc == 0)
        rc = history_versions_each(record, key_gather, self);
    if (rc)
        return rc;
    bool by_space = state->keep.age.bytes == state->keep.age.room;
    if (by_space && young(state, head) && head->last >= state->meta.compacted)
        state->keep.short_until_ms = head->time_ms + promised_ms(&state->keep.age);
    state->meta.history.trimmed = head->total;
    key_gather(self, walk->key);
    return 0;
}

static int records_gather(trim_t *self) {
    state_t *state = self->state;
    history_reader_t record;
    merge_t walk;
    history_walk(state, &walk);
    int rc = history_seek(&walk, state->oldest.first, &record);
    while (rc == 0 && self->left && oldest_goes(self)) {
        rc = oldest_gather(self, &walk, &record);
        if (rc == 0)
            rc = history_step(&walk, &record);
        state->oldest = rc == 0 ? record.head : (history_head_t){0};
    }
    merge_close(&walk);
    return rc == DRAX_ENOTFOUND && !state->oldest.first ? 0 : rc;
}

/* Gathers the holes or the noted keys of the bulk deletions whose records are gone. */
static int deletions_gather(trim_t *self, uint8_t prefix) {
    index_key_t end, version;
    merge_t walk;
    deletion_key(&end, prefix, history_oldest(self->state), 0, (slice_t){NULL, 0});
    state_walk_range(self->state, &walk, (slice_t){&prefix, 1}, index_key(&end));
    int rc = merge_seek(&walk, (slice_t){&prefix, 1});
    while (rc == 0 && walk.valid && self->left) {
        if (prefix == PREFIX_DELETED && deleted_version_key(&version, walk.key, walk.value) == 0)
            key_gather(self, index_key(&version));
        key_gather(self, walk.key);
        rc = merge_next(&walk);
    }
    merge_close(&walk);
    return rc;
}

static int trim_run(trim_t *self) {
    state_t *state = self->state;
    assert(!state->changing); /* changes_undo does not restore `oldest` */
    meta_history_t *history = &state->meta.history;
    bool records = oldest_goes(self);
    buffer_reset(&state->pairs);
    int rc = records ? records_gather(self) : 0;
    bool deletions = history->bulk && (records || state->trim_due);
    if (rc == 0 && deletions)
        rc = deletions_gather(self, PREFIX_DELETED);
    if (rc == 0 && deletions)
        rc = deletions_gather(self, PREFIX_HOLE);
    if (rc == 0)
        rc = gathered_clear(state);
    if (rc)
        return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    state->trim_due = !self->left;
    if (deletions && self->left && history->bulk < history_oldest(state))
        history->bulk = 0;
    return history_named_update(state);
}

int history_trim(state_t *self, uint64_t most) {
    return trim_run(&(trim_t){.state = self, .left = most});
}

int state_history_forget(state_t *self, uint64_t first) {
    history_reader_t record;
    uint64_t unreadable = 0;
    merge_t walk;
    if (history_names(self) >= first)
        return 0;
    history_walk(self, &walk);
    int rc = history_seek(&walk, self->meta.history.named_first, &record);
    for (; rc == 0 && record.head.index < first; rc = history_step(&walk, &record)) {
        unreadable = record.head.index ? record.head.last : unreadable;
        (void) budget_effort(&self->budget, LIMIT_KEY_COST_BYTES + walk.value.size);
    }
    merge_close(&walk);
    if (rc == 0 || rc == DRAX_ENOTFOUND)
        rc = trim_run(&(trim_t){.state = self, .left = UINT64_MAX, .through = unreadable});
    self->flushed_names = history_names(self); /* a start that finds the others forgets them too */
    return rc;
}
