/* way.c: round-trip times to the leader and to a quorum.
 *
 * Owns: a follower's measurements of the other voters, with TRIP messages. A leader times its
 * heartbeats instead. The gateway paces its proposals by the result, and `doctor` advises on a
 * distant leader. No decision of the core depends on it.
 */
#include <stdlib.h>

#include "actors/raft/core/internal.h"

static const trip_t *trip_to(const raft_t *self, uint64_t id) {
    for (size_t i = 0; self->role == RAFT_LEADER && i < self->peer_count; i++)
        if (self->peers[i].id == id)
            return &self->peers[i].trip;
    for (size_t i = 0; i < self->way.count; i++)
        if (self->way.trips[i].id == id)
            return &self->way.trips[i].trip;
    return NULL;
}

/* UINT64_MAX: it is not known, or has not answered for a while. */
static uint64_t distance_ms(const raft_t *self, uint64_t id) {
    const trip_t *trip = trip_to(self, id);
    if (!trip || !trip_shortest_ms(trip) ||
        (trip->number && self->now_ms - trip->left_ms >= self->options.election_timeout_ms))
        return UINT64_MAX;
    return trip_shortest_ms(trip);
}

static int ascending(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *) a, y = *(const uint64_t *) b;
    return x < y ? -1 : x > y ? 1 : 0;
}

/* UINT64_MAX: too few are known. */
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

uint64_t raft_way_ms(const raft_t *self) {
    uint64_t ms = self->role == RAFT_LEADER ? majority_ms(self) : distance_ms(self, self->leader);
    return ms == UINT64_MAX ? 0 : ms;
}

uint64_t raft_quorum_way_ms(const raft_t *self) {
    uint64_t ms = majority_ms(self);
    return ms == UINT64_MAX ? 0 : ms;
}

/* Releases before do not know of it. */
static bool way_spoken(const raft_t *self) {
    return self->log.config_count && self->log.configs[0].level >= LEVEL_WAYS; /* committed */
}

/* ---- followers ---- */

/* Others than before may be voters. */
static void trips_sync(way_t *self, const config_t *config, uint64_t own) {
    way_t before = *self;
    self->count = 0;
    for (size_t i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].id;
        if (config->members[i].role != MEMBER_VOTER || id == own)
            continue;
        size_t at = 0;
        while (at < before.count && before.trips[at].id != id)
            at++;
        self->trips[self->count].id = id;
        self->trips[self->count++].trip = at < before.count ? before.trips[at].trip : (trip_t){0};
    }
}

bool way_ask(raft_t *self) {
    way_t *way = &self->way;
    if (self->now_ms < way->due_ms || !self->leader || !way_spoken(self) ||
        !raft_voter(self, self->options.id))
        return false;
    way->due_ms = self->now_ms + RAFT_WAY_ASK_MS;
    way->asked++;
    trips_sync(way, log_config(&self->log), self->options.id);
    for (size_t i = 0; i < way->count; i++)
        trip_begin(&way->trips[i].trip, way->asked, self->now_ms);
    return true;
}

void way_hear(raft_t *self, uint64_t from, uint64_t number) {
    for (size_t i = 0; i < self->way.count; i++)
        if (self->way.trips[i].id == from && number <= self->way.asked)
            trip_end(&self->way.trips[i].trip, number, self->now_ms);
}
