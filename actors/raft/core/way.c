/* way.c: the round-trip time that a write through this node needs at least.
 *
 * Owns: a follower's measurement of the round-trip time to its leader, with TRIP messages. A leader
 * times its heartbeats instead. The gateway paces its proposals by the result; no decision of the
 * core depends on it.
 */
#include <stdlib.h>

#include "actors/raft/core/internal.h"

/* UINT64_MAX if it is not known, or if the peer has not answered for a while. */
static uint64_t round_trip_ms(const raft_t *self, const trip_t *trip) {
    if (!trip_shortest_ms(trip) ||
        (trip->number && self->now_ms - trip->left_ms >= self->options.election_timeout_ms))
        return UINT64_MAX;
    return trip_shortest_ms(trip);
}

static int ascending(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *) a, y = *(const uint64_t *) b;
    return x < y ? -1 : x > y ? 1 : 0;
}

static uint64_t quorum_round_trip_ms(const raft_t *self) {
    uint64_t times_ms[LIMIT_MEMBERS] = {0};
    size_t count = raft_voter(self, self->options.id);
    for (size_t i = 0; i < self->peer_count; i++)
        if (raft_voter(self, self->peers[i].id))
            times_ms[count++] = round_trip_ms(self, &self->peers[i].trip);
    qsort(times_ms, count, sizeof *times_ms, ascending);
    return times_ms[count / 2];
}

uint64_t raft_way_ms(const raft_t *self) {
    uint64_t ms = UINT64_MAX;
    if (self->role == RAFT_LEADER)
        ms = quorum_round_trip_ms(self);
    else if (self->leader == self->way.leader)
        ms = round_trip_ms(self, &self->way.trip);
    return ms == UINT64_MAX ? 0 : ms;
}

bool way_ask(raft_t *self) {
    way_t *way = &self->way;
    bool understood = self->log.config_count && self->log.configs[0].level >= LEVEL_WAYS;
    if (!self->leader || !understood || (way->leader == self->leader && self->now_ms < way->due_ms))
        return false;
    if (way->leader != self->leader)
        way->trip = (trip_t){0};
    way->leader = self->leader;
    way->due_ms = self->now_ms + RAFT_WAY_ASK_MS;
    trip_begin(&way->trip, ++way->asked, self->now_ms);
    return true;
}

void way_hear(raft_t *self, uint64_t from, uint64_t number) {
    if (from == self->way.leader && number <= self->way.asked)
        trip_end(&self->way.trip, number, self->now_ms);
}
