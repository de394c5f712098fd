/* lock.c: records of locks and of those that wait for them; grammar in record.h. */
#include "broker/error.h"
#include "store/record/record.h"

#define LOCK_HEAD_BYTES 9u
#define WAITER_NUMBERS 6u
#define WAITER_HEAD_BYTES (8 * WAITER_NUMBERS + 1)
#define HAS_VALUE 1u
#define HAS_SENDER 2u
#define HAS_PARTY 4u
#define PARTY_HEAD_BYTES 12u

static_assert(LIMIT_HOST_BYTES <= UINT8_MAX && LIMIT_USER_NAME_BYTES <= UINT8_MAX,
              "their sizes are stored in one byte");

static bool short_take(slice_t *bytes, slice_t *out) {
    slice_t size;
    return slice_take(bytes, 1, &size) == 0 && slice_take(bytes, size.data[0], out) == 0;
}

static void short_write(slice_t bytes, buffer_t *out) {
    const uint8_t size = (uint8_t) bytes.size;
    buffer_append(out, &size, 1);
    buffer_append(out, bytes.data, bytes.size);
}

static bool party_take(slice_t *bytes, party_t *out) {
    slice_t head;
    if (slice_take(bytes, PARTY_HEAD_BYTES, &head))
        return false;
    *out = (party_t){
        .known = true, .since_ms = be64_read(head.data), .pid = be32_read(head.data + 8)};
    return short_take(bytes, &out->host) && short_take(bytes, &out->user);
}

static void party_write(const party_t *self, buffer_t *out) {
    uint8_t head[PARTY_HEAD_BYTES];
    if (!self->known)
        return;
    be64_write(head, self->since_ms);
    be32_write(head + 8, self->pid);
    buffer_append(out, head, sizeof head);
    short_write(self->host, out);
    short_write(self->user, out);
}

int lock_parse(slice_t bytes, lock_t *out) {
    slice_t head;
    if (slice_take(&bytes, LOCK_HEAD_BYTES, &head) || (head.data[8] & ~HAS_PARTY) >= CLAIM_REFUSED)
        return DRAX_ECORRUPT;
    *out = (lock_t){.waiter = be64_read(head.data),
                    .claim = (lock_claim_t) (head.data[8] & ~HAS_PARTY)};
    if ((head.data[8] & HAS_PARTY) && !party_take(&bytes, &out->holder))
        return DRAX_ECORRUPT;
    out->key = bytes;
    return bytes.size == 0 || bytes.size > LIMIT_KEY_BYTES ? DRAX_ECORRUPT : 0;
}

void lock_write(const lock_t *self, buffer_t *out) {
    uint8_t head[LOCK_HEAD_BYTES];
    be64_write(head, self->waiter);
    head[8] = (uint8_t) (self->claim | (self->holder.known ? HAS_PARTY : 0));
    buffer_append(out, head, sizeof head);
    party_write(&self->holder, out);
    buffer_append(out, self->key.data, self->key.size);
}

int waiter_parse(slice_t bytes, waiter_t *out) {
    slice_t head, size;
    if (slice_take(&bytes, WAITER_HEAD_BYTES, &head) ||
        head.data[48] > (HAS_VALUE | HAS_SENDER | HAS_PARTY))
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
    if ((head.data[48] & HAS_PARTY) && !party_take(&bytes, &out->party))
        return DRAX_ECORRUPT;
    if (!short_take(&bytes, &out->client) || out->client.size > RECORD_CLIENT_BYTES)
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
    head[48] = (self->has_value ? HAS_VALUE : 0) | (self->sender.kind ? HAS_SENDER : 0) |
               (self->party.known ? HAS_PARTY : 0);
    buffer_append(out, head, sizeof head);
    sender_write(out, &self->sender);
    party_write(&self->party, out);
    const uint8_t key_size[] = {(uint8_t) (self->key.size >> 8), (uint8_t) self->key.size};
    short_write(self->client, out);
    buffer_append(out, key_size, sizeof key_size);
    buffer_append(out, self->key.data, self->key.size);
    buffer_append(out, self->value.data, self->value.size);
}
