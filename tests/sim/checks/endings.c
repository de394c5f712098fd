/* endings.c: finds the accepted outcomes (outcomes.h) after which a cluster cannot become whole by
 * itself.
 *
 * It reads what the nodes hold, and knows which disks exist and which states are wrong. It calls
 * none of the product's rules, because a wrong rule would then excuse itself.
 */
#include <string.h>

#include "actors/raft/core/internal.h"
#include "broker/base/minmax.h"
#include "tests/sim/world/world_internal.h"

static uint64_t id_at(const machine_t *machine) {
    const raft_actor_t *raft = world_raft(machine->world, machine->slot);
    return machine->copy ? 0 : machine->node ? machine->node : raft ? raft->node : 0;
}

static bool has_quorum(const world_t *self, const config_t *config, unsigned without) {
    size_t count = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const member_t *member = config_member(config, id_at(&self->machines[slot]));
        count += slot != without && member && member->role == MEMBER_VOTER;
    }
    return count > config_voters(config) / 2;
}

static const config_t *config_newest(const world_t *self) {
    const config_t *newest = NULL;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        if (!machine->config_count)
            continue;
        const config_t *config = &machine->configs[machine->config_count - 1];
        if (!newest || config->index > newest->index)
            newest = config;
    }
    return newest;
}

bool endings_quorum_exists(const world_t *self, unsigned without) {
    const config_t *newest = config_newest(self);
    return !newest || has_quorum(self, newest, without);
}

/* The only voter knows that its state is wrong, and no other disk has the data. */
static bool last_state_is_wrong(const world_t *self) {
    const config_t *newest = config_newest(self);
    bool wrong = false;
    for (unsigned slot = 0; slot < WORLD_SLOTS && newest; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        const storage_actor_t *storage = world_storage(self, slot);
        if (self->machines[slot].differs && !has_quorum(self, newest, slot) && raft)
            wrong = wrong || raft->digests.damage == DAMAGE_STATE_LOST;
        else if (storage && storage->state && state_revision(storage->state))
            return false;
    }
    return wrong && config_voters(newest) == 1;
}

/* A node that was added, but has not been told so, has no log and cannot answer a candidate. */
static bool lacks_a_member(const world_t *self, const config_t *config) {
    size_t count = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        const bool joins = raft && raft->phase == RAFT_JOINING;
        count += !joins && config_member(config, id_at(&self->machines[slot]));
    }
    return count < config->count;
}

/* A unanimous election also needs a member whose removal is not known to be committed. */
static bool electorate_is_short(const world_t *self, const raft_t *core) {
    bool lacks = false;
    for (size_t i = 0; i < core->log.config_count; i++)
        lacks = lacks || lacks_a_member(self, &core->log.configs[i]);
    return lacks;
}

/* Whether its vote stays weak until all members answer, or an operator runs `accept-loss`. The wait
 * after a power loss runs only while a quorum of the node's own membership is up. */
static bool stays_in_doubt(const world_t *self, const raft_t *core) {
    const raft_doubt_t doubt = core->loss.doubt;
    return doubt &&
           (doubt != RAFT_DOUBT_POWER || !has_quorum(self, raft_config(core), WORLD_SLOTS));
}

/* Whether the candidate has another entry in place of one that the voter has committed. */
static bool histories_differ(const raft_actor_t *voter, const raft_t *candidate) {
    const raft_t *core = voter->core;
    const uint64_t index = MIN_OF(core->commit, candidate->log.last);
    const uint64_t own = log_term(&core->log, index), other = log_term(&candidate->log, index);
    if (!other) /* compacted, so only the voter's report of an earlier comparison is left */
        return voter->problem == RAFT_PROBLEM_REFUSES;
    /* Terms never fall along a log, so even a compacted entry has an upper bound. */
    return own ? own != other : other > log_term(&core->log, core->commit);
}

/* Whether every member is there, and could follow the candidate. */
static bool could_be_unanimous(const world_t *self, const raft_t *candidate) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        if (raft && raft->core && config_member(raft_config(candidate), raft->node) &&
            histories_differ(raft, candidate))
            return false;
    }
    return !electorate_is_short(self, candidate);
}

/* Whether the voters that would grant it their votes are a quorum of its membership. */
static bool could_lead(const world_t *self, const raft_t *core) {
    const config_t *config = raft_config(core);
    const uint64_t last = raft_last_index(core), term = log_term(&core->log, last);
    size_t votes = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const member_t *member = config_member(config, id_at(&self->machines[slot]));
        const raft_actor_t *voter = world_raft(self, slot);
        if (!member || member->role != MEMBER_VOTER)
            continue;
        if (voter && voter->core && stays_in_doubt(self, voter->core) &&
            !could_be_unanimous(self, core))
            continue;
        if (voter && voter->core && histories_differ(voter, core))
            continue;
        const raft_log_t *log = voter && voter->core ? &voter->core->log : NULL;
        const uint64_t its_term = log ? log_term(log, log->last) : 0;
        votes += !log || its_term < term || (its_term == term && log->last <= last);
    }
    return votes > config_voters(config) / 2;
}

static bool voter_waits(const world_t *self) {
    bool doubts = false;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        doubts = doubts || (raft && raft->core && stays_in_doubt(self, raft->core));
    }
    return doubts && endings_quorum_exists(self, WORLD_SLOTS);
}

bool endings_member_is_gone(const world_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        const config_t *config = raft && raft->core ? raft_config(raft->core) : nullptr;
        if (config && config->count &&
            (electorate_is_short(self, raft->core) || !config_member(config, raft->node)))
            return true;
    }
    return false;
}

static bool somebody_could_lead(const world_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        if (self->machines[slot].inhabited && !raft)
            return true; /* nothing is known of it yet */
        const member_t *own =
            raft && raft->core ? config_member(raft_config(raft->core), raft->node) : nullptr;
        /* A learner of an abandoned history may have the longest log. */
        if (own && (own->role == MEMBER_VOTER || !self->counts.rollbacks) &&
            could_lead(self, raft->core))
            return true;
    }
    return false;
}

static outcome_t leaderless_outcome(const world_t *self) {
    bool any = false, refuses = false;
    bool known = checks_cluster(self->checks);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        known = known || (raft && self->machines[slot].joining.met);
        any = any || (raft && raft->core);
        refuses = refuses || (raft && raft->problem == RAFT_PROBLEM_REFUSES);
    }
    if (!any) /* nodes that know of the cluster rightly wait for it */
        return known ? OUTCOME_QUORUM_VANISHED : OUTCOME_NONE;
    /* Of two histories, neither has the newest membership. */
    const bool forked =
        self->counts.rollbacks || (self->counts.outcomes[OUTCOME_WRITES_GIVEN_UP] && refuses);
    if (voter_waits(self))
        return OUTCOME_LOSS_AWAITED;
    if (forked)
        return endings_member_is_gone(self) ? OUTCOME_HISTORIES_TIED : OUTCOME_NONE;
    if (last_state_is_wrong(self))
        return OUTCOME_LAST_STATE_WRONG;
    return endings_quorum_exists(self, WORLD_SLOTS) ? OUTCOME_NONE : OUTCOME_QUORUM_VANISHED;
}

/* A machine's `differs` stays set after a repair, so this compares the states themselves. Only a
 * voter at the same index counts, because the digest of a node that is behind always differs. */
static bool still_differs(const world_t *self, const config_t *config, unsigned slot) {
    const struct storage_actor *own = world_storage(self, slot);
    if (!self->machines[slot].differs || !own || !own->state)
        return false;
    for (unsigned other = 0; other < WORLD_SLOTS; other++) {
        const member_t *member = config_member(config, id_at(&self->machines[other]));
        const struct storage_actor *storage = world_storage(self, other);
        if (!member || member->role != MEMBER_VOTER || !storage || !storage->state)
            continue;
        if (state_applied(storage->state) == state_applied(own->state) &&
            state_digest(storage->state) != state_digest(own->state))
            return true;
    }
    return false;
}

static bool tie_lasts(const world_t *self) {
    const unsigned leader = operator_leader(self);
    if (leader == WORLD_SLOTS || !strstr(machine_problem(&self->machines[leader]), "states differ"))
        return false;
    const config_t *config = raft_config(world_raft(self, leader)->core);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (still_differs(self, config, slot) && !has_quorum(self, config, slot))
            return true;
    return false;
}

outcome_t endings_find(const world_t *self) {
    if (self->fleet.split)
        return self->fleet.split;
    if (tie_lasts(self))
        return OUTCOME_STATES_TIED;
    return somebody_could_lead(self) ? OUTCOME_NONE : leaderless_outcome(self);
}

/* ---- a second cluster ---- */

static bool sees_a_member(const machine_t *founder) {
    const world_t *world = founder->world;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *other = &world->machines[slot];
        if (slot != founder->slot && (founder->joining.seen >> slot & 1) &&
            (other->config_count || other->joining.client_disk == other->disks + 1 ||
             config_member(&world->fleet.founders, id_at(other))))
            return true;
    }
    return false;
}

/* Takes all instances away before a user reaches a second history. settle.c then judges the
 * history, as after a lost quorum. */
static void split_end(void *hint, uint64_t argument) {
    world_t *self = hint;
    (void) argument;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].inhabited)
            machine_leave(&self->machines[slot]);
    faults_heal(self);
}

void endings_split(world_t *self, outcome_t outcome) {
    outcome_accept(self, outcome);
    self->fleet.split = outcome;
    checks_end(self->checks);
    world_event(self, self->now_us, split_end, self, 0);
}

static bool is_a_strangers(const world_t *self, uint64_t cluster) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        const raft_actor_t *raft = machine->processes[ACTOR_RAFT].raft;
        if (machine->stranger.own && raft && raft->cluster == cluster &&
            cluster != machine->stranger.expected)
            return true;
    }
    return false;
}

void endings_opened(machine_t *self, const message_opened_t *opened) {
    world_t *world = self->world;
    world_fleet_t *fleet = &world->fleet;
    if (world->schedule->voters && opened->formatted && !self->stranger.own &&
        is_a_strangers(world, opened->cluster)) {
        world_trace(world, "n%u joins a stranger's cluster", self->slot);
        endings_split(world, OUTCOME_SECOND_CLUSTER);
        return;
    }
    if (!world->schedule->named || !opened->formatted || world_strange(world, self->slot))
        return;
    self->cluster = opened->cluster;
    if (opened->cluster == fleet->cluster)
        return;
    bool first = !checks_cluster(world->checks); /* or the only node of the first one has gone */
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        first = first && (slot == self->slot || !world->machines[slot].cluster);
    if (first) {
        const raft_actor_t *raft = world_raft(world, self->slot);
        fleet->cluster = opened->cluster;
        fleet->founders = raft ? raft->hint : (config_t){0};
    } else if (!self->existing && !self->joining.met && !sees_a_member(self)) {
        world_trace(world, "n%u sees no member, and bootstraps a second cluster", self->slot);
        endings_split(world, OUTCOME_SECOND_CLUSTER);
    }
}
