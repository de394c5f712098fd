/* readiness.c: when the node is ready, and what it logs until then.
 *
 * Rolling updates stop the next node as soon as this one is ready. So a node of draxd is ready only
 * when the cluster can count on it: it is a voter in a committed membership, has applied the log
 * and caught up, and is not recovering from data loss. The `ready addr=` line, --ready-fd,
 * READY=1 and /readyz all wait for the gateway. A fleet also counts on its spares, because they
 * replace its voters. An embedded node is ready here as soon as it can serve, and its program's
 * waits have their own conditions (actors/node/membership.h).
 *
 * Invariants
 *  1. Readiness never holds up a request: a learner serves clients too.
 *  2. No line logged here contains "ready", because scripts search the log for that word.
 */
#include <assert.h>
#include <string.h>

#include "actors/gateway/internal.h"

/* A step of the start that takes less than this is not logged. */
#define READINESS_QUIET_MS 1000u
#define READINESS_REPEAT_MS 10000u

/* A full or damaged disk can keep a voter from applying. `status` reports that, and waiting would
 * not help. */
static bool is_stuck(const gateway_actor_t *self) {
    return self->no_space || self->node.raft.no_space || self->node.raft.problem[0];
}

static bool membership_reached(const gateway_actor_t *self) {
    uint64_t index = self->node.members.index;
    return index <= self->applied || (is_stuck(self) && index <= self->node.raft.commit);
}

/* Scripts look a member of etcd up by its name as soon as it is ready. */
static bool lacks_name(const gateway_node_t *node) {
    if (!node->options.as_etcd || node->options.isolated)
        return false;
    const member_t *own = config_member(&node->members, node->raft.node);
    return own && !own->name[0];
}

/* A learner of a fleet is a spare if no vote is missing, and if it has the data. It has the data
 * once it has applied a membership that lists it, so a full or damaged disk is no excuse here. */
static bool is_spare(const gateway_actor_t *self) {
    const config_t *members = &self->node.members;
    return config_voters(members) >= self->node.options.voters &&
           config_member(members, self->node.raft.node) && members->index <= self->applied;
}

/* What the node still waits for, or NULL if it is ready. */
static const char *awaited(const gateway_actor_t *self) {
    const message_raft_status_t *raft = &self->node.raft;
    if (!self->node.raft_known || !gateway_reaches(&self->node, ACTOR_STORAGE))
        return "the storage and raft actors to start";
    if (!raft->leader)
        return "a leader";
    if (self->node.options.ready_as_learner)
        return NULL;
    if (raft->role == RAFT_LEARNER && !self->node.options.voters)
        return "this learner to catch up with the leader and become a voter";
    if (raft->role == RAFT_LEARNER && !is_spare(self))
        return "this learner to catch up with the leader and become a voter or a spare";
    if (raft->loss == RAFT_LOSS_POSSIBLE || raft->loss == RAFT_LOSS_KNOWN)
        return "the leader to send what this node may have lost, so that it can vote";
    if (!membership_reached(self) || (lacks_name(&self->node) && !is_stuck(self)))
        return "the latest membership to be committed and applied";
    bool closed = self->node.options.probes && !availability_is_open(self->node.probe.availability);
    return closed && !is_stuck(self) ? "this node to catch up with the leader" : NULL;
}

bool gateway_ready(const void *hint) {
    return !awaited(hint);
}

/* Raft's status covers earlier gateways, but it may lag behind this gateway's own proposals. */
bool gateway_actor_unused(const gateway_actor_t *self) {
    return self->node.members.count <= 1 && !self->node.raft.gateway_boot &&
           !gateway_blocks_ever_proposed(&self->blocks);
}

void gateway_readiness_turn(gateway_actor_t *self, uint64_t now_ms) {
    if (self->readiness_ms == UINT64_MAX)
        return;
    const char *what = awaited(self);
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
