/* leveldb_manifest.h: turns a long manifest into a short one that describes the same database.
 *
 * LevelDB appends a record to its manifest for each flush and each compaction. It starts a new
 * manifest only when it is opened, and first loads every table that the old one has ever named.
 * Reopening the database would pause all reads, and is impossible while any iterator is open. So
 * the file is replaced between two records, without LevelDB's knowledge (leveldb_env.cc).
 *
 * Owns nothing beyond a call, and changes no file.
 */
#ifndef DRAX_STORE_KV_SPACE_LEVELDB_MANIFEST_H
#define DRAX_STORE_KV_SPACE_LEVELDB_MANIFEST_H

#include "broker/pack/pack.h"

/* Fills the empty buffer `out` with a replacement for the manifest at `path`. It ends at the same
 * offset within a block, because LevelDB remembers that offset to split its next records.
 * DRAX_ECORRUPT: the file does not consist of exactly `size` bytes of valid records. DRAX_ENOMEM,
 * and errors of the file system. */
[[nodiscard]] int manifest_condense(const char *path, uint64_t size, buffer_t *out);

#endif
