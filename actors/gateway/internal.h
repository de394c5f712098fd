/* internal.h: the gateway actor's own struct. Read stage.h first. Only these files include it:
 *
 *   gateway_actor.c  life, messages, turns, and requests that are answered at once
 *   client_of.c      what a client instance answers instead
 *   requests.c       routes the other requests through their stages
 *   local.c          ping, status and the membership methods
 *   readiness.c      where the node stands, and what it logs until it is ready
 *
 * They call the parts. Only a part's own files use its fields (tests/lint/parts.py):
 *
 *   writes.h   order.c, count_ahead.c, unknown_users.c: when a write may enter a block
 *              blocks.c: blocks, proposed in order until their results come
 *   reads.h    reads.c: queries to storage, read indexes from raft
 *              held.c: on a quiet gateway, answers are held until the read index is known
 *   locks.h    locks.c: requests that wait for a lock
 *   lists.h    lists.c: the views of long lists, whose clients may go away
 *   watch.h    watch.c, events.c, questions.c, watch_list.c: watches, and what they hear
 *   stay.h     stay.c: how long a stopping member of a fleet goes on
 *   answers.h  answers.c: how a request ends
 *
 * The parts share the table of requests (pending.h), and read what is known of the node (node.h).
 * The struct of each begins with what it may call. No calls form a circle (tests/lint/circles.py).
 */
#ifndef DRAX_ACTORS_GATEWAY_INTERNAL_H
#define DRAX_ACTORS_GATEWAY_INTERNAL_H

#include "actors/gateway/lists.h"
#include "actors/gateway/stay.h"
#include "actors/gateway/watch.h"
#include "actors/gateway/writes.h"
#include "broker/base/standing.h"
#include "broker/pack/map.h"

#define GATEWAY_UNSENT_RETRY_MS 5u
#define GATEWAY_STOP_MS 2000u
/* A turn comes every second. After a longer silence this process stood still, and for as long again
 * what clients send may be as old as that. */
#define GATEWAY_PAUSE_MS 2000u
/* `ping` and `status` wait this long for a node that is just starting. */
#define GATEWAY_LOCAL_MS 3500u

/* A node has a place if it votes, or has been listed beside all the voters that its fleet wants. */
typedef struct gateway_place {
    uint64_t index; /* of the membership that gave it the place; 0: it has none */
    bool votes;     /* by the latest membership */
} gateway_place_t;

struct gateway_actor {
    gateway_node_t node;
    uint64_t paused_ms, pause_over_ms; /* cluster time before a pause, and until when it counts */
    pendings_t *pendings;
    shares_t *shares;       /* those of `pendings` */
    pool_use_t connections; /* as last reported, and who had the most */
    sender_t connections_holder;
    uint64_t stop_ms;
    bool stop_over;
    bool awaits_commits; /* as raft was last told */

    uint64_t raft_ms; /* when node.raft was told */
    bool key_on_done; /* raft has reported that a key_on is committed */
    bool store_known;
    uint64_t applied, digest; /* as last told by storage */
    bool no_space;
    gateway_place_t place;
    /* As of the turn that decided the availability. Otherwise the end of a wait for the disk would
     * look like a stall without one for a moment, and end the etcd port's watches. */
    bool disk_awaited;
    const char *silence;   /* as last logged (probe_silence) */
    uint64_t awaited;      /* a hash of the sentence about what the node's start waits for */
    uint64_t readiness_ms; /* when to log that; 0: no turn yet; UINT64_MAX: the start is over */

    buffer_t scratch, command;

    /* The parts: */
    gateway_answers_t answers;
    gateway_locks_t locks;
    gateway_lists_t lists;
    held_reads_t held;
    gateway_reads_t reads;
    gateway_blocks_t blocks;
    gateway_order_t order;
    gateway_watches_t watch;
    gateway_stay_t stay;
};

/* requests.c */
/* Opens a request that cannot be answered at once, and passes it on. Fails as pendings_open. */
int gateway_request_open(gateway_actor_t *self, envelope_t **envelope, const request_t *request,
                         slice_t payload);
/* Storage's answers to queries, and raft's read index for answers that are held. */
void gateway_storage_answered(gateway_actor_t *self, const message_answer_t *answers);
void gateway_read_index(gateway_actor_t *self, const message_read_t *ready);
/* Ends the requests in the list by age whose time is over at `at_ms`. */
void gateway_requests_expire(gateway_actor_t *self, uint64_t at_ms);
uint64_t gateway_requests_deadline(const gateway_actor_t *self);

/* client_of.c */
void gateway_client_learn(gateway_actor_t *self, const message_t *message); /* MESSAGE_CLIENT_OF */
/* Whether a client instance answers the request without serving it. If so, writes `outcome`. */
bool gateway_client_answer(const gateway_node_t *node, const request_t *request, buffer_t *outcome);

/* readiness.c */
void gateway_place_learn(gateway_actor_t *self); /* after each status of raft */
standing_t gateway_standing(const gateway_actor_t *self);
void gateway_client_turn(gateway_actor_t *self); /* tells raft when a client instance may end */
bool gateway_standing_is_ready(const gateway_actor_t *self);
bool gateway_ready(const void *hint); /* as in actor_ops_t */
/* Adds the fields of `status` that say whether the node is ready, and why not. */
void gateway_readiness_pack(const gateway_actor_t *self, map_t *status);
void gateway_readiness_publish(const gateway_actor_t *self, stats_gateway_t *out);
void gateway_readiness_turn(gateway_actor_t *self, uint64_t now_ms);
uint64_t gateway_readiness_deadline(const gateway_actor_t *self);

/* local.c */
void gateway_local(gateway_actor_t *self, method_t method, const sender_t *asker,
                   buffer_t *outcome);
void gateway_local_answer(gateway_actor_t *self, uint64_t token);
/* Adds the field `client_of`, if the node is a client instance. */
void gateway_client_pack(const gateway_node_t *node, map_t *status);
/* Answers those that waited, once raft and storage have told what there is to tell. */
void gateway_local_turn(gateway_actor_t *self);
bool gateway_node_known(const gateway_actor_t *self);
/* Whether the response to ping, status or key_on must wait, because the node is starting or has not
 * yet switched its client port to encryption. */
bool gateway_local_waits(const gateway_actor_t *self, const sender_t *asker);
/* Passes the request to raft. `user`: the name for the log, if a user has sent it. */
void gateway_admin(gateway_actor_t *self, pending_t *pending, const request_t *request,
                   slice_t user);
void gateway_admin_result(gateway_actor_t *self, const message_t *message);

#endif
