/* figures.c: updates the raft actor's metrics (stats.h). It changes nothing else. */
#include "actors/raft/internal.h"

#define COMMIT_AGE_MS 2000u

/* Returns LIMIT_MEMBERS if the peer has no slot. */
static size_t slot_find(const stats_raft_t *figures, uint64_t id) {
    size_t slot = 0;
    while (slot < LIMIT_MEMBERS && figure_get(&figures->peers[slot].id) != id)
        slot++;
    return slot;
}

static bool connected(const raft_actor_t *self, uint64_t id) {
    for (size_t i = 0; i < sizeof self->addresses / sizeof *self->addresses; i++)
        if (self->addresses[i].id == id)
            return self->addresses[i].up;
    return false;
}

/* A peer keeps its slot, and with it its counters, for as long as it is a member. */
static void peers_renew(const raft_actor_t *self, stats_raft_t *figures, const config_t *config) {
    for (size_t i = 0; i < LIMIT_MEMBERS; i++)
        if (!config_member(config, figure_get(&figures->peers[i].id)))
            figure_set(&figures->peers[i].id, 0);
    for (size_t i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].id;
        size_t slot = slot_find(figures, id);
        slot = slot < LIMIT_MEMBERS ? slot : slot_find(figures, 0);
        if (id == self->node || slot == LIMIT_MEMBERS)
            continue;
        figure_set(&figures->peers[slot].connected, connected(self, id));
        figure_set(&figures->peers[slot].id, id);
    }
}

static void log_renew(raft_actor_t *self, stats_raft_t *figures, uint64_t now_ms) {
    uint64_t commit = raft_commit(self->core);
    figure_set(&figures->term, raft_term(self->core));
    figure_set(&figures->commit, commit);
    figure_set(&figures->last_term, raft_last_term(self->core));
    figure_set(&figures->last_index, raft_last_index(self->core));
    if (now_ms < self->figures.commit_ms + COMMIT_AGE_MS)
        return;
    figure_set(&figures->commit_before, self->figures.commit_ms ? self->figures.commit : commit);
    self->figures.commit = commit;
    self->figures.commit_ms = now_ms;
}

void raft_figures_renew(void *hint, uint64_t now_ms) {
    raft_actor_t *self = hint;
    stats_raft_t *figures = &self->options.stats->raft;
    figure_set(&figures->cluster, self->cluster);
    figure_set(&figures->node, self->node);
    figure_set(&figures->no_space, self->no_space);
    figure_set(&figures->problem, self->problem != RAFT_PROBLEM_NONE);
    raft_figures_leader(self);
    if (!self->core)
        return;
    log_renew(self, figures, now_ms);
    if (self->pull.from) /* the node is behind, by an unknown amount */
        figure_set(&figures->commit_before, UINT64_MAX);
    figure_set(&figures->voters, config_voters(raft_config(self->core)));
    figure_set(&figures->quorum_rtt_ms, raft_quorum_rtt_ms(self->core));
    peers_renew(self, figures, raft_config(self->core));
}

void raft_figures_leader(const raft_actor_t *self) {
    if (!self->options.stats)
        return;
    stats_raft_t *figures = &self->options.stats->raft;
    uint64_t leader = self->core ? raft_leader(self->core) : 0;
    figure_set(&figures->leader, leader);
    if (!leader || raft_term(self->core) == figure_get(&figures->led_term))
        return;
    figure_set(&figures->led_term, raft_term(self->core));
    figure_add(&figures->leader_changes, 1);
}

/* ---- round trips: one heartbeat to each peer is timed at a time ---- */

static timed_beat_t *beat_of(raft_actor_t *self, uint64_t peer) {
    const stats_t *stats = self->options.stats;
    size_t slot = stats ? slot_find(&stats->raft, peer) : LIMIT_MEMBERS;
    return slot < LIMIT_MEMBERS ? &self->figures.beats[slot] : NULL;
}

void raft_figures_sent(raft_actor_t *self, const message_t *message) {
    timed_beat_t *beat = message->kind == MESSAGE_HEARTBEAT ? beat_of(self, message->to) : NULL;
    if (beat && beat->term != message->term)
        *beat = (timed_beat_t){message->term, message->heartbeat.round,
                               stats_now_us(self->options.stats)};
}

void raft_figures_heard(raft_actor_t *self, const message_t *message) {
    stats_t *stats = self->options.stats;
    timed_beat_t *beat =
        message->kind == MESSAGE_HEARTBEAT_RESULT ? beat_of(self, message->from) : NULL;
    if (!beat || beat->term != message->term || message->heartbeat_result.round < beat->round)
        return;
    if (message->heartbeat_result.round == beat->round)
        timing_add(&stats->raft.peers[beat - self->figures.beats].rtts,
                   stats_now_us(stats) - beat->left_us);
    beat->term = 0;
}
