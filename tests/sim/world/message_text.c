/* message_text.c: see the header. */
#include "tests/sim/world/message_text.h"

#include <stdio.h>

#include "broker/message/layout.h"

#define U(number) ((unsigned long long) (number))

/* Shows numbers, flags and the indexes of entries, unless they are 0. */
static int field_text(const message_field_t *field, const void *value, char *out, size_t size) {
    if (field->encoding == ENCODE_U64 && *(const uint64_t *) value)
        return snprintf(out, size, " %s=%llu", field->name, U(*(const uint64_t *) value));
    if ((field->encoding == ENCODE_ENUM || field->encoding == ENCODE_CODE) && *(const int *) value)
        return snprintf(out, size, " %s=%d", field->name, *(const int *) value);
    if (field->encoding == ENCODE_BOOL && *(const bool *) value)
        return snprintf(out, size, " %s", field->name);
    const entries_t *entries = field->encoding == ENCODE_ENTRIES ? value : NULL;
    if (entries && entries->count)
        return snprintf(out, size, " %s=%llu..%llu", field->name, U(entries->items[0].index),
                        U(entries->items[entries->count - 1].index));
    return 0;
}

void message_text(const message_t *message, char *out, size_t size) {
    const message_layout_t *layout = message_layout(message->kind);
    size_t used = (size_t) snprintf(out, size, "%s", message_kind_name(message->kind));
    if (message_is_peer(message->kind))
        used += (size_t) snprintf(out + used, size - used, " from=%llu to=%llu term=%llu",
                                  U(message->from), U(message->to), U(message->term));
    for (size_t i = 0; layout && i < layout->count && used < size; i++) {
        const void *value = message_at(message, layout->fields[i].offset);
        used += (size_t) field_text(&layout->fields[i], value, out + used, size - used);
    }
}
