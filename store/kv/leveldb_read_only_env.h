/* leveldb_read_only_env.h: opens a database for reading on a disk that has no free space.
 *
 * LevelDB cannot be opened without writing: it turns its logs into tables, and starts a new log and
 * a new manifest. This environment keeps those files in memory, where they take about as much as
 * the write buffers that the logs came from.
 *
 * Invariant: nothing that LevelDB writes, renames or removes reaches the disk, so the next open
 * finds the database as it was. Therefore the caller must not write to the database. The base
 * environment may still tidy up: it shortens a long manifest, and removes an old text log.
 */
#ifndef DRAX_STORE_KV_LEVELDB_READ_ONLY_ENV_H
#define DRAX_STORE_KV_LEVELDB_READ_ONLY_ENV_H

#include <leveldb/c.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Creates an environment for one open, which reads the disk through `base` (borrowed). The caller
 * destroys it with leveldb_env_destroy, after closing the database. */
leveldb_env_t *leveldb_read_only_env_new(leveldb_env_t *base);

#ifdef __cplusplus
}
#endif

#endif
