/* readiness.c: where this node stands (standing.h), and what it logs until it is ready.
 *
 * Rolling updates stop the next node as soon as this one is ready. The `ready addr=` line,
 * --ready-fd, READY=1, /readyz and `status` all report the standing that is found here. An embedded
 * node has started as soon as it knows a leader, and its program's waits read `status`.
 *
 * Invariants
 *  1. Readiness never holds up a request: a learner serves clients too.
 *  2. No line logged here contains "ready", because scripts search the log for that word.
 */
#include <assert.h>
#include <string.h>

#include "actors/gateway/internal.h"
#include "broker/base/minmax.h"

/* A step of the start that takes less than this is not logged. */
#define READINESS_QUIET_MS 1000u
#define READINESS_REPEAT_MS 10000u

/* ---- the standing ---- */

/* The node keeps its place until it is removed. So it stays ready while others come and go, while a
 * voter is being replaced, and during its own promotion from a spare. */
void gateway_place_learn(gateway_actor_t *self) {
    const gateway_node_t *node = &self->node;
    const member_t *own = config_member(&node->members, node->raft.node);
    const bool votes = own && own->role == MEMBER_VOTER;
    const bool returned = self->place.votes && !votes;
    if (!own || node->raft.removed || returned || node->members.index < self->place.index)
        self->place.index = 0;
    const size_t wanted = node->options.voters;
    const bool beside_all = own && wanted && config_voters(&node->members) >= wanted;
    if (!self->place.index && (votes || beside_all))
        self->place.index = node->members.index;
    self->place.votes = votes;
}

/* Scripts look a member of etcd up by its name as soon as it is ready. */
static bool lacks_name(const gateway_node_t *node) {
    if (!node->options.as_etcd || node->options.isolated)
        return false;
    const member_t *own = config_member(&node->members, node->raft.node);
    return own && !own->name[0];
}

static bool has_applied_its_place(const gateway_actor_t *self) {
    return self->place.index <= self->applied && !lacks_name(&self->node);
}

/* A node also opens after a minute without a leader, so only an answered probe shows that it has
 * caught up. A full cluster may be unable to answer one. */
static bool has_caught_up(const gateway_node_t *node) {
    const bool answered = node->probe.served_ms || node->raft.cluster_full;
    return !node->options.probes || (availability_is_open(node->probe.availability) && answered);
}

static bool may_lack_acknowledged(const message_raft_status_t *raft) {
    return raft->loss == RAFT_LOSS_POSSIBLE || raft->loss == RAFT_LOSS_KNOWN;
}

/* The standing that the node would have if it were no client instance. */
static standing_t member_standing(const gateway_actor_t *self) {
    const gateway_node_t *node = &self->node;
    const message_raft_status_t *raft = &node->raft;
    const bool committed = self->place.index <= MAX_OF(raft->commit, self->applied);
    return standing_of(&(standing_facts_t){
        .starting = !node->raft_known || !gateway_reaches(node, ACTOR_STORAGE) ||
                    (!node->members.count && !raft->leader),
        .excluded = raft->excluded && !raft->removed,
        .seeking = !raft->cluster,
        .unlisted = raft->removed || !config_member(&node->members, raft->node),
        .stopping = node->stopping,
        .votes = raft->role != RAFT_LEARNER && committed,
        .has_data = !node->lacks_data && node->members.count,
        .keeps_up = has_applied_its_place(self) && has_caught_up(node),
        .lacks_acknowledged = may_lack_acknowledged(raft),
        .damaged = raft->damaged,
        .no_space = self->no_space || raft->no_space,
        .cluster_full = raft->cluster_full,
        .vote_wanted = !self->place.index,
        .too_few = gateway_too_few(node),
    });
}

standing_t gateway_standing(const gateway_actor_t *self) {
    if (!gateway_is_client(&self->node))
        return member_standing(self);
    return self->node.stopping ? STANDING_LEAVING : STANDING_CLIENT;
}

bool gateway_standing_is_ready(const gateway_actor_t *self) {
    const gateway_node_t *node = &self->node;
    const bool led = gateway_is_client(node) ? node->client.of.leader && node->client.of.settled
                                             : gateway_leader(node);
    return standing_is_ready(gateway_standing(self), led);
}

bool gateway_ready(const void *hint) {
    const gateway_actor_t *self = hint;
    if (!self->node.options.ready_as_learner)
        return gateway_standing_is_ready(self);
    return gateway_is_client(&self->node) ||
           (gateway_standing(self) != STANDING_STARTING && self->node.raft.leader);
}

/* A client instance that has joined waits for a standing that is ready, so that the program's
 * readiness probe does not fail. A voter does not, because the other instances may depend on it. */
void gateway_client_turn(gateway_actor_t *self) {
    gateway_node_t *node = &self->node;
    if (!gateway_is_client(node) || !node->raft.leader || node->now_ms < node->client.end_ms)
        return;
    const standing_t standing = member_standing(self);
    const bool probed = node->probe.served_ms > node->client.begun_ms || node->raft.cluster_full;
    const bool votes = node->raft.role != RAFT_LEARNER && !node->lacks_data;
    if (!probed || !(votes || standing_is_ready(standing, true) || standing == STANDING_PAUSED))
        return;
    node->client.end_ms = node->now_ms + RAFT_HEARTBEAT_MS;
    gateway_post(node, ACTOR_RAFT, &(message_t){.kind = MESSAGE_CAUGHT_UP});
}

/* ---- the log ---- */

/* What a node that is not ready waits for. */
static const char *awaited(const gateway_actor_t *self) {
    const gateway_node_t *node = &self->node;
    if (!node->raft_known || !gateway_reaches(node, ACTOR_STORAGE))
        return "the storage and raft actors to start";
    if (!gateway_leader(node))
        return "a leader";
    if (node->raft.role != RAFT_LEARNER && gateway_too_few(node))
        return "more instances, because the cluster has too few voters";
    if (node->raft.role == RAFT_LEARNER && !node->options.voters)
        return "this learner to catch up with the leader and become a voter";
    if (node->raft.role == RAFT_LEARNER)
        return "this learner to catch up with the leader and become a voter or a spare";
    if (may_lack_acknowledged(&node->raft))
        return "the leader to send what this node may have lost, so that it can vote";
    if (!has_applied_its_place(self))
        return "the latest membership to be committed and applied";
    return "this node to catch up with the leader";
}

/* Raft's status covers earlier gateways, but it may lag behind this gateway's own proposals. */
bool gateway_actor_unused(const gateway_actor_t *self) {
    return self->node.members.count <= 1 && !self->node.raft.gateway_boot &&
           !gateway_blocks_ever_proposed(&self->blocks);
}

void gateway_readiness_turn(gateway_actor_t *self, uint64_t now_ms) {
    stats_t *stats = self->node.options.stats;
    if (stats && self->node.probe.served_ms)
        metric_set(&stats->gateway.confirmed_ms, self->node.probe.served_ms);
    if (self->readiness_ms == UINT64_MAX)
        return;
    const char *what = gateway_ready(self) ? NULL : awaited(self);
    if (!what) {
        self->readiness_ms = UINT64_MAX;
    } else if (what != self->awaited) {
        self->readiness_ms = now_ms + READINESS_QUIET_MS;
    } else if (now_ms >= self->readiness_ms) {
        self->readiness_ms = now_ms + READINESS_REPEAT_MS;
        assert(!strstr(what, "ready")); /* invariant 2 */
        log_info(self->node.options.log, "waiting for %s: commit=%llu applied=%llu", what,
                 (unsigned long long) self->node.raft.commit, (unsigned long long) self->applied);
    }
    self->awaited = what;
}

uint64_t gateway_readiness_deadline(const gateway_actor_t *self) {
    return self->node.raft_known && self->readiness_ms ? self->readiness_ms : UINT64_MAX;
}
