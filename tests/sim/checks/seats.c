/* seats.c: checks of a fleet's membership.
 *
 *   "floor"     a leader with `voters N` never leaves fewer than N-1 voters, unless an operator
 *               asks for the removal, a new node has taken the member's address, or a voter has
 *               made its last call
 *   "copies"    with fewer than N-1 voters, a leader has no write that it could commit
 *   "release"   in a run with only orderly stops, a quorum of the voters is never released, until
 *               a voter with a short stop-wait goes without a release
 *   "spread"    after the faults, the leader swaps voters only a few times
 *   "liveness"  after the faults, N members vote, on as many machines as possible, and each
 *               instance is a member and is ready (settle.c)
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

bool ids_have(const ids_t *self, uint64_t id) {
    for (size_t i = 0; i < self->count; i++)
        if (self->items[i] == id)
            return true;
    return false;
}

/* Returns whether the id is new. */
static bool ids_add(ids_t *self, uint64_t id) {
    if (ids_have(self, id))
        return false;
    self->items = array_room(self->items, &self->capacity, self->count + 1, sizeof *self->items);
    self->items[self->count++] = id;
    return true;
}

static size_t voters_among(const config_t *config, const ids_t *ids) {
    size_t count = 0;
    for (size_t i = 0; i < config->count; i++)
        count += config->members[i].role == MEMBER_VOTER && ids_have(ids, config->members[i].id);
    return count;
}

static void removal_judge(machine_t *leader, const member_t *member, const config_t *before,
                          const config_t *after) {
    world_t *world = leader->world;
    world_fleet_t *fleet = &world->fleet;
    const raft_actor_t *raft = world_raft(world, leader->slot);
    (void) ids_add(&fleet->removed, member->id);
    if (removal_was_asked(raft, member))
        return;
    if (member->role != MEMBER_VOTER) {
        world->counts.spares_removed++;
        return;
    }
    world->counts.voters_removed++;
    const bool pauses = config_voters(after) + 1 < leader->voters;
    world->counts.shrunk += pauses;
    if (!leader->voters || (pauses && !voters_among(before, &fleet->last_calls)))
        world_fail(world, "floor", "n%u with voters %u removes a voter unasked, and leaves %zu",
                   leader->slot, leader->voters, config_voters(after));
}

static void demotion_judge(machine_t *leader, const config_t *after) {
    world_t *world = leader->world;
    world->counts.demotions++;
    if (config_voters(after) < leader->voters)
        world_fail(world, "floor", "n%u demotes a voter that is not extra", leader->slot);
    if (world->healed && ++world->fleet.late_swaps > UINT64_C(2) * WORLD_SLOTS)
        world_fail(world, "spread", "n%u keeps swapping its voters", leader->slot);
}

/* A voter that has a leader, and whose raft actor is not stopped yet, goes only if released. */
static void stop_watch(machine_t *machine, const raft_actor_t *raft) {
    world_t *world = machine->world;
    if (raft->leave.last_call_index)
        (void) ids_add(&world->fleet.last_calls, raft->node);
    if (raft->leave.stop == SEATS_GOES && !raft->stopping && raft_leader(raft->core) &&
        raft_voter(raft->core, raft->node))
        world->counts.released += ids_add(&world->fleet.released, raft->node);
    if (world->schedule->stop_wait_ms < SCHEDULE_PATIENT_MS && raft->stopping &&
        raft->leave.last_call_index && !ids_have(&world->fleet.released, raft->node) &&
        raft_voter(raft->core, raft->node))
        world->fleet.went_unreleased = true;
}

static void quorum_judge(machine_t *leader, const config_t *config) {
    world_t *world = leader->world;
    if (config_voters(config) + 1 < schedule_voters_least(world->schedule) &&
        checks_has_open_block(world->checks, leader->slot))
        world_fail(world, "copies", "n%u could commit a write with %zu voters", leader->slot,
                   config_voters(config));
    if (world->fleet.released.count && !world->fleet.went_unreleased &&
        schedule_is_orderly(world->schedule) &&
        2 * voters_among(config, &world->fleet.released) >= config_voters(config))
        world_fail(world, "release", "n%u has no quorum without its released voters", leader->slot);
}

void seats_watch(machine_t *machine) {
    world_t *world = machine->world;
    const raft_t *core = world_raft(world, machine->slot)->core;
    if (!world->schedule->voters || !core)
        return;
    stop_watch(machine, world_raft(world, machine->slot));
    if (raft_role(core) != RAFT_LEADER || !machine->config_count)
        return;
    quorum_judge(machine, raft_config(core));
    const config_t *before = &machine->configs[machine->config_count - 1];
    const config_t *after = raft_config(core);
    if (after->index <= before->index || after->index < core->term_start)
        return;
    for (size_t i = 0; i < before->count; i++)
        if (!config_member(after, before->members[i].id))
            removal_judge(machine, &before->members[i], before, after);
    for (size_t i = 0; i < after->count; i++) {
        const member_t *member = &after->members[i];
        const member_t *was = config_member(before, member->id);
        if (was && was->role == MEMBER_VOTER && member->role != MEMBER_VOTER)
            demotion_judge(machine, after);
        world->counts.promotions +=
            was && was->role != MEMBER_VOTER && member->role == MEMBER_VOTER;
        world->counts.returns += !was && ids_have(&world->fleet.removed, member->id);
    }
}

/* ---- after the faults ---- */

bool seats_all_set(const world_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].inhabited && !self->machines[slot].voters)
            return false;
    return true;
}

/* Whether a spare's machine has no voter, while another machine has two. */
static bool could_spread(const world_t *self, const config_t *config) {
    uint32_t voting = 0, crowded = 0, all = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        const member_t *member = config_member(config, machine->node);
        const uint32_t kernel = machine->inhabited && member ? 1U << machine->kernel : 0;
        all |= kernel;
        if (member && member->role == MEMBER_VOTER) {
            crowded |= voting & kernel;
            voting |= kernel;
        }
    }
    return !(all & 1) && crowded && all != voting; /* bit 0: some node does not tell its machine */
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
    if (could_spread(self, config))
        return "two voters share a machine";
    /* Members without the setting all vote, and no voter is removed beside them. */
    return config_voters(config) > wanted && seats_all_set(self) ? "too many voters" : "";
}
