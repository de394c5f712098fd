/* discovery.h: keeps the client's list of endpoints up to date while the cluster changes.
 *
 * The given endpoints are those of drax_new, or the current ones of its credentials file. The
 * learned endpoints are the members' addresses from `status`, which the client sends on each new
 * connection and then periodically. A node answers it from memory, even without a quorum.
 *
 * A client *forwards* while its own node, which is embedded or has its data directory, is a client
 * instance. That node refuses all calls, and its `status` names a member and the voters. The client
 * learns only those, connects to them with the node's cluster secret, and prefers that member in
 * the place of a given endpoint. It does so even if discovery is off.
 *
 * Invariants
 *  1. A learned connection becomes READY only after its node has reported the client's cluster id
 *     (identity.h). No call waits for it, because it may be unreachable.
 *  2. Learned connections are opened only while the given endpoints fail. The client keeps trying
 *     the given ones, and returns to the first that serves.
 *
 * Owns: the address and origin of each connection. Must not know: how the router opens and abandons
 * connections. All functions except discovery_open require the client's lock.
 */
#ifndef DRAX_CLI_DISCOVERY_H
#define DRAX_CLI_DISCOVERY_H

#include "cli/libdrax/client.h"

/* Creates the connections to the target's addresses, all IDLE. */
void discovery_open(drax_t *self);
/* With false, it also forgets what it has learned. */
void discovery_enable(drax_t *self, bool enabled);
/* Reads the credentials file again. Any given connection may have become ORIGIN_NONE afterwards. */
void discovery_reload(drax_t *self);

/* Whether it is time to ask for the members, for which a connection is needed. */
bool discovery_due(const drax_t *self, uint64_t now_ms);
/* When that will be, or UINT64_MAX. */
uint64_t discovery_next_ms(const drax_t *self);
/* Asks for the members if that is due, and reads the credentials again while calls fail. */
void discovery_turn(drax_t *self, uint64_t now_ms);

/* Sends `status` on a connection whose handshake has succeeded, if the client has a use for it. */
void discovery_ask(drax_t *self, connection_t *connection, uint64_t now_ms);
/* The node has refused a call. Call this before the connection counts as failed. */
void discovery_refused(drax_t *self, connection_t *connection, uint64_t now_ms);
/* Takes any response to `status`, and returns the part of it that describes the cluster, or NULL if
 * the client has no use for it. */
const drax_field_t *discovery_status(drax_t *self, connection_t *connection,
                                     const drax_field_t *status);
/* Takes that part from a node in the client's cluster. `first` says that the client has had
 * another cluster id until now, or none. */
void discovery_answered(drax_t *self, connection_t *connection, const drax_field_t *status,
                        bool first, uint64_t now_ms);
/* A given endpoint has turned out to be a client instance. Returns whether to close it. */
bool discovery_moves_on(drax_t *self, connection_t *connection);
/* Whether it forwards without the secret that the members need. `trouble` then says why. */
bool discovery_lacks_secret(const drax_t *self);

/* Whether the client returns to this endpoint when it serves. */
bool discovery_prefers(const drax_t *self, const connection_t *connection);
/* Whether calls currently go to an endpoint that only stands in for a preferred one. */
bool discovery_in_use(const drax_t *self);

#endif
