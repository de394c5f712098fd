/* etcd_translation.c: turns the values of etcd's flags into settings. The first error counts. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/address.h"
#include "broker/base/minmax.h"
#include "broker/base/utf8.h"
#include "broker/config/etcd_flags.h"
#include "broker/error.h"

#define HOUR_MS 3600000u
#define NANOSECOND_MS 1e-6

typedef struct translation {
    etcd_flags_t flags;
    loading_t loading;
    int rc;
} translation_t;

static bool flag_is(const translation_t *self, const char *flag, const char *value) {
    return strcmp(etcd_flag(&self->flags, flag), value) == 0;
}

static void refuse(translation_t *self, const char *flag, const char *expected) {
    if (!self->rc)
        self->rc = loading_fail(&self->loading, DRAX_EUSAGE, "%s: expected %s", flag, expected);
}

/* Refuses the flags that Drax lacks, and that etcd would obey under `condition`. */
static void condition_holds(translation_t *self, etcd_condition_t condition) {
    if (!self->rc)
        self->rc = etcd_flags_check(&self->flags, condition);
}

static void store(translation_t *self, const char *flag, setting_t setting, const char *value) {
    if (!self->rc && value[0])
        self->rc = setting_store(&self->loading, setting, ORIGIN_FLAG, flag, value);
}

/* No DRAX_ variable can set it, even if `value` is empty. */
static void internal_store(translation_t *self, const char *flag, setting_t setting,
                           const char *value) {
    store(self, flag, setting, value);
    self->loading.origins[setting] = ORIGIN_FLAG;
}

static void copy(translation_t *self, const char *flag, setting_t setting) {
    store(self, flag, setting, etcd_flag(&self->flags, flag));
}

static void ignore(translation_t *self, const char *flag) {
    if (!flag_is(self, flag, "") && !flag_is(self, flag, "false"))
        etcd_flag_ignore(&self->flags, flag);
}

/* A DRAX_ variable overrides it. */
static void default_store(translation_t *self, setting_t setting, const char *value) {
    (void) setting_store(&self->loading, setting, ORIGIN_FILE, "etcd's default", value);
}

/* ---- addresses ---- */

typedef struct urls {
    bool tls;                    /* whether some have https:// */
    char best[LIMIT_ADDR_BYTES]; /* the first that is not on loopback, or else the last; or "" */
} urls_t;

/* As address_next, but a repeated URL counts once, as in etcd. */
static bool url_next(const char **list, char out[LIMIT_ADDR_BYTES]) {
    while (address_next(list, out))
        if (!address_listed(*list, out))
            return true;
    return false;
}

static urls_t urls_parse(translation_t *self, const char *flag, const char *list) {
    urls_t urls = {0};
    for (char url[LIMIT_ADDR_BYTES]; address_next(&list, url);) {
        char scheme[8] = "";
        int host = 0;
        (void) sscanf(url, " %7[a-z]://%n", scheme, &host);
        bool plain = strcmp(scheme, "http") == 0, tls = strcmp(scheme, "https") == 0;
        if (!host || !url[host] || !(plain || tls))
            refuse(self, flag, "http://HOST:PORT or https://HOST:PORT");
        urls.tls |= tls;
        if (!urls.best[0] || address_loopback(urls.best))
            snprintf(urls.best, sizeof urls.best, "%s", url + host);
    }
    self->flags.start->tls |= urls.tls;
    return urls;
}

static urls_t urls_of(translation_t *self, const char *flag) {
    return urls_parse(self, flag, etcd_flag(&self->flags, flag));
}

/* ---- the client port ---- */

typedef struct client_url {
    bool tls;
    char address[LIMIT_ADDR_BYTES]; /* HOST:PORT, or the absolute path of a socket */
} client_url_t;

static client_url_t client_url_parse(translation_t *self, const char *flag, const char *url) {
    client_url_t out = {0};
    char scheme[8] = "", directory[LIMIT_PATH_BYTES] = "";
    int start = 0;
    (void) sscanf(url, " %7[a-z]://%n", scheme, &start);
    out.tls = strcmp(scheme, "https") == 0 || strcmp(scheme, "unixs") == 0;
    if (!start || (strcmp(scheme, "unix") != 0 && strcmp(scheme, "unixs") != 0)) {
        const urls_t tcp = urls_parse(self, flag, url);
        if (text_endpoints_clean(out.address, sizeof out.address, tcp.best, false))
            out.address[0] = '\0';
        return out;
    }
    self->flags.start->tls |= out.tls;
    const char *path = url + start;
    bool relative = path[0] != '/';
    if (!path[0] || (relative && !getcwd(directory, sizeof directory)) ||
        snprintf(out.address, sizeof out.address, "%s%s%s", directory, relative ? "/" : "", path) >=
            (int) sizeof out.address)
        refuse(self, flag, "unix://PATH, with a short path");
    return out;
}

/* A list that does not fit has too many entries, for which its setting refuses it. */
static void list_append(char list[LIMIT_PEERS_BYTES], const char *entry) {
    size_t used = strlen(list);
    snprintf(list + used, (size_t) LIMIT_PEERS_BYTES - used, "%s%s", used ? "," : "", entry);
}

/* Returns whether an address has TLS. */
static bool listeners_translate(translation_t *self) {
    static const char *const flags[] = {"--listen-client-urls", "--listen-client-http-urls"};
    char all[LIMIT_PEERS_BYTES] = "", plain[sizeof all] = "", http_only[sizeof all] = "";
    bool tls = false, plain_exposed = false;
    for (size_t i = 0; i < 2; i++) {
        const char *list = etcd_flag(&self->flags, flags[i]);
        for (char entry[LIMIT_ADDR_BYTES]; url_next(&list, entry);) {
            const client_url_t url = client_url_parse(self, flags[i], entry);
            if (!address_valid(url.address) && !address_is_path(url.address))
                refuse(self, flags[i], "HOST:PORT in each URL, with a port from 1 to 65535");
            list_append(all, url.address);
            if (i == 1)
                list_append(http_only, url.address);
            tls |= url.tls;
            if (url.tls)
                continue;
            condition_holds(self, ETCD_CLIENT_PLAIN);
            list_append(plain, url.address);
            plain_exposed |= !address_loopback(url.address) && !address_is_path(url.address);
        }
    }
    if (tls && plain_exposed)
        refuse(self, flags[0], "http:// only on loopback, because other client URLs have https://");
    store(self, flags[0], SETTING_ETCD, all);
    internal_store(self, flags[0], SETTING_ETCD_NO_TLS, tls ? plain : "");
    internal_store(self, flags[1], SETTING_ETCD_HTTP_ONLY, http_only);
    return tls;
}

/* Chooses the first URL that is not on loopback, or else the last. A socket, and port 0, which test
 * suites give beside a socket, leave the default. */
static void advertised_translate(translation_t *self, const char *flag) {
    char best[LIMIT_ADDR_BYTES] = "";
    const char *list = etcd_flag(&self->flags, flag);
    for (char entry[LIMIT_ADDR_BYTES]; address_next(&list, entry);) {
        const client_url_t url = client_url_parse(self, flag, entry);
        const char *port = strrchr(entry, ':');
        if (address_is_path(url.address) || (port && strcmp(port, ":0") == 0))
            continue;
        if (!address_valid(url.address))
            refuse(self, flag, "HOST:PORT in each URL");
        if (!best[0] || address_loopback(best))
            memcpy(best, url.address, sizeof best);
    }
    char advertised[LIMIT_ADDR_BYTES];
    address_local(advertised, best);
    store(self, flag, SETTING_ETCD_ADVERTISE, advertised);
}

/* Keeps those of Drax's own ciphers that etcd's list has too. As in etcd, TLS 1.3 has no list. */
static void ciphers_translate(translation_t *self, const char *flag) {
    /* By Go's names and by OpenSSL's. Go has the last two with and without _SHA256. */
    static const char *const ciphers[][2] = {
        {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDHE-ECDSA-AES128-GCM-SHA256"},
        {"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ECDHE-RSA-AES128-GCM-SHA256"},
        {"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "ECDHE-ECDSA-AES256-GCM-SHA384"},
        {"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "ECDHE-RSA-AES256-GCM-SHA384"},
        {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "ECDHE-ECDSA-CHACHA20-POLY1305"},
        {"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", "ECDHE-RSA-CHACHA20-POLY1305"},
    };
    const char *list = etcd_flag(&self->flags, flag), *rest = list;
    for (char name[LIMIT_ADDR_BYTES]; address_next(&rest, name);)
        if (strncmp(name, "TLS_", strlen("TLS_")) != 0)
            refuse(self, flag, "names such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256");
    char kept[LIMIT_PEERS_BYTES] = "";
    for (size_t i = 0; i < sizeof ciphers / sizeof *ciphers; i++)
        if (strstr(list, ciphers[i][0]))
            list_append(kept, ciphers[i][1]);
    bool only_13 = flag_is(self, "--tls-min-version", "TLS1.3");
    if (!only_13 && !flag_is(self, "--tls-min-version", "TLS1.2"))
        refuse(self, "--tls-min-version", "TLS1.2 or TLS1.3");
    bool none = only_13 || (list[0] && !kept[0]);
    internal_store(self, flag, SETTING_ETCD_CIPHERS, none ? "none" : kept);
}

static void metrics_translate(translation_t *self, const char *flag) {
    char all[LIMIT_PEERS_BYTES] = "";
    const char *list = etcd_flag(&self->flags, flag);
    if (urls_parse(self, flag, list).tls)
        refuse(self, flag, "http://, because only the client URLs can have TLS");
    for (char url[LIMIT_ADDR_BYTES]; url_next(&list, url);)
        list_append(all, url);
    store(self, flag, SETTING_HTTP, all);
}

static void clients_translate(translation_t *self) {
    bool tls = listeners_translate(self);
    advertised_translate(self, "--advertise-client-urls");
    ciphers_translate(self, "--cipher-suites");
    metrics_translate(self, "--listen-metrics-urls");
    if (!tls) { /* etcd ignores these too */
        ignore(self, "--cert-file");
        ignore(self, "--key-file");
        ignore(self, "--trusted-ca-file");
        ignore(self, "--client-cert-auth");
        return;
    }
    condition_holds(self, ETCD_ANY_TLS);
    condition_holds(self, ETCD_CLIENT_TLS);
    if (flag_is(self, "--cert-file", "") && flag_is(self, "--key-file", ""))
        condition_holds(self, ETCD_CLIENT_TLS_WITHOUT_FILES);
    if (flag_is(self, "--cert-file", "") || flag_is(self, "--key-file", ""))
        refuse(self, "--listen-client-urls", "--cert-file and --key-file with https://");
    copy(self, "--cert-file", SETTING_ETCD_CERT);
    copy(self, "--key-file", SETTING_ETCD_KEY);
    copy(self, "--trusted-ca-file", SETTING_ETCD_CA);
    if (flag_is(self, "--client-cert-auth", "true") && flag_is(self, "--trusted-ca-file", ""))
        refuse(self, "--client-cert-auth", "--trusted-ca-file as well");
    if (flag_is(self, "--client-cert-auth", "true"))
        store(self, "--client-cert-auth", SETTING_ETCD_CLIENT_CERT_AUTH, "on");
}

/* ---- members ---- */

/* All members must choose the same address for a member, whatever the order of their lists. */
static bool is_better(const char *address, const char *best) {
    if (!best[0])
        return true;
    if (address_loopback(address) == address_loopback(best))
        return strcmp(address, best) < 0;
    return address_loopback(best);
}

/* A member with several URLs has an entry NAME=URL for each. As in etcd, it must advertise them
 * all, because otherwise several members have one name, and each would found its own cluster. */
static urls_t member_urls(translation_t *self, const char *flag, const char *name) {
    urls_t chosen = {0};
    bool several = false, all_advertised = true;
    const char *list = etcd_flag(&self->flags, flag);
    const char *advertised = etcd_flag(&self->flags, "--initial-advertise-peer-urls");
    for (char entry[LIMIT_ADDR_BYTES]; url_next(&list, entry);) {
        char *url = entry;
        bool matches = strcmp(strsep(&url, "="), name) == 0;
        if (!url || !url[0]) {
            refuse(self, flag, "NAME=URL for each member");
        } else if (matches) {
            const urls_t one = urls_parse(self, flag, url);
            several = chosen.best[0];
            all_advertised &= address_listed(advertised, url);
            chosen = is_better(one.best, chosen.best) ? one : chosen;
        }
    }
    if (several && !all_advertised && flag_is(self, "--name", name))
        refuse(self, flag, "this member's --name only with its --initial-advertise-peer-urls");
    return chosen;
}

/* Makes the other members of NAME=URL,... the peers, and returns this member's URL. */
static urls_t peers_translate(translation_t *self, const char *flag) {
    const char *list = etcd_flag(&self->flags, flag);
    urls_t own = {0};
    self->loading.origins[SETTING_PEER] = ORIGIN_FLAG; /* so that DRAX_PEER adds none */
    if (!list[0] || flag_is(self, flag, "default=http://localhost:2380"))
        return own;
    char seen[LIMIT_PEERS_BYTES] = "";
    for (char name[LIMIT_ADDR_BYTES]; !self->rc && address_next(&list, name);) {
        name[strcspn(name, "=")] = '\0';
        if (address_listed(seen, name))
            continue;
        list_append(seen, name);
        const urls_t member = member_urls(self, flag, name);
        if (flag_is(self, "--name", name))
            own = member;
        else
            store(self, flag, SETTING_PEER, member.best);
    }
    if (!own.best[0])
        refuse(self, flag, "an entry with this member's --name");
    return own;
}

/* etcd takes any name, so one that a membership cannot hold is escaped and cut, and not refused. */
static void name_translate(translation_t *self) {
    char escaped[LIMIT_MEMBER_NAME_BYTES];
    const char *name = flag_is(self, "--name", "") ? "default" : etcd_flag(&self->flags, "--name");
    size_t size = strlen(name);
    if (size >= sizeof escaped || !utf8_valid(name, size) || !setting_printable(name))
        name = log_escape(escaped, sizeof escaped, name, size);
    store(self, "--name", SETTING_ETCD_NAME, name);
}

/* A member without peer ports only reports its URL, which therefore need not be valid. */
static void peer_url_translate(translation_t *self, const urls_t *own) {
    setting_label_t url;
    const char *advertised = etcd_flag(&self->flags, "--initial-advertise-peer-urls");
    if (own->best[0])
        snprintf(url, sizeof url, "%s://%s", own->tls ? "https" : "http", own->best);
    else
        (void) address_next(&advertised, url);
    store(self, "--initial-advertise-peer-urls", SETTING_ETCD_MEMBER_URL, url);
}

/* Drax listens on one peer URL, which should be the one at which the others look for it. */
static void peer_listener_translate(translation_t *self, const char *flag, const urls_t *own) {
    const char *list = etcd_flag(&self->flags, flag);
    urls_t chosen = urls_parse(self, flag, list);
    for (char url[LIMIT_ADDR_BYTES]; address_next(&list, url);) {
        const urls_t one = urls_parse(self, flag, url);
        if (address_overlaps(one.best, own->best) && !address_overlaps(chosen.best, own->best))
            chosen = one;
    }
    store(self, flag, SETTING_ADDR, chosen.best);
}

/* It looks only for https:// and unixs://, because a single member's URLs need not be valid. */
static bool peers_have_tls(const translation_t *self) {
    return strcasestr(etcd_flag(&self->flags, "--listen-peer-urls"), "s://") ||
           strcasestr(etcd_flag(&self->flags, "--initial-cluster"), "s://");
}

/* The peer port becomes --addr, because that is where nodes find each other. */
static void members_translate(translation_t *self) {
    bool founds = flag_is(self, "--initial-cluster-state", "new");
    if (!founds && !flag_is(self, "--initial-cluster-state", "existing"))
        refuse(self, "--initial-cluster-state", "new or existing");
    self->flags.start->existing = !founds;
    if (peers_have_tls(self)) {
        condition_holds(self, ETCD_ANY_TLS);
        condition_holds(self, ETCD_PEER_TLS);
    }
    const settings_t *settings = self->loading.settings;
    urls_t own = peers_translate(self, "--initial-cluster");
    if (settings->etcd_grows && !own.best[0])
        own = urls_of(self, "--initial-advertise-peer-urls");
    if (settings->etcd_grows && !own.best[0])
        refuse(self, "--initial-advertise-peer-urls", "a URL");
    name_translate(self);
    peer_url_translate(self, &own);
    if (settings_portless(settings)) {
        default_store(self, SETTING_WITNESS_DIR, "none"); /* a test leaves no file behind */
        return;
    }
    peer_listener_translate(self, "--listen-peer-urls", &own);
    store(self, "--initial-cluster", SETTING_ADVERTISE, own.best);
    if (founds && settings->peer_count) /* a node that is not among its own peers can only join */
        store(self, "--initial-cluster", SETTING_PEER, own.best);
}

/* ---- limits and the log ---- */

/* Stores the nearest value in the setting's range. A plain number counts `unit` bytes or
 * milliseconds, and 0 leaves the default. */
static void number_translate(translation_t *self, const char *flag, setting_t setting,
                             double unit) {
    const setting_row_t *row = setting_row(setting);
    const char *text = etcd_flag(&self->flags, flag);
    uint64_t number = 0;
    double plain;
    if (etcd_number_read(text, &plain) && plain >= 0)
        number = (uint64_t) MIN_OF(plain * unit + 0.5, (double) LIMIT_INTEGER);
    else if (text[0] && !row->type->read(text, &number))
        refuse(self, flag, "a number or a duration that is not negative");
    if (!number)
        return;
    number = MAX_OF(number, row->least);
    setting_number_set(row, self->loading.settings, row->most ? MIN_OF(number, row->most) : number);
    self->loading.origins[setting] = ORIGIN_FLAG;
}

static void limits_translate(translation_t *self) {
    default_store(self, SETTING_ACTORS, "threads"); /* etcd is one process too */
    default_store(self, SETTING_QUOTA, "2GiB");
    default_store(self, SETTING_ETCD_TOKEN_TTL, "5m");
    default_store(self, SETTING_ETCD_PROGRESS_INTERVAL, "10m");
    default_store(self, SETTING_ELECTION_TIMEOUT, "1s");
    if (strtoll(etcd_flag(&self->flags, "--quota-backend-bytes"), NULL, 0) < 0)
        store(self, "--quota-backend-bytes", SETTING_QUOTA, "0");
    else
        number_translate(self, "--quota-backend-bytes", SETTING_QUOTA, 1);
    number_translate(self, "--auth-token-ttl", SETTING_ETCD_TOKEN_TTL, 1000);
    number_translate(self, "--watch-progress-notify-interval", SETTING_ETCD_PROGRESS_INTERVAL,
                     self->flags.config ? NANOSECOND_MS : 1);
    number_translate(self, "--election-timeout", SETTING_ELECTION_TIMEOUT, 1);
    number_translate(self, "--max-request-bytes", SETTING_MAX_REQUEST, 1);
    number_translate(self, "--max-txn-ops", SETTING_MAX_TXN_OPS, 1);
    if (flag_is(self, "--auto-compaction-mode", "periodic"))
        number_translate(self, "--auto-compaction-retention", SETTING_HISTORY_AGE, HOUR_MS);
    else if (flag_is(self, "--auto-compaction-mode", "revision"))
        ignore(self, "--auto-compaction-retention");
    else
        refuse(self, "--auto-compaction-mode", "periodic or revision");
}

/* etcd compacts nothing by itself, so its clients resume a quiet watch from any old revision. Only
 * a quota bounds such a history, and a DRAX_ variable may still set that, so call this last. */
static void history_default(translation_t *self) {
    settings_t *settings = self->loading.settings;
    if (settings->quota_bytes && flag_is(self, "--auto-compaction-mode", "periodic") &&
        self->loading.origins[SETTING_HISTORY_AGE] == ORIGIN_DEFAULT)
        settings->history_age_ms = HISTORY_AGE_MAX_MS;
}

static void log_translate(translation_t *self) {
    const char *level = etcd_flag(&self->flags, "--log-level");
    if (strcasecmp(level, "warn") == 0)
        level = "warning";
    if (strcasecmp(level, "panic") == 0 || strcasecmp(level, "fatal") == 0)
        level = "error";
    store(self, "--log-level", SETTING_LOG_LEVEL, level);
    if (!flag_is(self, "--log-format", "console"))
        copy(self, "--log-format", SETTING_LOG_FORMAT);
}

/* The log calls it ignored, because only a takeover reads there, and Drax never writes there. */
static void wal_dir_translate(translation_t *self, const char *flag) {
    char *out = self->loading.settings->etcd_wal_dir;
    if (snprintf(out, LIMIT_PATH_BYTES, "%s", etcd_flag(&self->flags, flag)) >=
        (int) LIMIT_PATH_BYTES)
        refuse(self, flag, "a shorter path");
    ignore(self, flag);
}

int settings_load_etcd(settings_t *out, etcd_start_t *start, const etcd_input_t *input,
                       char *detail, size_t detail_size) {
    translation_t self = {
        .flags = {.loading = &self.loading, .start = start, .config = input->config},
        .loading = loading_begin(out, detail, detail_size)};
    *start = (etcd_start_t){0};
    store(&self, "etcd", SETTING_AS_ETCD, "on");
    store(&self, "etcd", SETTING_ETCD_GROWS, input->grows ? "on" : "off");
    store(&self, "etcd", SETTING_ETCD_OWN_SECRET, "off"); /* only as_etcd.c decides that */
    self.rc = etcd_flags_read(&self.flags, input->words);
    char home[LIMIT_PATH_BYTES];
    snprintf(home, sizeof home, "%s.etcd", etcd_flag(&self.flags, "--name"));
    if (flag_is(&self, "--data-dir", ""))
        store(&self, "--name", SETTING_HOME, home);
    copy(&self, "--data-dir", SETTING_HOME);
    wal_dir_translate(&self, "--wal-dir");
    log_translate(&self);
    clients_translate(&self);
    members_translate(&self);
    limits_translate(&self);
    int rc = self.rc ? self.rc : loading_finish(&self.loading);
    history_default(&self);
    return out->command == SETTINGS_RUN ? rc : 0; /* --help and --version never fail */
}
