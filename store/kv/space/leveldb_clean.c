/* leveldb_clean.c: one pass of cleaning, which frees the space of dead values in the value log.
 *
 *   mark     reads all records, and adds up the live bytes of each segment
 *   choose   condemns the segments that are dead enough, as far as there is room for their rest
 *   sweep    reads all records again, and moves the live values out of those segments
 *   retire   has them removed once no reader can see them
 *
 * The records are the only account of what is live. So a crash at any point, or a store that was
 * cut back, leaves nothing but dead values, which the next pass finds. The records are small beside
 * the values, and the sweep puts the values in the order of their keys, in which lists read them.
 *
 * Owns nothing beyond a call. Must not know when a pass is due (compaction_thread.h).
 *
 * Invariants
 *  1. Both scans begin between two batches, so they see a reference to every live value.
 *  2. No batch adds a reference to a condemned segment (leveldb_write.c). So none is left once the
 *     sweep has moved those that it sees.
 *  3. Unless there is no room for a flush, LevelDB's tables alone need no retired segment. If
 *     LevelDB's log is damaged, it is cut off, and the write-ahead log is applied to older values.
 */
#include <assert.h>
#include <stdlib.h>

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "store/kv/leveldb_internal.h"

/* A segment is cleaned if this many percent of it are dead. So the log levels off below 5/3 of the
 * live values, and freeing a byte costs at most 1.5 bytes of writes. */
#define DEAD_PERCENT 40U
#define DEAD_PERCENT_TIGHT 6U /* when space is short */
/* Each segment counts as wasting 1/256 of a full one, so that many tiny ones are merged. */
#define OVERHEAD_SHARE 256U
/* While values are being added, none is moved out of the newest segments. If these are dead enough
 * already, the rest of them is likely to die soon. */
#define YOUNG_SEGMENTS 3U
/* A pass moves this many segments' worth of values, or twice the tables' size if that is more. The
 * originals take space until it ends, so it moves fewer while values are being added. */
#define PASS_SEGMENTS 8U
#define PASS_SEGMENTS_ADDING 2U
/* Other writers wait while a step moves values. It moves this many bytes or, so that cleaning keeps
 * up with those writers, as many as they added before the last step, up to STEP_SEGMENTS. */
#define STEP_BYTES (1U << 20)
#define STEP_SEGMENTS 3U
#define SPARES 4U /* so many emptied segments stay while values are being added */

typedef struct usage {
    value_segment_t segment;
    uint64_t live;
    bool condemned;
} usage_t;

typedef struct pass {
    kv_leveldb_t *store;
    usage_t *usages; /* in the order of their segments */
    size_t count;
    /* A long reader keeps the segments up to this one, so cleaning them would free nothing. */
    uint32_t kept;
    bool sweeps; /* a condemned segment has live values */
    /* The live bytes of the next segment that deserves cleaning. 0: there is none. */
    uint64_t wanted;
    leveldb_writebatch_t *step; /* the keys and references that are moved next */
    uint64_t step_bytes, step_most;
    uint64_t log_bytes;          /* the size of the value log after the last step */
    leveldb_writebatch_t *moved; /* those keys with their new references */
    lookup_t lookup;
    int error; /* of the step */
} pass_t;

typedef int visit_fn(pass_t *self, slice_t key, slice_t record, const reference_t *reference);

static int number_compare(const void *a, const void *b) {
    uint32_t left = ((const usage_t *) a)->segment.number;
    uint32_t right = ((const usage_t *) b)->segment.number;
    return (left > right) - (left < right);
}

static int live_compare(const void *a, const void *b) {
    uint64_t left = ((const usage_t *) a)->live, right = ((const usage_t *) b)->live;
    return (left > right) - (left < right);
}

/* NULL: the segment is newer than the pass, or is missing. */
static usage_t *usage_of(const pass_t *self, uint32_t number) {
    const usage_t wanted = {.segment.number = number};
    return bsearch(&wanted, self->usages, self->count, sizeof wanted, number_compare);
}

/* ---- reading all references ---- */

/* The caller holds `write_lock` (invariant 1). After a failed write, LevelDB's log may have
 * references that an iterator does not show, and the result is NULL. */
static leveldb_iterator_t *scan_begin(const kv_leveldb_t *store) {
    if (store->write_failed || store->loading)
        return NULL;
    leveldb_readoptions_t *options = leveldb_readoptions_create();
    leveldb_readoptions_set_verify_checksums(options, 1);
    leveldb_readoptions_set_fill_cache(options, 0);
    leveldb_iterator_t *at = leveldb_create_iterator(store->db, options);
    leveldb_readoptions_destroy(options);
    return at;
}

/* Visits the references, and destroys `at`. Fails if it may have missed any. */
static int scan(pass_t *self, leveldb_iterator_t *at, visit_fn *visit) {
    char *text = NULL;
    int rc = 0;
    if (!at)
        return DRAX_EAGAIN;
    for (leveldb_iter_seek_to_first(at); rc == 0 && leveldb_iter_valid(at); leveldb_iter_next(at)) {
        slice_t key, record;
        reference_t reference;
        key.data = (const uint8_t *) leveldb_iter_key(at, &key.size);
        record.data = (const uint8_t *) leveldb_iter_value(at, &record.size);
        if (self->store->thread.stopping)
            rc = DRAX_EAGAIN;
        else if (reference_parse(record, &reference))
            rc = visit(self, key, record, &reference);
    }
    leveldb_iter_get_error(at, &text);
    leveldb_iter_destroy(at);
    int failure = kv_leveldb_error(text);
    return rc ? rc : failure;
}

/* ---- mark ---- */

static int live_add(pass_t *self, slice_t key, slice_t record, const reference_t *reference) {
    usage_t *usage = usage_of(self, reference->segment);
    (void) record;
    if (usage)
        usage->live += reference->size;
    waste_renew_add(&self->store->waste, key);
    return 0;
}

static int usages_list(pass_t *self) {
    value_segment_t *segments;
    int rc = value_log_list(self->store->log, &segments, &self->count);
    self->usages = rc ? NULL : calloc(self->count + 1, sizeof *self->usages);
    for (size_t i = 0; self->usages && i < self->count; i++)
        self->usages[i].segment = segments[i];
    free(segments);
    return self->usages ? 0 : DRAX_ENOMEM;
}

static int mark(pass_t *self) {
    kv_leveldb_t *store = self->store;
    pthread_mutex_lock(&store->write_lock);
    int rc = usages_list(self);
    leveldb_iterator_t *at = rc ? NULL : scan_begin(store);
    waste_renew_begin(&store->waste);
    pthread_mutex_unlock(&store->write_lock);

    if (rc == 0)
        rc = scan(self, at, live_add);

    pthread_mutex_lock(&store->write_lock);
    waste_renew_end(&store->waste, rc == 0);
    pthread_mutex_unlock(&store->write_lock);
    return rc;
}

/* ---- choose ---- */

/* A segment that was left to a reader stays due, because its dead bytes already count as free. */
static bool deserves_cleaning(const pass_t *self, const usage_t *usage) {
    const kv_leveldb_t *store = self->store;
    uint64_t overhead = self->count > 1 ? store->sizes.buffer / OVERHEAD_SHARE : 0;
    uint64_t percent = store->tight ? DEAD_PERCENT_TIGHT : DEAD_PERCENT;
    bool newest = usage == &self->usages[self->count - 1];
    uint64_t bytes = usage->segment.bytes + (newest ? 0 : overhead);
    return usage->live * 100 <= bytes * (100 - percent) ||
           value_log_pinned(store->log, usage->segment.number);
}

static bool too_young(const pass_t *self, const usage_t *usage) {
    const kv_leveldb_t *store = self->store;
    return usage->live && store->adding && !store->tight &&
           value_log_newest(store->log) - usage->segment.number < YOUNG_SEGMENTS;
}

/* How many bytes of values this pass may move. It leaves half of the room to other writers. */
static uint64_t allowance(const kv_leveldb_t *store, uint64_t room) {
    uint64_t segments = store->adding ? PASS_SEGMENTS_ADDING : PASS_SEGMENTS;
    uint64_t most = segments * store->sizes.buffer;
    uint64_t tables = kv_leveldb_table_bytes(store);
    most = MAX_OF(most, 2 * tables);
    return MIN_OF(most, room / 2);
}

/* What was appended during the mark counts as live. */
static void usage_update(const pass_t *self, usage_t *usage) {
    uint64_t bytes = value_log_size(self->store->log, usage->segment.number);
    assert(bytes >= usage->segment.bytes);
    usage->live += bytes - usage->segment.bytes;
    usage->segment.bytes = bytes;
}

/* The emptiest segments come first, because they free the most space for what they cost. The first
 * one that has live values may exceed the allowance, if it fits. The caller holds `write_lock`. */
static void choose(pass_t *self) {
    uint64_t room = kv_leveldb_spare_room(self->store), most = allowance(self->store, room);
    uint64_t moved = 0;
    for (usage_t *usage = self->usages; usage < self->usages + self->count; usage++) {
        usage_update(self, usage);
        bool deserves = deserves_cleaning(self, usage);
        if (deserves && too_young(self, usage)) {
            self->store->postponed = true;
            continue;
        }
        usage->condemned = deserves && usage->segment.number > self->kept;
        if (deserves && !usage->condemned) {
            uint64_t dead = usage->segment.bytes - MIN_OF(usage->live, usage->segment.bytes);
            value_log_pin(self->store->log, usage->segment.number, dead);
            self->store->spared = true;
        }
    }

    qsort(self->usages, self->count, sizeof *self->usages, live_compare);
    for (usage_t *usage = self->usages; usage < self->usages + self->count; usage++) {
        if (usage->condemned && moved + usage->live > (moved ? most : room)) {
            usage->condemned = false;
            self->wanted = self->wanted ? self->wanted : usage->live;
        }
        if (!usage->condemned)
            continue;
        moved += usage->live;
        value_log_condemn(self->store->log, usage->segment.number, true);
    }
    self->sweeps = moved > 0;
    qsort(self->usages, self->count, sizeof *self->usages, number_compare);
}

/* ---- sweep ---- */

/* Moves one value of the step, unless a batch has replaced its record since the scan began. A
 * segment with an unreadable value stays, because the error may be temporary. */
static void value_move(void *hint, const char *key_chars, size_t key_size, const char *chars,
                       size_t size) {
    pass_t *self = hint;
    slice_t key = {(const uint8_t *) key_chars, key_size}, record = {(const uint8_t *) chars, size};
    uint8_t room[REFERENCE_BYTES];
    slice_t present;
    reference_t reference;
    int rc = self->error ? self->error : lookup_find(&self->lookup, self->store, key, &present);
    bool same = rc == 0 && slice_compare(present, record) == 0;
    self->error = rc == DRAX_ENOTFOUND ? 0 : rc;
    if (!same || !reference_parse(record, &reference))
        return;

    usage_t *usage = usage_of(self, reference.segment);
    assert(usage && value_log_condemned(self->store->log, reference.segment));
    rc = value_log_relocate(self->store->log, &reference);
    if (rc == DRAX_ENOTFOUND) {
        usage->condemned = false;
        return;
    }
    self->error = rc;
    slice_t moved = reference_write(&reference, room);
    leveldb_writebatch_put(self->moved, key_chars, key_size, (const char *) moved.data, moved.size);
}

static void step_resize(pass_t *self) {
    uint64_t bytes = value_log_bytes(self->store->log);
    uint64_t added = bytes > self->log_bytes ? bytes - self->log_bytes : 0;
    uint64_t most = STEP_SEGMENTS * (uint64_t) self->store->sizes.buffer;
    self->step_most = MIN_OF(added, most);
}

/* The copies get segments of their own. Those of the history die soon, and would leave holes among
 * new values, which are too few to be cleaned until the history has given up these as well. */
static int step_write(pass_t *self) {
    kv_leveldb_t *store = self->store;
    leveldb_writebatch_clear(self->moved);
    kv_leveldb_write_admit(store, 0, 0);
    step_resize(self);
    self->error = store->write_failed ? DRAX_EAGAIN : 0;
    value_log_switch(store->log);
    leveldb_writebatch_iterate(self->step, self, value_move, NULL);
    lookup_end(&self->lookup);
    int rc = kv_leveldb_commit(store, self->moved, self->error, true);
    value_log_switch(store->log);
    self->log_bytes = value_log_bytes(store->log);
    pthread_mutex_unlock(&store->write_lock);

    leveldb_writebatch_clear(self->step);
    self->step_bytes = 0;
    return rc;
}

static int step_add(pass_t *self, slice_t key, slice_t record, const reference_t *reference) {
    const usage_t *usage = usage_of(self, reference->segment);
    if (!usage || !usage->condemned)
        return 0;
    leveldb_writebatch_put(self->step, kv_leveldb_chars(key), key.size, (const char *) record.data,
                           record.size);
    self->step_bytes += key.size + reference->size;
    bool full = self->step_bytes >= STEP_BYTES && self->step_bytes >= self->step_most;
    return full ? step_write(self) : 0;
}

static int sweep(pass_t *self) {
    kv_leveldb_t *store = self->store;
    pthread_mutex_lock(&store->write_lock);
    leveldb_iterator_t *at = scan_begin(store);
    pthread_mutex_unlock(&store->write_lock);

    step_resize(self);
    self->step = leveldb_writebatch_create();
    self->moved = leveldb_writebatch_create();
    int rc = scan(self, at, step_add);
    if (rc == 0)
        rc = step_write(self);
    leveldb_writebatch_destroy(self->step);
    leveldb_writebatch_destroy(self->moved);
    return rc;
}

/* ---- the pass ---- */

/* Leaves only the segments condemned that nothing refers to. Returns whether there are any. */
static bool emptied_select(pass_t *self, bool swept) {
    bool any = false;
    for (usage_t *usage = self->usages; usage < self->usages + self->count; usage++) {
        usage->condemned &= swept || !usage->live;
        any |= usage->condemned;
    }
    return any;
}

/* Invariant 3. A store that has no room to be reopened cannot flush either. */
static bool flushed_or_full(kv_leveldb_t *store) {
    int rc = kv_leveldb_flush(store);
    return rc == 0 || rc == DRAX_ENOSPC || !kv_leveldb_may_reopen(store);
}

/* Retires the emptied segments, and releases the others. Returns whether it has retired any. */
static bool conclude(pass_t *self, bool swept) {
    kv_leveldb_t *store = self->store;
    bool retires = !store->thread.stopping && emptied_select(self, swept) && flushed_or_full(store);

    uint64_t now = views_mark(&store->views);
    pthread_mutex_lock(&store->write_lock);
    for (const usage_t *usage = self->usages; usage < self->usages + self->count; usage++) {
        uint32_t number = usage->segment.number;
        if (retires && usage->condemned)
            value_log_retire(store->log, number, now);
        else if (value_log_condemned(store->log, number))
            value_log_condemn(store->log, number, false);
    }
    pthread_mutex_unlock(&store->write_lock);
    return retires;
}

static int pass_run(pass_t *self) {
    int rc = mark(self);
    if (rc)
        return rc;
    pthread_mutex_lock(&self->store->write_lock);
    if (self->store->loading)
        rc = DRAX_EAGAIN;
    else
        choose(self);
    pthread_mutex_unlock(&self->store->write_lock);
    if (rc == 0 && self->sweeps)
        rc = sweep(self);
    if (!conclude(self, rc == 0) && self->sweeps)
        self->wanted = 0; /* the next pass would choose the same segments */
    return rc;
}

int kv_leveldb_pass(kv_leveldb_t *self, uint64_t *room_wanted) {
    pass_t pass = {.store = self, .log_bytes = value_log_bytes(self->log)};
    view_t view;
    *room_wanted = 0;
    if (!pass.log_bytes)
        return 0;
    pass.kept = kv_leveldb_reap(self);
    self->spared = self->postponed = false;
    kv_leveldb_restore(self);
    int rc = kv_leveldb_hold(self, &view);
    if (rc)
        return rc;
    rc = pass_run(&pass);
    view_close(&self->views, &view);
    free(pass.usages);
    *room_wanted = rc ? 0 : pass.wanted;
    (void) kv_leveldb_reap(self);
    return rc;
}

static uint32_t readers_reach(void *views, uint64_t mark) {
    return views_reach(views, mark);
}

uint32_t kv_leveldb_reap(kv_leveldb_t *self) {
    unsigned spares = self->adding && !self->tight ? SPARES : 0;
    return value_log_reap(self->log, spares, readers_reach, &self->views);
}

int kv_leveldb_clean(kv_t *kv) {
    uint64_t room_wanted;
    return kv_leveldb_pass((kv_leveldb_t *) kv, &room_wanted);
}
