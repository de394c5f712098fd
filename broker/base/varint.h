/* varint.h: the variable-length integers of protobuf, of LevelDB and of our own records.
 *
 *   varint = 7 bits per byte, lowest first, with bit 7 set in every byte but the last
 *
 * C++ includes this header too. */
#ifndef DRAX_BROKER_BASE_VARINT_H
#define DRAX_BROKER_BASE_VARINT_H

#include <stddef.h>
#include <stdint.h>

#define VARINT_BYTES 10u /* that a number takes at most */

/* Returns the number of bytes written. */
static inline size_t varint_write(uint8_t *out, uint64_t value) {
    size_t size = 0;
    for (; value > 0x7f; value >>= 7)
        out[size++] = (uint8_t) (value | 0x80);
    out[size++] = (uint8_t) value;
    return size;
}

/* Takes a number off the front of the `*size` bytes at `*data`, and returns its length in bytes.
 * Returns 0 and changes nothing if the number is cut short or longer than VARINT_BYTES. Bits above
 * the 64th are dropped, as in protobuf and LevelDB. */
static inline size_t varint_read(const uint8_t **data, size_t *size, uint64_t *out) {
    uint64_t value = 0;
    for (size_t i = 0; i < *size && i < VARINT_BYTES; i++) {
        uint8_t byte = (*data)[i];
        value |= (uint64_t) (byte & 0x7f) << (7 * i);
        if (byte & 0x80)
            continue;
        *data += i + 1;
        *size -= i + 1;
        *out = value;
        return i + 1;
    }
    return 0;
}

#endif
