/* way.c: who is nearest to a majority?
 *
 * Owns: how far this node is from the other voters, what it tells the leader of that, and when a
 * leader hands over because another one is far nearer. Must not know: how leadership goes over
 * (transfer.c).
 *
 * A write waits for a majority, and first for the leader. So a leader that is far from the others,
 * as after the loss of a nearer one, makes them pay the way twice. Each node's way is how long a
 * message takes it to so many voters that they are a majority with it, and back. The leader times
 * its heartbeats; a follower asks the others with a TRIP now and then, and tells its way with the
 * results of heartbeats. Half of what its disk takes counts as well, where that is longer.
 *
 * Why leadership does not go back and forth
 *  1. Ways are the shortest of late (trip.c): load and jitter only add to single ones.
 *  2. Another way has to be less than half as long, for RAFT_WAY_TURNS seconds on end. As ways are
 *     as long in both directions, each such move leads to a far shorter way, and none leads back.
 *  3. Who hands over for its slow disk has one that takes four times as long as the others need to
 *     answer (lag.c). Who took over is one of these, and so has a shorter way than that disk tells.
 *  4. Where ways and disks change all the time: who had no room, or handed over for any of these
 *     reasons, tells no way for RAFT_WAY_REST_MS. Nobody hands over to it for being near.
 */
#include <stdlib.h>
#include <string.h>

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

/* Releases before do not know of it. */
static bool way_spoken(const raft_t *self) {
    return self->log.config_count && self->log.configs[0].level >= LEVEL_WAYS; /* committed */
}

/* ---- followers ---- */

void way_written(raft_t *self, uint64_t took_ms) {
    self->way.disk_ms8 += took_ms - self->way.disk_ms8 / 8;
}

void way_rest(raft_t *self) {
    self->way.rest_ms = self->now_ms + RAFT_WAY_REST_MS;
}

uint64_t way_told_ms(raft_t *self) {
    if (self->no_space)
        way_rest(self);
    uint64_t way_ms = majority_ms(self), disk_ms = self->way.disk_ms8 / 8;
    if (!way_spoken(self) || way_ms == UINT64_MAX || self->now_ms < self->way.rest_ms)
        return 0;
    return way_ms > disk_ms / 2 ? way_ms : disk_ms / 2;
}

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

/* ---- the leader ---- */

/* Of those that have the log up to `index`. */
static const progress_t *nearest(const raft_t *self, uint64_t index) {
    const progress_t *found = NULL;
    for (size_t i = 0; i < self->peer_count; i++) {
        const progress_t *peer = &self->peers[i];
        if (peer->way_ms && !peer->no_space && peer->match >= index && raft_voter(self, peer->id) &&
            self->now_ms - peer->heard_ms < self->options.election_timeout_ms &&
            (!found || peer->way_ms < found->way_ms))
            found = peer;
    }
    return found;
}

static bool far_nearer(const raft_t *self, const progress_t *peer) {
    uint64_t own_ms = majority_ms(self);
    return peer && own_ms != UINT64_MAX && own_ms >= 2 * peer->way_ms + RAFT_WAY_MIN_MS;
}

uint64_t way_heir(raft_t *self, bool possible) {
    way_t *way = &self->way;
    if (self->now_ms < way->due_ms)
        return 0;
    way->due_ms = self->now_ms + RAFT_WAY_TURN_MS;
    way->turns = far_nearer(self, nearest(self, 0)) ? way->turns + 1 : 0;
    /* All writes would wait for one that lags just now, perhaps in vain. */
    const progress_t *heir = nearest(self, self->commit);
    if (!possible || way->turns < RAFT_WAY_TURNS || !far_nearer(self, heir))
        return 0;
    way->turns = 0;
    return heir->id;
}
