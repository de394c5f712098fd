/* protobuf.h: the part of protobuf's wire format that is needed to read and write etcd's
 * snapshot files.
 *
 * Unknown fields are skipped, so that every release of etcd can be read. Reading allocates nothing,
 * and its results borrow from the message.
 */
#ifndef DRAX_BASE_PROTOBUF_H
#define DRAX_BASE_PROTOBUF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/base/slice.h"

/* A message that is being built. It begins zeroed, and its owner frees `data`. */
typedef struct protobuf {
    uint8_t *data;
    size_t size, capacity;
    bool failed; /* out of memory */
} protobuf_t;

void protobuf_append(protobuf_t *self, const void *data, size_t size);
void protobuf_number_add(protobuf_t *self, unsigned field, uint64_t number);
void protobuf_bytes_add(protobuf_t *self, unsigned field, const void *data, size_t size);

/* Whether it consists of well-formed fields. Those of bytes are not looked into. */
bool protobuf_valid(slice_t message);
/* A field that is absent, or that follows malformed bytes, is 0 or empty. */
uint64_t protobuf_number(slice_t message, unsigned field);
slice_t protobuf_bytes(slice_t message, unsigned field);
/* Takes the next element of a repeated field of messages off `rest`. False if none is left. */
bool protobuf_next(slice_t *rest, unsigned field, slice_t *out);
/* The same for a repeated field of numbers that is not packed. */
bool protobuf_number_next(slice_t *rest, unsigned field, uint64_t *out);

#endif
