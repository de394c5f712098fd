/* discovery.c: see discovery.h. */
#include "cli/libdrax/endpoints/discovery.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/address.h"
#include "cli/libdrax/endpoints/failover.h"
#include "cli/libdrax/endpoints/identity.h"

/* Tunnels, data directories and embedded nodes have no addresses that the cluster knows. */
static bool learns(const drax_t *self) {
    return self->discovery.enabled && !self->closing && !strstr(self->target.addresses, "://");
}

static bool is_own_node(const drax_t *self, const connection_t *connection) {
    return connection->origin == ORIGIN_GIVEN && self->target.given.count == 1 &&
           (self->target.local || connection_is_inproc(connection));
}

bool discovery_prefers(const drax_t *self, const connection_t *connection) {
    if (!self->discovery.forwards)
        return connection->origin == ORIGIN_GIVEN;
    return connection->origin == ORIGIN_LEARNED &&
           strcmp(connection->address, self->discovery.member) == 0;
}

bool discovery_in_use(const drax_t *self) {
    const connection_t *current = &self->connections[self->current];
    return self->discovery.forwards ? !discovery_prefers(self, current)
                                    : current->origin == ORIGIN_LEARNED;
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
    const bool as_node = self->discovery.forwards && origin == ORIGIN_LEARNED;
    *connection = (connection_t){.origin = origin,
                                 .ticket = as_node ? &self->discovery.keys : &self->target.keys,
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

/* An embedded node has the secret in memory, so its program need not keep the right to read the
 * file. If the file cannot be read, the keys stay as they are. */
static void secret_reload(drax_t *self) {
    discovery_t *discovery = &self->discovery;
    credentials_t secret;
    char why[CLIENT_DETAIL_BYTES] = "";
    if (!discovery->forwards || !discovery->key_file[0])
        return;
    if ((self->node && self->node->secret(self->released_hint, &secret.keys)) ||
        credentials_load(&secret, discovery->key_file, why, sizeof why) == 0) {
        secret.keys.plain = discovery->keys.plain;
        discovery->keys = secret.keys;
    }
    explicit_bzero(&secret, sizeof secret);
    snprintf(discovery->trouble, sizeof discovery->trouble,
             "the node is a client instance, so calls need its cluster secret: %.180s", why);
}

bool discovery_lacks_secret(const drax_t *self) {
    const discovery_t *discovery = &self->discovery;
    return discovery->forwards && discovery->key_file[0] && !discovery->keys.server_count;
}

void discovery_reload(drax_t *self) {
    secret_reload(self);
    target_reload(&self->target);
    connections_update(self, ORIGIN_GIVEN, &self->target.given);
}

void discovery_enable(drax_t *self, bool enabled) {
    static const addresses_t none;
    self->discovery.enabled = enabled;
    if (!enabled && !self->discovery.forwards)
        connections_update(self, ORIGIN_LEARNED, &none);
}

/* ---- asking ---- */

/* A client that has never made a call does not connect just to learn. One that learns no addresses
 * still needs the members' ids, but asks for them only while it makes calls. */
uint64_t discovery_next_ms(const drax_t *self) {
    const bool follows = learns(self) || (self->discovery.forwards && !self->closing);
    bool asks = follows ? self->pending.first || self->identity.cluster != 0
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
static void status_ask(drax_t *self, connection_t *connection, uint64_t now_ms) {
    buffer_t request = {0};
    call_head_pack(&request, CALL_MSGID_MEMBERS, "status", 0);
    if (!request.failed && connection_send(connection, (slice_t){request.data, request.size}) == 0)
        connection->asking = true;
    buffer_free(&request);
    if (connection == &self->connections[self->current] && !self->discovery.forwards)
        self->discovery.asked_ms = now_ms;
}

void discovery_ask(drax_t *self, connection_t *connection, uint64_t now_ms) {
    if (learns(self) || identity_needed(self) || self->discovery.forwards)
        status_ask(self, connection, now_ms);
}

/* A removed node still knows the new members, and any node may have become a client instance. */
void discovery_refused(drax_t *self, connection_t *connection, uint64_t now_ms) {
    if (!connection->asking && (!connection->failed || is_own_node(self, connection)))
        status_ask(self, connection, now_ms);
}

/* While it forwards, a client leaves it to its node to ask the members. */
static bool is_asked_regularly(const drax_t *self, const connection_t *connection) {
    if (discovery_prefers(self, connection) && discovery_in_use(self))
        return true;
    return self->discovery.forwards ? connection->origin == ORIGIN_GIVEN
                                    : connection == &self->connections[self->current];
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
        if (connection->state == CONNECTION_READY && is_asked_regularly(self, connection))
            discovery_ask(self, connection, now_ms);
    }
    if (self->discovery.forwards)
        self->discovery.asked_ms = now_ms;
}

/* ---- forwarding ---- */

static void text_take(char *out, size_t out_size, const drax_field_t *map, const char *name) {
    size_t size;
    const char *text = drax_field_bytes(drax_field_find(map, name), &size);
    snprintf(out, out_size, "%.*s", text && size < out_size ? (int) size : 0, text ? text : "");
}

/* The voters stand in for the node's member, because they have the data and stop last. */
static void forwarding_update(drax_t *self, const drax_field_t *status,
                              const drax_field_t *client_of) {
    discovery_t *discovery = &self->discovery;
    char keys[sizeof "none"];
    discovery->forwards = true;
    /* The last member may have lost only its leader, and then still serves stale reads. */
    if (drax_field_bytes(drax_field_find(client_of, "member"), &(size_t){0}))
        text_take(discovery->member, sizeof discovery->member, client_of, "member");
    text_take(discovery->key_file, sizeof discovery->key_file, status, "key_file");
    text_take(keys, sizeof keys, status, "keys");
    discovery->keys.plain = strcmp(keys, "off") == 0;
    if (discovery_lacks_secret(self))
        secret_reload(self);
    addresses_t addresses = {};
    if (address_valid(discovery->member))
        addresses_add_list(&addresses, discovery->member);
    addresses_add_voters(&addresses, drax_field_find(client_of, "members"));
    connections_update(self, ORIGIN_LEARNED, &addresses);
}

static void forwarding_end(drax_t *self) {
    self->discovery.forwards = false;
    self->discovery.member[0] = '\0';
    connections_update(self, ORIGIN_LEARNED, &(addresses_t){});
}

/* A node that has no leader may only be starting, in another process of a shared store. */
const drax_field_t *discovery_status(drax_t *self, connection_t *connection,
                                     const drax_field_t *status) {
    const drax_field_t *client_of = drax_field_find(status, "client_of");
    if (client_of && connection->origin == ORIGIN_GIVEN)
        connection->failed = true;
    if (connection->origin == ORIGIN_GIVEN)
        self->discovery.referred = client_of;
    if (!is_own_node(self, connection))
        return client_of ? client_of : status;
    const bool routed = drax_field_bool(drax_field_find(client_of, "routed"));
    if (client_of && (!routed || self->route.find))
        forwarding_update(self, status, client_of);
    else if (self->discovery.forwards && drax_field_uint(drax_field_find(status, "leader")))
        forwarding_end(self);
    if (client_of)
        return client_of;
    return connection_is_inproc(connection) ? nullptr : status;
}

/* Behind the same name or proxy, the next connection may reach a member. A client that learns the
 * members first awaits the refusal of its call, whose outcome would otherwise be unknown. */
bool discovery_moves_on(drax_t *self, connection_t *connection) {
    for (const call_t *call = self->pending.first; call; call = call->next)
        if (call->given_only || (call->on == connection && learns(self)))
            return false;
    if (is_own_node(self, connection))
        return false;
    connection->referrals++;
    return true;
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
    if (discovery_prefers(self, connection) && discovery_in_use(self))
        failover_probe(connection, now_ms);
    members_take(self, status);
}
