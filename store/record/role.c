/* role.c: see role.h. */
#include "store/record/role.h"

#include <assert.h>

enum { PERMIT_READ = 1, PERMIT_WRITE = 2, PERMIT_SINGLE = 4 };
enum { PERMIT_FLAGS = PERMIT_READ | PERMIT_WRITE | PERMIT_SINGLE };

/* ---- permits ---- */

bool permit_valid(const permit_t *self) {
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

int permit_compare(const permit_t *a, const permit_t *b) {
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

void permit_write(const permit_t *self, buffer_t *out) {
    assert(permit_valid(self));
    uint8_t flags = (uint8_t) ((self->read ? PERMIT_READ : 0) | (self->write ? PERMIT_WRITE : 0) |
                               (self->single ? PERMIT_SINGLE : 0));
    buffer_append(out, &flags, sizeof flags);
    bound_write(self->start, out);
    bound_write(self->end, out);
}

static bool bound_take(slice_t *rest, slice_t *out) {
    uint64_t size;
    if (varint_take(rest, &size) || size > rest->size)
        return false;
    *out = (slice_t){rest->data, size};
    *rest = (slice_t){rest->data + size, rest->size - size};
    return true;
}

bool permit_next(slice_t *permits, permit_t *out) {
    if (!permits->size || permits->data[0] > PERMIT_FLAGS)
        return false;
    uint8_t flags = permits->data[0];
    slice_t rest = {permits->data + 1, permits->size - 1};
    *out = (permit_t){.single = flags & PERMIT_SINGLE,
                      .read = flags & PERMIT_READ,
                      .write = flags & PERMIT_WRITE};
    if (!bound_take(&rest, &out->start) || !bound_take(&rest, &out->end))
        return false;
    *permits = rest;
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
    *out = (role_t){.name = {key.data + 1, key.size - 1}, .permits = value};
    for (permit_t permit, before = {0}; permit_next(&value, &permit); before = permit) {
        if (!permit_valid(&permit) || out->permit_count == LIMIT_ROLE_GRANTS ||
            (out->permit_count && permit_compare(&before, &permit) >= 0))
            return DRAX_ECORRUPT;
        out->permit_count++;
    }
    return value.size ? DRAX_ECORRUPT : 0;
}

size_t role_put(slice_t permits, const permit_t *permit, buffer_t *out) {
    bool pending = permit->read || permit->write;
    size_t count = pending;
    for (permit_t each; permit_next(&permits, &each);) {
        int order = permit_compare(permit, &each);
        if (pending && order <= 0) {
            permit_write(permit, out);
            pending = false;
        }
        if (order != 0) {
            permit_write(&each, out);
            count++;
        }
    }
    if (pending)
        permit_write(permit, out);
    return count;
}
