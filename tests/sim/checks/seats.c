/* seats.c: checks of a fleet's membership, and the outcomes that its design accepts.
 *
 *   "floor"     a leader with `voters N` never leaves fewer than N-1 voters, unless an operator
 *               asks for the removal, or a new node has taken the member's address
 *   "liveness"  after the faults, N members vote, and each instance is a member and is ready
 *               (settle.c)
 *
 * The accepted outcomes end a run early. All other checks apply up to then, and the history must be
 * linearizable:
 *
 *  1. The quorum is lost for good, because too many voters have vanished. One is enough if the
 *     leader has just removed another. This is a failure in a run with only orderly stops.
 *  2. A member has vanished, and the quorum needs a voter that waits for it, because that voter may
 *     have lost data. Only `accept-loss` ends this wait.
 *  3. A new instance bootstraps a second cluster. It must lack `existing`, must never have got an
 *     answer from a member, and must have no member in its lookup.
 *  4. The voters' states differ, and the correct state has no majority among all voters. That is
 *     the case if one of three was removed just before the difference was noticed.
 */
#include <string.h>

#include "actors/raft/core/internal.h"
#include "tests/sim/array.h"
#include "tests/sim/world/world_internal.h"

/* ---- each change ---- */

static bool removal_was_asked(const raft_actor_t *leader, const member_t *member) {
    for (size_t i = 0; i < leader->admin_count; i++) {
        const message_admin_t *admin = &leader->admins[i].admin;
        if ((admin->op == ADMIN_REMOVE && admin->id == member->id) ||
            (admin->op == ADMIN_ADD && strcmp(admin->addr, member->addr) == 0))
            return true;
    }
    return false;
}

static bool was_removed(const world_fleet_t *self, uint64_t id) {
    for (size_t i = 0; i < self->removed_count; i++)
        if (self->removed[i] == id)
            return true;
    return false;
}

static void removal_judge(machine_t *leader, const member_t *member, const config_t *after) {
    world_t *world = leader->world;
    world_fleet_t *fleet = &world->fleet;
    const raft_actor_t *raft = world_raft(world, leader->slot);
    fleet->removed = array_room(fleet->removed, &fleet->removed_capacity, fleet->removed_count + 1,
                                sizeof *fleet->removed);
    fleet->removed[fleet->removed_count++] = member->id;
    if (removal_was_asked(raft, member))
        return;
    if (member->role != MEMBER_VOTER) {
        world->counts.spares_removed++;
        return;
    }
    world->counts.voters_removed++;
    if (!leader->voters || config_voters(after) + 1 < leader->voters)
        world_fail(world, "floor", "n%u with voters %u removes a voter unasked, and leaves %zu",
                   leader->slot, leader->voters, config_voters(after));
}

/* Nothing tells a copy from its original once the member is removed. Either may ask to return, and
 * either may be the first to answer the leader afterwards. The one whose address the learner gets
 * is the member, and the operator takes the other away. */
static void copy_admit(world_t *self, const member_t *member) {
    const unsigned slot = name_slot(self, member->addr);
    if (slot == WORLD_SLOTS || !self->machines[slot].copy)
        return;
    world_trace(self, "the copy n%u returns in the place of its original", slot);
    self->counts.copies_returned++;
    for (unsigned other = 0; other < WORLD_SLOTS; other++) {
        machine_t *original = &self->machines[other];
        if (original->node != member->id)
            continue;
        original->copy = true;
        original->node = 0;
        original->config_count = 0;
    }
    self->machines[slot].copy = false;
    self->machines[slot].node = member->id;
    checks_copy_admitted(self->checks, slot, member->id);
}

/* A leader sends to a member's new address before the log has it. */
static void moved_copies_admit(world_t *self, const raft_actor_t *leader) {
    const config_t *config = raft_config(leader->core);
    for (size_t i = 0; i < config->count; i++) {
        member_t moved = config->members[i];
        const char *to = raft_peer_find(leader, moved.id)->moved_to;
        if (!to[0] || moved.role == MEMBER_VOTER || !was_removed(&self->fleet, moved.id))
            continue;
        for (const machine_t *at = self->machines; at < self->machines + WORLD_SLOTS; at++)
            if (strcmp(at->raft_addr, to) == 0) {
                (void) snprintf(moved.addr, sizeof moved.addr, "%s", at->addr);
                copy_admit(self, &moved);
            }
    }
}

void seats_watch(machine_t *machine) {
    world_t *world = machine->world;
    const raft_t *core = world_raft(world, machine->slot)->core;
    if (!world->schedule->voters || !core || raft_role(core) != RAFT_LEADER ||
        !machine->config_count)
        return;
    moved_copies_admit(world, world_raft(world, machine->slot));
    const config_t *before = &machine->configs[machine->config_count - 1];
    const config_t *after = raft_config(core);
    if (after->index <= before->index || after->index < core->term_start)
        return;
    for (size_t i = 0; i < before->count; i++)
        if (!config_member(after, before->members[i].id))
            removal_judge(machine, &before->members[i], after);
    for (size_t i = 0; i < after->count; i++) {
        const member_t *member = &after->members[i];
        const member_t *was = config_member(before, member->id);
        world->counts.promotions += was && was->role != member->role;
        if (member->role == MEMBER_VOTER || !was_removed(&world->fleet, member->id))
            continue;
        world->counts.returns += !was;
        copy_admit(world, member);
    }
}

/* ---- a lost quorum ---- */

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

bool seats_quorum_exists(const world_t *self, unsigned without) {
    const config_t *newest = NULL;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        if (!machine->config_count)
            continue;
        const config_t *config = &machine->configs[machine->config_count - 1];
        if (!newest || config->index > newest->index)
            newest = config;
    }
    return !newest || has_quorum(self, newest, without);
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

/* Whether its vote stays weak until all members answer, or an operator runs `accept-loss`. The wait
 * after a power loss runs only while a quorum of the node's own membership is up. */
static bool stays_in_doubt(const world_t *self, const raft_t *core) {
    return raft_doubt(core) && (raft_doubt(core) != RAFT_DOUBT_POWER ||
                                !has_quorum(self, raft_config(core), WORLD_SLOTS));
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
            lacks_a_member(self, config))
            continue;
        const raft_log_t *log = voter && voter->core ? &voter->core->log : NULL;
        const uint64_t its_term = log ? log_term(log, log->last) : 0;
        votes += !log || its_term < term || (its_term == term && log->last <= last);
    }
    return votes > config_voters(config) / 2;
}

bool seats_voter_waits(const world_t *self) {
    bool doubts = false;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        doubts = doubts || (raft && raft->core && stays_in_doubt(self, raft->core));
    }
    return doubts && seats_quorum_exists(self, WORLD_SLOTS);
}

bool seats_quorum_is_lost(const world_t *self) {
    bool any = false;
    bool barred = checks_cluster(self->checks) || self->counts.fleets_split;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        if (self->machines[slot].inhabited && !raft)
            return false;
        barred = barred || (raft && self->machines[slot].joining.met);
        if (!raft || !raft->core)
            continue;
        any = true;
        if (config_member(raft_config(raft->core), raft->node) && could_lead(self, raft->core))
            return false;
    }
    /* If no disk of the cluster is left, nodes that know of it rightly wait for it. */
    return !schedule_is_orderly(self->schedule) &&
           (any ? seats_voter_waits(self) || !seats_quorum_exists(self, WORLD_SLOTS) : barred);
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

bool seats_tie_lasts(const world_t *self) {
    const unsigned leader = operator_leader(self);
    if (leader == WORLD_SLOTS || !world_raft(self, leader)->digests.disputed)
        return false;
    const config_t *config = raft_config(world_raft(self, leader)->core);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (still_differs(self, config, slot) && !has_quorum(self, config, slot))
            return true;
    return false;
}

/* ---- a second cluster ---- */

static bool sees_a_member(const machine_t *founder) {
    const world_t *world = founder->world;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *other = &world->machines[slot];
        if (slot != founder->slot && (founder->joining.seen >> slot & 1) &&
            (other->config_count || config_member(&world->fleet.founders, id_at(other))))
            return true;
    }
    return false;
}

/* Takes all instances away before a user reaches the second cluster. settle.c then judges the
 * history, as after a lost quorum. */
static void split_end(void *hint, uint64_t argument) {
    world_t *self = hint;
    (void) argument;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].inhabited)
            machine_leave(&self->machines[slot]);
    faults_heal(self);
}

void seats_opened(machine_t *self, const message_opened_t *opened) {
    world_t *world = self->world;
    world_fleet_t *fleet = &world->fleet;
    if (!world->schedule->named || !opened->formatted || self->stranger.own)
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
        world->counts.fleets_split = 1;
        checks_end(world->checks);
        world_event(world, world->now_us, split_end, world, 0);
    }
}

/* ---- after the faults ---- */

bool seats_all_set(const world_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].inhabited && !self->machines[slot].voters)
            return false;
    return true;
}

const char *seats_missing(const world_t *self, const config_t *config) {
    size_t wanted = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        const process_t *gateway = &machine->processes[ACTOR_GATEWAY];
        if (machine->inhabited && !gateway->ops->ready(gateway->self))
            return "a node is not ready";
        if (machine->inhabited && machine->voters > wanted)
            wanted = machine->voters;
    }
    if (config_voters(config) < wanted)
        return "too few voters";
    /* Members without the setting all vote, and no voter is removed beside them. */
    return config_voters(config) > wanted && seats_all_set(self) ? "too many voters" : "";
}
