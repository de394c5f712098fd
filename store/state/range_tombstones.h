/* range_tombstones.h: directories and leases whose keys went all at once, and whose records are still there.
 *
 * Owns: the list of graves, which records they hold, and walks that leave those out. Must not know:
 * why keys went, and who clears their records away.
 *
 * A lease's grave holds the records on that lease; a directory's those in it that were written
 * before its revision. A grave is of this node alone: what users see, the digest and snapshots are
 * the same without it. So it may be cleared at any time, in steps of any size.
 */
#ifndef DRAX_STORE_STATE_RANGE_TOMBSTONES_H
#define DRAX_STORE_STATE_RANGE_TOMBSTONES_H

#include "store/kv/gaps.h"
#include "store/overlay/merge.h"
#include "store/record/record.h"
#include "store/state/budget.h"

typedef struct tombstone {
    uint64_t revision;   /* at which its keys went */
    uint64_t lease;      /* that they were on; 0: they were in a directory */
    uint64_t number;     /* tells apart the directories that one transaction deleted */
    record_key_t prefix; /* of the pairs to be cleared: users' keys, or those under the lease */
    record_key_t next;   /* clearing goes on here */
    overlay_t *since;    /* pairs written in the directory since then, so that walks find them among
                            all that is gone; some may be gone, too. NULL: not known */
} range_tombstone_t;

typedef struct tombstones {
    range_tombstone_t **items;
    size_t count;
    size_t passed;    /* records that walks went over in vain since the last clearing */
    gaps_t gaps;      /* where walks did that */
    budget_t *budget; /* that walks spend their effort from; borrowed. NULL: there are no walks */
} range_tombstones_t;

/* `prefix` begins with the kind of pair. NULL: out of memory. */
range_tombstone_t *range_tombstones_add(range_tombstones_t *self, uint64_t revision, uint64_t lease,
                                        slice_t prefix);
/* The key of its record. */
void range_tombstone_key(const range_tombstone_t *tombstone, record_key_t *out);
/* Has one of them a number? */
bool range_tombstones_numbered(const range_tombstones_t *self);
void range_tombstones_remove(range_tombstones_t *self, range_tombstone_t *tombstone);
void range_tombstones_free(range_tombstones_t *self);
/* Those whose records the iterator finds. DRAX_ECORRUPT, DRAX_ENOMEM, … */
int range_tombstones_load(range_tombstones_t *self, kv_iterator_t *at);

/* The one that holds the record of a user's key; NULL: the key exists. */
range_tombstone_t *range_tombstones_of(const range_tombstones_t *self, slice_t pair_key,
                                       const record_t *record);
/* The same of a record as it is stored; one that is damaged is held by none. */
bool range_tombstones_hold(const range_tombstones_t *self, slice_t pair_key, slice_t bytes);
/* Stands at the user's key that a record under a lease is for. */
int lease_pair_find(merge_t *users, slice_t under);
/* The user's key was written. */
void range_tombstones_written(range_tombstones_t *self, slice_t pair_key);

/* As merge_seek, merge_seek_before and merge_next, among users' keys that exist. Also
 * DRAX_EBUDGET, in a read that may be interrupted. */
int range_tombstones_seek(range_tombstones_t *self, merge_t *walk, slice_t key);
int range_tombstones_seek_before(range_tombstones_t *self, merge_t *walk, slice_t key);
int range_tombstones_next(range_tombstones_t *self, merge_t *walk);

#endif
