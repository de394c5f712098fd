/* member_log.c: logs changes of the membership, and members that are unreachable.
 *
 * Every node notices a member to which it has no connection. A member that hangs, or whose packets
 * are dropped, may stay connected, and then only the leader notices it.
 *
 * Invariants
 *  1. Nothing but the log lines and the records of changes.c depends on the state of this file.
 *  2. A member that is back within ABSENT_MS, as after a restart, causes no line.
 */
#include "actors/raft/internal.h"

#define ABSENT_MS 5000u
#define REMINDER_MS 600000u

static const char *role_name(const member_t *member) {
    return member->role == MEMBER_VOTER ? "voter" : "learner";
}

static void change_log(raft_actor_t *self, const member_t *member, const char *change) {
    log_info(self->log, "member %s: id=%llu role=%s addr=%s", change,
             (unsigned long long) member->id, role_name(member), member->addr);
    raft_change_record(self, member, change);
}

/* The first membership after a start is not a change. */
static void changes_log(raft_actor_t *self) {
    const config_t *now = raft_config_committed(self->core), *before = &self->logged;
    if (before->count && now->index == before->index)
        return;
    for (size_t i = 0; i < before->count; i++)
        if (!config_member(now, before->members[i].id))
            change_log(self, &before->members[i], "removed");
    for (size_t i = 0; before->count && i < now->count; i++) {
        const member_t *member = &now->members[i], *earlier = config_member(before, member->id);
        if (!earlier)
            change_log(self, member, "added");
        else if (earlier->role != member->role)
            change_log(self, member, member->role == MEMBER_VOTER ? "promoted" : "demoted");
    }
    config_assign(&self->logged, now);
}

static void absence_continue(const raft_actor_t *self, absence_t *absence, const member_t *member,
                             uint64_t now_ms) {
    if (now_ms <
        (absence->logged_ms ? absence->logged_ms + REMINDER_MS : absence->since_ms + ABSENT_MS))
        return;
    absence->logged_ms = now_ms;
    log_warning(self->log, "member id=%llu addr=%s has been unreachable for %llu s: %s %s",
                (unsigned long long) member->id, member->addr,
                (unsigned long long) ((now_ms - absence->since_ms) / 1000),
                absence->connected ? "it does not respond at" : "there is no connection to",
                member->raft_addr);
}

static void absence_end(const raft_actor_t *self, absence_t *absence, const member_t *member,
                        uint64_t now_ms) {
    /* A former leader cannot tell whether a connected member responds again. */
    bool known = !absence->connected || raft_role(self->core) == RAFT_LEADER ||
                 raft_leader(self->core) == member->id;
    if (absence->logged_ms && known)
        log_info(self->log, "member id=%llu addr=%s is reachable again after %llu s",
                 (unsigned long long) member->id, member->addr,
                 (unsigned long long) ((now_ms - absence->since_ms) / 1000));
    *absence = (absence_t){0};
}

static void member_watch(raft_actor_t *self, const member_t *member, uint64_t now_ms) {
    bool connected = raft_actor_connected(self, member->id);
    bool silent = raft_role(self->core) == RAFT_LEADER && raft_peer_silent(self->core, member->id);
    absence_t *absence = &raft_peer_row(self, member->id, now_ms)->absence;
    if (connected && !silent) {
        absence_end(self, absence, member, now_ms);
        return;
    }
    if (!absence->unreachable)
        *absence = (absence_t){.unreachable = true, .since_ms = now_ms};
    absence->connected = connected;
    absence_continue(self, absence, member, now_ms);
}

void raft_member_changes_log(raft_actor_t *self) {
    changes_log(self);
    raft_changes_turn(self);
}

void raft_member_log_turn(raft_actor_t *self, uint64_t now_ms) {
    const config_t *config = raft_config(self->core);
    raft_member_changes_log(self);
    for (peer_row_t *row = self->peers; row < self->peers + RAFT_PEER_ROWS; row++)
        if (row->absence.unreachable && !config_member(config, row->id))
            row->absence = (absence_t){0};
    for (size_t i = 0; i < config->count; i++)
        if (config->members[i].id != self->node)
            member_watch(self, &config->members[i], now_ms);
}
