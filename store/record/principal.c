/* principal.c: see principal.h. */
#include "store/record/principal.h"

#include <assert.h>

#define HEAD_BYTES 10u

enum { USER_ADMIN = 1, USER_COMPACT = 2, USER_BACKUP = 4 };
enum { USER_FLAGS = USER_ADMIN | USER_COMPACT | USER_BACKUP };
enum { RIGHT_WRITE = 1, RIGHT_PREFIX = 2, RIGHT_FLAGS = RIGHT_WRITE | RIGHT_PREFIX };

/* ---- the record ---- */

void record_key_principal(record_key_t *out, slice_t name) {
    assert(name.size > 0 && name.size <= LIMIT_USER_NAME_BYTES);
    out->bytes[0] = PREFIX_PRINCIPAL;
    memcpy(out->bytes + 1, name.data, name.size);
    out->size = 1 + name.size;
}

static slice_t after(slice_t bytes, size_t size) {
    assert(size <= bytes.size); /* the callers have checked the record's length */
    return (slice_t){bytes.data + size, bytes.size - size};
}

static int rights_parse(slice_t rest, principal_t *out) {
    while (rest.size) {
        uint8_t flags = rest.data[0];
        uint64_t size;
        rest = after(rest, 1);
        if (flags > RIGHT_FLAGS || varint_take(&rest, &size) || size > rest.size ||
            size > LIMIT_GRANT_BYTES || (!size && (flags & RIGHT_PREFIX)) ||
            out->right_count == LIMIT_USER_GRANTS)
            return DRAX_ECORRUPT;
        out->rights[out->right_count++] = (right_t){.path = {rest.data, size},
                                                    .write = flags & RIGHT_WRITE,
                                                    .prefix = flags & RIGHT_PREFIX};
        rest = after(rest, size);
    }
    return 0;
}

int principal_parse(slice_t key, slice_t value, principal_t *out) {
    if (key.size < 2 || key.size > 1 + LIMIT_USER_NAME_BYTES || key.data[0] != PREFIX_PRINCIPAL ||
        value.size < HEAD_BYTES || value.data[8] > USER_FLAGS || value.data[9] > LIMIT_USER_KEYS)
        return DRAX_ECORRUPT;
    *out = (principal_t){.id = be64_read(value.data),
                         .name = after(key, 1),
                         .admin = value.data[8] & USER_ADMIN,
                         .compact = value.data[8] & USER_COMPACT,
                         .backup = value.data[8] & USER_BACKUP,
                         .key_count = value.data[9]};
    size_t keys_size = out->key_count * CURVE_KEY_BYTES;
    if (value.size < HEAD_BYTES + keys_size)
        return DRAX_ECORRUPT;
    memcpy(out->keys, value.data + HEAD_BYTES, keys_size);
    return rights_parse(after(value, HEAD_BYTES + keys_size), out);
}

void principal_write(const principal_t *self, buffer_t *out) {
    assert(self->key_count <= LIMIT_USER_KEYS && self->right_count <= LIMIT_USER_GRANTS);
    int flags = (self->admin ? USER_ADMIN : 0) | (self->compact ? USER_COMPACT : 0) |
                (self->backup ? USER_BACKUP : 0);
    uint8_t head[HEAD_BYTES] = {[8] = (uint8_t) flags, [9] = (uint8_t) self->key_count};
    be64_write(head, self->id);
    buffer_append(out, head, sizeof head);
    buffer_append(out, self->keys, self->key_count * CURVE_KEY_BYTES);
    for (size_t i = 0; i < self->right_count; i++) {
        const right_t *right = &self->rights[i];
        flags = (right->write ? RIGHT_WRITE : 0) | (right->prefix ? RIGHT_PREFIX : 0);
        uint8_t before[1 + VARINT_BYTES] = {(uint8_t) flags};
        buffer_append(out, before, 1 + varint_write(before + 1, right->path.size));
        buffer_append(out, right->path.data, right->path.size);
    }
}

/* ---- what a right covers ---- */

/* Whether `key` starts with `directory`, followed by the byte `next`. */
static bool continues_with(slice_t key, slice_t directory, uint8_t next) {
    return key.size > directory.size && key.data[directory.size] == next &&
           memcmp(key.data, directory.data, directory.size) == 0;
}

static bool ends_with(slice_t key, slice_t directory, uint8_t last) {
    return key.size == directory.size + 1 && continues_with(key, directory, last);
}

static bool directory_covers(slice_t directory, const reach_t *reach) {
    if (!directory.size)
        return true;
    if (continues_with(reach->key, directory, '/'))
        return reach->kind != REACH_RANGE || continues_with(reach->end, directory, '/') ||
               ends_with(reach->end, directory, '/' + 1);
    /* The key "app" and the keys under "app/" are not adjacent: "app.old" lies between them. */
    return kv_key_compare(reach->key, directory) == 0 &&
           (reach->kind == REACH_KEY ||
            (reach->kind == REACH_RANGE && ends_with(reach->end, directory, 0)));
}

static bool starts_with(slice_t key, slice_t prefix) {
    return key.size >= prefix.size && memcmp(key.data, prefix.data, prefix.size) == 0;
}

/* Whether `end` is the first key after all keys with this prefix. A prefix that consists of 0xff
 * bytes has no such key, so its range has no bound. */
static bool prefix_ends_at(slice_t prefix, slice_t end) {
    while (prefix.size && prefix.data[prefix.size - 1] == UINT8_MAX)
        prefix.size--;
    if (!prefix.size)
        return !end.size;
    prefix.size--;
    return ends_with(end, prefix, (uint8_t) (prefix.data[prefix.size] + 1));
}

static bool prefix_covers(slice_t prefix, const reach_t *reach) {
    assert(prefix.size);
    return starts_with(reach->key, prefix) &&
           (reach->kind != REACH_RANGE || starts_with(reach->end, prefix) ||
            prefix_ends_at(prefix, reach->end));
}

bool reach_within(const reach_t *self, const right_t *right) {
    return right->prefix ? prefix_covers(right->path, self) : directory_covers(right->path, self);
}

const right_t *principal_grant_find(const principal_t *self, const reach_t *reach, bool write) {
    static const right_t backup = {
        .path = {(const uint8_t *) PRINCIPAL_BACKUP_PREFIX, sizeof PRINCIPAL_BACKUP_PREFIX - 1},
        .write = true,
        .prefix = true};
    for (size_t i = 0; i < self->right_count; i++)
        if ((self->rights[i].write || !write) && reach_within(reach, &self->rights[i]))
            return &self->rights[i];
    return self->backup && reach_within(reach, &backup) ? &backup : NULL;
}

bool principal_may(const principal_t *self, const reach_t *reach, bool write) {
    return self->admin || principal_grant_find(self, reach, write);
}
