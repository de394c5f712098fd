/* counts.c: see counts.h. */
#include "store/state/reads/counts.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/base/minmax.h"
#include "broker/error.h"

#define SECTIONS 4096u /* at most; then neighbors are merged in pairs */
#define SECTION_KEYS_LEAST 256u
#define SECTION_BYTES (2u << 20) /* of records; a section of large values has fewer keys */
#define SECTION_GROWTH 4u        /* a section that grew by this factor is counted again */
#define PAST_IN_USE_MS 1000u     /* the counts of a revision stay this long after their last use */
#define LEARN_KEYS 32u           /* fewer keys are not worth a new section */

static slice_t first_of(const counts_t *self, size_t at) {
    return (slice_t){self->items[at].first, self->items[at].first_size};
}

static slice_t end_of(const counts_t *self, size_t at) {
    static const uint8_t end[] = {PREFIX_USER + 1};
    return at + 1 < self->count ? first_of(self, at + 1) : (slice_t){end, sizeof end};
}

/* The section that holds `key`. */
static size_t section_find(const counts_t *self, slice_t key) {
    size_t low = 0, high = self->count;
    assert(high > 0);
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (kv_key_compare(first_of(self, middle), key) <= 0)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static void section_set(const counts_t *self, section_t *section, uint64_t keys) {
    section->keys = keys;
    section->known = keys <= SECTION_GROWTH * self->section_keys;
}

/* ---- keeping counts exact ---- */

void counts_change(counts_t *self, slice_t pair_key, int change) {
    assert(change == 1 || change == -1);
    section_t *section = self->count ? &self->items[section_find(self, pair_key)] : NULL;
    if (!section || !section->known)
        return;
    assert(change > 0 || section->keys > 0);
    section_set(self, section, change > 0 ? section->keys + 1 : section->keys - 1);
}

void counts_forget_key(counts_t *self, slice_t pair_key) {
    if (self->count)
        self->items[section_find(self, pair_key)].known = false;
}

void counts_forget(counts_t *self, const span_t *span) {
    if (!self->count)
        return;
    size_t at = section_find(self, record_key(&span->start));
    do
        self->items[at++].known = false;
    while (at < self->count && span_has(span, first_of(self, at)));
}

void counts_free(counts_t *self) {
    for (size_t i = 0; i < self->count; i++)
        free(self->items[i].first);
    free(self->items);
    *self = (counts_t){0};
}

/* ---- learning ---- */

/* Inserts an unknown section that starts at `first`. False: out of memory. */
static bool section_insert(counts_t *self, size_t at, slice_t first) {
    assert(self->count < SECTIONS && at <= self->count);
    if (!self->items)
        self->items = malloc(SECTIONS * sizeof *self->items);
    uint8_t *copy = self->items ? malloc(first.size) : NULL;
    if (!copy)
        return false;
    memmove(self->items + at + 1, self->items + at, (self->count++ - at) * sizeof *self->items);
    self->items[at] = (section_t){memcpy(copy, first.data, first.size), first.size, 0, false};
    return true;
}

static void sections_halve(counts_t *self) {
    size_t kept = 0;
    for (size_t i = 0; i < self->count; i += 2) {
        section_t joined = self->items[i];
        if (i + 1 < self->count) {
            const section_t *next = &self->items[i + 1];
            joined.known &= next->known;
            if (joined.known)
                section_set(self, &joined, joined.keys + next->keys);
            free(next->first);
        }
        self->items[kept++] = joined;
    }
    self->count = kept;
}

/* Records that the section `at`, whose count is unknown, has `keys` keys from `start` up to
 * `end`. */
static void section_learn(counts_t *self, size_t at, slice_t start, slice_t end, uint64_t keys) {
    assert(at < self->count && !self->items[at].known);
    bool starts = kv_key_compare(start, first_of(self, at)) == 0;
    bool ends = kv_key_compare(end, end_of(self, at)) == 0;
    if (keys < LEARN_KEYS && !(starts && ends))
        return;
    if (!starts && !section_insert(self, ++at, start))
        return;
    if (!ends && !section_insert(self, at + 1, end))
        return;
    section_set(self, &self->items[at], keys);
    self->learned++;
}

/* ---- counting ---- */

typedef struct counting {
    counts_t *counts;
    key_cursor_t *cursor;
    budget_t *budget;
    record_key_t from; /* `keys` keys were counted before this key */
    uint64_t keys;
    bool positioned; /* the walk is at the first live key at or after `from` */
} counting_t;

/* Counts keys of section `at` one by one, up to `end` or until they fill a new section. */
static int keys_visit(counting_t *self, size_t at, slice_t end) {
    key_cursor_t *walk = self->cursor;
    uint64_t keys = 0, bytes = 0;
    int rc = self->positioned ? 0 : budget_effort(self->budget, EFFORT_WALK_BYTES);
    if (rc == 0 && !self->positioned)
        rc = walk->seek(walk, record_key(&self->from));
    while (rc == 0 && walk->valid && kv_key_compare(walk->key, end) < 0) {
        if (keys == self->counts->section_keys || bytes >= SECTION_BYTES) {
            end = walk->key;
            break;
        }
        keys++;
        bytes += walk->key.size + walk->bytes;
        rc = walk->next(walk);
    }
    if (rc)
        return rc;
    record_key_t next;
    record_key_copy(&next, end);
    if (!self->counts->items[at].known)
        section_learn(self->counts, at, record_key(&self->from), record_key(&next), keys);
    record_key_copy(&self->from, record_key(&next));
    self->keys += keys;
    self->positioned = true;
    return budget_effort(self->budget, keys * LIMIT_KEY_COST_BYTES + bytes);
}

/* Adds up the known sections that follow, and then visits a part of the next one. */
static int count_step(counting_t *self, slice_t end) {
    counts_t *counts = self->counts;
    if (counts->count + 2 > SECTIONS)
        sections_halve(counts);
    assert(counts->count > 0 && counts->items[0].first_size == 1); /* invariant 1 */
    size_t first = section_find(counts, record_key(&self->from)), at = first;
    if (kv_key_compare(first_of(counts, at), record_key(&self->from)) == 0)
        for (size_t last = section_find(counts, end); at < last && counts->items[at].known; at++)
            self->keys += counts->items[at].keys;
    if (at == first)
        return keys_visit(self, at,
                          kv_key_compare(end_of(counts, at), end) < 0 ? end_of(counts, at) : end);
    record_key_copy(&self->from, first_of(counts, at));
    self->positioned = false;
    return 0;
}

int counts_get(counts_t *self, const count_query_t *query, key_cursor_t *cursor, budget_t *budget,
               uint64_t *out) {
    static const uint8_t first[] = {PREFIX_USER};
    counting_t counting = {.counts = self, .cursor = cursor, .budget = budget};
    uint64_t share = query->store_keys / (SECTIONS / SECTION_GROWTH);
    self->section_keys = MAX_OF(share, SECTION_KEYS_LEAST);
    int rc =
        self->count || section_insert(self, 0, (slice_t){first, sizeof first}) ? 0 : DRAX_ENOMEM;
    record_key_copy(&counting.from, query->start);
    while (rc == 0 && counting.keys <= query->most &&
           kv_key_compare(record_key(&counting.from), query->end) < 0)
        rc = count_step(&counting, query->end);
    *out = counting.keys;
    return rc;
}

/* ---- older revisions ---- */

/* NULL if all are in use, because counts that evicted each other would never finish. */
static struct past_count *past_find(past_counts_t *self, uint64_t revision, uint64_t time_ms) {
    struct past_count *oldest = self->items;
    for (struct past_count *item = self->items; item < self->items + PAST_COUNTS; item++) {
        if (item->revision == revision)
            return item;
        if (oldest->revision && (!item->revision || item->used_ms < oldest->used_ms))
            oldest = item;
    }
    if (oldest->revision && time_ms < oldest->used_ms + PAST_IN_USE_MS)
        return NULL;
    counts_free(&oldest->counts);
    oldest->revision = revision;
    return oldest;
}

int past_counts_get(past_counts_t *self, uint64_t revision, uint64_t time_ms,
                    const count_query_t *query, key_cursor_t *cursor, budget_t *budget,
                    uint64_t *out) {
    struct past_count *item = past_find(self, revision, time_ms);
    if (!item) {
        counts_t once = {0};
        int rc = counts_get(&once, query, cursor, budget, out);
        counts_free(&once);
        return rc;
    }
    uint64_t learned = item->counts.learned;
    int rc = counts_get(&item->counts, query, cursor, budget, out);
    self->learned += item->counts.learned - learned;
    item->used_ms = time_ms;
    return rc;
}

void past_counts_free(past_counts_t *self) {
    for (size_t i = 0; i < PAST_COUNTS; i++)
        counts_free(&self->items[i].counts);
}
