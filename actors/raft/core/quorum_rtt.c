/* quorum_rtt.c: round-trip times to the leader and to a quorum.
 *
 * Owns: a follower's measurements of the other voters, with PING messages. A leader times its
 * heartbeats instead. The gateway paces its proposals by the result, and `doctor` advises on a
 * distant leader. No decision of the core depends on it.
 */
#include <stdlib.h>

#include "actors/raft/core/internal.h"

static const rtt_t *rtt_to(const raft_t *self, uint64_t id) {
    for (size_t i = 0; self->role == RAFT_LEADER && i < self->peer_count; i++)
        if (self->peers[i].id == id)
            return &self->peers[i].rtt;
    for (size_t i = 0; i < self->quorum_rtt.count; i++)
        if (self->quorum_rtt.rtts[i].id == id)
            return &self->quorum_rtt.rtts[i].rtt;
    return NULL;
}

/* UINT64_MAX if the time is unknown, or the peer has not answered for an election timeout. */
static uint64_t distance_ms(const raft_t *self, uint64_t id) {
    const rtt_t *rtt = rtt_to(self, id);
    if (!rtt || !rtt_shortest_ms(rtt) ||
        (rtt->number && self->now_ms - rtt->left_ms >= self->options.election_timeout_ms))
        return UINT64_MAX;
    return rtt_shortest_ms(rtt);
}

static int ascending(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *) a, y = *(const uint64_t *) b;
    return x < y ? -1 : x > y ? 1 : 0;
}

/* UINT64_MAX if too few round-trip times are known. */
static uint64_t majority_ms(const raft_t *self) {
    const config_t *config = log_config(&self->log);
    uint64_t distances[LIMIT_MEMBERS];
    size_t count = 0;
    for (size_t i = 0; config && i < config->count; i++) {
        uint64_t id = config->members[i].id;
        if (config->members[i].role == MEMBER_VOTER)
            distances[count++] = id == self->options.id ? 0 : distance_ms(self, id);
    }
    qsort(distances, count, sizeof *distances, ascending);
    return count ? distances[count / 2] : UINT64_MAX;
}

uint64_t raft_leader_rtt_ms(const raft_t *self) {
    uint64_t ms = self->role == RAFT_LEADER ? majority_ms(self) : distance_ms(self, self->leader);
    return ms == UINT64_MAX ? 0 : ms;
}

uint64_t raft_quorum_rtt_ms(const raft_t *self) {
    uint64_t ms = majority_ms(self);
    return ms == UINT64_MAX ? 0 : ms;
}

/* Release 0.1.0 cannot read a PING. */
static bool pings_supported(const raft_t *self) {
    return self->log.config_count && self->log.configs[0].level >= LEVEL_PINGS; /* committed */
}

/* ---- followers ---- */

/* Adapts the list of measured peers to the current voters, and keeps their measurements. */
static void rtts_sync(quorum_rtt_t *self, const config_t *config, uint64_t own) {
    quorum_rtt_t before = *self;
    self->count = 0;
    for (size_t i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].id;
        if (config->members[i].role != MEMBER_VOTER || id == own)
            continue;
        size_t at = 0;
        while (at < before.count && before.rtts[at].id != id)
            at++;
        self->rtts[self->count].id = id;
        self->rtts[self->count++].rtt = at < before.count ? before.rtts[at].rtt : (rtt_t){0};
    }
}

bool quorum_rtt_ping(raft_t *self) {
    quorum_rtt_t *quorum_rtt = &self->quorum_rtt;
    if (self->now_ms < quorum_rtt->due_ms || !self->leader || !pings_supported(self) ||
        !raft_voter(self, self->options.id))
        return false;
    quorum_rtt->due_ms = self->now_ms + RAFT_PING_MS;
    quorum_rtt->asked++;
    rtts_sync(quorum_rtt, log_config(&self->log), self->options.id);
    for (size_t i = 0; i < quorum_rtt->count; i++)
        rtt_begin(&quorum_rtt->rtts[i].rtt, quorum_rtt->asked, self->now_ms);
    return true;
}

void quorum_rtt_pong(raft_t *self, uint64_t from, uint64_t number) {
    for (size_t i = 0; i < self->quorum_rtt.count; i++)
        if (self->quorum_rtt.rtts[i].id == from && number <= self->quorum_rtt.asked)
            rtt_end(&self->quorum_rtt.rtts[i].rtt, number, self->now_ms);
}
