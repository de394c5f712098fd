/* readiness.c: where this node stands (standing.h), and the sentence that explains it.
 *
 * Rolling updates stop the next node as soon as this one is ready. The `ready addr=` line,
 * --ready-fd, READY=1, /readyz, `status` and the waits of an embedded node all report what is found
 * here, and none of them decides again.
 *
 * Invariants
 *  1. Readiness never holds up a request: a learner serves clients too.
 *  2. No sentence written here contains "ready", because scripts search the log for that word.
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <xxhash.h>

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

/* ---- the explanation ---- */

typedef struct sentence {
    char text[STATS_SENTENCE_BYTES];
} sentence_t;

/* The problem that the operator should fix first, or NULL. */
static const char *problem_find(const gateway_node_t *node) {
    if (node->options.mix[0]) /* an actor that is not understood also seems to be silent */
        return node->options.mix;
    if (probe_silence(&node->probe))
        return probe_silence(&node->probe);
    return node->raft.problem[0] ? node->raft.problem : nullptr;
}

/* The addresses of the voters, except for the member `own`. */
static sentence_t voters_list(const config_t *members, uint64_t own) {
    sentence_t list = members->count ? (sentence_t){"none"} : (sentence_t){"not known yet"};
    size_t used = 0;
    for (size_t i = 0; i < members->count && used < sizeof list.text; i++) {
        const member_t *member = &members->members[i];
        if (member->role == MEMBER_VOTER && member->id != own)
            used += (size_t) snprintf(list.text + used, sizeof list.text - used, "%s%s",
                                      used ? ", " : "", member->addr);
    }
    return list;
}

[[gnu::format(printf, 1, 2)]] static sentence_t sentence(const char *format, ...) {
    sentence_t self;
    va_list arguments;
    va_start(arguments, format);
    (void) vsnprintf(self.text, sizeof self.text, format, arguments);
    va_end(arguments);
    return self;
}

static sentence_t client_explain(const gateway_node_t *node) {
    const message_client_of_t *of = &node->client.of;
    const sentence_t voters = voters_list(&node->client.members, 0);
    if (!of->leader)
        return sentence("the node is a client instance, and no member with a leader answers "
                        "(voters: %s)",
                        voters.text);
    if (!of->member[0])
        return sentence("the node is a client instance that looks for a member (voters: %s)",
                        voters.text);
    const char *why = gateway_leader(node) ? "until it has caught up"
                      : of->settled        ? "because the cluster is full"
                                           : "and waits for the members to copy the data";
    return sentence("the node is a client instance that uses the member %s, %s (voters: %s)",
                    of->member, why, voters.text);
}

/* For a node that has a cluster. */
static sentence_t member_explain(const gateway_node_t *node, standing_t standing) {
    const bool spare = standing == STANDING_SPARE;
    const bool learner = node->raft.role == RAFT_LEARNER && !spare;
    const size_t voters = config_voters(&node->members);
    const sentence_t others = voters_list(&node->members, node->raft.node);
    if (!gateway_leader(node) && learner)
        return sentence("the node is a learner that no leader has contacted: check that the voters "
                        "are up and can connect to %s",
                        node->options.raft_addr);
    if (!gateway_leader(node))
        return sentence("the node knows no leader: an election needs %zu of %zu voters (other "
                        "voters: %s)",
                        voters / 2 + 1, voters, others.text);
    if (learner)
        return sentence("the node is a learner until it has caught up (voters: %s)", others.text);
    if (may_lack_acknowledged(&node->raft))
        return sentence("the node cannot vote until the leader has sent what it may have lost");
    if (standing == STANDING_CATCHING_UP)
        return sentence("the node is a voter that is catching up (other voters: %s)", others.text);
    const sentence_t count =
        node->options.voters ? sentence("%zu of %zu wanted voters", voters, node->options.voters)
                             : sentence("%zu", voters);
    return sentence("the node is a %s, and the cluster has %s (%svoters: %s)",
                    spare ? "spare" : "voter", count.text, spare ? "" : "other ", others.text);
}

/* What raft has last published about its search for a cluster, or "". */
static sentence_t obstacle_read(const gateway_node_t *node) {
    sentence_t self;
    self.text[0] = '\0';
    if (node->options.stats)
        (void) stats_text_get(node->options.stats->raft.obstacle, sizeof self.text, self.text);
    return self;
}

/* Where the node stands, and if it is not ready, what it waits for. */
static sentence_t explain(const gateway_actor_t *self) {
    const gateway_node_t *node = &self->node;
    const standing_t standing = gateway_standing(self);
    const sentence_t obstacle = obstacle_read(node);
    const char *problem = problem_find(node), *peers = node->options.peers;
    char reworded[LIMIT_LOG_LINE_BYTES];
    if (standing == STANDING_LEAVING)
        return sentence("the node is stopping, and refuses calls%s",
                        node->options.voters ? ". While the quorum needs it, it waits for a new "
                                               "instance, for up to stop-wait"
                                             : "");
    if (standing == STANDING_CLIENT)
        return client_explain(node);
    if (problem || (obstacle.text[0] && !gateway_leader(node)))
        return sentence("%s", gateway_advice(node, reworded, problem ? problem : obstacle.text));
    if (!node->raft_known || !gateway_reaches(node, ACTOR_STORAGE))
        return sentence("the node is starting, and waits for its storage and raft actors");
    if (!node->raft.cluster || standing == STANDING_REMOVED)
        return sentence("the node is not a member of a cluster yet (peers: %s)",
                        peers && peers[0] ? peers : "none");
    return member_explain(node, standing);
}

/* ---- reporting ---- */

/* Only a fleet's deploy stops an old instance as soon as the program of a new one has begun. So
 * elsewhere, a program may also use a learner. */
static bool serves_program(const gateway_actor_t *self) {
    const gateway_node_t *node = &self->node;
    if (node->options.voters)
        return gateway_standing_is_ready(self);
    return node->raft.cluster && config_member(&node->members, node->raft.node) &&
           gateway_leader(node);
}

static size_t committed_voters(const gateway_actor_t *self) {
    const gateway_node_t *node = &self->node;
    if (gateway_is_client(node))
        return config_voters(&node->client.members);
    return node->members.index <= node->raft.commit ? config_voters(&node->members) : 0;
}

void gateway_readiness_pack(const gateway_actor_t *self, map_t *status) {
    const gateway_node_t *node = &self->node;
    char reworded[LIMIT_LOG_LINE_BYTES];
    map_str(status, "standing", standing_name(gateway_standing(self)));
    map_bool(status, "ready", gateway_standing_is_ready(self));
    map_bool(status, "serves", serves_program(self));
    map_bool(status, "has_data", !node->lacks_data);
    map_uint(status, "committed_voters", committed_voters(self));
    map_bool(status, "too_few_voters", config_is_short(&node->members, node->options.voters));
    map_text(status, "problem", gateway_advice(node, reworded, problem_find(node)));
    map_text(status, "explanation", explain(self).text);
}

void gateway_readiness_publish(const gateway_actor_t *self, stats_gateway_t *out) {
    metric_set(&out->standing, gateway_standing(self));
    stats_text_set(out->member, sizeof out->member, self->node.client.of.member);
    stats_text_set(out->awaited, sizeof out->awaited,
                   gateway_standing_is_ready(self) ? "" : explain(self).text);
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
    if (gateway_ready(self)) {
        self->readiness_ms = UINT64_MAX;
        return;
    }
    const sentence_t why = explain(self);
    const uint64_t awaited = XXH3_64bits(why.text, strlen(why.text));
    if (awaited != self->awaited) {
        self->readiness_ms = now_ms + READINESS_QUIET_MS;
    } else if (now_ms >= self->readiness_ms) {
        self->readiness_ms = now_ms + READINESS_REPEAT_MS;
        log_info(self->node.options.log, "waiting for readiness: %s: commit=%llu applied=%llu",
                 why.text, (unsigned long long) self->node.raft.commit,
                 (unsigned long long) self->applied);
    }
    self->awaited = awaited;
}

uint64_t gateway_readiness_deadline(const gateway_actor_t *self) {
    return self->node.raft_known && self->readiness_ms ? self->readiness_ms : UINT64_MAX;
}
