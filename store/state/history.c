/* history.c: which changes the state remembers, and for how long.
 *
 * Each block that changed keys leaves one record (history.h). Records go, oldest first, once
 * keep_revisions or keep_bytes of changes came after them. They are taken out of
 * the overlay that is flushed next. The journal keeps what the flushed records name, too, not only
 * those in memory: so no record names an entry that is gone, nor does one after a crash.
 *
 * Records before the revision that `compact` has set go in the same way.
 *
 * With keep_previous, a change also holds its key and the pair that it replaced, so that reads at
 * an older revision (query_past.c) do not need the journal.
 *
 * A block whose commands change very much leaves several. One revision that alone is more than
 * state_history_bound allows, as clients are told of it, leaves none, and takes all before it
 * along.
 *
 * Invariants
 *  1. The newest record always stays: its total is where the next one goes on.
 *  2. `oldest` is the head of the oldest record, all 0 when there is none.
 *  3. Records that hold all themselves (of a snapshot, or so that the journal can go on) are older
 *     than all that name entries.
 */
#include "store/state/internal.h"

#include "broker/error.h"

/* Records that go with one flush besides twice as many as came since the last one. */
#define PRUNE_LEAST 1024u
/* A record that has become so large between two commands is ended there. */
#define PART_BYTES (4u << 20)
/* An entry keeps previous pairs up to this fraction of what one revision may have. */
#define PREVIOUS_SHARE 2u
/* What a previous pair takes in an event besides its value, about. */
#define PREVIOUS_PAIR_BYTES 48u

_Static_assert(HISTORY_HEAD_BYTES < KV_HEAD_BYTES, "a walk shows the head of a record");

static int history_cut(state_t *self, uint64_t first);

static void named_set(state_t *self, const history_reader_t *record) {
    self->named.first = record && record->index ? record->first : 0;
    self->named.index = record ? record->index : 0;
}

static int history_walk(state_t *self, merge_t *out) {
    static const uint8_t prefix[] = {PREFIX_HISTORY};
    return state_walk_prefix(self, out, (slice_t){prefix, sizeof prefix});
}

/* The head of the record that the walk stands at. DRAX_ENOTFOUND: it is past them. */
static int record_read(merge_t *walk, history_reader_t *out) {
    uint64_t first;
    if (!walk->valid)
        return DRAX_ENOTFOUND;
    int rc = history_key_parse(walk->key, &first);
    return rc ? rc : history_open(out, first, walk->value);
}

/* After record_read: makes the record's changes readable. */
static int record_whole(merge_t *walk, history_reader_t *record) {
    int rc = merge_whole(walk);
    return rc ? rc : history_open(record, record->first, walk->value);
}

/* The record that holds `revision`: the walk stands at it, downwards. */
static int record_of(merge_t *walk, uint64_t revision, history_reader_t *out) {
    uint8_t key[HISTORY_KEY_BYTES];
    history_key(key, revision + 1);
    int rc = merge_seek_before(walk, (slice_t){key, sizeof key});
    return rc ? rc : record_read(walk, out);
}

static void oldest_set(state_t *self, const history_reader_t *record) {
    self->oldest.first = record->first;
    self->oldest.last = record->last;
    self->oldest.total = record->total;
}

int history_store(state_t *self) {
    slice_t record = history_end(&self->history);
    if (self->history.record.failed)
        return DRAX_ENOMEM;
    if (!record.size)
        return 0;
    uint8_t key[HISTORY_KEY_BYTES];
    history_key(key, self->history.now.first);
    history_reader_t head;
    int rc = history_open(&head, self->history.now.first, record);
    if (rc)
        return rc;
    if (!self->oldest.first)
        oldest_set(self, &head);
    if (!self->named.first)
        named_set(self, &head);
    self->history_added++;
    return state_pair_set(self, (slice_t){key, sizeof key}, record);
}

void history_block(state_t *self, slice_t payload) {
    self->history_apart = false;
    self->history.copies_keys = self->keep_previous && state_bounded(self);
    self->previous_bytes = 0;
    history_begin(&self->history, self->meta.applied + 1, payload);
}

int history_command(state_t *self) {
    bool lost = self->history.now.lost;
    if (!lost && self->history.record.size < PART_BYTES)
        return 0;
    int rc = lost ? history_cut(self, UINT64_MAX) : history_store(self);
    buffer_free(&self->history.record);
    self->history_apart = true;
    history_begin(&self->history, self->meta.applied + 1, self->history.payload);
    return rc;
}

int state_changes(const state_t *self, const entry_t *entry, history_reader_t *out) {
    if (self->history_apart)
        return DRAX_ECOMPACTED;
    slice_t record = {self->history.record.data, self->history.record.size};
    int rc = history_open(out, self->history.now.first, record);
    history_payload(out, payload_slice(entry->payload));
    return rc;
}

uint64_t state_history_first(const state_t *self) {
    uint64_t first = self->oldest.first ? self->oldest.first : self->meta.revision + 1;
    return first > self->meta.compacted ? first : self->meta.compacted;
}

uint64_t history_names(const state_t *self) {
    return self->named.first ? self->named.index : UINT64_MAX;
}

uint64_t state_history_index(const state_t *self) {
    uint64_t names = history_names(self);
    return names < self->flushed_names ? names : self->flushed_names;
}

/* ---- what is kept ---- */

void state_history_keep(state_t *self, uint64_t bytes, uint64_t revisions) {
    self->keep_bytes = bytes;
    self->keep_revisions = revisions;
}

void state_history_bound(state_t *self, uint64_t bytes) {
    self->history.most = bytes < JOURNAL_KEEP_BYTES ? bytes : JOURNAL_KEEP_BYTES;
}

static int oldest_read(merge_t *walk, uint64_t from, history_reader_t *out) {
    uint8_t key[HISTORY_KEY_BYTES];
    history_key(key, from);
    int rc = merge_seek(walk, (slice_t){key, sizeof key});
    return rc ? rc : record_read(walk, out);
}

/* Finds the oldest record that names an entry, which invariant 3 lets halve. */
static int named_find(state_t *self, merge_t *walk) {
    history_reader_t record = {.index = 0};
    uint64_t low = self->oldest.first, high = self->meta.revision + 1;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        int rc = record_of(walk, middle, &record);
        if (rc)
            return rc;
        if (record.last < middle)
            return DRAX_ECORRUPT; /* history ends before the state's revision */
        if (record.index)
            high = middle;
        else
            low = record.last + 1;
    }
    if (low > self->meta.revision)
        return 0; /* none */
    int rc = record_of(walk, low, &record);
    if (rc == 0)
        named_set(self, &record);
    return rc;
}

int history_load(state_t *self) {
    static const uint8_t end[] = {PREFIX_HISTORY + 1};
    history_reader_t record;
    merge_t walk;
    int rc = history_walk(self, &walk);
    if (rc)
        return rc;
    rc = merge_seek_before(&walk, (slice_t){end, sizeof end});
    if (rc == 0)
        rc = record_read(&walk, &record);
    if (rc == 0) {
        self->history.now.total = record.total;
        rc = oldest_read(&walk, 0, &record);
    }
    if (rc == 0) {
        oldest_set(self, &record);
        rc = named_find(self, &walk);
    }
    merge_close(&walk);
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

/* May the record that ends with `last` and `total` go? Skipped revisions must not age the history,
 * so the age of a record from before a revision_raise counts from there. */
static bool outlived(const state_t *self, uint64_t last, uint64_t total) {
    uint64_t since = last > self->meta.raised ? last : self->meta.raised;
    return last < self->meta.compacted || since + self->keep_revisions <= self->meta.revision ||
           self->history.now.total - total >= self->keep_bytes;
}

/* Gathers the first revisions of up to `limit` records that go, and finds the oldest that stays. */
static int outlived_gather(state_t *self, uint64_t limit, uint64_t *count,
                           history_reader_t *oldest) {
    merge_t walk;
    *count = 0;
    buffer_reset(&self->pairs);
    int rc = history_walk(self, &walk);
    if (rc)
        return rc;
    rc = oldest_read(&walk, self->oldest.first, oldest);
    while (rc == 0 && *count < limit && outlived(self, oldest->last, oldest->total)) {
        uint8_t first[8];
        be64_write(first, oldest->first);
        buffer_append(&self->pairs, first, sizeof first);
        ++*count;
        (void) budget_effort(&self->budget, LIMIT_KEY_COST_BYTES + walk.size);
        rc = merge_next(&walk);
        if (rc == 0)
            rc = record_read(&walk, oldest);
    }
    merge_close(&walk);
    if (rc == DRAX_ENOTFOUND)
        return DRAX_ECORRUPT; /* invariant 1 */
    return rc == 0 && self->pairs.failed ? DRAX_ENOMEM : rc;
}

/* Deletes the records whose first revisions were gathered in `pairs`. */
static int records_clear(state_t *self) {
    int rc = self->pairs.failed ? DRAX_ENOMEM : 0;
    for (size_t at = 0; rc == 0 && at < self->pairs.size; at += 8) {
        uint8_t key[HISTORY_KEY_BYTES];
        history_key(key, be64_read(self->pairs.data + at));
        rc = state_pair_clear(self, (slice_t){key, sizeof key});
    }
    return rc;
}

int history_prune(state_t *self) {
    history_reader_t oldest;
    uint64_t limit = 2 * self->history_added + PRUNE_LEAST, count;
    self->history_added = 0;
    if (!self->oldest.first || !outlived(self, self->oldest.last, self->oldest.total))
        return 0;
    int rc = outlived_gather(self, limit, &count, &oldest);
    if (rc == 0)
        rc = records_clear(self);
    if (rc)
        return rc;
    oldest_set(self, &oldest);
    if (oldest.index)
        named_set(self, &oldest);
    return 0;
}

/* ---- without the log ---- */

/* Copies the oldest record that names an entry, with all it tells, into `copy`; *last: its last
 * revision. */
static int named_copy(state_t *self, const history_source_t *source, history_writer_t *copy,
                      uint64_t *last) {
    history_reader_t record;
    slice_t payload;
    merge_t walk;
    int rc = history_walk(self, &walk);
    if (rc)
        return rc;
    rc = oldest_read(&walk, self->named.first, &record);
    if (rc == 0)
        rc = record_whole(&walk, &record);
    if (rc == 0)
        rc = source->entry(source->self, record.index, &payload);
    if (rc == 0) {
        history_payload(&record, payload);
        rc = history_copy(copy, &record);
        *last = record.last;
    }
    merge_close(&walk);
    return rc;
}

/* Finds the oldest record from `from` on, which names an entry if there is one. */
static int named_next(state_t *self, uint64_t from) {
    history_reader_t record = {.index = 0};
    merge_t walk;
    int rc = history_walk(self, &walk);
    if (rc)
        return rc;
    rc = oldest_read(&walk, from, &record);
    merge_close(&walk);
    named_set(self, rc == 0 ? &record : NULL);
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

int state_history_settle(state_t *self, uint64_t upto, size_t bytes,
                         const history_source_t *source) {
    history_writer_t copy = {0};
    size_t done = 0;
    int rc = 0;
    if (self->frozen)
        return 0; /* the next flush is that of an older overlay, and there may be many such */
    while (rc == 0 && self->named.first && self->named.index <= upto && done < bytes) {
        uint64_t last;
        rc = named_copy(self, source, &copy, &last);
        slice_t record = history_end(&copy);
        if (rc == 0 && copy.record.failed)
            rc = DRAX_ENOMEM;
        uint8_t key[HISTORY_KEY_BYTES];
        history_key(key, self->named.first);
        if (rc == 0)
            rc = state_pair_set(self, (slice_t){key, sizeof key}, record);
        done += record.size;
        if (rc == 0)
            rc = named_next(self, last + 1);
    }
    history_writer_free(&copy);
    return rc;
}

/* Gathers the first revisions of the records up to the last one that names an entry before `first`,
 * and finds the one after them; last 0: there is none. */
static int unreadable_gather(state_t *self, uint64_t first, history_reader_t *oldest) {
    merge_t walk;
    buffer_reset(&self->pairs);
    int rc = history_walk(self, &walk);
    if (rc)
        return rc;
    rc = oldest_read(&walk, self->oldest.first, oldest);
    while (rc == 0 && oldest->index < first) {
        uint8_t revision[8];
        be64_write(revision, oldest->first);
        buffer_append(&self->pairs, revision, sizeof revision);
        (void) budget_effort(&self->budget, LIMIT_KEY_COST_BYTES + walk.size);
        rc = merge_next(&walk);
        if (rc == 0)
            rc = record_read(&walk, oldest);
    }
    merge_close(&walk);
    if (rc == DRAX_ENOTFOUND)
        *oldest = (history_reader_t){0};
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

/* Forgets the records up to the last one that names an entry before `first`. */
static int history_cut(state_t *self, uint64_t first) {
    history_reader_t oldest;
    int rc = unreadable_gather(self, first, &oldest);
    if (rc == 0)
        rc = records_clear(self);
    if (rc)
        return rc;
    oldest_set(self, &oldest);
    named_set(self, &oldest);
    if (!oldest.first)
        self->history.now.total = 0;
    return 0;
}

int state_history_forget(state_t *self, uint64_t first) {
    if (history_names(self) >= first)
        return 0;
    int rc = history_cut(self, first);
    self->flushed_names = history_names(self); /* a start that finds the others forgets them, too */
    return rc;
}

/* ---- previous pairs ---- */

void state_history_previous_set(state_t *self, bool keep) {
    self->keep_previous = keep;
}

/* A small write can replace a large value, so the budget of an entry does not limit this work.
 * keep_bytes falls when the disk fills, and a deletion must then free space, not move it. */
static bool previous_wanted(const state_t *self, uint64_t bytes) {
    return self->history.copies_keys && bytes <= self->history.most / PREVIOUS_SHARE &&
           bytes <= self->keep_bytes;
}

/* `record` is the stored record of `pair_key`, or is empty if it has to be looked up. An error only
 * leaves the pair out, because the outcome of a write must not depend on the history. */
static history_previous_t previous_read(state_t *self, slice_t pair_key, slice_t record,
                                        uint64_t *bytes) {
    found_t at = {.value = record};
    record_t old;
    if (!previous_wanted(self, *bytes) || (!record.size && state_lookup(self, pair_key, &at)) ||
        record_parse(at.value, &old))
        return (history_previous_t){0};
    *bytes += PREVIOUS_PAIR_BYTES + old.value.size;
    (void) budget_effort(&self->budget, old.value.size);
    if (!previous_wanted(self, *bytes))
        return (history_previous_t){0};
    return (history_previous_t){
        old.index, {old.created, old.version, old.lease, old.alias}, old.value};
}

history_previous_t history_previous_of(state_t *self, const user_t *user) {
    if (!user->exists)
        return (history_previous_t){0};
    return previous_read(self, record_key(&user->key), (slice_t){NULL, 0}, &self->previous_bytes);
}

uint64_t history_deletion_pack(state_t *self, const merge_t *at, uint64_t *bytes, buffer_t *out) {
    uint64_t before = *bytes;
    history_previous_t previous = {0};
    slice_t record = at->size == at->value.size ? at->value : (slice_t){NULL, 0};
    if (!self->applying || previous_wanted(self, self->previous_bytes))
        previous = previous_read(self, at->key, record, bytes);
    if (self->applying)
        self->previous_bytes += *bytes - before;
    history_pack_delete(out, (slice_t){at->key.data + 1, at->key.size - 1}, &previous);
    return *bytes - before;
}

/* ---- walking over the records ---- */

int history_seek(state_t *self, uint64_t revision, merge_t *walk, history_reader_t *out) {
    int rc = history_walk(self, walk);
    if (rc == 0)
        rc = record_of(walk, revision, out);
    if (rc == 0)
        rc = oldest_read(walk, out->first, out); /* from now on the walk goes upwards */
    return rc ? rc : record_whole(walk, out);
}

int history_step(merge_t *walk, history_reader_t *out) {
    int rc = merge_next(walk);
    if (rc == 0)
        rc = record_read(walk, out);
    return rc ? rc : record_whole(walk, out);
}
