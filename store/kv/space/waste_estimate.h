/* waste_estimate.h: estimates how much space writes have made unnecessary, so that the store is
 * cleaned or compacted when that pays, and is left alone otherwise.
 *
 * What a write frees depends on the record that it replaces, and looking that up would double the
 * cost of a flush. So it is looked up only for keys that may have a value in the value log,
 * according to a Bloom filter, and for a sample of the deletions.
 *
 * Owns: the filter. Nothing that is stored depends on the estimates.
 *
 * Invariant: unless it is `unknown`, `logged` has every key whose record refers to the value log.
 */
#ifndef DRAX_STORE_KV_SPACE_WASTE_ESTIMATE_H
#define DRAX_STORE_KV_SPACE_WASTE_ESTIMATE_H

#include <stdatomic.h>

#include "broker/pack/pack.h"

#define WASTE_SAMPLE 16U   /* one of so many deletions is looked up, */
#define WASTE_SAMPLES 512U /* and at most so many in one batch */

/* Each function needs the store's write lock, except waste_renew_add. It starts as zeros. */
typedef struct waste {
    _Atomic uint8_t *logged; /* NULL: no key is in it */
    _Atomic uint8_t *next;   /* the filter that will replace it; NULL: none is being built */
    bool unknown;            /* any key may refer to the value log */
    unsigned deletions;      /* counts them, for the sample */
} waste_t;

void waste_free(waste_t *self);

/* Notes that the key's record refers to the value log. */
void waste_logged(waste_t *self, slice_t key);
bool waste_may_be_logged(const waste_t *self, slice_t key);

/* Keys never leave the filter, so it is built again whenever all records are read anyway. Between
 * begin and end, one other thread adds the keys that it finds. `complete`: it has seen them all. */
void waste_renew_begin(waste_t *self);
void waste_renew_add(const waste_t *self, slice_t key);
void waste_renew_end(waste_t *self, bool complete);

#endif
