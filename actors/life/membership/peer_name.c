/* peer_name.c: see peer_name.h. */
#include "actors/life/membership/peer_name.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

static_assert(PEER_NAME_LED_MS < SETTINGS_REST_MS, "members must see a name before a bootstrap");

void name_addresses_read(name_addresses_t *out, const lookup_t *lookup) {
    *out = (name_addresses_t){0};
    out->count = lookup_count(lookup, &out->truncated);
    out->truncated = out->truncated || out->count > SETTINGS_PEERS_MAX;
    out->count = out->count > SETTINGS_PEERS_MAX ? SETTINGS_PEERS_MAX : out->count;
    for (size_t i = 0; i < out->count; i++) {
        char endpoint[ENDPOINT_BYTES];
        (void) lookup_take(lookup, i, endpoint);
        snprintf(out->addresses[i], LIMIT_ADDR_BYTES, "%.*s", (int) LIMIT_ADDR_BYTES - 1,
                 endpoint + strlen("tcp://"));
    }
}

void peer_name_init(peer_name_t *self, settings_t *settings) {
    *self = (peer_name_t){0};
    if (!settings_follows_name(settings))
        return;
    memcpy(self->followed, settings->peers[0], sizeof self->followed);
    settings->peer_count = 0;
}

uint64_t peer_name_due_ms(const peer_name_t *self, const raft_actor_t *raft) {
    if (!self->followed[0])
        return UINT64_MAX;
    uint64_t pause_ms = raft_actor_seeks(raft) ? PEER_NAME_LEADERLESS_MS : PEER_NAME_LED_MS;
    return self->updated_ms ? self->updated_ms + pause_ms : 0;
}

static void address_keep(name_addresses_t *next, const char address[static LIMIT_ADDR_BYTES]) {
    for (size_t i = 0; i < next->count; i++)
        if (strcmp(next->addresses[i], address) == 0)
            return;
    if (next->count == SETTINGS_PEERS_MAX)
        next->truncated = true;
    else
        memcpy(next->addresses[next->count++], address, LIMIT_ADDR_BYTES);
}

/* The founder may be bootstrapping with this node's consent. If it left the peers because one name
 * server lags behind another, this node could help to bootstrap a second cluster. */
static void unlisted_keep(const peer_name_t *self, name_addresses_t *next) {
    if (self->founder[0])
        address_keep(next, self->founder);
    for (size_t i = 0; self->callers && i < self->callers->count; i++)
        address_keep(next, self->callers->members[i].addr);
}

bool peer_name_update(peer_name_t *self, settings_t *settings, const name_addresses_t *found,
                      uint64_t now_ms) {
    name_addresses_t next = *found;
    self->updated_ms = now_ms;
    if (self->followed[0])
        unlisted_keep(self, &next);
    next.count = settings_peers_sort(next.addresses, next.count);
    if (!self->followed[0]) {
        self->shared = self->shared || (next.count > 1 && next.elsewhere && !settings->as_etcd);
        return false;
    }
    bool same = next.count == self->count && next.truncated == self->truncated;
    for (size_t i = 0; same && i < next.count; i++)
        same = strcmp(next.addresses[i], settings->peers[i]) == 0;
    if (same || !found->count)
        return false;
    memcpy(settings->peers, next.addresses, sizeof settings->peers);
    settings->peer_count = self->count = next.count;
    self->truncated = next.truncated;
    self->changed_ms = now_ms;
    return true;
}
