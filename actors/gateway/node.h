/* node.h: what the gateway knows about its node, and the rules that depend on nothing else.
 *
 * The parts of the gateway see it through a const pointer, so they cannot use it to share state.
 */
#ifndef DRAX_ACTORS_GATEWAY_NODE_H
#define DRAX_ACTORS_GATEWAY_NODE_H

#include "actors/gateway/gateway_actor.h"
#include "actors/gateway/probe.h"
#include "broker/error.h"
#include "broker/message/block.h"
#include "broker/pack/unpack.h"
#include "broker/text/etcd_terms.h"

/* What the gateway of a client instance knows (requests.c). */
typedef struct gateway_client {
    message_client_of_t of; /* as raft has last told it */
    config_t members;
    uint64_t begun_ms;
    uint64_t end_ms; /* when raft may be told again that the node has caught up */
} gateway_client_t;

typedef struct gateway_node {
    gateway_options_t options;
    uint64_t now_ms;   /* of the last event */
    uint64_t taken_ms; /* cluster time when what comes now was sent, at the earliest; 0: unknown */
    bool stopping;
    bool raft_known; /* raft has reported the next two */
    message_raft_status_t raft;
    config_t members;
    uint64_t leader_lost_ms;   /* when raft last reported the loss of its leader; 0: never */
    unsigned level;            /* the highest cluster version known to be committed */
    etcd_policy_t last_policy; /* by the last membership with `keyed`, for a restart of raft */
    uint64_t revision;         /* the highest that storage has reported */
    bool lacks_data;           /* as storage has last reported; true until it has */
    probe_t probe;
    gateway_client_t client;
} gateway_node_t;

/* Sends `message` to another actor of this node, and clears it. */
static inline void gateway_post(const gateway_node_t *self, actor_t to, message_t *message) {
    self->options.post->local(self->options.post->self, to, message);
}

static inline bool gateway_reaches(const gateway_node_t *self, actor_t actor) {
    return self->options.post->boot(self->options.post->self, actor) != 0;
}

static inline bool gateway_is_client(const gateway_node_t *self) {
    return self->client.of.cluster != 0;
}

/* The leader that this node reports, or 0. What a silent raft actor last said may be long over. */
static inline uint64_t gateway_leader(const gateway_node_t *self) {
    return probe_misses_raft(&self->probe) ? 0 : self->raft.leader;
}

/* Whether this node's fleet has too few voters, and so serves no call that needs a quorum. A new
 * node has no cluster, and lists only itself. */
static inline bool gateway_too_few(const gateway_node_t *self) {
    return self->raft.cluster &&
           config_pauses(&self->members, self->options.voters, self->raft.node);
}

/* `text`, which may be NULL, in the terms of this node's operator. May borrow from `room`. */
static inline const char *gateway_advice(const gateway_node_t *self,
                                         char room[LIMIT_LOG_LINE_BYTES], const char *text) {
    return text && self->options.as_etcd ? etcd_terms(room, LIMIT_LOG_LINE_BYTES, text) : text;
}

/* senders.c */
/* What can be told without the state against a request; NULL: nothing. */
const rpc_error_t *gateway_refusal(const gateway_node_t *self, const request_t *request);
/* The payload with its sender, which may be built in `command`; size 0: no memory. */
slice_t gateway_command(const sender_t *sender, slice_t payload, buffer_t *command);
/* A line for the log. `name`: of a user. */
void gateway_audit(const gateway_node_t *self, const request_t *request, slice_t name);

/* etcd_access.c */
etcd_policy_t gateway_policy(const gateway_node_t *self);
/* For a request of the etcd port, turns its login into the sender that it acts as. */
void gateway_etcd_admit(const gateway_node_t *self, envelope_t *envelope);
/* Is it a message of the etcd port whose sender the present policy does not admit? */
bool gateway_etcd_excludes(const gateway_node_t *self, const envelope_t *envelope);
/* Why the sender or the options are not acceptable on the envelope's socket; NULL if they are. */
const rpc_error_t *gateway_etcd_refusal(const gateway_node_t *self, const envelope_t *envelope,
                                        const request_t *request);

#endif
