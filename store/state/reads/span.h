/* span.h: a range of keys of the ordered store, start <= key < end.
 *
 * A directory, a range of data keys and the index records of a lease are all spans, so the code
 * that counts and deletes keys needs only this one form.
 */
#ifndef DRAX_STORE_STATE_READS_SPAN_H
#define DRAX_STORE_STATE_READS_SPAN_H

#include "broker/rpc/rpc.h"
#include "store/record/record.h"

/* Both bounds are stored keys, which start with a PREFIX_ byte, so neither is empty. */
typedef struct span {
    record_key_t start, end;
} span_t;

/* The stored keys that start with `prefix`. */
void span_of_prefix(span_t *out, slice_t prefix);
/* The data keys of a range as a client gives it: an empty `end` means no upper bound. */
void span_of_range(span_t *out, slice_t start, slice_t end);
/* The data keys that are watched. */
void span_of_filter(span_t *out, const filter_t *filter);
/* The records that a deletion has to visit: its data keys, or the index records of its lease. */
void span_of_deletion(span_t *out, const deletion_t *deletion);

/* Whether it is all the keys that start with its `start`. */
bool span_is_prefix(const span_t *self);
bool span_is_empty(const span_t *self);
bool span_equal(const span_t *a, const span_t *b);
bool span_has(const span_t *self, slice_t key);

#endif
