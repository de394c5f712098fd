/* foreign.c: the leader of another cluster calls this node's address, as that of its own member.
 *
 * That member's home is gone: its disk was lost, or was not mounted when draxd started. Without
 * --peer it has founded a second cluster then, and clients that know all addresses would use both.
 * So who is alone in such a cluster ends it. If nobody has written to it, the node joins the first
 * one; else it says where that is, and somebody has to decide. Who was restored from a snapshot, or
 * has other members, is where it should be, and only warns.
 *
 * Release 0.1.0 calls in the same way. Only a leader counts: what is left of a cluster that lost
 * its majority for good must not end the one that has taken its place.
 */
#include <string.h>

#include "actors/raft/internal.h"

/* A leader's heartbeats are much closer together. */
#define CALLER_LEADS_MS 1000u

static bool caller_leads(const raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    const caller_t *caller = &self->caller;
    return caller->cluster == message->cluster && caller->node == message->from &&
           now_ms - caller->led_ms < CALLER_LEADS_MS;
}

/* Has it a cluster that nobody meant to found? */
static bool founded_by_mistake(const raft_actor_t *self) {
    return !self->restored && self->hint.count == 0 && raft_config(self->core)->count <= 1;
}

/* They are all members but `here`, the one that this node takes the place of. */
static void callers_join(raft_actor_t *self, const config_t *config, const member_t *here) {
    config_t callers = {0};
    for (size_t i = 0; i < config->count; i++)
        if (&config->members[i] != here)
            callers.members[callers.count++] = config->members[i];
    raft_home_vacate(self, &callers);
}

const config_t *raft_actor_callers(const raft_actor_t *self) {
    return self->phase == RAFT_JOINING ? &self->hint : &config_none;
}

static void members_heard(raft_actor_t *self, const message_t *message) {
    const config_t *config = message_config(message);
    const member_t *here = config_member(config, message->to);
    const member_t *leader = config_member(config, message->from);
    unsigned long long cluster = message->cluster, own = self->cluster;
    if (!here || !leader || strcmp(here->raft_addr, self->options.raft_addr) != 0)
        return;
    if (founded_by_mistake(self) && !self->gateway_boot && !self->vacated) {
        log_warning(self->log,
                    "this node founded cluster %llu, but is to be a member of cluster %llu: it "
                    "joins that one",
                    own, cluster);
        callers_join(self, config, here);
    } else if (founded_by_mistake(self)) {
        raft_core_end(self, RAFT_EXCLUDED);
        raft_actor_problem(self, RAFT_PROBLEM_SECOND,
                           "this node founded cluster %llu, but is to be a member of cluster %llu: "
                           "start it with an empty home and --peer %s, or mount the lost one",
                           own, cluster, leader->addr);
    } else if (self->caller.warned != message->cluster) {
        self->caller.warned = message->cluster;
        log_warning(self->log,
                    "this node is of cluster %llu, and cluster %llu takes its address for that of "
                    "member %llu: remove that one there",
                    own, cluster, (unsigned long long) here->id);
    }
}

void raft_foreign_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    if (!self->core || !message->cluster || message->to == self->node)
        return;
    if (message->kind == MESSAGE_HEARTBEAT) {
        self->caller.cluster = message->cluster;
        self->caller.node = message->from;
        self->caller.led_ms = now_ms;
    } else if (message->kind == MESSAGE_MEMBERS && caller_leads(self, message, now_ms)) {
        members_heard(self, message);
    }
}
