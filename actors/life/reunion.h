/* reunion.h: a node that has a cluster asks the nodes named by --peer who they are.
 *
 * Each is asked until it is in this node's cluster. One that is in another is a problem: this node
 * stays where it is, and whoever named that peer expects otherwise. While no leader is heard all are
 * asked again and again: the members may have moved at once, and then none is where the log says.
 *
 * Owns: who has answered. Must not know: sockets (join.h has them), and whose word counts
 * (actors/raft/claims.c).
 */
#ifndef DRAX_ACTORS_REUNION_H
#define DRAX_ACTORS_REUNION_H

#include "actors/raft/raft_actor.h"
#include "broker/config/config.h"
#include "broker/pack/pack.h"

typedef struct reunion {
    raft_actor_t *raft; /* these three are borrowed */
    const settings_t *settings;
    const log_t *log;
    uint32_t msgid;
    struct {
        uint32_t msgid; /* of the last request */
        uint64_t asked_ms;
        bool met;
        bool settled; /* as `own`, but a failed handshake does not take it back */
        bool own; /* it said last that it is of this node's cluster */
    } peers[SETTINGS_PEERS_MAX];
} reunion_t;

/* Is peer number `peer` to be asked? */
bool reunion_wants(const reunion_t *self, size_t peer, uint64_t now_ms);
/* False: no memory. */
bool reunion_ask(reunion_t *self, size_t peer, buffer_t *request, uint64_t now_ms);
/* What came from it. False: not the answer to the last request. */
bool reunion_hear(reunion_t *self, size_t peer, slice_t payload, uint64_t now_ms);

#endif
