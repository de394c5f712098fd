/* fleet.c: what a node with the setting `voters` does. Each member sends the leader notices, and
 * the leader carries out the steps of seats.h, and releases the members that may stop.
 *
 * Invariants
 *  1. A notice counts only for the boot that has sent it, because a node may restart without the
 *     setting. Members repeat their notices, so no leader has to remember or to log one.
 *  2. A removal passes the same check as an operator's (admin.c): a quorum of the remaining voters
 *     has answered since the step was chosen.
 */

#include <assert.h>
#include <string.h>

#include "actors/raft/internal.h"
#include "broker/base/minmax.h"

#define NOTICE_MS 500u
/* The leader chooses a step at most this often, because a busy node has very many turns. */
#define STEP_MS 10u

/* The bits of ADMIN_NOTICE's `flags`. */
#define NOTICE_STOPPING 1u
#define NOTICE_SOUND 2u
#define NOTICE_WAITS 4u
#define NOTICE_LAST_CALL 8u
#define NOTICE_PAUSES 16u  /* always set, because a leader of 0.10.0 shrinks no fleet without it */
#define NOTICE_RELEASE 32u /* the leader's answer, which names the member's boot */

static const char RELEASED_TEXT[] = "the quorum does not need it";

/* ---- notices ---- */

static seats_notice_t notice_own(const raft_actor_t *self) {
    return (seats_notice_t){.voters = self->options.voters,
                            .machine = self->options.machine,
                            .stop = self->leave.stop,
                            .last_call = self->leave.last_call_index != 0,
                            .sound = raft_sound(self)};
}

static uint64_t notice_flags(const seats_notice_t *notice) {
    return (notice->stop != SEATS_STAYS ? NOTICE_STOPPING : 0) |
           (notice->stop == SEATS_WAITS ? NOTICE_WAITS : 0) |
           (notice->last_call ? NOTICE_LAST_CALL : 0) | (notice->sound ? NOTICE_SOUND : 0) |
           NOTICE_PAUSES;
}

static seats_stop_t stop_read(uint64_t flags) {
    if (!(flags & NOTICE_STOPPING))
        return SEATS_STAYS;
    return flags & NOTICE_WAITS ? SEATS_WAITS : SEATS_GOES;
}

/* A new leader, and a leader that has just added this node, have no notice yet. */
static void notice_send(raft_actor_t *self, uint64_t leader, uint64_t now_ms) {
    const seats_notice_t notice = notice_own(self);
    const notice_sent_t sent = {.flags = notice_flags(&notice),
                                .term = raft_term(self->core),
                                .boot = raft_actor_boot(self),
                                .config_index = raft_config(self->core)->index};
    if (now_ms < self->fleet.notice_ms && memcmp(&sent, &self->fleet.sent, sizeof sent) == 0)
        return;
    message_t out = {.kind = MESSAGE_ADMIN, .admin = {.op = ADMIN_NOTICE, .flags = sent.flags}};
    out.admin.voters = notice.voters;
    out.admin.machine = notice.machine;
    if (!raft_actor_peer(self, leader, &out))
        return;
    self->fleet.sent = sent;
    self->fleet.notice_ms = now_ms + (notice.stop == SEATS_STAYS ? NOTICE_MS : RAFT_HEARTBEAT_MS);
}

/* The record of a member, which is empty if the member is new or has restarted. */
static fleet_member_t *member_find(raft_actor_t *self, uint64_t id, uint64_t boot,
                                   uint64_t now_ms) {
    fleet_member_t *found = &raft_peer_row(self, id, now_ms)->fleet;
    if (found->boot != boot || found->term != raft_term(self->core))
        *found = (fleet_member_t){.boot = boot, .term = raft_term(self->core), .since_ms = now_ms};
    return found;
}

static void release_send(raft_actor_t *self, uint64_t id, uint64_t boot) {
    message_t out = {.kind = MESSAGE_ADMIN,
                     .admin = {.op = ADMIN_NOTICE, .boot = boot, .flags = NOTICE_RELEASE}};
    (void) raft_actor_peer(self, id, &out); /* if it is lost, the next notice asks again */
}

static void notice_take(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    raft_peer_facts_t peer;
    if (!raft_peer_facts(self->core, message->from, &peer) ||
        !config_member(raft_config(self->core), message->from))
        return;
    /* A notice can overtake the first answer of its boot, but it must not come from a copy. */
    if (peer.boot && peer.boot != message->from_boot)
        return;
    const seats_stop_t stop = stop_read(message->admin.flags);
    fleet_member_t *known = member_find(self, message->from, message->from_boot, now_ms);
    seats_notice_t *notice = &known->notice;
    if (notice->stop == SEATS_STAYS)
        known->stop_ms = now_ms;
    if (notice->stop == SEATS_GOES && stop != SEATS_GOES)
        release_send(self, message->from, message->from_boot);
    notice->voters = (uint32_t) MIN_OF(message->admin.voters, LIMIT_MEMBERS);
    notice->machine = (uint32_t) message->admin.machine;
    if (stop > notice->stop) /* notices arrive in any order */
        notice->stop = stop;
    notice->last_call |= (message->admin.flags & NOTICE_LAST_CALL) != 0;
    notice->sound = (message->admin.flags & NOTICE_SOUND) != 0;
    self->seats_ms = now_ms;
}

/* Only the present term counts. An earlier notice may hide a stop that another leader knows of, and
 * an earlier release may count on a voter that has gone since. */
void raft_fleet_notice(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    if (!self->options.voters || message->term != raft_term(self->core))
        return;
    if (!(message->admin.flags & NOTICE_RELEASE))
        notice_take(self, message, now_ms);
    else if (message->admin.boot == raft_actor_boot(self))
        raft_stay_end(self, RELEASED_TEXT);
}

/* ---- the leader's steps ---- */

static seats_member_t member_facts(raft_actor_t *self, const member_t *member, uint64_t now_ms) {
    seats_member_t facts = {.id = member->id,
                            .voter = member->role == MEMBER_VOTER,
                            .leader = member->id == self->node,
                            .reservation = member_is_reserved(member)};
    raft_peer_facts_t peer;
    if (!raft_peer_facts(self->core, member->id, &peer)) {
        facts.stop_ms = now_ms - self->leave.stop_ms;
        facts.notice = notice_own(self);
        return facts;
    }
    facts.keeps_up = peer.keeps_up;
    facts.no_space = peer.no_space;
    facts.quiet_ms = peer.quiet_ms;
    if (peer.boot) {
        const fleet_member_t *known = member_find(self, member->id, peer.boot, now_ms);
        facts.known_ms = now_ms - known->since_ms;
        facts.stop_ms = now_ms - known->stop_ms;
        facts.notice = known->notice;
    }
    return facts;
}

static seats_facts_t facts_gather(raft_actor_t *self, uint64_t now_ms) {
    const config_t *config = raft_config(self->core);
    seats_facts_t facts = {.count = config->count,
                           .election_timeout_ms = self->options.election_timeout_ms,
                           .vacancy = config_voters(config) < self->options.voters,
                           .no_room = config->count >= self->options.members_max,
                           .full = raft_cluster_full(self->core),
                           .disputed = self->digests.disputed,
                           .rivalled = self->rivalled && raft_too_few(self->core),
                           .changing = raft_change_pending(self->core)};
    for (size_t i = 0; i < config->count; i++)
        facts.members[i] = member_facts(self, &config->members[i], now_ms);
    for (size_t i = 0; i < self->admin_count; i++)
        facts.join_waits |= self->admins[i].held;
    return facts;
}

uint64_t raft_fleet_spares(raft_actor_t *self, learner_wait_t waits[static LIMIT_MEMBERS]) {
    if (!self->options.voters || !self->core || raft_role(self->core) != RAFT_LEADER)
        return 0;
    const seats_facts_t facts = facts_gather(self, self->leave.led_ms); /* as of the last turn */
    uint64_t spares = 0;
    for (size_t i = 0; i < facts.count; i++) {
        const standing_t standing = seats_standing(&facts, &facts.members[i]);
        spares |= (uint64_t) (standing == STANDING_SPARE) << i;
        if (standing_may_inherit(standing))
            waits[i] = LEARNER_WAITS_NOTHING;
        else if (!facts.members[i].voter && waits[i] == LEARNER_WAITS_NOTHING)
            waits[i] = LEARNER_WAITS_LOG;
    }
    return spares;
}

/* A learner that had to lead, or a leader that an operator has removed, hands over by itself. */
static bool keeps_seats(const raft_actor_t *self) {
    const member_t *own = config_member(raft_config(self->core), self->node);
    return self->options.voters && raft_role(self->core) == RAFT_LEADER && own &&
           own->role == MEMBER_VOTER;
}

bool raft_fleet_admits(raft_actor_t *self, uint64_t asked_ms, uint64_t now_ms) {
    if (!keeps_seats(self))
        return true;
    const seats_facts_t facts = facts_gather(self, now_ms);
    return seats_admit(&facts, now_ms - asked_ms);
}

static void step_take(raft_actor_t *self, const seats_step_t *step) {
    static const char *const verbs[] = {
        [SEATS_PROMOTE] = "promoting", [SEATS_DEMOTE] = "demoting", [SEATS_REMOVE] = "removing"};
    const fleet_t *fleet = &self->fleet;
    const member_t member = *config_member(raft_config(self->core), step->id);
    uint64_t index;
    int rc = DRAX_EPENDING;
    if (step->id == self->node) /* its successor removes it, so no write waits for an election */
        (void) raft_transfer(self->core, 0);
    else if (step->action == SEATS_PROMOTE)
        rc = raft_member_promote(self->core, step->id, &index);
    else if (!raft_quorum_lacks(self->core, step->id, fleet->step_ms, fleet->step_commit))
        rc = step->action == SEATS_DEMOTE ? raft_member_demote(self->core, step->id, &index)
                                          : raft_member_remove(self->core, step->id, &index);
    if (rc != 0)
        return;
    log_info(self->log, "%s member id=%llu addr=%s: %s", verbs[step->action],
             (unsigned long long) member.id, member.addr, seats_reason_text(step->reason));
    raft_change_intend(self, member.id, seats_reason_text(step->reason));
}

/* Releases are independent, because no stopping member counts as staying. */
static void releases_give(raft_actor_t *self, seats_facts_t *facts, uint64_t now_ms) {
    for (seats_member_t *member = facts->members; member < facts->members + facts->count;
         member++) {
        if (member->notice.stop != SEATS_WAITS)
            continue;
        if (!seats_release(facts, member)) {
            /* The fleet may shrink to one state, so a wrong one must be found before that. */
            if (member->stop_ms >= RAFT_ELECTION_TIMEOUT_MS)
                raft_digests_renew(self, now_ms);
            continue;
        }
        member->notice.stop = SEATS_GOES;
        if (member->leader) {
            raft_stay_end(self, RELEASED_TEXT);
        } else {
            fleet_member_t *known = &raft_peer_row(self, member->id, now_ms)->fleet;
            known->notice.stop = SEATS_GOES;
            release_send(self, member->id, known->boot);
        }
    }
}

static void steps_turn(raft_actor_t *self, uint64_t now_ms) {
    fleet_t *fleet = &self->fleet;
    seats_facts_t facts = facts_gather(self, now_ms);
    releases_give(self, &facts, now_ms);
    const seats_step_t step = seats_next(&facts);
    if (step.id != fleet->step.id || step.action != fleet->step.action ||
        now_ms >= fleet->step_ms + RAFT_ADMIN_HEAR_MS) {
        fleet->step_ms = now_ms;
        fleet->step_commit = raft_commit(self->core);
    }
    fleet->step = step;
    if (step.action != SEATS_NOTHING)
        step_take(self, &step);
}

/* ---- the turn ---- */

void raft_fleet_turn(raft_actor_t *self, uint64_t now_ms) {
    if (!self->options.voters)
        return;
    const uint64_t leader = raft_leader(self->core);
    if (!raft_actor_too_few(self))
        raft_actor_problem_end(self, RAFT_PROBLEM_TOO_FEW);
    else if (self->problem == RAFT_PROBLEM_NONE)
        raft_actor_problem(self, RAFT_PROBLEM_TOO_FEW, "%s", STANDING_PAUSED_TEXT);
    if (leader && leader != self->node)
        notice_send(self, leader, now_ms);
    if (now_ms < self->seats_ms)
        return;
    if (keeps_seats(self))
        steps_turn(self, now_ms);
    else
        self->fleet.step = (seats_step_t){0};
    self->seats_ms = now_ms + STEP_MS;
}

/* Otherwise the turns for the status are frequent enough. */
uint64_t raft_fleet_deadline(const raft_actor_t *self) {
    bool hurried = self->leave.stop != SEATS_STAYS || self->fleet.step.action != SEATS_NOTHING;
    return self->options.voters && hurried ? self->seats_ms : UINT64_MAX;
}
