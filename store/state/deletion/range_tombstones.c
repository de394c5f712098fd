/* range_tombstones.c: see range_tombstones.h.
 *
 * Invariant: if a range tombstone has a `since`, that lists every live key in its span.
 */
#include "store/state/deletion/range_tombstones.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/error.h"

#define GAP_RECORDS 64u         /* a walk remembers a run of at least so many deleted keys */
#define SINCE_BYTES (16u << 20) /* a larger `since` is dropped, which slows walks */
#define SPAN_HEADER_BYTES 5u    /* of a stored span that is not a prefix */

/* ---- the list ---- */

static void range_tombstone_free(range_tombstone_t *tombstone) {
    overlay_destroy(&tombstone->since);
    free(tombstone);
}

range_tombstone_t *range_tombstones_add(range_tombstones_t *self, uint64_t revision, uint64_t lease,
                                        const span_t *span) {
    assert(!span_is_empty(span));
    range_tombstone_t **items = realloc(self->items, (self->count + 1) * sizeof(void *));
    if (!items)
        return NULL;
    self->items = items;
    range_tombstone_t *tombstone = calloc(1, sizeof *tombstone);
    if (!tombstone)
        return NULL;
    tombstone->revision = revision;
    tombstone->lease = lease;
    for (size_t i = self->count; i > 0 && items[i - 1]->revision == revision; i--)
        tombstone->number++;
    tombstone->span = *span;
    tombstone->next = span->start;
    items[self->count++] = tombstone;
    return tombstone;
}

void range_tombstone_key(const range_tombstone_t *tombstone, record_key_t *out) {
    record_key_range_tombstone(out, tombstone->revision, tombstone->lease, tombstone->number);
}

void range_tombstone_value(const range_tombstone_t *tombstone, buffer_t *out) {
    const span_t *span = &tombstone->span;
    if (span_is_prefix(span)) {
        buffer_append(out, span->start.bytes, span->start.size);
        return;
    }
    uint8_t header[SPAN_HEADER_BYTES] = {0};
    be32_write(header + 1, (uint32_t) span->start.size);
    buffer_append(out, header, sizeof header);
    buffer_append(out, span->start.bytes, span->start.size);
    buffer_append(out, span->end.bytes, span->end.size);
}

void range_tombstones_remove(range_tombstones_t *self, range_tombstone_t *tombstone) {
    size_t at = 0;
    while (at < self->count && self->items[at] != tombstone)
        at++;
    assert(at < self->count);
    range_tombstone_free(tombstone);
    memmove(self->items + at, self->items + at + 1, (--self->count - at) * sizeof(void *));
    gaps_clear(&self->gaps); /* the deletion may have been rolled back */
}

void range_tombstones_free(range_tombstones_t *self) {
    for (size_t i = 0; i < self->count; i++)
        range_tombstone_free(self->items[i]);
    free(self->items);
    gaps_clear(&self->gaps);
    *self = (range_tombstones_t){0};
}

static bool bound_valid(slice_t bound) {
    return bound.size > 0 && bound.size < RECORD_KEY_BYTES && bound.data[0] != UINT8_MAX;
}

static int span_parse(slice_t value, span_t *out) {
    if (bound_valid(value) && value.data[0] != 0) {
        span_of_prefix(out, value);
        return 0;
    }
    slice_t header, start, end = value;
    if (slice_take(&end, SPAN_HEADER_BYTES, &header) || header.data[0] != 0 ||
        slice_take(&end, be32_read(header.data + 1), &start))
        return DRAX_ECORRUPT;
    if (!bound_valid(start) || !bound_valid(end))
        return DRAX_ECORRUPT;
    record_key_copy(&out->start, start);
    record_key_copy(&out->end, end);
    return span_is_empty(out) ? DRAX_ECORRUPT : 0;
}

static int range_tombstone_read(range_tombstones_t *self, slice_t key, slice_t value) {
    uint64_t revision, lease, number;
    span_t span;
    if (record_key_range_tombstone_parse(key, &revision, &lease, &number) ||
        span_parse(value, &span))
        return DRAX_ECORRUPT;
    range_tombstone_t *tombstone = range_tombstones_add(self, revision, lease, &span);
    if (!tombstone)
        return DRAX_ENOMEM;
    tombstone->number = number;
    size_t at = self->count - 1; /* stored keys have the lease before the number */
    for (; at && self->items[at - 1]->revision == revision && self->items[at - 1]->number > number;
         at--)
        self->items[at] = self->items[at - 1];
    self->items[at] = tombstone;
    return 0;
}

int range_tombstones_load(range_tombstones_t *self, kv_iterator_t *at) {
    static const uint8_t first[] = {PREFIX_RANGE_TOMBSTONE};
    int rc = 0;
    for (kv_iterator_seek(at, (slice_t){first, sizeof first});
         rc == 0 && kv_iterator_valid(at) && kv_iterator_key(at).data[0] == PREFIX_RANGE_TOMBSTONE;
         kv_iterator_next(at))
        rc = range_tombstone_read(self, kv_iterator_key(at), kv_iterator_value(at));
    return rc ? rc : kv_iterator_error(at);
}

/* ---- which records they cover ---- */

static bool in_range(const range_tombstone_t *tombstone, slice_t pair_key) {
    return !tombstone->lease && span_has(&tombstone->span, pair_key);
}

static bool covers(const range_tombstone_t *tombstone, slice_t pair_key, const record_t *record) {
    return tombstone->lease ? record->lease == tombstone->lease
                            : record->index < tombstone->revision && in_range(tombstone, pair_key);
}

range_tombstone_t *range_tombstones_of(const range_tombstones_t *self, slice_t pair_key,
                                       const record_t *record) {
    for (size_t i = self->count; i-- > 0;)
        if (covers(self->items[i], pair_key, record))
            return self->items[i];
    return NULL;
}

const range_tombstone_t *range_tombstones_first(const range_tombstones_t *self, slice_t pair_key,
                                                const record_t *record) {
    for (size_t i = 0; i < self->count; i++)
        if (covers(self->items[i], pair_key, record))
            return self->items[i];
    return NULL;
}

bool range_tombstones_cover(const range_tombstones_t *self, slice_t pair_key, slice_t bytes) {
    record_t record;
    return self->count && record_parse(bytes, &record) == 0 &&
           range_tombstones_of(self, pair_key, &record);
}

int lease_pair_find(merge_t *pairs, slice_t lease_key) {
    record_key_t key;
    uint64_t lease;
    slice_t data_key;
    int rc = record_key_lease_key_parse(lease_key, &lease, &data_key);
    if (rc)
        return rc;
    record_key_user(&key, data_key);
    rc = merge_find(pairs, record_key(&key));
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
}

void range_tombstones_written(range_tombstones_t *self, slice_t pair_key) {
    assert(pair_key.size && pair_key.data[0] == PREFIX_USER);
    gaps_fill(&self->gaps, pair_key);
    for (size_t i = 0; i < self->count; i++) {
        range_tombstone_t *tombstone = self->items[i];
        if (!tombstone->since || !in_range(tombstone, pair_key))
            continue;
        overlay_node_t *node = overlay_find(tombstone->since, pair_key);
        if (!node && (overlay_bytes(tombstone->since) > SINCE_BYTES ||
                      !overlay_put(tombstone->since, NULL, pair_key, 0)))
            overlay_destroy(&tombstone->since);
    }
}

/* ---- walks ---- */

/* Moves from a record that the range tombstone covers to the next record that may be live. */
static int range_tombstone_skip(const range_tombstone_t *tombstone, merge_t *walk) {
    if (!tombstone->since)
        return merge_next(walk);
    assert(!tombstone->lease);
    const span_t *span = &tombstone->span;
    overlay_node_t *node = walk->reverse ? overlay_seek_before(tombstone->since, walk->key)
                                         : overlay_seek(tombstone->since, walk->key);
    if (!node)
        return walk->reverse ? merge_seek_before(walk, record_key(&span->start))
                             : merge_seek(walk, record_key(&span->end));
    slice_t key = overlay_node_key(node);
    if (kv_key_compare(key, walk->key) == 0)
        return merge_next(walk); /* the write of this key was rolled back */
    if (!walk->reverse)
        return merge_seek(walk, key);
    record_key_t after;
    record_key_after(&after, key);
    return merge_seek_before(walk, record_key(&after));
}

static int gap_skip(const gap_t *gap, merge_t *walk) {
    return walk->reverse ? merge_seek_before(walk, gap->low) : merge_seek(walk, gap->high);
}

/* Returns the range tombstone that covers the record at the walk's position, or NULL. A damaged
 * record also gives NULL, so that the caller reads it and finds the damage. */
static const range_tombstone_t *range_tombstone_at(const range_tombstones_t *self,
                                                   const merge_t *walk) {
    record_t record;
    bool is_pair = self->count && walk->valid && walk->key.data[0] == PREFIX_USER;
    return is_pair && record_parse(walk->value, &record) == 0
               ? range_tombstones_of(self, walk->key, &record)
               : NULL;
}

static int covered_skip(range_tombstones_t *self, merge_t *walk, int rc) {
    assert(self->budget);
    record_key_t first, last;
    size_t skipped = 0;
    for (const range_tombstone_t *tombstone;
         rc == 0 && (tombstone = range_tombstone_at(self, walk)); skipped++) {
        const gap_t *gap = gaps_find(&self->gaps, walk->key, false);
        if (!skipped)
            record_key_copy(&first, walk->key);
        record_key_copy(&last, walk->key);
        uint64_t step = gap || tombstone->since ? EFFORT_WALK_BYTES : LIMIT_KEY_COST_BYTES;
        rc = budget_effort(self->budget, step + walk->key.size + walk->value.size);
        if (rc == 0)
            rc = gap ? gap_skip(gap, walk) : range_tombstone_skip(tombstone, walk);
    }
    self->skipped += skipped;
    if (skipped >= GAP_RECORDS) {
        record_key_t *low = walk->reverse ? &last : &first, *high = walk->reverse ? &first : &last;
        record_key_after(high, record_key(high));
        gaps_add(&self->gaps, &(gap_t){.low = record_key(low), .high = record_key(high)});
    }
    return rc;
}

int range_tombstones_seek(range_tombstones_t *self, merge_t *walk, slice_t key) {
    return covered_skip(self, walk, merge_seek(walk, key));
}

int range_tombstones_seek_before(range_tombstones_t *self, merge_t *walk, slice_t key) {
    return covered_skip(self, walk, merge_seek_before(walk, key));
}

int range_tombstones_next(range_tombstones_t *self, merge_t *walk) {
    return covered_skip(self, walk, merge_next(walk));
}
