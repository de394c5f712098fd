/* precount.h: what the keys of a directory, or of a lease, add up to, ahead of their deletion.
 *
 * A deletion has to look at each key. So a tally does that a part at a time, between entries, in
 * ranges of keys; a write in a range has that one counted anew. It is of this node alone and
 * changes nothing: a deletion without it comes to the same, and takes longer.
 */
#ifndef DRAX_STORE_STATE_PRECOUNT_H
#define DRAX_STORE_STATE_PRECOUNT_H

#include "store/record/history.h"
#include "store/record/record.h"

/* Keys that follow each other on the same lease. */
typedef struct run {
    uint64_t lease, keys;
    bool locked; /* held locks, each the key of its lease */
} run_t;

typedef struct range {
    uint8_t *first; /* it begins here, and ends where the next one begins */
    size_t first_size;
    bool counted;
    uint64_t digest, keys, expiring, key_bytes;
    buffer_t changes; /* as history has them (history_pack_delete) */
    buffer_t runs;    /* run_t */
} range_t;

typedef struct precount {
    uint64_t lease;      /* whose keys they are; 0: those of a directory */
    record_key_t prefix; /* of the users' pairs, or of those under the lease */
    record_key_t next;   /* ranges reach up to here, unless they are `whole` */
    bool whole;
    range_t *ranges;
    size_t count, capacity;
    size_t due;               /* ranges that are to be counted anew */
    uint64_t keys, key_bytes; /* of all ranges */
    bool lost;                /* that is more than history keeps: `changes` are not gathered */
    uint64_t wanted_ms;       /* cluster time when it was last asked for */
} precount_t;

/* Bytes of all changes, as clients are told of them. */
static inline uint64_t precount_announced(const precount_t *self) {
    return self->keys * HISTORY_EVENT_BYTES + self->key_bytes;
}

/* A range has up to so many times the keys from which on a deletion is a large one. */
#define PRECOUNT_RANGE_SHARE 2u

struct state;

/* NULL: out of memory. */
precount_t *precount_new(uint64_t lease, slice_t prefix, uint64_t time_ms);
void precount_destroy(precount_t **self);
/* Is there one, and of these pairs? */
bool precount_is_of(const precount_t *self, slice_t prefix);
/* Counts one range (precount_scan.c). Errors as of state_apply. */
int precount_step(struct state *state, precount_t *self);
/* The state's, if it is of these pairs; it is the caller's then. */
precount_t *precount_take(struct state *state, slice_t prefix);
/* All that it lacks. */
int precount_finish(struct state *state, precount_t *self);
static inline bool precount_complete(const precount_t *self) {
    return self->whole && !self->due;
}
/* The user's key is written or deleted; it was on one lease (0: none) and is on another. */
void precount_touch(precount_t *self, slice_t pair_key, uint64_t was, uint64_t is);

#endif
