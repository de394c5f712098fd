/* changes.c: records the changes of members and leaders that this node sees (stats_change_add).
 *
 * Only the leader that makes a change knows its reason, so the web UI merges the records of all
 * members.
 *
 * Invariants
 *  1. Nothing but those records depends on the state of this file.
 *  2. A node that catches up records nothing, because it would give old changes the present time.
 */
#include <string.h>

#include "actors/raft/internal.h"

/* A node that has been behind, paused or without a leader for longer may have missed changes. */
constexpr uint64_t AWAY_MS = 3000;
/* It records changes again when it has been back for this long. */
constexpr uint64_t BACK_MS = 500;
/* A change that has not come about after this long has failed. */
constexpr uint64_t INTENT_MS = 10000;

static uint64_t now_ms(const raft_actor_t *self) {
    return stats_now_us(self->options.stats) / 1000;
}

static bool is_witness(const raft_actor_t *self) {
    const changes_t *changes = &self->changes;
    const bool present =
        now_ms(self) <= changes->current_ms + AWAY_MS && now_ms(self) >= changes->back_ms + BACK_MS;
    return self->options.stats && (present || raft_role(self->core) == RAFT_LEADER);
}

void raft_change_intend(raft_actor_t *self, uint64_t id, const char *reason) {
    intent_t *intents = self->changes.intents, *slot = intents;
    for (intent_t *each = intents; each < intents + RAFT_INTENTS && slot->id != id; each++)
        if (each->id == id || each->until_ms < slot->until_ms)
            slot = each;
    *slot = (intent_t){id, now_ms(self) + INTENT_MS, reason};
}

static const char *reason_take(raft_actor_t *self, uint64_t id, const char *otherwise) {
    for (size_t i = 0; i < RAFT_INTENTS; i++) {
        intent_t *intent = &self->changes.intents[i];
        if (intent->id == id && now_ms(self) < intent->until_ms) {
            intent->until_ms = 0;
            return intent->reason;
        }
    }
    return otherwise;
}

/* The core itself promotes the learners of a plain cluster. An addition has no intent, but its
 * member may already have one for its promotion. */
void raft_change_record(raft_actor_t *self, const member_t *member, const char *what) {
    if (!is_witness(self))
        return;
    const bool by_core = strcmp(what, "promoted") == 0 && !self->options.voters &&
                         raft_role(self->core) == RAFT_LEADER;
    const char *otherwise = by_core ? "it has caught up" : "";
    const char *reason = strcmp(what, "added") ? reason_take(self, member->id, otherwise) : "";
    stats_change_add(self->options.stats, what, member, 0, reason);
}

static const char *election_reason(const raft_actor_t *self) {
    if (raft_role(self->core) != RAFT_LEADER)
        return "";
    if (!self->changes.term)
        return "it has started, and found no leader";
    return self->changes.invited_term == self->changes.term ? "the previous leader handed over"
                                                            : "the cluster had lost its leader";
}

static void leader_record(raft_actor_t *self, uint64_t id, const char *what, const char *reason) {
    const member_t *member = config_member(raft_config(self->core), id);
    if (member)
        stats_change_add(self->options.stats, what, member, self->changes.term, reason);
}

void raft_changes_turn(raft_actor_t *self) {
    if (!self->options.stats)
        return;
    changes_t *changes = &self->changes;
    const uint64_t leader = raft_leader(self->core);
    const char *reason =
        changes->leads && leader != self->node ? reason_take(self, RAFT_LEADERSHIP, "") : "";
    if (reason[0])
        leader_record(self, self->node, "stepped down", reason);
    changes->leads = leader == self->node;
    if (leader && changes->term != raft_term(self->core)) {
        reason = election_reason(self);
        changes->term = raft_term(self->core);
        if (is_witness(self))
            leader_record(self, leader, "elected", reason);
    }
    if (!leader || raft_commit(self->core) < raft_leader_commit(self->core))
        return;
    if (now_ms(self) > changes->current_ms + AWAY_MS)
        changes->back_ms = now_ms(self);
    changes->current_ms = now_ms(self);
}

void raft_changes_heard(raft_actor_t *self, const message_t *message) {
    if (message->kind == MESSAGE_TIMEOUT_NOW)
        self->changes.invited_term = message->term;
}
