/* sum.h: what all replicated records of a state add up to: its digest and counts.
 *
 * Owns: the check of each record, and of what it must come after. Must not know: where records come
 * from.
 */
#ifndef DRAX_STORE_STATE_SUM_H
#define DRAX_STORE_STATE_SUM_H

#include "store/kv/kv.h"
#include "store/record/meta.h"
#include "store/record/record.h"

typedef struct sum {
    uint64_t digest, keys, expiring, leases, locks, waiters;
    uint64_t derived; /* the sum of the hashes of the derived records that these call for */
    struct {
        uint8_t client[RECORD_CLIENT_BYTES];
        size_t client_size; /* 0: none yet */
        uint64_t floor;
        uint64_t apart[ANSWERS_PAGE]; /* of the page before: arguments of those that stand apart */
        uint64_t page;
        unsigned apart_mask;
    } session; /* of the record before, or one before that */
} sum_t;

/* Adds the next record in the order of keys, of any replicated kind but history. What follows from
 * it goes to `derived`, unless that is NULL. DRAX_ECORRUPT: there can be no such record. */
int sum_add(sum_t *self, kv_batch_t *derived, slice_t key, slice_t value);
/* Adds only the derived records of a deleted key, which stay as long as its own record does. */
int sum_add_bulk_deleted(sum_t *self, slice_t key, slice_t value);
/* Is this the first byte of a derived record's key? */
bool sum_kind_derived(uint8_t kind);
/* After all of them: is it what the state says of itself? */
bool sum_agrees(const sum_t *self, const meta_t *meta);
/* Makes it so. */
void sum_adopt(const sum_t *self, meta_t *meta);

#endif
