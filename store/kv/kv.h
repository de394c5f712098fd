/* kv.h: the ordered-store seam under the state: get, iterate, batch, snapshot.
 *
 * Production uses LevelDB (leveldb.c); the simulator and tests use kv_memory.c, which is tested
 * against LevelDB with the same random operations. Every call returns 0 or a DRAX_E…
 * (DRAX_ENOTFOUND, DRAX_EIO, DRAX_ECORRUPT, DRAX_ENOSPC, DRAX_ENOMEM, DRAX_EINUSE, DRAX_EMFILE). A
 * missing file is DRAX_ECORRUPT. DRAX_EMFILE and DRAX_EACCES are not damage.
 */
#ifndef DRAX_STORE_KV_H
#define DRAX_STORE_KV_H

#include <stdbool.h>
#include <string.h>

#include "broker/pack/pack.h"
#include "store/fs/fs.h"

typedef struct kv kv_t;
typedef struct kv_iterator kv_iterator_t;
typedef struct kv_batch kv_batch_t;

/* A large value is stored apart from its key. Its first KV_HEAD_BYTES cost no more to read than the
 * key does, and its first KV_START_BYTES can be read without the rest. */
#define KV_HEAD_BYTES 64
#define KV_START_BYTES 4096

/* The order of keys. */
static inline int kv_key_compare(slice_t a, slice_t b) {
    return slice_compare(a, b);
}

/* Opens (and with `create` makes) the store in `directory`. paranoid_checks on. DRAX_ENOTFOUND:
 * there is none and `create` is false. */
int kv_leveldb_open(kv_t **out, const char *directory, bool create);

/* Whether the files of a closed store lead without a gap to its last batch, as they do after any
 * stop or kill. If not, or if that cannot be read, the store may still open, but with a mix of
 * pairs from different times. Opening it destroys this evidence. Reads no table. */
bool kv_leveldb_continuous(const fs_t *fs, const char *directory);

/* Whether a release before 0.4.0 has created the closed store. Such a store opens, but its large
 * values stay where they are. Sets `*bytes` to the size of its files. Changes nothing. */
bool kv_leveldb_outdated(const fs_t *fs, const char *directory, uint64_t *bytes);
/* For a store that could not be opened as it is damaged (DRAX_ECORRUPT), as a power loss in the
 * middle of a write leaves it. Takes it back to what it was after an earlier batch: all that came
 * later is lost, synced or not, so the caller must know what the store then lacks, and have it.
 * DRAX_ECORRUPT: there is no way back. With 0 it may still be one that does not open. */
[[nodiscard]] int kv_leveldb_cut(const fs_t *fs, const char *directory);

/* For a store whose CURRENT or MANIFEST file is damaged: opens whatever its tables and logs hold,
 * to be read with iterators only. Old versions of keys may appear, so the caller must verify the
 * result. Nothing in `directory` is changed; `scratch` is an empty directory, which the caller
 * removes after kv_close. */
int kv_leveldb_open_damaged(kv_t **out, const char *directory, const char *scratch, const fs_t *fs);

/* To be tried before a cut, because it loses nothing: corrects each record of LevelDB's logs and
 * manifest in which a single bit is wrong, and the file CURRENT. Errors of the file system. */
[[nodiscard]] int kv_leveldb_correct(const fs_t *fs, const char *directory);

/* 0: as in production (limits.h). */
typedef struct kv_leveldb_sizes {
    size_t large;         /* a value beyond this goes to the value log */
    size_t buffer;        /* what LevelDB gathers before it makes a table, up to … */
    uint64_t many_tables; /* … so many bytes of tables; with more … */
    size_t many_buffer;   /* … this */
    size_t cache;         /* bytes of values that were read last */
    uint64_t slow_ns;     /* an iterator that takes so long to move has met a run of tombstones */
    bool no_upkeep;       /* no thread compacts the store or cleans its value log */
    bool frozen;          /* it is only read, so LevelDB's own compactions are stopped too */
} kv_leveldb_sizes_t;

/* As kv_leveldb_open, with the value log in files of `fs` (copied), and with other sizes. */
int kv_leveldb_open_sized(kv_t **out, const char *directory, bool create, const fs_t *fs,
                          const kv_leveldb_sizes_t *sizes);
/* One round of the compaction that a store opened without `no_upkeep` runs by itself after
 * deletions. DRAX_ENOSPC: there is too little room, and the store is as usable as before. */
[[nodiscard]] int kv_leveldb_compact(kv_t *kv);
/* Likewise, one pass of the cleaning that frees the dead values in the value log. */
[[nodiscard]] int kv_leveldb_clean(kv_t *kv);
/* A read-only store that shows `kv` as it is now, and may be read on any one thread at a time. It
 * counts as an open iterator of `kv` (see kv_write) and must be closed first. It makes no batches,
 * and its iterators do not skip damage. DRAX_ENOMEM. */
int kv_snapshot_open(kv_t **out, kv_t *kv);

void kv_close(kv_t **self);

/* The value of `key`, appended to `value` after it was emptied. Thread-safe; until a kv_write has
 * returned, each of its keys may be found as it was or as it becomes. */
int kv_get(kv_t *self, slice_t key, buffer_t *value);
/* The same from memory and the page cache. DRAX_EAGAIN: it might have to wait, or has failed. */
int kv_get_cached(kv_t *self, slice_t key, buffer_t *value);
/* As kv_get, of a key that is about to be written. LevelDB takes gets that had to look into several
 * tables as a reason to merge these, though who writes makes that worth nothing; a peek is none. It
 * takes longer itself, most of all when there is no such key. Of a large value it may give only the
 * first `bytes`; `*size`, unless NULL, is the size of the whole value. */
int kv_peek(kv_t *self, slice_t key, size_t bytes, buffer_t *value, size_t *size);

kv_batch_t *kv_batch_new(kv_t *self);
/* Promises that the values of later puts stay valid and unchanged until the batch is spent, so that
 * large ones need not be copied. */
void kv_batch_borrow(kv_batch_t *self);
void kv_batch_put(kv_batch_t *self, slice_t key, slice_t value);
/* The same, but the value stays beside its key, whatever its size. */
void kv_batch_put_near(kv_batch_t *self, slice_t key, slice_t value);
/* Unless `key` exists, gives it the value that `from` has before the batch. A large value is shared
 * and not written again. If `from` is missing or damaged, the value is empty. */
void kv_batch_copy(kv_batch_t *self, slice_t key, slice_t from);
void kv_batch_delete(kv_batch_t *self, slice_t key);
void kv_batch_destroy(kv_batch_t **self);
/* Applies the batch atomically; `sync`: durable on return. May stall. Thread-safe. The batch is
 * spent, also by a failure: trying again takes a new one. DRAX_EAGAIN: the store must be opened
 * again after an earlier failure, and cannot be while iterators or snapshots are open. */
[[nodiscard]] int kv_write(kv_t *self, kv_batch_t *batch, bool sync);
/* A bulk load fills a new store that would be discarded after a crash. Between these two calls no
 * batch needs to be durable, whatever its `sync` says. If kv_load_end returns 0, all of them are;
 * its errors are those of kv_write. */
void kv_load_begin(kv_t *self);
[[nodiscard]] int kv_load_end(kv_t *self);
/* Memory that reads and writes left behind goes back to the system. Thread-safe. */
void kv_release(kv_t *self);
/* Checks what the next open needs and reads do not notice: that all files are there, and that those
 * whose contents are in memory are undamaged. Writes wait meanwhile. Thread-safe. */
int kv_check(kv_t *self);
/* The bytes that the store takes on disk, large values included. Cheap and thread-safe. */
uint64_t kv_bytes(kv_t *self);
/* The same without what is there only for open iterators, and without the output of a running
 * compaction. Thread-safe. */
uint64_t kv_needed_bytes(kv_t *self);
/* The free space that the store needs before it can write again after a failure. Thread-safe. */
uint64_t kv_reopen_bytes(kv_t *self);
/* Sets whether space is short, so that freeing a little of it is worth much work. Thread-safe. */
void kv_tighten(kv_t *self, bool tight);
/* Whether work that may free space is running or planned. Thread-safe. */
bool kv_frees(kv_t *self);

/* About how long all iterators have spent in slow moves, such as over tombstones. Cheap and
 * thread-safe. */
uint64_t kv_lost_ns(kv_t *self);
/* A sentence on the last DRAX_ECORRUPT, where there is more to tell; else empty. */
void kv_detail(kv_t *self, char *out, size_t size);

/* Iterates the store as it is now. Not positioned at first. Keys and values are borrowed until the
 * next move. kv_iterator_error must be read after the iterator became invalid. */
kv_iterator_t *kv_iterator_new(kv_t *self);
void kv_iterator_destroy(kv_iterator_t **self);
/* From now on large values, which would have to be read from elsewhere, may be cut to their
 * first KV_HEAD_BYTES. Other values are still shown whole, whatever their size. */
void kv_iterator_spare_large(kv_iterator_t *self);

/* Where a scan upwards ends: before `key` or, if `prefix`, after all keys that begin with it. A key
 * of size 0: nowhere. */
typedef struct kv_limit {
    slice_t key;
    bool prefix;
} kv_limit_t;

static inline bool kv_limit_passed(const kv_limit_t *self, slice_t key) {
    if (!self->prefix)
        return self->key.size && kv_key_compare(key, self->key) >= 0;
    key.size = key.size < self->key.size ? key.size : self->key.size;
    return kv_key_compare(key, self->key) > 0;
}

/* From now on a move upwards may end as invalid instead of at a key that is past the limit, where
 * that is cheaper. The limit's key is borrowed. */
void kv_iterator_limit(kv_iterator_t *self, const kv_limit_t *limit);

/* What an iterator had to leave out. Everything is borrowed for the call. */
typedef struct kv_damage {
    slice_t key;           /* the value of this key cannot be read; if the size is 0, then … */
    slice_t after, before; /* … unknown keys between these two may be missing (size 0: no bound) */
    const char *detail;
} kv_damage_t;
typedef void kv_damage_fn(void *hint, const kv_damage_t *damage);
/* From now on kv_iterator_seek and kv_iterator_next go on behind a damaged table block or large
 * value, and call `report` for each. A pair whose newest version may have been lost is reported
 * instead of shown. Nothing may be written to the store meanwhile. Damaged blocks are reported once
 * the iterator is past them, or at the next seek; `after` may be the key that was sought. */
void kv_iterator_skip_damage(kv_iterator_t *self, kv_damage_fn *report, void *hint);

void kv_iterator_seek(kv_iterator_t *self, slice_t key);        /* first key >= `key` */
void kv_iterator_seek_before(kv_iterator_t *self, slice_t key); /* last key < `key` */
void kv_iterator_next(kv_iterator_t *self);
void kv_iterator_prev(kv_iterator_t *self);
bool kv_iterator_valid(const kv_iterator_t *self);
slice_t kv_iterator_key(const kv_iterator_t *self);
slice_t kv_iterator_value(const kv_iterator_t *self);
/* The size of the whole value, even if only its head is shown. */
size_t kv_iterator_size(const kv_iterator_t *self);
/* Reads the whole value, which kv_iterator_value shows from then on; the head is no longer valid.
 * After an error the iterator is invalid. */
int kv_iterator_whole(kv_iterator_t *self, slice_t *out);
int kv_iterator_error(const kv_iterator_t *self);

#endif
