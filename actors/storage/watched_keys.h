/* watched_keys.h: the keys whose changes the gateway wants in full.
 *
 * The gateway sends a list of filters (past.h). Until a list is complete, all keys count as
 * watched. A zeroed value has no list. */
#ifndef DRAX_STORAGE_WATCHED_KEYS_H
#define DRAX_STORAGE_WATCHED_KEYS_H

#include "broker/message/past.h"

typedef enum { WATCHED_ALL, WATCHED_LISTING, WATCHED_LISTED } watched_state_t;

typedef struct watched_keys {
    watched_state_t state;
    size_t count, size;
    filter_t filters[PAST_LIST_FILTERS]; /* they borrow from `bytes` */
    uint8_t bytes[PAST_LIST_BYTES];
} watched_keys_t;

/* Forgets the list, and begins a new one. */
void watched_keys_begin(watched_keys_t *self);
/* Copies a filter into the list. A list that gets too long is dropped. */
void watched_keys_add(watched_keys_t *self, const filter_t *filter);
void watched_keys_end(watched_keys_t *self);
bool watched_keys_has(const watched_keys_t *self, slice_t key);

#endif
