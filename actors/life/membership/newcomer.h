/* newcomer.h: decides whether a new node joins an existing cluster or bootstraps one, based on the
 * status of the nodes named by --peer.
 *
 * Owns: the last status of each of those nodes. Must not know: sockets (see join.h) and disks.
 *
 * If a peer is in a cluster, it is asked to add this node, unless this node is already a member. If
 * no peer is, the first node of the list bootstraps a cluster, but only when
 *
 *  1. every node of the list reports that it is new and has the same list, which includes the first
 *     node, and
 *  2. every other node has reported that it waits for the first node's id (raft_actor_await).
 *
 * So no node can be in a cluster that an earlier node at the same address bootstrapped before it
 * lost its disk. A node that reports that it waits knows of no cluster, and from then on hears of
 * the new cluster first.
 */
#ifndef DRAX_ACTORS_NEWCOMER_H
#define DRAX_ACTORS_NEWCOMER_H

#include "actors/raft/raft_actor.h"
#include "broker/config/config.h"
#include "broker/pack/pack.h"

typedef struct newcomer newcomer_t;

/* All arguments except `out` are borrowed. Returns 0 or DRAX_ENOMEM. */
int newcomer_new(newcomer_t **out, raft_actor_t *raft, const settings_t *settings,
                 const log_t *log);
void newcomer_destroy(newcomer_t **self);

/* Returns why this node must not form a cluster with the `members` that the peer at index `peer`
 * has reported, or NULL if it may. A reason that is not "" is logged. */
typedef const char *newcomer_veto_fn(void *hint, size_t peer, const config_t *members);
/* A status that `veto` rejects counts as not received. */
void newcomer_veto_set(newcomer_t *self, newcomer_veto_fn *veto, void *hint);

/* Writes the next request for the peer at index `peer`. The peer's previous status stays valid
 * until it responds or times out. Returns false if memory runs out. */
bool newcomer_ask(newcomer_t *self, size_t peer, buffer_t *request);
/* Handles a message from the peer. Returns false if it is not the response to the last request. */
bool newcomer_hear(newcomer_t *self, size_t peer, slice_t payload);
/* Records that the peer did not respond in time. */
void newcomer_miss(newcomer_t *self, size_t peer);

/* Writes the latest reason why the node has not joined yet. */
void newcomer_obstacle(const newcomer_t *self, char *out, size_t size);

#endif
