/* gaps.c: see gaps.h. */
#include "store/kv/gaps.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/base/minmax.h"

/* If a full set has so many unused pieces of split gaps, one of those makes room. */
#define PIECES_MOST (GAPS_MOST / 4)

slice_t gaps_bound(buffer_t *out, slice_t key, bool after) {
    buffer_reset(out);
    buffer_append(out, key.data, key.size);
    if (after)
        buffer_append(out, "", 1);
    return (slice_t){out->data, out->size};
}

static bool ends_before(const gap_t *gap, slice_t key, bool or_at) {
    if (!gap->high.size)
        return false;
    int order = kv_key_compare(gap->high, key);
    return order < 0 || (or_at && order == 0);
}

/* The position of the first gap that ends after `key` or, with `or_ends`, at it. */
static size_t position_find(const gaps_t *self, slice_t key, bool or_ends) {
    size_t low = 0, high = self->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (ends_before(&self->items[middle].gap, key, !or_ends))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool begins_by(const gaps_t *self, size_t at, slice_t key) {
    return at < self->count && kv_key_compare(self->items[at].gap.low, key) <= 0;
}

/* Copies the bounds; with `after`, the gap begins just above `gap->low`. `bytes` is NULL if there
 * is no memory, or no key between the bounds. */
static gaps_item_t item_make(const gap_t *gap, bool after) {
    size_t low_size = gap->low.size + after;
    gaps_item_t item = {.bytes = calloc(1, low_size + gap->high.size + 1)};
    if (!item.bytes)
        return item;
    if (gap->low.size)
        memcpy(item.bytes, gap->low.data, gap->low.size);
    if (gap->high.size)
        memcpy(item.bytes + low_size, gap->high.data, gap->high.size);
    item.gap = *gap;
    item.gap.low = (slice_t){item.bytes, low_size};
    item.gap.high = (slice_t){item.bytes + low_size, gap->high.size};
    while (item.shared < low_size && item.shared < gap->high.size &&
           item.bytes[item.shared] == gap->high.data[item.shared])
        item.shared++;
    if (ends_before(&item.gap, item.gap.low, true)) {
        free(item.bytes);
        item.bytes = NULL;
    }
    return item;
}

static void items_remove(gaps_t *self, size_t at, size_t count) {
    assert(at + count <= self->count);
    for (size_t i = 0; i < count; i++)
        free(self->items[at + i].bytes);
    self->count -= count;
    memmove(self->items + at, self->items + at + count, (self->count - at) * sizeof *self->items);
}

static void item_use(gaps_t *self, gaps_item_t *item) {
    item->used = ++self->uses;
    item->worth = self->floor + item->gap.cost;
}

static bool is_worth_less(const gaps_item_t *a, const gaps_item_t *b) {
    return a->worth != b->worth ? a->worth < b->worth : a->used < b->used;
}

/* The GreedyDual policy: many cheap gaps do not push out a costly one, but every eviction raises
 * the floor, so an unused gap goes in the end. Among equal costs it evicts the least recently used.
 * Many new keys in one gap leave many narrow pieces, which must not push out the gaps in use. */
static size_t least_useful(const gaps_t *self) {
    const gaps_item_t *items = self->items;
    size_t pieces = 0, narrowest = 0, oldest = 0;
    for (size_t i = 0; i < self->count; i++) {
        if (items[i].used && (!items[oldest].used || is_worth_less(&items[i], &items[oldest])))
            oldest = i;
        if (!items[i].used && (pieces++ == 0 || items[i].shared > items[narrowest].shared))
            narrowest = i;
    }
    return pieces >= PIECES_MOST ? narrowest : oldest;
}

static void item_insert(gaps_t *self, const gaps_item_t *item) {
    if (!item->bytes)
        return;
    if (self->count == GAPS_MOST) {
        size_t evicted = least_useful(self);
        self->floor = MAX_OF(self->floor, self->items[evicted].worth);
        items_remove(self, evicted, 1);
    }
    size_t at = position_find(self, item->gap.low, false);
    assert(at == 0 || ends_before(&self->items[at - 1].gap, item->gap.low, false));
    assert(at == self->count || ends_before(&item->gap, self->items[at].gap.low, false));
    memmove(self->items + at + 1, self->items + at, (self->count - at) * sizeof *self->items);
    self->items[at] = *item;
    self->count++;
}

void gaps_clear(gaps_t *self) {
    items_remove(self, 0, self->count);
}

size_t gaps_add(gaps_t *self, const gap_t *gap) {
    gap_t joined = *gap;
    size_t first = position_find(self, gap->low, true), end = first, lowered = 0;
    for (; end < self->count && !ends_before(gap, self->items[end].gap.low, false); end++) {
        const gap_t *other = &self->items[end].gap;
        int order = kv_key_compare(other->low, joined.low);
        if (end == first)
            lowered = self->items[end].lowered + (order > 0);
        if (order < 0)
            joined.low = other->low;
        if (!other->high.size || ends_before(&joined, other->high, false))
            joined.high = other->high;
        joined.since = MAX_OF(joined.since, other->since);
        joined.cost = MAX_OF(joined.cost, other->cost);
    }
    gaps_item_t item = item_make(&joined, false);
    item.lowered = lowered;
    item_use(self, &item);
    items_remove(self, first, end - first);
    item_insert(self, &item);
    return lowered;
}

void gaps_fill(gaps_t *self, slice_t key) {
    size_t at = position_find(self, key, false);
    if (!begins_by(self, at, key))
        return;
    const gap_t *gap = &self->items[at].gap;
    gaps_item_t above = item_make(&(gap_t){key, gap->high, gap->since, gap->cost / 2}, true);
    gaps_item_t below = {0};
    if (key.size)
        below = item_make(&(gap_t){gap->low, key, gap->since, gap->cost / 2}, false);
    items_remove(self, at, 1);
    item_insert(self, &below);
    item_insert(self, &above);
}

const gap_t *gaps_find(gaps_t *self, slice_t key, bool or_ends) {
    size_t at = position_find(self, key, or_ends);
    if (!begins_by(self, at, key))
        return NULL;
    item_use(self, &self->items[at]);
    return &self->items[at].gap;
}
