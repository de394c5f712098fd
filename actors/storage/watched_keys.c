/* watched_keys.c: see watched_keys.h. */
#include "actors/storage/watched_keys.h"

#include <string.h>

void watched_keys_begin(watched_keys_t *self) {
    self->state = WATCHED_LISTING;
    self->count = self->size = 0;
}

static slice_t bytes_keep(watched_keys_t *self, slice_t bytes) {
    uint8_t *copy = self->bytes + self->size;
    if (bytes.size)
        memcpy(copy, bytes.data, bytes.size);
    self->size += bytes.size;
    return (slice_t){copy, bytes.size};
}

void watched_keys_add(watched_keys_t *self, const filter_t *filter) {
    if (self->state != WATCHED_LISTING || self->count == PAST_LIST_FILTERS ||
        self->size + filter->key.size + filter->end.size > PAST_LIST_BYTES) {
        self->state = WATCHED_ALL;
        return;
    }
    filter_t *copy = &self->filters[self->count++];
    *copy = *filter;
    copy->key = bytes_keep(self, filter->key);
    copy->end = bytes_keep(self, filter->end);
}

void watched_keys_end(watched_keys_t *self) {
    if (self->state == WATCHED_LISTING)
        self->state = WATCHED_LISTED;
}

bool watched_keys_has(const watched_keys_t *self, slice_t key) {
    if (self->state != WATCHED_LISTED)
        return true;
    for (size_t i = 0; i < self->count; i++)
        if (filter_covers(&self->filters[i], key))
            return true;
    return false;
}
