/* leveldb_cursor.c: see leveldb_cursor.h. */
#include "store/kv/leveldb_cursor.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "store/bytes.h"
#include "store/kv/leveldb_internal.h"

#define LONG_RUN_FACTOR 50u          /* a long run takes this many times `slow_ns` to cross */
#define SLOW_VALUE_BYTES (16u << 10) /* reading this much of a value takes less than `slow_ns` */
#define LOWERED_MOST 8u              /* see run_measure */

static const slice_t no_key = {NULL, 0};

/* ---- what all cursors share ---- */

void cursors_init(cursors_t *self, uint64_t slow_ns) {
    self->slow_ns = slow_ns;
    pthread_mutex_init(&self->lock, NULL);
}

void cursors_free(cursors_t *self) {
    gaps_clear(&self->gaps);
    pthread_mutex_destroy(&self->lock);
}

void cursors_forget(cursors_t *self) {
    pthread_mutex_lock(&self->lock);
    gaps_clear(&self->gaps);
    self->any = false;
    pthread_mutex_unlock(&self->lock);
}

static void put_fill(void *cursors, const char *key, size_t key_size, const char *value,
                     size_t value_size) {
    (void) value;
    (void) value_size;
    gaps_fill(&((cursors_t *) cursors)->gaps, (slice_t){(const uint8_t *) key, key_size});
}

/* The lock is taken for each key, so that readers do not wait for a whole batch. */
static void put_lock_and_fill(void *cursors, const char *key, size_t key_size, const char *value,
                              size_t value_size) {
    cursors_t *self = cursors;
    pthread_mutex_lock(&self->lock);
    put_fill(self, key, key_size, value, value_size);
    pthread_mutex_unlock(&self->lock);
}

static void delete_ignore(void *cursors, const char *key, size_t key_size) {
    (void) cursors;
    (void) key;
    (void) key_size;
}

void cursors_write_begin(cursors_t *self, const leveldb_writebatch_t *batch) {
    pthread_mutex_lock(&self->lock);
    assert(!self->writing);
    self->writing = batch;
    pthread_mutex_unlock(&self->lock);
    if (self->any)
        leveldb_writebatch_iterate(batch, self, put_lock_and_fill, delete_ignore);
}

void cursors_write_end(cursors_t *self) {
    pthread_mutex_lock(&self->lock);
    assert(self->writing);
    self->writing = NULL;
    self->written = ++self->version;
    pthread_mutex_unlock(&self->lock);
}

/* ---- one cursor ---- */

static void iterator_make(cursor_t *self) {
    cursors_t *shared = self->shared;
    pthread_mutex_lock(&shared->lock);
    if (shared->writing) /* invariant 1: it may become visible between any two iterators */
        shared->version++;
    self->version = shared->version;
    self->at = leveldb_create_iterator(self->db, self->options);
    pthread_mutex_unlock(&shared->lock);
}

void cursor_open(cursor_t *self, cursors_t *shared, leveldb_t *db) {
    *self = (cursor_t){.shared = shared, .db = db, .options = leveldb_readoptions_create()};
    leveldb_readoptions_set_verify_checksums(self->options, 1);
    leveldb_readoptions_set_fill_cache(self->options, 0);
    iterator_make(self);
}

static void iterator_drop(cursor_t *self) {
    self->stepped = false;
    leveldb_iter_destroy(self->at);
    if (self->own)
        gaps_clear(self->own);
}

void cursor_renew(cursor_t *self) {
    iterator_drop(self);
    iterator_make(self);
}

void cursor_close(cursor_t *self) {
    iterator_drop(self);
    free(self->own);
    leveldb_readoptions_destroy(self->options);
    buffer_free(&self->low);
    buffer_free(&self->high);
}

bool cursor_valid(const cursor_t *self) {
    return !self->ended && leveldb_iter_valid(self->at);
}

slice_t cursor_key(const cursor_t *self) {
    slice_t key;
    key.data = (const uint8_t *) leveldb_iter_key(self->at, &key.size);
    return key;
}

slice_t cursor_value(const cursor_t *self) {
    slice_t value;
    value.data = (const uint8_t *) leveldb_iter_value(self->at, &value.size);
    return value;
}

/* ---- the gap at hand ---- */

static bool bounds_kept(const cursor_t *self) {
    return !self->low.failed && !self->high.failed;
}

static bool gap_copy(cursor_t *self, gaps_t *gaps, slice_t key, bool or_ends) {
    const gap_t *gap = gaps_find(gaps, key, or_ends);
    if (!gap || gap->since > self->version)
        return false;
    gaps_bound(&self->low, gap->low, false);
    gaps_bound(&self->high, gap->high, false);
    return true;
}

/* Takes the gap that gaps_find gives, if it holds for this cursor. `key` may be one of its
 * bounds. */
static bool gap_take(cursor_t *self, slice_t key, bool or_ends) {
    cursors_t *shared = self->shared;
    bool taken = self->own && gap_copy(self, self->own, key, or_ends);
    if (!taken && shared->any) {
        pthread_mutex_lock(&shared->lock);
        taken = gap_copy(self, &shared->gaps, key, or_ends);
        pthread_mutex_unlock(&shared->lock);
    }
    return taken && bounds_kept(self);
}

static bool has_failed(const cursor_t *self) {
    char *text = NULL;
    leveldb_iter_get_error(self->at, &text);
    return kv_leveldb_error(text) != 0;
}

static bool is_long_run(const cursor_t *self, uint64_t cost_ns) {
    return cost_ns >= LONG_RUN_FACTOR * self->shared->slow_ns;
}

/* Invariants 2 and 3. A cursor that has met damage may have missed keys. Sharing a gap during a
 * write takes a pass over the whole batch, which pays only for a long run. Returns what gaps_add
 * does. */
static size_t gap_offer(cursor_t *self, uint64_t cost_ns) {
    cursors_t *shared = self->shared;
    if (has_failed(self) || !bounds_kept(self))
        return 0;
    const gap_t gap = {slice_of_buffer(&self->low), slice_of_buffer(&self->high), self->version,
                       cost_ns};
    if (!self->own)
        self->own = calloc(1, sizeof *self->own);
    size_t own_lowered = self->own ? gaps_add(self->own, &gap) : 0, shared_lowered = 0;
    pthread_mutex_lock(&shared->lock);
    assert(self->version <= shared->version && shared->written <= shared->version);
    if (self->version >= shared->written && (!shared->writing || is_long_run(self, cost_ns))) {
        shared_lowered = gaps_add(&shared->gaps, &gap);
        shared->any = true;
        if (shared->writing)
            leveldb_writebatch_iterate(shared->writing, shared, put_fill, delete_ignore);
    }
    pthread_mutex_unlock(&shared->lock);
    return MAX_OF(own_lowered, shared_lowered);
}

/* The gap ends where the cursor stands. False: that cannot be noted, as is so for the empty key. */
static bool high_set(cursor_t *self) {
    bool valid = cursor_valid(self);
    slice_t high = gaps_bound(&self->high, valid ? cursor_key(self) : no_key, false);
    return !self->high.failed && (high.size || !valid);
}

/* ---- moves ---- */

/* Moves are judged by CPU time, because on a busy machine any move can be preempted for longer than
 * a run takes. That clock is expensive, so a thread reads it only after a move that looks slow, and
 * often enough before moves to know roughly where it stood. */
static _Thread_local struct {
    uint64_t at_ns, cpu_ns;
} sample;

static uint64_t move_begin(const cursor_t *self) {
    uint64_t now_ns = clock_now_ns();
    if (now_ns - sample.at_ns > self->shared->slow_ns / 2) {
        sample.at_ns = now_ns;
        sample.cpu_ns = clock_thread_ns();
    }
    return now_ns;
}

/* The CPU time of the move that began at `began_ns` if it was slow, or else 0. A move to a long
 * value may take longer, because it has to read that value. */
static uint64_t move_cost(const cursor_t *self, uint64_t began_ns) {
    uint64_t slow_ns = self->shared->slow_ns;
    if (clock_now_ns() - began_ns < slow_ns)
        return 0;
    uint64_t cost_ns = clock_thread_ns() - sample.cpu_ns;
    size_t bytes = cursor_valid(self) ? cursor_value(self).size : 0;
    if (cost_ns < slow_ns * (1 + bytes / SLOW_VALUE_BYTES))
        return 0;
    self->shared->lost_ns += cost_ns;
    return cost_ns;
}

static void plain_seek(cursor_t *self, slice_t key) {
    self->ended = false;
    leveldb_iter_seek(self->at, kv_leveldb_chars(key), key.size);
}

static bool stands_at(const cursor_t *self, slice_t key) {
    return cursor_valid(self) && kv_key_compare(cursor_key(self), key) == 0;
}

static void high_seek(cursor_t *self) {
    self->ended = true;
    if (self->high.size)
        plain_seek(self, slice_of_buffer(&self->high));
}

/* One pair back, also from beyond the last. If the move that began at `began_ns` is slow by then,
 * the interval between the two pairs is a gap. */
static void step_back(cursor_t *self, uint64_t began_ns) {
    bool noted = high_set(self);
    if (cursor_valid(self)) {
        leveldb_iter_prev(self->at);
    } else {
        self->ended = self->stepped = false;
        leveldb_iter_seek_to_last(self->at);
    }
    uint64_t cost_ns = move_cost(self, began_ns);
    if (!noted || !cost_ns)
        return;
    bool valid = cursor_valid(self);
    gaps_bound(&self->low, valid ? cursor_key(self) : no_key, valid);
    gap_offer(self, cost_ns);
}

/* Replaces an iterator that has failed, unless a new one would see other pairs. */
static void error_forget(cursor_t *self) {
    cursors_t *shared = self->shared;
    leveldb_iterator_t *failed = NULL;
    pthread_mutex_lock(&shared->lock);
    if (!shared->writing && shared->version == self->version) {
        failed = self->at;
        self->at = leveldb_create_iterator(self->db, self->options);
    }
    pthread_mutex_unlock(&shared->lock);
    if (failed)
        leveldb_iter_destroy(failed);
}

/* Goes back from where a seek has ended, to find where the run begins. Without this, each of a
 * series of descending seeks would cross the run again. But it may take any time, even if the seek
 * was slow only because it read from the disk, and going back takes several times as long as going
 * forward. So it is done only after LOWERED_MOST such seeks. */
static void run_measure(cursor_t *self) {
    step_back(self, move_begin(self));
    if (has_failed(self)) /* of a block that the caller has not asked for */
        error_forget(self);
    high_seek(self);
}

/* After a slow seek to `key`, which lies in no gap. The first seek in a new store is slow only
 * because the code is cold, and every new key would have to split a gap that covers all keys. */
static void seek_note(cursor_t *self, slice_t key, uint64_t cost_ns) {
    if (!key.size && !cursor_valid(self))
        return;
    gaps_bound(&self->low, key, false);
    if (high_set(self) && gap_offer(self, cost_ns) >= LOWERED_MOST)
        run_measure(self);
}

/* After a move upwards from `low`. If it was slow, it has crossed a gap. */
static void move_note(cursor_t *self, uint64_t began_ns) {
    uint64_t cost_ns = move_cost(self, began_ns);
    if (cost_ns && high_set(self))
        gap_offer(self, cost_ns);
}

/* Over the gap at hand, which grows if more tombstones follow it. */
static void gap_jump(cursor_t *self) {
    self->ended = kv_limit_passed(&self->limit, slice_of_buffer(&self->high));
    if (self->ended)
        return;
    uint64_t began_ns = move_begin(self);
    high_seek(self);
    if (!self->ended && !stands_at(self, slice_of_buffer(&self->high)))
        move_note(self, began_ns);
}

/* Whether the last step has already ended where a seek to `key` would. That is so for each of a
 * series of walks over adjacent prefixes, for example over the keys of leases that expire. */
static bool step_reached(const cursor_t *self, slice_t key) {
    return self->stepped && cursor_valid(self) &&
           kv_key_compare(slice_of_buffer(&self->low), key) <= 0 &&
           kv_key_compare(key, cursor_key(self)) <= 0;
}

void cursor_seek(cursor_t *self, slice_t key) {
    if (step_reached(self, key))
        return;
    self->stepped = false;
    if (gap_take(self, key, false)) {
        gap_jump(self);
        return;
    }
    uint64_t began_ns = move_begin(self);
    plain_seek(self, key);
    uint64_t cost_ns = stands_at(self, key) ? 0 : move_cost(self, began_ns);
    if (cost_ns)
        seek_note(self, key, cost_ns);
}

void cursor_find(cursor_t *self, slice_t key) {
    self->stepped = false;
    self->ended = gap_take(self, key, false);
    if (!self->ended)
        cursor_seek(self, key);
}

void cursor_next(cursor_t *self) {
    slice_t above = gaps_bound(&self->low, cursor_key(self), true);
    self->stepped = false;
    if (!self->low.failed && gap_take(self, above, false)) {
        gap_jump(self);
        return;
    }
    uint64_t began_ns = move_begin(self);
    leveldb_iter_next(self->at);
    move_note(self, began_ns);
    self->stepped = bounds_kept(self);
}

/* To the pair just below the gap at hand. A seek goes upwards, so this is quick only if it names
 * that pair exactly. False: the pair is not known or has been deleted since, and the cursor may
 * stand elsewhere. */
static bool gap_jump_back(cursor_t *self) {
    slice_t below = slice_of_buffer(&self->low);
    self->ended = below.size == 0;
    if (self->ended)
        return true;
    if (below.data[--below.size] != 0) /* the gap does not begin just above a key */
        return false;
    plain_seek(self, below);
    return stands_at(self, below);
}

void cursor_seek_before(cursor_t *self, slice_t key) {
    self->stepped = false;
    bool in_gap = gap_take(self, key, true);
    if (in_gap && gap_jump_back(self))
        return;
    uint64_t began_ns = move_begin(self);
    if (in_gap)
        high_seek(self);
    else
        plain_seek(self, key);
    step_back(self, began_ns);
}

void cursor_prev(cursor_t *self) {
    self->stepped = false;
    if (gap_take(self, cursor_key(self), true)) {
        if (gap_jump_back(self))
            return;
        high_seek(self); /* the gap ends at the pair where the cursor stood */
    }
    step_back(self, move_begin(self));
}
