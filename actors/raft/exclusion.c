/* exclusion.c: a node that is told it is no member, though its log says so: it runs on a copy of a
 * member's home, or was removed while it was away.
 *
 * Who was removed is told when it asks, as nobody calls it any more, and goes on asking: a leader
 * that is heard after all knows better. Who runs on a copy takes no part any more until it is
 * started anew: it would vote a second time, and without what the member has acknowledged since.
 * It still says where it is, so that the leader can tell of it.
 */
#include "actors/raft/internal.h"

void raft_exclusion_receive(raft_actor_t *self, const message_t *message) {
    if (!self->core || message->cluster != self->cluster ||
        message->to_boot != raft_actor_boot(self))
        return;
    const member_t *member = config_member(message_config(message), self->node);
    if (member) {
        raft_core_end(self, RAFT_EXCLUDED);
        raft_actor_problem(
            self, RAFT_PROBLEM_COPY,
            "this node's data directory is a copy: member %llu runs at %s. Stop this node, and "
            "let it join with an empty data directory",
            (unsigned long long) self->node, member->raft_addr);
    } else if (!raft_leader(self->core)) {
        raft_actor_problem(self, RAFT_PROBLEM_REMOVED,
                           "this node was removed from its cluster; to join again, start it with "
                           "an empty data directory");
    }
}

void raft_exclusion_turn(raft_actor_t *self, uint64_t now_ms) {
    if (self->core && raft_leader(self->core))
        raft_actor_problem_end(self, RAFT_PROBLEM_REMOVED);
    if (self->phase != RAFT_EXCLUDED || now_ms < self->members_ms)
        return;
    self->members_ms = now_ms + RAFT_MEMBERS_MS;
    raft_members_ask(self, &self->latest, 0);
}
