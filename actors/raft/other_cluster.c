/* other_cluster.c: another cluster expects a member at this node's address, or --peer names a node
 * of another cluster.
 *
 * If the leader of another cluster contacts this address, that member's data directory is gone. Its
 * disk was lost or not mounted and a second cluster was bootstrapped here, or a snapshot was
 * restored in its place. Clients that know all addresses would use both clusters. So this node
 *
 *   joins the caller   if it bootstrapped a cluster alone, and no client has written to it
 *   stops serving      if it is its cluster's only voter, for as long as the calls go on
 *   sets `problem`     if its cluster has other voters
 *   only warns         if the operator has confirmed its cluster (draxd confirm-restore)
 *
 * Only a leader counts, because the remains of a cluster that has lost its quorum must not stop the
 * cluster that has replaced it.
 *
 * A node of another cluster in --peer only sets `problem`, unless both nodes are restored sole
 * voters. Then a snapshot was restored on every member, as etcd needs it, and each would be a store
 * of its own. So this node stops serving for as long as the peer says so, unless it is confirmed.
 */
#include <assert.h>
#include <string.h>

#include "actors/raft/internal.h"

/* A leader's heartbeats are much closer together. */
#define CALLER_LEADS_MS 1000u

bool raft_caller_leads(caller_t *self, const message_t *message, uint64_t now_ms) {
    bool leads = self->cluster == message->cluster && self->node == message->from &&
                 now_ms - self->led_ms < CALLER_LEADS_MS;
    if (message->kind == MESSAGE_HEARTBEAT)
        *self =
            (caller_t){message->cluster, message->from, leads ? self->since_ms : now_ms, now_ms};
    return leads && message->kind == MESSAGE_MEMBERS;
}

/* Whether this node bootstrapped a cluster alone, without --peer or with only itself in that
 * list. */
static bool bootstrapped_by_mistake(const raft_actor_t *self) {
    return !self->restored && self->hint.count <= 1 && raft_config(self->core)->count <= 1;
}

/* Joins through all members except `here`, the member that this node replaces. */
static void callers_join(raft_actor_t *self, const config_t *config, const member_t *here) {
    config_t callers = {0};
    for (size_t i = 0; i < config->count; i++)
        if (&config->members[i] != here)
            callers.members[callers.count++] = config->members[i];
    raft_home_vacate(self, &callers);
}

const config_t *raft_actor_callers(const raft_actor_t *self) {
    return self->phase == RAFT_JOINING ? &self->callers : &config_none;
}

static void serving_stop(raft_actor_t *self, const message_t *message, const member_t *leader) {
    assert(raft_only_voter(self->core) && !self->confirmed);
    raft_exclude(self);
    raft_actor_problem(self, RAFT_PROBLEM_SECOND,
                       "this node %s cluster %llu, but cluster %llu expects a member at its "
                       "address, so it does not serve. Start it with an empty data directory and "
                       "--peer %s, or mount the missing disk. To keep both clusters, stop it and "
                       "run draxd confirm-restore",
                       self->restored ? "was restored as" : "bootstrapped",
                       (unsigned long long) self->cluster, (unsigned long long) message->cluster,
                       leader->addr);
}

static void call_obey(raft_actor_t *self, const message_t *message, const member_t *here,
                      const member_t *leader) {
    unsigned long long cluster = message->cluster, own = self->cluster;
    if (bootstrapped_by_mistake(self) && !self->gateway_boot && !self->vacated) {
        log_warning(self->log,
                    "this node bootstrapped cluster %llu, but cluster %llu expects a member at "
                    "its address: joining that cluster",
                    own, cluster);
        callers_join(self, message_config(message), here);
    } else if (raft_only_voter(self->core)) {
        serving_stop(self, message, leader);
    } else if (raft_problem_is_free(self)) {
        raft_actor_problem(self, RAFT_PROBLEM_OTHER_CLUSTER,
                           "this node is in cluster %llu, but cluster %llu still has member %llu "
                           "at its address: remove that member from the other cluster, at %s",
                           own, cluster, (unsigned long long) here->id, leader->addr);
    }
}

static void members_heard(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    const config_t *config = message_config(message);
    const member_t *here = config_member(config, message->to);
    const member_t *leader = config_member(config, message->from);
    if (!here || !leader || strcmp(here->raft_addr, self->options.raft_addr) != 0)
        return;
    if (!self->confirmed) {
        self->other_cluster_ms = now_ms;
        if (self->core)
            call_obey(self, message, here, leader);
    } else if (self->warned != message->cluster) {
        self->warned = message->cluster;
        log_warning(self->log,
                    "this node is in cluster %llu, but cluster %llu still has member %llu at its "
                    "address: remove that member from the other cluster",
                    (unsigned long long) self->cluster, (unsigned long long) message->cluster,
                    (unsigned long long) here->id);
    }
}

void raft_other_cluster_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    if (message->cluster && message->to != self->node &&
        raft_caller_leads(&self->caller, message, now_ms))
        members_heard(self, message, now_ms);
}

static void other_restore_met(raft_actor_t *self, const char *addr, uint64_t now_ms) {
    self->other_cluster_ms = now_ms;
    if (!self->core)
        return;
    raft_exclude(self);
    raft_actor_problem(self, RAFT_PROBLEM_SECOND,
                       "this node and its peer %s were restored as separate clusters, so this "
                       "node does not serve. Keep the node that clients have written to, which is "
                       "the one that started first. Stop all the others, run draxd set-aside on "
                       "them, and start them again. To keep separate clusters, stop each node and "
                       "run draxd confirm-restore",
                       addr);
}

void raft_actor_met_other_cluster(raft_actor_t *self, const char *addr, uint64_t cluster,
                                  bool restored_alone, uint64_t now_ms) {
    if (restored_alone && raft_restored_alone(self) && !self->confirmed) {
        other_restore_met(self, addr, now_ms);
        return;
    }
    if (!self->core)
        return; /* a survivor of the old cluster must not keep this node stopped */
    self->other_cluster_ms = now_ms;
    if (raft_problem_is_free(self))
        raft_actor_problem(self, RAFT_PROBLEM_OTHER_CLUSTER,
                           "this node stays in cluster %llu, although --peer %s is in cluster "
                           "%llu. Clients that use both see different data. Correct --peer, or "
                           "let one of the two nodes join the other with an empty data directory",
                           (unsigned long long) self->cluster, addr, (unsigned long long) cluster);
}

void raft_other_cluster_turn(raft_actor_t *self, uint64_t now_ms) {
    if (now_ms < self->other_cluster_ms + RAFT_FOREIGN_MS)
        return;
    raft_actor_problem_end(self, RAFT_PROBLEM_OTHER_CLUSTER);
    if (self->problem != RAFT_PROBLEM_SECOND)
        return;
    log_info(self->log, "the conflict with the other cluster has ended: serving again");
    raft_exclusion_end(self);
}
