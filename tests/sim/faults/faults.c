/* faults.c: carries out the schedule: each fault at its time, its end, and at last the healing.
 *
 * What the links do is worked out anew from all faults that last whenever one begins or ends, so
 * that overlapping faults need no order. A fault that makes no sense at its time (nobody at the
 * slot, a disk that the cluster cannot do without) is passed over, and not counted.
 */
#include <string.h>

#include "tests/sim/world/world_internal.h"

#define FAULTS_MEMBERS_MAX 7u
#define FAULTS_FORMED_STEP_US 20000u
#define FAULTS_FORMED_MAX_US 6000000u

/* ---- targets ---- */

/* Lists the slots whose nodes were not removed, and returns their number. */
static unsigned staying_list(const world_t *self, unsigned slots[WORLD_SLOTS]) {
    unsigned count = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].inhabited && !self->machines[slot].removed)
            slots[count++] = slot;
    return count;
}

static unsigned staying_count(const world_t *self) {
    unsigned slots[WORLD_SLOTS];
    return staying_list(self, slots);
}

static unsigned nth_slot(const world_t *self, uint32_t n) {
    unsigned slots[WORLD_SLOTS], count = staying_list(self, slots);
    return count ? slots[n % count] : WORLD_SLOTS;
}

/* The machine a fault strikes; NULL: no node is there. */
static machine_t *machine_of(world_t *self, uint32_t target) {
    unsigned slot = target;
    if (target == SCHEDULE_LEADER)
        slot = operator_leader(self);
    else if (target >= SCHEDULE_NTH)
        slot = nth_slot(self, target - SCHEDULE_NTH);
    if (slot >= WORLD_SLOTS || !self->machines[slot].inhabited)
        return NULL;
    return &self->machines[slot];
}

static uint32_t mask_of(world_t *self, uint32_t target) {
    unsigned leader = operator_leader(self);
    if (!(target & SCHEDULE_LEADER_BIT))
        return target;
    return (target & ~SCHEDULE_LEADER_BIT) | (leader < WORLD_SLOTS ? 1u << leader : 0);
}

/* ---- links ---- */

static void link_apply(world_t *self, const fault_t *fault, const lasting_t *lasting, unsigned from,
                       unsigned to) {
    link_state_t *link = &self->links[from][to];
    switch (fault->kind) {
    case FAULT_LOSS:
        link->loss = fault->value;
        break;
    case FAULT_DUPLICATE:
        link->duplicate = fault->value;
        break;
    case FAULT_REORDER:
        link->reorder = fault->value;
        break;
    case FAULT_DELAY:
        link->delay_us = fault->value * 500u;
        link->jitter_us = fault->value * 500u;
        break;
    case FAULT_PARTITION:
    case FAULT_ONE_WAY:
        link->cut = true;
        break;
    case FAULT_FLAP:
        link->cut = link->cut || lasting->flapped;
        link->flaps = true;
        break;
    default:
        break;
    }
}

static bool both_ways(fault_kind_t kind) {
    return kind != FAULT_ONE_WAY && kind != FAULT_LOSS;
}

static void links_compute(world_t *self) {
    for (unsigned from = 0; from < WORLD_SLOTS; from++) {
        for (unsigned to = 0; to < WORLD_SLOTS; to++) {
            uint64_t last_us = self->links[from][to].last_us;
            self->links[from][to] = (link_state_t){.delay_us = self->schedule->latency_us,
                                                   .jitter_us = self->schedule->jitter_us,
                                                   .last_us = last_us};
            for (size_t i = 0; i < self->schedule->count; i++) {
                const fault_t *fault = &self->schedule->faults[i];
                const lasting_t *lasting = &self->lasting[i];
                bool there = (lasting->target >> from & 1) && (lasting->other >> to & 1);
                bool back = (lasting->target >> to & 1) && (lasting->other >> from & 1);
                if (lasting->active && (there || (back && both_ways(fault->kind))))
                    link_apply(self, fault, lasting, from, to);
            }
        }
    }
    network_changed(self);
}

static void flap(void *hint, uint64_t at) {
    world_t *self = hint;
    lasting_t *lasting = &self->lasting[at];
    if (!lasting->active)
        return;
    lasting->flapped = !lasting->flapped;
    links_compute(self);
    world_event(self, self->now_us + 1000u * self->schedule->faults[at].value, flap, self, at);
}

static void crosstalk(void *hint, uint64_t at) {
    world_t *self = hint;
    if (!self->lasting[at].active)
        return;
    network_crosstalk(self);
    world_event(self, self->now_us + 1000u * self->schedule->faults[at].value, crosstalk, self, at);
}

static bool reset(world_t *self, uint32_t target, uint32_t other) {
    for (unsigned a = 0; a < WORLD_SLOTS; a++)
        for (unsigned b = 0; b < WORLD_SLOTS; b++)
            if ((target >> a & 1) && (other >> b & 1) && a != b)
                network_reset(self, a, b);
    return true;
}

static bool link_begin(world_t *self, size_t at) {
    const fault_t *fault = &self->schedule->faults[at];
    lasting_t *lasting = &self->lasting[at];
    lasting->target = mask_of(self, fault->target);
    lasting->other = mask_of(self, fault->other);
    if (fault->kind == FAULT_RESET)
        return reset(self, lasting->target, lasting->other);
    if (fault->kind == FAULT_FLAP)
        world_event(self, self->now_us, flap, self, at);
    else if (fault->kind == FAULT_CROSSTALK)
        world_event(self, self->now_us, crosstalk, self, at);
    lasting->active = true;
    links_compute(self);
    return true;
}

/* ---- machines and processes ---- */

static bool stop_within(machine_t *machine, const fault_t *fault, bool power, fs_crash_t how) {
    if (machine->down)
        return false;
    machine->stop_power = power;
    machine->stop_how = how;
    machine->stop_for_us = 1000u * fault->lasts_ms;
    if (fault->value)
        disk_stop(machine->disk, fault->value);
    else if (power)
        machine_crash(machine, how, machine->stop_for_us);
    return true;
}

static bool kill(machine_t *machine, const fault_t *fault) {
    process_t *process = &machine->processes[fault->other];
    if (!process->alive || machine->stopping)
        return false;
    if (process->actor == ACTOR_STORAGE && fault->value)
        return stop_within(machine, fault, false, FS_CRASH_KEEP);
    process_end(process, "killed");
    if (process->actor == ACTOR_STORAGE)
        disk_crash(machine->disk, FS_CRASH_KEEP);
    machine_restart_plan(machine, process);
    return true;
}

static bool pause(machine_t *machine, const fault_t *fault) {
    uint64_t until_us = machine->world->now_us + 1000u * (uint64_t) fault->lasts_ms;
    for (actor_t actor = ACTOR_STORAGE; actor < ACTOR_END; actor++)
        if (!fault->other || fault->other == (uint32_t) actor)
            process_pause(&machine->processes[actor], until_us);
    return !machine->down;
}

static bool damage(machine_t *machine, const fault_t *fault) {
    world_t *world = machine->world;
    if (machine->lost || !operator_may_lose(world, machine->slot))
        return false;
    machine_crash(machine, FS_CRASH_RANDOM, 1000u * fault->lasts_ms);
    bool done = fault->kind == FAULT_FLIP  ? disk_flip(machine->disk, &world->damage)
                : fault->kind == FAULT_CUT ? disk_cut(machine->disk, &world->damage)
                                           : disk_spoil(machine->disk);
    machine->lost = machine->heals = done;
    if (done && fault->kind != FAULT_SPOIL) /* its log may end early from now on */
        checks_forgotten(world->checks, machine->slot);
    return done;
}

static bool forget(machine_t *machine, const fault_t *fault) {
    world_t *world = machine->world;
    if (machine->lost || machine->down || !operator_may_lose(world, machine->slot))
        return false;
    machine_crash(machine, fault->other ? FS_CRASH_RANDOM : FS_CRASH_KEEP, 1000u * fault->lasts_ms);
    bool done = fault->other ? disk_forget(machine->disk, &world->damage)
                             : disk_flip_last(machine->disk, &world->damage);
    machine->lost = machine->heals = done;
    if (done)
        checks_forgotten(world->checks, machine->slot);
    return done;
}

static bool machine_strike(machine_t *machine, const fault_t *fault) {
    fs_crash_t lost = fault->other ? FS_CRASH_RANDOM : FS_CRASH_LOSE;
    switch (fault->kind) {
    case FAULT_CLIENTS:
        connections_break(machine);
        return true;
    case FAULT_POWER:
        return stop_within(machine, fault, true, lost);
    case FAULT_KILL_NODE:
        return stop_within(machine, fault, true, FS_CRASH_KEEP);
    case FAULT_KILL:
        return kill(machine, fault);
    case FAULT_PAUSE:
        return pause(machine, fault);
    case FAULT_STOP:
        machine_stop(machine, 1000u * fault->lasts_ms);
        return true;
    case FAULT_CLOCK:
        machine->world->jumps_us += 1000u * fault->value;
        machine_clock_jump(machine, 1000u * fault->value);
        return true;
    case FAULT_WALL_CLOCK:
        machine->wall_us -= 1000 * (int64_t) fault->value;
        return true;
    case FAULT_FLIP:
    case FAULT_CUT:
    case FAULT_SPOIL:
        return damage(machine, fault);
    case FAULT_FORGET:
        return forget(machine, fault);
    case FAULT_DIFFER:
        return operator_may_lose(machine->world, machine->slot) &&
               machine_differ(machine, fault->value);
    case FAULT_MOVE:
        if (!operator_may_move(machine))
            return false;
        machine_move(machine, 1000u * fault->lasts_ms);
        return true;
    case FAULT_COPY:
        return copies_begin(machine, fault->value, fault->other != 0);
    case FAULT_MOVE_ALL:
        return moves_all(machine->world, fault->lasts_ms);
    case FAULT_OLD_HOME:
        return old_homes_begin(machine, fault->value, fault->lasts_ms);
    case FAULT_ROLLBACK:
        return rollbacks_begin(machine, fault);
    case FAULT_FOREIGN_HOME:
        return stranger_foreign(machine, fault->lasts_ms);
    case FAULT_NO_HOME:
        return stranger_founder(machine, fault->lasts_ms, fault->other ? fault->value : 0,
                                fault->other == 2);
    case FAULT_HOURS:
        return hours_begin(machine, fault->value, fault->lasts_ms);
    case FAULT_STOP_SEVERAL:
        return fleet_stop_several(machine, fault);
    case FAULT_VANISH:
        return fleet_vanish(machine, fault);
    case FAULT_RETURN:
        return fleet_return(machine, fault);
    case FAULT_SETTING:
        return fleet_setting_change(machine, fault->lasts_ms);
    case FAULT_WIPE:
        if (!operator_may_lose(machine->world, machine->slot))
            return false;
        machine_replace(machine, 1000u * fault->lasts_ms);
        return true;
    default:
        return false;
    }
}

/* ---- disks ---- */

static bool disk_strike(machine_t *machine, const fault_t *fault) {
    switch (fault->kind) {
    case FAULT_WRITE_ERROR:
        disk_fail(machine->disk, DISK_WRITE, fault->value);
        return true;
    case FAULT_SYNC_ERROR:
        disk_fail(machine->disk, DISK_SYNC, fault->value);
        return true;
    case FAULT_STATE_ERROR:
        disk_fail(machine->disk, DISK_STATE, fault->value);
        return true;
    case FAULT_FULL:
        if (fault->other == 1)
            disk_cramp(machine->disk, 0);
        else
            disk_fill(machine->disk, fault->value);
        return true;
    case FAULT_SLOW:
        disk_slow(machine->disk, 1000u * fault->value, 1000u * (uint64_t) fault->lasts_ms);
        return true;
    default:
        return false;
    }
}

/* ---- membership ---- */

static bool add(world_t *self) {
    unsigned slot = WORLD_SLOTS;
    while (slot-- > 0)
        if (!self->machines[slot].inhabited)
            break;
    if (slot >= WORLD_SLOTS || staying_count(self) >= FAULTS_MEMBERS_MAX)
        return false;
    bool reserves = stream_chance(&self->random, 500); /* as etcd's MemberAdd does */
    if (reserves)
        operator_task(self, TASK_RESERVE, 0, slot, 0);
    machine_start(&self->machines[slot], reserves ? stream_range(&self->random, 0, 200000) : 0);
    return true;
}

/* Only while every disk is whole: else the cluster may be left with those that are not. */
static bool remove_member(world_t *self, machine_t *machine, const fault_t *fault) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].inhabited && self->machines[slot].lost)
            return false;
    const bool returns = self->schedule->voters != 0; /* so its node goes on running */
    if (!machine->node || machine->removed || staying_count(self) < 2 ||
        !operator_may_remove(machine, fault->value || returns))
        return false;
    machine->linger_us = 1000u * (uint64_t) (returns && !fault->value ? 1 : fault->value);
    operator_task(self, TASK_REMOVE, machine->node, machine->slot, 1000u * fault->lasts_ms);
    return true;
}

static bool membership_strike(world_t *self, machine_t *machine, const fault_t *fault) {
    if (operator_founding(self))
        return false;
    switch (fault->kind) {
    case FAULT_ADD:
        return (!fault->value || staying_count(self) < fault->value) && add(self);
    case FAULT_REMOVE:
        return machine && remove_member(self, machine, fault);
    case FAULT_REPLACE:
        return machine && add(self) && remove_member(self, machine, fault);
    case FAULT_PROMOTE:
        if (machine && machine->node)
            operator_task(self, TASK_PROMOTE, machine->node, machine->slot, 0);
        return machine && machine->node;
    case FAULT_TRANSFER:
        operator_task(self, TASK_TRANSFER, machine ? machine->node : 0, WORLD_SLOTS, 0);
        return true;
    default:
        return false;
    }
}

/* ---- the schedule ---- */

static void fault_end(void *hint, uint64_t at) {
    world_t *self = hint;
    const fault_t *fault = &self->schedule->faults[at];
    lasting_t *lasting = &self->lasting[at];
    if (hours_put_off(self, fault_end, at))
        return;
    if (lasting->active) {
        lasting->active = false;
        world_trace(self, "fault ends: %s", fault_name(fault->kind));
        if (fault->kind < FAULT_CLIENTS)
            links_compute(self);
        else if (fault->kind == FAULT_FULL)
            disk_room(self->machines[lasting->target].disk);
        else if (fault->kind == FAULT_SLOW)
            disk_slow(self->machines[lasting->target].disk, 0, 0);
        else if (fault->kind == FAULT_SIDE_LINK)
            side_link_end(&self->machines[lasting->target], (actor_t) fault->other);
        else if (fault->kind == FAULT_STALL || fault->kind == FAULT_SLOW_LOG)
            stalls_end(&self->machines[lasting->target], fault);
    }
}

static void fault_begin(void *hint, uint64_t at) {
    world_t *self = hint;
    const fault_t *fault = &self->schedule->faults[at];
    if (self->healed || hours_put_off(self, fault_begin, at))
        return;
    char text[128];
    fault_print(fault, text, sizeof text);
    world_trace(self, "%s", text);
    machine_t *machine = machine_of(self, fault->target);
    bool struck;
    if (fault->kind < FAULT_CLIENTS || fault->kind == FAULT_NAME_GAP) {
        struck = link_begin(self, at);
    } else if (fault->kind == FAULT_DEPLOY) {
        struck = fleet_deploy(self, fault->value);
    } else if (fault->kind == FAULT_ORPHANS) {
        struck = fleet_orphan(self, fault);
    } else if (fault->kind == FAULT_TWIN) {
        struck = twin_begin(self, at);
    } else if (fault->kind >= FAULT_ADD && fault->kind <= FAULT_TRANSFER) {
        struck = membership_strike(self, machine, fault);
    } else if (machine && fault->kind >= FAULT_WRITE_ERROR && fault->kind <= FAULT_SLOW) {
        struck = disk_strike(machine, fault);
        self->lasting[at].active = fault->kind >= FAULT_FULL;
        self->lasting[at].target = machine->slot;
    } else if (machine && fault->kind == FAULT_SIDE_LINK) {
        struck = self->lasting[at].active = side_link_begin(machine, fault);
        self->lasting[at].target = machine->slot;
    } else if (machine && (fault->kind == FAULT_STALL || fault->kind == FAULT_SLOW_LOG)) {
        stalls_begin(machine, fault);
        struck = self->lasting[at].active = true;
        self->lasting[at].target = machine->slot;
    } else if (fault->kind == FAULT_ROAM) {
        users_roam(self->users, self->now_us + 1000u * (uint64_t) fault->lasts_ms,
                   1000u * (uint64_t) fault->value);
        struck = true;
    } else {
        struck = machine && machine_strike(machine, fault);
    }
    self->counts.faults[fault->kind] += struck;
    if (self->lasting[at].active)
        world_event(self, self->now_us + 1000u * (uint64_t) fault->lasts_ms, fault_end, self, at);
}

/* All is well from here on; what is down comes up. */
void faults_heal(world_t *self) {
    self->healed = true;
    world_trace(self, "the faults are over");
    memset(self->lasting, 0, sizeof self->lasting);
    links_compute(self);
    copies_end(self);
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        machine_t *machine = &self->machines[slot];
        disk_room(machine->disk);
        disk_slow(machine->disk, 0, 0);
        disk_stop(machine->disk, 0);
        stalls_heal(machine);
        for (actor_t to = ACTOR_NONE; to < ACTOR_END; to++)
            side_link_end(machine, to);
        for (disk_operation_t operation = 0; operation < DISK_OPERATIONS; operation++)
            disk_fail(machine->disk, operation, 0);
        if (self->schedule->voters) /* nobody calls a stranger whose member was removed */
            stranger_end(machine, 0);
        if (machine->inhabited)
            machine_resume(machine);
        if (machine_is_old(machine)) /* no write is served beside it */
            machine_stop(machine, 0);
    }
}

static void heal(void *hint, uint64_t argument) {
    if (hours_put_off(hint, heal, argument))
        return;
    faults_heal(hint);
    settle_begin(hint);
}

static bool formed(const world_t *self) {
    unsigned leader = operator_leader(self);
    if (leader == WORLD_SLOTS)
        return false;
    const config_t *config = raft_config(world_raft(self, leader)->core);
    const size_t count = self->schedule->voters ? config->count : config_voters(config);
    return count == clients_members_wanted(self, self->schedule->nodes);
}

/* `argument`: how long it has waited for the cluster to form. */
static void faults_start(void *hint, uint64_t argument) {
    world_t *self = hint;
    const schedule_t *schedule = self->schedule;
    const uint64_t rest_us = schedule->name_drops ? UINT64_C(1000) * SETTINGS_REST_MS : 0;
    if (schedule->formed && !formed(self) && argument < FAULTS_FORMED_MAX_US + rest_us) {
        world_event(self, self->now_us + FAULTS_FORMED_STEP_US, faults_start, self,
                    argument + FAULTS_FORMED_STEP_US);
        return;
    }
    for (size_t i = 0; i < schedule->count; i++)
        world_event(self, self->now_us + 1000u * (uint64_t) schedule->faults[i].at_ms, fault_begin,
                    self, i);
    world_event(self, self->now_us + 1000u * (uint64_t) schedule->ends_ms, heal, self, 0);
}

void faults_plan(world_t *self) {
    world_event(self, 0, faults_start, self, 0);
}
