/* page.h: a page of pairs in an answer.
 *
 * Invariant: a page holds at most about LIMIT_PAGE_BYTES of pairs, or one pair: what is built stays
 * small whatever is asked for, with or without a limit.
 */
#ifndef DRAX_STORE_PAGE_H
#define DRAX_STORE_PAGE_H

#include <string.h>

#include "store/state/internal.h"

typedef struct page {
    buffer_t *pairs; /* packed */
    size_t count;
    uint64_t limit; /* 0: none */
    bool keys_only;
    state_t *lives;   /* not NULL: pairs tell what is left of theirs, */
    uint64_t time_ms; /* at this time */
    bool full; /* `more` */
} page_t;

/* An empty page, in the state's own buffer: one at a time. */
page_t page_begin(state_t *self, const request_t *request);
/* Adds a pair of the state as it is stored, or marks the page full. DRAX_ECORRUPT, DRAX_ENOMEM. */
int page_add(page_t *self, slice_t key, slice_t bytes);
/* `"pairs": [...]`, into a map that the caller has begun. */
void page_write(const page_t *self, buffer_t *out);
/* So many more keys are gone over. DRAX_ETOOLARGE: too many (keys_left). DRAX_EBUDGET. */
int page_keys_take(state_t *state, uint64_t keys);
/* Adds the pairs from where the walk stands on, until the page is full or the walk reaches its
 * bound. DRAX_ETOOLARGE and DRAX_EBUDGET as well. */
int page_fill(page_t *self, state_t *state, merge_t *walk);
/* `"ttl_ms": N`, likewise into a map. */
void ttl_write(uint64_t due_ms, uint64_t time_ms, buffer_t *out);

static inline bool key_prefixed(slice_t key, slice_t prefix) {
    return key.size >= prefix.size && memcmp(key.data, prefix.data, prefix.size) == 0;
}

#endif
