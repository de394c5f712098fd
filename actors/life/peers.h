/* peers.h: an actor's connections to the raft actors of other nodes.
 *
 * Owns: two connections to each peer. One has small messages alone; the other has those that may be
 * large, in their order (APPEND, FORWARD, SNAPSHOT_CHUNK). A megabyte takes a second on a narrow
 * line, and who hears no heartbeat for that long thinks that the leader is gone.
 *
 * A peer counts as up while both stand. So a message that a broken connection lost is always
 * followed by news of that.
 *
 * A peer's host name is looked up anew while it is not reached, so one that moves is followed.
 *
 * An established connection does not prove who is at the other end, because addresses get reused.
 * A node that receives a message for another one answers with its own id. The peer then counts as
 * down, and a second later its name is looked up and its connections are made again. It is up again
 * once it has been sent a message and no such answer has come for a second. Messages are sent all
 * the while: a node that has bootstrapped a second cluster learns of its mistake from them.
 */
#ifndef DRAX_ACTORS_PEERS_H
#define DRAX_ACTORS_PEERS_H

#include "actors/life/loop.h"
#include "broker/keys/keys.h"
#include "broker/log.h"
#include "broker/message/message.h"

typedef struct peers peers_t;

typedef struct peers_options {
    void *context; /* ZeroMQ's */
    const log_t *log;
    bool large; /* it sends large messages too */
    /* A peer came up or is up no longer. Down is repeated whenever another node answers for it. */
    void (*event)(void *hint, uint64_t peer, bool up, uint64_t now_ms);
    void *hint;
} peers_options_t;

/* DRAX_ENOMEM. */
int peers_new(peers_t **out, const peers_options_t *options);
void peers_destroy(peers_t **self);
/* News come from then on, and host names are looked up; the loop must outlive the connections.
 * DRAX_ENOMEM. */
int peers_join(peers_t *self, loop_t *loop);

/* From now on it connects with this; all connections are made anew. */
void peers_ticket_set(peers_t *self, ticket_t ticket);
/* From now on these are the peers: see post_t. */
void peers_set(peers_t *self, uint64_t own, const config_t *config, const config_t *extra);
/* Sends it to `message->to`, and clears it. False: it did not leave; or, without `large`, it may
 * have gone to another node, and the caller is to send it by another way. */
bool peers_send(peers_t *self, message_t *message);

#endif
