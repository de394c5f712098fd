/* fleet.c: the settings of a node with `voters`, and its own address if it follows a name.
 *
 * All instances of a fleet get the same settings, so these cannot name an instance's address. The
 * node uses its address on the route to the name instead, which works before the name lists it.
 */
#include "broker/address.h"
#include "broker/config/internal.h"
#include "broker/error.h"
#include "broker/keys/local.h"
#include "broker/location.h"

constexpr uint32_t START_WAIT_MS = 300000;
constexpr uint32_t STOP_WAIT_MS = 25000; /* Kubernetes kills a Pod after 30 s */

bool settings_follows_name(const settings_t *self) {
    return self->voters && self->peer_count == 1 && !address_numeric(self->peers[0]);
}

bool store_stays_open(const settings_t *settings) {
    return (settings->open || settings->as_etcd) && local_home_unencrypted(settings->home);
}

int fleet_check(loading_t *self) {
    static const setting_t advertised[] = {SETTING_ADVERTISE, SETTING_RAFT_ADVERTISE,
                                           SETTING_RAFT_ADDR};
    settings_t *settings = self->settings;
    int code = loading_code(self, SETTING_VOTERS);
    if (settings->voters && settings->as_etcd)
        return loading_fail(self, code,
                            "DRAX_VOTERS cannot be used in drop-in mode, because etcd's tools "
                            "manage the members there");
    if (settings->voters && !settings->peer_count)
        return loading_fail(self, code, "--voters needs --peer, which leads to the other nodes");
    for (size_t i = 0; i < sizeof advertised / sizeof *advertised; i++) {
        const setting_row_t *row = setting_row(advertised[i]);
        if (settings_follows_name(settings) && !location_loopback(settings->peers[0]) &&
            address_same_host(setting_field(row, settings), settings->peers[0]))
            return loading_fail(self, loading_code(self, advertised[i]),
                                "--%s cannot be the name in --peer, because with --voters that "
                                "name stands for all nodes",
                                row->name);
    }
    return 0;
}

/* A stopped node must be repairable while no instance runs, and the name does not resolve. */
static bool needs_address(const loading_t *self) {
    const settings_command_t command = self->settings->command;
    return !self->stopped && command != SETTINGS_ACCEPT_LOSS &&
           command != SETTINGS_CONFIRM_RESTORE && command != SETTINGS_SET_ASIDE;
}

/* Writes this machine's address on the route to the name. Until names may be looked up, a loopback
 * address stands in for it, so that the other settings can be checked. */
static int source_find(loading_t *self, unsigned port, char out[LIMIT_ADDR_BYTES]) {
    const char *name = self->settings->peers[0];
    location_t target = {.kind = LOCATION_UNKNOWN};
    if (self->stopped || (!self->looks_up && !self->embedded)) {
        self->settings->unplaced = needs_address(self);
        return address_with_port(out, "127.0.0.1:1", port);
    }
    if (locations_find(&target, &name, 1, LOCATION_START_MS) && location_source(&target, port, out))
        return 0;
    self->settings->unplaced = true;
    return loading_fail(self, DRAX_ENOTFOUND, "cannot choose this node's address: --peer %s %s",
                        name, target.number[0] ? "has no route" : "does not resolve");
}

int fleet_place(loading_t *self, bool chooses) {
    settings_t *settings = self->settings;
    const char *name = settings->peers[0];
    bool advertises = self->origins[SETTING_ADVERTISE] != ORIGIN_DEFAULT;
    if (chooses && store_stays_open(settings) && needs_address(self))
        return loading_fail(self, loading_code(self, SETTING_OPEN),
                            "no other instance could reach this node, because --open on keeps its "
                            "store without authentication, and so on loopback. Remove --open on, "
                            "which has the effect of drax-cli key on, or set --addr %s",
                            name);
    if (chooses)
        return source_find(self, address_port(name), settings->addr);
    if (address_same_host(settings->addr, name))
        return source_find(self, address_port(settings->addr), settings->addr);
    if (address_wildcard(settings->addr) && !advertises) {
        self->origins[SETTING_ADVERTISE] = self->origins[SETTING_ADDR];
        return source_find(self, address_port(settings->addr), settings->advertise);
    }
    return 0;
}

/* A fleet on loopback is a test, whose nodes start one after another and are never replaced. */
void fleet_waits_default(loading_t *self) {
    settings_t *settings = self->settings;
    const bool deployed = settings->voters && !location_loopback(settings->raft_advertise);
    if (!settings->voters || self->origins[SETTING_START_WAIT] == ORIGIN_DEFAULT)
        settings->start_wait_ms = deployed ? START_WAIT_MS : 0;
    if (!settings->voters || self->origins[SETTING_STOP_WAIT] == ORIGIN_DEFAULT)
        settings->stop_wait_ms = deployed ? STOP_WAIT_MS : 0;
    settings->name_rest_ms = deployed && settings_follows_name(settings) ? SETTINGS_REST_MS : 0;
}
