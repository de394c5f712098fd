/* jsonpb_read.c: from JSON text to a message. jansson parses the text, after jsonpb_scan has made
 * sure that its tree will be small. */
#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "actors/etcd/transport/bounds.h"
#include "actors/etcd/transport/encoding/jsonpb.h"
#include "broker/base/base64.h"

#define NAME_BYTES 64u
#define EXACT_REAL_MAX 9007199254740992.0 /* 2^53 */

/* ---- finding the end of an object ---- */

static bool structure_scan(jsonpb_scan_t *self, uint8_t byte, problem_t *problem) {
    if (byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n')
        return true;
    if (!self->begun && byte != '{')
        return problem_set(problem, GRPC_INVALID_ARGUMENT, "drax: a request must be a JSON object");
    self->begun = true;
    self->in_string = byte == '"';
    bool opens = byte == '{' || byte == '[';
    if (byte == '}' || byte == ']')
        self->depth--;
    if (opens && ++self->depth > BOUND_DEPTH)
        return problem_too_deep(problem);
    self->fields += opens || byte == ',';
    return true;
}

bool jsonpb_scan(jsonpb_scan_t *self, slice_t text, size_t max_fields, problem_t *problem) {
    while (self->size < text.size && !jsonpb_scan_done(self)) {
        uint8_t byte = text.data[self->size++];
        if (self->in_string) {
            self->in_string = self->escaped || byte != '"';
            self->escaped = !self->escaped && byte == '\\';
        } else if (!structure_scan(self, byte, problem)) {
            return false;
        } else if (self->fields > max_fields) {
            return problem_too_many_fields(problem, max_fields);
        }
    }
    return true;
}

/* ---- values ---- */

typedef struct json_reader {
    arena_t *arena;
    problem_t *problem;
} json_reader_t;

static bool field_refuse(json_reader_t *self, const ProtobufCFieldDescriptor *field,
                         const char *what) {
    return problem_set(self->problem, GRPC_INVALID_ARGUMENT, "drax: the field %s must be %s",
                       field->name, what);
}

static void *reader_alloc(json_reader_t *self, size_t size) {
    void *memory = arena_alloc(self->arena, size);
    if (!memory)
        problem_no_memory(self->problem);
    return memory;
}

static bool decimal_read(const char *text, bool is_signed, uint64_t *out) {
    char *end;
    if (!isdigit((unsigned char) text[is_signed && text[0] == '-']))
        return false;
    errno = 0;
    *out = is_signed ? (uint64_t) strtoll(text, &end, 10) : strtoull(text, &end, 10);
    return errno == 0 && *end == '\0';
}

static bool integer_read(const json_t *value, bool is_signed, uint64_t *out) {
    if (json_is_string(value))
        return decimal_read(json_string_value(value), is_signed, out);
    int64_t number = json_integer_value(value);
    if (!json_is_integer(value)) {
        double real = json_real_value(value);
        if (!json_is_real(value) || real >= EXACT_REAL_MAX || real <= -EXACT_REAL_MAX)
            return false;
        number = (int64_t) real;
        if ((double) number != real)
            return false;
    }
    *out = (uint64_t) number;
    return is_signed || number >= 0;
}

static bool enum_read(const json_t *value, const ProtobufCEnumDescriptor *type, int *out) {
    const ProtobufCEnumValue *known = NULL;
    uint64_t number;
    if (integer_read(value, false, &number) && number <= INT_MAX)
        known = protobuf_c_enum_descriptor_get_value(type, (int) number);
    else if (json_is_string(value))
        known = protobuf_c_enum_descriptor_get_value_by_name(type, json_string_value(value));
    if (known)
        *out = known->value;
    return known != NULL;
}

static bool bytes_read(json_reader_t *self, const ProtobufCFieldDescriptor *field,
                       const json_t *value, ProtobufCBinaryData *out) {
    slice_t text = {(const uint8_t *) json_string_value(value), json_string_length(value)};
    out->data = reader_alloc(self, text.size * 3 / 4);
    if (!out->data)
        return false;
    return (json_is_string(value) && base64_decode(text, out->data, &out->len)) ||
           field_refuse(self, field, "a string in base64");
}

/* jansson has refused a string that has a NUL or is not UTF-8. */
static bool string_read(json_reader_t *self, const ProtobufCFieldDescriptor *field,
                        const json_t *value, char **out) {
    if (!json_is_string(value))
        return field_refuse(self, field, "a string");
    size_t size = json_string_length(value) + 1;
    *out = reader_alloc(self, size);
    if (*out)
        memcpy(*out, json_string_value(value), size);
    return *out != NULL;
}

static ProtobufCMessage *message_read(json_reader_t *self, const ProtobufCMessageDescriptor *type,
                                      const json_t *object);

static bool value_read(json_reader_t *self, const ProtobufCFieldDescriptor *field,
                       const json_t *value, void *out) {
    switch (field->type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        return integer_read(value, field->type == PROTOBUF_C_TYPE_INT64, out) ||
               field_refuse(self, field, "a 64-bit integer");
    case PROTOBUF_C_TYPE_BOOL:
        *(protobuf_c_boolean *) out = json_is_true(value);
        return json_is_boolean(value) || field_refuse(self, field, "true or false");
    case PROTOBUF_C_TYPE_ENUM:
        return enum_read(value, field->descriptor, out) ||
               field_refuse(self, field, "the name or number of a known value");
    case PROTOBUF_C_TYPE_BYTES:
        return bytes_read(self, field, value, out);
    case PROTOBUF_C_TYPE_STRING:
        return string_read(self, field, value, out);
    default:
        assert(field->type == PROTOBUF_C_TYPE_MESSAGE);
        if (!json_is_object(value))
            return field_refuse(self, field, "an object");
        *(ProtobufCMessage **) out = message_read(self, field->descriptor, value);
        return *(ProtobufCMessage **) out != NULL;
    }
}

/* ---- messages ---- */

static bool array_read(json_reader_t *self, const ProtobufCFieldDescriptor *field,
                       const json_t *array, void **items, size_t *count) {
    if (!json_is_array(array))
        return field_refuse(self, field, "an array");
    size_t item_size = jsonpb_value_size(field);
    *count = json_array_size(array);
    *items = reader_alloc(self, *count * item_size);
    for (size_t i = 0; *items && i < *count; i++)
        if (!value_read(self, field, json_array_get(array, i), (char *) *items + i * item_size))
            return false;
    return *items != NULL;
}

static bool field_read(json_reader_t *self, const ProtobufCFieldDescriptor *field,
                       const json_t *value, ProtobufCMessage *message) {
    void *member = (char *) message + field->offset;
    void *quantifier = (char *) message + field->quantifier_offset;
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return array_read(self, field, value, member, quantifier);
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        uint32_t *chosen = quantifier;
        if (*chosen)
            return problem_set(
                self->problem, GRPC_INVALID_ARGUMENT,
                "drax: the fields %s and %s exclude each other",
                protobuf_c_message_descriptor_get_field(message->descriptor, *chosen)->name,
                field->name);
        *chosen = field->id;
    }
    return value_read(self, field, value, member);
}

/* Looks a field up by its name in etcd.proto, and then by that name in camelCase. */
static const json_t *member_find(const json_t *object, const char *name) {
    const json_t *value = json_object_get(object, name);
    if (value)
        return value;
    char camel[NAME_BYTES];
    size_t size = 0;
    assert(strlen(name) < sizeof camel);
    for (; *name; name++)
        camel[size++] = (char) (*name == '_' ? toupper((unsigned char) *++name) : *name);
    camel[size] = '\0';
    return json_object_get(object, camel);
}

static ProtobufCMessage *message_read(json_reader_t *self, const ProtobufCMessageDescriptor *type,
                                      const json_t *object) {
    ProtobufCMessage *message = reader_alloc(self, type->sizeof_message);
    if (!message)
        return NULL;
    protobuf_c_message_init(type, message);
    for (unsigned i = 0; i < type->n_fields; i++) {
        const json_t *value = member_find(object, type->fields[i].name);
        if (value && !json_is_null(value) && !field_read(self, &type->fields[i], value, message))
            return NULL;
    }
    return message;
}

ProtobufCMessage *jsonpb_decode(const ProtobufCMessageDescriptor *type, slice_t text,
                                arena_t *arena, problem_t *problem) {
    json_error_t error;
    json_t *object = json_loadb((const char *) text.data, text.size, 0, &error);
    if (!object && !error.text[0]) { /* jansson sets no text when it runs out of memory */
        problem_no_memory(problem);
        return NULL;
    }
    if (!object) {
        problem_set(problem, GRPC_INVALID_ARGUMENT, "drax: the request is not valid JSON: %s",
                    error.text);
        return NULL;
    }
    ProtobufCMessage *message = message_read(&(json_reader_t){arena, problem}, type, object);
    json_decref(object);
    return message;
}
