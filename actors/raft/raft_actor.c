/* raft_actor.c: the raft actor's life and turns.
 *
 * Owns: when what is due is done, and how the actor ends. Must not know: what messages mean
 * (receive.c) and what a ready holds (ready.c).
 *
 * Invariants
 *  1. The core's clock is brought up to date before anything reaches it.
 *  2. Whatever came in, a turn follows it, which carries the core's ready out.
 */
#include "actors/raft/raft_actor.h"

#include <stdlib.h>
#include <string.h>

#include "actors/raft/internal.h"
#include "broker/base/minmax.h"

/* If a follower hears of an entry's commit later than this, the disks of the quorum are slow too. */
#define PROMPT_COMMIT_MS 2000u

static void core_tick(raft_actor_t *self, uint64_t now_ms) {
    raft_tick(self->core, now_ms);
    raft_quorum_rtt_tick(self, now_ms);
}

static void raft_receive(void *hint, message_t *message, uint64_t now_ms) {
    raft_actor_t *self = hint;
    if (self->core)
        core_tick(self, now_ms);
    if (message->actor == ACTOR_NONE)
        raft_peer_receive(self, message, now_ms);
    else
        raft_local_receive(self, message, now_ms);
    message_clear(message);
}

static void raft_neighbour(void *hint, actor_t neighbour, uint64_t now_ms) {
    raft_actor_t *self = hint;
    if (neighbour == ACTOR_STORAGE)
        self->storage_ms = now_ms;
    if (neighbour == ACTOR_STORAGE && self->phase != RAFT_JOINING)
        raft_storage_ask(self);
    if (neighbour == ACTOR_GATEWAY) {
        /* If it is the same gateway, it moves its held reads to storage (gateway_held_park). */
        memset(self->reads_wanted, 0, sizeof self->reads_wanted);
        raft_actor_watched(self, false); /* until it says so */
        if (raft_stay_gateway_changed(self))
            raft_storage_ask(self);
        self->client_due = self->options.embedded && self->options.voters;
        raft_status_send(self);
    }
}

static void raft_peer_event(void *hint, uint64_t peer, bool up, uint64_t now_ms) {
    raft_actor_t *self = hint;
    raft_address_connected(self, peer, up, now_ms);
    if (!self->core)
        return;
    core_tick(self, now_ms);
    if (up) {
        raft_peer_up(self->core, peer);
        raft_pull_connected(self, peer, now_ms);
    } else {
        raft_peer_down(self->core, peer);
    }
}

/* What for is in the status, and may change. */
static bool learners_wait(const raft_actor_t *self) {
    const config_t *config = raft_config(self->core);
    return raft_role(self->core) == RAFT_LEADER && config_voters(config) < config->count;
}

/* An entry is of no use to a node that cannot apply it, so such a node counts as storing none. */
static void missing_update(raft_actor_t *self) {
    damage_kind_t damage = self->digests.damage;
    bool stuck = self->no_space || damage == DAMAGE_STALLED || damage == DAMAGE_STATE_LOST;
    uint64_t stored = stuck ? 0 : raft_commit_stored(self->core);
    uint64_t committed = raft_leader_commit(self->core), before = self->missing;
    bool prompt = stuck || raft_write_wait_ms(self->core, committed) < PROMPT_COMMIT_MS;
    if (!stuck && raft_write_wait_ms(self->core, committed + 1) >= PROMPT_COMMIT_MS)
        self->missing = 0; /* the quorum has stalled too, just after that entry */
    else if (stored >= self->missing)
        self->missing = committed > stored && prompt ? committed : 0;
    if (self->missing != before)
        self->status_due = true;
}

/* The last stage of a stop: a leader hands over. */
static void leadership_leave(raft_actor_t *self, uint64_t now_ms) {
    self->leaving = false;
    bool leads = self->core && raft_role(self->core) == RAFT_LEADER;
    bool waits = leads && raft_transfer(self->core, 0) == 0;
    self->stop_ms = waits ? now_ms + RAFT_STOP_MS : now_ms;
}

static int raft_turn(void *hint, uint64_t now_ms) {
    raft_actor_t *self = hint;
    if (self->fatal)
        return self->fatal;
    if (self->leaving && !raft_leaves(self, now_ms))
        leadership_leave(self, now_ms);
    if (self->core) {
        core_tick(self, now_ms);
        raft_admin_turn(self, now_ms);
        raft_floor_turn(self, now_ms);
        raft_fleet_turn(self, now_ms);
        raft_name_announce(self, now_ms);
        raft_ready_carry_out(self, now_ms);
    }
    raft_leave_turn(self, now_ms);
    if (self->stopping && !self->leaving && now_ms >= self->stop_ms)
        self->stop_over = true; /* no successor took over in time, or none is needed */
    raft_pull_turn(self, now_ms);
    if (self->core && now_ms >= self->status_ms) {
        self->status_ms = now_ms + RAFT_STATUS_MS;
        raft_clock_send(self);
        raft_members_turn(self, now_ms);
        raft_claims_turn(self, now_ms);
        raft_recovery_turn(self, now_ms);
        raft_digests_turn(self, now_ms);
        raft_pushes_turn(self, now_ms);
        missing_update(self);
        if (self->status_commit != raft_commit(self->core) || learners_wait(self))
            raft_status_send(self);
    }
    raft_not_member_turn(self, now_ms);
    raft_other_cluster_turn(self, now_ms);
    if (self->client_due)
        raft_client_send(self);
    if (self->status_due)
        raft_status_send(self);
    return 0;
}

static uint64_t raft_deadline(const void *hint, uint64_t now_ms) {
    const raft_actor_t *self = hint;
    if (!self->core)
        return self->phase == RAFT_EXCLUDED ? self->members_ms : UINT64_MAX;
    uint64_t at = raft_deadline_ms(self->core);
    uint64_t admin = raft_admin_deadline(self, now_ms);
    at = admin < at ? admin : at;
    at = self->status_ms < at ? self->status_ms : at;
    at = MIN_OF(at, raft_fleet_deadline(self));
    if (self->stopping && self->stop_ms < at)
        at = self->stop_ms;
    return at;
}

static void raft_stop(void *hint, uint64_t now_ms) {
    raft_actor_t *self = hint;
    if (self->stopping)
        return;
    self->stopping = true;
    self->stop_ms = now_ms + RAFT_LEAVE_MS;
    raft_leave_begin(self, now_ms);
    self->leaving = raft_leaves(self, now_ms);
    if (!self->leaving)
        leadership_leave(self, now_ms);
}

static bool raft_stopped(const void *hint) {
    const raft_actor_t *self = hint;
    bool leads = self->core && raft_role(self->core) == RAFT_LEADER;
    return self->stopping && !self->leaving && (!leads || self->stop_over);
}

static bool raft_is_ready(const void *hint) {
    const raft_actor_t *self = hint;
    return raft_actor_is_client(self) || (self->core && raft_leader(self->core) != 0);
}

const actor_ops_t raft_actor_ops = {
    .neighbour = raft_neighbour,
    .receive = raft_receive,
    .peer_event = raft_peer_event,
    .misdirected = raft_misdirected,
    .turn = raft_turn,
    .deadline = raft_deadline,
    .stop = raft_stop,
    .stopped = raft_stopped,
    .ready = raft_is_ready,
    .figures = raft_metrics_renew,
};

int raft_actor_new(raft_actor_t **out, const raft_actor_options_t *options) {
    raft_actor_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    self->options = *options;
    if (!options->election_timeout_ms)
        self->options.election_timeout_ms = RAFT_ELECTION_TIMEOUT_MS;
    if (!options->members_max)
        self->options.members_max = LIMIT_MEMBERS;
    self->post = options->post;
    self->log = options->log;
    self->random = options->seed;
    return 0;
}

void raft_actor_destroy(raft_actor_t **self) {
    if (!*self)
        return;
    raft_destroy(&(*self)->core);
    raft_pull_end(*self);
    raft_pushes_end(*self);
    free(*self);
    *self = NULL;
}
