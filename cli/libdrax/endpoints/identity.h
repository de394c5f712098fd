/* identity.h: decides which cluster the client belongs to, because addresses get reused.
 *
 * The evidence is the response to `status`, which the client sends first on each connection. A new
 * client does not wait for it, and becomes *bound* to the first cluster that serves it or reports
 * a leader. A node that refuses to serve does neither.
 *
 * Invariants
 *  1. Once the client is bound, a connection carries nothing but `status` until its node has
 *     reported the client's cluster id. ZeroMQ never reconnects it (connection.h).
 *  2. The client moves to another cluster only if that has a leader and one of the given addresses,
 *     if it has just tried every address in use without finding a member of its own, and if either
 *      - every member has been replaced: a node that is not in the cluster has its address; or
 *      - the other cluster was restored from a snapshot of its own, and it has tried in vain to
 *        reach a member for CLIENT_RESTORE_PATIENCE_MS.
 *     It never moves to the address of a member that was removed, and does not take the cluster
 *     that it has left for a restore.
 *
 * Owns: the cluster id, the members' ids, and what was found at each address. Must not know: when
 * `status` is sent, how the router opens and abandons connections. All functions require the
 * client's lock.
 */
#ifndef DRAX_CLI_IDENTITY_H
#define DRAX_CLI_IDENTITY_H

#include "cli/libdrax/client.h"

typedef enum {
    IDENTITY_OPEN,    /* the client is not bound, and the node gives it no cluster */
    IDENTITY_SAME,    /* the node is in the client's cluster */
    IDENTITY_OTHER,   /* it is not, and the connection must be given up */
    IDENTITY_ADOPTED, /* the client was not bound, and has taken the node's cluster id */
    IDENTITY_MOVED    /* the client has left its cluster for the node's */
} identity_verdict_t;

/* Takes a node's `status`. */
identity_verdict_t identity_judge(drax_t *self, connection_t *connection,
                                  const drax_field_t *status, uint64_t now_ms);
/* Takes the newest list of the cluster's members. */
void identity_members_take(drax_t *self, const drax_field_t *members);
/* Binds a client that is not bound yet, because the connection has served a call. Returns true if
 * the node must be asked for `status` first. */
bool identity_served(drax_t *self, const connection_t *connection);
/* Records how an attempt to connect has ended, if it got no `status`. */
void identity_found(connection_t *connection, finding_t finding, uint64_t now_ms);
/* Must be called before a connection is given up. */
void identity_lost(drax_t *self, const connection_t *connection, uint64_t now_ms);

/* Whether the client needs to know its cluster. It does not if it has only asked nodes about
 * themselves, or if its node is in the same process. */
bool identity_needed(const drax_t *self);
/* Whether a READY connection may be used. */
bool identity_trusts(const drax_t *self, const connection_t *connection);
/* Whether an attempt to connect has failed recently, and since the client last had a member. */
bool identity_tried(const drax_t *self, const connection_t *connection, uint64_t now_ms);

/* Sets the client's `trouble` if the only nodes that respond are not in its cluster. */
void identity_explain(drax_t *self);

#endif
