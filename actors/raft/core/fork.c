/* fork.c: leaders whose history cannot be this node's.
 *
 * Raft never produces one. A restored disk does, and so does a quorum that gives up lost entries.
 * The core cannot tell which side is the cluster, so it only refuses such a leader: it neither
 * follows it nor answers it, and it serves nothing in its name. If that leader has a quorum all the
 * same, the actor stops this node (actors/raft/fork.c).
 *
 * Owns: which leader is refused. Must not know: why the histories differ.
 *
 * Invariants
 *  1. A committed entry is never replaced, and never acknowledged to a leader that has another.
 *  2. A refused leader learns nothing from this node, so it cannot raise its term by that.
 */
#include "actors/raft/core/internal.h"

void fork_found(raft_t *self, uint64_t leader) {
    self->fork.leader = leader;
    self->fork.term = self->term;
}

/* Terms never fall along a log, which says something even about entries that are compacted. */
bool fork_check(raft_t *self, uint64_t index, uint64_t term) {
    const raft_log_t *log = &self->log;
    if (index > self->commit)
        return false;
    bool differs = index + 1 >= log->first ? term != log_term(log, index)
                                           : term > log_term(log, log->first - 1);
    if (differs)
        fork_found(self, self->leader);
    return differs;
}

/* Nobody else can be elected without the only voter, unless its log is an old one. */
bool raft_refuses_leader(const raft_t *self, uint64_t leader, uint64_t term) {
    if (leader == self->fork.leader && term == self->fork.term)
        return true;
    return raft_only_voter(self) && leader != self->leader && raft_loss(self) == RAFT_LOSS_NONE;
}

bool raft_log_compared(const raft_t *self, uint64_t term) {
    return term == self->term && self->verified;
}
