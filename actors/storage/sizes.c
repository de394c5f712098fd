/* sizes.c: see sizes.h. */
#include "actors/storage/sizes.h"

#include <assert.h>

#include "broker/base/minmax.h"
#include "broker/limits.h"

#define TAIL_MOST_BYTES (32u << 20)
#define LEAST_BYTES (256u << 10)
/* Everything but the two sizes that grow with the data fits in this much memory. */
#define FIXED_BYTES (768u << 20)
/* LevelDB needs free space for several flushes at once when it compacts them. */
#define FLUSHES_ON_DISK 64u
/* The journal takes up to three segments even if it keeps no history. */
#define SEGMENTS_ON_DISK 32u
#define SEGMENT_LEAST_BYTES (4u << 20)

/* `bytes`, but no more than `most`, and not uselessly small. */
static size_t bounded(uint64_t bytes, uint64_t most) {
    assert(most >= LEAST_BYTES);
    return (size_t) MAX_OF(LEAST_BYTES, MIN_OF(bytes, most));
}

/* A power of two, so that it stays the same if the size of the volume changes a little. */
static size_t segment_bytes(uint64_t disk_bytes) {
    size_t bytes = JOURNAL_SEGMENT_BYTES;
    while (bytes > SEGMENT_LEAST_BYTES && bytes > disk_bytes / SEGMENTS_ON_DISK)
        bytes /= 2;
    return bytes;
}

storage_sizes_t storage_sizes(uint64_t memory_bytes, uint64_t disk_bytes) {
    uint64_t memory = memory_bytes ? memory_bytes : LIMIT_STORAGE_BYTES;
    uint64_t disk = disk_bytes ? disk_bytes : UINT64_MAX;
    uint64_t disk_part = disk / FLUSHES_ON_DISK;
    uint64_t surplus = memory > FIXED_BYTES ? memory - FIXED_BYTES : 0;
    uint64_t flush = MIN_OF(memory / 24, disk_part);
    return (storage_sizes_t){
        .flush = bounded(flush, STATE_FLUSH_BYTES),
        .flush_most = bounded(flush, STATE_FLUSH_MOST_BYTES),
        .overlay = bounded(flush + flush / 4, STATE_OVERLAY_MAX_BYTES),
        .tail = bounded(memory / 16, TAIL_MOST_BYTES),
        .heads = bounded(memory / 10 + surplus / 2, LIMIT_STORAGE_BYTES),
        .values = bounded(memory / 10, STATE_CACHE_BYTES),
        .buffer = bounded(flush, STATE_BUFFER_BYTES),
        .many_buffer = bounded(MIN_OF(flush + surplus / 8, disk_part), STATE_MANY_BUFFER_BYTES),
        .segment = segment_bytes(disk),
    };
}

size_t storage_sizes_flush(const storage_sizes_t *self, uint64_t keys) {
    if (keys <= STATE_FEW_KEYS)
        return self->flush;
    return (size_t) MIN_OF(keys * STATE_FLUSH_BYTES_A_KEY, self->flush_most);
}
