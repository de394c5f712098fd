/* leveldb_internal.h: what the files of the store over LevelDB share. Not for anyone else.
 *
 *   leveldb.c           open and close, single reads, snapshots
 *   leveldb_backlog.c   when writes and rounds of compaction wait for LevelDB
 *   leveldb_buffer.c    how large the write buffer is
 *   leveldb_clean.c     a pass that frees the dead values of the value log
 *   leveldb_compact.c   a round of compaction;  waste_scan.c   where it is needed
 *   leveldb_cursor.c    jumping over runs of tombstones
 *   leveldb_cut.c       repairing torn files;  leveldb_format.c   reading them
 *   leveldb_env.cc      how its files are read, written and removed
 *   leveldb_error.c     its errors as codes
 *   leveldb_files.c     finding missing files, and files from different times
 *   leveldb_iterator.c  iterators
 *   leveldb_lookup.c    how a writer finds the records that it replaces
 *   leveldb_manifest.c  how the manifest is kept short
 *   leveldb_open_damaged.c  reading a database that does not open
 *   leveldb_property.c  the text in which LevelDB describes its tables and its memory
 *   leveldb_read_only_env.cc  reading a database that there is no space to open
 *   leveldb_write.c     batches, and opening the database again after one that failed
 *   compaction_thread.c  the thread that runs the rounds and passes
 *   waste_estimate.c    tells when they are worth it
 */
#ifndef DRAX_STORE_KV_LEVELDB_INTERNAL_H
#define DRAX_STORE_KV_LEVELDB_INTERNAL_H

#include <leveldb/c.h>
#include <pthread.h>

#include "broker/base/clock.h"
#include "broker/limits.h"
#include "store/kv/backend.h"
#include "store/kv/leveldb_cursor.h"
#include "store/kv/space/compaction_thread.h"
#include "store/kv/space/waste_estimate.h"
#include "store/kv/value_cache.h"
#include "store/kv/views.h"
#include "store/values/value_log.h"

#define KV_LEVELDB_NAME_BYTES 32
#define KV_LEVELDB_DETAIL_BYTES (256U + LIMIT_PATH_BYTES)
#define KV_LEVELDB_CACHED_BYTES (64U << 10) /* a larger value is not cached */

/* When LevelDB may write tables. */
typedef enum {
    GROWTH_FREE,       /* while the database is being opened */
    GROWTH_WHILE_ROOM, /* as long as there is room left to open it again */
    GROWTH_FOR_LOG,    /* the same, while the log is being turned into a table */
    GROWTH_NONE
} growth_t;

/* The manual compaction that is running. */
typedef enum {
    MANUAL_NONE,
    MANUAL_FLUSH,       /* it only turns the write buffer into a table */
    MANUAL_TIGHT_FLUSH, /* the same, in the room that is kept for opening the database */
    MANUAL_RANGE
} manual_t;

typedef struct kv_leveldb {
    kv_t kv;
    char *directory;
    fs_t fs; /* of the value log, and asked for room */
    kv_leveldb_sizes_t sizes;
    size_t buffer_bytes; /* of these, what LevelDB was opened with; guarded by `write_lock` */
    leveldb_env_t *env;
    leveldb_env_t *read_only_env; /* NULL unless `db` was opened in it; guarded by `write_lock` */
    leveldb_options_t *options;
    leveldb_cache_t *cache;
    value_cache_t *values;
    leveldb_filterpolicy_t *bloom;
    leveldb_readoptions_t *get_options;
    leveldb_writeoptions_t *write_options, *sync_options;
    pthread_rwlock_t lock;      /* held for writing only while the database is opened again */
    leveldb_t *db;              /* NULL if it cannot even be read; guarded by `lock` */
    int open_error;             /* why not; guarded by `lock` */
    pthread_mutex_t write_lock; /* one writer at a time; held to change `write_failed` */
    atomic_bool write_failed;   /* so the database must be opened again */
    bool loading;               /* during a bulk load; guarded by `write_lock` */
    uint64_t released;          /* when memory was last given back; guarded by `write_lock` */
    views_t views;
    value_log_t *log; /* written under `write_lock` */
    value_log_options_t log_options;
    waste_t waste;      /* guarded by `write_lock` */
    atomic_bool spared; /* the last pass has left segments to a long reader */
    atomic_bool tight;  /* kv_tighten */
    atomic_bool adding; /* a batch has added to the value log a moment ago */
    bool postponed;     /* the last pass has left young segments because of that */

    pthread_mutex_t detail_lock;
    char detail[KV_LEVELDB_DETAIL_BYTES]; /* for kv_detail */

    cursors_t cursors;
    compaction_thread_t thread;
    manual_t manual;             /* guarded by `write_lock` */
    atomic_uint waiting_writers; /* for that compaction */
    uint64_t deferred_ms; /* since when writes have kept rounds from compacting; 0: they have not */
    _Atomic growth_t growth;
    atomic_bool stopped; /* a table was refused for lack of room since the database was opened */
} kv_leveldb_t;

/* LevelDB's own compactions are stopped only if a compaction thread can recover from that. */
static inline growth_t kv_leveldb_growth_usual(const kv_leveldb_t *self) {
    return self->sizes.no_upkeep ? GROWTH_FREE : GROWTH_WHILE_ROOM;
}

/* LevelDB takes no NULL, not for nothing either. */
static inline const char *kv_leveldb_chars(slice_t bytes) {
    return bytes.size ? (const char *) bytes.data : "";
}

/* ---- leveldb_files.c ---- */

/* Looks for the missing files that LevelDB would not notice: CURRENT, the log that the manifest
 * names, and the log with the number `newest_log` (0: none). DRAX_ECORRUPT: one of them is missing,
 * and `name` is its name. Errors of the file system. */
int kv_leveldb_files_check(const fs_t *fs, const char *directory, uint64_t newest_log,
                           char name[KV_LEVELDB_NAME_BYTES]);
/* Implements kv_check. */
int kv_leveldb_check(kv_t *kv);

/* ---- leveldb_error.c ---- */

/* The code for what LevelDB said; 0 for NULL. Frees the text. */
int kv_leveldb_error(char *text);
/* The same, and the text is kept for kv_detail: it may name a damaged table. */
int kv_leveldb_failure(const kv_leveldb_t *self, char *text);
/* Notes what is damaged, for kv_detail. `store` is a kv_leveldb_t. */
void kv_leveldb_damaged(void *store, const char *path, const char *reason);

/* ---- leveldb.c ---- */

/* A store whose database is not open yet, with its value log under `log_parent`. */
int kv_leveldb_new(kv_leveldb_t **out, const char *directory, const char *log_parent,
                   const fs_t *fs, const kv_leveldb_sizes_t *sizes);
/* Opens the database, with a write buffer of `buffer_bytes`. `lock` is held for writing, or nobody
 * knows the store yet. */
int kv_leveldb_database_open(kv_leveldb_t *self);
/* Closes the database, opens it again, and sets `write_failed` if that fails. After DRAX_ENOSPC it
 * can still be read. `write_lock` is held, `lock` is held for writing, and no view is open. */
int kv_leveldb_database_reopen(kv_leveldb_t *self);
/* Appends at least the first `bytes` of the value for which a marked record stands. The caller
 * holds a view from before it read the record. */
int kv_leveldb_value_read(const kv_leveldb_t *self, slice_t record, size_t bytes, buffer_t *out);

/* ---- leveldb_backlog.c ---- */

/* A round keeps the database from being reopened, so it must not wait for long. */
#define ROUND_WAIT_MS 10000u

/* Whether the write buffer and level 0 together hold more than level 1 may. The caller holds a
 * view. */
bool kv_leveldb_top_large(const kv_leveldb_t *self);
/* Waits until a range may be compacted, or until LevelDB has stopped for lack of room. The caller
 * holds a view, but no lock. DRAX_EAGAIN if that takes too long, if the store closes, or if a write
 * has failed, because the view keeps the database from being reopened. */
int kv_leveldb_backlog_wait(const kv_leveldb_t *self);
/* Takes `write_lock` as soon as LevelDB can take a write or, if `exclusive`, as soon as no manual
 * compaction runs. */
void kv_leveldb_write_lock(kv_leveldb_t *self, bool exclusive);
/* Takes `write_lock` in that way for a batch, and delays the batch if there is a backlog. */
void kv_leveldb_write_admit(kv_leveldb_t *self, uint64_t deletions, uint64_t bytes);
/* The only way to write to the database. The caller has used kv_leveldb_write_lock. */
[[nodiscard]] int kv_leveldb_database_write(kv_leveldb_t *self, leveldb_writebatch_t *batch,
                                            bool sync);
/* Commits what was added to the value log, and then writes `records`. If `error` is not 0, it only
 * discards those values and returns it. The caller has used kv_leveldb_write_lock. */
[[nodiscard]] int kv_leveldb_commit(kv_leveldb_t *self, leveldb_writebatch_t *records, int error,
                                    bool sync);

/* ---- leveldb_buffer.c ---- */

void kv_leveldb_sizes_set(kv_leveldb_t *self, const kv_leveldb_sizes_t *sizes);
/* The write buffer that suits the tables in the directory. */
size_t kv_leveldb_buffer_wanted(const kv_leveldb_t *self);
/* Opens the database again when there are more tables than its buffer is for; not while anything is
 * viewed, or there is little room. `write_lock` is held, and the database open. */
void kv_leveldb_buffer_fit(kv_leveldb_t *self);

/* ---- leveldb_clean.c ---- */

/* Unless `*room_wanted` is 0, another pass would free more once there is that much spare room. No
 * lock is held. Errors as of a round. */
int kv_leveldb_pass(kv_leveldb_t *self, uint64_t *room_wanted);
/* Removes the retired segments that no reader can see. If others remain, returns the newest
 * segment that their readers can see, and otherwise 0. */
uint32_t kv_leveldb_reap(kv_leveldb_t *self);

/* ---- leveldb_compact.c ---- */

/* Less waste than this is not worth a round. */
uint64_t kv_leveldb_worth_bytes(const kv_leveldb_t *self);
/* Free bytes on the disk; 0 if that is not known. */
uint64_t kv_leveldb_room(const kv_leveldb_t *self);
/* The part of them that opening the database again would not need. */
uint64_t kv_leveldb_spare_room(const kv_leveldb_t *self);
/* Implements kv_reopen_bytes. */
uint64_t kv_leveldb_reopen_bytes(kv_t *kv);
/* Whether the disk has that much room; true if that is not known. */
bool kv_leveldb_may_reopen(kv_leveldb_t *self);
/* Whether LevelDB's log may soon be too large for a round to turn it into a table. */
bool kv_leveldb_log_crowds(const kv_leveldb_t *self);
/* The size of LevelDB's own files. */
uint64_t kv_leveldb_table_bytes(const kv_leveldb_t *self);
/* Opens a view, which keeps the database from being reopened. DRAX_EAGAIN: it has to be first. */
int kv_leveldb_hold(kv_leveldb_t *self, view_t *view);
/* Reopens the database if a write has failed. No lock or view is held. */
void kv_leveldb_restore(kv_leveldb_t *self);
/* As leveldb_env_new's `may_grow`. */
bool kv_leveldb_may_grow(void *store);
/* `flush`: the write buffer may hold tombstones. `*unfinished`: another round may free more,
 * because this one has compacted or obsolete tables remain. No lock is held. DRAX_ENOSPC;
 * DRAX_EAGAIN as of kv_write, or if LevelDB is busy with compactions or writes; disk errors. */
int kv_leveldb_round(kv_leveldb_t *self, bool flush, bool *unfinished);
/* Writes all of the write buffer to synced tables. No lock is held. Errors as of a round. */
[[nodiscard]] int kv_leveldb_flush(kv_leveldb_t *self);

/* ---- leveldb_lookup.c ---- */

/* Appends the key's record, which is a reference for a large value. The database must stay open. */
int kv_leveldb_record_get(const kv_leveldb_t *self, slice_t key, buffer_t *record);
/* The same from memory and the page cache. Every failure is DRAX_EAGAIN, and is not recorded,
 * because only an ordinary read can tell whether a table is damaged. */
int kv_leveldb_record_get_cached(kv_leveldb_t *self, slice_t key, buffer_t *record);

/* It starts as zeros, and must end before the next write. `write_lock` is held meanwhile. */
typedef struct lookup {
    cursor_t cursor;
    buffer_t found;
} lookup_t;

/* Gives the key's record, borrowed until the next call. After an error it is empty. */
int lookup_find(lookup_t *self, kv_leveldb_t *store, slice_t key, slice_t *record);
void lookup_end(lookup_t *self);

/* ---- leveldb_iterator.c, leveldb_write.c: as in kv_backend_t ---- */

kv_iterator_t *kv_leveldb_iterator_new(kv_t *kv);
kv_batch_t *kv_leveldb_batch_new(kv_t *kv);
[[nodiscard]] int kv_leveldb_write(kv_t *kv, kv_batch_t *kv_batch, bool sync);
void kv_leveldb_load_begin(kv_t *kv);
[[nodiscard]] int kv_leveldb_load_end(kv_t *kv);
void kv_leveldb_release(kv_t *kv);

#endif
