/* selection.h: decides which endpoint is current, and which connections the client needs.
 *
 * All calls go to `current`. If its connection is slow to open, the next endpoint is tried beside
 * it. A learned endpoint (discovery.h) becomes current only once its connection is READY.
 *
 * The router opens and closes the connections. All functions require the client's lock.
 */
#ifndef DRAX_CLI_SELECTION_H
#define DRAX_CLI_SELECTION_H

#include "cli/libdrax/client.h"

/* Moves on to the next endpoint, if this connection is the current one. */
void selection_leave(drax_t *self, const connection_t *connection);
/* Moves `current` to a connection that is READY or may be soon, and returns it if it must be opened
 * first. Otherwise returns NULL. */
connection_t *selection_advance(drax_t *self, uint64_t now_ms);
/* Where a call is to be sent, or NULL if it must wait for a given endpoint. */
connection_t *selection_destination(drax_t *self, const call_t *call);

/* When a connection that is OPENING counts as slow. Every endpoint has its turn within half of the
 * oldest call's time. */
uint64_t selection_hedge_end(const drax_t *self, const connection_t *connection);
bool selection_may_open(const connection_t *connection, uint64_t now_ms);

/* Whether the client needs a connection. */
bool selection_busy(const drax_t *self, uint64_t now_ms);
/* Whether it needs one, and every preferred endpoint has failed or is slow to open. */
bool selection_stranded(const drax_t *self, uint64_t now_ms);
/* Whether it needs no other learned connection, because the current one serves, and is preferred or
 * stands in for a client instance. */
bool selection_is_settled(const drax_t *self);
/* Whether an endpoint other than this connection's is READY or still worth waiting for. */
bool selection_others_may_serve(const drax_t *self, const connection_t *connection,
                                uint64_t now_ms);

#endif
