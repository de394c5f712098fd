/* sender.c: see sender.h. */
#include "broker/message/sender.h"

#include <assert.h>
#include <string.h>

#define MARK 0xc1u
#define HEAD_BYTES 2u

void sender_write(buffer_t *out, const sender_t *self) {
    assert(self->kind <= SENDER_USER);
    const uint8_t head[HEAD_BYTES] = {MARK, (uint8_t) self->kind};
    if (self->kind != SENDER_ANYBODY)
        buffer_append(out, head, sizeof head);
    if (self->kind == SENDER_USER)
        buffer_append(out, self->key.bytes, CURVE_KEY_BYTES);
}

sender_t sender_take(slice_t *bytes) {
    sender_t sender = {.kind = SENDER_ANYBODY};
    if (bytes->size < HEAD_BYTES || bytes->data[0] != MARK)
        return sender;
    uint8_t kind = bytes->data[1];
    size_t size = HEAD_BYTES + (kind == SENDER_USER ? CURVE_KEY_BYTES : 0);
    if (kind == SENDER_ANYBODY || kind > SENDER_USER || bytes->size < size)
        return sender;
    sender.kind = (sender_kind_t) kind;
    memcpy(sender.key.bytes, bytes->data + HEAD_BYTES, size - HEAD_BYTES);
    *bytes = (slice_t){bytes->data + size, bytes->size - size};
    return sender;
}
