/* space.c: full disks, slow ones, and leaders that are far away.
 *
 * Owns: whether writes are taken, and when a leader hands over by itself. Must not know: how
 * leadership goes over (transfer.c), what makes a disk full, how it is found slow (lag.c), and how
 * far nodes are from each other (way.c).
 *
 * A write needs room on the disks of a majority, and on this node's, which has to apply it before
 * it can answer. So a leader without room
 *   - hands over, where a majority of others has some; until then writes are to be tried again;
 *   - refuses writes where none has, and says so to its followers: these refuse them at once, since
 *     what is sent to a leader and never answered has an unknown outcome.
 * A node that still has its reserve refuses nothing here. Its gateway learns that the cluster is
 * full, and proposes only the writes that free space.
 *
 * Peers tell with each heartbeat's result. A peer of release 0.1.0 does not: it is taken to have
 * room for what this leader appends, but not to be able to take over.
 *
 * A slow leader, or one far away, serves all the same. So it hands over only to a peer that was
 * quick just now, or is near, and says that it has room, and not while one that is up needs its
 * snapshot: that would begin anew.
 */
#include "actors/raft/core/internal.h"

/* Where this node has none, a peer that could take over has to say that it has. */
bool space_left(const raft_t *self, const progress_t *peer) {
    return !peer->no_space && (peer->levels || !self->no_space);
}

static bool majority_has_room(const raft_t *self) {
    size_t count = raft_voter(self, self->options.id) && !self->no_space;
    for (size_t i = 0; i < self->peer_count; i++)
        count += transfer_possible(self, &self->peers[i]) && space_left(self, &self->peers[i]);
    return count > config_voters(log_config(&self->log)) / 2;
}

bool space_lacks(const raft_t *self) {
    bool full = self->no_space;
    for (size_t i = 0; i < self->peer_count; i++)
        full |= self->peers[i].no_space;
    return full && !majority_has_room(self);
}

void raft_reserve(raft_t *self, bool reserve_left) {
    self->reserve_left = reserve_left;
}

bool raft_cluster_full(const raft_t *self) {
    if (self->role == RAFT_LEADER)
        return space_lacks(self);
    return self->leader ? self->leader_no_space : self->no_space;
}

bool space_stuck(const raft_t *self) {
    return self->no_space && self->write_count &&
           self->now_ms - self->writes[0].since_ms >= self->options.heartbeat_ms;
}

static bool snapshot_wanted(const raft_t *self) {
    for (size_t i = 0; i < self->peer_count; i++)
        if (self->now_ms - self->peers[i].heard_ms < self->options.election_timeout_ms &&
            self->peers[i].state == PROGRESS_SNAPSHOT)
            return true;
    return false;
}

/* 0: there is nobody to hand over to. */
static uint64_t quick_heir(const raft_t *self) {
    const progress_t *heir = NULL;
    for (size_t i = 0; i < self->peer_count; i++) {
        const progress_t *peer = &self->peers[i];
        if (peer->quick && peer->levels && !peer->no_space && transfer_possible(self, peer) &&
            (!heir || peer->match > heir->match))
            heir = peer;
    }
    return heir ? heir->id : 0;
}

static bool hand_over(raft_t *self, uint64_t heir) {
    if (!heir || snapshot_wanted(self) || raft_transfer(self, heir))
        return false;
    way_rest(self);
    return true;
}

void space_tick(raft_t *self) {
    bool lacks = space_lacks(self);
    if (lacks != self->space_told) {
        self->space_told = lacks;
        heartbeats_send(self);
    }
    if (lacks || self->transfer_to)
        return;
    if (self->no_space && self->now_ms - self->led_ms >= RAFT_FULL_MS) {
        way_rest(self);
        (void) raft_transfer(self, 0);
    } else if (self->lag.lost >= RAFT_LAG_RACES) {
        self->lag.lost = 0; /* should it fail, writes are not held up again soon */
        self->slow_disk = hand_over(self, quick_heir(self));
    } else {
        self->long_way |= hand_over(self, way_heir(self, !snapshot_wanted(self)));
    }
}
