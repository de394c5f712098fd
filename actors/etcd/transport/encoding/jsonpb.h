/* jsonpb.h: the JSON form of any message of etcd.proto, derived from its descriptor.
 *
 * Bytes are base64, 64-bit numbers are strings, enum values are names, and fields with default
 * values are omitted. A request may also use bare numbers, null, and field names in camelCase. As
 * in etcd, members with other names are ignored.
 */
#ifndef DRAX_ACTORS_ETCD_JSONPB_H
#define DRAX_ACTORS_ETCD_JSONPB_H

#include "actors/etcd/transport/encoding/arena.h"
#include "actors/etcd/transport/problem.h"
#include "broker/pack/payload.h"

/* ---- reading (jsonpb_read.c) ---- */

/* The search for the end of an object that arrives in parts. It starts as all zeros. */
typedef struct jsonpb_scan {
    size_t size; /* bytes seen, including the white space before the object */
    size_t depth, fields;
    bool begun, in_string, escaped;
} jsonpb_scan_t;

/* Continues the search in `text`, which starts with the bytes that were seen before. Returns false
 * and sets `problem` if the text is not an object, or exceeds BOUND_DEPTH or `max_fields`. */
bool jsonpb_scan(jsonpb_scan_t *self, slice_t text, size_t max_fields, problem_t *problem);

/* Whether the object has ended, after `size` bytes. */
static inline bool jsonpb_scan_done(const jsonpb_scan_t *self) {
    return self->begun && self->depth == 0;
}

/* Like proto_decode. `text` must have passed jsonpb_scan. While it runs, this takes up to three
 * times the size of the text in memory. */
ProtobufCMessage *jsonpb_decode(const ProtobufCMessageDescriptor *type, slice_t text,
                                arena_t *arena, problem_t *problem);

/* ---- writing (jsonpb_write.c) ---- */

/* If `data` is NULL, the functions below only count. So write everything twice: first to learn the
 * size, and then into memory of that size. */
typedef struct jsonpb_writer {
    uint8_t *data;
    size_t size;
} jsonpb_writer_t;

void jsonpb_put(jsonpb_writer_t *self, const char *json);
void jsonpb_put_number(jsonpb_writer_t *self, uint64_t number);
/* Quotes and escapes `text`, and replaces bytes that are not valid UTF-8. */
void jsonpb_put_string(jsonpb_writer_t *self, const char *text);
void jsonpb_put_message(jsonpb_writer_t *self, const ProtobufCMessage *message);

/* An object that is written in parts. It starts as all zeros. */
typedef struct jsonpb_parts {
    bool begun, has_fields;
    const ProtobufCFieldDescriptor *open; /* the repeated field that was written last */
} jsonpb_parts_t;

/* Adds the fields of `part` to the object, or ends the object if `part` is NULL. */
void jsonpb_put_part(jsonpb_writer_t *self, jsonpb_parts_t *parts, const ProtobufCMessage *part);

/* The size of one value of a field in a message's struct. */
static inline size_t jsonpb_value_size(const ProtobufCFieldDescriptor *field) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_BOOL:
    case PROTOBUF_C_TYPE_ENUM:
        return sizeof(int);
    case PROTOBUF_C_TYPE_UINT32:
        return sizeof(uint32_t);
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        return sizeof(uint64_t);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    default:
        assert(field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_MESSAGE);
        return sizeof(void *);
    }
}

#endif
