/* snapshot.h: what the sending and the receiving side of a snapshot share (grammar in
 * snapshot.c). The public functions are in state.h.
 */
#ifndef DRAX_STORE_STATE_SNAPSHOT_H
#define DRAX_STORE_STATE_SNAPSHOT_H

#include "store/record/record.h"

#define CHUNK_HEAD_BYTES 25u /* checksum, number, applied, last */

/* Of a chunk of at least CHUNK_HEAD_BYTES. */
uint64_t chunk_checksum(slice_t chunk);

/* Making a chunk: chunk_begin empties the buffer. A pair's value is given in two parts. chunk_end
 * fails with DRAX_ENOMEM if any of these has. */
void chunk_begin(buffer_t *out, uint64_t number, uint64_t applied);
void chunk_pair_add(buffer_t *out, slice_t key, slice_t value, slice_t value_rest);
int chunk_end(buffer_t *out, bool last);

#endif
