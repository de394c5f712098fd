/* config.c: from flags, environment, file and defaults to one settings_t.
 *
 * The highest source is read first: flags, because they name the file and because a bad flag is
 * reported before anything else; then the environment, then the file. setting_store keeps what a
 * higher one has set.
 *
 * Invariants of settings that were loaded
 *   1. Every path is absolute; every address is valid, or with as_etcd the path of an etcd socket.
 *   2. advertise, raft_advertise, etcd_advertise and peers can be connected to: none is a wildcard.
 *   3. addr and raft_addr differ.
 *   4. If etcd and key are both set, etcd has TLS or only loopback addresses, or as_etcd is set.
 *   5. home is the folder with the node's files, which is data_directory or inside it (layout.h).
 */
#include "broker/config/config.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/address.h"
#include "broker/base/clock.h"
#include "broker/config/internal.h"
#include "broker/error.h"
#include "broker/location.h"
#include "broker/log.h"
#include "broker/text/etcd_terms.h"

#define NAME_RETRY_MS 200u

static int environment_read(loading_t *self);
static int config_read(loading_t *self);
static int defaults_fill(loading_t *self);
static bool wants_addr_chosen(const loading_t *self);
static int place_default(loading_t *self);
static int home_default(loading_t *self);
static void witness_default(loading_t *self);
static int path_make_absolute(loading_t *self, setting_t setting, char *given);
static int advertise_default(loading_t *self);
static int needs_check(loading_t *self);
static int listeners_check(loading_t *self, setting_t setting, bool takes_paths);
static int etcd_complete(loading_t *self);

static int load(settings_t *out, int argc, char *const *argv, bool looks_up, char *detail,
                size_t detail_size) {
    loading_t loading = loading_begin(out, detail, detail_size);
    loading.looks_up = looks_up;
    int rc = flags_read(&loading, argc, argv);
    if (rc || out->command == SETTINGS_HELP || out->command == SETTINGS_VERSION)
        return rc;
    return loading_finish(&loading);
}

int loading_finish(loading_t *self) {
    int rc = environment_read(self);
    if (!rc)
        rc = config_read(self);
    if (!rc && !self->settings->data_directory[0]) /* or else a supervisor has checked that */
        rc = environment_essentials_check(self);
    return rc ? rc : defaults_fill(self);
}

int settings_load(settings_t *out, int argc, char *const *argv, char *detail, size_t detail_size) {
    return load(out, argc, argv, false, detail, detail_size);
}

int settings_load_here(settings_t *out, int argc, char *const *argv, char *detail,
                       size_t detail_size) {
    return load(out, argc, argv, true, detail, detail_size);
}

/* Whether the setting was given, other than to turn it off. */
static bool is_in_use(const loading_t *self, const setting_row_t *row) {
    return self->origins[row->setting] != ORIGIN_DEFAULT &&
           (row->type->form != FORM_CHOICE || setting_number(row, self->settings));
}

/* Stores the pairs that name `setting`. */
static int pairs_store(loading_t *self, setting_t setting, const settings_pair_t *pairs,
                       size_t count) {
    const setting_row_t *row = setting_row(setting);
    int rc = 0;
    for (size_t i = 0; !rc && i < count; i++)
        if (setting_find_embedded(pairs[i].name) == (int) setting)
            rc = setting_store(self, setting, ORIGIN_FLAG, pairs[i].name, pairs[i].value);
    if (rc || !row->not_embedded || !is_in_use(self, row))
        return rc;
    return loading_fail(self, DRAX_EUSAGE, "%s: an embedded node %s", row->name, row->not_embedded);
}

static int pairs_load(settings_t *out, const settings_pair_t *pairs, size_t count, bool stopped,
                      char *detail, size_t detail_size) {
    loading_t loading = loading_begin(out, detail, detail_size);
    loading.embedded = true;
    loading.stopped = stopped;
    char shown[64];
    for (size_t i = 0; i < count; i++)
        if (setting_find_embedded(pairs[i].name) < 0)
            return loading_fail(
                &loading, DRAX_EUSAGE, "no setting is named '%s'",
                log_escape(shown, sizeof shown, pairs[i].name, strlen(pairs[i].name)));
    /* In the table's order, because the range of memory depends on max-request. */
    for (setting_t setting = 0; setting < SETTING_END; setting++)
        if (pairs_store(&loading, setting, pairs, count) != 0)
            return DRAX_EUSAGE;
    /* Whoever embeds a node has a place for it; draxd's default is draxd's. */
    if (loading.origins[SETTING_HOME] == ORIGIN_DEFAULT)
        return loading_fail(&loading, DRAX_EUSAGE, "home is not set");
    return defaults_fill(&loading);
}

int settings_from_pairs(settings_t *out, const settings_pair_t *pairs, size_t count, char *detail,
                        size_t detail_size) {
    const uint64_t end_ms = clock_now_ms() + SETTINGS_NAME_WAIT_MS;
    int rc;
    while ((rc = pairs_load(out, pairs, count, false, detail, detail_size)) == DRAX_ENOTFOUND &&
           clock_now_ms() < end_ms)
        (void) usleep(NAME_RETRY_MS * 1000);
    return rc;
}

int settings_of_stopped_node(settings_t *out, const settings_pair_t *pairs, size_t count,
                             char *detail, size_t detail_size) {
    return pairs_load(out, pairs, count, true, detail, detail_size);
}

loading_t loading_begin(settings_t *settings, char *detail, size_t detail_size) {
    char expected[SETTING_EXPECTED_BYTES];
    if (detail_size > 0)
        detail[0] = '\0';
    *settings = (settings_t){.command = SETTINGS_RUN, .ready_fd = -1};
    for (setting_t setting = 0; setting < SETTING_END; setting++) {
        const setting_row_t *row = setting_row(setting);
        if (row->default_text)
            (void) row->type->parse(row, settings, row->default_text, expected);
        if (row->default_value)
            setting_number_set(row, settings, row->default_value);
    }
    return (loading_t){.settings = settings, .detail = detail, .detail_size = detail_size};
}

/* A variable that a flag overrides is not looked at. */
static int environment_read(loading_t *self) {
    for (setting_t setting = 0; setting < SETTING_COUNT; setting++) {
        const char *name = setting_environment(setting);
        const char *value = getenv(name);
        if (!value || self->origins[setting] == ORIGIN_FLAG)
            continue;
        if (setting_row(setting)->empty_variable && value[0] == '\0') {
            /* How a service file says: none, whatever the configuration file says. */
            self->origins[setting] = ORIGIN_ENVIRONMENT;
            continue;
        }
        int rc = setting_store(self, setting, ORIGIN_ENVIRONMENT, name, value);
        if (rc)
            return rc;
    }
    return environment_names_check(self);
}

static int config_read(loading_t *self) {
    if (self->config)
        return file_read(self, self->config);
    const char *value = getenv("DRAX_CONFIG");
    if (!value)
        return 0;
    if (!setting_printable(value))
        return loading_fail(self, DRAX_ECONFIG, "DRAX_CONFIG: expected the path of a file");
    return file_read(self, value);
}

/* etcd's users write localhost and 127.0.0.1 side by side. */
static bool addresses_collide(const char *a, const char *b) {
    bool by_name = !address_numeric(a) || !address_numeric(b);
    return address_overlaps(a, b) || (by_name && address_loopback(a) && address_loopback(b) &&
                                      address_port(a) == address_port(b));
}

bool settings_address_taken(const settings_t *self, const char *address) {
    const char *lists[] = {self->etcd, self->http};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        for (char other[LIMIT_ADDR_BYTES]; address_next(&lists[i], other);)
            if (addresses_collide(address, other))
                return true;
    return false;
}

/* The port after that of `addr`. etcd's flags know nothing of it, so it gives way to them. */
static int raft_addr_default(settings_t *settings) {
    bool skips = settings->as_etcd && !settings_portless(settings);
    unsigned port = address_port(settings->addr);
    int rc;
    do
        rc = address_with_port(settings->raft_addr, settings->addr, ++port);
    while (rc == 0 && skips && settings_address_taken(settings, settings->raft_addr));
    return rc;
}

layout_t settings_layout(const settings_t *self) {
    return layout_of(self->data_directory, self->home);
}

void settings_layout_set(settings_t *self, layout_t layout) {
    memcpy(self->data_directory, layout.data, sizeof self->data_directory);
    memcpy(self->home, layout.home, sizeof self->home);
}

void settings_layout_resolve(settings_t *self) {
    const layout_t given = settings_layout(self);
    settings_layout_set(self, layout_resolve(&given));
}

static int defaults_fill(loading_t *self) {
    settings_t *settings = self->settings;
    int rc = 0;
    settings->peer_count = settings_peers_sort(settings->peers, settings->peer_count);
    if (self->origins[SETTING_HOME] == ORIGIN_DEFAULT)
        rc = home_default(self);
    for (setting_t setting = 0; !rc && setting < SETTING_END; setting++) {
        const setting_row_t *row = setting_row(setting);
        if (row->type->form == FORM_PATH)
            rc = path_make_absolute(self, setting, setting_field(row, settings));
        if (settings->etcd[0] && row->etcd_default && self->origins[setting] == ORIGIN_DEFAULT)
            setting_number_set(row, settings, row->etcd_default);
    }
    if (rc)
        return rc;
    witness_default(self);
    settings->layout_given = settings->data_directory[0] != '\0';
    if (!settings->layout_given)
        settings_layout_set(settings, layout_find(settings->home));
    settings->history_size_given = self->origins[SETTING_HISTORY_SIZE] != ORIGIN_DEFAULT;
    self->advertise_auto = strcmp(settings->advertise, "auto") == 0;
    if (self->advertise_auto)
        self->origins[SETTING_ADVERTISE] = ORIGIN_DEFAULT;
    memcpy(settings->addr_given, settings->addr, sizeof settings->addr_given);
    rc = fleet_check(self);
    if (!rc && settings_follows_name(settings) && !location_loopback(settings->peers[0]))
        rc = fleet_place(self, wants_addr_chosen(self));
    else if (!rc)
        rc = place_default(self);
    if (rc)
        return rc;
    if (self->origins[SETTING_RAFT_ADDR] == ORIGIN_DEFAULT && raft_addr_default(settings))
        return loading_fail(self, loading_code(self, SETTING_ADDR),
                            "addr %s leaves no port above it for raft: set --raft-addr",
                            settings->addr);
    if (strcmp(settings->addr, settings->raft_addr) == 0)
        return loading_fail(self, loading_code(self, SETTING_RAFT_ADDR),
                            "addr and raft-addr are both %s: they must differ", settings->addr);
    rc = advertise_default(self);
    fleet_waits_default(self);
    if (!rc)
        rc = needs_check(self);
    if (!rc)
        rc = listeners_check(self, SETTING_HTTP, false);
    return rc || !settings->etcd[0] ? rc : etcd_complete(self);
}

static int peer_order(const void *a, const void *b) {
    return strcmp(a, b);
}

/* Everybody writes the same list in another order: often themselves first. */
size_t settings_peers_sort(setting_address_t *peers, size_t count) {
    size_t kept = 0;
    qsort(peers, count, sizeof peers[0], peer_order);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || strcmp(peers[i], peers[kept - 1]) != 0)
            memmove(peers[kept++], peers[i], sizeof peers[i]);
    return kept;
}

/* Rewords each line, and passes it to the sink of the log `hint`. */
static void etcd_terms_sink(void *hint, log_level_t level, const char *actor, const char *text) {
    char reworded[LIMIT_LOG_LINE_BYTES];
    const log_t next = {.level = level, .actor = actor, .sink = ((const log_t *) hint)->sink};
    log_write(&next, level, "%s", etcd_terms(reworded, sizeof reworded, text));
}

log_t settings_log(const settings_t *self, const char *actor) {
    static const log_t text = {0}, json = {.sink = log_json_sink};
    const log_t *format = self->log_json ? &json : &text;
    return (log_t){.level = (log_level_t) self->log_level,
                   .actor = actor,
                   .sink = self->as_etcd ? etcd_terms_sink : format->sink,
                   .hint = (void *) format};
}

/* Whether a node that is not in its list wants to listen on the address that leads to its peers.
 * Nobody has named that address, so it needs `key`, and the store must not stay open. */
static bool wants_addr_chosen(const loading_t *self) {
    static const setting_t addresses[] = {SETTING_ADDR, SETTING_RAFT_ADDR, SETTING_ADVERTISE,
                                          SETTING_RAFT_ADVERTISE};
    for (size_t i = 0; i < sizeof addresses / sizeof *addresses; i++)
        if (self->origins[addresses[i]] != ORIGIN_DEFAULT)
            return false;
    return self->settings->key[0];
}

/* Whoever is in his own list listens there, and is known to others by that. */
static int place_default(loading_t *self) {
    settings_t *settings = self->settings;
    bool addr = self->origins[SETTING_ADDR] != ORIGIN_DEFAULT;
    bool advertise = self->origins[SETTING_ADVERTISE] != ORIGIN_DEFAULT;
    bool listed = settings->peer_count > 1;
    bool chooses = settings->peer_count && wants_addr_chosen(self) && !store_stays_open(settings);
    if ((!listed && !chooses) || (addr && (advertise || !address_wildcard(settings->addr))))
        return 0;
    settings->unplaced = true;
    /* The instances of a fleet all have the same settings, also if they embed their nodes. */
    const bool embedded_fleet = self->embedded && settings->voters && !self->stopped;
    if (!self->looks_up && !embedded_fleet)
        return 0;
    own_t own = own_find(settings, addr ? address_port(settings->addr) : 0);
    settings->unplaced = own.unknown;
    if (embedded_fleet && chooses && listed && own.unknown && !own.source[0])
        return loading_fail(self, DRAX_ENOTFOUND,
                            "cannot choose this node's address: no entry of --peer resolves to "
                            "this machine, or has a route");
    if (chooses && own.source[0])
        strcpy(settings->addr, own.source);
    if (!own.peer || !listed)
        return 0;
    if (!addr && own.loopback)
        snprintf(settings->addr, sizeof settings->addr, "0.0.0.0:%u", address_port(own.peer));
    else if (!addr)
        strcpy(settings->addr, own.peer);
    if (!advertise) {
        strcpy(settings->advertise, own.peer);
        self->origins[SETTING_ADVERTISE] = ORIGIN_FILE; /* as if somebody had said so */
    }
    return 0;
}

static int home_default(loading_t *self) {
    char *home = self->settings->home;
    if (geteuid() == 0) {
        strcpy(home, "/var/lib/drax");
        return 0;
    }
    const char *user = getenv("HOME");
    if (!user || !setting_printable(user))
        return loading_fail(self, DRAX_ECONFIG, "HOME is not set: set --home");
    int length = snprintf(home, LIMIT_PATH_BYTES, "%s/.local/share/drax", user);
    if (length < 0 || (size_t) length >= LIMIT_PATH_BYTES)
        return loading_fail(self, DRAX_ECONFIG, "HOME is too long: set --home");
    return 0;
}

/* The user's state directory, as the XDG Base Directory Specification names it. */
static void state_directory_find(char out[LIMIT_PATH_BYTES]) {
    const char *state = secure_getenv("XDG_STATE_HOME"), *user = secure_getenv("HOME");
    bool has_state = state && state[0] == '/';
    const char *base = has_state ? state : user;
    if (!base || base[0] != '/' || !setting_printable(base))
        return;
    int length =
        snprintf(out, LIMIT_PATH_BYTES, "%s%s/drax", base, has_state ? "" : "/.local/state");
    if (length < 0 || (size_t) length >= LIMIT_PATH_BYTES)
        out[0] = '\0';
}

static void witness_default(loading_t *self) {
    settings_t *settings = self->settings;
    settings->witness_given = self->origins[SETTING_WITNESS_DIR] != ORIGIN_DEFAULT;
    if (!settings->witness_given)
        state_directory_find(settings->witness_dir);
    memcpy(settings->mount_notes, settings->witness_dir, sizeof settings->mount_notes);
}

/* Relative to the working directory, and without looking whether it exists. */
static int path_make_absolute(loading_t *self, setting_t setting, char *given) {
    char path[2 * LIMIT_PATH_BYTES];
    if (given[0] == '\0' || given[0] == '/')
        return 0;
    if (!getcwd(path, LIMIT_PATH_BYTES))
        return loading_fail(self, loading_code(self, setting),
                            "%s is relative and the working directory cannot be read: %s",
                            setting_name(setting), strerror(errno));
    size_t size = strlen(path);
    int length = snprintf(path + size, sizeof path - size, "%s%s", size > 1 ? "/" : "", given);
    if (length < 0 || size + (size_t) length >= LIMIT_PATH_BYTES)
        return loading_fail(self, loading_code(self, setting),
                            "%s is longer than %u bytes as an absolute path", setting_name(setting),
                            LIMIT_PATH_BYTES - 1);
    memcpy(given, path, size + (size_t) length + 1);
    return 0;
}

/* False if this machine's name cannot be part of an address. */
static bool host_name_advertise(settings_t *settings) {
    char host[HOST_NAME_MAX + 1] = "";
    (void) gethostname(host, sizeof host - 1);
    snprintf(settings->advertise, sizeof settings->advertise, "%s:%u", host,
             address_port(settings->addr));
    return address_valid(settings->advertise) && !address_wildcard(settings->advertise);
}

static bool loopback_given(const loading_t *self, setting_t setting, const char *address) {
    return self->origins[setting] != ORIGIN_DEFAULT && location_loopback(address);
}

/* A wildcard cannot be advertised. Where only raft-addr is one, its host is that of `advertise`:
 * both name this machine. */
static int advertise_default(loading_t *self) {
    settings_t *settings = self->settings;
    settings->tunnel = loopback_given(self, SETTING_ADVERTISE, settings->advertise) ||
                       loopback_given(self, SETTING_RAFT_ADVERTISE, settings->raft_advertise);
    if (self->origins[SETTING_ADVERTISE] == ORIGIN_DEFAULT) {
        if (!address_wildcard(settings->addr))
            strcpy(settings->advertise, settings->addr);
        else if (!self->advertise_auto || !host_name_advertise(settings))
            return loading_fail(self, loading_code(self, SETTING_ADDR),
                                "addr %s listens on every interface: set --advertise to the "
                                "address that clients should connect to",
                                settings->addr);
    }
    if (self->origins[SETTING_RAFT_ADVERTISE] != ORIGIN_DEFAULT)
        return 0;
    if (!address_wildcard(settings->raft_addr)) {
        strcpy(settings->raft_advertise, settings->raft_addr);
        return 0;
    }
    if (address_with_port(settings->raft_advertise, settings->advertise,
                          address_port(settings->raft_addr)))
        return loading_fail(self, loading_code(self, SETTING_RAFT_ADDR),
                            "raft-addr %s listens on every interface: set --raft-advertise to the "
                            "address that peers should connect to",
                            settings->raft_addr);
    return 0;
}

/* The setting that has the same address as one of `etcd`, or NULL. */
static const char *etcd_rival(const settings_t *settings, const char *address) {
    return address_listed(settings->http, address)     ? "http"
           : settings_portless(settings)               ? NULL
           : strcmp(address, settings->addr) == 0      ? "addr"
           : strcmp(address, settings->raft_addr) == 0 ? "raft-addr"
                                                       : NULL;
}

static int listeners_check(loading_t *self, setting_t setting, bool takes_paths) {
    const setting_row_t *row = setting_row(setting);
    int code = loading_code(self, setting);
    char address[LIMIT_ADDR_BYTES], other[LIMIT_ADDR_BYTES];
    for (const char *rest = setting_field(row, self->settings); address_next(&rest, address);) {
        char shown[LIMIT_ADDR_BYTES], other_shown[LIMIT_ADDR_BYTES]; /* a path has any bytes */
        log_escape(shown, sizeof shown, address, strlen(address));
        if (address_is_path(address) && !takes_paths)
            return loading_fail(self, code, "%s: expected HOST:PORT, not the path %s", row->name,
                                shown);
        for (const char *later = rest; address_next(&later, other);)
            if (address_overlaps(address, other))
                return loading_fail(
                    self, code,
                    "%s: %s and %s overlap, so give only one of them. 0.0.0.0 "
                    "includes all IPv4 addresses, and [::] includes all addresses",
                    row->name, shown,
                    log_escape(other_shown, sizeof other_shown, other, strlen(other)));
    }
    return 0;
}

static int etcd_addresses_check(loading_t *self) {
    const settings_t *settings = self->settings;
    char address[LIMIT_ADDR_BYTES];
    for (const char *rest = settings->etcd; address_next(&rest, address);)
        if (etcd_rival(settings, address))
            return loading_fail(self, loading_code(self, SETTING_ETCD),
                                "%s and etcd are both %s: they must differ",
                                etcd_rival(settings, address), address);
    return listeners_check(self, SETTING_ETCD, settings->as_etcd);
}

bool settings_etcd_exposed(const settings_t *self, char out[LIMIT_ADDR_BYTES]) {
    for (const char *rest = self->etcd; address_next(&rest, out);)
        if (!address_loopback(out) && !address_is_path(out))
            return true;
    return false;
}

/* Lists often begin with a loopback address, which is of no use to clients on other machines. */
static int advertising_rank(const settings_t *settings, const char *address) {
    if (!address[0] || !settings_etcd_protocols(settings, address).grpc)
        return 0;
    return address_is_path(address) ? 1 : address_loopback(address) ? 2 : 3;
}

static int etcd_advertise_default(loading_t *self) {
    settings_t *settings = self->settings;
    char address[LIMIT_ADDR_BYTES] = "", next[LIMIT_ADDR_BYTES];
    for (const char *rest = settings->etcd; address_next(&rest, next);)
        if (advertising_rank(settings, next) > advertising_rank(settings, address))
            strcpy(address, next);
    const char *host = address_wildcard(address) ? settings->advertise : address;
    if (address_is_path(address))
        strcpy(settings->etcd_advertise, address);
    else if (address_with_port(settings->etcd_advertise, host, address_port(address)))
        return loading_fail(self, loading_code(self, SETTING_ETCD),
                            "etcd %s listens on every interface: set --etcd-advertise to the "
                            "address that etcd clients should connect to",
                            address);
    return 0;
}

bool settings_etcd_unguarded(const settings_t *self, char out[LIMIT_ADDR_BYTES]) {
    return !self->etcd_ca[0] && settings_etcd_exposed(self, out);
}

/* Refuses a setting that would have no effect without another one. */
static int needs_check(loading_t *self) {
    for (setting_t setting = 0; setting < SETTING_END; setting++) {
        const setting_row_t *row = setting_row(setting);
        for (size_t i = 0; i < SETTING_NEEDS_MAX && row->needs[i]; i++)
            if (is_in_use(self, row) && !is_in_use(self, row->needs[i]))
                return loading_fail(self, loading_code(self, setting), "--%s needs --%s, %s",
                                    row->name, row->needs[i]->name, row->needs[i]->what);
    }
    return 0;
}

/* TLS is required as soon as the node has --key, because `key on` can follow at any time. */
static int etcd_tls_check(loading_t *self) {
    settings_t *settings = self->settings;
    int code = loading_code(self, SETTING_ETCD);
    char exposed[LIMIT_ADDR_BYTES];
    if (!settings->etcd_cert[0] && self->etcd_https)
        return loading_fail(self, code, "an https:// address needs --etcd-cert and --etcd-key");
    if (!settings->etcd_cert[0] && settings->key[0] && !settings->as_etcd &&
        settings_etcd_exposed(settings, exposed))
        return loading_fail(self, code,
                            "with --key, --etcd must be a loopback address or use TLS, because "
                            "passwords would cross the network unencrypted. Set --etcd-cert and "
                            "--etcd-key; drax-cli cert new creates these files");
    return 0;
}

etcd_protocols_t settings_etcd_protocols(const settings_t *self, const char *address) {
    bool http_only = address_listed(self->etcd_http_only, address);
    bool tls = self->etcd_cert[0] && !address_listed(self->etcd_plain, address);
    /* Without `key`, the start has checked the address. */
    bool may_be_open = self->as_etcd || self->open || !self->key[0] || address_loopback(address);
    return (etcd_protocols_t){.tls = tls,
                              .grpc = !http_only,
                              .http = http_only || !self->etcd_http_only[0],
                              .guests = may_be_open && !(tls && self->etcd_ca[0])};
}

const char *settings_etcd_scheme(const settings_t *self) {
    bool tls = settings_etcd_protocols(self, self->etcd_advertise).tls;
    char plain[LIMIT_ADDR_BYTES]; /* one may be spelled localhost, and the other 127.0.0.1 */
    for (const char *rest = self->etcd_plain; address_next(&rest, plain);)
        if (address_loopback(self->etcd_advertise) &&
            address_port(plain) == address_port(self->etcd_advertise))
            tls = false;
    if (address_is_path(self->etcd_advertise))
        return tls ? "unixs://" : "unix://";
    return tls ? "https://" : "http://";
}

/* Checks `etcd` against the other settings, and fills in the defaults that depend on it. */
static int etcd_complete(loading_t *self) {
    settings_t *settings = self->settings;
    int rc = etcd_tls_check(self);
    if (!rc)
        rc = etcd_addresses_check(self);
    if (rc)
        return rc;
    if (!settings->history_previous)
        return loading_fail(self, loading_code(self, SETTING_HISTORY_PREVIOUS),
                            "--history-previous cannot be off, because --etcd needs it");
    return settings->etcd_advertise[0] ? 0 : etcd_advertise_default(self);
}
