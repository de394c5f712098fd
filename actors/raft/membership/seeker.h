/* seeker.h: whom a node asks for its cluster, and when. It asks the nodes named by --peer until it
 * is in a cluster, and later whenever it cannot reach its cluster.
 *
 * Owns: the peers, and the connection and the pending request of each. Must not know: sockets, name
 * servers and clocks. join.c provides those, and the simulator provides its own.
 *
 * Each request is `status` or `member_add`. The peers are asked in parallel, so that a dead node
 * delays nothing, but only one member_add is pending at a time. If the node follows a name
 * (peer_name.h), all connections are replaced when its addresses change.
 *
 * The node has one role at a time, and the table in seeker.c has the rules of each role.
 *
 * A node that is in a cluster asks each peer until it reports that cluster. A peer in another
 * cluster is a `problem`, because the operator expects something else, but this node stays in its
 * own cluster. If it stops serving because of that (actors/raft/other_cluster.c), it keeps asking.
 * While there is no leader, it asks all peers repeatedly, because the members may all have moved to
 * addresses that the log does not have (actors/raft/claims.c).
 *
 * With `voters`, a node without a leader asks a peer whose membership lacks it to add it again. It
 * keeps its id and its data, so to Raft it was only slow. The response changes nothing in the node.
 *
 * A member that follows a name introduces itself to each new node there, because the name may no
 * longer list any member. The new node then joins through it, and bootstraps no empty store.
 *
 * While a fleet has too few voters, its members keep asking all peers, because each may run on a
 * copy of one data directory (`rivalled` in actors/raft/internal.h).
 */
#ifndef DRAX_ACTORS_SEEKER_H
#define DRAX_ACTORS_SEEKER_H

#include "actors/raft/membership/peer_name.h"
#include "actors/raft/raft_actor.h"
#include "broker/keys/handshake.h"

/* The pause between two requests to a peer, and the same while a bootstrap may be under way. */
constexpr unsigned SEEKER_PAUSE_MS = 200;
constexpr unsigned SEEKER_HURRIED_MS = 10;
/* A peer's host name is resolved under the peer's index, and the followed name under this one. */
constexpr size_t SEEKER_NAME_LOOKUP = SETTINGS_PEERS_MAX;

/* What the connections to one peer have in common. It is reset when the peers change. */
typedef struct seeker_link {
    size_t peer;
    uint64_t opened_ms;    /* when the last connection was opened; 0: there was none */
    handshake_t handshake; /* the seeker only reads this */
} seeker_link_t;

/* The seeker's actions. None of them blocks, or calls the seeker. */
typedef struct seeker_io {
    void *hint;
    bool routes_names; /* `open` takes host names too, as a transport does */
    /* Begins or continues a lookup. Returns false while it is in progress. `out` is zeroed,
     * and the seeker clears it. */
    bool (*resolve)(void *hint, size_t lookup, const char *name, name_addresses_t *out);
    /* `link` stays valid for as long as the seeker. If this fails, nothing is left open. */
    bool (*open)(void *hint, seeker_link_t *link, const char *address);
    bool (*send)(void *hint, size_t peer, slice_t request);
    /* After seeker_refused, finds out why. Returns the same as handshake_learn. */
    int (*probe)(void *hint, size_t peer);
    /* Ends the peer's lookup, connection or probe. */
    void (*close)(void *hint, size_t peer);
    /* Returns why this node must not form a cluster with the `members` that the peer has reported,
     * or NULL if it may. A reason that is not "" is logged. The function may be NULL. */
    const char *(*veto)(void *hint, size_t peer, const config_t *members);
} seeker_io_t;

typedef struct seeker seeker_t;

/* One seeker serves one run of the raft actor. `raft` is borrowed, and `settings` and `io` are
 * copied. Returns 0 or DRAX_ENOMEM. */
int seeker_new(seeker_t **out, raft_actor_t *raft, const settings_t *settings,
               const seeker_io_t *io);
/* Closes all connections, and does not use the raft actor. */
void seeker_destroy(seeker_t **self);

/* Call this in each turn of the raft actor, and at seeker_deadline. Returns 0 or DRAX_ENOMEM. */
int seeker_turn(seeker_t *self, uint64_t now_ms);
uint64_t seeker_deadline(const seeker_t *self, uint64_t now_ms);
/* Takes a message from the peer. Returns false if it does not answer the pending request. */
bool seeker_hear(seeker_t *self, size_t peer, slice_t payload, uint64_t now_ms);
/* The handshake with the peer has failed, and the caller has closed that connection. */
void seeker_refused(seeker_t *self, size_t peer, uint64_t now_ms);

/* For a node that has a cluster secret file, but has not enabled authentication yet. Adds the
 * members of its cluster to the peers. Returns true once a peer in the same cluster has completed a
 * CURVE handshake, which shows that authentication was enabled while this node was away. */
bool seeker_keys_follow(seeker_t *self);

/* The address of the peer at this index, or NULL if there are fewer peers. */
const char *seeker_peer(const seeker_t *self, size_t peer);
/* Writes why the node has not joined a cluster yet, or "". */
void seeker_obstacle(const seeker_t *self, char *out, size_t size);

#endif
