/* value_cache.h: the values that were read last, by their keys.
 *
 * LevelDB caches blocks. Keys that are read often lie scattered, so most of a block is of no use,
 * each merge makes all of them void, and a get searches every level even so. Here it is one lookup.
 *
 * Owns: copies of values, the least recently used of which go when there is no room. Must not know:
 * the database. All but value_cache_destroy may be called from any thread.
 *
 * Invariant: while no write is under way, a kept value is the database's. A reader takes a ticket
 * before it asks the database, and what it offers is not kept if a write has ended since then. A
 * writer says so, and then tells of each key that it changed.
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

/* It takes up to `bytes` of memory, about. NULL: there is none. */
value_cache_t *value_cache_new(size_t bytes);
/* NULL is fine. */
void value_cache_destroy(value_cache_t **self_p);

/* True: the value is kept, and was appended to `value`. */
bool value_cache_get(value_cache_t *self, slice_t key, buffer_t *value);
uint64_t value_cache_ticket(value_cache_t *self);
void value_cache_offer(value_cache_t *self, uint64_t ticket, slice_t key, slice_t value);

/* The database has taken a write. False: nothing is kept, so its keys need not be told. */
bool value_cache_written(value_cache_t *self);
/* A key that is kept has this value now; NULL: it is forgotten. */
void value_cache_change(value_cache_t *self, slice_t key, const slice_t *value);
/* Forgets everything. Nobody may read meanwhile. */
void value_cache_clear(value_cache_t *self);

#ifdef __cplusplus
}
#endif

#endif
