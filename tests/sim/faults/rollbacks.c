/* rollbacks.c: the volumes of a quorum of the voters are put back as they were a few seconds ago.
 *
 * All nodes are killed at that moment. Those whose volumes stay as they are have the history that
 * is abandoned, and start later. Between the copy and the rollback, a marker key is written, by
 * which checks/forks.c tells the two histories apart.
 *
 * Invariant: each quorum of the copies has a node in common with each quorum of the abandoned
 * history. Otherwise two clusters could run that never hear of each other.
 */
#include <stdlib.h>

#include "tests/sim/array.h"
#include "tests/sim/world/world_internal.h"

#define ROLLBACK_STEP_US 100000U
#define ROLLBACK_DOWN_US 300000U
#define ROLLBACK_ELECTION_US 500000U /* no election is sooner after a start */
#define ROLLBACK_MORE_IN_1000 300U   /* of the nodes that the quorum does not need */

typedef struct rollback {
    world_t *world;
    const fault_t *fault;
    uint64_t due_us;
    config_t config;             /* the membership when the copies were made */
    disk_t *copies[WORLD_SLOTS]; /* nullptr: this node keeps its volume */
    unsigned disks[WORLD_SLOTS]; /* each machine's count of disks at that time */
} rollback_t;

static void rollback_discard(void *hint) {
    rollback_t *self = hint;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        disk_destroy(&self->copies[slot]);
    self->world->forks.copied = false;
    free(self);
}

/* `slots` are bits. */
static bool is_quorum(const world_t *world, const config_t *config, uint32_t slots) {
    size_t count = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const member_t *member = config_member(config, world->machines[slot].node);
        count += (slots >> slot & 1) && member && member->role == MEMBER_VOTER;
    }
    return count > config_voters(config) / 2;
}

/* Whether a node that keeps its volume could be elected without the slots `quorum`. */
static bool others_are_a_quorum(const world_t *world, uint32_t slots, uint32_t quorum) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &world->machines[slot];
        for (size_t i = 0; !(slots >> slot & 1) && i < machine->config_count; i++)
            if (is_quorum(world, &machine->configs[i], ~quorum))
                return true;
    }
    return false;
}

static bool could_split(const rollback_t *self, uint32_t slots) {
    for (uint32_t part = slots; part; part = (part - 1) & slots)
        if (is_quorum(self->world, &self->config, part) &&
            others_are_a_quorum(self->world, slots, part))
            return true;
    return false;
}

/* Whether a clock of `slots` will be behind a term of the abandoned history at their election. */
static bool clock_is_behind(const world_t *world, uint32_t slots) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (slots >> slot & 1 &&
            machine_boot_id(&world->machines[slot]) + ROLLBACK_ELECTION_US <= world->forks.term)
            return true;
    return false;
}

static void volumes_put_back(const rollback_t *self) {
    world_t *world = self->world;
    uint32_t slots = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->copies[slot] && world->machines[slot].disks == self->disks[slot])
            slots |= 1U << slot;
    if (world->healed || !is_quorum(world, &self->config, slots) || could_split(self, slots)) {
        users_leave(world->users); /* their history does not explain the marker */
        return;
    }
    world_trace(world, "the slots %#x are rolled back", slots);
    world->counts.rollbacks++;
    world->counts.rollbacks_unseen += self->fault->other == ROLLBACK_UNSEEN;
    if (self->fault->other == ROLLBACK_UNSEEN)
        outcome_accept(world, OUTCOME_QUORUM_ROLLED_BACK);
    world->forks.marker = world->forks.markers;
    world->forks.accepts = self->fault->other == ROLLBACK_ACCEPTED;
    world->forks.kept = ~slots;
    world->forks.clock_behind = clock_is_behind(world, slots);
    forks_begin(world, ~slots);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        machine_t *machine = &world->machines[slot];
        const uint64_t down_us = stream_range(&world->forks.random, 0, ROLLBACK_DOWN_US);
        if (slots >> slot & 1)
            machine_put_back(machine, self->copies[slot], self->fault->other != ROLLBACK_UNSEEN,
                             down_us);
        else if (machine->inhabited)
            machine_crash(machine, FS_CRASH_KEEP, UINT64_C(1000) * self->fault->lasts_ms + down_us);
    }
}

static void rollback_step(void *hint, uint64_t argument) {
    rollback_t *self = hint;
    world_t *world = self->world;
    (void) argument;
    if (world->now_us < self->due_us && !world->healed) {
        forks_marker_write(world);
        world_event_owning(world, world->now_us + ROLLBACK_STEP_US, rollback_step, rollback_discard,
                           self);
        return;
    }
    volumes_put_back(self);
    rollback_discard(self);
}

/* Whether it has the leader's history. After an earlier rollback, some nodes do not. */
static bool follows(const machine_t *machine, const raft_actor_t *leader) {
    const raft_actor_t *raft = world_raft(machine->world, machine->slot);
    return raft && raft->core && raft_leader(raft->core) == leader->node && !machine->lost &&
           !(machine->world->forks.absent >> machine->slot & 1) &&
           raft_config(raft->core)->index == raft_config(leader->core)->index;
}

static uint32_t slots_choose(world_t *world, const raft_actor_t *leader) {
    const unsigned first = (unsigned) stream_range(&world->forks.random, 0, WORLD_SLOTS);
    uint32_t slots = 0;
    for (unsigned i = 0; i < WORLD_SLOTS; i++) {
        const unsigned slot = (first + i) % WORLD_SLOTS;
        if (follows(&world->machines[slot], leader) &&
            (!is_quorum(world, raft_config(leader->core), slots) ||
             stream_chance(&world->forks.random, ROLLBACK_MORE_IN_1000)))
            slots |= 1U << slot;
    }
    return slots;
}

bool rollbacks_begin(machine_t *leader, const fault_t *fault) {
    world_t *world = leader->world;
    const raft_actor_t *raft = world_raft(world, leader->slot);
    if (!raft || !raft->core || world->forks.copied)
        return false;
    const uint32_t slots = slots_choose(world, raft);
    if (!is_quorum(world, raft_config(raft->core), slots))
        return false;
    rollback_t *self = array_new(1, sizeof *self);
    self->world = world;
    self->fault = fault;
    self->due_us = world->now_us + UINT64_C(1000) * fault->value;
    self->config = *raft_config(raft->core);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        if (!(slots >> slot & 1))
            continue;
        self->copies[slot] = disk_new(&(disk_options_t){.seed = 1});
        self->disks[slot] = world->machines[slot].disks;
        disk_copy(self->copies[slot], world->machines[slot].disk);
    }
    world->forks.copied = true;
    world->forks.markers++;
    rollback_step(self, 0);
    return true;
}
