/* jsonpb_write.c: from a message to JSON text. It builds no tree, because a response can be as
 * large as the store. */
#include <inttypes.h>
#include <stdio.h>

#include "actors/etcd/transport/encoding/jsonpb.h"
#include "broker/base/base64.h"
#include "broker/base/utf8.h"

#define NUMBER_BYTES 24u

static void raw_put(jsonpb_writer_t *self, const void *data, size_t size) {
    if (self->data)
        memcpy(self->data + self->size, data, size);
    self->size += size;
}

void jsonpb_put(jsonpb_writer_t *self, const char *json) {
    raw_put(self, json, strlen(json));
}

void jsonpb_put_number(jsonpb_writer_t *self, uint64_t number) {
    char digits[NUMBER_BYTES];
    (void) snprintf(digits, sizeof digits, "%" PRIu64, number);
    jsonpb_put(self, digits);
}

void jsonpb_put_string(jsonpb_writer_t *self, const char *text) {
    const uint8_t *at = (const uint8_t *) text, *end = at + strlen(text);
    jsonpb_put(self, "\"");
    while (at < end) {
        size_t size = utf8_step(at, (size_t) (end - at));
        if (size && *at >= ' ' && *at != '"' && *at != '\\') {
            raw_put(self, at, size);
        } else {
            char escape[NUMBER_BYTES];
            (void) snprintf(escape, sizeof escape, "\\u%04x", size ? *at : 0xfffdu);
            jsonpb_put(self, escape);
        }
        at += size ? size : 1;
    }
    jsonpb_put(self, "\"");
}

static void integer_put(jsonpb_writer_t *self, uint64_t value, bool is_signed) {
    bool negative = is_signed && value > INT64_MAX;
    jsonpb_put(self, negative ? "\"-" : "\"");
    jsonpb_put_number(self, negative ? 0 - value : value);
    jsonpb_put(self, "\"");
}

static void bytes_put(jsonpb_writer_t *self, const ProtobufCBinaryData *bytes) {
    jsonpb_put(self, "\"");
    if (self->data)
        base64_encode((slice_t){bytes->data, bytes->len}, self->data + self->size);
    self->size += base64_size(bytes->len);
    jsonpb_put(self, "\"");
}

static void enum_put(jsonpb_writer_t *self, const ProtobufCEnumDescriptor *type, int number) {
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(type, number);
    assert(value);
    jsonpb_put_string(self, value->name);
}

static void value_put(jsonpb_writer_t *self, const ProtobufCFieldDescriptor *field,
                      const void *value) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        integer_put(self, *(const uint64_t *) value, field->type == PROTOBUF_C_TYPE_INT64);
        break;
    case PROTOBUF_C_TYPE_UINT32: /* only 64-bit numbers are quoted */
        jsonpb_put_number(self, *(const uint32_t *) value);
        break;
    case PROTOBUF_C_TYPE_BOOL:
        jsonpb_put(self, *(const protobuf_c_boolean *) value ? "true" : "false");
        break;
    case PROTOBUF_C_TYPE_ENUM:
        enum_put(self, field->descriptor, *(const int *) value);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        bytes_put(self, value);
        break;
    case PROTOBUF_C_TYPE_STRING:
        jsonpb_put_string(self, *(const char *const *) value);
        break;
    default:
        assert(field->type == PROTOBUF_C_TYPE_MESSAGE);
        jsonpb_put_message(self, *(const ProtobufCMessage *const *) value);
    }
}

static bool value_is_default(const ProtobufCFieldDescriptor *field, const void *value) {
    static const uint8_t zeros[sizeof(uint64_t)];
    if (field->type == PROTOBUF_C_TYPE_BYTES)
        return ((const ProtobufCBinaryData *) value)->len == 0;
    if (field->type == PROTOBUF_C_TYPE_STRING) {
        const char *text = *(const char *const *) value;
        return !text || !text[0];
    }
    return memcmp(value, zeros, jsonpb_value_size(field)) == 0;
}

static bool field_is_set(const ProtobufCFieldDescriptor *field, const void *member,
                         const void *quantifier) {
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return *(const size_t *) quantifier > 0;
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)
        return *(const uint32_t *) quantifier == field->id;
    return !value_is_default(field, member);
}

static void field_begin(jsonpb_writer_t *self, jsonpb_parts_t *parts,
                        const ProtobufCFieldDescriptor *field) {
    jsonpb_put(self, parts->open ? "]" : "");
    jsonpb_put(self, parts->has_fields ? ",\"" : "\"");
    jsonpb_put(self, field->name);
    jsonpb_put(self, "\":");
    parts->has_fields = true;
    parts->open = NULL;
}

static void array_put(jsonpb_writer_t *self, jsonpb_parts_t *parts,
                      const ProtobufCFieldDescriptor *field, const char *items, size_t count) {
    if (parts->open != field)
        field_begin(self, parts, field);
    for (size_t i = 0; i < count; i++) {
        jsonpb_put(self, parts->open ? "," : "[");
        parts->open = field;
        value_put(self, field, items + i * jsonpb_value_size(field));
    }
}

void jsonpb_put_part(jsonpb_writer_t *self, jsonpb_parts_t *parts, const ProtobufCMessage *part) {
    jsonpb_put(self, parts->begun ? "" : "{");
    parts->begun = true;
    if (!part) {
        jsonpb_put(self, parts->open ? "]}" : "}");
        return;
    }
    for (unsigned i = 0; i < part->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &part->descriptor->fields[i];
        const void *member = (const char *) part + field->offset;
        const void *quantifier = (const char *) part + field->quantifier_offset;
        if (!field_is_set(field, member, quantifier))
            continue;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            array_put(self, parts, field, *(const char *const *) member,
                      *(const size_t *) quantifier);
        } else {
            field_begin(self, parts, field);
            value_put(self, field, member);
        }
    }
}

void jsonpb_put_message(jsonpb_writer_t *self, const ProtobufCMessage *message) {
    jsonpb_parts_t parts = {0};
    jsonpb_put_part(self, &parts, message);
    jsonpb_put_part(self, &parts, NULL);
}
