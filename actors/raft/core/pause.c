/* pause.c: lets a voter that is late with applying entries ask the cluster for a pause.
 *
 * A quorum commits without the slowest voter, so heavy writers on other nodes can leave it behind
 * until its own clients time out. Such a voter tells the leader with each HEARTBEAT_RESULT, the
 * leader tells everybody with each HEARTBEAT, and the gateways hold back heavy writes.
 *
 * Owns: who may ask, and for how long. Must not know: when a node is late, and which writes wait.
 *
 * Invariant: a node asks for at most CREDIT_MS in a row, and for at most half of a long time.
 * So a node that is always slow does not set the pace of the cluster.
 */
#include "actors/raft/core/internal.h"

#define CREDIT_MS 3000U /* less than a write may wait in a gateway */

void raft_late(raft_t *self, bool late) {
    self->pause.late = late;
}

void pause_tick(raft_t *self, uint64_t passed_ms) {
    uint64_t *earned = &self->pause.earned_ms;
    if (self->pause.late)
        *earned -= passed_ms < *earned ? passed_ms : *earned;
    else
        *earned = *earned + passed_ms < CREDIT_MS ? *earned + passed_ms : CREDIT_MS;
}

bool pause_asks(const raft_t *self) {
    return self->pause.late && self->pause.earned_ms && raft_voter(self, self->options.id);
}

bool raft_cluster_late(const raft_t *self) {
    bool late = pause_asks(self) || (self->role != RAFT_LEADER && self->pause.told);
    for (size_t i = 0; i < self->peer_count; i++)
        late |= self->peers[i].late && peer_active(self, &self->peers[i]);
    return late;
}
