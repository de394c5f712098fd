/* fleet.c: the settings of a node with `voters`, and its own address if it follows a name.
 *
 * All instances of a fleet get the same settings, so these cannot name an instance's address. The
 * node uses its address on the route to the name instead, which works before the name lists it.
 *
 * Each start notes that address in the data directory, so that a later one needs no name server:
 *
 *   note = "drax-address " ADDR " " ADVERTISE "\n"
 */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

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

/* ---- the note ---- */

#define NOTE_WORD "drax-address"
constexpr size_t NOTE_BYTES = sizeof NOTE_WORD + 2 * (size_t) LIMIT_ADDR_BYTES + 1;

/* `out` is "" if there is no note. */
static void note_read(const char *home, char out[static NOTE_BYTES]) {
    const int fd = open(layout_path(home, SETTINGS_ADDRESS_NOTE).text,
                        O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    const ssize_t size = fd < 0 ? 0 : read(fd, out, NOTE_BYTES - 1);
    out[size > 0 ? size : 0] = '\0';
    if (fd >= 0)
        (void) close(fd);
}

bool settings_address_note(const settings_t *self, const char *home) {
    char wanted[NOTE_BYTES], found[NOTE_BYTES];
    if (!settings_follows_name(self) || location_loopback(self->advertise))
        return false;
    const int size = snprintf(wanted, sizeof wanted, NOTE_WORD " %.*s %s\n",
                              (int) LIMIT_ADDR_BYTES - 1, self->addr, self->advertise);
    note_read(home, found);
    if (strcmp(wanted, found) == 0 || (found[0] && strncmp(wanted, found, strlen(NOTE_WORD)) != 0))
        return false; /* it is up to date, or another program's file */
    (void) unlink(layout_path(home, SETTINGS_ADDRESS_NOTE).text);
    const int fd = open(layout_path(home, SETTINGS_ADDRESS_NOTE).text,
                        O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    (void) !write(fd, wanted, (size_t) size); /* without it, a start needs the name */
    (void) close(fd);
    return true;
}

/* The route of the last start, if this machine still has that address. */
static location_route_t route_noted(const settings_t *settings, unsigned port) {
    char note[NOTE_BYTES], *rest = note;
    location_route_t route = {};
    location_t location;
    note_read(settings->home, note);
    const char *word = strsep(&rest, " "), *addr = strsep(&rest, " "), *own = strsep(&rest, "\n");
    if (!rest || strcmp(word, NOTE_WORD) != 0 || !address_numeric(own) ||
        !locations_find(&location, &own, 1, 0) || location.kind != LOCATION_HERE)
        return route;
    route.several = address_wildcard(addr);
    (void) address_with_port(route.source, own, port);
    return route;
}

/* ---- the node's address ---- */

/* Until names may be looked up, a loopback address stands in for the route's source, so that the
 * other settings can be checked. */
static int route_find(loading_t *self, unsigned port, location_route_t *out) {
    const char *name = self->settings->peers[0];
    *out = (location_route_t){};
    if (self->stopped || (!self->looks_up && !self->embedded)) {
        self->settings->unplaced = needs_address(self);
        return address_with_port(out->source, "127.0.0.1:1", port);
    }
    const location_route_t noted = route_noted(self->settings, port);
    *out = location_route(name, port, noted.source[0] ? LOCATION_LOOKUP_MS : SETTINGS_NAME_WAIT_MS);
    if (!out->source[0] && noted.source[0])
        *out = noted;
    if (out->source[0])
        return 0;
    self->settings->unplaced = true;
    return loading_fail(self, DRAX_ENOTFOUND, "cannot choose this node's address: --peer %s %s",
                        name, out->resolved ? "has no route" : "does not resolve");
}

static void advertise_set(loading_t *self, const location_route_t *route) {
    memcpy(self->settings->advertise, route->source, sizeof route->source);
    self->origins[SETTING_ADVERTISE] = ORIGIN_FILE; /* as if somebody had said so */
}

/* On several networks, the name has several addresses of each node, and each of them must
 * answer. But a node without authentication must not listen where nobody has asked it to. */
static int addr_choose(loading_t *self, unsigned port) {
    settings_t *settings = self->settings;
    location_route_t route;
    const int rc = route_find(self, port, &route);
    if (rc)
        return rc;
    if (!route.several || !settings->key[0] || store_stays_open(settings))
        return address_with_port(settings->addr, route.source, port);
    if (self->origins[SETTING_ADVERTISE] == ORIGIN_DEFAULT)
        advertise_set(self, &route);
    return address_with_port(settings->addr, address_ipv6(route.source) ? "[::]:1" : "0.0.0.0:1",
                             port);
}

/* 0.0.0.0 is what images and examples have for "everywhere", but it does not include IPv6. */
static void wildcard_widen(char address[static LIMIT_ADDR_BYTES]) {
    if (address_same_host(address, "0.0.0.0:1"))
        (void) address_with_port(address, "[::]:1", address_port(address));
}

static int advertise_choose(loading_t *self) {
    settings_t *settings = self->settings;
    location_route_t route;
    const int rc = route_find(self, address_port(settings->addr), &route);
    if (rc)
        return rc;
    advertise_set(self, &route);
    if (address_ipv6(route.source)) {
        wildcard_widen(settings->addr);
        wildcard_widen(settings->raft_addr);
    }
    return 0;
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
        return addr_choose(self, address_port(name));
    if (address_same_host(settings->addr, name))
        return addr_choose(self, address_port(settings->addr));
    return address_wildcard(settings->addr) && !advertises ? advertise_choose(self) : 0;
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
