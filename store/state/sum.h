/* sum.h: computes a state's digest and counts from its replicated records.
 *
 * Owns: the validation of each record, and of the order of records. Must not know: where the
 * records come from.
 */
#ifndef DRAX_STORE_STATE_SUM_H
#define DRAX_STORE_STATE_SUM_H

#include "store/kv/kv.h"
#include "store/record/meta.h"
#include "store/record/record.h"

typedef struct sum {
    uint64_t digest, keys, expiring, leases, locks, waiters;
    uint64_t derived; /* the sum of the hashes of the derived records that should exist */
    struct {
        uint8_t client[RECORD_CLIENT_BYTES];
        size_t client_size; /* 0 until the first session */
        uint64_t floor;
        /* The argument hashes of the last page's ANSWER_APART entries. */
        uint64_t apart[ANSWERS_PAGE];
        uint64_t page;
        unsigned apart_mask;
    } session; /* the session that is being read */
} sum_t;

/* Adds the next record in key order. It may be of any replicated kind, but not a history record.
 * Its derived records are written to `derived`, unless that is NULL. DRAX_ECORRUPT if the record is
 * invalid or out of order. */
int sum_add(sum_t *self, kv_batch_t *derived, slice_t key, slice_t value);
/* For a record that a range tombstone covers: adds only its derived records, because these stay in
 * the store until the record is removed. */
int sum_add_bulk_deleted(sum_t *self, slice_t key, slice_t value);
/* Is this the first byte of a derived record's key? */
bool sum_kind_derived(uint8_t kind);
/* After the last record: whether the digest and the counts equal those in `meta`. */
bool sum_agrees(const sum_t *self, const meta_t *meta);
/* Copies the digest and the counts into `meta`. */
void sum_adopt(const sum_t *self, meta_t *meta);

/* Checks the history, which the digest does not cover. It starts as zeros. */
typedef struct history_chain {
    uint64_t last;     /* the revision at which the last record ends; 0: there was none */
    uint64_t versions; /* the hashes of the versions that are named, minus of those that exist */
    bool broken;
} history_chain_t;

/* Is this the first byte of the key of a history record, or of the history's index? */
bool history_chain_kind(uint8_t kind);
/* Adds the next pair of these kinds. Those of one kind must come in key order. */
void history_chain_add(history_chain_t *self, slice_t key, slice_t value);
/* After the last pair: whether the history is empty or leads to `revision` without a gap, and
 * whether it has exactly the versions that it names. */
bool history_chain_whole(const history_chain_t *self, uint64_t revision);

#endif
