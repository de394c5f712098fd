/* history.c: records each change, and knows which log entries the records still need.
 *
 * Each block that changes keys leaves one record (history.h), or several if it changes very much.
 * A record finds the keys and values of its changes in one of two ways:
 *
 *   named     They lie in the log entry, so the record takes a few bytes for each change. The
 *             journal keeps the entries that flushed records name, also across a crash.
 *   indexed   With keep_previous, the record has the keys, and each replaced pair becomes a version
 *             (versions.h). A put's value is the key's next version, or else its present pair.
 *
 * Invariants
 *  1. The records have no gaps, and the last one ends at the state's revision.
 *  2. `oldest` is the head of the oldest record, and all 0 if there is none.
 *  3. Every change after meta.history.unindexed that replaced a pair has a version or a hole.
 *  4. While a record finds a put's value by its key, replacing that pair makes a version.
 */
#include "store/state/history/versions.h"

/* A record that has become so large between two commands is ended there. */
#define PART_BYTES (4U << 20)
/* Trimming is due again after so many new versions. */
#define TRIM_VERSIONS 1024U

_Static_assert(HISTORY_HEAD_MOST_BYTES <= KV_HEAD_BYTES, "a walk shows the head of a record");

/* ---- walking over the records ---- */

void history_walk(state_t *self, merge_t *out) {
    static const uint8_t prefix[] = {PREFIX_HISTORY};
    state_walk_prefix(self, out, (slice_t){prefix, sizeof prefix});
}

/* `rc` is the result of the walk's last move. */
static int head_read(const merge_t *walk, int rc, history_reader_t *out) {
    uint64_t first;
    if (rc || !walk->valid)
        return rc ? rc : DRAX_ENOTFOUND;
    rc = history_key_parse(walk->key, &first);
    return rc ? rc : history_open(out, first, walk->value);
}

int history_seek(merge_t *walk, uint64_t revision, history_reader_t *out) {
    uint8_t key[HISTORY_KEY_BYTES];
    history_key(key, revision);
    return head_read(walk, merge_seek(walk, (slice_t){key, sizeof key}), out);
}

/* Tries a seek forward first. Going back from beyond the last flushed record crosses all tombstones
 * that follow the history twice, and the way back is much slower. */
int history_seek_holder(merge_t *walk, uint64_t revision, history_reader_t *out) {
    uint8_t key[HISTORY_KEY_BYTES];
    history_key(key, revision);
    int rc = merge_find(walk, (slice_t){key, sizeof key});
    if (rc != DRAX_ENOTFOUND)
        return head_read(walk, rc, out);
    history_key(key, revision + 1);
    rc = head_read(walk, merge_seek_before(walk, (slice_t){key, sizeof key}), out);
    return rc ? rc : history_seek(walk, out->head.first, out);
}

int history_step(merge_t *walk, history_reader_t *out) {
    return head_read(walk, merge_next(walk), out);
}

int history_whole(merge_t *walk, history_reader_t *record) {
    return head_read(walk, merge_whole(walk), record);
}

int history_entry_load(history_reader_t *record, const history_source_t *source) {
    slice_t payload = {NULL, 0};
    int rc = 0;
    if (record->head.index)
        rc = source->entry ? source->entry(source->self, record->head.index, &payload)
                           : DRAX_ECOMPACTED;
    history_payload(record, payload);
    return rc;
}

/* ---- recording ---- */

void state_history_previous_set(state_t *self, bool keep) {
    self->keep_previous = keep;
}

bool history_indexes(const state_t *self) {
    return self->keep_previous && state_bounded(self);
}

uint64_t history_oldest(const state_t *self) {
    if (self->oldest.first)
        return self->oldest.first;
    return self->applying && self->history.now.first ? self->history.now.first
                                                     : self->meta.revision + 1;
}

uint64_t state_history_first(const state_t *self) {
    uint64_t first = history_oldest(self);
    return first > self->meta.compacted ? first : self->meta.compacted;
}

bool history_needs(const state_t *self, uint64_t index) {
    return index <= self->meta.history.indexed && index >= state_history_first(self);
}

uint64_t history_room(const state_t *self) {
    uint64_t aged = self->keep.age.age_ms ? self->keep.age.bytes : 0;
    if (history_pinned(self) != UINT64_MAX)
        aged = self->keep.age.room;
    return aged > self->keep.bytes ? aged : self->keep.bytes;
}

bool history_pairs_fit(state_t *self, uint64_t bytes) {
    bool fits = self->previous_bytes + bytes <= history_room(self);
    self->previous_bytes += fits ? bytes : 0;
    return fits;
}

static void record_begin(state_t *self, slice_t payload) {
    history_begin(&self->history, history_indexes(self) ? 0 : self->meta.applied + 1, payload);
    history_date(&self->history, self->meta.time_ms);
}

void history_block(state_t *self, slice_t payload) {
    self->history_apart = false;
    self->previous_bytes = 0;
    record_begin(self, payload);
}

/* Gives the pair that the change replaces a version, if the history needs one. */
static int replaced_keep(state_t *self, const user_t *user, history_change_t *change) {
    bool needed = history_needs(self, user->record.index);
    if (!needed && !history_indexes(self))
        return 0;
    const moment_t ended = {change->revision, history_ordinal(&self->history, change->revision)};
    change->versioned = true;
    if (user->record.index == change->revision)
        history_repeats(&self->history);
    if (!history_pairs_fit(self, user->record.value_size) && !needed)
        return version_omit(self, change->key, ended);
    change->kept_bytes = user->record.value_size;
    return version_keep(self, user, ended);
}

int history_change(state_t *self, const user_t *user, history_type_t type, const record_t *record) {
    const slice_t key = {user->key.bytes + 1, user->key.size - 1};
    history_change_t change = {.revision = self->change_revision,
                               .type = type,
                               .key = user->given.size ? user->given : key,
                               .by = self->author->name,
                               .wall_s = self->wall_s};
    int rc = user->exists ? replaced_keep(self, user, &change) : 0;
    if (record)
        change.value = record->value;
    if (record && state_bounded(self)) {
        change.full =
            (history_full_t){record->created, record->version, record->lease, record->alias};
        /* A transaction can write far more than its entry holds, by keeping old values. */
        change.value_indexed = history_indexes(self) || self->history.record.size >= PART_BYTES;
    }
    if (change.value_indexed)
        self->meta.history.indexed = change.revision;
    if (!history_indexes(self))
        self->meta.history.unindexed = change.revision;
    history_add(&self->history, &change);
    return rc;
}

int history_store(state_t *self) {
    slice_t record = history_end(&self->history);
    uint8_t key[HISTORY_KEY_BYTES];
    history_reader_t stored;
    if (self->history.record.failed)
        return DRAX_ENOMEM;
    if (!record.size)
        return 0;
    int rc = history_open(&stored, self->history.now.first, record);
    if (rc)
        return rc;

    meta_history_t *history = &self->meta.history;
    if (!self->oldest.first)
        self->oldest = stored.head;
    if (stored.head.index && !self->named_index) {
        history->named_first = stored.head.first;
        self->named_index = stored.head.index;
    }
    if (stored.head.index)
        history->named_last = stored.head.last;
    self->history_added++;
    self->trim_due |= self->versions_added >= TRIM_VERSIONS;
    history_key(key, stored.head.first);
    return state_pair_set(self, (slice_t){key, sizeof key}, record);
}

int history_command(state_t *self) {
    if (self->history.record.size < PART_BYTES)
        return 0;
    int rc = history_store(self);
    buffer_free(&self->history.record);
    self->history_apart = true;
    record_begin(self, self->history.payload);
    return rc;
}

/* ---- the entries that records name ---- */

/* Finds the oldest record from the revision `from` on that names an entry. */
static int named_find(state_t *self, uint64_t from) {
    meta_history_t *history = &self->meta.history;
    history_reader_t record;
    merge_t walk = {0};
    int rc = DRAX_ENOTFOUND;
    if (from <= history->named_last) {
        history_walk(self, &walk);
        rc = history_seek(&walk, from, &record);
    }
    while (rc == 0 && !record.head.index && record.head.last < history->named_last)
        rc = history_step(&walk, &record);
    merge_close(&walk);
    if (rc && rc != DRAX_ENOTFOUND)
        return rc;
    self->named_index = rc ? 0 : record.head.index;
    history->named_first = self->named_index ? record.head.first : 0;
    history->named_last = self->named_index ? history->named_last : 0;
    return 0;
}

int history_named_update(state_t *self) {
    uint64_t oldest = history_oldest(self);
    return self->named_index && self->meta.history.named_first < oldest ? named_find(self, oldest)
                                                                        : 0;
}

uint64_t history_names(const state_t *self) {
    return self->named_index ? self->named_index : UINT64_MAX;
}

uint64_t state_history_index(const state_t *self) {
    uint64_t names = history_names(self);
    return names < self->flushed_names ? names : self->flushed_names;
}

/* Copies the oldest record that names an entry into `copy`, with what it names. */
static int named_copy(state_t *self, const history_source_t *source, history_writer_t *copy) {
    history_reader_t record;
    merge_t walk;
    history_walk(self, &walk);
    int rc = history_seek(&walk, self->meta.history.named_first, &record);
    if (rc == 0)
        rc = history_whole(&walk, &record);
    if (rc == 0)
        rc = history_entry_load(&record, source);
    if (rc == 0)
        rc = history_copy(copy, &record);
    merge_close(&walk);
    return rc == 0 && copy->record.failed ? DRAX_ENOMEM : rc;
}

int state_history_settle(state_t *self, uint64_t upto, size_t bytes,
                         const history_source_t *source) {
    history_writer_t copy = {0};
    size_t done = 0;
    int rc = 0;
    if (self->frozen)
        return 0; /* the next flush is that of an older overlay, and there may be many such */
    while (rc == 0 && self->named_index && self->named_index <= upto && done < bytes) {
        uint8_t key[HISTORY_KEY_BYTES];
        history_key(key, self->meta.history.named_first);
        rc = named_copy(self, source, &copy);
        if (rc == 0)
            rc = state_pair_set(self, (slice_t){key, sizeof key}, history_end(&copy));
        done += copy.record.size;
        if (rc == 0)
            rc = named_find(self, copy.now.last + 1);
    }
    history_writer_free(&copy);
    return rc;
}

/* ---- opening ---- */

static int ends_load(state_t *self, merge_t *walk) {
    meta_history_t *history = &self->meta.history;
    history_reader_t record;
    self->history.now.total = history->trimmed;
    uint8_t end[HISTORY_KEY_BYTES];
    history_key(end, LIMIT_INTEGER + 1);
    int rc = head_read(walk, merge_seek_before(walk, (slice_t){end, sizeof end}), &record);
    if (rc)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    if (record.head.last < self->meta.revision)
        return DRAX_ECORRUPT; /* invariant 1 */
    self->history.now.total = record.head.total;
    rc = history_seek(walk, 0, &record);
    if (rc)
        return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    self->oldest = record.head;
    if (!history->trimmed) /* what came before a received history is not known */
        history->trimmed = record.head.total;
    return 0;
}

int history_load(state_t *self) {
    merge_t walk;
    history_walk(self, &walk);
    int rc = ends_load(self, &walk);
    merge_close(&walk);
    self->trim_due = self->meta.history.bulk != 0; /* the keys of a trimmed one may be left */
    return rc ? rc : named_find(self, self->meta.history.named_first);
}
