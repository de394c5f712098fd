/* record.c: see record.h for the grammar. Readers trust nothing: bytes on a disk may be damaged. */
#include "store/record/record.h"

#include <assert.h>

#include "store/bytes.h"
#include "store/hash.h"

#define LEASE_OWNER_AT 33u
#define LEASE_ALIAS_AT 41u
#define LOCKED_BIT (1ull << 63)

/* ---- keys ---- */

slice_t record_key(const record_key_t *self) {
    return (slice_t){self->bytes, self->size};
}

static void key_begin(record_key_t *out, char prefix) {
    out->bytes[0] = (uint8_t) prefix;
    out->size = 1;
}

static void key_add(record_key_t *out, slice_t part) {
    assert(part.size <= sizeof out->bytes - out->size);
    if (part.size)
        memcpy(out->bytes + out->size, part.data, part.size);
    out->size += part.size;
}

static void key_add_number(record_key_t *out, uint64_t number) {
    be64_write(out->bytes + out->size, number);
    out->size += 8;
}

static void key_numbered(record_key_t *out, char prefix, uint64_t number) {
    key_begin(out, prefix);
    key_add_number(out, number);
}

static void key_add_client(record_key_t *out, slice_t client) {
    assert(client.size <= RECORD_CLIENT_BYTES);
    out->bytes[out->size++] = (uint8_t) client.size;
    key_add(out, client);
}

void record_key_copy(record_key_t *out, slice_t key) {
    memmove(out->bytes, key.data, key.size);
    out->size = key.size;
}

void record_key_after(record_key_t *out, slice_t key) {
    record_key_copy(out, key);
    out->bytes[out->size++] = 0;
}

void record_key_after_prefix(record_key_t *out, slice_t prefix) {
    assert(prefix.size <= sizeof out->bytes);
    out->size = prefix_end(prefix, out->bytes).size;
    assert(out->size > 0); /* no stored key begins with 0xff */
}

void record_key_user(record_key_t *out, slice_t key) {
    key_begin(out, PREFIX_USER);
    key_add(out, key);
}

void record_key_origin(record_key_t *out, uint64_t node) {
    key_numbered(out, PREFIX_ORIGIN, node);
}

void record_key_session(record_key_t *out, slice_t client) {
    key_begin(out, PREFIX_SESSION);
    key_add_client(out, client);
}

void record_key_answers(record_key_t *out, slice_t client, uint64_t page) {
    record_key_session(out, client);
    key_add_number(out, page);
}

void record_key_outcome(record_key_t *out, slice_t client, uint64_t seq) {
    record_key_answers(out, client, seq / ANSWERS_PAGE);
    out->bytes[out->size++] = (uint8_t) (seq % ANSWERS_PAGE);
}

void record_key_lease(record_key_t *out, uint64_t lease) {
    key_numbered(out, PREFIX_LEASE, lease);
}

void record_key_alias(record_key_t *out, uint64_t alias) {
    key_numbered(out, PREFIX_ALIAS, alias);
}

void record_key_lease_key(record_key_t *out, uint64_t lease, slice_t key) {
    key_numbered(out, PREFIX_LEASE_KEY, lease);
    key_add(out, key);
}

void record_key_lease_due(record_key_t *out, uint64_t due_ms, uint64_t lease) {
    key_numbered(out, PREFIX_LEASE_DUE, due_ms);
    key_add_number(out, lease);
}

void record_key_due(record_key_t *out, uint64_t due_ms, slice_t key) {
    key_numbered(out, PREFIX_DUE, due_ms);
    key_add(out, key);
}

void record_key_used(record_key_t *out, uint64_t used_ms, slice_t client) {
    key_numbered(out, PREFIX_USED, used_ms);
    key_add_client(out, client);
}

void record_key_range_tombstone(record_key_t *out, uint64_t revision, uint64_t lease, uint64_t number) {
    key_numbered(out, PREFIX_RANGE_TOMBSTONE, revision);
    key_add_number(out, lease);
    if (number)
        key_add_number(out, number);
}

void record_key_lock(record_key_t *out, uint64_t lease) {
    key_numbered(out, PREFIX_LOCK, lease);
}

void record_key_waiter(record_key_t *out, uint64_t waiter) {
    key_numbered(out, PREFIX_WAITER, waiter);
}

void record_key_confirmation(record_key_t *out, uint64_t waiter) {
    key_numbered(out, PREFIX_CONFIRMATION, waiter);
}

void record_key_next(record_key_t *out, slice_t key, uint64_t waiter) {
    assert(key.size <= LIMIT_KEY_BYTES);
    out->bytes[0] = PREFIX_NEXT;
    out->bytes[1] = (uint8_t) (key.size >> 8);
    out->bytes[2] = (uint8_t) key.size;
    memcpy(out->bytes + 3, key.data, key.size);
    be64_write(out->bytes + 3 + key.size, waiter);
    out->size = 3 + key.size + 8;
}

void record_key_waiting(record_key_t *out, slice_t client, uint64_t seq) {
    record_key_answers(out, client, seq);
    out->bytes[0] = PREFIX_WAITING;
}

int record_key_user_parse(slice_t key, slice_t *user_key) {
    if (!key.size || key.data[0] != PREFIX_USER)
        return DRAX_ECORRUPT;
    *user_key = (slice_t){key.data + 1, key.size - 1};
    return 0;
}

int record_key_origin_parse(slice_t key, uint64_t *node) {
    if (key.size != 9 || key.data[0] != PREFIX_ORIGIN)
        return DRAX_ECORRUPT;
    *node = be64_read(key.data + 1);
    return 0;
}

/* `bytes` begins with a client; *rest is what follows it. */
static int client_parse(slice_t bytes, slice_t *client, slice_t *rest) {
    if (bytes.size == 0 || bytes.data[0] == 0 || bytes.data[0] > RECORD_CLIENT_BYTES ||
        bytes.size - 1 < bytes.data[0])
        return DRAX_ECORRUPT;
    *client = (slice_t){bytes.data + 1, bytes.data[0]};
    *rest = (slice_t){client->data + client->size, bytes.size - 1 - client->size};
    return 0;
}

int record_key_session_parse(slice_t key, slice_t *client, session_part_t *part, uint64_t *number) {
    slice_t rest = {NULL, 0};
    if (key.size < 1 || key.data[0] != PREFIX_SESSION ||
        client_parse((slice_t){key.data + 1, key.size - 1}, client, &rest))
        return DRAX_ECORRUPT;
    *number = 0;
    *part = SESSION_PART_HEAD;
    if (rest.size == 0)
        return 0;
    if (rest.size < 8 || rest.size > 9)
        return DRAX_ECORRUPT;
    *number = be64_read(rest.data);
    *part = rest.size == 8 ? SESSION_PART_ANSWERS : SESSION_PART_OUTCOME;
    if (*number > UINT64_MAX / ANSWERS_PAGE || (rest.size == 9 && rest.data[8] >= ANSWERS_PAGE))
        return DRAX_ECORRUPT;
    if (rest.size == 9)
        *number = *number * ANSWERS_PAGE + rest.data[8];
    return 0;
}

/* A prefix, a number, and a rest that is not empty. */
static int numbered_parse(slice_t key, char prefix, uint64_t *number, slice_t *rest) {
    if (key.size < 10 || key.data[0] != prefix)
        return DRAX_ECORRUPT;
    *number = be64_read(key.data + 1);
    *rest = (slice_t){key.data + 9, key.size - 9};
    return 0;
}

int record_key_due_parse(slice_t key, uint64_t *due_ms, slice_t *user_key) {
    return numbered_parse(key, PREFIX_DUE, due_ms, user_key);
}

int record_key_lease_key_parse(slice_t key, uint64_t *lease, slice_t *user_key) {
    return numbered_parse(key, PREFIX_LEASE_KEY, lease, user_key);
}

int record_key_lease_due_parse(slice_t key, uint64_t *due_ms, uint64_t *lease) {
    slice_t rest;
    if (numbered_parse(key, PREFIX_LEASE_DUE, due_ms, &rest) || rest.size != 8)
        return DRAX_ECORRUPT;
    *lease = be64_read(rest.data);
    return 0;
}

static int key_number_parse(slice_t key, char prefix, uint64_t *number) {
    if (key.size != 9 || key.data[0] != prefix)
        return DRAX_ECORRUPT;
    *number = be64_read(key.data + 1);
    return *number ? 0 : DRAX_ECORRUPT;
}

int record_key_lease_parse(slice_t key, uint64_t *lease) {
    return key_number_parse(key, PREFIX_LEASE, lease);
}

int record_key_lock_parse(slice_t key, uint64_t *lease) {
    return key_number_parse(key, PREFIX_LOCK, lease);
}

int record_key_waiter_parse(slice_t key, uint64_t *waiter) {
    return key_number_parse(key, PREFIX_WAITER, waiter);
}

int confirmation_parse(slice_t key, slice_t bytes, uint64_t *waiter, uint64_t *time_ms) {
    if (bytes.size != CONFIRMATION_BYTES)
        return DRAX_ECORRUPT;
    *time_ms = be64_read(bytes.data);
    return key_number_parse(key, PREFIX_CONFIRMATION, waiter);
}

int record_key_next_parse(slice_t key, slice_t *user_key, uint64_t *waiter) {
    if (key.size < 11 || key.data[0] != PREFIX_NEXT)
        return DRAX_ECORRUPT;
    size_t size = (size_t) key.data[1] << 8 | key.data[2];
    if (key.size != 11 + size)
        return DRAX_ECORRUPT;
    *user_key = (slice_t){key.data + 3, size};
    *waiter = be64_read(key.data + 3 + size);
    return 0;
}

int record_key_used_parse(slice_t key, uint64_t *used_ms, slice_t *client) {
    slice_t rest = {NULL, 0};
    if (key.size < 9 || key.data[0] != PREFIX_USED ||
        client_parse((slice_t){key.data + 9, key.size - 9}, client, &rest) || rest.size)
        return DRAX_ECORRUPT;
    *used_ms = be64_read(key.data + 1);
    return 0;
}

int record_key_range_tombstone_parse(slice_t key, uint64_t *revision, uint64_t *lease, uint64_t *number) {
    if ((key.size != 17 && key.size != 25) || key.data[0] != PREFIX_RANGE_TOMBSTONE)
        return DRAX_ECORRUPT;
    *number = key.size == 25 ? be64_read(key.data + 17) : 0;
    *revision = be64_read(key.data + 1);
    *lease = be64_read(key.data + 9);
    return 0;
}

/* ---- records ---- */

/* Reads `count` numbers from bytes of exactly `size`. */
static int numbers_parse(slice_t bytes, size_t size, uint64_t *out, size_t count) {
    if (bytes.size != size)
        return DRAX_ECORRUPT;
    for (size_t i = 0; i < count; i++)
        out[i] = be64_read(bytes.data + 8 * i);
    return 0;
}

int record_parse(slice_t bytes, record_t *out) {
    if (bytes.size < 8)
        return DRAX_ECORRUPT;
    *out = (record_t){.hash = be64_read(bytes.data)};
    slice_t rest = {bytes.data + 8, bytes.size - 8};
    uint64_t *const numbers[] = {&out->index, &out->created, &out->version, &out->due_ms,
                                 &out->lease};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (varint_take(&rest, numbers[i]))
            return DRAX_ECORRUPT;
    out->locked = out->lease & 1;
    out->lease >>= 1;
    out->value = rest;
    out->value_size = rest.size;
    if (out->lease) {
        out->alias = out->due_ms;
        out->due_ms = 0;
    }
    return 0;
}

int record_parse_head(slice_t bytes, size_t size, record_t *out) {
    int rc = record_parse(bytes, out);
    if (rc == 0)
        out->value_size += size - bytes.size;
    return rc;
}

/* What is stored in the field due_ms. */
static uint64_t due_or_alias(const record_t *self) {
    assert(self->lease ? !self->due_ms : !self->alias);
    return self->lease ? self->alias : self->due_ms;
}

void alias_field_pack(map_t *map, uint64_t alias) {
    uint8_t bytes[sizeof alias];
    if (!alias)
        return;
    be64_write(bytes, alias);
    pack_bin(map_entry(map, "alias"), bytes, sizeof bytes);
}

size_t record_header_write(const record_t *self, uint8_t out[RECORD_HEADER_BYTES]) {
    be64_write(out, self->hash);
    size_t size = 8;
    size += varint_write(out + size, self->index);
    size += varint_write(out + size, self->created);
    size += varint_write(out + size, self->version);
    size += varint_write(out + size, due_or_alias(self));
    return size + varint_write(out + size, self->lease << 1 | self->locked);
}

uint64_t record_hash(const record_t *self, slice_t key) {
    uint8_t numbers[5 * 8];
    be64_write(numbers, self->index);
    be64_write(numbers + 8, self->created);
    be64_write(numbers + 16, self->version);
    be64_write(numbers + 24, due_or_alias(self));
    be64_write(numbers + 32, self->lease | (self->locked ? LOCKED_BIT : 0));
    uint64_t hash = XXH3_64bits(key.data, key.size);
    hash = XXH3_64bits_withSeed(numbers, sizeof numbers, hash);
    return XXH3_64bits_withSeed(self->value.data, self->value.size, hash);
}

uint64_t record_hash_plain(slice_t key, slice_t value) {
    return XXH3_64bits_withSeed(value.data, value.size, XXH3_64bits(key.data, key.size));
}

static size_t lease_size(uint64_t owner, uint64_t alias) {
    if (alias)
        return LEASE_BYTES;
    return owner ? LEASE_ALIAS_AT : LEASE_OWNER_AT;
}

int lease_parse(slice_t bytes, lease_t *out) {
    uint64_t numbers[4];
    uint64_t owner = bytes.size >= LEASE_ALIAS_AT ? be64_read(bytes.data + LEASE_OWNER_AT) : 0;
    uint64_t alias = bytes.size >= LEASE_BYTES ? be64_read(bytes.data + LEASE_ALIAS_AT) : 0;
    if (numbers_parse(bytes, lease_size(owner, alias), numbers, 4) || bytes.data[32] > 1)
        return DRAX_ECORRUPT;
    *out = (lease_t){.ttl_ms = numbers[0],
                     .due_ms = numbers[1],
                     .renewals = numbers[2],
                     .keys = numbers[3],
                     .lock = bytes.data[32],
                     .owner = owner,
                     .alias = alias};
    return 0;
}

size_t lease_write(const lease_t *self, uint8_t out[LEASE_BYTES]) {
    be64_write(out, self->ttl_ms);
    be64_write(out + 8, self->due_ms);
    be64_write(out + 16, self->renewals);
    be64_write(out + 24, self->keys);
    out[32] = self->lock;
    be64_write(out + LEASE_OWNER_AT, self->owner);
    be64_write(out + LEASE_ALIAS_AT, self->alias);
    return lease_size(self->owner, self->alias);
}

int origin_parse(slice_t bytes, origin_t *out) {
    uint64_t numbers[2];
    if (numbers_parse(bytes, ORIGIN_BYTES, numbers, 2))
        return DRAX_ECORRUPT;
    out->boot = numbers[0];
    out->last = numbers[1];
    return 0;
}

void origin_write(const origin_t *self, uint8_t out[ORIGIN_BYTES]) {
    be64_write(out, self->boot);
    be64_write(out + 8, self->last);
}
