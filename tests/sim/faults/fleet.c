/* fleet.c: what an orchestrator does to a fleet: it deploys, scales, stops several instances at
 * once, and replaces those that vanish.
 *
 * It never removes a member. It keeps at least as many instances as the greatest `voters`, and
 * takes a disk away only if the newest membership can do without it at that moment. The leader's
 * next change may still make the cluster depend on that disk (checks/endings.c).
 */
#include "tests/sim/world/world_internal.h"

#define FLEET_STEP_US 20000U
#define STOPS_APART_US 30000U /* the most between the signals of one FAULT_STOP_SEVERAL */

/* ---- instances ---- */

static bool stays(const machine_t *machine) {
    return machine->inhabited && !machine->copy && !machine->retires;
}

static uint32_t staying_count(const world_t *self) {
    uint32_t count = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        count += stays(&self->machines[slot]);
    return count;
}

void fleet_prepare(machine_t *self) {
    const schedule_t *schedule = self->world->schedule;
    const bool other = (schedule->other_slots >> self->slot & 1) != self->setting_changed;
    self->voters = other ? schedule->other_voters : schedule->voters;
    /* An instance without the setting takes no part in a bootstrap under a name. */
    if (!self->voters && schedule->named && operator_founding(self->world))
        self->voters = schedule->voters;
    if (self->founds) /* it has no --peer */
        self->voters = 0;
    self->existing = schedule->existing && !self->founds && checks_cluster(self->world->checks);
    self->stop_wait_ms = self->voters ? schedule->stop_wait_ms : 0;
    self->kernel = 0;
    if (self->voters && schedule->kernels)
        self->kernel =
            (uint32_t) stream_range(&self->world->fleet.random, 1, schedule->kernels + 1);
    name_enter(self);
}

/* Starts an instance with an empty disk. NULL: no slot is free. */
static machine_t *instance_start(world_t *self, uint64_t after_us) {
    const unsigned first = (unsigned) stream_range(&self->fleet.random, 0, WORLD_SLOTS);
    for (unsigned i = 0; i < WORLD_SLOTS; i++) {
        machine_t *machine = &self->machines[(first + i) % WORLD_SLOTS];
        if (machine->inhabited)
            continue;
        if (!stream_chance(&self->fleet.random, self->schedule->reused))
            machine_readdress(machine);
        else if (machine->disks)
            self->counts.addresses_reused++;
        machine_start(machine, after_us);
        return machine;
    }
    return NULL;
}

/* A bootstrap from a list needs a node on each of the list's hosts. */
static bool list_awaits(const world_t *self) {
    return !self->schedule->named && operator_founding(self);
}

static bool may_lose(const machine_t *machine) {
    const world_t *world = machine->world;
    /* Beside a disk that has forgotten writes, this one may have the only copy of them. */
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (world->machines[slot].lost || world->machines[slot].differs)
            return operator_may_lose(world, machine->slot);
    return endings_quorum_exists(world, machine->slot);
}

/* ---- orderly stops ---- */

static void stop_signal(void *hint, uint64_t down_us) {
    machine_t *self = hint;
    if (self->inhabited && !self->world->healed)
        machine_stop(self, down_us);
}

static void retire_signal(void *hint, uint64_t disks) {
    machine_t *self = hint;
    if (self->retires && self->disks == disks)
        machine_stop(self, 0);
}

static void retire(machine_t *self) {
    world_t *world = self->world;
    self->retires = !self->down && !self->stopping;
    world_event(world, world->now_us + stream_range(&world->fleet.random, 0, STOPS_APART_US),
                retire_signal, self, self->disks);
}

bool fleet_retired(machine_t *self) {
    world_t *world = self->world;
    if (!self->retires)
        return false;
    self->retires = false;
    /* If nothing else goes wrong, a stop for good needs no look at the membership. */
    if (!schedule_is_orderly(world->schedule) && !may_lose(self))
        return false;
    world_trace(world, "n%u has gone for good", self->slot);
    world->counts.retired++;
    machine_leave(self);
    return true;
}

static void replacement_start(void *hint, uint64_t argument) {
    world_t *self = hint;
    if (hours_put_off(self, replacement_start, argument))
        return;
    if (staying_count(self) == WORLD_SLOTS || instance_start(self, 0))
        self->fleet.replacements--;
    else /* the stopping instances still have all slots */
        world_event(self, self->now_us + FLEET_STEP_US, replacement_start, self, argument);
}

bool fleet_stop_several(machine_t *first, const fault_t *fault) {
    world_t *world = first->world;
    const uint64_t later_us = UINT64_C(1000) * fault->lasts_ms;
    uint32_t stopped = 0;
    for (unsigned i = 0; i < WORLD_SLOTS && stopped < fault->value; i++) {
        machine_t *machine = &world->machines[(first->slot + i) % WORLD_SLOTS];
        if (!stays(machine) || (fault->other == SEVERAL_MEMBERS && clients_include(machine)))
            continue;
        const bool shrinks = fault->other == SEVERAL_SCALE_IN || fault->other == SEVERAL_MEMBERS;
        const bool at_least = staying_count(world) <= schedule_voters_most(world->schedule);
        if ((shrinks && at_least) || (fault->other != SEVERAL_RESTART && list_awaits(world)))
            break;
        stopped++;
        if (fault->other == SEVERAL_RESTART)
            world_event(world, world_soon(world, 0, STOPS_APART_US), stop_signal, machine,
                        later_us);
        else
            retire(machine);
        if (fault->other == SEVERAL_DELETED && machine->retires) {
            world->fleet.replacements++;
            world_event(world, world_soon(world, later_us, later_us + STOPS_APART_US),
                        replacement_start, world, 0);
        }
    }
    return stopped != 0;
}

/* ---- a rolling deploy ---- */

static bool is_ready(const machine_t *machine) {
    const process_t *gateway = &machine->processes[ACTOR_GATEWAY];
    return gateway->alive && !machine->stopping && gateway->ops->ready(gateway->self);
}

/* As in a Deployment of Kubernetes, an instance that is stopping counts for nothing. So the next
 * one starts before it has gone. */
static void deploy_step(void *hint, uint64_t argument) {
    world_t *self = hint;
    deploy_t *deploy = &self->fleet.deploy;
    machine_t *next = NULL;
    uint32_t ready = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        machine_t *machine = &self->machines[slot];
        ready += stays(machine) && is_ready(machine);
        if (!machine->inhabited)
            deploy->old &= ~(1U << slot);
        else if (stays(machine) && (deploy->old >> slot & 1) && (!next || is_ready(next)))
            next = machine; /* one that is not ready goes first */
    }
    if (self->healed || !next) {
        self->counts.deploys += !next;
        deploy->size = 0;
        return;
    }
    if (ready > deploy->size && staying_count(self) > schedule_voters_most(self->schedule))
        retire(next);
    else if (staying_count(self) < deploy->size + deploy->surge)
        (void) instance_start(self, 0);
    world_event(self, self->now_us + FLEET_STEP_US, deploy_step, self, argument);
}

bool fleet_deploy(world_t *self, uint32_t surge) {
    deploy_t *deploy = &self->fleet.deploy;
    if (deploy->size || operator_founding(self))
        return false;
    *deploy = (deploy_t){.size = staying_count(self), .surge = surge};
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        deploy->old |= (uint32_t) stays(&self->machines[slot]) << slot;
    deploy_step(self, 0);
    return true;
}

/* ---- other faults ---- */

bool fleet_vanish(machine_t *self, const fault_t *fault) {
    world_t *world = self->world;
    if (!stays(self) || self->stranger.own || (!fault->value && !may_lose(self)))
        return false;
    machine_crash(self, fault->other ? FS_CRASH_LOSE : FS_CRASH_KEEP, 0);
    machine_leave(self);
    const uint64_t after_us = UINT64_C(1000) * fault->lasts_ms;
    if (list_awaits(world))
        machine_start(self, after_us);
    else
        (void) instance_start(world, after_us); /* at least its own slot is free */
    return true;
}

bool fleet_orphan(world_t *self, const fault_t *fault) {
    uint32_t members = 0;
    if (operator_founding(self))
        return false;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        machine_t *machine = &self->machines[slot];
        if (stays(machine) && !clients_include(machine))
            members |= 1U << slot;
        else if (stays(machine) && fault->value)
            machine_crash(machine, FS_CRASH_LOSE, UINT64_C(1000) * fault->value);
    }
    const fault_t vanish = {.lasts_ms = fault->lasts_ms, .value = 1};
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (members >> slot & 1)
            (void) fleet_vanish(&self->machines[slot], &vanish);
    return true;
}

static void absence_end(void *hint, uint64_t downs) {
    machine_t *self = hint;
    if (self->inhabited && self->downs == downs && !hours_pass(self->world))
        machine_resume(self);
}

static void absence_step(void *hint, uint64_t downs) {
    machine_t *self = hint;
    world_t *world = self->world;
    const unsigned leader = operator_leader(world);
    if (world->healed || self->downs != downs || world->now_us >= self->absent_us)
        return;
    if (leader < WORLD_SLOTS &&
        !config_member(raft_config(world_raft(world, leader)->core), self->node))
        world_event(world, world->now_us + self->linger_us, absence_end, self, downs);
    else
        world_event(world, world->now_us + FLEET_STEP_US, absence_step, self, downs);
}

bool fleet_return(machine_t *self, const fault_t *fault) {
    world_t *world = self->world;
    const uint64_t for_us = UINT64_C(1000) * fault->lasts_ms;
    if (!stays(self) || self->down || !self->node)
        return false;
    self->absent_us = world->now_us + for_us;
    self->linger_us = UINT64_C(1000) * fault->value;
    if (fault->other == AWAY_PAUSE)
        for (actor_t actor = ACTOR_STORAGE; actor < ACTOR_END; actor++)
            process_pause(&self->processes[actor], self->absent_us);
    else
        machine_crash(self, fault->other == AWAY_KILL ? FS_CRASH_KEEP : FS_CRASH_RANDOM, for_us);
    absence_step(self, self->downs);
    return true;
}

bool fleet_setting_change(machine_t *self, uint32_t down_ms) {
    self->setting_changed = !self->setting_changed;
    machine_stop(self, UINT64_C(1000) * down_ms);
    return true;
}

void fleet_address_take(machine_t *self) {
    world_t *world = self->world;
    if (!stream_chance(&world->fleet.random, world->schedule->reused))
        return;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        machine_t *gone = &world->machines[slot];
        if (gone->inhabited || !gone->disks)
            continue;
        machine_addresses_swap(self, gone);
        world->counts.addresses_reused++;
        return;
    }
}
