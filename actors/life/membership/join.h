/* join.h: runs the seeker (seeker.h) in the raft actor's loop, on real sockets and name servers.
 *
 * Owns: a DEALER socket to the gateway of each peer, including this node's own if it is in the
 * list, and the lookups. Must not know: whom to ask and when, and what the messages mean.
 *
 * If the seeker finds that the cluster enabled authentication while this node was away, the node
 * enables it too, because no leader can reach it otherwise.
 *
 * If the other members could not reach this node (reach.h), it ends the loop before the node joins
 * or moves.
 */
#ifndef DRAX_ACTORS_JOIN_H
#define DRAX_ACTORS_JOIN_H

#include "actors/life/loop.h"
#include "actors/life/security.h"
#include "actors/life/transport.h"
#include "actors/raft/raft_actor.h"

typedef struct join join_t;

/* `security`, including its settings, `transport` (NULL for TCP) and `log` are borrowed. Returns 0
 * or DRAX_ENOMEM. */
int join_new(join_t **out, void *context, loop_t *loop, raft_actor_t *raft, security_t *security,
             const transport_t *transport, const log_t *log);
void join_destroy(join_t **self);

/* Writes why the node has not joined a cluster yet, or "". */
void join_obstacle(const join_t *self, char *out, size_t size);
/* Why the node must not take part in its cluster, which ends the loop; otherwise NULL. */
const char *join_refusal(const join_t *self);

#endif
