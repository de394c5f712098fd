/* leave.c: how long a stopping member of a fleet stays. Its stop has two waits:
 *
 *  1. The gateway sends STAY, and waits for `released` (actors/gateway/stay.h). That comes when the
 *     quorum does not need this node. The lack of a leader does not end it, since that may pass.
 *  2. Then this actor is stopped. It waits up to RAFT_LEAVE_MS for its removal, if there is a
 *     spare, or if the membership has changed since its last call.
 *
 * Invariant: both waits only decide when a process ends, so they cannot break Raft.
 */
#include "actors/raft/internal.h"
#include "broker/base/minmax.h"

/* A stopping node waits this long for a spare that its log may not show yet. */
constexpr uint64_t SPARE_NEWS_MS = 3 * (uint64_t) RAFT_HEARTBEAT_MS;
constexpr uint64_t LEADERLESS_TIMEOUTS = 2;

static uint64_t leaderless_ms(const raft_actor_t *self) {
    return self->leave.led_ms + LEADERLESS_TIMEOUTS * self->options.election_timeout_ms;
}

void raft_stay_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    leave_t *leave = &self->leave;
    if (leave->stop == SEATS_STAYS) {
        leave->stop = SEATS_WAITS;
        leave->stop_ms = now_ms;
    }
    if (message->stay.last_call && !leave->last_call_index)
        leave->last_call_index = MAX_OF(raft_actor_members(self)->index, 1);
    leave->stay_boot = message->from_boot;
    self->seats_ms = now_ms;
}

void raft_stay_end(raft_actor_t *self, const char *reason) {
    if (self->leave.stop != SEATS_WAITS)
        return;
    log_info(self->log, "this node may stop, because %s", reason);
    self->leave.stop = SEATS_GOES;
    self->status_due = true;
}

/* The leader remembers a stop for as long as the boot lasts, and a new core has a new one. */
bool raft_stay_gateway_changed(raft_actor_t *self) {
    if (self->leave.stop == SEATS_STAYS || self->stopping ||
        self->leave.stay_boot == self->post->boot(self->post->self, ACTOR_GATEWAY))
        return false;
    self->leave.stop = SEATS_STAYS;
    self->leave.last_call_index = 0;
    return self->core != nullptr;
}

/* An initial voter that joins late has no log at first, but the leader already counts on it. */
static bool is_voter_without_log(const raft_actor_t *self) {
    const member_t *own = config_member(&self->hint, self->node);
    return !raft_config(self->core)->count && own && own->role == MEMBER_VOTER;
}

/* A node counts as a member until its removal is committed, because that can still be undone. */
static bool is_member(const raft_actor_t *self) {
    if (!self->core)
        return self->phase == RAFT_WAITING; /* for example, it has just installed a snapshot */
    return self->problem != RAFT_PROBLEM_REMOVED && !raft_client_was_removed(self) &&
           (config_member(raft_config(self->core), self->node) ||
            config_member(raft_config_committed(self->core), self->node) ||
            is_voter_without_log(self));
}

void raft_leave_turn(raft_actor_t *self, uint64_t now_ms) {
    leave_t *leave = &self->leave;
    if (!self->options.voters)
        return;
    const config_t *config = raft_actor_members(self);
    if (!leave->led_ms || (self->core && raft_leader(self->core))) /* a start needs time too */
        leave->led_ms = now_ms;
    const bool shrinks = leave->last_call_index && config->index > leave->last_call_index;
    if (shrinks || config->count > MIN_OF(config_voters(config), self->options.voters))
        leave->spare_ms = now_ms;
    if (!is_member(self))
        raft_stay_end(self, "it is not a member");
}

void raft_leave_begin(raft_actor_t *self, uint64_t now_ms) {
    self->leave.stop = SEATS_GOES;
    self->leave.spare_ms = self->seats_ms = now_ms;
}

bool raft_leaves(const raft_actor_t *self, uint64_t now_ms) {
    if (!self->options.voters || !self->core || now_ms >= self->stop_ms)
        return false;
    return config_member(raft_config_committed(self->core), self->node) &&
           now_ms < self->leave.spare_ms + SPARE_NEWS_MS && now_ms < leaderless_ms(self);
}
