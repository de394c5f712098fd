/* sender.c: see sender.h. */
#include "broker/message/sender.h"

#include <assert.h>
#include <string.h>

#define MARK 0xc1u
#define BY_NAME 4u /* in place of the kind */
#define GUEST 8u   /* added to the kind */
#define HEAD_BYTES 2u
#define NAME_HEAD_BYTES 3u

sender_t sender_named(slice_t name) {
    assert(name.size >= 1 && name.size <= LIMIT_USER_NAME_BYTES);
    sender_t sender = {.kind = SENDER_USER, .name_size = (uint8_t) name.size, .name = {0}};
    memcpy(sender.name, name.data, name.size);
    return sender;
}

slice_t sender_identity(const sender_t *self) {
    if (self->name_size)
        return (slice_t){self->name, self->name_size};
    return (slice_t){self->key.bytes, self->kind == SENDER_USER ? CURVE_KEY_BYTES : 0};
}

int sender_compare(const sender_t *a, const sender_t *b) {
    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    if (a->guest != b->guest)
        return a->guest ? 1 : -1;
    if (a->name_size != b->name_size)
        return a->name_size < b->name_size ? -1 : 1;
    slice_t identity = sender_identity(a);
    return memcmp(identity.data, sender_identity(b).data, identity.size);
}

void sender_write(buffer_t *out, const sender_t *self) {
    assert(self->kind <= SENDER_USER && (self->kind == SENDER_USER || !self->name_size));
    if (self->kind == SENDER_ANYBODY)
        return;
    unsigned kind = (self->name_size ? BY_NAME : self->kind) + (self->guest ? GUEST : 0);
    const uint8_t head[] = {MARK, (uint8_t) kind, self->name_size};
    slice_t identity = sender_identity(self);
    buffer_append(out, head, self->name_size ? NAME_HEAD_BYTES : HEAD_BYTES);
    buffer_append(out, identity.data, identity.size);
}

static sender_t name_take(slice_t *bytes, bool guest) {
    size_t size = bytes->size >= NAME_HEAD_BYTES ? bytes->data[NAME_HEAD_BYTES - 1] : 0;
    if (!size || size > LIMIT_USER_NAME_BYTES || bytes->size < NAME_HEAD_BYTES + size)
        return (sender_t){.kind = SENDER_ANYBODY};
    slice_t name = {bytes->data + NAME_HEAD_BYTES, size};
    *bytes = (slice_t){name.data + size, bytes->size - NAME_HEAD_BYTES - size};
    sender_t sender = sender_named(name);
    sender.guest = guest;
    return sender;
}

sender_t sender_take(slice_t *bytes) {
    sender_t sender = {.kind = SENDER_ANYBODY};
    if (bytes->size < HEAD_BYTES || bytes->data[0] != MARK)
        return sender;
    bool guest = bytes->data[1] >= GUEST + SENDER_USER;
    unsigned kind = bytes->data[1] - (guest ? GUEST : 0);
    if (kind == BY_NAME)
        return name_take(bytes, guest);
    size_t size = HEAD_BYTES + (kind == SENDER_USER ? CURVE_KEY_BYTES : 0);
    if (kind == SENDER_ANYBODY || kind > SENDER_USER || bytes->size < size)
        return sender;
    sender.kind = (sender_kind_t) kind;
    sender.guest = guest;
    memcpy(sender.key.bytes, bytes->data + HEAD_BYTES, size - HEAD_BYTES);
    *bytes = (slice_t){bytes->data + size, bytes->size - size};
    return sender;
}
