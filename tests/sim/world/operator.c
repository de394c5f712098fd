/* operator.c: who runs the cluster: asks gateways for changes of membership until they are done, and
 * gives a node whose disk is damaged an empty one.
 *
 * It does what a careful operator may do, and no more: a disk is only given up when the cluster can
 * do without it, and what was given up never comes back under its old name.
 */
#include <string.h>

#include "actors/raft/core/internal.h"
#include "broker/pack/unpack.h"
#include "tests/sim/array.h"
#include "tests/sim/world/world_internal.h"

#define TASK_ANSWER_US 6000000u
#define TASK_PAUSE_US 100000u
#define TASK_GIVE_UP_US 16000000u /* after the longest doubt, as in settle.c */
#define LINGER_STEP_US 50000u
#define REFUSED_PATIENCE 2u

/* ---- what the operator knows of members ---- */

unsigned operator_leader(const world_t *self) {
    unsigned found = WORLD_SLOTS;
    uint64_t term = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const raft_actor_t *raft = world_raft(self, slot);
        if (!raft || !raft->core || raft_role(raft->core) != RAFT_LEADER)
            continue;
        if (raft_term(raft->core) >= term) {
            term = raft_term(raft->core);
            found = slot;
        }
    }
    return found;
}

size_t nodes_count(const world_t *self) {
    size_t count = 0;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        count += self->machines[slot].inhabited;
    return count;
}

uint64_t operator_node_id(const world_t *self, unsigned slot) {
    return slot < WORLD_SLOTS ? self->machines[slot].node : 0;
}

/* `durable`: the first of them is on the disk; else the disk may still have earlier ones alone. */
static void configs_learn(machine_t *self, const config_t *configs, size_t count, bool durable) {
    size_t kept = 0;
    while (!durable && kept < self->config_count && self->configs[kept].index < configs[0].index)
        kept++;
    size_t all = kept + count;
    if (self->config_count == all && self->configs[kept].index == configs[0].index &&
        self->configs[all - 1].index == configs[count - 1].index)
        return;
    self->configs = array_room(self->configs, &self->config_capacity, all, sizeof *configs);
    memcpy(self->configs + kept, configs, count * sizeof *configs);
    self->config_count = all;
}

/* Has it all again that its disk had? */
static bool healed(const machine_t *self, const raft_t *core) {
    const struct storage_actor *storage = world_storage(self->world, self->slot);
    return storage && !storage_state_wanted(storage) && !storage->damage.log_damaged && core &&
           raft_loss(core) == RAFT_LOSS_NONE;
}

void operator_learn(process_t *raft) {
    machine_t *self = raft->machine;
    if (self->twin)
        twin_watch(self);
    if (self->copy || self->stranger.own)
        return;
    copies_watch(self);
    seats_watch(self);
    if (self->heals && healed(self, raft->raft->core)) {
        self->lost = self->heals = false;
        /* No write is at stake any more, so its next core need not wait forever (process.c). */
        raft->raft->options.doubt_ms = schedule_doubt_ms(self->world->schedule);
    }
    bool told = operator_founding(self->world) && raft->raft->phase == RAFT_JOINING;
    if (told || raft->raft->phase == RAFT_FORMATTING || raft->raft->phase == RAFT_RUNNING)
        self->node = raft->raft->node;
    const raft_t *core = raft->raft->core;
    if (core && raft_role(core) == RAFT_LEADER && raft_term(core) != self->led_term) {
        self->led_term = raft_term(core);
        self->world->counts.elections++;
    }
    if (core && raft_role(core) == RAFT_LEADER && !config_member(raft_config(core), self->node)) {
        self->world->counts.leaders_left = 1;
        self->world->counts.leaders_left_one |= raft_config(core)->count == 1;
    }
    if (core && core->log.config_count)
        configs_learn(self, core->log.configs, core->log.config_count,
                      core->log.configs[0].index <= core->log.durable);
    else if (core && raft->raft->hint.count)
        configs_learn(self, &raft->raft->hint, 1, true);
}

/* Is it a member, as far as it knows? */
static bool is_member(const machine_t *self) {
    return self->config_count &&
           config_member(&self->configs[self->config_count - 1], self->node) != NULL;
}

/* Have a majority of the voters of `config` whole disks and states when `slot` has not? Learners that
 * are lost count as well: the leader may promote them before it knows. */
static bool config_survives(const world_t *self, const config_t *config, unsigned slot) {
    size_t voters = 0, whole = 0;
    for (size_t i = 0; i < config->count; i++) {
        bool has = false;
        for (unsigned j = 0; j < WORLD_SLOTS; j++) {
            const machine_t *machine = &self->machines[j];
            has = has || (j != slot && machine->node == config->members[i].id && !machine->lost &&
                          !machine->differs);
        }
        bool voter = config->members[i].role == MEMBER_VOTER;
        voters += voter || !has;
        whole += voter && has;
    }
    return voters == 0 || whole >= voters / 2 + 1;
}

static bool place_is_known(const world_t *self, const member_t *member) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (self->machines[slot].node == member->id)
            return strcmp(self->machines[slot].raft_addr, member->raft_addr) == 0;
    return true;
}

static bool places_are_known(const world_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->machines[slot];
        if (machine->removed) /* its membership stays out of date */
            continue;
        for (size_t i = 0; machine->inhabited && i < machine->config_count; i++)
            for (size_t j = 0; j < machine->configs[i].count; j++)
                if (!place_is_known(self, &machine->configs[i].members[j]))
                    return false;
    }
    return true;
}

bool operator_may_move(const machine_t *self) {
    return !operator_busy(self->world) && places_are_known(self->world) && !self->lost &&
           !self->differs && is_member(self);
}

bool operator_founding(const world_t *self) {
    return self->schedule->listed && !self->counts.elections;
}

/* A minority, in all, may lose its disks before there is a leader: what others were told of them may
 * still become a membership. */
static bool founding_survives(const world_t *self, unsigned slot) {
    size_t lost = 1;
    for (unsigned i = 0; i < self->schedule->nodes; i++)
        lost += i != slot && (self->machines[i].disks || self->machines[i].lost);
    return lost <= (self->schedule->nodes - 1) / 2;
}

bool operator_may_lose(const world_t *self, unsigned slot) {
    bool anyone = false; /* who has the cluster, or can found it */
    bool founding = operator_founding(self);
    if (operator_busy(self) || !places_are_known(self) ||
        (founding && !founding_survives(self, slot)))
        return false;
    for (unsigned i = 0; i < WORLD_SLOTS; i++) {
        const machine_t *machine = &self->machines[i];
        if (!machine->inhabited || machine->removed)
            continue;
        anyone = anyone || (i != slot && (founding ? machine->node != 0 : is_member(machine)));
        for (size_t j = 0; j < machine->config_count; j++)
            if (!config_survives(self, &machine->configs[j], slot))
                return false;
    }
    return anyone;
}

bool operator_may_remove(const machine_t *self, bool lingers) {
    if (lingers && !is_member(self))
        return false; /* it would be taken for removed, and then join */
    /* A wrong state is repaired only if a majority of the remaining members has the right one. */
    bool needs_majority = !lingers || self->world->counts.faults[FAULT_DIFFER];
    return operator_may_lose(self->world, needs_majority ? self->slot : WORLD_SLOTS);
}

/* ---- damaged disks ---- */

static void replace(void *hint, uint64_t number) {
    machine_t *self = hint;
    if (number == self->downs && self->inhabited)
        machine_replace(self, 0);
}

void operator_refused(machine_t *self, bool starting) {
    world_t *world = self->world;
    if (self->differs && !starting)
        return; /* it has found out, and comes back by itself */
    world->counts.refusals++;
    if (!self->lost) {
        world_fail(world, "disk refused", "n%u refuses a disk that nobody damaged", self->slot);
        return;
    }
    if (!starting || ++self->refusals >= REFUSED_PATIENCE)
        world_event(world, world_soon(world, 10000, 400000), replace, self, self->downs);
}

/* ---- changes of membership ---- */

static void task_step(void *hint, uint64_t number);

static void task_plan(task_t *self, uint64_t at_us) {
    world_event(self->world, at_us, task_step, self, ++self->number);
}

static void task_end(task_t *self) {
    world_disconnect(self->world, self->connection);
    uint64_t number = self->number;
    *self = (task_t){.world = self->world, .number = number + 1};
}

/* Is it no member any more, as the leader knows? */
static bool member_gone(const world_t *self, uint64_t id) {
    unsigned leader = operator_leader(self);
    return leader < WORLD_SLOTS && !config_member(raft_config(world_raft(self, leader)->core), id);
}

/* The machine of the member that a task concerns; NULL: it has none. */
static machine_t *task_machine(const task_t *self) {
    machine_t *machine = self->slot < WORLD_SLOTS ? &self->world->machines[self->slot] : NULL;
    return machine && machine->node == self->id ? machine : NULL;
}

/* Whether a crash could take one of the other nodes back to a membership with this one. */
static bool is_still_listed(const machine_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *other = &self->world->machines[slot];
        for (size_t i = 0; !other->removed && i < other->config_count; i++)
            if (config_member(&other->configs[i], self->node))
                return true;
    }
    return false;
}

/* A removed node goes on running, and users go on asking it. */
static void linger_step(void *hint, uint64_t until_us) {
    machine_t *self = hint;
    world_t *world = self->world;
    if (!self->removed)
        return;
    if ((world->healed || world->now_us >= until_us) && !is_still_listed(self))
        machine_leave(self);
    else
        world_event(world, world->now_us + LINGER_STEP_US, linger_step, self, until_us);
}

/* The member is out: its node has nothing to do any more. */
static void removed(task_t *self) {
    world_t *world = self->world;
    machine_t *machine = task_machine(self);
    world->counts.removals++;
    if (world->schedule->voters) /* it asks to return */
        return;
    if (machine && machine->linger_us) {
        machine->removed = true;
        linger_step(machine, world->now_us + machine->linger_us);
    } else if (machine) {
        machine_leave(machine);
    }
}

/* A second request is refused as soon as the leader has appended the removal. The cluster may need
 * a lingering node until that is committed. */
static bool removal_is_open(const task_t *self) {
    const machine_t *machine = task_machine(self);
    const raft_t *core = world_raft(self->world, operator_leader(self->world))->core;
    return machine && machine->linger_us && config_member(raft_config_committed(core), self->id);
}

static void task_received(void *hint, uint64_t connection, slice_t payload) {
    task_t *self = hint;
    answer_t answer;
    if (connection != self->connection || !answer_read(payload, &answer) ||
        answer.msgid != self->msgid)
        return;
    if (self->kind == TASK_REMOVE)
        world_trace(self->world, "the operator's removal of n%u: %s", self->slot,
                    answer.ok ? "done" : answer.code);
    if (self->kind == TASK_REMOVE && task_machine(self) && strcmp(answer.code, "TIMEOUT") == 0)
        task_machine(self)->doomed = self->id;
    bool refused = strcmp(answer.code, "INVALID_ARGUMENT") == 0;
    bool gone = refused && member_gone(self->world, self->id);
    if (self->kind == TASK_UPGRADE) /* a node may still be of the release before */
        refused = false;
    if (self->kind == TASK_REMOVE && operator_leader(self->world) == WORLD_SLOTS)
        refused = false; /* perhaps as it is gone: to be asked again, of somebody who knows */
    if (self->kind == TASK_REMOVE && gone && removal_is_open(self))
        refused = gone = false;
    if (self->kind == TASK_REMOVE && (answer.ok || gone))
        removed(self);
    if (self->kind == TASK_TRANSFER && answer.ok)
        self->world->counts.transfers++;
    if (self->kind == TASK_UPGRADE && answer.ok)
        self->world->counts.upgrades++;
    if (answer.ok || refused || self->kind == TASK_TRANSFER) {
        task_end(self);
        return;
    }
    world_disconnect(self->world, self->connection);
    self->connection = 0;
    task_plan(self, self->world->now_us + TASK_PAUSE_US);
}

static void task_broken(void *hint, uint64_t connection) {
    task_t *self = hint;
    if (connection != self->connection)
        return;
    self->connection = 0;
    task_plan(self, self->world->now_us + TASK_PAUSE_US);
}

/* Does a node of the release before wait to be let in? It could never read what the next level
 * brings, and the leader asks its members only. Nor does any such node know reservations. */
static bool old_node_obstructs(const task_t *self) {
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++) {
        const machine_t *machine = &self->world->machines[slot];
        if (machine_is_old(machine) &&
            (self->kind == TASK_RESERVE || (self->kind == TASK_UPGRADE && !is_member(machine))))
            return true;
    }
    return false;
}

static void task_ask(task_t *self) {
    static const char *const methods[] = {[TASK_REMOVE] = "member_remove",
                                          [TASK_PROMOTE] = "member_promote",
                                          [TASK_TRANSFER] = "leader_transfer",
                                          [TASK_UPGRADE] = "upgrade_finish",
                                          [TASK_RESERVE] = "member_reserve"};
    world_t *world = self->world;
    if (old_node_obstructs(self)) {
        task_plan(self, world->now_us + TASK_PAUSE_US);
        return;
    }
    listener_t listener = {self, task_received, task_broken, NULL};
    self->connection = world_connect(world, self->next++ % WORLD_SLOTS, &listener);
    if (!self->connection) {
        task_plan(self, world->now_us + 1000);
        return;
    }
    buffer_t request = {0};
    pack_array(&request, 4);
    pack_uint(&request, 0);
    pack_uint(&request, ++self->msgid);
    pack_str(&request, methods[self->kind]);
    pack_array(&request, self->id || self->kind == TASK_RESERVE ? 1 : 0);
    if (self->kind == TASK_RESERVE)
        pack_str(&request, world->machines[self->slot].addr);
    if (self->id)
        pack_uint(&request, self->id);
    world_send(world, self->connection, (slice_t){request.data, request.size});
    buffer_free(&request);
    task_plan(self, world->now_us + TASK_ANSWER_US);
}

static void task_step(void *hint, uint64_t number) {
    task_t *self = hint;
    if (number != self->number || self->kind == TASK_NONE)
        return;
    if (self->connection)
        world_disconnect(self->world, self->connection);
    self->connection = 0;
    bool late = self->kind == TASK_RESERVE && self->world->machines[self->slot].node;
    if (late || self->world->now_us >= self->until_us)
        task_end(self);
    else
        task_ask(self);
}

void operator_task(world_t *self, task_kind_t kind, uint64_t id, unsigned slot, uint64_t after_us) {
    for (size_t i = 0; i < WORLD_TASKS; i++) {
        task_t *task = &self->tasks[i];
        if (task->kind != TASK_NONE)
            continue;
        uint64_t number = task->number;
        *task = (task_t){.world = self, .kind = kind, .id = id, .slot = slot, .number = number};
        task->next = (unsigned) stream_range(&self->random, 0, WORLD_SLOTS);
        task->until_us = self->now_us + TASK_GIVE_UP_US + 2000u * schedule_doubt_ms(self->schedule);
        task_plan(task, self->now_us + after_us);
        return;
    }
}

bool operator_busy(const world_t *self) {
    for (size_t i = 0; i < WORLD_TASKS; i++)
        if (self->tasks[i].kind == TASK_REMOVE || self->tasks[i].kind == TASK_TRANSFER)
            return true;
    return false;
}
