/* fork.c: handles a leader of this cluster that the core refuses (core/fork.c).
 *
 * Owns: when this node stops because of such a leader. Must not know: how a contradiction is found.
 *
 * Invariant: a node stops only for a leader that keeps a quorum of several voters without it. A
 * restored node on its own is never such a leader, so it cannot stop a healthy node.
 */
#include "actors/raft/internal.h"

/* A node that has just lost its leadership, or has moved, also sends its membership. So only the
 * heartbeats show a quorum: without one, they end after an election timeout. */
static bool keeps_a_quorum(const raft_actor_t *self) {
    const caller_t *caller = &self->fork_caller;
    return caller->led_ms - caller->since_ms >= 2 * (uint64_t) self->options.election_timeout_ms;
}

/* An only voter may also receive delayed messages from earlier leaders. Those have an older term,
 * stop soon, and nearly always carry an older membership. */
static bool fork_proved(const raft_actor_t *self, const message_t *members, uint64_t now_ms) {
    const config_t *config = message_config(members);
    if (config_voters(config) < 2 || !config_member(config, self->node))
        return false;
    if (!raft_only_voter(self->core))
        return keeps_a_quorum(self);
    return config->index > raft_config(self->core)->index &&
           (members->term >= raft_term(self->core) ||
            now_ms - self->fork_caller.since_ms >= RAFT_MEMBERS_MS);
}

bool raft_fork_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    if (message->to != self->node || !raft_refuses_leader(self->core, message->from, message->term))
        return false;
    if (raft_caller_leads(&self->fork_caller, message, now_ms) &&
        fork_proved(self, message, now_ms)) {
        raft_doubt_store(self, RAFT_DOUBT_FORKED);
        raft_forked(self);
        return true;
    }
    if (message->kind != MESSAGE_HEARTBEAT)
        return false;
    if (!raft_leader(self->core) && !raft_only_voter(self->core))
        raft_actor_problem(self, RAFT_PROBLEM_REFUSES,
                           "this node does not follow leader %llu, whose log contradicts its own. "
                           "One of the two has lost data or was restored from a copy",
                           (unsigned long long) message->from);
    return true;
}
