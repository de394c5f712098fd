/* copies.c: a running node's data directory is copied, and the copy is started at another address.
 *
 * The operator counts the copy's machine neither as a node nor as a disk, and removes it when the
 * fault ends. check_copy in checks.c checks what a copy must not do. If a leader accepts the copy,
 * the two change these roles, and all other checks go on.
 *
 * A *twin* is the copy of a fleet's only voter. It leads a history of its own, which the checks
 * cannot follow. So it is hidden from them, and twin_watch shows that it gains no member.
 */
#include <string.h>

#include "tests/sim/world/world_internal.h"

#define TWIN_STEP_US 100000U

static machine_t *machine_free(world_t *self) {
    for (unsigned slot = WORLD_SLOTS; slot-- > 0;)
        if (!self->machines[slot].inhabited)
            return &self->machines[slot];
    return NULL;
}

/* The copy of such a node would be a twin. */
static bool may_lead_alone(const raft_t *core) {
    return config_voters(raft_config(core)) == 1 || config_voters(raft_config_committed(core)) == 1;
}

bool copies_begin(machine_t *original, uint32_t after_ms, bool seen) {
    machine_t *copy = machine_free(original->world);
    const raft_actor_t *raft = world_raft(original->world, original->slot);
    if (!copy || original->down || !original->node || original->lost || !raft || !raft->core ||
        may_lead_alone(raft->core))
        return false;
    machine_wipe(copy);
    disk_copy(copy->disk, original->disk);
    copy->copy = true;
    copy->homes = seen ? original->homes + 1 : copy->homes;
    copy->world->fleet.copy_seen = seen;
    copy->world->fleet.original = original->node;
    checks_copied(copy->world->checks, copy->slot);
    machine_start(copy, 1000u * (uint64_t) after_ms);
    return true;
}

static void twin_step(void *hint, uint64_t at) {
    world_t *self = hint;
    const fault_t *fault = &self->schedule->faults[at];
    const unsigned leader = operator_leader(self);
    machine_t *twin = machine_free(self);
    if (self->healed)
        return;
    if (leader == WORLD_SLOTS || !twin ||
        raft_config_committed(world_raft(self, leader)->core)->count != 1) {
        world_event(self, self->now_us + TWIN_STEP_US, twin_step, self, at);
        return;
    }
    world_trace(self, "n%u gets a copy of the only voter n%u", twin->slot, leader);
    self->counts.twins++;
    machine_wipe(twin);
    machine_readdress(twin);
    disk_copy(twin->disk, self->machines[leader].disk);
    twin->copy = twin->twin = true;
    twin->homes = self->machines[leader].homes + fault->other;
    machine_start(twin, UINT64_C(1000) * fault->value);
}

bool twin_begin(world_t *self, size_t fault) {
    twin_step(self, fault);
    return true;
}

void twin_watch(machine_t *self) {
    const raft_t *core = self->processes[ACTOR_RAFT].raft->core;
    if (core && raft_config(core)->count > 1 && raft_config_committed(core)->count == 1 &&
        raft_role(core) == RAFT_LEADER)
        world_fail(self->world, "twin", "the copy n%u admits a member", self->slot);
}

static bool is_reachable(const machine_t *machine) {
    const world_t *world = machine->world;
    const process_t *raft = &machine->processes[ACTOR_RAFT];
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const link_state_t *to = &world->links[slot][machine->slot];
        const link_state_t *from = &world->links[machine->slot][slot];
        if (to->cut || from->cut || to->delay_us != world->schedule->latency_us)
            return false;
    }
    return raft->alive && raft->paused_us <= world->now_us && !stalls_possible(raft);
}

static void original_watch(world_t *self) {
    world_fleet_t *fleet = &self->fleet;
    if (!fleet->copy_seen || fleet->original_missed)
        return;
    fleet->original_missed = true;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].node == fleet->original && is_reachable(&self->machines[slot]))
            fleet->original_missed = false;
}

unsigned copies_called(const world_t *self, const raft_actor_t *raft) {
    const member_t *member = config_member(raft_config(raft->core), self->fleet.original);
    if (!member)
        return WORLD_SLOTS;
    /* A node sends to a member's new address before the log has it. */
    const char *moved_to = raft_peer_find(raft, member->id)->moved_to;
    const char *addr = moved_to[0] ? moved_to : member->raft_addr;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].copy && strcmp(self->machines[slot].raft_addr, addr) == 0)
            return slot;
    return WORLD_SLOTS;
}

/* Nothing tells a copy from its original once the member is removed. Either may ask to return, and
 * either may be the first to answer the leader afterwards. And a copy whose original has been out
 * of reach is a node that has moved. */
static bool copy_may_succeed(const world_t *self, const member_t *member) {
    return self->fleet.original_missed ||
           (member->role != MEMBER_VOTER && ids_have(&self->fleet.removed, member->id));
}

/* The one whose address the member gets is the member, and the operator takes the other away. */
static void copy_admit(world_t *self, const raft_actor_t *leader) {
    const member_t *member = config_member(raft_config(leader->core), self->fleet.original);
    if (!member || member->id == leader->node || !copy_may_succeed(self, member))
        return;
    const unsigned slot = copies_called(self, leader);
    if (slot == WORLD_SLOTS)
        return;
    const raft_actor_t *copy = world_raft(self, slot);
    if (!copy || !copy->core) /* it has been rejected, and takes no part until it restarts */
        return;
    if (raft_clone_boot(leader->core, member->id) == raft_actor_boot(copy))
        return; /* the leader has heard both at once, and rejects it although it calls it */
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
    self->machines[slot].lost = self->machines[slot].heals = true;
    checks_copy_admitted(self->checks, slot, member->id);
}

void copies_watch(machine_t *machine) {
    const raft_actor_t *raft = world_raft(machine->world, machine->slot);
    original_watch(machine->world);
    if (raft->core && raft_role(raft->core) == RAFT_LEADER && machine->config_count)
        copy_admit(machine->world, raft);
}

/* After a takeover, a leader may have rejected the one that stays, which then needs a restart. */
void copies_end(world_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        if (self->machines[slot].copy)
            machine_leave(&self->machines[slot]);
        else if (raft && raft->problem == RAFT_PROBLEM_COPY && self->counts.copies_returned)
            machine_stop(&self->machines[slot], 0);
    }
}
