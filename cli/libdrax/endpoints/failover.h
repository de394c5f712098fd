/* failover.h: the health probe that decides when to fail over from a node that is still connected.
 *
 * A node that has no quorum, has been removed or hangs keeps its connections open and does not
 * respond for seconds, or for ever in the case of a watch. But a cluster that is busy or holding an
 * election looks the same, and resending everything to another node would then only add load and
 * make outcomes unknown. So nodes are compared with a probe, a small read that needs a quorum.
 *
 *   trusted --a call is late, or watches are quiet--> suspect, and probed
 *           --one step later--> the other nodes are probed too
 *           --one step after one of them has responded--> fail over to that node
 *
 * The suspect is trusted again as soon as it serves a request. A step is a small fraction of the
 * late call's timeout.
 *
 * Owns: the probes, and the suspicion, which applies to one connection at a time. Must not know:
 * how the router opens and abandons connections. All functions require the client's lock.
 */
#ifndef DRAX_CLI_FAILOVER_H
#define DRAX_CLI_FAILOVER_H

#include "cli/libdrax/client.h"

/* Updates the suspicion and sends probes. Returns the connection to use instead of
 * self->failover.suspect, or NULL. */
connection_t *failover_turn(drax_t *self, uint64_t now_ms);
/* Whether the search for a better node currently needs connections to all endpoints. */
bool failover_searches(const drax_t *self, uint64_t now_ms);
/* When the turn after the one at `now_ms` is needed, or UINT64_MAX if none is. */
uint64_t failover_next_ms(const drax_t *self, uint64_t now_ms);

/* Sends a probe, unless the connection is not READY or was probed too recently. */
void failover_probe(connection_t *connection, uint64_t now_ms);

/* Records that a call was sent, or that its deadline has changed since. */
void failover_call_note(drax_t *self, const call_t *call);
/* Records that the connection delivered a response that needs a quorum. */
void failover_served(drax_t *self, connection_t *connection, uint64_t now_ms);
/* Records the response to a probe, whose result is `error`. */
void failover_probe_answered(drax_t *self, connection_t *connection, int error, uint64_t now_ms);
void failover_lost(drax_t *self, const connection_t *connection);

#endif
