/* not_member.c: what a node does when it is told that it is not a member, although its log says
 * that it is. Either it runs on a copy of a member's data directory, or it was removed while it was
 * down.
 *
 * Nobody contacts a removed node, so it learns of the removal when it asks. It keeps asking, and a
 * leader that does contact it ends the problem. With the setting `voters`, it also asks to be added
 * again (seeker.h). A copy stops taking part until it is restarted, because it would vote a
 * second time, and without the entries that the member has acknowledged since. It still announces
 * its address, so that the leader can report it.
 */
#include "actors/raft/internal.h"

void raft_not_member_receive(raft_actor_t *self, const message_t *message) {
    if (!self->core || message->cluster != self->cluster ||
        message->to_boot != raft_actor_boot(self))
        return;
    const member_t *member = config_member(message_config(message), self->node);
    if (member) {
        raft_exclude(self);
        raft_actor_problem(
            self, RAFT_PROBLEM_COPY,
            "this node's data directory is a copy: member %llu runs at %s. Stop this node, and "
            "let it join with an empty data directory",
            (unsigned long long) self->node, member->raft_addr);
    } else if (!raft_leader(self->core)) {
        raft_actor_problem(self, RAFT_PROBLEM_REMOVED, "this node was removed from its cluster%s",
                           self->options.voters
                               ? ", and is asking to be added again"
                               : "; to join again, start it with an empty data directory");
    }
}

void raft_not_member_turn(raft_actor_t *self, uint64_t now_ms) {
    if (self->core && raft_leader(self->core))
        raft_actor_problem_end(self, RAFT_PROBLEM_REMOVED);
    if (self->phase != RAFT_EXCLUDED || now_ms < self->members_ms)
        return;
    self->members_ms = now_ms + RAFT_MEMBERS_MS;
    raft_members_ask(self, &self->latest, 0);
}
