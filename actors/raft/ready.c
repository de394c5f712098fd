/* ready.c: carries out what the core wants done: messages, the write, read indexes, fetches,
 * and what its neighbours are told of where it is.
 *
 * Owns: the order in which a ready leaves. Must not know: why the core wants any of it.
 *
 * Invariants
 *  1. A message that speaks of what is on this disk is in a ready only once it is there: the core
 *     holds it back. So messages may leave before the write of the same ready.
 *  2. What storage has told a leader already is not told it again from here.
 */
#include <string.h>

#include "actors/raft/internal.h"

/* ---- status for the neighbours ---- */

config_t raft_config_alone(const raft_actor_t *self) {
    config_t config = {.level = levels_highest(self->options.levels), .count = 1};
    member_t *member = &config.members[0];
    member->id = self->node;
    member->role = MEMBER_VOTER;
    strncpy(member->addr, self->options.addr, sizeof member->addr - 1);
    strncpy(member->raft_addr, self->options.raft_addr, sizeof member->raft_addr - 1);
    return config;
}

void raft_status_send(raft_actor_t *self) {
    message_t out = {.kind = MESSAGE_RAFT_STATUS};
    message_raft_status_t *status = &out.raft_status;
    status->cluster = self->phase == RAFT_FORMATTING ? 0 : self->cluster;
    status->node = self->node;
    status->role = RAFT_LEARNER;
    status->no_space = self->no_space;
    status->damaged = self->digests.damage != DAMAGE_NONE;
    status->removed = self->problem == RAFT_PROBLEM_REMOVED;
    status->excluded = self->phase == RAFT_EXCLUDED || status->removed;
    status->released = self->leave.stop == SEATS_GOES;
    status->restored_alone = raft_restored_alone(self);
    status->missing = self->missing;
    status->gateway_boot = self->gateway_boot;
    if (!status->removed || !raft_actor_is_client(self)) /* for which that is no problem */
        memcpy(status->problem, self->problem_text, sizeof status->problem);
    self->status_due = false;
    raft_metrics_leader(self);
    if (self->core) {
        const config_t *config = raft_config(self->core);
        status->role = raft_role(self->core);
        status->leader = raft_leader(self->core);
        status->term = raft_term(self->core);
        status->commit = raft_commit(self->core);
        const config_t *committed = raft_config_committed(self->core);
        status->level = committed->index <= status->commit ? committed->level : 0;
        uint64_t time_ms = raft_time_ms(self->core);
        status->time_ms = time_ms ? time_ms : 1; /* to the gateway, 0 means unknown */
        status->cluster_full = raft_cluster_full(self->core);
        status->loss = raft_loss(self->core);
        status->refused = raft_refused(self->core);
        status->rtt_ms = raft_leader_rtt_ms(self);
        for (size_t i = 0; i < config->count; i++)
            status->waits[i] = raft_learner_wait(self->core, config->members[i].id);
        status->spares = raft_fleet_spares(self, status->waits);
        self->status_commit = status->commit;
        self->status_due = message_config_set(&out, config) != 0;
    } else if (self->phase == RAFT_JOINING) {
        status->awaits = self->awaits;
        config_t alone = raft_config_alone(self);
        self->status_due = message_config_set(&out, &alone) != 0;
    }
    if (!self->status_due)
        raft_actor_local(self, ACTOR_GATEWAY, &out);
}

void raft_clock_send(raft_actor_t *self) {
    if (!self->core)
        return;
    message_t out = {.kind = MESSAGE_CLOCK,
                     .clock = {.time_ms = raft_time_ms(self->core),
                               .leader = raft_role(self->core) == RAFT_LEADER,
                               .term = raft_term(self->core),
                               .doubt = raft_doubt(self->core)}};
    raft_actor_local(self, ACTOR_STORAGE, &out);
}

void raft_status_changed(raft_actor_t *self) {
    raft_recovery_log(self);
    raft_member_changes_log(self);
    raft_role_t role = raft_role(self->core);
    if (role != self->status_role)
        log_info(self->log, "role=%s term=%llu leader=%llu last=%llu commit=%llu",
                 raft_role_name(role), (unsigned long long) raft_term(self->core),
                 (unsigned long long) raft_leader(self->core),
                 (unsigned long long) raft_last_index(self->core),
                 (unsigned long long) raft_commit(self->core));
    self->status_role = role;
    raft_members_connect(self);
    raft_status_send(self);
    raft_clock_send(self);
}

/* ---- what the core wants done ---- */

static void write_send(raft_actor_t *self, raft_ready_t *ready) {
    message_t out = {.kind = MESSAGE_WRITE};
    out.write.commit = ready->commit_durable;
    out.write.time_ms = raft_time_ms(self->core);
    out.write.leader = raft_role(self->core) == RAFT_LEADER;
    if (ready->write) {
        out.write.seq = ready->write_seq;
        out.write.has_hard_state = ready->has_hard_state;
        out.write.term = ready->term;
        out.write.vote = ready->vote;
        out.write.ack = ready->ack;
        out.write.entries = *ready->entries;
        memset(ready->entries, 0, sizeof *ready->entries);
    }
    raft_actor_local(self, ACTOR_STORAGE, &out);
}

static void read_ready_send(raft_actor_t *self, const raft_read_state_t *read) {
    static const actor_t to[READS_END] = {[READS_PARKED] = ACTOR_STORAGE,
                                          [READS_HELD] = ACTOR_GATEWAY};
    /* Each gateway counts from 1, so a read of an earlier gateway must not clear reads_wanted. */
    if (read->boot != self->post->boot(self->post->self, ACTOR_GATEWAY))
        return;
    for (size_t i = 0; i < READS_END; i++) {
        if (!self->reads_wanted[i])
            continue;
        message_t out = {
            .kind = MESSAGE_READ_READY,
            .read = {.boot = read->boot, .read_id = read->read_id, .index = read->index}};
        raft_actor_local(self, to[i], &out);
        if (read->read_id >= self->reads_wanted[i])
            self->reads_wanted[i] = 0;
    }
}

static void reads_send(raft_actor_t *self, const raft_ready_t *ready) {
    for (size_t i = 0; i < ready->read_count; i++)
        read_ready_send(self, &ready->reads[i]);
    for (size_t i = 0; i < ready->read_failed_count; i++) {
        message_t out = {.kind = MESSAGE_READ_FAILED,
                         .read = {.boot = ready->reads_failed[i].boot,
                                  .read_id = ready->reads_failed[i].read_id,
                                  .code = DRAX_ENOTLEADER}};
        raft_actor_local(self, ACTOR_GATEWAY, &out);
    }
}

/* Storage told the leader already, with the write that this turn heard of. A leader that asks again
 * is answered again. */
static bool ack_sent(const raft_actor_t *self, const message_t *message) {
    const message_ack_t *ack = &self->acked;
    return message->kind == MESSAGE_APPEND_RESULT && !message->append_result.rejected &&
           message->to == ack->to && message->from_boot == ack->boot &&
           message->term == ack->term && message->append_result.index == ack->index;
}

/* A block that did not leave is the gateway's again; all else is made up for by the core. */
static void ready_message_send(raft_actor_t *self, message_t *message) {
    raft_mark_stamp(self, message);
    raft_digest_stamp(self, message);
    raft_metrics_sent(self, message);
    if (ack_sent(self, message))
        return;
    message_t out = {.kind = MESSAGE_PROPOSE_REFUSED};
    if (message->kind == MESSAGE_FORWARD)
        out.refused = (message_refused_t){
            .boot = message->propose.boot, .seq = message->propose.seq, .code = DRAX_EAGAIN};
    if (!self->post->peer(self->post->self, message) && out.refused.seq)
        raft_actor_local(self, ACTOR_GATEWAY, &out);
}

/* A majority is this node and half of the others: what is for so many goes before the own write, so
 * that their disks begin no later than the own one, and the rest after it, so that the own one does
 * not wait for them. */
static void messages_and_write_send(raft_actor_t *self, raft_ready_t *ready) {
    size_t before = raft_config(self->core)->count / 2;
    size_t at = 0;
    for (; at < ready->message_count && at < before; at++)
        ready_message_send(self, &ready->messages[at]);
    if (ready->write || ready->commit_advanced)
        write_send(self, ready);
    for (; at < ready->message_count; at++)
        ready_message_send(self, &ready->messages[at]);
    self->acked.to = 0;
}

static const char *step_down_text(raft_step_down_t reason) {
    switch (reason) {
    case RAFT_STEP_DOWN_NONE:
        break;
    case RAFT_STEP_DOWN_NO_QUORUM:
        return "no quorum has answered within the election timeout";
    case RAFT_STEP_DOWN_PAUSED:
        return "this node was paused for more than a minute";
    case RAFT_STEP_DOWN_FULL_DISK:
        return "this node is out of disk space, and a quorum of the others is not";
    case RAFT_STEP_DOWN_SLOW_DISK:
        return "this node's disk is much slower than those of the others";
    case RAFT_STEP_DOWN_UNDELIVERED:
        return "the followers receive heartbeats but no entries; check the network's MTU";
    }
    return "";
}

static const char *refusal_text(raft_refusal_reason_t reason) {
    switch (reason) {
    case RAFT_REFUSAL_NONE:
        break;
    case RAFT_REFUSAL_NOT_MEMBER:
        return "the candidate is not a member";
    case RAFT_REFUSAL_OLD_TERM:
        return "the candidate's term is out of date";
    case RAFT_REFUSAL_HAS_LEADER:
        return "this node has a leader";
    case RAFT_REFUSAL_VOTED:
        return "this node has voted for another candidate in this term";
    case RAFT_REFUSAL_OLD_LOG:
        return "the candidate's log is behind this node's log";
    case RAFT_REFUSAL_FORKED_LOG:
        return "the candidate's log contradicts this node's log";
    case RAFT_REFUSAL_ONLY_VOTER:
        return "this node is the only voter";
    case RAFT_REFUSAL_WRITING:
        return "this node's disk is still writing its previous term or vote";
    case RAFT_REFUSAL_RIVAL:
        return "this node is a candidate too, and has the higher id";
    }
    return "";
}

static void refusals_log(raft_actor_t *self) {
    raft_refusal_t refusal;
    while (raft_refusal_next(self->core, &refusal))
        log_info(self->log, "refused a %s candidate=%llu term=%llu: %s",
                 refusal.pre_vote ? "pre-vote" : "vote", (unsigned long long) refusal.candidate,
                 (unsigned long long) refusal.term, refusal_text(refusal.reason));
}

void raft_ready_carry_out(raft_actor_t *self, uint64_t now_ms) {
    raft_ready_t *ready = raft_ready(self->core);
    /* A restored node leads with an uncommitted membership, and its gateway refuses many requests
     * until it knows that the cluster version is committed. */
    if (!ready->status_changed && raft_role(self->core) == RAFT_LEADER &&
        self->status_commit < raft_config_committed(self->core)->index)
        raft_status_send(self);
    messages_and_write_send(self, ready);
    reads_send(self, ready);
    for (size_t i = 0; i < ready->fetch_count; i++) {
        message_t out = {.kind = MESSAGE_FETCH,
                         .fetch = {.peer = ready->fetches[i].peer,
                                   .from = ready->fetches[i].from,
                                   .max_bytes = ready->fetches[i].max_bytes}};
        raft_actor_local(self, ACTOR_STORAGE, &out);
    }
    if (ready->snapshot_from && self->pull.from != ready->snapshot_from &&
        !raft_pull_advances(self, now_ms)) {
        log_info(self->log, "this node is too far behind: pulling a snapshot from=%llu",
                 (unsigned long long) ready->snapshot_from);
        raft_pull_begin(self, ready->snapshot_from, now_ms);
    }
    if (ready->step_down != RAFT_STEP_DOWN_NONE) {
        log_warning(self->log, "giving up leadership: %s", step_down_text(ready->step_down));
        raft_change_intend(self, RAFT_LEADERSHIP, step_down_text(ready->step_down));
    }
    if (ready->status_changed)
        raft_status_changed(self);
    refusals_log(self);
}
