/* old_pairs.c: see old_pairs.h. */
#include "store/state/old_pairs.h"

#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/error.h"

/* A pair takes at least this much in a page, besides its stored key and its value. */
#define PAIR_LEAST_BYTES 12u

static size_t pair_bytes(const old_pair_t *pair) {
    return PAIR_LEAST_BYTES + pair->key.size + pair->record.value.size;
}

static int ascending(const void *a, const void *b) {
    return kv_key_compare((*(old_pair_t *const *) a)->key, (*(old_pair_t *const *) b)->key);
}

static int descending(const void *a, const void *b) {
    return ascending(b, a);
}

/* Whether a page that has the first `count` pairs must refuse any further one. */
static bool page_closed(const old_pairs_t *self, size_t count) {
    const page_t *page = self->page;
    return count && (count == page->limit || self->bytes > page_most_bytes(page));
}

void old_pairs_sort(old_pairs_t *self) {
    if (!self->count)
        return;
    qsort(self->items, self->count, sizeof(old_pair_t *), self->reverse ? descending : ascending);
    size_t kept = 0;
    bool closed = false;
    for (self->bytes = 0; kept < self->count && !closed; kept++) {
        closed = page_closed(self, kept); /* then this pair only shows that there are more */
        self->bytes += pair_bytes(self->items[kept]);
    }
    self->last = closed ? self->items[kept - 1] : NULL;
    self->sorted_bytes = self->bytes;
    while (self->count > kept)
        free(self->items[--self->count]);
}

int old_pairs_add(old_pairs_t *self, slice_t key, const record_t *record) {
    const old_pair_t *last = self->last;
    if (last && old_pairs_before(self, (slice_t){last->key.data + 1, last->key.size - 1}, key))
        return 0;
    size_t size = self->page->keys_only ? 0 : record->value.size;
    if (!ARRAY_RESERVE(self->items, self->capacity, self->count + 1))
        return DRAX_ENOMEM;
    old_pair_t *pair = malloc(sizeof *pair + 1 + key.size + size);
    if (!pair)
        return DRAX_ENOMEM;
    pair->bytes[0] = PREFIX_USER;
    memcpy(pair->bytes + 1, key.data, key.size);
    if (size)
        memcpy(pair->bytes + 1 + key.size, record->value.data, size);
    pair->key = (slice_t){pair->bytes, 1 + key.size};
    pair->record = *record;
    pair->record.value = (slice_t){pair->bytes + 1 + key.size, size};
    self->items[self->count++] = pair;
    self->bytes += pair_bytes(pair);
    if (self->bytes > 2 * self->sorted_bytes + LIMIT_PAGE_BYTES / 16)
        old_pairs_sort(self);
    return 0;
}

void old_pairs_free(old_pairs_t *self) {
    while (self->count)
        free(self->items[--self->count]);
    free(self->items);
    *self = (old_pairs_t){0};
}
