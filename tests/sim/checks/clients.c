/* clients.c: checks of the client instances of a large fleet.
 *
 *   "client cluster"  a running client instance never changes its cluster
 *   "empty copy"      a client instance serves no read of its own, and stops being one only when
 *                     it has had the data
 *   "liveness"        after the faults, each is ready, and its member serves (settle.c)
 *
 * endings.c checks that none of them bootstraps a second cluster, not even after a restart.
 */
#include <string.h>

#include "tests/sim/world/world_internal.h"

bool clients_include(const machine_t *machine) {
    const raft_actor_t *raft = machine->processes[ACTOR_RAFT].raft;
    return raft && raft_actor_is_client(raft) && !config_member(&raft->client.members, raft->node);
}

size_t clients_members_wanted(const world_t *self, size_t nodes) {
    const size_t most = self->schedule->members_max;
    return most && most < nodes ? most : nodes;
}

static void end_judge(machine_t *machine, const gateway_node_t *node) {
    const raft_actor_t *raft = machine->processes[ACTOR_RAFT].raft;
    /* If raft has restarted, the node begins again, and lacks_data protects its reads. */
    if (!raft || !raft->core || !node->raft.leader)
        return;
    machine->world->counts.clients_joined++;
    if (node->lacks_data)
        world_fail(machine->world, "empty copy",
                   "n%u is a client instance no longer, and has no data", machine->slot);
}

void clients_watch(machine_t *machine) {
    const process_t *gateway = &machine->processes[ACTOR_GATEWAY];
    const gateway_node_t *node = &gateway->gateway->node;
    const uint64_t before = machine->client_life == gateway->life ? machine->client_of : 0;
    machine->client_of = node->client.of.cluster;
    machine->client_life = gateway->life;
    if (machine->client_of == before)
        return;
    if (before && machine->client_of)
        world_fail(machine->world, "client cluster", "n%u changes its cluster", machine->slot);
    else if (before)
        end_judge(machine, node);
    machine->world->counts.clients_begun += !before;
    machine->world->counts.members_turned += !before && !node->lacks_data;
}

void clients_response_check(machine_t *machine, method_t method, slice_t response) {
    const gateway_node_t *node = &machine->processes[ACTOR_GATEWAY].gateway->node;
    answer_t answer;
    if (!gateway_is_client(node) || !method || method_kind(method) != METHOD_KIND_READ ||
        !answer_read(response, &answer))
        return;
    if (answer.ok || strcmp(answer.code, "KEY_NOT_FOUND") == 0)
        world_fail(machine->world, "empty copy", "the client instance n%u answers a %s",
                   machine->slot, method_name(method));
}

/* A client instance knows no users, so it names the members to anybody who has the server's public
 * key. That response must have nothing else. The users' history takes it for a refusal. */
bool clients_referral_hide(machine_t *machine, const envelope_t *envelope, slice_t response,
                           buffer_t *out) {
    answer_t answer;
    item_t map;
    if (!gateway_is_client(&machine->processes[ACTOR_GATEWAY].gateway->node) ||
        envelope->method != METHOD_STATUS || envelope->sender.kind != SENDER_USER ||
        !answer_read(response, &answer) || !answer.ok || unpack_item(&answer.result, &map) != 0 ||
        map.count != 2)
        return false;
    pack_array(out, 4);
    pack_uint(out, 1);
    pack_uint(out, answer.msgid);
    rpc_failure(out, RPC_UNAVAILABLE, "this node is a client instance");
    return true;
}

unsigned clients_member(const machine_t *machine) {
    const gateway_actor_t *gateway = machine->processes[ACTOR_GATEWAY].gateway;
    return gateway ? name_slot(machine->world, gateway->node.client.of.member) : WORLD_SLOTS;
}

const char *clients_missing(const machine_t *machine, unsigned leader) {
    const world_t *world = machine->world;
    const raft_actor_t *leading = world_raft(world, leader);
    const gateway_node_t *node = &world_gateway(world, machine->slot)->node;
    const unsigned member = clients_member(machine);
    if (config_member(raft_config(leading->core), world_raft(world, machine->slot)->node))
        return "the news that it is a member";
    if (node->client.of.cluster != leading->cluster || node->client.of.leader != leading->node)
        return "the leader";
    if (member == WORLD_SLOTS || !world->machines[member].inhabited ||
        !config_member(raft_config(leading->core), world->machines[member].node))
        return "a member";
    return "";
}
