/* page.h: a page of pairs in an answer.
 *
 * Invariant: a page holds at most about LIMIT_PAGE_BYTES of pairs, or one pair: what is built stays
 * small whatever is asked for, with or without a limit. A `whole` page holds up to
 * PAGE_WHOLE_BYTES.
 */
#ifndef DRAX_STORE_PAGE_H
#define DRAX_STORE_PAGE_H

#include <string.h>

#include "broker/base/minmax.h"
#include "store/state/internal.h"

#define PAGE_WHOLE_BYTES LIMIT_REQUEST_MAX_BYTES
#define PAGE_TOO_LARGE_TEXT "the pairs of the range have more than 16 MiB"

/* The fields of a pair besides its key and index. */
typedef enum {
    PAIR_VALUE = 1,
    PAIR_FULL = 2 /* created, version, and the lease if there is one */
} pair_form_t;

/* Packs the pair of a data key. `form` is a set of pair_form_t. */
void pair_pack(buffer_t *out, slice_t key, const record_t *record, unsigned form);

typedef struct page {
    buffer_t *pairs; /* packed */
    size_t count;
    uint64_t limit, max_bytes; /* 0: none */
    const budget_t *budget;    /* if not NULL, the page takes no further pair */
    uint64_t effort_end;       /* once the budget's effort is beyond this */
    bool keys_only;
    bool full_pairs, whole, sizes; /* the options `full`, `whole` and `sizes` */
    state_t *ttl_state;            /* if not NULL, pairs get their remaining TTL from it, */
    uint64_t time_ms;              /* at this time */
    bool full;                     /* `more` */
} page_t;

static inline size_t page_most_bytes(const page_t *self) {
    size_t most = self->whole ? PAGE_WHOLE_BYTES : LIMIT_PAGE_BYTES;
    return self->max_bytes ? (size_t) MIN_OF(self->max_bytes, most) : most;
}

/* An empty page, in the state's own buffer: one at a time. */
page_t page_begin(state_t *self, const request_t *request);
/* Adds a pair of the state as it is stored, or marks the page full. DRAX_ECORRUPT, DRAX_ENOMEM. */
int page_add(page_t *self, slice_t key, slice_t bytes);
/* The same for a record that has been parsed. */
int page_record_add(page_t *self, slice_t key, const record_t *record);
/* Whether a pair with this stored key and size of value fits. If not, the page is marked full. */
bool page_admits(page_t *self, slice_t key, size_t value_size);
/* Adds a key without a pair around it, or marks the page full. */
void page_key_add(page_t *self, slice_t key);
/* Whether a `whole` page was cut because of its size. The read then fails with TOO_LARGE. */
bool page_too_large(const page_t *self);
/* Appends the page as an array. */
void page_pack(const page_t *self, buffer_t *out);
/* So many more keys are gone over. DRAX_ETOOLARGE: too many (keys_left). DRAX_EBUDGET. */
int page_keys_take(state_t *state, uint64_t keys);
/* Adds the pairs from where the walk stands on, until the page is full or the walk reaches its
 * bound. DRAX_ETOOLARGE and DRAX_EBUDGET as well. */
int page_fill(page_t *self, state_t *state, merge_t *walk);
/* As page_fill, for a walk over a directory whose stored prefix has `prefix_size` bytes. Adds one
 * entry for each subdirectory instead of its keys. */
int page_shallow_fill(page_t *self, state_t *state, merge_t *walk, size_t prefix_size);
/* If the stored `key` lies in a subdirectory of such a directory, returns the size of that
 * subdirectory's stored prefix, and otherwise 0. */
size_t subdirectory_size(slice_t key, size_t prefix_size);
/* Fills the page for a range request, and counts the range unless it is `uncounted` (query.c). */
int range_page_fill(state_t *state, const request_t *request, page_t *page, uint64_t *count);
/* The handler of lease_get (query_leases.c). */
read_handler_t lease_answer;
/* Adds `"ttl_ms": N` to the map. N is at least 1, because what is due exists until it expires. */
void ttl_field_pack(map_t *map, uint64_t due_ms, uint64_t time_ms);

#endif
