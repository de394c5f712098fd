/* role.c: see role.h. */
#include "store/record/role.h"

#include <assert.h>

enum { GRANT_READ = 1, GRANT_WRITE = 2, GRANT_SINGLE = 4 };
enum { GRANT_FLAGS = GRANT_READ | GRANT_WRITE | GRANT_SINGLE };

/* ---- grants ---- */

bool range_grant_valid(const range_grant_t *self) {
    if (self->start.size > LIMIT_PERMIT_BYTES || self->end.size > LIMIT_PERMIT_BYTES ||
        (!self->read && !self->write))
        return false;
    if (self->single)
        return self->start.size && !self->end.size;
    return !self->end.size || kv_key_compare(range_first(self->start), self->end) < 0;
}

slice_t range_first(slice_t start) {
    return start.size ? start : (slice_t){(const uint8_t *) "", 1};
}

int range_grant_compare(const range_grant_t *a, const range_grant_t *b) {
    int order = kv_key_compare(range_first(a->start), range_first(b->start));
    if (order == 0)
        order = b->single - a->single;
    return order ? order : kv_key_compare(a->end, b->end);
}

static void bound_write(slice_t bound, buffer_t *out) {
    uint8_t size[VARINT_BYTES];
    buffer_append(out, size, varint_write(size, bound.size));
    buffer_append(out, bound.data, bound.size);
}

void range_grant_write(const range_grant_t *self, buffer_t *out) {
    assert(range_grant_valid(self));
    uint8_t flags = (uint8_t) ((self->read ? GRANT_READ : 0) | (self->write ? GRANT_WRITE : 0) |
                               (self->single ? GRANT_SINGLE : 0));
    buffer_append(out, &flags, sizeof flags);
    bound_write(self->start, out);
    bound_write(self->end, out);
}

static bool bound_take(slice_t *rest, slice_t *out) {
    uint64_t size;
    return varint_take(rest, &size) == 0 && slice_take(rest, size, out) == 0;
}

bool range_grant_next(slice_t *grants, range_grant_t *out) {
    if (!grants->size || grants->data[0] > GRANT_FLAGS)
        return false;
    uint8_t flags = grants->data[0];
    slice_t rest = {grants->data + 1, grants->size - 1};
    *out = (range_grant_t){
        .single = flags & GRANT_SINGLE, .read = flags & GRANT_READ, .write = flags & GRANT_WRITE};
    if (!bound_take(&rest, &out->start) || !bound_take(&rest, &out->end))
        return false;
    *grants = rest;
    return true;
}

/* ---- roles ---- */

bool role_is_root(slice_t name) {
    return name.size == strlen(ROLE_ROOT) && memcmp(name.data, ROLE_ROOT, name.size) == 0;
}

void record_key_role(record_key_t *out, slice_t name) {
    assert(name.size > 0 && name.size <= LIMIT_ROLE_NAME_BYTES);
    out->bytes[0] = PREFIX_ROLE;
    memcpy(out->bytes + 1, name.data, name.size);
    out->size = 1 + name.size;
}

int role_parse(slice_t key, slice_t value, role_t *out) {
    if (key.size < 2 || key.size > 1 + LIMIT_ROLE_NAME_BYTES || key.data[0] != PREFIX_ROLE)
        return DRAX_ECORRUPT;
    *out = (role_t){.name = {key.data + 1, key.size - 1}, .grants = value};
    for (range_grant_t grant, before = {0}; range_grant_next(&value, &grant); before = grant) {
        if (!range_grant_valid(&grant) || out->grant_count == LIMIT_ROLE_GRANTS ||
            (out->grant_count && range_grant_compare(&before, &grant) >= 0))
            return DRAX_ECORRUPT;
        out->grant_count++;
    }
    return value.size ? DRAX_ECORRUPT : 0;
}

size_t role_put(slice_t grants, const range_grant_t *grant, buffer_t *out) {
    bool pending = grant->read || grant->write;
    size_t count = pending;
    for (range_grant_t each; range_grant_next(&grants, &each);) {
        int order = range_grant_compare(grant, &each);
        if (pending && order <= 0) {
            range_grant_write(grant, out);
            pending = false;
        }
        if (order != 0) {
            range_grant_write(&each, out);
            count++;
        }
    }
    if (pending)
        range_grant_write(grant, out);
    return count;
}
