/* grpc.h: gRPC's status codes and the framing of its messages, for drax-etcd and drax-cli.
 *
 *   frame = compressed:u8 size:u32 byte{size}        the size is big-endian
 */
#ifndef DRAX_BROKER_BASE_GRPC_H
#define DRAX_BROKER_BASE_GRPC_H

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GRPC_CONTENT_TYPE "application/grpc"
#define GRPC_PREFIX_BYTES 5u

typedef enum {
    GRPC_OK = 0,
    GRPC_CANCELLED = 1,
    GRPC_UNKNOWN = 2,
    GRPC_INVALID_ARGUMENT = 3,
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_NOT_FOUND = 5,
    GRPC_ALREADY_EXISTS = 6,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_FAILED_PRECONDITION = 9,
    GRPC_ABORTED = 10,
    GRPC_OUT_OF_RANGE = 11,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
    GRPC_DATA_LOSS = 15,
    GRPC_UNAUTHENTICATED = 16,
    GRPC_CODE_END
} grpc_code_t;

/* Writes the prefix of an uncompressed message of `size` bytes. */
static inline void grpc_prefix_write(uint8_t prefix[GRPC_PREFIX_BYTES], size_t size) {
    assert(size <= UINT32_MAX);
    prefix[0] = 0;
    for (unsigned i = 1; i < GRPC_PREFIX_BYTES; i++)
        prefix[i] = (uint8_t) (size >> 8 * (GRPC_PREFIX_BYTES - 1 - i));
}

static inline bool grpc_prefix_compressed(const uint8_t prefix[GRPC_PREFIX_BYTES]) {
    return prefix[0] != 0;
}

/* The size of the message that follows the prefix. */
static inline size_t grpc_prefix_size(const uint8_t prefix[GRPC_PREFIX_BYTES]) {
    size_t size = 0;
    for (unsigned i = 1; i < GRPC_PREFIX_BYTES; i++)
        size = size << 8 | prefix[i];
    return size;
}

#endif
