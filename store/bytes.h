/* bytes.h: numbers as bytes, and prefixes of byte strings.
 *
 *   be32, be64 = 4 or 8 bytes, highest first, so that they sort as the numbers do
 *   varint     = see broker/base/varint.h
 */
#ifndef DRAX_STORE_BYTES_H
#define DRAX_STORE_BYTES_H

#include "broker/base/varint.h"
#include "broker/error.h"
#include "broker/pack/pack.h"

static inline void be64_write(uint8_t *out, uint64_t value) {
    for (int i = 0; i < 8; i++)
        out[i] = (uint8_t) (value >> (56 - 8 * i));
}

static inline uint64_t be64_read(const uint8_t *bytes) {
    uint64_t value = 0;
    for (int i = 0; i < 8; i++)
        value = value << 8 | bytes[i];
    return value;
}

static inline void be32_write(uint8_t *out, uint32_t value) {
    for (int i = 0; i < 4; i++)
        out[i] = (uint8_t) (value >> (24 - 8 * i));
}

static inline uint32_t be32_read(const uint8_t *bytes) {
    return (uint32_t) bytes[0] << 24 | (uint32_t) bytes[1] << 16 | (uint32_t) bytes[2] << 8 |
           bytes[3];
}

/* Numbers of `size` bytes, lowest first. */
static inline uint64_t le_read(const uint8_t *bytes, size_t size) {
    uint64_t value = 0;
    while (size--)
        value = value << 8 | bytes[size];
    return value;
}

static inline void le_write(uint8_t *out, size_t size, uint64_t value) {
    for (size_t i = 0; i < size; i++)
        out[i] = (uint8_t) (value >> (8 * i));
}

/* Takes `size` bytes from the front of `rest`. DRAX_ECORRUPT. */
static inline int slice_take(slice_t *rest, uint64_t size, slice_t *out) {
    if (size > rest->size)
        return DRAX_ECORRUPT;
    *out = (slice_t){rest->data, size};
    if (size) /* there may be no bytes at all */
        *rest = (slice_t){rest->data + size, rest->size - size};
    return 0;
}

/* Takes a number from the front of `rest`. DRAX_ECORRUPT. */
static inline int varint_take(slice_t *rest, uint64_t *out) {
    slice_t after = *rest;
    uint64_t value;
    size_t size = varint_read(&after.data, &after.size, &value);
    if (size == 0 || (size == VARINT_BYTES && rest->data[size - 1] > 1)) /* more than 64 bits */
        return DRAX_ECORRUPT;
    *rest = after;
    *out = value;
    return 0;
}

static inline slice_t slice_of_buffer(const buffer_t *buffer) {
    return (slice_t){buffer->data, buffer->size};
}

static inline bool slice_starts_with(slice_t bytes, slice_t prefix) {
    return bytes.size >= prefix.size && memcmp(bytes.data, prefix.data, prefix.size) == 0;
}

/* The first key after all keys with this prefix. It is written to `out`, which has room for the
 * prefix and may be the prefix itself. It is empty if there is no such key. */
static inline slice_t prefix_end(slice_t prefix, uint8_t *out) {
    while (prefix.size && prefix.data[prefix.size - 1] == UINT8_MAX)
        prefix.size--;
    if (prefix.size) {
        memmove(out, prefix.data, prefix.size);
        out[prefix.size - 1]++;
    }
    return (slice_t){out, prefix.size};
}

#endif
