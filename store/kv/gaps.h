/* gaps.h: a small set of key intervals that are known to hold no live key.
 *
 * A deleted key stays behind as a tombstone, and a scan has to step over each one. A scan that has
 * crossed a long run of tombstones records the interval here, so that later scans can jump over it.
 *
 * Owns: copies of the intervals' bounds. Must not know what is scanned. Not thread-safe.
 *
 * Invariants
 *  1. The gaps are in key order, and neither overlap nor touch.
 *  2. Forgetting a gap is always safe. It happens when the set is full or memory is short.
 */
#ifndef DRAX_STORE_KV_GAPS_H
#define DRAX_STORE_KV_GAPS_H

#include "store/kv/kv.h"

#define GAPS_MOST 64u

typedef struct gap {
    slice_t low, high; /* no live key is >= `low` and < `high`; `high` of size 0: no end */
    uint64_t since;    /* the first version of the store for which that holds */
    uint64_t cost;     /* of finding it again, in any unit; a costly gap is kept longer */
} gap_t;

typedef struct gaps_item {
    gap_t gap;
    uint8_t *bytes; /* the storage for both bounds */
    size_t shared;  /* the length of the bounds' common prefix */
    uint64_t used;  /* when it was last added or found; 0: not since a new key split it */
    uint64_t worth; /* its cost, plus `floor` at that time */
    size_t lowered; /* how often it has grown at its low end */
} gaps_item_t;

/* A zeroed struct is an empty set. */
typedef struct gaps {
    gaps_item_t items[GAPS_MOST];
    size_t count;
    uint64_t uses;
    uint64_t floor; /* the worth of the last gap that was evicted */
} gaps_t;

void gaps_clear(gaps_t *self);
/* Copies the gap, and joins it with those that it overlaps or touches. Returns how often the result
 * has grown at its low end. */
size_t gaps_add(gaps_t *self, const gap_t *gap);
/* Reports that `key` becomes live. A gap that contains it is split. */
void gaps_fill(gaps_t *self, slice_t key);
/* Returns the gap that contains `key` or, with `or_ends`, ends at it. Returns NULL if there is
 * none. The result is valid until the set changes. */
const gap_t *gaps_find(gaps_t *self, slice_t key, bool or_ends);

/* Makes `out` a copy of `key` or, with `after`, the lowest key above it, and returns it. The caller
 * checks `out->failed`. */
slice_t gaps_bound(buffer_t *out, slice_t key, bool after);

#endif
