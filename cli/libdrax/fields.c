/* fields.c: the fields of a result that most callers want, by name. */
#include <endian.h>
#include <string.h>

#include "drax.h"

static const drax_field_t *field(const drax_result_t *self, const char *name) {
    return drax_field_find(drax_result_map(self), name);
}

uint64_t drax_result_index(const drax_result_t *self) {
    return drax_field_uint(field(self, "index"));
}

uint64_t drax_result_revision(const drax_result_t *self) {
    return drax_field_uint(field(self, "revision"));
}

uint64_t drax_result_ttl_ms(const drax_result_t *self) {
    return drax_field_uint(field(self, "ttl_ms"));
}

uint64_t drax_result_lease(const drax_result_t *self) {
    return drax_field_uint(field(self, "lease"));
}

int64_t drax_result_alias(const drax_result_t *self) {
    uint64_t alias = 0;
    size_t size = 0;
    const void *bytes = drax_field_bytes(field(self, "alias"), &size);
    if (size == sizeof alias)
        memcpy(&alias, bytes, size);
    return (int64_t) be64toh(alias);
}

bool drax_result_succeeded(const drax_result_t *self) {
    return drax_field_bool(field(self, "succeeded"));
}

const void *drax_result_key(const drax_result_t *self, size_t *size) {
    return drax_field_bytes(field(self, "key"), size);
}

const void *drax_result_value(const drax_result_t *self, size_t *size) {
    return drax_field_bytes(field(self, "value"), size);
}

bool drax_result_exists(const drax_result_t *self) {
    return drax_field_bool(field(self, "exists"));
}

uint64_t drax_result_deleted(const drax_result_t *self) {
    return drax_field_uint(field(self, "deleted"));
}

uint64_t drax_result_count(const drax_result_t *self) {
    return drax_field_uint(field(self, "count"));
}

bool drax_result_more(const drax_result_t *self) {
    return drax_field_bool(field(self, "more"));
}

uint64_t drax_result_view(const drax_result_t *self) {
    return drax_field_uint(field(self, "view"));
}

size_t drax_result_pair_count(const drax_result_t *self) {
    return drax_field_count(field(self, "pairs"));
}

static const drax_field_t *pair_field(const drax_result_t *self, size_t at, const char *name) {
    return drax_field_find(drax_field_at(field(self, "pairs"), at), name);
}

const void *drax_result_pair_key(const drax_result_t *self, size_t at, size_t *size) {
    return drax_field_bytes(pair_field(self, at, "key"), size);
}

const void *drax_result_pair_value(const drax_result_t *self, size_t at, size_t *size) {
    return drax_field_bytes(pair_field(self, at, "value"), size);
}

uint64_t drax_result_pair_index(const drax_result_t *self, size_t at) {
    return drax_field_uint(pair_field(self, at, "index"));
}

size_t drax_field_column(const drax_field_t *self, const char *name, uint64_t *numbers,
                         const char **bytes) {
    size_t found = 0;
    for (size_t at = 0, count = drax_field_count(self); at < count; at++) {
        const drax_field_t *item = drax_field_find(drax_field_at(self, at), name);
        size_t size;
        const char *data = drax_field_bytes(item, &size);
        numbers[at] = data ? size : drax_field_uint(item);
        if (bytes)
            bytes[at] = data;
        found += item != NULL;
    }
    return found;
}

size_t drax_field_column_copy(const drax_field_t *self, const char *name, uint64_t *sizes,
                              char *out, size_t capacity) {
    size_t total = 0;
    for (size_t at = 0, count = drax_field_count(self); at < count; at++) {
        size_t size;
        const void *data = drax_field_bytes(drax_field_find(drax_field_at(self, at), name), &size);
        if (size > 0 && total + size <= capacity)
            memcpy(out + total, data, size);
        sizes[at] = size;
        total += size;
    }
    return total;
}

static drax_item_t item_of(const drax_field_t *field) {
    size_t size;
    drax_item_t self = {
        .kind = drax_field_kind(field), .bytes = drax_field_bytes(field, &size), .field = field};
    /* All but one of these are 0. */
    self.number = size + drax_field_count(field) + drax_field_uint(field) + drax_field_bool(field);
    return self;
}

void drax_field_items(const drax_field_t *self, drax_item_t *out, size_t capacity) {
    const drax_item_t head = item_of(self);
    const size_t count = drax_field_count(self);
    const bool fits = (head.kind == DRAX_FIELD_MAP ? 2 * count : count) < capacity;
    if (capacity > 0)
        *out++ = head;
    for (size_t at = 0; fits && at < count; at++) {
        if (head.kind == DRAX_FIELD_MAP)
            *out++ = item_of(drax_field_name(self, at));
        *out++ = item_of(drax_field_at(self, at));
    }
}
