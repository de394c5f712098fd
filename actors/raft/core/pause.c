/* pause.c: pauses heavy writers for a voter that is falling behind.
 *
 * A quorum commits without the slowest voter, so heavy writers on other nodes can leave it behind
 * until its own clients time out. A voter that is late with applying entries says so with each
 * HEARTBEAT_RESULT. One that is late with storing them cannot know it, but the leader sees that in
 * its acknowledgements. The leader tells everybody with each HEARTBEAT, and the gateways hold back
 * heavy writes.
 *
 * Owns: who gets a pause, and for how long. Must not know: which writes wait.
 *
 * Invariant: a pause for one node lasts at most CREDIT_MS, and its pauses take at most half of the
 * time. So a node that is always slow does not set the pace of the cluster.
 */
#include <assert.h>

#include "actors/raft/core/internal.h"

#include "broker/base/minmax.h"

#define CREDIT_MS 3000U /* less than a write may wait in a gateway */

void raft_late(raft_t *self, bool late) {
    self->pause.late = late;
}

/* Moves `amount_ms` up or down, between 0 and CREDIT_MS. */
static void credit_move(uint64_t *amount_ms, bool up, uint64_t by_ms) {
    assert(*amount_ms <= CREDIT_MS);
    if (up)
        *amount_ms = MIN_OF(*amount_ms + by_ms, CREDIT_MS);
    else
        *amount_ms -= MIN_OF(by_ms, *amount_ms);
}

static bool peer_late(const progress_t *peer) {
    return peer->late || peer->lag.late;
}

/* A node starts without credit, because it has its log to apply. A new leader gives its peers full
 * credit, because a leader often changes just when its predecessor is overloaded. */
void pause_tick(raft_t *self, uint64_t passed_ms) {
    credit_move(&self->pause.earned_ms, !self->pause.late, passed_ms);
    for (size_t i = 0; i < self->peer_count; i++) {
        progress_t *peer = &self->peers[i];
        lateness_update(&peer->lag, peer->match, self->commit, self->now_ms,
                        LATENESS_MS + rtt_shortest_ms(&peer->rtt));
        credit_move(&peer->pause_spent_ms, peer_late(peer), passed_ms);
    }
}

bool pause_asks(const raft_t *self) {
    return self->pause.late && self->pause.earned_ms && raft_voter(self, self->options.id);
}

bool raft_cluster_late(const raft_t *self) {
    bool late = pause_asks(self) || (self->role != RAFT_LEADER && self->pause.told);
    for (size_t i = 0; i < self->peer_count; i++) {
        const progress_t *peer = &self->peers[i];
        late |= peer_late(peer) && peer->pause_spent_ms < CREDIT_MS && peer_active(self, peer);
    }
    return late;
}
