/* precount.h: the totals of the keys of a span or a lease, counted before they are deleted.
 *
 * A deletion has to look at every key, for example to update the digest. A precount does this work
 * in advance, one range of keys at a time, between entries. A write into a range makes that range
 * stale, and it is counted again.
 *
 * A precount is local to this node and changes nothing in the state. Without it, a deletion has the
 * same result but takes longer.
 */
#ifndef DRAX_STORE_STATE_DELETION_PRECOUNT_H
#define DRAX_STORE_STATE_DELETION_PRECOUNT_H

#include "store/record/history.h"
#include "store/state/reads/span.h"

/* Consecutive keys that are attached to the same lease (0: to none). */
typedef struct run {
    uint64_t lease, keys;
    bool locked; /* the keys are locks that are held under `lease` */
} run_t;

typedef struct range {
    uint8_t *first; /* the range starts at this key, and ends where the next range starts */
    size_t first_size;
    bool counted;
    uint64_t digest, keys, expiring, key_bytes, value_bytes;
    buffer_t runs; /* an array of run_t */
} range_t;

typedef struct precount {
    uint64_t lease;    /* the lease whose keys are counted; 0 for a span of data keys */
    span_t span;       /* the data keys, or the lease's index records */
    record_key_t next; /* the ranges end at this key, unless `reached_end` is set */
    bool reached_end;
    range_t *ranges;
    size_t count, capacity;
    size_t stale;                          /* the number of ranges that must be counted again */
    uint64_t keys, key_bytes, value_bytes; /* the sums over all ranges */
    span_t touched;     /* all the data keys that were counted lie in it; sizes 0: none was */
    uint64_t wanted_ms; /* the cluster time at which the count was last requested */
} precount_t;

/* A range has at most this many times the number of keys that makes a deletion large. */
#define PRECOUNT_RANGE_SHARE 2u

struct state;

/* Returns NULL if out of memory. */
precount_t *precount_new(uint64_t lease, const span_t *span, uint64_t time_ms);
void precount_destroy(precount_t **self);
/* Whether `self`, which may be NULL, counts exactly this span. */
bool precount_is_of(const precount_t *self, const span_t *span);
/* Counts one more range, or a stale one again. The count must not be complete. Fails with the
 * errors of state_apply. */
int precount_step(struct state *state, precount_t *self);
/* Removes the state's precount and returns it, if it is for this span. Otherwise returns NULL.
 * The caller owns the result. */
precount_t *precount_take(struct state *state, const span_t *span);
/* Repeats precount_step until the count is complete. */
int precount_finish(struct state *state, precount_t *self);
static inline bool precount_complete(const precount_t *self) {
    return self->reached_end && !self->stale;
}
/* Reports that a data key is written or deleted. `was` and `is` are its leases before and after the
 * change (0: none). */
void precount_touch(precount_t *self, slice_t pair_key, uint64_t was, uint64_t is);

#endif
