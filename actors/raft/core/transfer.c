/* transfer.c: handing leadership over (dissertation 3.10).
 *
 * Owns: one transfer at a time, at the leader. While it lasts proposals are refused, so that the
 * heir can reach the end of the log; then it is told to stand at once. It gives up after an
 * election timeout. A node may have the whole log and be unable to stand: then others go first.
 */
#include "actors/raft/core/internal.h"

/* The target has been told to start an election. A second target would split the vote. */
static bool transfer_announced(const raft_t *self) {
    return self->leading.transfer_to && self->leading.transfer_sent;
}

int raft_transfer(raft_t *self, uint64_t id) {
    if (self->role != RAFT_LEADER)
        return DRAX_ENOTLEADER;
    if (id == self->options.id || (!id && transfer_announced(self)))
        return 0;
    const progress_t *heir = id ? peer_get(self, id) : leadership_target(self, 0);
    if (!heir || !raft_voter(self, heir->id))
        return DRAX_ENOTFOUND;
    if (self->leading.transfer_to == heir->id)
        return 0;
    self->leading.transfer_to = heir->id;
    self->leading.transfer_deadline_ms = self->now_ms + self->options.election_timeout_ms;
    self->leading.transfer_sent = false;
    return 0;
}

void raft_abdicate(raft_t *self) {
    const progress_t *heir = self->role == RAFT_LEADER ? leadership_target(self, 0) : NULL;
    if (!heir)
        return;
    message_t message = message_make(self, MESSAGE_TIMEOUT_NOW, heir->id);
    message_send(self, &message);
}

static void transfer_expire(raft_t *self) {
    if (!self->leading.transfer_to || self->now_ms < self->leading.transfer_deadline_ms)
        return;
    progress_t *heir = peer_find(self, self->leading.transfer_to);
    if (heir)
        heir->missed++;
    self->leading.transfer_to = 0;
}

void transfer_tick(raft_t *self) {
    transfer_expire(self);
    step_down_t step_down = leadership_judge(self);
    if (step_down.reason == RAFT_STEP_DOWN_NONE)
        return;
    self->step_down = step_down.reason;
    if (step_down.target) {
        (void) raft_transfer(self, step_down.target);
    } else {
        raft_abdicate(self);
        become_follower(self, self->term, 0);
    }
}

void transfer_flush(raft_t *self) {
    progress_t *heir =
        self->leading.transfer_to ? peer_find(self, self->leading.transfer_to) : NULL;
    if (!heir || heir->match != self->log.last || self->leading.transfer_sent)
        return;
    message_t message = message_make(self, MESSAGE_TIMEOUT_NOW, heir->id);
    message_send(self, &message);
    self->leading.transfer_sent = true;
}

void handle_timeout_now(raft_t *self, const message_t *message) {
    if (self->role != RAFT_FOLLOWER || message->from != self->leader ||
        !raft_voter(self, self->options.id) || raft_disk_stalled(self) || !loss_may_campaign(self))
        return;
    election_stand(self, true);
}
