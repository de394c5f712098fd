/* principal.c: see principal.h. */
#include "store/record/principal.h"

#include <assert.h>

#define HEAD_BYTES 10u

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
        uint8_t write = rest.data[0];
        uint64_t size;
        rest = after(rest, 1);
        if (write > 1 || varint_take(&rest, &size) || size > rest.size ||
            size > LIMIT_GRANT_BYTES || out->right_count == LIMIT_USER_GRANTS)
            return DRAX_ECORRUPT;
        out->rights[out->right_count++] = (right_t){{rest.data, size}, write};
        rest = after(rest, size);
    }
    return 0;
}

int principal_parse(slice_t key, slice_t value, principal_t *out) {
    if (key.size < 2 || key.size > 1 + LIMIT_USER_NAME_BYTES || key.data[0] != PREFIX_PRINCIPAL ||
        value.size < HEAD_BYTES || value.data[8] > 1 || value.data[9] > LIMIT_USER_KEYS)
        return DRAX_ECORRUPT;
    *out = (principal_t){.id = be64_read(value.data),
                         .name = after(key, 1),
                         .admin = value.data[8],
                         .key_count = value.data[9]};
    size_t keys_size = out->key_count * CURVE_KEY_BYTES;
    if (value.size < HEAD_BYTES + keys_size)
        return DRAX_ECORRUPT;
    memcpy(out->keys, value.data + HEAD_BYTES, keys_size);
    return rights_parse(after(value, HEAD_BYTES + keys_size), out);
}

void principal_write(const principal_t *self, buffer_t *out) {
    assert(self->key_count <= LIMIT_USER_KEYS && self->right_count <= LIMIT_USER_GRANTS);
    uint8_t head[HEAD_BYTES] = {[8] = self->admin, [9] = (uint8_t) self->key_count};
    be64_write(head, self->id);
    buffer_append(out, head, sizeof head);
    buffer_append(out, self->keys, self->key_count * CURVE_KEY_BYTES);
    for (size_t i = 0; i < self->right_count; i++) {
        const right_t *right = &self->rights[i];
        uint8_t before[1 + VARINT_BYTES] = {right->write};
        buffer_append(out, before, 1 + varint_write(before + 1, right->directory.size));
        buffer_append(out, right->directory.data, right->directory.size);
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

bool reach_within(const reach_t *self, slice_t directory) {
    if (!directory.size)
        return true;
    if (continues_with(self->key, directory, '/'))
        return self->kind != REACH_RANGE || continues_with(self->end, directory, '/') ||
               ends_with(self->end, directory, '/' + 1);
    /* The key "app" and the keys under "app/" are not adjacent: "app.old" lies between them. */
    return kv_key_compare(self->key, directory) == 0 &&
           (self->kind == REACH_KEY ||
            (self->kind == REACH_RANGE && ends_with(self->end, directory, 0)));
}

bool principal_may(const principal_t *self, const reach_t *reach, bool write) {
    for (size_t i = 0; i < self->right_count; i++)
        if ((self->rights[i].write || !write) && reach_within(reach, self->rights[i].directory))
            return true;
    return self->admin;
}
