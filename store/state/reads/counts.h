/* counts.h: how many keys lie between two keys, without visiting each of them every time.
 *
 * The key space is divided into sections. Counting a range visits the keys of sections whose count
 * is not known and remembers what it finds; every write keeps the known counts exact. So counting a
 * range again, or the rest of it for the next page, visits only the keys at its two ends. A count
 * that is interrupted continues where it stopped, although keys are written in between.
 *
 * Owns: the sections. It is a cache of this node alone: forgetting any part of it changes no
 * answer.
 *
 * Invariants
 *  1. The sections are in order and without gaps; the first one starts at the first user key.
 *  2. The count of a known section is the number of live keys in it.
 */
#ifndef DRAX_STORE_STATE_READS_COUNTS_H
#define DRAX_STORE_STATE_READS_COUNTS_H

#include "store/state/deletion/range_tombstones.h"

typedef struct section {
    uint8_t *first; /* it starts at this pair key, and ends where the next one starts */
    size_t first_size;
    uint64_t keys;
    bool known;
} section_t;

/* All zero: nothing is known. */
typedef struct counts {
    section_t *items;
    size_t count;
    uint64_t section_keys; /* new sections have up to this many keys */
    uint64_t learned;      /* how many sections were counted so far */
} counts_t;

typedef struct count_query {
    slice_t start, end;  /* stored keys, with PREFIX_USER: start <= key < end */
    uint64_t most;       /* counting may stop once there are more keys than this */
    uint64_t store_keys; /* in the whole store; sizes the sections */
} count_query_t;

/* Walks upwards over the keys that are counted. */
typedef struct key_cursor {
    int (*seek)(struct key_cursor *self, slice_t key);
    int (*next)(struct key_cursor *self);
    bool valid;
    slice_t key;
    size_t bytes; /* that were read for it besides the key */
} key_cursor_t;

/* Counts the keys that `query` names, using `cursor` and spending effort of `budget`. Errors of the
 * cursor, and DRAX_EBUDGET. */
int counts_get(counts_t *self, const count_query_t *query, key_cursor_t *cursor, budget_t *budget,
               uint64_t *out);

/* A key was created (`change` 1) or deleted (-1). */
void counts_change(counts_t *self, slice_t pair_key, int change);
/* The key may have been created or deleted. */
void counts_forget_key(counts_t *self, slice_t pair_key);
/* Any of the keys in `span` may have been created or deleted. */
void counts_forget(counts_t *self, const span_t *span);
void counts_free(counts_t *self);

/* The counts at older revisions, for the clients that are paging through one. They never change. */
#define PAST_COUNTS 16u
typedef struct past_counts {
    struct past_count {
        uint64_t revision, used_ms;
        counts_t counts;
    } items[PAST_COUNTS];
    uint64_t learned; /* as in counts_t, for all of them */
} past_counts_t;

/* As counts_get, with a cursor over the keys at `revision`. */
int past_counts_get(past_counts_t *self, uint64_t revision, uint64_t time_ms,
                    const count_query_t *query, key_cursor_t *cursor, budget_t *budget,
                    uint64_t *out);
void past_counts_free(past_counts_t *self);

#endif
