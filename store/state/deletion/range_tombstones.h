/* range_tombstones.h: markers for ranges and leases whose keys were deleted in bulk, while their
 * records are still in the store.
 *
 * Owns: the list of range tombstones, the rule for which records they cover, and walks that skip
 * those records. Must not know: why the keys were deleted, or who removes their records.
 *
 * The range tombstone of a lease covers the records that are attached to that lease. The range
 * tombstone of a range, such as a directory, covers the records in it that were written before its
 * revision. It is stored with one of these values:
 *
 *   value = prefix                              its span is all keys with this prefix
 *         | 0:u8 start_size:u32 start end       any other span
 *
 * Release 0.2.0 cannot read the second form. Only delete_range writes it, and that method needs
 * cluster version 2, at which 0.2.0 does not open the state.
 *
 * A range tombstone is local to this node: responses, the digest and snapshots are the same as if
 * the keys had been deleted one by one. So its records may be removed at any time, in steps of any
 * size.
 */
#ifndef DRAX_STORE_STATE_DELETION_RANGE_TOMBSTONES_H
#define DRAX_STORE_STATE_DELETION_RANGE_TOMBSTONES_H

#include "store/kv/gaps.h"
#include "store/overlay/merge.h"
#include "store/record/record.h"
#include "store/state/reads/span.h"
#include "store/state/writes/budget.h"

/* What the history keeps of the deleted keys (history_bulk.h). */
typedef enum { KEEPS_NOTHING, KEEPS_KEYS, KEEPS_PAIRS } keeps_t;

typedef struct range_tombstone {
    uint64_t revision; /* at which the keys were deleted */
    uint64_t lease;    /* the lease that ended; 0 for a range */
    uint64_t number;   /* its position among the deletions of that revision */
    span_t span;       /* the range's records, or the lease's index records */
    record_key_t next; /* clearing continues at this key */
    keeps_t keeps;
    /* The keys written in the range after the deletion, so that a walk can jump from one to the
     * next; some may have been deleted again; NULL if they are not known. */
    overlay_t *since;
} range_tombstone_t;

typedef struct range_tombstones {
    range_tombstone_t **items; /* in the order of the deletions */
    size_t count;
    size_t skipped;   /* covered records that walks have skipped since the last clearing */
    gaps_t gaps;      /* long runs of such records */
    budget_t *budget; /* walks charge their effort to this; borrowed; NULL if there are no walks */
} range_tombstones_t;

/* Returns NULL if out of memory. */
range_tombstone_t *range_tombstones_add(range_tombstones_t *self, uint64_t revision, uint64_t lease,
                                        const span_t *span);
/* Gives the key under which the range tombstone is stored. */
void range_tombstone_key(const range_tombstone_t *tombstone, record_key_t *out);
/* Appends the value with which it is stored. */
void range_tombstone_value(const range_tombstone_t *tombstone, buffer_t *out);
void range_tombstones_remove(range_tombstones_t *self, range_tombstone_t *tombstone);
void range_tombstones_free(range_tombstones_t *self);
/* Adds the stored range tombstones, which it reads with `at`. Fails with DRAX_ECORRUPT, DRAX_ENOMEM
 * or an error of the iterator. */
int range_tombstones_load(range_tombstones_t *self, kv_iterator_t *at);

/* Returns the range tombstone that covers the record of a data key, or NULL if the key is live. */
range_tombstone_t *range_tombstones_of(const range_tombstones_t *self, slice_t pair_key,
                                       const record_t *record);
/* The same, but of several it returns the oldest, which is the one that deleted the key. */
const range_tombstone_t *range_tombstones_first(const range_tombstones_t *self, slice_t pair_key,
                                                const record_t *record);
/* Whether a range tombstone covers this encoded record. A damaged record is never covered. */
bool range_tombstones_cover(const range_tombstones_t *self, slice_t pair_key, slice_t bytes);
/* Moves `pairs` to the data key that a lease's index record refers to. DRAX_ECORRUPT if that key
 * has no record. */
int lease_pair_find(merge_t *pairs, slice_t lease_key);
/* Must be called for every write of a data key. */
void range_tombstones_written(range_tombstones_t *self, slice_t pair_key);

/* Like merge_seek, merge_seek_before and merge_next, but they skip covered records. In a read that
 * may be interrupted, they can also fail with DRAX_EBUDGET. */
int range_tombstones_seek(range_tombstones_t *self, merge_t *walk, slice_t key);
int range_tombstones_seek_before(range_tombstones_t *self, merge_t *walk, slice_t key);
int range_tombstones_next(range_tombstones_t *self, merge_t *walk);

#endif
