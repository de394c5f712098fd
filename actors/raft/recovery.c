/* recovery.c: what the operator is told about a node that lost data, or may have.
 *
 * Owns: the log lines and the `problem` about that. Must not know: the rules (core/loss.h).
 */
#include <assert.h>

#include "actors/raft/internal.h"
#include "broker/base/minmax.h"

/* The index that `draxd accept-loss` expects after a possible loss (store/home/accept.h). */
static unsigned long long accept_index(const raft_actor_t *self) {
    return MAX_OF(raft_last_index(self->core), 1u);
}

static const char *doubt_cause(const raft_actor_t *self) {
    assert(raft_doubt(self->core));
    return raft_doubt(self->core) == RAFT_DOUBT_POWER
               ? "this node was not shut down cleanly before its machine restarted"
               : "this node's data directory was copied or restored";
}

void raft_recovery_log(raft_actor_t *self) {
    raft_loss_t loss = raft_loss(self->core);
    if (loss == self->status_loss)
        return;
    self->status_loss = loss;
    if (loss == RAFT_LOSS_KNOWN)
        log_warning(self->log, "this node has lost entries that it acknowledged: until it has "
                               "them again, it helps to elect only a node that has them");
    else if (loss == RAFT_LOSS_POSSIBLE)
        log_info(self->log,
                 "%s: until a leader has updated it, its vote counts only if all members agree",
                 doubt_cause(self));
    else if (loss == RAFT_LOSS_GIVEN_UP)
        log_warning(self->log, "a quorum is up but has no leader: this node now votes, and gives "
                               "up the writes that only unreachable nodes have");
    else
        log_info(self->log, "recovery is complete: this node votes normally again");
}

static void wait_report(raft_actor_t *self) {
    raft_actor_problem(self, RAFT_PROBLEM_WAITS,
                       "%s, so it may lack acknowledged writes. It waits for a leader, or until "
                       "all members are up. If the others are gone for good, stop this node and "
                       "give up those writes with: draxd accept-loss %llu",
                       doubt_cause(self), accept_index(self));
}

/* A refused leader that has gone silent must not hide the way out. */
static bool wait_may_report(const raft_actor_t *self, uint64_t now_ms) {
    if (self->problem == RAFT_PROBLEM_REFUSES)
        return now_ms - self->fork_caller.led_ms >= RAFT_LOST_MS;
    return raft_problem_is_free(self) || self->problem == RAFT_PROBLEM_OTHER_CLUSTER;
}

void raft_recovery_turn(raft_actor_t *self, uint64_t now_ms) {
    if (raft_leader(self->core))
        raft_actor_problem_end(self, RAFT_PROBLEM_REFUSES);
    if (!raft_doubt(self->core) || raft_leader(self->core)) {
        self->waits_ms = 0;
        raft_actor_problem_end(self, RAFT_PROBLEM_WAITS);
    } else if (!self->waits_ms) {
        self->waits_ms = now_ms;
    } else if (now_ms >= self->waits_ms + RAFT_LOST_MS && wait_may_report(self, now_ms)) {
        wait_report(self);
    }
}
