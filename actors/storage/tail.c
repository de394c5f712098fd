/* tail.c: see tail.h. */
#include "actors/storage/tail.h"

#include <stdlib.h>
#include <string.h>

void tail_clear(tail_t *self) {
    for (size_t i = 0; i < self->count; i++)
        entry_clear(&self->items[(self->head + i) % self->capacity]);
    free(self->items);
    memset(self, 0, sizeof *self);
}

void tail_truncate(tail_t *self, uint64_t from) {
    while (self->count) {
        entry_t *last = &self->items[(self->head + self->count - 1) % self->capacity];
        if (last->index < from)
            return;
        self->bytes -= entry_size(last);
        entry_clear(last);
        self->count--;
    }
}

static bool tail_grow(tail_t *self) {
    size_t capacity = self->capacity ? self->capacity * 2 : 64;
    entry_t *items = malloc(capacity * sizeof *items);
    if (!items)
        return false;
    for (size_t i = 0; i < self->count; i++)
        items[i] = self->items[(self->head + i) % self->capacity];
    free(self->items);
    self->items = items;
    self->capacity = capacity;
    self->head = 0;
    return true;
}

void tail_push(tail_t *self, entry_t *entry, size_t most_bytes) {
    if (self->count) {
        const entry_t *last = &self->items[(self->head + self->count - 1) % self->capacity];
        if (last->index + 1 != entry->index)
            return;
    }
    size_t size = entry_size(entry);
    if (self->bytes + size > most_bytes && self->count)
        return;
    if (self->count == self->capacity && !tail_grow(self))
        return;
    self->items[(self->head + self->count++) % self->capacity] = *entry;
    self->bytes += size;
    memset(entry, 0, sizeof *entry);
}

const entry_t *tail_next(tail_t *self, uint64_t applied) {
    for (; self->count; self->count--) {
        entry_t *first = &self->items[self->head];
        if (first->index > applied)
            return first->index == applied + 1 ? first : NULL;
        self->bytes -= entry_size(first);
        entry_clear(first);
        self->head = (self->head + 1) % self->capacity;
    }
    return NULL;
}
