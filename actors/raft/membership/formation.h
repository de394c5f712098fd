/* formation.h: decides whether a new node joins an existing cluster or bootstraps one, based on the
 * status of the nodes named by --peer.
 *
 * Owns: the last status of each of those nodes. Must not know: requests (seeker.h) and disks.
 *
 * If a peer is in a cluster, it is asked to add this node, unless this node is already a member. If
 * no peer is, the first node of the list bootstraps a cluster, but only when
 *
 *  1. every node of the list reports that it is new and has the same list, which includes the first
 *     node, and the same `as_etcd`, because each node writes the first log entry itself, and
 *  2. every other node has reported that it waits for the first node's id (raft_actor_await).
 *
 * So no node can be in a cluster that an earlier node at the same address bootstrapped before it
 * lost its disk. A node that reports that it waits knows of no cluster, and from then on hears of
 * the new cluster first.
 *
 * With `voters` N, the list needs at least N nodes, each of which may answer at several addresses.
 * The first N become the initial members, and the others join. A followed name must first rest for
 * `name_rest_ms`.
 *
 * Of a sampled name (peer_name.h), the first node holds a *roll call*: every address in turn must
 * meet both conditions, without one objection in between. It would not do to ask only the lowest
 * addresses, because a scale-out can make all of those new. The last nodes that have answered
 * become the initial members.
 *
 * A node neither bootstraps nor waits for a node that does, if
 *
 *  - it has the setting `existing`,
 *  - it has `voters` and has met a cluster or a client instance of one, which may only be out of
 *    reach now, or
 *  - its peers may not be all nodes, because its name is truncated or shared (peer_name.h).
 */
#ifndef DRAX_ACTORS_FORMATION_H
#define DRAX_ACTORS_FORMATION_H

#include "actors/raft/membership/peer_name.h"
#include "actors/raft/raft_actor.h"
#include "broker/config/config.h"
#include "broker/rpc/members.h"

typedef struct formation formation_t;

/* All arguments except `out` are borrowed. Returns 0 or DRAX_ENOMEM. */
int formation_new(formation_t **out, raft_actor_t *raft, const settings_t *settings,
                  peer_name_t *name);
void formation_destroy(formation_t **self);
/* Forgets all statuses, because the peers have changed. Logs it if there are none. */
void formation_restart(formation_t *self);

/* Takes the peer's status, or NULL if its response was an error or malformed. It stays valid until
 * the next status or formation_miss. With a `veto` (seeker_io_t), it counts as not received. */
void formation_hear(formation_t *self, size_t peer, const rpc_node_t *node, const char *veto);
/* Call this before a request to the peer, unless a member_add is pending. Returns whether that
 * request is member_add, and then writes its ticket. */
bool formation_adds(formation_t *self, size_t peer, uint32_t *ticket);
/* Takes the `response` to member_add. `node` is its result, or NULL if it has none. */
void formation_added(formation_t *self, size_t peer, const rpc_node_t *node,
                     const rpc_response_t *response);
/* Whether the peer, which has just responded, should be asked again after only a short pause,
 * because a bootstrap may be under way. Without `voters`, this is false for a member of a cluster:
 * the full pause before member_add lets the other peers report that they are in a different
 * cluster. With `voters`, member_add follows as soon as all of them have responded. */
bool formation_hurries(const formation_t *self, size_t peer);
/* Whether a peer of the sample should keep its address, because this node can join through it. */
bool formation_keeps(const formation_t *self, size_t peer);
/* Whether the response of `peer` may make this node a client instance, which is for good: the other
 * peers have had their say, and none has another cluster. */
bool formation_is_unanimous(formation_t *self, size_t peer);
/* Call this before a peer of the sample gets another address. */
void formation_pass(formation_t *self, size_t peer);
/* Records that the peer did not respond in time. */
void formation_miss(formation_t *self, size_t peer);

/* Writes the latest reason why the node has not joined yet. */
void formation_obstacle(const formation_t *self, char *out, size_t size);

#endif
