/* leveldb_env.h: how LevelDB reads, writes and removes its files. */
#ifndef DRAX_STORE_KV_LEVELDB_ENV_H
#define DRAX_STORE_KV_LEVELDB_ENV_H

#include <leveldb/c.h>
#include <stdbool.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* LevelDB's own environment, but tables are read, not mapped. The caller ends it with
 * leveldb_env_destroy, after the database. `may_grow` is asked, on LevelDB's threads, before each
 * piece of a table is written; if it says no, the write fails as on a full disk. */
leveldb_env_t *leveldb_env_new(bool (*may_grow)(void *hint), void *hint);

/* From now on no table can be read or written, so that a compaction under way ends quickly, and
 * changes nothing. From any thread. */
void leveldb_env_abort(leveldb_env_t *self);

/* Whether tables and logs reach the disk, and leave it, in pieces (pace.h), those that are open
 * too. At first they do not. From any thread. */
void leveldb_env_pace(leveldb_env_t *self, bool paced);

/* Adds up the tables and logs in `directory`. The database must be closed. */
void leveldb_env_count(leveldb_env_t *self, const char *directory);
/* That sum, with what was written and removed since. From any thread. */
uint64_t leveldb_env_bytes(const leveldb_env_t *self);
/* The part of it that is in logs. */
uint64_t leveldb_env_log_bytes(const leveldb_env_t *self);

#ifdef __cplusplus
}
#endif

#endif
