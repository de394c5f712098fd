/* locked_data.h: tells the readers of a snapshot which locked keys are data.
 *
 * Such a key is on its lock's lease, but does not end with it. Only the lock's record says so, and
 * those records come before the keys, in the order of their tokens.
 */
#ifndef DRAX_STORE_RECORD_LOCKED_DATA_H
#define DRAX_STORE_RECORD_LOCKED_DATA_H

#include "store/record/record.h"

/* A zeroed struct is empty. */
typedef struct locked_data {
    uint64_t *tokens;
    size_t count, capacity;
} locked_data_t;

/* Call this with each pair of kind PREFIX_LOCK, in order. DRAX_ECORRUPT, DRAX_ENOMEM. */
int locked_data_note(locked_data_t *self, slice_t key, slice_t value);
bool locked_data_has(const locked_data_t *self, const record_t *record);
void locked_data_free(locked_data_t *self);

#endif
