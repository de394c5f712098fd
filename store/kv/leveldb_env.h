/* leveldb_env.h: how LevelDB reads, writes and removes its files. */
#ifndef DRAX_STORE_KV_LEVELDB_ENV_H
#define DRAX_STORE_KV_LEVELDB_ENV_H

#include <leveldb/c.h>
#include <stdbool.h>
#include <stdint.h>

#ifdef __cplusplus
#include <leveldb/env.h>

/* Must match the definition in LevelDB's db/c.cc, whose API creates only the default
 * environment. */
struct leveldb_env_t {
    leveldb::Env *rep;
    bool is_default;
};

extern "C" {
#endif

#include "store/fs/fs.h"

/* Creates an environment that reads tables instead of mapping them. The caller destroys it with
 * leveldb_env_destroy, after closing the database. `may_grow` is called on LevelDB's threads before
 * each piece of a table is written. If it returns false, the write fails as on a full disk.
 * It serves one database at a time. Returns NULL if its thread cannot be started. `guard` may be
 * NULL. */
leveldb_env_t *leveldb_env_new(const fs_guard_t *guard, bool (*may_grow)(void *hint), void *hint);

/* Makes all further reads and writes of tables fail, so that a running compaction ends quickly and
 * changes nothing. Thread-safe. */
void leveldb_env_abort(leveldb_env_t *self);

/* Between these two calls, this thread's reads of tables fail instead of waiting for the disk. Such
 * a failure can look like corruption. The first call returns false if a get could wait anyway: for
 * a page of a mapped index, or for LevelDB's mutex, under which a compaction opens its tables. */
bool leveldb_env_cached_begin(const leveldb_env_t *self);
void leveldb_env_cached_end(void);

/* Sets whether tables and logs are written and removed in pieces (pace.h). This also applies to
 * files that are already open. It is off at first. Thread-safe. */
void leveldb_env_pace(leveldb_env_t *self, bool paced);

/* A failed sync of a log is hidden from LevelDB (leveldb_backlog.c), so the writer must call this
 * after each write that seems to have succeeded. Returns NULL, or the error as LevelDB would. */
char *leveldb_env_sync_error(leveldb_env_t *self);

/* The number of the last log that was created in this environment, or 0. Thread-safe. */
uint64_t leveldb_env_newest_log(const leveldb_env_t *self);

/* Adds up the sizes of the tables and logs in `directory`. The database must be closed. */
void leveldb_env_count(leveldb_env_t *self, const char *directory);
/* That sum, adjusted for what was written and removed since. Thread-safe. */
uint64_t leveldb_env_bytes(const leveldb_env_t *self);
/* The part of leveldb_env_bytes that is in logs. */
uint64_t leveldb_env_log_bytes(const leveldb_env_t *self);

#ifdef __cplusplus
}
#endif

#endif
