/* sizes.h: how large the storage actor's buffers and caches may become.
 *
 * Owns: the one calculation that derives them from the actor's memory limit and from the disk space
 * that the node may use. Without limits they are the constants of broker/limits.h. No size changes
 * what a log entry does, so the nodes of a cluster may have different limits.
 *
 * A write is in memory several times on its way to the disk: in the overlay, in the frozen overlay,
 * in LevelDB's batch (a string that grows by doubling), and in two write buffers. Together with the
 * caches these take about three quarters of the limit at worst. The rest is for writes from raft
 * that are not yet synced, for answers, and for LevelDB's indexes.
 */
#ifndef DRAX_ACTORS_STORAGE_SIZES_H
#define DRAX_ACTORS_STORAGE_SIZES_H

#include <stddef.h>
#include <stdint.h>

/* LevelDB writes its log to a table before it deletes the log, and likewise merges tables. While a
 * store is being filled, that takes the disk space of up to this many write buffers. */
#define WORKING_BUFFERS 5U

/* All in bytes. */
typedef struct storage_sizes {
    size_t flush;       /* the overlay is flushed at this size if there are few keys, */
    size_t flush_most;  /* and at this size at the latest if there are many */
    size_t overlay;     /* no entry is applied while the overlay is larger than this */
    size_t tail;        /* entries that are kept in memory until they are applied */
    size_t heads;       /* the cache of record headers */
    size_t values;      /* the cache of values */
    size_t buffer;      /* LevelDB's write buffer, */
    size_t many_buffer; /* and its size in a large database */
    size_t segment;     /* a file of the journal */
} storage_sizes_t;

/* `memory_bytes`: what the actor may use. `disk_bytes`: the size of the volume, or the quota if
 * that is less. 0 means that there is no such limit. */
storage_sizes_t storage_sizes(uint64_t memory_bytes, uint64_t disk_bytes);

/* The size at which the overlay of a state with `keys` keys is flushed. It grows with the number of
 * keys, so that a flush brings more changes for each table that LevelDB then rewrites. */
size_t storage_sizes_flush(const storage_sizes_t *self, uint64_t keys);

#endif
