/* grouping.h: iterates over a batch of outcomes, grouped by connection.
 *
 * The gateway reads requests from its connections in turn, so a batch has them interleaved.
 * ZeroMQ's I/O thread starts to send as soon as a connection has one response, and would send the
 * rest in further packets, each of which wakes the client. If a connection's responses are sent
 * together, they share a packet.
 *
 * Invariant: the outcomes of one connection keep their order. Must not know: their contents.
 */
#ifndef DRAX_ACTORS_GATEWAY_GROUPING_H
#define DRAX_ACTORS_GATEWAY_GROUPING_H

#include "actors/gateway/pending.h"
#include "broker/message/block.h"

/* A longer batch is grouped in parts of this many outcomes. */
#define GROUPING_ITEMS 1024u

typedef struct grouped {
    uint64_t token;  /* of the request, which may have ended */
    uint64_t number; /* the number that the batch stores with the outcome */
    slice_t outcome; /* borrowed from the batch */
    uint32_t next;   /* the connection's next item, as index + 1; 0: none */
    bool follows;    /* an earlier item belongs to the same connection */
} grouped_t;

typedef struct grouping {
    pendings_t *pendings;
    batch_t *batch;
    const uint64_t *tokens;
    uint32_t count; /* of `items` */
    uint32_t first; /* the groups that start before this index have been returned */
    uint32_t next;  /* `next` of the item that was returned last */
    grouped_t items[GROUPING_ITEMS];
} grouping_t;

/* Borrows `pendings`, `batch` and `tokens`. `tokens` has the token of each element of the batch. If
 * it is NULL, the numbers in the batch are the tokens. */
void grouping_begin(grouping_t *self, pendings_t *pendings, batch_t *batch, const uint64_t *tokens);
/* Returns NULL at the end of the batch. Requests may end between calls. */
const grouped_t *grouping_next(grouping_t *self);

#endif
