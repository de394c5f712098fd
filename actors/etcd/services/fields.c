/* fields.c: see fields.h. */
#include "actors/etcd/services/fields.h"

#include <endian.h>

#include "broker/pack/unpack.h"

/* Takes the head of a value off `rest`. Malformed bytes are all taken, and read as nil. */
static item_t head_take(slice_t *rest) {
    item_t item;
    if (unpack_item(rest, &item) == 0)
        return item;
    rest->size = 0;
    return (item_t){.type = ITEM_NIL};
}

/* Takes a whole value off `rest`. */
static slice_t value_take(slice_t *rest) {
    slice_t start = *rest;
    for (size_t left = 1; left && rest->size; left--) {
        item_t item = head_take(rest);
        if (item.type == ITEM_ARRAY || item.type == ITEM_MAP)
            left += item.type == ITEM_MAP ? 2 * item.count : item.count;
    }
    return (slice_t){start.data, start.size - rest->size};
}

static uint64_t number_read(slice_t value) {
    item_t item = head_take(&value);
    return item.type == ITEM_UINT || item.type == ITEM_BOOL ? item.number : 0;
}

static slice_t bytes_take(slice_t *rest) {
    item_t item = head_take(rest);
    return item.type == ITEM_STR || item.type == ITEM_BIN ? item.bytes : slice_of_text("");
}

static slice_t bytes_read(slice_t value) {
    return bytes_take(&value);
}

/* Takes a map off `rest`. Returns false, and takes only the head, if the value is not a map. */
static bool map_take(slice_t *rest, fields_t *out) {
    item_t map = head_take(rest);
    out->count = 0;
    if (map.type != ITEM_MAP)
        return false;
    for (size_t i = 0; i < map.count; i++) {
        slice_t name = bytes_take(rest), value = value_take(rest);
        if (out->count < FIELDS_MAX) {
            out->at[out->count].name = name;
            out->at[out->count++].value = value;
        }
    }
    return true;
}

elements_t elements_open(slice_t array) {
    item_t item = head_take(&array);
    return (elements_t){item.type == ITEM_ARRAY ? item.count : 0, array};
}

slice_t elements_next(elements_t *self) {
    if (!self->count)
        return (slice_t){NULL, 0};
    /* The last element may be large, and its reader finds its end anyway. */
    return --self->count ? value_take(&self->bytes) : self->bytes;
}

bool elements_next_map(elements_t *self, fields_t *out) {
    out->count = 0;
    if (!self->count)
        return false;
    self->count--;
    return map_take(&self->bytes, out);
}

uint64_t elements_next_number(elements_t *self) {
    return number_read(elements_next(self));
}

slice_t elements_next_bytes(elements_t *self) {
    return bytes_read(elements_next(self));
}

bool fields_open(fields_t *out, slice_t map) {
    return map_take(&map, out);
}

slice_t field_value(const fields_t *self, const char *name) {
    size_t size = strlen(name);
    for (size_t i = 0; i < self->count; i++)
        if (self->at[i].name.size == size && memcmp(self->at[i].name.data, name, size) == 0)
            return self->at[i].value;
    return (slice_t){NULL, 0};
}

uint64_t field_number(const fields_t *self, const char *name) {
    return number_read(field_value(self, name));
}

slice_t field_bytes(const fields_t *self, const char *name) {
    return bytes_read(field_value(self, name));
}

elements_t field_elements(const fields_t *self, const char *name) {
    return elements_open(field_value(self, name));
}

int64_t field_lease(const fields_t *self) {
    uint64_t lease = field_number(self, "lease");
    slice_t alias = lease ? field_bytes(self, "alias") : (slice_t){NULL, 0};
    if (alias.size != sizeof lease)
        return (int64_t) lease;
    memcpy(&lease, alias.data, sizeof lease);
    return (int64_t) be64toh(lease);
}

bool field_is(const fields_t *self, const char *name, const char *text) {
    return slice_compare(field_bytes(self, name), slice_of_text(text)) == 0;
}
