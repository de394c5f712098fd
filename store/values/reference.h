/* reference.h: the record that stands in LevelDB for a value in the value log.
 *
 *   reference = "DRAXLARG" (2^64 - 1):u64 segment:u32 offset:u32 size:u32 checksum:u64
 *               start_checksum:u64 head
 *
 * Numbers are big-endian. `checksum` is the XXH3-64 of the value, and `start_checksum` that of its
 * first REFERENCE_START_BYTES. `head` repeats its first REFERENCE_HEAD_BYTES, so a reader that
 * needs no more than these never touches the value log. A shorter value counts whole for both.
 *
 * The store never holds an ordinary value that begins with the first 16 bytes of a reference.
 */
#ifndef DRAX_STORE_VALUES_REFERENCE_H
#define DRAX_STORE_VALUES_REFERENCE_H

#include "broker/pack/pack.h"

#define REFERENCE_MARK_BYTES 16U
#define REFERENCE_HEAD_BYTES 64U
#define REFERENCE_START_BYTES 4096U
#define REFERENCE_FIXED_BYTES (REFERENCE_MARK_BYTES + 28U)
#define REFERENCE_BYTES (REFERENCE_FIXED_BYTES + REFERENCE_HEAD_BYTES) /* at most */

typedef struct reference {
    uint32_t segment, offset, size;
    uint64_t checksum, start_checksum;
    slice_t head;
} reference_t;

/* Whether a record begins like a reference, of this release or of an earlier one (old_file.h). */
bool reference_marked(slice_t record);
/* Returns false if the record is no reference to the value log. `head` borrows from it. */
bool reference_parse(slice_t record, reference_t *out);
slice_t reference_write(const reference_t *self, uint8_t out[REFERENCE_BYTES]);

/* Describes a value, except for its place. `head` borrows from it. */
reference_t reference_of(slice_t value);
/* Whether `bytes` is the value, or else its first REFERENCE_START_BYTES. */
bool reference_matches(const reference_t *self, slice_t bytes);

#endif
