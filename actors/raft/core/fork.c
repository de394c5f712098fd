/* fork.c: refuses leaders whose history contradicts this node's.
 *
 * Raft itself never produces such a leader. A restored disk can, and so can a quorum that gives up
 * lost entries. The core cannot tell which side is the real cluster, so it only refuses the leader:
 * it does not follow it, answer it, or serve requests through it. If that leader keeps a quorum
 * anyway, the actor stops this node (actors/raft/fork.c).
 *
 * Owns: which leader is refused. Must not know: why the histories differ.
 *
 * Invariants
 *  1. A committed entry is never replaced, and never acknowledged to a leader that has another.
 *  2. A refused leader gets no messages from this node, so this node cannot raise its term.
 */
#include <assert.h>

#include "actors/raft/core/internal.h"

void fork_found(raft_t *self, uint64_t leader) {
    assert(leader);
    self->fork.leader = leader;
    self->fork.term = self->term;
}

/* Terms never decrease along a log, so even a compacted entry has an upper bound for its term. */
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

/* No other node can be elected without the only voter, unless that voter's log is out of date. */
bool fork_leads_alone(const raft_t *self) {
    return raft_only_voter(self) && raft_loss(self) == RAFT_LOSS_NONE;
}

bool raft_refuses_leader(const raft_t *self, uint64_t leader, uint64_t term) {
    if (leader == self->fork.leader && term == self->fork.term)
        return true;
    return leader != self->leader && fork_leads_alone(self);
}

bool raft_log_compared(const raft_t *self, uint64_t term) {
    return term == self->term && self->replica.verified;
}
