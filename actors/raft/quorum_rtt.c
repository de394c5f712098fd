/* quorum_rtt.c: round-trip times to the leader and to a quorum.
 *
 * Owns: a follower's measurements of the other voters, with PING messages. A leader's core times
 * its heartbeats instead. The gateway paces its proposals by the result, and `doctor` advises on a
 * distant leader. The core never sees a PING, so no decision of Raft depends on one.
 * A ping also reports whether its sender is sound (sound.c), and leaves early when that ends.
 */
#include <stdlib.h>

#include "actors/raft/internal.h"

#define UNKNOWN_MS UINT64_MAX

static bool is_voter(const member_t *member) {
    return member && member->role == MEMBER_VOTER;
}

/* ---- results ---- */

/* A peer that has not answered for an election timeout counts as unknown. */
static uint64_t distance_ms(const raft_actor_t *self, uint64_t id) {
    const quorum_rtt_t *pings = &self->quorum_rtt;
    uint64_t timeout_ms = self->options.election_timeout_ms;
    const rtt_t *rtt = raft_peer_rtt(self->core, id);
    if (!rtt)
        rtt = &raft_peer_find(self, id)->ping;
    if (!rtt_shortest_ms(rtt) || (rtt->number && pings->now_ms - rtt->left_ms >= timeout_ms))
        return UNKNOWN_MS;
    return rtt_shortest_ms(rtt);
}

static int ascending(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *) a, y = *(const uint64_t *) b;
    return (x > y) - (x < y);
}

uint64_t raft_quorum_rtt_ms(const raft_actor_t *self) {
    const config_t *config = raft_config(self->core);
    uint64_t distances[LIMIT_MEMBERS];
    size_t count = 0;
    for (const member_t *at = config->members; at < config->members + config->count; at++)
        if (is_voter(at))
            distances[count++] = at->id == self->node ? 0 : distance_ms(self, at->id);
    qsort(distances, count, sizeof *distances, ascending);
    return count && distances[count / 2] != UNKNOWN_MS ? distances[count / 2] : 0;
}

uint64_t raft_leader_rtt_ms(const raft_actor_t *self) {
    if (raft_role(self->core) == RAFT_LEADER)
        return raft_quorum_rtt_ms(self);
    uint64_t ms = distance_ms(self, raft_leader(self->core));
    return ms == UNKNOWN_MS ? 0 : ms;
}

/* ---- pings ---- */

static bool may_ping(const raft_actor_t *self) {
    return raft_role(self->core) != RAFT_LEADER && raft_leader(self->core) &&
           is_voter(config_member(raft_config(self->core), self->node));
}

void raft_quorum_rtt_reset(raft_actor_t *self) {
    self->quorum_rtt = (quorum_rtt_t){0};
    for (size_t i = 0; i < RAFT_PEER_ROWS; i++)
        self->peers[i].ping = (rtt_t){0};
}

void raft_quorum_rtt_tick(raft_actor_t *self, uint64_t now_ms) {
    quorum_rtt_t *pings = &self->quorum_rtt;
    pings->now_ms = now_ms;
    bool due = now_ms >= pings->due_ms || (pings->sound && !raft_sound(self));
    if (!due || !may_ping(self))
        return;
    pings->due_ms = now_ms + RAFT_PING_MS;
    pings->sound = raft_sound(self);
    pings->number++;
    const config_t *config = raft_config(self->core);
    for (const member_t *at = config->members; at < config->members + config->count; at++) {
        if (!is_voter(at) || at->id == self->node)
            continue;
        message_t ping = {.kind = MESSAGE_PING,
                          .ping = {.number = pings->number, .sound = pings->sound}};
        rtt_begin(&raft_peer_row(self, at->id, now_ms)->ping, pings->number, now_ms);
        (void) raft_actor_peer(self, at->id, &ping);
    }
}

void raft_ping_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    quorum_rtt_t *pings = &self->quorum_rtt;
    const config_t *config = raft_config(self->core);
    uint64_t from = message->from, number = message->ping.number;
    bool known = !config->count || config_member(config, from) || from == raft_leader(self->core);
    if (!known || from == self->node)
        return;
    if (!message->ping.back) {
        message_t pong = {.kind = MESSAGE_PING, .ping = {.number = number, .back = true}};
        (void) raft_actor_peer(self, from, &pong);
        raft_sound_heard(self, from, message->ping.sound, now_ms);
    } else if (number <= pings->number) {
        rtt_end(&raft_peer_row(self, from, now_ms)->ping, number, now_ms);
    }
}
