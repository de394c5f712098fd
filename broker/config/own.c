/* own.c: relates this machine to the other nodes: which entry of --peer it is, and whether they can
 * reach it.
 *
 * All nodes get the same --peer list, which does not say which entry is their own. Every machine
 * has the loopback addresses, so those do not identify this one.
 */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "broker/address.h"
#include "broker/config/internal.h"
#include "broker/location.h"

static_assert(SETTINGS_PEERS_MAX <= LOCATIONS_MAX, "all peers are located at once");

own_t own_find(const settings_t *settings, unsigned port) {
    own_t own = {0};
    const char *peers[SETTINGS_PEERS_MAX];
    location_t locations[SETTINGS_PEERS_MAX];
    size_t asked = 0, count = 0, others = 0, unknown = 0;
    for (size_t i = 0; i < settings->peer_count; i++)
        if (!port || address_port(settings->peers[i]) == port)
            peers[asked++] = settings->peers[i];
    if (!asked || !locations_find(locations, peers, asked, LOCATION_START_MS))
        return own;
    for (size_t i = 0; i < asked; i++) {
        location_kind_t kind = locations[i].kind;
        unknown += kind == LOCATION_UNKNOWN;
        others += kind == LOCATION_ELSEWHERE;
        if (kind != LOCATION_HERE && kind != LOCATION_OWN_NAME)
            continue;
        own.peer = peers[i];
        own.loopback = kind == LOCATION_OWN_NAME;
        count++;
    }
    if (count != 1)
        own.peer = NULL;
    for (size_t i = 0; others + unknown == asked && i < asked && !own.source[0]; i++)
        (void) location_source(&locations[i], address_port(settings->addr), own.source);
    /* If every peer seems to be elsewhere, this machine's network may not be up yet. A list of one
     * is for joining, so there it is enough that the peer can be reached. */
    bool awaited = others == asked && (settings->peer_count > 1 || !own.source[0]);
    own.unknown = (unknown || awaited) && count == 0;
    return own;
}

/* A loopback address with another port than the node's own is taken for the entrance of a tunnel.
 * So is any other advertised address, if the node listens on a loopback address. */
bool settings_loopback_only(const settings_t *self) {
    const char *advertised = self->raft_advertise;
    if (location_loopback(advertised))
        return address_port(advertised) == address_port(self->raft_addr);
    location_t location;
    return strcmp(advertised, self->raft_addr) == 0 && !address_numeric(advertised) &&
           locations_find(&location, &advertised, 1, LOCATION_LOOKUP_MS) &&
           location.kind == LOCATION_OWN_NAME;
}

static void advice_write(const settings_t *self, const char *other, const location_t *location,
                         char out[SETTINGS_ADVICE_BYTES]) {
    bool listens =
        !address_wildcard(self->raft_addr) &&
        (location_loopback(self->raft_addr) || strcmp(self->raft_addr, self->raft_advertise) == 0);
    const char *client = listens ? self->addr : self->advertise;
    const char *raft = listens ? self->raft_addr : self->raft_advertise;
    bool derived = address_same_host(client, raft);
    char flag[32], source[LIMIT_ADDR_BYTES] = "";
    snprintf(flag, sizeof flag, "--%s%s", derived ? "" : "raft-", listens ? "addr" : "advertise");
    (void) location_source(location, address_port(derived ? client : raft), source);
    snprintf(out, SETTINGS_ADVICE_BYTES,
             "%s %s, and cannot reach this node at %s, which %s a loopback address. Set %s to an "
             "address that other machines can reach%s%s%s",
             other,
             location->kind == LOCATION_UNKNOWN ? "may be on another machine (its name is unknown)"
                                                : "is on another machine",
             self->raft_advertise, location_loopback(self->raft_advertise) ? "is" : "resolves to",
             flag, source[0] ? ", for example " : "", source,
             self->tunnel ? ", unless this node joins through a tunnel"
                          : ". For a new node behind a tunnel, set --raft-advertise");
}

reach_t settings_reach(const settings_t *self, const char *const *others, size_t count,
                       char advice[SETTINGS_ADVICE_BYTES]) {
    location_t locations[LOCATIONS_MAX];
    reach_t reach = REACH_POSSIBLE;
    if (!count || !locations_find(locations, others, count, LOCATION_LOOKUP_MS))
        return reach;
    for (size_t i = 0; i < count && reach != REACH_IMPOSSIBLE; i++) {
        if (locations[i].kind != LOCATION_ELSEWHERE && locations[i].kind != LOCATION_UNKNOWN)
            continue;
        reach = locations[i].kind == LOCATION_UNKNOWN ? REACH_UNKNOWN : REACH_IMPOSSIBLE;
        advice_write(self, others[i], &locations[i], advice);
    }
    return reach;
}

reach_t settings_peers_reach(const settings_t *self, char advice[SETTINGS_ADVICE_BYTES]) {
    const char *peers[SETTINGS_PEERS_MAX];
    for (size_t i = 0; i < self->peer_count; i++)
        peers[i] = self->peers[i];
    return settings_reach(self, peers, self->peer_count, advice);
}
