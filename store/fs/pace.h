/* pace.h: the size of the pieces in which background files, such as LevelDB's tables, are synced.
 *
 * A disk that is given several megabytes at once is busy for 20 to 90 ms. A sync of the write-ahead
 * log has to wait that long, and so does every write of the cluster. So a background file is synced
 * piece by piece, and the log waits for at most one piece. Starting the writeback early is not
 * enough, because that fills the disk's own cache, which the next sync of any file has to empty.
 *
 * On a disk where even a small sync is slow, small pieces would starve the file. So a piece is at
 * least large enough to keep up PACE_BYTES_PER_US, given the duration of the last sync.
 *
 * Must not know: files, clocks.
 */
#ifndef DRAX_STORE_FS_PACE_H
#define DRAX_STORE_FS_PACE_H

#include <stdint.h>

#define PACE_PIECE_BYTES (256u << 10)
#define PACE_BYTES_PER_US 64u

/* The size of the next piece, if the last sync took `sync_us`. Pass 0 for the first piece. */
static inline uint64_t pace_piece_bytes(uint64_t sync_us) {
    uint64_t due = sync_us * PACE_BYTES_PER_US;
    return due > PACE_PIECE_BYTES ? due : PACE_PIECE_BYTES;
}

#endif
