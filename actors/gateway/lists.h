/* lists.h: closes the view of a list whose client has gone.
 *
 * A view keeps memory and old files (actors/storage/view.c). Storage waits ten minutes for the
 * request of the next page, because a client may be slow, for example in a pipe. Only the gateway
 * can tell a slow client from one that has closed its connection.
 */
#ifndef DRAX_ACTORS_GATEWAY_LISTS_H
#define DRAX_ACTORS_GATEWAY_LISTS_H

#include "actors/gateway/node.h"
#include "actors/gateway/pending.h"

/* The interval between two looks at a connection. The first one also comes this long after a page,
 * so a client may ask for each page on a new connection. */
constexpr uint64_t GATEWAY_LIST_LOOK_MS = 3000;

typedef struct list_view {
    uint64_t id; /* 0: free */
    uint64_t connection_id;
    uint64_t answered_ms, look_ms;
} list_view_t;

typedef struct gateway_lists {
    const gateway_node_t *node;
    /* Storage does not report the views that it closes itself, so the oldest entry is reused. */
    list_view_t views[2 * PAST_VIEWS];
} gateway_lists_t;

/* Call this with each answer of storage to a request. */
void gateway_lists_answered(gateway_lists_t *self, const pending_t *pending, slice_t outcome);
/* The view that an answer to no request has opened, which nobody will use. 0: there is none. */
uint64_t gateway_lists_orphan(const gateway_lists_t *self, slice_t outcome);
/* The id of a view that should be closed now, which is then forgotten. 0: there is none. */
uint64_t gateway_lists_abandoned(gateway_lists_t *self);

#endif
