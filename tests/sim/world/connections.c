/* connections.c: users' connections to gateways: in order both ways, with a delay, until the
 * gateway's process ends or one of the two closes.
 */
#include <stdlib.h>
#include <string.h>

#include "actors/life/direct.h"
#include "tests/sim/world/world_internal.h"

#define CONNECTION_MIN_US 30u
#define CONNECTION_MAX_US 400u

/* A payload on its way to a user. */
typedef struct delivery {
    world_t *world;
    uint64_t connection;
    size_t size;
    uint8_t bytes[];
} delivery_t;

static connection_t *connection_find(const world_t *self, uint64_t id) {
    return id && id <= self->connection_count ? &self->connections[id - 1] : NULL;
}

static uint64_t connection_id(const world_t *self, const connection_t *connection) {
    return (uint64_t) (connection - self->connections) + 1;
}

bool world_gateway_up(const world_t *self, unsigned slot) {
    return slot < WORLD_SLOTS && world_gateway(self, slot);
}

uint64_t world_connect(world_t *self, unsigned slot, const listener_t *listener) {
    return world_gateway_up(self, slot) ? connection_open(&self->machines[slot], listener) : 0;
}

uint64_t connection_open(machine_t *machine, const listener_t *listener) {
    world_t *self = machine->world;
    unsigned slot = machine->slot;
    if (!machine->processes[ACTOR_GATEWAY].alive)
        return 0;
    if (self->connection_count == self->connection_capacity) {
        self->connection_capacity = self->connection_capacity ? 2 * self->connection_capacity : 64;
        self->connections =
            realloc(self->connections, self->connection_capacity * sizeof *self->connections);
        if (!self->connections)
            abort();
    }
    connection_t *connection = &self->connections[self->connection_count++];
    *connection = (connection_t){.listener = *listener,
                                 .slot = slot,
                                 .life = world_process(self, slot, ACTOR_GATEWAY)->life,
                                 .open = true};
    return connection_id(self, connection);
}

void world_disconnect(world_t *self, uint64_t id) {
    connection_t *connection = connection_find(self, id);
    if (connection)
        connection->open = false;
}

/* ---- to the gateway ---- */

/* The routing id is the connection's number, as a ROUTER would have drawn one. */
static envelope_t *envelope_make(uint64_t id) {
    envelope_t *envelope = calloc(1, sizeof *envelope + 2 + sizeof id);
    if (!envelope)
        abort();
    envelope->size = 2 + sizeof id;
    envelope->id_size = sizeof id;
    envelope->bytes[0] = sizeof id;
    envelope->bytes[1] = 0;
    memcpy(envelope->bytes + 2, &id, sizeof id);
    return envelope;
}

slice_t connection_direct(void *hint, gateway_bypass_t allowed, slice_t request, buffer_t *out) {
    const process_t *gateway = hint;
    world_t *world = gateway->world;
    const process_t *storage = world_process(world, gateway->machine->slot, ACTOR_STORAGE);
    if (!storage->alive || world->now_us < storage->busy_us)
        return (slice_t){};
    const slice_t outcome = direct_answer(storage->storage, allowed, request,
                                          machine_clock_ms(storage->machine, world->now_us), out);
    world->counts.direct_gets += outcome.size != 0;
    return outcome;
}

/* Every second connection of an administrator is like that of an embedded node's host. Its gets are
 * answered between storage's turns if they can be, and are judged like all others. */
static bool direct_try(world_t *self, const connection_t *connection, slice_t payload) {
    const uint64_t id = connection_id(self, connection);
    const sender_t *sender = connection->listener.sender;
    process_t *gateway = world_process(self, connection->slot, ACTOR_GATEWAY);
    if (id % 2 || (self->schedule->keyed && sender && sender->kind == SENDER_USER))
        return false;
    if (!gateway->alive || gateway->life != connection->life)
        return false;
    buffer_t response = {0};
    const slice_t outcome =
        connection_direct(gateway, gateway_actor_bypass(gateway->gateway), payload, &response);
    if (outcome.size) {
        envelope_t *envelope = envelope_make(id);
        envelope->method = METHOD_GET;
        (void) connection_respond(gateway, envelope, (slice_t){response.data, response.size}, NULL);
        free(envelope);
    }
    buffer_free(&response);
    return outcome.size != 0;
}

void world_send(world_t *self, uint64_t id, slice_t payload) {
    connection_t *connection = connection_find(self, id);
    if (!connection || !connection->open || direct_try(self, connection, payload))
        return;
    letter_t *letter = letter_new(LETTER_CLIENT, NULL);
    letter->life = connection->life;
    letter->connection = id;
    letter->payload = payload_copy(payload.data, payload.size);
    uint64_t at_us = world_soon(self, CONNECTION_MIN_US, CONNECTION_MAX_US);
    connection->to_us = at_us > connection->to_us ? at_us : connection->to_us;
    process_deliver(world_process(self, connection->slot, ACTOR_GATEWAY), letter,
                    connection->to_us);
}

void connection_ask(world_t *self, uint64_t id, uint32_t msgid, const char *method, const char *key,
                    const char *value) {
    buffer_t request = {0};
    pack_array(&request, 4);
    pack_uint(&request, 0);
    pack_uint(&request, msgid);
    pack_str(&request, method);
    pack_array(&request, value ? 2 : 1);
    pack_str(&request, key);
    if (value)
        pack_str(&request, value);
    world_send(self, id, (slice_t){request.data, request.size});
    buffer_free(&request);
}

void connection_receive(process_t *gateway, letter_t *letter, uint64_t now_ms) {
    envelope_t *envelope = envelope_make(letter->connection);
    const sender_t *sender = connection_find(gateway->world, letter->connection)->listener.sender;
    if (gateway->world->schedule->keyed)
        envelope->sender = sender ? *sender : (sender_t){.kind = SENDER_NODE};
    if (envelope->sender.name_size) /* only the etcd port identifies a user by name */
        envelope->connection = CONNECTION_ETCD;
    gateway_actor_request(gateway->gateway, &envelope, payload_slice(letter->payload), now_ms);
}

/* ---- to the user ---- */

static void delivery_happen(void *hint, uint64_t argument) {
    (void) argument;
    delivery_t *self = hint;
    world_t *world = self->world;
    const connection_t *connection = connection_find(world, self->connection);
    if (connection->open) {
        listener_t listener = connection->listener;
        world_mix(world, self->connection << 32 | self->size);
        listener.received(listener.hint, self->connection, (slice_t){self->bytes, self->size});
    }
    free(self);
}

int connection_respond(void *hint, const envelope_t *envelope, slice_t response,
                       payload_t *holder) {
    (void) holder;
    process_t *gateway = hint;
    world_t *world = gateway->world;
    uint64_t id;
    memcpy(&id, envelope->bytes + 2, sizeof id);
    connection_t *connection = connection_find(world, id);
    if (!connection || !connection->open || connection->life != gateway->life || !gateway->alive)
        return DRAX_ENOTFOUND;
    clients_response_check(gateway->machine, envelope->method, response);
    buffer_t other = {};
    if (clients_referral_hide(gateway->machine, envelope, response, &other))
        response = (slice_t){other.data, other.size};
    delivery_t *delivery = malloc(sizeof *delivery + response.size);
    if (!delivery)
        abort();
    *delivery = (delivery_t){world, id, response.size};
    memcpy(delivery->bytes, response.data, response.size);
    buffer_free(&other);
    uint64_t at_us = world_soon(world, CONNECTION_MIN_US, CONNECTION_MAX_US);
    at_us += stall_before_message_us(gateway);
    connection->from_us = at_us > connection->from_us ? at_us : connection->from_us;
    world_event_owning(world, connection->from_us, delivery_happen, free, delivery);
    return 0;
}

static void connection_broken(void *hint, uint64_t id) {
    world_t *self = hint;
    connection_t *connection = connection_find(self, id);
    if (!connection->open)
        return;
    connection->open = false;
    listener_t listener = connection->listener;
    listener.broken(listener.hint, id);
}

static void connections_end(machine_t *self, bool all) {
    world_t *world = self->world;
    uint64_t life = self->processes[ACTOR_GATEWAY].life;
    for (size_t i = 0; i < world->connection_count; i++) {
        const connection_t *connection = &world->connections[i];
        bool its = connection->open && connection->slot == self->slot && connection->life == life;
        if (its && (all || stream_chance(&world->random, 500)))
            world_event(world, world_soon(world, 100, 3000), connection_broken, world, i + 1);
    }
}

void connections_gateway_ended(machine_t *self) {
    connections_end(self, true);
}

void connections_break(machine_t *self) {
    connections_end(self, false);
}

void connections_clear(world_t *self) {
    free(self->connections);
    self->connections = NULL;
    self->connection_count = self->connection_capacity = 0;
}
