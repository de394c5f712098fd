/* layout.c: expands kinds.h into each kind's name and layout, and frees a message by its layout. */
#include "broker/message/layout.h"

#include <stdlib.h>
#include <string.h>

const char *message_kind_name(message_kind_t kind) {
    static const char *const names[MESSAGE_KIND_END] = {
        [MESSAGE_NONE] = "NONE",
#define MESSAGE_ROW(number, id, ...) [number] = #id,
#define MESSAGE_SAME MESSAGE_ROW
#define MESSAGE_BARE MESSAGE_ROW
#include "broker/message/kinds.h"
    };
    const char *name = (unsigned) kind < MESSAGE_KIND_END ? names[kind] : NULL;
    return name ? name : "UNKNOWN";
}

#define MESSAGE_FIELD(declaration, ...) __VA_ARGS__
#define LAYOUT_RETURN(bytes, ...)                                                                  \
    static const message_field_t fields[] = {__VA_ARGS__};                                         \
    static const message_layout_t layout = {bytes, sizeof fields / sizeof *fields, fields};        \
    return &layout
#define MESSAGE_ROW(number, id, body, ...)                                                         \
    case number: {                                                                                 \
        typedef message_##body##_t body_t;                                                         \
        LAYOUT_RETURN(sizeof(body_t), __VA_ARGS__);                                                \
    }
#define MESSAGE_BARE(number, id, field)                                                            \
    case number: {                                                                                 \
        LAYOUT_RETURN(0, field);                                                                   \
    }
#define MESSAGE_SAME(number, id, other)                                                            \
    case number:                                                                                   \
        return message_layout(MESSAGE_##other);

const message_layout_t *message_layout(message_kind_t kind) {
    switch (kind) { /* two rows with one number do not compile */
#include "broker/message/kinds.h"
    default:
        return NULL;
    }
}

uint64_t message_first_index(const message_t *self, const message_field_t *field) {
    if (!field->first.fixed)
        return 0;
    const uint64_t *base = message_at(self, field->first.offset);
    return *base + field->first.added;
}

size_t message_bytes(message_kind_t kind) {
    const message_layout_t *layout = message_layout(kind);
    return layout ? offsetof(message_t, stamp) + layout->bytes : sizeof(message_t);
}

bool message_has_stamp(message_kind_t kind) {
    const message_layout_t *layout = message_layout(kind);
    return layout && layout->fields[0].begins_stamp;
}

static void field_free(const message_field_t *field, void *value) {
    if (field->encoding == ENCODE_PAYLOAD)
        payload_unref(value);
    else if (field->encoding == ENCODE_ENTRIES)
        entries_clear(value);
    else if (field->encoding == ENCODE_TERM_RUNS)
        free(*(term_run_t **) value);
    else if (field->encoding == ENCODE_CONFIGS)
        free(*(config_t **) value);
}

void message_clear(message_t *self) {
    const message_layout_t *layout = message_layout(self->kind);
    free(self->config);
    for (size_t i = 0; layout && i < layout->count; i++)
        field_free(&layout->fields[i], message_at(self, layout->fields[i].offset));
    memset(self, 0, message_bytes(self->kind));
}
