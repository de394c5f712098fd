/* hot.h: large values that are read again and again, so that they need not come from storage.
 *
 * Owns: copies of values, each under its key and the index of its last change. Must not know:
 * whether a value is still the key's, or who may read it. Storage says both, for every get.
 *
 * A value is copied when it is seen for the second time, so one that is read once costs no copy.
 * Its size counts from the first time on: what has been pushed out by then would not have stayed.
 *
 * Invariant: the sizes of all values, copied or only seen, are within the bound.
 */
#ifndef DRAX_ACTORS_GATEWAY_HOT_H
#define DRAX_ACTORS_GATEWAY_HOT_H

#include <stdbool.h>

#include "broker/pack/payload.h"

/* A value that no get has found in so long a time is forgotten. */
#define HOT_IDLE_MS 30000u

typedef struct hot hot_t;

/* For `bytes` of values. DRAX_ENOMEM. */
int hot_new(hot_t **out, size_t bytes);
void hot_destroy(hot_t **self_p);

/* A get has found that `key` has `value` since `index`. Without memory nothing is kept. */
void hot_offer(hot_t *self, slice_t key, uint64_t index, slice_t value, uint64_t now_ms);
/* The index of the copy that there is of `key`; 0: none. `*value` is borrowed until the copy is
 * forgotten or pushed out. */
uint64_t hot_find(hot_t *self, slice_t key, slice_t *value);
/* The key has no large value any more. */
void hot_forget(hot_t *self, slice_t key);
bool hot_empty(const hot_t *self);

void hot_expire(hot_t *self, uint64_t now_ms);
void hot_clear(hot_t *self);

#endif
