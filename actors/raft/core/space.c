/* space.c: full disks.
 *
 * Owns: whether writes are accepted. Must not know: what makes a disk full, and when a leader steps
 * down (leadership.c).
 *
 * A write needs space on the disks of a quorum, and on this node's disk, because this node must
 * apply the write before it can answer. So a leader without space
 *   - transfers leadership if a quorum of the other voters has space; writes are retried meanwhile;
 *   - refuses writes if no quorum has space, and tells its followers. They then refuse writes at
 *     once, because a write that is forwarded and never answered has an unknown outcome.
 * A node that still has its reserve refuses nothing here. Its gateway learns that the cluster is
 * full, and proposes only the writes that free space.
 *
 * Peers report their space in each heartbeat result. Until its first one, a peer counts
 * as able to store this leader's entries, but not as able to take over.
 */
#include "actors/raft/core/internal.h"

/* If this node is full, a peer counts only if it reports explicitly that it has space. */
bool space_left(const raft_t *self, const progress_t *peer) {
    return !peer->no_space && (peer->levels || !self->no_space);
}

static bool majority_has_room(const raft_t *self) {
    size_t count = raft_voter(self, self->options.id) && !self->no_space;
    for (size_t i = 0; i < self->leading.peer_count; i++)
        count +=
            peer_active(self, &self->leading.peers[i]) && space_left(self, &self->leading.peers[i]);
    return count > config_voters(log_config(&self->log)) / 2;
}

bool space_lacks(const raft_t *self) {
    bool full = self->no_space;
    for (size_t i = 0; i < self->leading.peer_count; i++)
        full |= self->leading.peers[i].no_space;
    return full && !majority_has_room(self);
}

void raft_reserve(raft_t *self, bool reserve_left) {
    self->reserve_left = reserve_left;
}

bool raft_cluster_full(const raft_t *self) {
    if (self->role == RAFT_LEADER)
        return space_lacks(self);
    return self->leader ? self->following.cluster_full : self->no_space;
}

bool space_stuck(const raft_t *self) {
    return self->no_space && self->write_count &&
           self->now_ms - self->writes[0].since_ms >= self->options.heartbeat_ms;
}
