/* history_bulk.h: bulk deletions in the history.
 *
 * A bulk deletion is a single change in its history record, however many keys it has. At first its
 * keys and pairs are the records that its range tombstone covers. As each of those is cleared, the
 * history notes its key and takes over its pair (store/record/version.h). So keeping a deletion
 * needs no memory for each key, and a watch reads only the keys in its own range.
 *
 * A deletion that is larger than the whole history may be leaves a hole instead, which fails only
 * the readers of its span.
 *
 * Invariant: each key of a deletion whose keys are kept is either covered or noted, and not both.
 */
#ifndef DRAX_STORE_STATE_HISTORY_HISTORY_BULK_H
#define DRAX_STORE_STATE_HISTORY_HISTORY_BULK_H

#include "store/state/history/versions.h"

/* Adds the deletion that `precount` has counted, and sets what its range tombstone keeps. */
int bulk_record(state_t *self, range_tombstone_t *tombstone, const precount_t *precount,
                history_type_t type);
/* After opening: finds out what each range tombstone keeps. */
int bulk_load(state_t *self);
/* Call this before the record of a key that was deleted in bulk is removed or replaced. */
int bulk_key_keep(state_t *self, const user_t *user);

/* DRAX_ECOMPACTED: a deletion after `revision` has dropped pairs in the span, and `*lost` is the
 * revision of the last such one. */
int bulk_holes_check(state_t *self, uint64_t revision, const span_t *span, uint64_t *lost);

/* Is called for each deleted key. `previous` is NULL unless the pair was asked for and is kept. */
typedef int bulk_key_fn(void *hint, slice_t key, const record_t *previous);

/* Visits the keys of a bulk change that lie in `span`, in order, until `visit` does not return 0.
 * DRAX_ECOMPACTED: they were dropped. */
int bulk_each(state_t *self, const history_change_t *change, const span_t *span, bool previous,
              bulk_key_fn *visit, void *hint);

#endif
