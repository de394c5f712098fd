/* joining.c: runs a node's seeker (actors/raft/membership/seeker.h) on simulated connections and
 * lookups, in the place of join.c.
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

#include "broker/error.h"
#include "broker/rpc/members.h"
#include "tests/sim/world/world_internal.h"

#define JOINING_NAME "app:2380"

static void raft_wake(machine_t *machine) {
    process_t *raft = &machine->processes[ACTOR_RAFT];
    raft->deadline_us = machine->world->now_us;
    process_plan(raft);
}

static bool wants(const machine_t *self) {
    const process_t *raft = &self->processes[ACTOR_RAFT];
    uint64_t id;
    return raft->alive && raft_actor_wants_join(raft->raft, &id);
}

static uint64_t clock_ms(const machine_t *self) {
    return machine_clock_ms(self, self->world->now_us);
}

/* ---- lookups ---- */

/* The host name of a slot follows its machine to each new address. */
static void slot_name(unsigned slot, char out[LIMIT_ADDR_BYTES]) {
    (void) snprintf(out, LIMIT_ADDR_BYTES, "n%u:2380", slot);
}

/* The slot to which a host name or an address leads now, or WORLD_SLOTS. */
static unsigned peer_slot(const world_t *world, const char *peer) {
    return peer[0] == 'n' ? (unsigned) strtoul(peer + 1, nullptr, 10) : name_slot(world, peer);
}

static bool host_resolve(void *hint, size_t lookup, const char *name, name_addresses_t *out) {
    machine_t *self = hint;
    if (lookup == SEEKER_NAME_LOOKUP) {
        name_resolve(self, out);
        self->joining.listed = out->count ? 0 : self->joining.listed;
        for (size_t i = 0; i < out->count; i++)
            self->joining.listed |= 1U << name_slot(self->world, out->addresses[i]);
        self->joining.resolved = true;
    } else {
        const machine_t *peer = &self->world->machines[peer_slot(self->world, name)];
        name_addresses_add(out, peer->addr);
    }
    return true;
}

static void seen_update(machine_t *self) {
    joining_t *joining = &self->joining;
    uint32_t seen = joining->listed;
    for (size_t i = 0; seeker_peer(joining->seeker, i); i++)
        seen |= 1U << peer_slot(self->world, seeker_peer(joining->seeker, i));
    if (seen != joining->seen)
        world_trace(self->world, "n%u finds the slots %#x under the name", self->slot, seen);
    joining->seen = seen;
    joining->resolved = false;
}

/* ---- connections ---- */

static void line_close(void *hint, size_t peer) {
    machine_t *machine = hint;
    world_disconnect(machine->world, machine->joining.lines[peer].connection);
    machine->joining.lines[peer].connection = 0;
}

/* To the seeker, a connection that breaks is a failed handshake whose probe finds nobody. */
static void line_broken(void *hint, uint64_t connection) {
    join_line_t *self = hint;
    if (connection != self->connection)
        return;
    line_close(self->machine, self->peer);
    seeker_refused(self->machine->joining.seeker, self->peer, clock_ms(self->machine));
    raft_wake(self->machine);
}

static int line_probe(void *, size_t) {
    return DRAX_ENOTFOUND;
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
    line_broken(self, self->connection);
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

static void line_received(void *hint, uint64_t connection, slice_t payload) {
    join_line_t *self = hint;
    machine_t *machine = self->machine;
    joining_t *joining = &machine->joining;
    if (connection != self->connection)
        return;
    const bool joins = wants(machine);
    const uint64_t reserved = joins ? reserved_id(machine, payload) : 0;
    if ((reserved && reserved_answer_lose(self)) ||
        !seeker_hear(joining->seeker, self->peer, payload, clock_ms(machine)))
        return;
    joining->met = joining->met || (joins && machine->voters && is_from_a_member(payload));
    if (reserved)
        reserved_id_check(machine, reserved);
    machine->world->counts.joins += joins && !wants(machine);
    raft_wake(machine);
}

static bool line_open(void *hint, seeker_link_t *link, const char *address) {
    machine_t *machine = hint;
    join_line_t *self = &machine->joining.lines[link->peer];
    const listener_t listener = {self, line_received, line_broken, nullptr};
    *self = (join_line_t){machine, link->peer, name_slot(machine->world, address), 0};
    if (self->slot < WORLD_SLOTS)
        self->connection = connection_open(&machine->world->machines[self->slot], &listener);
    return self->connection != 0;
}

/* Outside fleets, these requests pass a partition. */
static bool line_is_cut(const join_line_t *self) {
    const world_t *world = self->machine->world;
    const unsigned from = self->machine->slot;
    return world->schedule->voters && self->slot != from &&
           (world->links[from][self->slot].cut || world->links[self->slot][from].cut);
}

static bool line_send(void *hint, size_t peer, slice_t request) {
    machine_t *machine = hint;
    const join_line_t *self = &machine->joining.lines[peer];
    if (!line_is_cut(self))
        world_send(machine->world, self->connection, request);
    return true;
}

/* ---- the seeker ---- */

/* The name changes when the node moves, and the scheme when it loses its power. */
static void name_give(const machine_t *self, raft_actor_options_t *options) {
    if (self->world->schedule->seed % 4 < 2 || machine_is_old(self))
        return;
    options->name = self->addr;
    options->scheme = (peer_scheme_t) ((self->slot + self->power_losses) % (PEER_SCHEME_HTTPS + 1));
}

static void joining_begin(process_t *raft) {
    joining_t *self = &raft->machine->joining;
    const seeker_io_t io = {.hint = raft->machine,
                            .resolve = host_resolve,
                            .open = line_open,
                            .send = line_send,
                            .probe = line_probe,
                            .close = line_close};
    self->met = self->client_disk == raft->machine->disks + 1;
    self->listed = 0;
    if (seeker_new(&self->seeker, raft->raft, &self->settings, &io) != 0)
        abort();
}

void joining_step(process_t *raft) {
    machine_t *machine = raft->machine;
    if (!machine->joining.seeker)
        joining_begin(raft);
    name_give(machine, &raft->raft->options);
    if (seeker_turn(machine->joining.seeker, clock_ms(machine)) != 0)
        abort();
    if (machine->voters && raft_actor_callers(raft->raft)->count)
        machine->joining.met = true;
    if (raft_actor_is_client(raft->raft) && wants(machine))
        machine->joining.client_disk = machine->disks + 1;
    if (machine->joining.resolved)
        seen_update(machine);
}

uint64_t joining_deadline_us(const machine_t *self) {
    if (!self->joining.seeker)
        return UINT64_MAX;
    return machine_when_us(self, seeker_deadline(self->joining.seeker, clock_ms(self)));
}

void joining_forget(machine_t *self) {
    seeker_destroy(&self->joining.seeker);
}

/* ---- the setting --peer ---- */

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
    if (!joining->seeker || settings_follows_name(&joining->settings) ||
        clients_member(self) < WORLD_SLOTS)
        return false;
    for (size_t i = 0; seeker_peer(joining->seeker, i); i++) {
        unsigned slot = peer_slot(self->world, seeker_peer(joining->seeker, i));
        if (slot != self->slot && slot < WORLD_SLOTS && can_admit(&self->world->machines[slot]))
            return false;
    }
    const raft_actor_t *raft = self->processes[ACTOR_RAFT].raft;
    if (self->voters && raft) /* a removed node asks only --peer to add it again */
        return wants(self) || raft_actor_returns(raft);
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
    settings->name_rest_ms = self->world->schedule->name_drops ? SETTINGS_REST_MS : 0;
    (void) snprintf(settings->advertise, sizeof settings->advertise, "%s", self->addr);
    (void) snprintf(settings->raft_advertise, sizeof settings->raft_advertise, "%s",
                    self->raft_addr);
    unsigned slots = listed ? self->world->schedule->nodes : WORLD_SLOTS;
    for (unsigned slot = 0; slot < slots && !(self->founds && self->stranger.own); slot++)
        if (listed || slot != self->slot)
            slot_name(slot, settings->peers[settings->peer_count++]);
    if (self->founds && joining_has_peers(self))
        slot_name(self->slot, settings->peers[settings->peer_count++]);
    settings_peers(settings, joining->peers);
    if (self->world->schedule->named && !self->founds)
        (void) snprintf(joining->peers, sizeof joining->peers, JOINING_NAME);
    if (self->voters && self->world->schedule->named) {
        settings->peer_count = 1;
        (void) snprintf(settings->peers[0], sizeof settings->peers[0], JOINING_NAME);
    }
}
