/* span.c: see span.h. */
#include "store/state/reads/span.h"

#include <assert.h>

void span_of_prefix(span_t *out, slice_t prefix) {
    record_key_copy(&out->start, prefix);
    record_key_after_prefix(&out->end, prefix);
}

void span_of_range(span_t *out, slice_t start, slice_t end) {
    record_key_user(&out->start, start);
    record_key_user(&out->end, end);
    if (!end.size)
        out->end.bytes[0]++; /* past all data keys */
}

void span_of_filter(span_t *out, const filter_t *filter) {
    span_of_range(out, filter->key, filter->end);
    if (filter->keys == FILTER_KEY)
        record_key_after(&out->end, record_key(&out->start));
    if (filter->keys == FILTER_PREFIX)
        record_key_after_prefix(&out->end, record_key(&out->start));
}

void span_of_deletion(span_t *out, const deletion_t *deletion) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    if (deletion->is_range) {
        span_of_range(out, deletion->start, deletion->end);
        return;
    }
    if (deletion->lease)
        record_key_lease_key(&out->start, deletion->lease, (slice_t){NULL, 0});
    else
        record_key_user(&out->start, rpc_directory_prefix(deletion->directory, scratch));
    record_key_after_prefix(&out->end, record_key(&out->start));
}

bool span_is_prefix(const span_t *self) {
    record_key_t end;
    record_key_after_prefix(&end, record_key(&self->start));
    return kv_key_compare(record_key(&end), record_key(&self->end)) == 0;
}

bool span_is_empty(const span_t *self) {
    return kv_key_compare(record_key(&self->start), record_key(&self->end)) >= 0;
}

bool span_equal(const span_t *a, const span_t *b) {
    return kv_key_compare(record_key(&a->start), record_key(&b->start)) == 0 &&
           kv_key_compare(record_key(&a->end), record_key(&b->end)) == 0;
}

bool span_has(const span_t *self, slice_t key) {
    return kv_key_compare(key, record_key(&self->start)) >= 0 &&
           kv_key_compare(key, record_key(&self->end)) < 0;
}
