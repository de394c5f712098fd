/* pace.h: in which pieces a file is written that nobody waits for.
 *
 * A disk that is given megabytes at once is busy with them for 20 to 90 ms. The journal's sync
 * waits that long, and every write of the cluster with it. So such a file is synced piece by piece,
 * and the journal waits for a piece at most. To begin the writing early is not enough: it fills the
 * disk's own cache, which the next sync has to empty, whoever asks for it.
 *
 * Where a sync takes long whatever it has to write, small pieces would starve the file. So a piece
 * is no less than is due in the time that the last one took. Must not know: files, clocks.
 */
#ifndef DRAX_STORE_FS_PACE_H
#define DRAX_STORE_FS_PACE_H

#include <stdint.h>

#define PACE_PIECE_BYTES (256u << 10)
#define PACE_BYTES_A_US 64u

/* The next piece, after one whose sync took so long; 0 for the first. */
static inline uint64_t pace_piece_bytes(uint64_t sync_us) {
    uint64_t due = sync_us * PACE_BYTES_A_US;
    return due > PACE_PIECE_BYTES ? due : PACE_PIECE_BYTES;
}

#endif
