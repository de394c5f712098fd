/* grouping.h: a batch of outcomes, connection by connection.
 *
 * Connections take turns when requests are read, so a batch has theirs mixed. ZeroMQ's thread
 * begins to send as soon as a connection has one answer, and would send the rest in more packets,
 * each of which wakes the client. Given out together, a connection's answers share a packet.
 *
 * Invariant: the outcomes of one connection keep their order. Must not know: what they say.
 */
#ifndef DRAX_ACTORS_GATEWAY_GROUPING_H
#define DRAX_ACTORS_GATEWAY_GROUPING_H

#include "actors/gateway/pending.h"
#include "broker/message/block.h"

/* A longer batch is grouped in parts of so many. */
#define GROUPING_ITEMS 1024u

typedef struct grouped {
    uint64_t token;  /* of the request, which may have ended */
    uint64_t number; /* what the batch has beside the outcome */
    slice_t outcome; /* borrowed from the batch */
    uint32_t next;   /* of the same connection; index + 1, 0 = none */
    bool follows;    /* another of the same connection */
} grouped_t;

typedef struct grouping {
    pendings_t *pendings;
    batch_t *batch;
    const uint64_t *tokens;
    uint32_t count; /* of `items` */
    uint32_t first; /* those before it have been given out, with all that follow them */
    uint32_t next;  /* as in the item that was given out last */
    grouped_t items[GROUPING_ITEMS];
} grouping_t;

/* Borrows all three. `tokens` has one for each element of the batch; NULL: its numbers are. */
void grouping_begin(grouping_t *self, pendings_t *pendings, batch_t *batch, const uint64_t *tokens);
/* NULL: that was all. Requests may end between calls. */
const grouped_t *grouping_next(grouping_t *self);

#endif
