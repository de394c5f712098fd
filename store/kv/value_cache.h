/* value_cache.h: an LRU cache of values, by key.
 *
 * LevelDB's own cache holds blocks, which works poorly here. Popular keys are scattered, so most of
 * a cached block is useless. Each compaction invalidates the blocks, and a get searches every level
 * even if they are cached. This cache needs one lookup.
 *
 * Owns: copies of values. Must not know: the database. All functions except value_cache_destroy are
 * thread-safe.
 *
 * Invariant: while no write is in progress, a cached value equals the value in the database. A
 * reader takes a ticket before it reads the database, and the value that it then offers is dropped
 * if a write has finished in between. A writer calls value_cache_written, and then
 * value_cache_change for each key that it changed.
 */
#ifndef DRAX_STORE_KV_VALUE_CACHE_H
#define DRAX_STORE_KV_VALUE_CACHE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#include "broker/pack/pack.h"

typedef struct value_cache value_cache_t;

/* Creates a cache that uses up to about `bytes` of memory. Returns NULL if out of memory. */
value_cache_t *value_cache_new(size_t bytes);
/* `*self_p` may be NULL. */
void value_cache_destroy(value_cache_t **self_p);

/* If the key is cached, appends its value to `value` and returns true. */
bool value_cache_get(value_cache_t *self, slice_t key, buffer_t *value);
uint64_t value_cache_ticket(value_cache_t *self);
void value_cache_offer(value_cache_t *self, uint64_t ticket, slice_t key, slice_t value);

/* Reports that the database has finished a write. Returns false if the cache is empty, in which
 * case the changed keys need not be reported. */
bool value_cache_written(value_cache_t *self);
/* If the key is cached, replaces its value, or removes the key if `value` is NULL. */
void value_cache_change(value_cache_t *self, slice_t key, const slice_t *value);
/* Empties the cache. No other thread may read from it meanwhile. */
void value_cache_clear(value_cache_t *self);

#ifdef __cplusplus
}
#endif

#endif
