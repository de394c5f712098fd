/* protobuf.c: see protobuf.h. */
#include "broker/base/protobuf.h"

#include <string.h>

#include "broker/base/array.h"
#include "broker/base/varint.h"

#define TYPE_BITS 3u
#define TYPE_MASK 7u

enum { TYPE_VARINT = 0, TYPE_FIXED64 = 1, TYPE_BYTES = 2, TYPE_FIXED32 = 5 };

typedef struct field {
    uint64_t tag, number;
    slice_t bytes;
} field_t;

/* ---- writing ---- */

void protobuf_append(protobuf_t *self, const void *data, size_t size) {
    self->failed = self->failed || !ARRAY_RESERVE(self->data, self->capacity, self->size + size);
    if (self->failed || size == 0)
        return;
    memcpy(self->data + self->size, data, size);
    self->size += size;
}

static void varint_add(protobuf_t *self, uint64_t number) {
    uint8_t bytes[VARINT_BYTES];
    protobuf_append(self, bytes, varint_write(bytes, number));
}

void protobuf_number_add(protobuf_t *self, unsigned field, uint64_t number) {
    varint_add(self, field << TYPE_BITS | TYPE_VARINT);
    varint_add(self, number);
}

void protobuf_bytes_add(protobuf_t *self, unsigned field, const void *data, size_t size) {
    varint_add(self, field << TYPE_BITS | TYPE_BYTES);
    varint_add(self, size);
    protobuf_append(self, data, size);
}

/* ---- reading ---- */

static bool bytes_take(slice_t *rest, uint64_t size, slice_t *out) {
    if (size > rest->size)
        return false;
    *out = (slice_t){rest->data, (size_t) size};
    *rest = (slice_t){rest->data + size, rest->size - (size_t) size};
    return true;
}

static bool field_take(slice_t *rest, field_t *out) {
    if (!varint_read(&rest->data, &rest->size, &out->tag))
        return false;
    switch (out->tag & TYPE_MASK) {
    case TYPE_VARINT:
        return varint_read(&rest->data, &rest->size, &out->number);
    case TYPE_BYTES:
        return varint_read(&rest->data, &rest->size, &out->number) &&
               bytes_take(rest, out->number, &out->bytes);
    case TYPE_FIXED64:
        return bytes_take(rest, sizeof(uint64_t), &out->bytes);
    case TYPE_FIXED32:
        return bytes_take(rest, sizeof(uint32_t), &out->bytes);
    default:
        return false;
    }
}

static bool field_find(slice_t *rest, unsigned field, unsigned type, field_t *out) {
    while (field_take(rest, out))
        if (out->tag == (field << TYPE_BITS | type))
            return true;
    return false;
}

bool protobuf_valid(slice_t message) {
    for (field_t field; message.size;)
        if (!field_take(&message, &field))
            return false;
    return true;
}

uint64_t protobuf_number(slice_t message, unsigned field) {
    field_t found = {0};
    return field_find(&message, field, TYPE_VARINT, &found) ? found.number : 0;
}

bool protobuf_number_next(slice_t *rest, unsigned field, uint64_t *out) {
    field_t found = {0};
    bool present = field_find(rest, field, TYPE_VARINT, &found);
    *out = present ? found.number : 0;
    return present;
}

bool protobuf_next(slice_t *rest, unsigned field, slice_t *out) {
    field_t found = {0};
    bool present = field_find(rest, field, TYPE_BYTES, &found);
    *out = present ? found.bytes : (slice_t){(const uint8_t *) "", 0};
    return present;
}

slice_t protobuf_bytes(slice_t message, unsigned field) {
    slice_t bytes;
    (void) protobuf_next(&message, field, &bytes);
    return bytes;
}
