/* clone.c: detects two nodes that run as the same member, because one of them was started from a
 * copy of the other's data directory.
 *
 * Owns: the decision which of the two is the member. They differ only in their boot numbers. A
 * message from an earlier boot proves nothing, because messages can be delayed. But if the earlier
 * boot answers a heartbeat that was sent after the later boot was heard, both are running. The node
 * that was there first is the member, and the answers of the other node, the clone, are ignored.
 */
#include <assert.h>

#include "actors/raft/core/internal.h"

/* Starts a heartbeat round, so that any answer to it is newer than all messages so far. */
static void clone_probe(raft_t *self, progress_t *peer, uint64_t boot) {
    assert(boot && boot != peer->boot);
    peer->rival = boot;
    peer->rival_round = ++self->leading.round;
}

static bool clone_proved(const progress_t *peer) {
    return peer->rival && peer->round >= peer->rival_round;
}

raft_clone_t raft_clone_check(raft_t *self, uint64_t id, uint64_t boot) {
    progress_t *peer = self->role == RAFT_LEADER ? peer_find(self, id) : NULL;
    if (!peer)
        return RAFT_CLONE_UNSURE;
    if (boot && boot == peer->boot)
        return RAFT_CLONE_NO; /* the same process, under two addresses */
    if (boot && boot == peer->rival && clone_proved(peer))
        return RAFT_CLONE_YES;
    if (self->now_ms - peer->heard_ms >= self->options.election_timeout_ms)
        return RAFT_CLONE_NO;
    if (boot && boot != peer->rival)
        clone_probe(self, peer, boot);
    return RAFT_CLONE_UNSURE;
}

void clone_note_live(raft_t *self, progress_t *peer, uint64_t boot) {
    if (peer->rival == boot)
        peer->rival = 0; /* it has been accepted as the member */
    if (!peer->boot) {
        peer->boot = boot;
        /* A joining node is connected before it has a log, so it has dropped the first probe. */
        if (peer->state == PROGRESS_PROBE && !raft_voter(self, peer->id))
            progress_probe(peer, true);
        return;
    }
    peer->former = peer->boot;
    peer->former_round = ++self->leading.round;
    progress_reborn(peer, boot);
}

/* Whether the previous boot has answered a heartbeat that was sent after the current boot
 * appeared. */
static bool former_lives(const raft_t *self, const progress_t *peer, const message_t *message) {
    return peer->former && message->from_boot == peer->former &&
           message->kind == MESSAGE_HEARTBEAT_RESULT &&
           message->heartbeat_result.round >= peer->former_round &&
           message->heartbeat_result.round <= self->leading.round;
}

bool clone_is_sender(raft_t *self, progress_t *peer, const message_t *message) {
    if (former_lives(self, peer, message)) {
        uint64_t former = peer->former;
        peer->rival = peer->boot;
        peer->rival_round = 0;
        peer->former = 0;
        progress_reborn(peer, former);
    }
    return message->from_boot && message->from_boot == peer->rival && clone_proved(peer);
}

uint64_t raft_clone_boot(const raft_t *self, uint64_t id) {
    const progress_t *peer = self->role == RAFT_LEADER ? peer_get(self, id) : NULL;
    return peer && clone_proved(peer) ? peer->rival : 0;
}
