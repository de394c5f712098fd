/* leveldb_env.h: how LevelDB reads, writes and removes its files. */
#ifndef DRAX_STORE_KV_LEVELDB_ENV_H
#define DRAX_STORE_KV_LEVELDB_ENV_H

#include <leveldb/c.h>
#include <stdbool.h>

#ifdef __cplusplus
extern "C" {
#endif

/* LevelDB's own environment, but tables are read, not mapped. The caller ends it with
 * leveldb_env_destroy, after the database. */
leveldb_env_t *leveldb_env_new(void);

/* Whether tables and logs reach the disk, and leave it, in pieces (pace.h), those that are open
 * too. At first they do not. From any thread. */
void leveldb_env_pace(leveldb_env_t *self, bool paced);

#ifdef __cplusplus
}
#endif

#endif
