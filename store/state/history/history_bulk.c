/* history_bulk.c: see history_bulk.h. */
#include "store/state/history/history_bulk.h"

#include <assert.h>

#include "broker/base/minmax.h"
#include "store/bytes.h"

/* What a table needs for a noted key, and for a version, besides the data key and its value. */
#define NOTED_BYTES 16U
#define VERSION_BYTES 40U

static const slice_t no_key = {NULL, 0};

/* DRAX_ENOTFOUND: the deletion has left no hole. */
static int hole_find(state_t *self, uint64_t revision, uint64_t id, hole_t *out) {
    index_key_t key;
    found_t at;
    deletion_key(&key, PREFIX_HOLE, revision, id, no_key);
    int rc = state_lookup(self, index_key(&key), &at);
    return rc ? rc : hole_parse(at.value, out);
}

static bool hole_touches(const hole_t *hole, const span_t *span) {
    return kv_key_compare(hole->start, record_key(&span->end)) < 0 &&
           kv_key_compare(record_key(&span->start), hole->end) < 0;
}

/* ---- recording ---- */

static int hole_store(state_t *self, const range_tombstone_t *tombstone, const span_t *span) {
    const hole_t hole = {tombstone->keeps == KEEPS_KEYS, record_key(&span->start),
                         record_key(&span->end)};
    index_key_t key;
    buffer_t value = {0};
    deletion_key(&key, PREFIX_HOLE, tombstone->revision, tombstone->number, no_key);
    hole_write(&hole, &value);
    int rc =
        value.failed ? DRAX_ENOMEM : state_pair_set(self, index_key(&key), slice_of_buffer(&value));
    buffer_free(&value);
    return rc;
}

/* Unless space is short, even a small history keeps the keys of a deletion, so that watches of its
 * range go on. They count as half of it at most, so that they do not push out all other changes. */
int bulk_record(state_t *self, range_tombstone_t *tombstone, const precount_t *precount,
                history_type_t type) {
    uint64_t room = history_room(self), keys = precount->key_bytes;
    uint64_t noted = keys + precount->keys * NOTED_BYTES;
    uint64_t pairs = noted + keys + precount->keys * VERSION_BYTES + precount->value_bytes;
    bool indexes = history_indexes(self);
    history_change_t change = {.revision = self->change_revision,
                               .type = type,
                               .by = self->author->name,
                               .wall_s = self->wall_s,
                               .bulk = true,
                               .bulk_id = tombstone->number};
    if (indexes && history_pairs_fit(self, pairs)) {
        tombstone->keeps = KEEPS_PAIRS;
        change.versioned = true;
        change.kept_bytes = pairs;
    } else if (noted <= room || (keys <= JOURNAL_KEEP_BYTES && !self->keep.tight)) {
        tombstone->keeps = KEEPS_KEYS;
        change.kept_bytes = MIN_OF(noted, room / 2);
    } else {
        tombstone->keeps = KEEPS_NOTHING;
    }
    history_add(&self->history, &change);
    self->history_apart = true;
    self->meta.history.bulk = change.revision;
    if (!indexes)
        self->meta.history.unindexed = change.revision;
    bool whole = tombstone->keeps == (indexes ? KEEPS_PAIRS : KEEPS_KEYS);
    return whole ? 0 : hole_store(self, tombstone, &precount->touched);
}

int bulk_load(state_t *self) {
    const meta_history_t *history = &self->meta.history;
    for (size_t i = 0; i < self->tombstones.count; i++) {
        range_tombstone_t *tombstone = self->tombstones.items[i];
        hole_t hole;
        int rc = hole_find(self, tombstone->revision, tombstone->number, &hole);
        if (rc && rc != DRAX_ENOTFOUND)
            return rc;
        if (rc == 0)
            tombstone->keeps = hole.has_keys ? KEEPS_KEYS : KEEPS_NOTHING;
        else if (tombstone->revision > history->bulk) /* an earlier release has listed its keys */
            tombstone->keeps = KEEPS_NOTHING;
        else
            tombstone->keeps = tombstone->revision > history->unindexed ? KEEPS_PAIRS : KEEPS_KEYS;
    }
    return 0;
}

int bulk_key_keep(state_t *self, const user_t *user) {
    const range_tombstones_t *tombstones = &self->tombstones;
    assert(tombstones->count > 0);
    slice_t pair_key = record_key(&user->key);
    const range_tombstone_t *tombstone =
        range_tombstones_first(tombstones, pair_key, &user->record);
    if (!tombstone) /* the command that is deleting it has also written it */
        tombstone = tombstones->items[tombstones->count - 1];
    if (tombstone->keeps == KEEPS_NOTHING || tombstone->revision < history_oldest(self))
        return 0;

    moment_t ended = {tombstone->revision, 0};
    if (user->record.index == ended.revision) {
        ended.ordinal = self->history.now.changes;
        history_repeats(&self->history);
    }
    bool versioned = tombstone->keeps == KEEPS_PAIRS || history_needs(self, user->record.index);
    uint8_t ordinal[4];
    index_key_t key;
    be32_write(ordinal, ended.ordinal);
    deletion_key(&key, PREFIX_DELETED, ended.revision, tombstone->number, data_key_of(pair_key));
    int rc = state_pair_set(self, index_key(&key), (slice_t){ordinal, versioned ? 4 : 0});
    return rc || !versioned ? rc : version_keep(self, user, ended);
}

/* ---- reading ---- */

int bulk_holes_check(state_t *self, uint64_t revision, const span_t *span, uint64_t *lost) {
    static const uint8_t prefix[] = {PREFIX_HOLE};
    index_key_t first;
    merge_t walk;
    *lost = 0;
    if (self->meta.history.bulk <= revision)
        return 0;
    state_walk_prefix(self, &walk, (slice_t){prefix, sizeof prefix});
    deletion_key(&first, PREFIX_HOLE, revision + 1, 0, no_key);
    int rc = merge_seek(&walk, index_key(&first));
    for (; rc == 0 && walk.valid; rc = merge_next(&walk)) {
        hole_t hole;
        slice_t key;
        rc = merge_whole(&walk);
        if (rc == 0)
            rc = hole_parse(walk.value, &hole);
        if (rc == 0 && hole_touches(&hole, span))
            rc = deletion_key_parse(walk.key, lost, &key);
        if (rc)
            break;
    }
    merge_close(&walk);
    return rc == 0 && *lost ? DRAX_ECOMPACTED : rc;
}

/* The two sources of a deletion's keys. */
typedef struct deleted {
    state_t *state;
    uint64_t revision;
    const span_t *span;
    index_key_t first, end; /* the bounds of `noted` */
    merge_t noted;
    const range_tombstone_t *tombstone; /* NULL: it has been cleared */
    span_t remaining;                   /* the bounds of `covered` */
    merge_t covered;                    /* over data keys, or over a lease's index records */
    merge_t data;                       /* for a lease: the data keys */
    merge_t *pair;                      /* the one of these two that stands at the data key */
} deleted_t;

/* Moves on from where `covered` stands to a record that this deletion has deleted. */
static int covered_find(deleted_t *self, int rc) {
    for (; rc == 0 && self->covered.valid; rc = merge_next(&self->covered)) {
        record_t record;
        (void) budget_effort(&self->state->budget, LIMIT_KEY_COST_BYTES);
        if (self->tombstone->lease)
            rc = lease_pair_find(&self->data, self->covered.key);
        if (rc == 0)
            rc = record_parse(self->pair->value, &record);
        if (rc || range_tombstones_first(&self->state->tombstones, self->pair->key, &record) ==
                      self->tombstone)
            break;
    }
    return rc;
}

static void bound_raise(record_key_t *bound, const record_key_t *to) {
    if (kv_key_compare(record_key(bound), record_key(to)) < 0)
        record_key_copy(bound, record_key(to));
}

static int covered_open(deleted_t *self) {
    const range_tombstone_t *tombstone = self->tombstone;
    span_t *remaining = &self->remaining;
    *remaining = *self->span;
    if (tombstone->lease) {
        record_key_lease_key(&remaining->start, tombstone->lease,
                             data_key_of(record_key(&self->span->start)));
        record_key_lease_key(&remaining->end, tombstone->lease,
                             data_key_of(record_key(&self->span->end)));
    }
    if (self->span->end.bytes[0] != PREFIX_USER ||
        kv_key_compare(record_key(&tombstone->span.end), record_key(&remaining->end)) < 0)
        remaining->end = tombstone->span.end;
    bound_raise(&remaining->start, &tombstone->next);
    if (span_is_empty(remaining))
        return 0;

    slice_t start = record_key(&remaining->start);
    self->pair = tombstone->lease ? &self->data : &self->covered;
    state_walk_range(self->state, &self->covered, start, record_key(&remaining->end));
    if (tombstone->lease)
        state_walk(self->state, &self->data);
    return covered_find(self, merge_seek(&self->covered, start));
}

static int noted_open(deleted_t *self, uint64_t id) {
    slice_t end = record_key(&self->span->end);
    deletion_key(&self->first, PREFIX_DELETED, self->revision, id,
                 data_key_of(record_key(&self->span->start)));
    deletion_key(&self->end, PREFIX_DELETED, self->revision, id + (end.data[0] != PREFIX_USER),
                 data_key_of(end));
    slice_t first = index_key(&self->first);
    state_walk_range(self->state, &self->noted, first, index_key(&self->end));
    return merge_seek(&self->noted, first);
}

static int covered_visit(deleted_t *self, bool previous, bulk_key_fn *visit, void *hint) {
    record_t record;
    int rc = previous ? merge_whole(self->pair) : 0;
    if (rc == 0)
        rc = record_parse(self->pair->value, &record);
    if (rc == 0)
        rc = visit(hint, data_key_of(self->pair->key), previous ? &record : NULL);
    return rc ? rc : covered_find(self, merge_next(&self->covered));
}

static int noted_visit(deleted_t *self, slice_t key, bool previous, bulk_key_fn *visit,
                       void *hint) {
    slice_t value = self->noted.value;
    record_t record;
    int rc = DRAX_ECOMPACTED;
    (void) budget_effort(&self->state->budget, LIMIT_KEY_COST_BYTES);
    if (previous && value.size == 4)
        rc = version_read(self->state, key, (moment_t){self->revision, be32_read(value.data)},
                          &record);
    if (rc == 0 || rc == DRAX_ECOMPACTED)
        rc = visit(hint, key, rc ? NULL : &record);
    return rc ? rc : merge_next(&self->noted);
}

static int keys_merge(deleted_t *self, bool previous, bulk_key_fn *visit, void *hint) {
    int rc = 0;
    while (rc == 0 && (self->noted.valid || self->covered.valid)) {
        slice_t key = no_key;
        uint64_t revision;
        if (self->noted.valid && deletion_key_parse(self->noted.key, &revision, &key))
            return DRAX_ECORRUPT;
        bool covered =
            self->covered.valid &&
            (!self->noted.valid || kv_key_compare(data_key_of(self->pair->key), key) < 0);
        rc = covered ? covered_visit(self, previous, visit, hint)
                     : noted_visit(self, key, previous, visit, hint);
    }
    return rc;
}

int bulk_each(state_t *self, const history_change_t *change, const span_t *span, bool previous,
              bulk_key_fn *visit, void *hint) {
    assert(change->bulk);
    hole_t hole;
    if (span_is_empty(span))
        return 0;
    int rc = hole_find(self, change->revision, change->bulk_id, &hole);
    if (rc && rc != DRAX_ENOTFOUND)
        return rc;
    if (rc == 0 && !hole.has_keys)
        return hole_touches(&hole, span) ? DRAX_ECOMPACTED : 0;

    deleted_t deleted = {.state = self, .revision = change->revision, .span = span};
    for (size_t i = 0; i < self->tombstones.count; i++) {
        const range_tombstone_t *tombstone = self->tombstones.items[i];
        if (tombstone->revision == change->revision && tombstone->number == change->bulk_id)
            deleted.tombstone = tombstone;
    }
    rc = noted_open(&deleted, change->bulk_id);
    if (rc == 0 && deleted.tombstone)
        rc = covered_open(&deleted);
    if (rc == 0)
        rc = keys_merge(&deleted, previous, visit, hint);
    merge_close(&deleted.noted);
    merge_close(&deleted.covered);
    merge_close(&deleted.data);
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
}
