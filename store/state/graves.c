/* graves.c: see graves.h.
 *
 * Invariant: while `since` of a directory is known, each key that exists in it is there.
 */
#include "store/state/graves.h"

#include <stdlib.h>

#include "broker/error.h"

#define GAP_RECORDS 64u         /* a walk remembers a run of at least so many deleted keys */
#define SINCE_BYTES (16u << 20) /* more is not remembered: walks then go over all that is gone */

/* ---- the list ---- */

static void grave_free(grave_t *grave) {
    overlay_destroy(&grave->since);
    free(grave);
}

grave_t *graves_add(graves_t *self, uint64_t revision, uint64_t lease, slice_t prefix) {
    grave_t **items = realloc(self->items, (self->count + 1) * sizeof(void *));
    if (!items)
        return NULL;
    self->items = items;
    grave_t *grave = calloc(1, sizeof *grave);
    if (!grave)
        return NULL;
    grave->revision = revision;
    grave->lease = lease;
    for (size_t i = self->count; !lease && i-- > 0 && items[i]->revision == revision;)
        grave->number += !items[i]->lease;
    grave->prefix.size = prefix.size;
    memcpy(grave->prefix.bytes, prefix.data, prefix.size);
    grave->next = grave->prefix;
    items[self->count++] = grave;
    return grave;
}

void grave_key(const grave_t *grave, record_key_t *out) {
    record_key_grave(out, grave->revision, grave->lease, grave->number);
}

bool graves_numbered(const graves_t *self) {
    for (size_t i = 0; i < self->count; i++)
        if (self->items[i]->number)
            return true;
    return false;
}

void graves_remove(graves_t *self, grave_t *grave) {
    size_t at = 0;
    while (self->items[at] != grave)
        at++;
    grave_free(grave);
    memmove(self->items + at, self->items + at + 1, (--self->count - at) * sizeof(void *));
    gaps_clear(&self->gaps); /* the deletion may have been taken back */
}

void graves_free(graves_t *self) {
    for (size_t i = 0; i < self->count; i++)
        grave_free(self->items[i]);
    free(self->items);
    gaps_clear(&self->gaps);
    *self = (graves_t){0};
}

static int grave_read(graves_t *self, slice_t key, slice_t value) {
    uint64_t revision, lease, number;
    if (record_key_grave_parse(key, &revision, &lease, &number) || !value.size ||
        value.size >= RECORD_KEY_BYTES)
        return DRAX_ECORRUPT;
    grave_t *grave = graves_add(self, revision, lease, value);
    if (grave)
        grave->number = number;
    return grave ? 0 : DRAX_ENOMEM;
}

int graves_load(graves_t *self, kv_iterator_t *at) {
    static const uint8_t first[] = {PREFIX_GRAVE};
    int rc = 0;
    for (kv_iterator_seek(at, (slice_t){first, sizeof first});
         rc == 0 && kv_iterator_valid(at) && kv_iterator_key(at).data[0] == PREFIX_GRAVE;
         kv_iterator_next(at))
        rc = grave_read(self, kv_iterator_key(at), kv_iterator_value(at));
    return rc ? rc : kv_iterator_error(at);
}

/* ---- what they hold ---- */

static bool in_directory(const grave_t *grave, slice_t pair_key) {
    slice_t prefix = record_key(&grave->prefix);
    return !grave->lease && pair_key.size >= prefix.size &&
           memcmp(pair_key.data, prefix.data, prefix.size) == 0;
}

grave_t *graves_of(const graves_t *self, slice_t pair_key, const record_t *record) {
    for (size_t i = self->count; i-- > 0;) {
        grave_t *grave = self->items[i];
        bool held = grave->lease ? record->lease == grave->lease
                                 : record->index < grave->revision && in_directory(grave, pair_key);
        if (held)
            return grave;
    }
    return NULL;
}

bool graves_hold(const graves_t *self, slice_t pair_key, slice_t bytes) {
    record_t record;
    return self->count && record_parse(bytes, &record) == 0 && graves_of(self, pair_key, &record);
}

int lease_pair_find(merge_t *users, slice_t under) {
    record_key_t key;
    uint64_t lease;
    slice_t user_key;
    int rc = record_key_lease_key_parse(under, &lease, &user_key);
    if (rc)
        return rc;
    record_key_user(&key, user_key);
    rc = merge_find(users, record_key(&key));
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
}

void graves_written(graves_t *self, slice_t pair_key) {
    gaps_fill(&self->gaps, pair_key);
    for (size_t i = 0; i < self->count; i++) {
        grave_t *grave = self->items[i];
        if (!grave->since || !in_directory(grave, pair_key))
            continue;
        overlay_node_t *node = overlay_find(grave->since, pair_key);
        if (!node && (overlay_bytes(grave->since) > SINCE_BYTES ||
                      !overlay_put(grave->since, NULL, pair_key, 0)))
            overlay_destroy(&grave->since);
    }
}

/* ---- walks ---- */

/* From a record that the grave holds to the next that may exist. */
static int grave_pass(const grave_t *grave, merge_t *walk) {
    if (!grave->since)
        return merge_next(walk);
    record_key_t target = grave->prefix;
    overlay_node_t *node = walk->reverse ? overlay_seek_before(grave->since, walk->key)
                                         : overlay_seek(grave->since, walk->key);
    if (!node && walk->reverse)
        return merge_seek_before(walk, record_key(&target));
    if (node) {
        slice_t key = overlay_node_key(node);
        if (kv_key_compare(key, walk->key) == 0)
            return merge_next(walk); /* what was written was taken back */
        memcpy(target.bytes, key.data, key.size);
        target.size = key.size;
    } else {
        target.bytes[target.size - 1]++; /* the first key behind the directory */
    }
    if (!walk->reverse)
        return merge_seek(walk, record_key(&target));
    target.bytes[target.size++] = 0; /* the first key behind that one */
    return merge_seek_before(walk, record_key(&target));
}

static int gap_pass(const gap_t *gap, merge_t *walk) {
    return walk->reverse ? merge_seek_before(walk, gap->low) : merge_seek(walk, gap->high);
}

/* The grave that holds the record where the walk stands; NULL also at a damaged record: who reads
 * it finds out. */
static const grave_t *grave_at(const graves_t *self, const merge_t *walk) {
    record_t record;
    bool user = self->count && walk->valid && walk->key.data[0] == PREFIX_USER;
    return user && record_parse(walk->value, &record) == 0 ? graves_of(self, walk->key, &record)
                                                           : NULL;
}

static int held_pass(graves_t *self, merge_t *walk, int rc) {
    record_key_t first, last;
    size_t passed = 0;
    for (const grave_t *grave; rc == 0 && (grave = grave_at(self, walk)); passed++) {
        const gap_t *gap = gaps_find(&self->gaps, walk->key, false);
        if (!passed)
            record_key_copy(&first, walk->key);
        record_key_copy(&last, walk->key);
        uint64_t step = gap || grave->since ? EFFORT_WALK_BYTES : LIMIT_KEY_COST_BYTES;
        rc = budget_effort(self->budget, step + walk->key.size + walk->value.size);
        if (rc == 0)
            rc = gap ? gap_pass(gap, walk) : grave_pass(grave, walk);
    }
    self->passed += passed;
    if (passed >= GAP_RECORDS) {
        record_key_t *low = walk->reverse ? &last : &first, *high = walk->reverse ? &first : &last;
        record_key_after(high, record_key(high));
        gaps_add(&self->gaps, &(gap_t){.low = record_key(low), .high = record_key(high)});
    }
    return rc;
}

int graves_seek(graves_t *self, merge_t *walk, slice_t key) {
    return held_pass(self, walk, merge_seek(walk, key));
}

int graves_seek_before(graves_t *self, merge_t *walk, slice_t key) {
    return held_pass(self, walk, merge_seek_before(walk, key));
}

int graves_next(graves_t *self, merge_t *walk) {
    return held_pass(self, walk, merge_next(walk));
}
