/* discovery.c: see discovery.h. */
#include "cli/libdrax/endpoints/discovery.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cli/libdrax/endpoints/failover.h"
#include "cli/libdrax/endpoints/identity.h"

/* Tunnels, data directories and embedded nodes have no addresses that the cluster knows. */
static bool learns(const drax_t *self) {
    return self->discovery.enabled && !self->closing && !strstr(self->target.addresses, "://");
}

bool discovery_in_use(const drax_t *self) {
    return self->connections[self->current].origin == ORIGIN_LEARNED;
}

/* ---- the list of connections ---- */

static connection_t *connection_find(drax_t *self, const char *address) {
    for (size_t i = 0; i < self->connection_count; i++)
        if (self->connections[i].origin != ORIGIN_NONE &&
            strcmp(self->connections[i].address, address) == 0)
            return &self->connections[i];
    return NULL;
}

/* If there is no room, a later update adds it. */
static void connection_add(drax_t *self, const char *address, origin_t origin) {
    assert(origin != ORIGIN_NONE && self->connection_count <= CLIENT_CONNECTIONS);
    size_t at = self->connection_count;
    bool proved = false; /* once the cluster has shown its key, no node may be unencrypted */
    for (size_t i = self->connection_count; i-- > 0;) {
        const connection_t *other = &self->connections[i];
        proved = proved || other->handshake.proved;
        if (other->origin == ORIGIN_NONE && other->state == CONNECTION_IDLE)
            at = i;
    }
    if (at == CLIENT_CONNECTIONS)
        return;
    self->connection_count += at == self->connection_count;
    connection_t *connection = &self->connections[at];
    assert(strlen(address) < sizeof connection->address);
    connection_close(connection);
    *connection = (connection_t){.origin = origin,
                                 .ticket = &self->target.keys,
                                 .route = &self->route,
                                 .handshake.proved = proved,
                                 .serial = connection->serial};
    memcpy(connection->address, address, strlen(address) + 1);
}

/* Makes the connections of this origin those to `addresses`. A given address stays given. */
static void connections_update(drax_t *self, origin_t origin, const addresses_t *addresses) {
    for (size_t i = 0; i < self->connection_count; i++)
        if (self->connections[i].origin == origin &&
            !addresses_contain(addresses, self->connections[i].address))
            self->connections[i].origin = ORIGIN_NONE;
    for (size_t i = 0; i < addresses->count; i++) {
        connection_t *connection = connection_find(self, addresses->items[i]);
        if (!connection)
            connection_add(self, addresses->items[i], origin);
        else if (origin == ORIGIN_GIVEN)
            connection->origin = ORIGIN_GIVEN;
    }
}

void discovery_open(drax_t *self) {
    const char *setting = secure_getenv("DRAX_DISCOVERY");
    self->discovery.enabled = !setting || strcmp(setting, "off") != 0;
    connections_update(self, ORIGIN_GIVEN, &self->target.given);
}

void discovery_reload(drax_t *self) {
    target_reload(&self->target);
    connections_update(self, ORIGIN_GIVEN, &self->target.given);
}

void discovery_enable(drax_t *self, bool enabled) {
    static const addresses_t none;
    self->discovery.enabled = enabled;
    if (!enabled)
        connections_update(self, ORIGIN_LEARNED, &none);
}

/* ---- asking ---- */

/* A client that has never made a call does not connect just to learn. One that learns no addresses
 * still needs the members' ids, but asks for them only while it makes calls. */
uint64_t discovery_next_ms(const drax_t *self) {
    bool asks = learns(self) ? self->pending.first || self->identity.cluster != 0
                             : self->pending.first && identity_needed(self);
    if (!asks)
        return UINT64_MAX;
    return self->discovery.asked_ms +
           (self->pending.first ? CLIENT_DISCOVERY_BUSY_MS : CLIENT_DISCOVERY_IDLE_MS);
}

bool discovery_due(const drax_t *self, uint64_t now_ms) {
    return now_ms >= discovery_next_ms(self);
}

/* If the request cannot be sent, a checked connection times out and is opened again. */
void discovery_ask(drax_t *self, connection_t *connection, uint64_t now_ms) {
    if (!learns(self) && !identity_needed(self))
        return;
    buffer_t request = {0};
    call_head_pack(&request, CALL_MSGID_MEMBERS, "status", 0);
    if (!request.failed && connection_send(connection, (slice_t){request.data, request.size}) == 0)
        connection->asking = true;
    buffer_free(&request);
    if (connection == &self->connections[self->current])
        self->discovery.asked_ms = now_ms;
}

void discovery_turn(drax_t *self, uint64_t now_ms) {
    const connection_t *current = &self->connections[self->current];
    if (current->state != CONNECTION_READY)
        return;
    /* A node that was removed stays connected, so no new connection would read the file. */
    if (current->failed && now_ms >= self->discovery.reloaded_ms + CLIENT_DISCOVERY_BUSY_MS) {
        self->discovery.reloaded_ms = now_ms;
        discovery_reload(self);
    }
    if (!discovery_due(self, now_ms))
        return;
    for (size_t i = 0; i < self->connection_count; i++) {
        connection_t *connection = &self->connections[i];
        bool preferred = connection->origin == ORIGIN_GIVEN && discovery_in_use(self);
        if (connection->state == CONNECTION_READY && (connection == current || preferred))
            discovery_ask(self, connection, now_ms);
    }
}

/* ---- the response ---- */

/* A node that is behind, or was removed long ago, must not replace a newer list. */
static void members_take(drax_t *self, const drax_field_t *status) {
    uint64_t index = drax_field_uint(drax_field_find(status, "members_index"));
    const drax_field_t *members = drax_field_find(status, "members");
    if (index < self->discovery.members_index || drax_field_count(members) == 0)
        return;
    self->discovery.members_index = index;
    addresses_t addresses = {0};
    addresses_add_members(&addresses, members);
    if (learns(self) && addresses.count > 0)
        connections_update(self, ORIGIN_LEARNED, &addresses);
    identity_members_take(self, members);
}

void discovery_answered(drax_t *self, connection_t *connection, const drax_field_t *status,
                        bool first, uint64_t now_ms) {
    if (first)
        self->discovery.members_index = 0;
    if (connection->origin == ORIGIN_GIVEN && discovery_in_use(self))
        failover_probe(connection, now_ms);
    members_take(self, status);
}
