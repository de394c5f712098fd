/* peers.h: an actor's connections to the raft actors of other nodes.
 *
 * Owns: two connections, or channels, to each peer. One carries only small messages. The other
 * carries those that can be large, in order (APPEND, FORWARD, SNAPSHOT_CHUNK). They are separate
 * because a megabyte can take a second on a slow link, and a follower that receives no heartbeat
 * for that long starts an election.
 *
 * A peer counts as up while both connections are established. So if a broken connection loses a
 * message, a down event always follows.
 *
 * While a peer is unreachable, its host name is resolved repeatedly, in case it has moved.
 *
 * An established connection does not prove who is at the other end, because addresses get reused. A
 * node that receives a message meant for another node responds with its own id. The peer then
 * counts as down, and a second later its name is resolved and its connections are replaced. It is
 * up again once it has been sent a message and no such response has arrived for a second. Messages
 * are sent throughout, because a node that has bootstrapped a second cluster learns of its mistake
 * from them.
 */
#ifndef DRAX_ACTORS_PEERS_H
#define DRAX_ACTORS_PEERS_H

#include "actors/life/loop.h"
#include "actors/life/transport.h"
#include "broker/keys/keys.h"
#include "broker/log.h"
#include "broker/message/message.h"
#include "broker/stats/stats.h"

typedef struct peers peers_t;

typedef struct peers_options {
    void *context; /* the ZeroMQ context */
    const log_t *log;
    stats_t *stats;               /* NULL: nothing is counted */
    const transport_t *transport; /* NULL: peers are reached over TCP */
    bool large;                   /* whether this actor also sends large messages */
    uint32_t election_ms;         /* the election timeout; 0: the default */
    /* Reports that a peer went up or down. Down is repeated whenever a wrong node responds. */
    void (*event)(void *hint, uint64_t peer, bool up, uint64_t now_ms);
    void *hint;
} peers_options_t;

/* Returns 0 or DRAX_ENOMEM. */
int peers_new(peers_t **out, const peers_options_t *options);
void peers_destroy(peers_t **self);
/* Registers with `loop`, which starts events and host name lookups. The loop must outlive the
 * connections. Returns 0 or DRAX_ENOMEM. */
int peers_join(peers_t *self, loop_t *loop);

/* Sets the keys for connecting to peers, and replaces all connections. */
void peers_keys_set(peers_t *self, connect_keys_t keys);
/* Sets the peers to the members of `config` and `extra`, except `own`; see post_t. */
void peers_set(peers_t *self, uint64_t own, const config_t *config, const config_t *extra);
/* Sends the message to `message->to`, and clears it. Returns false if it was not sent. Without
 * `large`, it also returns false if the message may have reached a wrong node, and the caller must
 * then send it by another route. */
bool peers_send(peers_t *self, message_t *message);

#endif
