/* etcd_translation.c: turns the values of etcd's flags into settings. The first error counts. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/address.h"
#include "broker/base/minmax.h"
#include "broker/config/etcd_flags.h"
#include "broker/error.h"

#define HOUR_MS 3600000u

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

static void store(translation_t *self, const char *flag, setting_t setting, const char *value) {
    if (!self->rc && value[0])
        self->rc = setting_store(&self->loading, setting, ORIGIN_FLAG, flag, value);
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
    bool plain, tls;             /* whether some have http://, and whether some have https:// */
    char best[LIMIT_ADDR_BYTES]; /* the first that is not on loopback, or else the last; or "" */
} urls_t;

static urls_t urls_parse(translation_t *self, const char *flag, const char *list) {
    urls_t urls = {0};
    for (char url[LIMIT_ADDR_BYTES]; address_next(&list, url);) {
        char scheme[8] = "";
        int host = 0;
        (void) sscanf(url, " %7[a-z]://%n", scheme, &host);
        bool plain = strcmp(scheme, "http") == 0, tls = strcmp(scheme, "https") == 0;
        if (!host || !url[host] || !(plain || tls))
            refuse(self, flag, "http://HOST:PORT or https://HOST:PORT");
        urls.plain |= plain;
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

static void clients_translate(translation_t *self) {
    const urls_t clients = urls_of(self, "--listen-client-urls");
    if (clients.plain && clients.tls)
        refuse(self, "--listen-client-urls", "either http:// or https:// in all URLs");
    copy(self, "--listen-client-urls", SETTING_ETCD);
    char advertised[LIMIT_ADDR_BYTES];
    address_local(advertised, urls_of(self, "--advertise-client-urls").best);
    store(self, "--advertise-client-urls", SETTING_ETCD_ADVERTISE, advertised);
    if (urls_of(self, "--listen-metrics-urls").tls)
        refuse(self, "--listen-metrics-urls", "http://, because only the client URLs can have TLS");
    copy(self, "--listen-metrics-urls", SETTING_HTTP);
    if (!clients.tls) { /* etcd ignores these too */
        ignore(self, "--cert-file");
        ignore(self, "--key-file");
        ignore(self, "--trusted-ca-file");
        ignore(self, "--client-cert-auth");
        return;
    }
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

/* Makes the other members of NAME=URL,... the peers, and returns this member's URL. */
static urls_t peers_translate(translation_t *self, const char *flag) {
    const char *list = etcd_flag(&self->flags, flag);
    urls_t own = {0};
    self->loading.origins[SETTING_PEER] = ORIGIN_FLAG; /* so that DRAX_PEER adds none */
    if (!list[0] || flag_is(self, flag, "default=http://localhost:2380"))
        return own;
    for (char entry[LIMIT_ADDR_BYTES]; address_next(&list, entry);) {
        char *url = entry;
        bool is_own = flag_is(self, "--name", strsep(&url, "="));
        const urls_t member = urls_parse(self, flag, url ? url : "");
        if (!member.best[0] || (is_own && own.best[0]))
            refuse(self, flag, "NAME=URL once for each member");
        if (is_own)
            own = member;
        else
            store(self, flag, SETTING_PEER, member.best);
    }
    if (!own.best[0])
        refuse(self, flag, "an entry with this member's --name");
    return own;
}

/* The peer port becomes --addr, because that is where nodes find each other. */
static void members_translate(translation_t *self) {
    bool founds = flag_is(self, "--initial-cluster-state", "new");
    if (!founds && !flag_is(self, "--initial-cluster-state", "existing"))
        refuse(self, "--initial-cluster-state", "new or existing");
    self->flags.start->existing = !founds;
    const urls_t own = peers_translate(self, "--initial-cluster");
    if (!self->loading.settings->peer_count) {
        default_store(self, SETTING_WITNESS_DIR, "none"); /* a test leaves no file behind */
        return;
    }
    store(self, "--listen-peer-urls", SETTING_ADDR, urls_of(self, "--listen-peer-urls").best);
    store(self, "--initial-cluster", SETTING_ADVERTISE, own.best);
    if (founds) /* a node that is not among its own peers can only join */
        store(self, "--initial-cluster", SETTING_PEER, own.best);
}

/* ---- limits and the log ---- */

/* Stores the nearest value in the setting's range. A plain number counts `unit` bytes or
 * milliseconds, and 0 leaves the default. */
static void number_translate(translation_t *self, const char *flag, setting_t setting,
                             uint64_t unit) {
    const setting_row_t *row = setting_row(setting);
    const char *text = etcd_flag(&self->flags, flag);
    char *end;
    uint64_t number = strtoull(text, &end, 0);
    number = MIN_OF(number, LIMIT_INTEGER / unit) * unit;
    if (text[0] == '-' || (*end && !row->type->read(text, &number)))
        refuse(self, flag, "a number or a duration that is not negative");
    if (!number)
        return;
    number = MAX_OF(number, row->least);
    setting_number_set(row, self->loading.settings, row->most ? MIN_OF(number, row->most) : number);
    self->loading.origins[setting] = ORIGIN_FLAG;
}

static void limits_translate(translation_t *self) {
    default_store(self, SETTING_QUOTA, "2GiB");
    default_store(self, SETTING_ETCD_TOKEN_TTL, "5m");
    default_store(self, SETTING_ETCD_PROGRESS_INTERVAL, "10m");
    default_store(self, SETTING_ELECTION_TIMEOUT, "1s");
    if (strtoll(etcd_flag(&self->flags, "--quota-backend-bytes"), NULL, 0) < 0)
        store(self, "--quota-backend-bytes", SETTING_QUOTA, "0");
    else
        number_translate(self, "--quota-backend-bytes", SETTING_QUOTA, 1);
    number_translate(self, "--auth-token-ttl", SETTING_ETCD_TOKEN_TTL, 1000);
    number_translate(self, "--watch-progress-notify-interval", SETTING_ETCD_PROGRESS_INTERVAL, 1);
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

int settings_load_etcd(settings_t *out, etcd_start_t *start, char *const *words, char *detail,
                       size_t detail_size) {
    translation_t self = {.flags = {.loading = &self.loading, .start = start},
                          .loading = loading_begin(out, detail, detail_size)};
    *start = (etcd_start_t){0};
    store(&self, "etcd", SETTING_AS_ETCD, "on");
    self.rc = etcd_flags_read(&self.flags, words);
    char home[LIMIT_PATH_BYTES];
    snprintf(home, sizeof home, "%s.etcd", etcd_flag(&self.flags, "--name"));
    if (flag_is(&self, "--data-dir", ""))
        store(&self, "--name", SETTING_HOME, home);
    copy(&self, "--data-dir", SETTING_HOME);
    log_translate(&self);
    clients_translate(&self);
    members_translate(&self);
    limits_translate(&self);
    int rc = self.rc ? self.rc : loading_finish(&self.loading);
    return out->command == SETTINGS_RUN ? rc : 0; /* --help and --version never fail */
}
