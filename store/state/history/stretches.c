/* stretches.c: see stretches.h. */
#include "store/state/history/stretches.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/error.h"

#define UNUSED_RESTS 10U
#define GOLDEN_RATIO UINT64_C(0x9e3779b97f4a7c15)

static void record_set_add(record_set_t *self, size_t record) {
    self->bits[record / 64] |= UINT64_C(1) << record % 64;
}

/* ---- one stretch ---- */

int stretch_add(stretch_t *self, history_reader_t *record) {
    history_change_t change;
    int rc;
    assert(!stretch_full(self));
    if (!ARRAY_RESERVE(self->firsts, self->capacity, self->count + 1))
        return DRAX_ENOMEM;
    while ((rc = history_next(record, &change)) > 0) {
        if (change.bulk) {
            record_set_add(&self->bulk, self->count);
            continue;
        }
        if (!ARRAY_RESERVE(self->keys, self->key_capacity, self->key_count + 1))
            return DRAX_ENOMEM;
        self->keys[self->key_count++] =
            (stretch_key_t){{NULL, change.key.size}, (uint32_t) self->count};
        buffer_append(&self->names, change.key.data, change.key.size);
    }
    self->firsts[self->count++] = record->head.first;
    self->last = record->head.last;
    return rc == 0 && self->names.failed ? DRAX_ENOMEM : rc;
}

bool stretch_full(const stretch_t *self) {
    return self->count == STRETCH_RECORDS || self->key_count >= STRETCH_RECORDS;
}

void stretch_destroy(stretch_t **self_p) {
    stretch_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    free(self->firsts);
    free(self->keys);
    buffer_free(&self->names);
    free(self);
}

static int key_compare(const void *a, const void *b) {
    return slice_compare(((const stretch_key_t *) a)->key, ((const stretch_key_t *) b)->key);
}

static void stretch_sort(stretch_t *self) {
    size_t at = 0;
    for (size_t i = 0; i < self->key_count; at += self->keys[i++].key.size)
        self->keys[i].key.data = self->names.data + at;
    if (self->key_count)
        qsort(self->keys, self->key_count, sizeof *self->keys, key_compare);
}

static size_t stretch_bytes(const stretch_t *self) {
    return sizeof *self + self->count * sizeof *self->firsts +
           self->key_count * sizeof *self->keys + self->names.size;
}

/* The keys that any filter covers are consecutive, and none is below the filter's `key`. */
size_t stretch_match(const stretch_t *self, const filter_t *filter, record_set_t *out) {
    size_t low = 0, high = self->key_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slice_compare(self->keys[middle].key, filter->key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *out = self->bulk;
    for (; high < self->key_count && filter_covers(filter, self->keys[high].key); high++)
        record_set_add(out, self->keys[high].record);
    return high - low;
}

/* ---- the cache ---- */

const stretch_t *stretches_find(stretches_t *self, uint64_t revision, uint64_t *next) {
    *next = UINT64_MAX;
    self->rests = 0;
    for (size_t i = 0; i < self->count; i++) {
        stretch_t *stretch = self->items[i];
        uint64_t first = stretch->firsts[0];
        if (first <= revision && revision <= stretch->last)
            return stretch;
        if (first > revision && first < *next)
            *next = first;
    }
    return NULL;
}

/* Watches scan the history in order, so evicting the least recently used stretch would evict each
 * one just before the next watch needs it. A victim is chosen by a hash instead. */
void stretches_add(stretches_t *self, stretch_t *stretch, size_t bytes) {
    assert(stretch->count > 0);
    stretch_sort(stretch);
    self->bytes += stretch_bytes(stretch);
    while (self->count && (self->bytes > bytes || self->count == STRETCHES)) {
        size_t victim = (size_t) (++self->evicted * GOLDEN_RATIO >> 32) % self->count;
        self->bytes -= stretch_bytes(self->items[victim]);
        stretch_destroy(&self->items[victim]);
        self->items[victim] = self->items[--self->count];
    }
    self->items[self->count++] = stretch;
}

void stretches_rest(stretches_t *self) {
    if (++self->rests > UNUSED_RESTS)
        stretches_free(self);
}

void stretches_free(stretches_t *self) {
    while (self->count)
        stretch_destroy(&self->items[--self->count]);
    self->bytes = 0;
}
