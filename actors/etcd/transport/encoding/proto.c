/* proto.c: checks a message against its descriptor without allocating, and then unpacks it.
 *
 *   message = { tag:varint value }       tag = field number << 3 | wire type
 *   value   = varint | size:varint byte{size} | byte{4} | byte{8}
 *
 * Only unknown fields can have the last two forms. Groups, which proto3 lacks, are refused.
 */
#include "actors/etcd/transport/encoding/proto.h"

#include <inttypes.h>

#include "actors/etcd/transport/bounds.h"
#include "broker/base/utf8.h"
#include "broker/base/varint.h"

typedef struct check {
    size_t fields; /* so far, in all nested messages */
    size_t max_fields;
    problem_t *problem;
} check_t;

static bool malformed(problem_t *problem) {
    return problem_set(problem, GRPC_INVALID_ARGUMENT, "drax: the request is not valid protobuf");
}

static bool bytes_take(slice_t *rest, uint64_t size, slice_t *out) {
    if (size > rest->size)
        return false;
    *out = (slice_t){rest->data, (size_t) size};
    *rest = (slice_t){rest->data + size, rest->size - (size_t) size};
    return true;
}

static bool sized_take(slice_t *rest, slice_t *out) {
    uint64_t size;
    return varint_read(&rest->data, &rest->size, &size) && bytes_take(rest, size, out);
}

static bool unknown_skip(slice_t *rest, uint64_t wire_type) {
    uint64_t number;
    slice_t bytes;
    switch (wire_type) {
    case PROTOBUF_C_WIRE_TYPE_VARINT:
        return varint_read(&rest->data, &rest->size, &number);
    case PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED:
        return sized_take(rest, &bytes);
    case PROTOBUF_C_WIRE_TYPE_32BIT:
        return bytes_take(rest, sizeof(uint32_t), &bytes);
    case PROTOBUF_C_WIRE_TYPE_64BIT:
        return bytes_take(rest, sizeof(uint64_t), &bytes);
    default:
        return false;
    }
}

static bool field_count(check_t *self) {
    return ++self->fields <= self->max_fields ||
           problem_too_many_fields(self->problem, self->max_fields);
}

static bool number_check(check_t *self, const ProtobufCFieldDescriptor *field, slice_t *rest) {
    uint64_t value;
    if (!varint_read(&rest->data, &rest->size, &value))
        return malformed(self->problem);
    if (field->type == PROTOBUF_C_TYPE_ENUM &&
        (value > INT_MAX || !protobuf_c_enum_descriptor_get_value(field->descriptor, (int) value)))
        return problem_set(self->problem, GRPC_INVALID_ARGUMENT,
                           "drax: %" PRId64 " is not a known value of the field %s",
                           (int64_t) value, field->name);
    return true;
}

static bool packed_check(check_t *self, const ProtobufCFieldDescriptor *field, slice_t numbers) {
    while (numbers.size)
        if (!field_count(self) || !number_check(self, field, &numbers))
            return false;
    return true;
}

/* protobuf-c makes a C string of it, which a NUL would cut short. */
static bool string_check(check_t *self, const ProtobufCFieldDescriptor *field, slice_t text) {
    if (!memchr(text.data, '\0', text.size) && utf8_valid(text.data, text.size))
        return true;
    return problem_set(self->problem, GRPC_INVALID_ARGUMENT,
                       "drax: the field %s must be UTF-8 without NUL", field->name);
}

static bool message_check(check_t *self, const ProtobufCMessageDescriptor *type, slice_t rest,
                          unsigned depth);

/* `field` is NULL if it is unknown. */
static bool value_check(check_t *self, const ProtobufCFieldDescriptor *field, uint64_t wire_type,
                        slice_t *rest, unsigned depth) {
    if (!field)
        return unknown_skip(rest, wire_type) || malformed(self->problem);
    bool number = field->type != PROTOBUF_C_TYPE_MESSAGE && field->type != PROTOBUF_C_TYPE_BYTES &&
                  field->type != PROTOBUF_C_TYPE_STRING;
    if (number && wire_type == PROTOBUF_C_WIRE_TYPE_VARINT)
        return number_check(self, field, rest);
    slice_t content;
    if (wire_type != PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED || !sized_take(rest, &content) ||
        (number && field->label != PROTOBUF_C_LABEL_REPEATED))
        return malformed(self->problem);
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return message_check(self, field->descriptor, content, depth + 1);
    if (field->type == PROTOBUF_C_TYPE_STRING)
        return string_check(self, field, content);
    return !number || packed_check(self, field, content);
}

static bool message_check(check_t *self, const ProtobufCMessageDescriptor *type, slice_t rest,
                          unsigned depth) {
    if (depth > BOUND_DEPTH)
        return problem_too_deep(self->problem);
    while (rest.size) {
        uint64_t tag;
        if (!varint_read(&rest.data, &rest.size, &tag) || tag > UINT32_MAX || tag >> 3 == 0)
            return malformed(self->problem);
        unsigned number = (unsigned) (tag >> 3);
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(type, number);
        if (!field_count(self) || !value_check(self, field, tag & 7, &rest, depth))
            return false;
    }
    return true;
}

static void *memory_take(void *arena, size_t size) {
    return arena_alloc(arena, size);
}

static void memory_keep(void *arena, void *memory) {
    (void) arena;
    (void) memory;
}

ProtobufCMessage *proto_decode(const ProtobufCMessageDescriptor *type, slice_t bytes,
                               size_t max_fields, arena_t *arena, problem_t *problem) {
    check_t check = {.max_fields = max_fields, .problem = problem};
    if (!message_check(&check, type, bytes, 1))
        return NULL;
    ProtobufCAllocator allocator = {memory_take, memory_keep, arena};
    ProtobufCMessage *message = protobuf_c_message_unpack(type, &allocator, bytes.size, bytes.data);
    if (!message)
        malformed(problem);
    return message;
}
