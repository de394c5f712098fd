/* joining.c: simulates actors/life/membership/join.c: how a node contacts the others if it has no
 * cluster, or cannot find it.
 *
 * A node's --peer names all slots but its own. If the cluster is bootstrapped from a list, every
 * node has that list instead. The operator changes --peer only after members were removed, or after
 * the list has bootstrapped a second cluster. A stranger that bootstraps a cluster (strangers.c)
 * has no --peer, or one that names only itself, and contacts the members that called it.
 *
 * In most fleets, --peer is one name (name.c). A fleet with a list gets all slots but its own after
 * the first election. A node without `voters` stands for one that tries the name's addresses in
 * turn, so it has all slots too.
 *
 * In half of the runs, most nodes have names, as in the place of etcd. An answer that gives a node
 * a reserved id is often lost, and the leader may change before the node asks again.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/rpc/members.h"
#include "tests/sim/world/world_internal.h"

#define JOINING_ANSWER_US 2000000u
#define JOINING_PAUSE_US 200000u
#define JOINING_REFUSED_US 50000u
#define JOINING_HURRIED_US 10000U
#define JOINING_NAME "app:2380"

static void raft_wake(machine_t *machine) {
    process_t *raft = &machine->processes[ACTOR_RAFT];
    raft->deadline_us = machine->world->now_us;
    process_plan(raft);
}

static void line_end(join_line_t *self, uint64_t after_us) {
    world_t *world = self->machine->world;
    world_disconnect(world, self->connection);
    self->connection = 0;
    self->asked = false;
    self->deadline_us = world->now_us + after_us;
}

static bool wants(const machine_t *self) {
    const process_t *raft = &self->processes[ACTOR_RAFT];
    uint64_t id;
    return raft->alive && raft_actor_wants_join(raft->raft, &id);
}

static uint64_t clock_ms(const machine_t *self) {
    return machine_clock_ms(self, self->world->now_us);
}

static bool line_wanted(const join_line_t *self) {
    const machine_t *machine = self->machine;
    return wants(machine) ||
           (machine->processes[ACTOR_RAFT].alive &&
            rediscovery_wants(&machine->joining.rediscovery, self->peer, clock_ms(machine)));
}

/* The id that this answer gives to a joining node in the place of its own, or 0. */
static uint64_t reserved_id(const machine_t *self, slice_t payload) {
    answer_t answer;
    rpc_response_t response;
    rpc_node_t node;
    if (!answer_read(payload, &answer) || rpc_node_read(&node, &response, payload, answer.msgid))
        return 0;
    return node.added == self->processes[ACTOR_RAFT].raft->node ? 0 : node.added;
}

static bool is_from_a_member(slice_t payload) {
    answer_t answer;
    rpc_response_t response;
    rpc_node_t node;
    return answer_read(payload, &answer) &&
           rpc_node_read(&node, &response, payload, answer.msgid) == 0 && node.cluster &&
           node.members.count;
}

static bool reserved_answer_lose(join_line_t *self) {
    world_t *world = self->machine->world;
    if (world->healed || stream_chance(&world->random, 500))
        return false;
    world_trace(world, "n%u loses the answer with its reserved id", self->machine->slot);
    world->counts.reserved_answers_lost++;
    if (stream_chance(&world->random, 500))
        operator_task(world, TASK_TRANSFER, 0, WORLD_SLOTS, 0);
    line_end(self, JOINING_PAUSE_US);
    formation_miss(self->machine->joining.formation, self->peer);
    raft_wake(self->machine);
    return true;
}

/* A node joins only with an empty disk, so with the same id it could vote a second time. */
static void reserved_id_check(machine_t *self, uint64_t id) {
    world_t *world = self->world;
    for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
        if (world->machines[slot].joining.reserved_id == id)
            world_fail(world, "id used once", "n%u gets an id that n%u had", self->slot, slot);
    self->joining.reserved_id = id;
    world->counts.reserved_joins++;
}

static bool answer_hear(join_line_t *self, slice_t payload) {
    machine_t *machine = self->machine;
    joining_t *joining = &machine->joining;
    if (!joining->formation)
        return rediscovery_hear(&joining->rediscovery, self->peer, payload, clock_ms(machine));
    if (!wants(machine))
        return false;
    uint64_t reserved = reserved_id(machine, payload);
    if ((reserved && reserved_answer_lose(self)) ||
        !formation_hear(joining->formation, self->peer, payload))
        return false;
    joining->met = joining->met || (machine->voters && is_from_a_member(payload));
    if (reserved)
        reserved_id_check(machine, reserved);
    machine->world->counts.joins += !wants(machine);
    return true;
}

static void line_received(void *hint, uint64_t connection, slice_t payload) {
    join_line_t *self = hint;
    machine_t *machine = self->machine;
    if (connection != self->connection || !self->asked || !machine->processes[ACTOR_RAFT].alive ||
        !answer_hear(self, payload))
        return;
    const formation_t *formation = machine->joining.formation;
    const bool hurries = machine->voters && formation && formation_hurries(formation, self->peer);
    self->asked = false;
    self->deadline_us = machine->world->now_us + (hurries ? JOINING_HURRIED_US : JOINING_PAUSE_US);
    raft_wake(machine);
}

static void line_miss(join_line_t *self) {
    if (wants(self->machine))
        formation_miss(self->machine->joining.formation, self->peer);
}

static void line_broken(void *hint, uint64_t connection) {
    join_line_t *self = hint;
    if (connection != self->connection)
        return;
    line_end(self, JOINING_PAUSE_US);
    line_miss(self);
    raft_wake(self->machine);
}

/* Outside fleets, these requests pass a partition. */
static bool line_is_cut(const join_line_t *self) {
    const world_t *world = self->machine->world;
    const unsigned from = self->machine->slot;
    return world->schedule->voters && self->slot != from && self->slot < WORLD_SLOTS &&
           (world->links[from][self->slot].cut || world->links[self->slot][from].cut);
}

static void line_ask(join_line_t *self) {
    machine_t *machine = self->machine;
    world_t *world = machine->world;
    listener_t listener = {self, line_received, line_broken, NULL};
    if (machine->joining.name.followed[0])
        self->slot = name_slot(world, machine->joining.settings.peers[self->peer]);
    if (!self->connection && self->slot < WORLD_SLOTS)
        self->connection = connection_open(&world->machines[self->slot], &listener);
    if (!self->connection) {
        line_miss(self);
        self->deadline_us = world->now_us + JOINING_REFUSED_US;
        return;
    }
    buffer_t request = {0};
    joining_t *joining = &machine->joining;
    bool made = joining->formation ? formation_ask(joining->formation, self->peer, &request)
                                   : rediscovery_ask(&joining->rediscovery, self->peer, &request,
                                                     clock_ms(machine));
    if (!made)
        abort();
    if (!line_is_cut(self))
        world_send(world, self->connection, (slice_t){request.data, request.size});
    buffer_free(&request);
    self->asked = true;
    self->deadline_us = world->now_us + JOINING_ANSWER_US;
}

static void line_step(join_line_t *self) {
    uint64_t now_us = self->machine->world->now_us;
    if (now_us < self->deadline_us)
        return;
    bool missed = self->asked, wanted = line_wanted(self);
    if (missed || !wanted)
        line_end(self, JOINING_PAUSE_US);
    if (missed)
        line_miss(self);
    if (wanted)
        line_ask(self);
}

static void peer_add(machine_t *self, unsigned slot) {
    settings_t *settings = &self->joining.settings;
    size_t peer = settings->peer_count++;
    (void) snprintf(settings->peers[peer], sizeof settings->peers[peer], "n%u:2380", slot);
    self->joining.lines[peer] = (join_line_t){.machine = self, .peer = peer, .slot = slot};
}

static void callers_take(machine_t *self, const config_t *callers) {
    for (size_t i = 0; i < callers->count; i++)
        for (unsigned slot = 0; slot < WORLD_SLOTS; slot++)
            if (strcmp(self->world->machines[slot].addr, callers->members[i].addr) == 0)
                peer_add(self, slot);
}

/* The name changes when the node moves, and the scheme when it loses its power. */
static void name_give(const machine_t *self, raft_actor_options_t *options) {
    if (self->world->schedule->seed % 4 < 2 || machine_is_old(self))
        return;
    options->name = self->addr;
    options->scheme = (peer_scheme_t) ((self->slot + self->power_losses) % (PEER_SCHEME_HTTPS + 1));
}

static void name_begin(machine_t *machine) {
    joining_t *self = &machine->joining;
    if (machine->voters && machine->world->schedule->named) {
        self->settings.peer_count = 1;
        (void) snprintf(self->settings.peers[0], sizeof self->settings.peers[0], JOINING_NAME);
    }
    self->met = false;
    peer_name_init(&self->name, &self->settings);
}

static void name_follow(process_t *raft) {
    machine_t *machine = raft->machine;
    joining_t *self = &machine->joining;
    const size_t before = self->settings.peer_count;
    if (clock_ms(machine) < peer_name_due_ms(&self->name, raft->raft))
        return;
    name_addresses_t found = {0};
    found.count = name_resolve(machine, found.addresses);
    if (!peer_name_update(&self->name, &self->settings, &found, clock_ms(machine)))
        return;
    for (size_t i = 0; i < before; i++)
        line_end(&self->lines[i], 0);
    self->seen = 0;
    for (size_t i = 0; i < self->settings.peer_count; i++) {
        const unsigned slot = name_slot(machine->world, self->settings.peers[i]);
        self->lines[i] = (join_line_t){.machine = machine, .peer = i, .slot = slot};
        self->seen |= 1U << slot;
    }
    world_trace(machine->world, "n%u finds %zu addresses under the name, of the slots %#x",
                machine->slot, self->settings.peer_count, self->seen);
    rediscovery_restart(&self->rediscovery);
    if (self->formation)
        formation_restart(self->formation);
}

void joining_step(process_t *raft) {
    machine_t *machine = raft->machine;
    joining_t *self = &machine->joining;
    if (self->life != raft->life)
        name_begin(machine);
    self->life = raft->life;
    name_follow(raft);
    name_give(machine, &raft->raft->options);
    if (self->formation && !wants(machine))
        joining_forget(machine);
    const config_t *callers = raft_actor_callers(raft->raft);
    if (!self->settings.peer_count) {
        callers_take(machine, callers);
    } else if (callers->count && !self->formation) { /* as in join.c, they replace --peer */
        joining_forget(machine);
        self->settings.peer_count = 0;
        callers_take(machine, callers);
    }
    if (wants(machine) && !self->formation &&
        formation_new(&self->formation, raft->raft, &self->settings, &self->name, &raft->log) != 0)
        abort();
    self->rediscovery.raft = raft->raft;
    self->rediscovery.settings = &self->settings;
    self->rediscovery.log = &raft->log;
    for (size_t i = 0; i < self->settings.peer_count; i++)
        line_step(&self->lines[i]);
}

uint64_t joining_deadline_us(const machine_t *self) {
    const raft_actor_t *raft = self->processes[ACTOR_RAFT].raft;
    uint64_t at_us = machine_when_us(self, peer_name_due_ms(&self->joining.name, raft));
    for (size_t i = 0; i < self->joining.settings.peer_count; i++) {
        const join_line_t *line = &self->joining.lines[i];
        if ((line->asked || wants(self)) && line->deadline_us < at_us)
            at_us = line->deadline_us;
    }
    return at_us;
}

void joining_forget(machine_t *self) {
    joining_t *joining = &self->joining;
    for (size_t i = 0; i < joining->settings.peer_count; i++)
        line_end(&joining->lines[i], 0);
    formation_destroy(&joining->formation);
    joining->rediscovery = (rediscovery_t){0};
}

bool joining_has_peers(const machine_t *self) {
    return !self->founds || (self->stranger.own && self->world->schedule->listed);
}

/* In a fleet, a node that was removed too cannot pass a request on to the leader. */
static bool can_admit(const machine_t *peer) {
    const world_t *world = peer->world;
    const unsigned leader = operator_leader(world);
    if (!peer->inhabited || !world->schedule->voters || !peer->node || leader == WORLD_SLOTS)
        return peer->inhabited;
    return config_member(raft_config(world_raft(world, leader)->core), peer->node) != NULL;
}

bool joining_is_stranded(const machine_t *self) {
    const joining_t *joining = &self->joining;
    if (joining->name.followed[0])
        return false;
    for (size_t i = 0; i < joining->settings.peer_count; i++) {
        unsigned slot = joining->lines[i].slot;
        if (slot != self->slot && can_admit(&self->world->machines[slot]))
            return false;
    }
    const raft_actor_t *raft = self->processes[ACTOR_RAFT].raft;
    uint64_t id;
    if (self->voters && raft) /* a removed node asks only --peer to add it again */
        return wants(self) || raft_actor_returns(raft, &id);
    return self->world->counts.removals && !self->founds && wants(self);
}

void joining_prepare(machine_t *self) {
    joining_t *joining = &self->joining;
    bool listed = self->world->schedule->listed && !self->world->counts.removals &&
                  !self->world->counts.second_clusters;
    if (self->world->schedule->voters)
        listed = operator_founding(self->world);
    settings_t *settings = &joining->settings;
    settings->peer_count = 0;
    settings->voters = self->voters;
    settings->existing = self->existing;
    (void) snprintf(settings->advertise, sizeof settings->advertise, "%s", self->addr);
    (void) snprintf(settings->raft_advertise, sizeof settings->raft_advertise, "%s",
                    self->raft_addr);
    unsigned slots = listed ? self->world->schedule->nodes : WORLD_SLOTS;
    for (unsigned slot = 0; slot < slots && !(self->founds && self->stranger.own); slot++)
        if (listed || slot != self->slot)
            peer_add(self, slot);
    if (self->founds && joining_has_peers(self))
        peer_add(self, self->slot);
    settings_peers(settings, joining->peers);
    if (self->world->schedule->named && !self->founds)
        (void) snprintf(joining->peers, sizeof joining->peers, JOINING_NAME);
}
