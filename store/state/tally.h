/* tally.h: what the keys of a directory, or of a lease, add up to, ahead of their deletion.
 *
 * A deletion has to look at each key. So a tally does that a part at a time, between entries, in
 * ranges of keys; a write in a range has that one counted anew. It is of this node alone and
 * changes nothing: a deletion without it comes to the same, and takes longer.
 */
#ifndef DRAX_STORE_STATE_TALLY_H
#define DRAX_STORE_STATE_TALLY_H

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

typedef struct tally {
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
} tally_t;

/* Bytes of all changes, as clients are told of them. */
static inline uint64_t tally_told(const tally_t *self) {
    return self->keys * HISTORY_EVENT_BYTES + self->key_bytes;
}

/* A range has up to so many times the keys from which on a deletion is a large one. */
#define TALLY_RANGE_SHARE 2u

struct state;

/* NULL: out of memory. */
tally_t *tally_new(uint64_t lease, slice_t prefix, uint64_t time_ms);
void tally_destroy(tally_t **self);
/* Is there one, and of these pairs? */
bool tally_is_of(const tally_t *self, slice_t prefix);
/* Counts one range (tally_count.c). Errors as of state_apply. */
int tally_step(struct state *state, tally_t *self);
/* The state's, if it is of these pairs; it is the caller's then. */
tally_t *tally_take(struct state *state, slice_t prefix);
/* All that it lacks. */
int tally_finish(struct state *state, tally_t *self);
static inline bool tally_complete(const tally_t *self) {
    return self->whole && !self->due;
}
/* The user's key is written or deleted; it was on one lease (0: none) and is on another. */
void tally_touch(tally_t *self, slice_t pair_key, uint64_t was, uint64_t is);

#endif
