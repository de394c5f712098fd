/* lock.c: records of locks and of those that wait for them; grammar in record.h. */
#include "broker/error.h"
#include "store/record/record.h"

#define LOCK_HEAD_BYTES 9u
#define WAITER_NUMBERS 6u
#define WAITER_HEAD_BYTES (8 * WAITER_NUMBERS + 1)
#define HAS_VALUE 1u
#define HAS_SENDER 2u

int lock_parse(slice_t bytes, lock_t *out) {
    if (bytes.size <= LOCK_HEAD_BYTES || bytes.size > LOCK_HEAD_BYTES + LIMIT_KEY_BYTES ||
        bytes.data[8] > 1)
        return DRAX_ECORRUPT;
    *out = (lock_t){.waiter = be64_read(bytes.data),
                    .taken = bytes.data[8],
                    .key = {bytes.data + LOCK_HEAD_BYTES, bytes.size - LOCK_HEAD_BYTES}};
    return 0;
}

void lock_write(const lock_t *self, buffer_t *out) {
    uint8_t head[LOCK_HEAD_BYTES];
    be64_write(head, self->waiter);
    head[8] = self->taken;
    buffer_append(out, head, sizeof head);
    buffer_append(out, self->key.data, self->key.size);
}

int waiter_parse(slice_t bytes, waiter_t *out) {
    slice_t head, size;
    if (slice_take(&bytes, WAITER_HEAD_BYTES, &head) || head.data[48] > (HAS_VALUE | HAS_SENDER))
        return DRAX_ECORRUPT;
    *out = (waiter_t){.lease = be64_read(head.data),
                      .revision = be64_read(head.data + 8),
                      .node = be64_read(head.data + 16),
                      .ttl_ms = be64_read(head.data + 24),
                      .arguments = be64_read(head.data + 32),
                      .seq = be64_read(head.data + 40),
                      .has_value = head.data[48] & HAS_VALUE};
    out->sender = sender_take(&bytes);
    if ((out->sender.kind != SENDER_ANYBODY) != ((head.data[48] & HAS_SENDER) != 0))
        return DRAX_ECORRUPT;
    if (slice_take(&bytes, 1, &size) || size.data[0] > RECORD_CLIENT_BYTES ||
        slice_take(&bytes, size.data[0], &out->client))
        return DRAX_ECORRUPT;
    if (slice_take(&bytes, 2, &size) ||
        slice_take(&bytes, (size_t) size.data[0] << 8 | size.data[1], &out->key) ||
        out->key.size == 0 || out->key.size > LIMIT_KEY_BYTES)
        return DRAX_ECORRUPT;
    out->value = bytes;
    return 0;
}

void waiter_write(const waiter_t *self, buffer_t *out) {
    const uint64_t numbers[WAITER_NUMBERS] = {self->lease,  self->revision,  self->node,
                                              self->ttl_ms, self->arguments, self->seq};
    uint8_t head[WAITER_HEAD_BYTES];
    for (size_t i = 0; i < WAITER_NUMBERS; i++)
        be64_write(head + 8 * i, numbers[i]);
    head[48] = (self->has_value ? HAS_VALUE : 0) | (self->sender.kind ? HAS_SENDER : 0);
    buffer_append(out, head, sizeof head);
    sender_write(out, &self->sender);
    const uint8_t client_size = (uint8_t) self->client.size;
    const uint8_t key_size[] = {(uint8_t) (self->key.size >> 8), (uint8_t) self->key.size};
    buffer_append(out, &client_size, 1);
    buffer_append(out, self->client.data, self->client.size);
    buffer_append(out, key_size, sizeof key_size);
    buffer_append(out, self->key.data, self->key.size);
    buffer_append(out, self->value.data, self->value.size);
}
