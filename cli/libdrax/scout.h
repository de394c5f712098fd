/* scout.h: finds out that a node which is connected does not serve, while another one does.
 *
 * A node without a majority, a removed one, or one that hangs keeps its connections and says
 * nothing for seconds; to a watch, for ever. But so does a whole cluster that is busy or elects,
 * and to send everything again elsewhere would only add to its load, and make outcomes unknown.
 * So nodes are compared by a probe: a small read that needs a majority.
 *
 *   trusted --a call is late, or watches are quiet--> suspect, and probed
 *           --a step later--> the others are probed too
 *           --a step after one of them has served--> left for that one
 *
 * The suspect is trusted again as soon as it serves. A step is a small part of the late call's
 * time.
 *
 * Owns: the suspicion, of one connection at a time, and the probes. Must not know: how connections
 * are opened and left, which the router does. All with the client's lock held.
 */
#ifndef DRAX_CLI_SCOUT_H
#define DRAX_CLI_SCOUT_H

#include "cli/libdrax/client.h"

/* Suspects and probes. NULL, or the connection to use instead of self->scout.suspect. */
connection_t *scout_turn(drax_t *self, uint64_t now_ms);
/* Are connections to all endpoints wanted? */
bool scout_searches(const drax_t *self, uint64_t now_ms);
/* When the next turn is needed, after the one at `now_ms`; UINT64_MAX: none is. */
uint64_t scout_next_ms(const drax_t *self, uint64_t now_ms);

/* The connection gave an answer that needs a majority. */
void scout_served(drax_t *self, connection_t *connection, uint64_t now_ms);
/* It answered its probe, with `error`. */
void scout_answered(drax_t *self, connection_t *connection, int error, uint64_t now_ms);
void scout_lost(drax_t *self, const connection_t *connection);

#endif
