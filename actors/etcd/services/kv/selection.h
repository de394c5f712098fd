/* selection.h: the result of an etcd range request, built from the pages of a native range.
 *
 * The native protocol returns keys in order, up to a limit. Filters by revision and other sort
 * orders are applied here, to the whole range. With a limit, a selection keeps about twice that
 * many pairs and one page, however large the range is. In the order of the keys, the pairs of each
 * page can be passed on at once.
 */
#ifndef DRAX_ACTORS_ETCD_SELECTION_H
#define DRAX_ACTORS_ETCD_SELECTION_H

#include "actors/etcd/services/kv/pairs.h"

/* Set `request`, which is borrowed, and leave the private fields zero. */
typedef struct selection {
    const Etcd__RangeRequest *request;
    bool measures; /* values have their sizes, but no bytes; `pairs` must borrow */
    bool uncounted;

    pair_list_t pairs;
    buffer_t last;   /* the last key of the previous page */
    uint64_t passed; /* the pairs that came before `pairs` */
    uint64_t count;  /* of the keys in the range, whatever the filters and the limit */
    size_t pages;
    bool more;     /* the limit has left out pairs */
    bool complete; /* no further page is needed */
} selection_t;

static inline bool sorts_by_key(const Etcd__RangeRequest *request) {
    return request->sort_target == ETCD__SORT_TARGET__KEY;
}

/* Writes the native `range` for the next page. The caller may add options. */
void selection_encode(const selection_t *self, encoder_t *out);
/* Adds the result of that request. False: out of memory. */
bool selection_add(selection_t *self, const fields_t *page);
/* Forgets the pairs so far, which the caller has sent. Only in the order of the keys. */
void selection_pass(selection_t *self);
/* Makes `out`, which is cleared, measure the rest of the selection. False: out of memory. */
bool selection_fork(const selection_t *self, selection_t *out);
/* The response without a header. The selection keeps owning the pairs. */
Etcd__RangeResponse selection_response(const selection_t *self);
/* Frees the pairs, and starts over with the same request. */
void selection_clear(selection_t *self);

#endif
