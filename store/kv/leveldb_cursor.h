/* leveldb_cursor.h: a LevelDB iterator that jumps over runs of tombstones.
 *
 * LevelDB steps over any number of tombstones within one call, and accepts no upper bound. It does
 * not report how many there were either, so a run shows only as a slow move. The interval that a
 * slow move crossed is kept as a gap (gaps.h) for all cursors of the database. The clock decides
 * only which gaps are kept and when a turn ends, never what a cursor finds.
 *
 * No code in Drax may hold a LevelDB snapshot. While one is held, a compaction can put a tombstone
 * and the value that it deletes into two tables of one level. LevelDB 1.23 may later compact only
 * the first table and drop the tombstone, so that the deleted key returns (LevelDB's issue 887). An
 * iterator also gives a consistent view, but it keeps old tables instead of old versions.
 *
 * Owns: the gaps of one database. Must not know: large values. A cursor belongs to one thread, and
 * everything else is thread-safe.
 *
 * Invariants
 *  1. Versions grow in the order in which iterators were created. Two iterators with the same
 *     version see the same pairs.
 *  2. A gap is valid for every version from its `since` on, because a batch splits the gaps before
 *     it is written. A cursor may add a gap only if no batch has finished since its iterator was
 *     created, and a batch that is in progress then splits that gap too.
 *  3. A cursor also keeps a private copy of the gaps that it has found, so it crosses no run twice
 *     even if it may not share them.
 */
#ifndef DRAX_STORE_KV_LEVELDB_CURSOR_H
#define DRAX_STORE_KV_LEVELDB_CURSOR_H

#include <leveldb/c.h>
#include <pthread.h>
#include <stdatomic.h>

#include "store/kv/gaps.h"

/* Crossing about 1,000 tombstones takes this long, and an ordinary seek takes less. */
#define CURSOR_SLOW_NS 100000u

typedef struct cursors {
    uint64_t slow_ns;
    atomic_bool any;          /* false: there are no gaps, so a move need not take the lock */
    _Atomic uint64_t lost_ns; /* the total CPU time of all slow moves */
    pthread_mutex_t lock;     /* protects the fields below */
    gaps_t gaps;
    uint64_t version;
    uint64_t written;                    /* the version when the last batch ended */
    const leveldb_writebatch_t *writing; /* NULL: no batch is being written */
} cursors_t;

/* `self` must be zeroed. A move that takes `slow_ns` or longer records a gap. */
void cursors_init(cursors_t *self, uint64_t slow_ns);
void cursors_free(cursors_t *self);
/* Drops all gaps. */
void cursors_forget(cursors_t *self);
/* Call these before and after each write that may add a key, for one write at a time. `batch` must
 * stay valid between the two calls. */
void cursors_write_begin(cursors_t *self, const leveldb_writebatch_t *batch);
void cursors_write_end(cursors_t *self);

typedef struct cursor {
    cursors_t *shared;
    leveldb_t *db;
    leveldb_readoptions_t *options;
    leveldb_iterator_t *at;
    uint64_t version;
    gaps_t *own;        /* invariant 3; NULL: none yet */
    bool ended;         /* it is past the first or last pair, wherever `at` is */
    bool stepped;       /* its last move was a step, so no pair lies between `low` and it */
    kv_limit_t limit;   /* set by the cursor's owner, as with kv_iterator_limit */
    buffer_t low, high; /* the bounds of the gap that is being examined */
} cursor_t;

/* Opens a cursor on the current contents of the database. */
void cursor_open(cursor_t *self, cursors_t *shared, leveldb_t *db);
/* Replaces `at` with an iterator on the current contents of the database, because a LevelDB
 * iterator never clears an error. The cursor has no position afterwards. */
void cursor_renew(cursor_t *self);
void cursor_close(cursor_t *self);

/* These work like the iterator functions in kv.h. Errors are read from `at`. */
void cursor_seek(cursor_t *self, slice_t key);
/* Like cursor_seek, but the cursor may become invalid if there is no such key. */
void cursor_find(cursor_t *self, slice_t key);
void cursor_seek_before(cursor_t *self, slice_t key);
void cursor_next(cursor_t *self);
void cursor_prev(cursor_t *self);
bool cursor_valid(const cursor_t *self);
slice_t cursor_key(const cursor_t *self);
slice_t cursor_value(const cursor_t *self);

#endif
