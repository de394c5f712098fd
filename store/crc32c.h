/* crc32c.h: CRC-32C, the checksum in the logs of LevelDB and etcd. */
#ifndef DRAX_STORE_CRC32C_H
#define DRAX_STORE_CRC32C_H

#include <stdint.h>

#include "broker/base/slice.h"

#define CRC_POLYNOMIAL 0x82f63b78U /* lowest bit first */

static inline void crc_prepare(uint32_t table[256]) {
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t crc = i;
        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? CRC_POLYNOMIAL : 0);
        table[i] = crc;
    }
}

/* `before` is the checksum of all earlier bytes, or 0. */
static inline uint32_t crc_extend(const uint32_t table[256], uint32_t before, slice_t bytes) {
    uint32_t crc = ~before;
    for (size_t i = 0; i < bytes.size; i++)
        crc = table[(crc ^ bytes.data[i]) & 0xff] ^ crc >> 8;
    return ~crc;
}

#endif
