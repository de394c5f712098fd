/* version.h: the layout of the history's index by key. All numbers are big-endian.
 *
 *   "v" name revision:u64 ordinal:u32 -> user | ""     a version: the pair that a change replaced
 *   "i" revision:u64 id:u64 key -> [ordinal:u32]       a key of a bulk deletion, and its version
 *   "f" revision:u64 id:u64 -> keys:u8 size:u32 start end     a deletion that is not kept whole
 *   name = (byte except 0 | 0 255)* 0 0                a data key; it sorts as the key does
 *
 * A version has the record of the data key as it was (record.h), or is empty if that was not kept.
 * Its ordinal is the position of the change in its revision, from 1. For a bulk deletion it is 0,
 * unless the pair is from that same revision. So the versions of a key are in the order of time.
 *
 * `id` is the number of the deletion in its revision. An "f" record has the span of stored keys
 * that the deletion has touched, and `keys` is 1 if only their values were dropped.
 *
 * Like the history's records (history.h), these differ between nodes and are not in the digest.
 */
#ifndef DRAX_STORE_RECORD_VERSION_H
#define DRAX_STORE_RECORD_VERSION_H

#include "store/record/record.h"

#define PREFIX_HOLE 'f'
#define PREFIX_DELETED 'i'
#define PREFIX_VERSION 'v'

/* A place in the history. */
typedef struct moment {
    uint64_t revision;
    uint32_t ordinal;
} moment_t;

/* A stored key of one of these kinds. */
typedef struct index_key {
    size_t size;
    uint8_t bytes[2 * RECORD_KEY_BYTES + 16];
} index_key_t;

static inline slice_t index_key(const index_key_t *self) {
    return (slice_t) {self->bytes, self->size};
}

void version_key(index_key_t *out, slice_t key, moment_t ended);
/* Turns a bound of the stored data keys ("k" key, or "l" for the end) into one of versions. */
void version_bound(index_key_t *out, slice_t bound);
/* Gives the stored key ("k" key) of the version's data key. DRAX_ECORRUPT. */
int version_key_parse(slice_t key, record_key_t *pair_key, moment_t *ended);

/* `prefix` is PREFIX_DELETED, or PREFIX_HOLE with an empty `key`. */
void deletion_key(index_key_t *out, uint8_t prefix, uint64_t revision, uint64_t id, slice_t key);
int deletion_key_parse(slice_t stored, uint64_t *revision, slice_t *key); /* DRAX_ECORRUPT */

/* Gives the version that an "i" record names. DRAX_ENOTFOUND: none. DRAX_ECORRUPT. */
int deleted_version_key(index_key_t *out, slice_t key, slice_t value);

typedef struct hole {
    bool has_keys;
    slice_t start, end;
} hole_t;

void hole_write(const hole_t *self, buffer_t *out);
int hole_parse(slice_t value, hole_t *out); /* DRAX_ECORRUPT; the slices borrow */

#endif
