/* pairs.c: see pairs.h. A copied pair is one allocation: the struct, the key and the value. */
#include "actors/etcd/services/kv/pairs.h"

#include <stdlib.h>

#include "broker/base/array.h"

#define PAIR_OVERHEAD_BYTES (sizeof(Etcd__KeyValue) + 4 * sizeof(void *)) /* with malloc's own */

span_t span_of(ProtobufCBinaryData key, ProtobufCBinaryData range_end) {
    static const slice_t zero = {(const uint8_t *) "", 1};
    span_t span = {.start = key.len ? slice_of(key) : zero,
                   .end = slice_of(range_end),
                   .single = !range_end.len};
    if (slice_compare(span.end, zero) == 0)
        span.end.size = 0;
    return span;
}

Etcd__KeyValue pair_of(const fields_t *fields) {
    Etcd__KeyValue pair = ETCD__KEY_VALUE__INIT;
    pair.key = binary_of(field_bytes(fields, "key"));
    pair.value = binary_of(field_bytes(fields, "value"));
    pair.mod_revision = (int64_t) field_number(fields, "index");
    pair.create_revision = (int64_t) field_number(fields, "created");
    pair.version = (int64_t) field_number(fields, "version");
    pair.lease = field_lease(fields);
    return pair;
}

bool pair_list_add(pair_list_t *self, const Etcd__KeyValue *pair) {
    if (!ARRAY_RESERVE(self->items, self->capacity, self->count + 1))
        return false;
    size_t content_bytes = self->borrows ? 0 : pair->key.len + pair->value.len;
    Etcd__KeyValue *copy = malloc(sizeof *copy + content_bytes);
    if (!copy)
        return false;
    *copy = *pair;
    if (!self->borrows) {
        copy->key.data = (uint8_t *) (copy + 1);
        copy->value.data = mempcpy(copy->key.data, slice_of(pair->key).data, pair->key.len);
        memcpy(copy->value.data, slice_of(pair->value).data, pair->value.len);
    }
    self->items[self->count++] = copy;
    self->bytes += PAIR_OVERHEAD_BYTES + pair->key.len + pair->value.len;
    return true;
}

void pair_list_truncate(pair_list_t *self, size_t count) {
    while (self->count > count) {
        Etcd__KeyValue *pair = self->items[--self->count];
        self->bytes -= PAIR_OVERHEAD_BYTES + pair->key.len + pair->value.len;
        free(pair);
    }
}

void pair_list_free(pair_list_t *self) {
    pair_list_truncate(self, 0);
    free((void *) self->items);
    *self = (pair_list_t){0};
}
