/* selection.h: the result of an etcd range request, built from the pages of a native range.
 *
 * The native protocol returns keys in order, up to a limit. Filters by revision and other sort
 * orders are applied here, to the whole range. With a limit, a selection keeps about twice that
 * many pairs and one page, however large the range is.
 */
#ifndef DRAX_ACTORS_ETCD_SELECTION_H
#define DRAX_ACTORS_ETCD_SELECTION_H

#include "actors/etcd/services/pairs.h"

/* Set `request`, which is borrowed, and leave the rest zero. */
typedef struct selection {
    const Etcd__RangeRequest *request;
    pair_list_t pairs;
    uint64_t count; /* of the keys in the range, whatever the filters and the limit */
    size_t pages;
    bool more;     /* the limit has left out pairs */
    bool complete; /* no further page is needed */
} selection_t;

/* Writes the native `range` for the next page. `last` is the last key of the previous page, if
 * there was one. The caller may add options. */
void selection_encode(const selection_t *self, slice_t last, encoder_t *out);
/* Adds the result of that request, and returns its last key in `*last`. False: out of memory. */
bool selection_add(selection_t *self, const fields_t *page, slice_t *last);
/* The response without a header. The selection keeps owning the pairs. */
Etcd__RangeResponse selection_response(const selection_t *self);
/* Frees the pairs, and starts over with the same request. */
void selection_clear(selection_t *self);

#endif
