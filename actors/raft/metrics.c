/* metrics.c: updates the raft actor's metrics (stats.h). It changes nothing else. */
#include "actors/raft/internal.h"

#define COMMIT_AGE_MS 2000u

/* Returns LIMIT_MEMBERS if the peer has no slot. */
static size_t slot_find(const stats_raft_t *metrics, uint64_t id) {
    size_t slot = 0;
    while (slot < LIMIT_MEMBERS && metric_get(&metrics->peers[slot].id) != id)
        slot++;
    return slot;
}

/* A peer keeps its slot, and with it its counters, for as long as it is a member. */
static void peers_renew(const raft_actor_t *self, stats_raft_t *metrics, const config_t *config) {
    for (size_t i = 0; i < LIMIT_MEMBERS; i++)
        if (!config_member(config, metric_get(&metrics->peers[i].id)))
            metric_set(&metrics->peers[i].id, 0);
    for (size_t i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].id;
        size_t slot = slot_find(metrics, id);
        slot = slot < LIMIT_MEMBERS ? slot : slot_find(metrics, 0);
        if (id == self->node || slot == LIMIT_MEMBERS)
            continue;
        metric_set(&metrics->peers[slot].connected, raft_actor_connected(self, id));
        metric_set(&metrics->peers[slot].id, id);
    }
}

static void log_renew(raft_actor_t *self, stats_raft_t *metrics, uint64_t now_ms) {
    uint64_t commit = raft_commit(self->core);
    metric_set(&metrics->term, raft_term(self->core));
    metric_set(&metrics->commit, commit);
    metric_set(&metrics->last_term, raft_last_term(self->core));
    metric_set(&metrics->last_index, raft_last_index(self->core));
    if (now_ms < self->metrics.commit_ms + COMMIT_AGE_MS)
        return;
    metric_set(&metrics->commit_before, self->metrics.commit_ms ? self->metrics.commit : commit);
    self->metrics.commit = commit;
    self->metrics.commit_ms = now_ms;
}

void raft_metrics_renew(void *hint, uint64_t now_ms) {
    raft_actor_t *self = hint;
    stats_raft_t *metrics = &self->options.stats->raft;
    metric_set(&metrics->cluster, self->cluster);
    metric_set(&metrics->node, self->node);
    metric_set(&metrics->no_space, self->no_space);
    metric_set(&metrics->problem, self->problem != RAFT_PROBLEM_NONE);
    metric_set(&metrics->voters_wanted, self->options.voters);
    /* A node that was removed while it was down is still a voter in its own log. */
    metric_set(&metrics->learner, !self->core || raft_role(self->core) == RAFT_LEARNER ||
                                      self->problem == RAFT_PROBLEM_REMOVED);
    learner_wait_t waits[LIMIT_MEMBERS] = {};
    metric_set(&metrics->spares, (uint64_t) __builtin_popcountll(raft_fleet_spares(self, waits)));
    raft_metrics_leader(self);
    if (!self->core)
        return;
    log_renew(self, metrics, now_ms);
    if (self->pull.from) /* the node is behind, by an unknown amount */
        metric_set(&metrics->commit_before, UINT64_MAX);
    metric_set(&metrics->voters, config_voters(raft_config(self->core)));
    metric_set(&metrics->quorum_rtt_ms, raft_quorum_rtt_ms(self));
    peers_renew(self, metrics, raft_config(self->core));
}

void raft_metrics_leader(const raft_actor_t *self) {
    if (!self->options.stats)
        return;
    stats_raft_t *metrics = &self->options.stats->raft;
    uint64_t leader = self->core ? raft_leader(self->core) : 0;
    metric_set(&metrics->leader, leader);
    if (!leader || raft_term(self->core) == metric_get(&metrics->led_term))
        return;
    metric_set(&metrics->led_term, raft_term(self->core));
    metric_add(&metrics->leader_changes, 1);
}

/* ---- round trips: one heartbeat to each peer is timed at a time ---- */

static timed_beat_t *beat_of(raft_actor_t *self, uint64_t peer) {
    const peer_row_t *row = self->options.stats ? raft_peer_find(self, peer) : NULL;
    return row && row->id ? &self->peers[row - self->peers].beat : NULL;
}

void raft_metrics_sent(raft_actor_t *self, const message_t *message) {
    timed_beat_t *beat = message->kind == MESSAGE_HEARTBEAT ? beat_of(self, message->to) : NULL;
    if (beat && beat->term != message->term)
        *beat = (timed_beat_t){message->term, message->heartbeat.round,
                               stats_now_us(self->options.stats)};
}

void raft_metrics_heard(raft_actor_t *self, const message_t *message) {
    stats_t *stats = self->options.stats;
    timed_beat_t *beat =
        message->kind == MESSAGE_HEARTBEAT_RESULT ? beat_of(self, message->from) : NULL;
    if (!beat || beat->term != message->term || message->heartbeat_result.round < beat->round)
        return;
    size_t slot = slot_find(&stats->raft, message->from);
    if (message->heartbeat_result.round == beat->round && slot < LIMIT_MEMBERS)
        timing_add(&stats->raft.peers[slot].rtts, stats_now_us(stats) - beat->left_us);
    beat->term = 0;
}
