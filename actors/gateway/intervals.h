/* intervals.h: a set of key ranges that finds the ranges that contain a key.
 *
 * It is an interval tree: an AVL tree that is ordered by the start of the ranges, in which each
 * node also knows the greatest end below it. Adding or removing a range takes O(log n), and so does
 * finding each range that contains a key.
 *
 * Owns: no memory, because the caller embeds the nodes. Must not know: what a range is for.
 */
#ifndef DRAX_ACTORS_GATEWAY_INTERVALS_H
#define DRAX_ACTORS_GATEWAY_INTERVALS_H

#include "broker/pack/payload.h"

typedef struct interval {
    slice_t start, end; /* start <= key < end; an empty end is no bound; both are borrowed */
    /* The rest belongs to the tree. */
    struct interval *children[2];
    const struct interval *furthest; /* the range with the greatest end in this subtree */
    int height;
    uint64_t number; /* in the order of adding; an address would differ from run to run */
} interval_t;

/* A zeroed struct is an empty set. */
typedef struct intervals {
    interval_t *root;
    uint64_t added;
} intervals_t;

/* The set may have several equal ranges. `interval` must stay in place until it is removed. */
void intervals_add(intervals_t *self, interval_t *interval);
/* `interval` must be in the set. */
void intervals_remove(intervals_t *self, interval_t *interval);
/* Calls `visit` for each range that contains `key`. It must not change the set. */
void intervals_find(const intervals_t *self, slice_t key,
                    void (*visit)(void *hint, interval_t *interval), void *hint);

#endif
