/* value.c: the settings by name, and what each takes.
 *
 * Owns the one table of names. Knows nothing of where a value comes from but its origin.
 */
#include "broker/config/internal.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/address.h"
#include "broker/error.h"
#include "broker/log.h"
#include "broker/text/nearest.h"
#include "broker/text/text.h"

/* Returns NULL, or what was expected instead of `value`. */
typedef const char *setting_check_fn(settings_t *settings, const char *value);

static const char *home_set(settings_t *settings, const char *value);
static const char *addr_set(settings_t *settings, const char *value);
static const char *raft_addr_set(settings_t *settings, const char *value);
static const char *advertise_set(settings_t *settings, const char *value);
static const char *raft_advertise_set(settings_t *settings, const char *value);
static const char *peers_add(settings_t *settings, const char *value);
static const char *max_request_set(settings_t *settings, const char *value);
static const char *log_level_set(settings_t *settings, const char *value);
static const char *log_format_set(settings_t *settings, const char *value);
static const char *key_set(settings_t *settings, const char *value);
static const char *http_set(settings_t *settings, const char *value);
static const char *http_host_set(settings_t *settings, const char *value);
static const char *actors_set(settings_t *settings, const char *value);
static const char *quota_set(settings_t *settings, const char *value);
static const char *election_timeout_set(settings_t *settings, const char *value);
static const char *power_loss_wait_set(settings_t *settings, const char *value);
static const char *witness_dir_set(settings_t *settings, const char *value);
static const char *etcd_set(settings_t *settings, const char *value);
static const char *etcd_advertise_set(settings_t *settings, const char *value);
static const char *etcd_cert_set(settings_t *settings, const char *value);
static const char *etcd_key_set(settings_t *settings, const char *value);
static const char *etcd_ca_set(settings_t *settings, const char *value);
static const char *etcd_client_cert_auth_set(settings_t *settings, const char *value);
static const char *etcd_token_ttl_set(settings_t *settings, const char *value);
static const char *etcd_progress_set(settings_t *settings, const char *value);
static const char *etcd_version_set(settings_t *settings, const char *value);
static const char *max_txn_ops_set(settings_t *settings, const char *value);
static const char *history_size_set(settings_t *settings, const char *value);
static const char *history_age_set(settings_t *settings, const char *value);
static const char *history_previous_set(settings_t *settings, const char *value);
static const char *group_commit_set(settings_t *settings, const char *value);

/* Decides what happens to characters that were pasted by mistake. */
typedef enum { FORM_TEXT, FORM_ADDRESSES, FORM_PATH } form_t;

static const struct {
    const char *name, *environment;
    setting_check_fn *set;
    form_t form;
} table[SETTING_COUNT] = {
    [SETTING_HOME] = {"home", "DRAX_HOME", home_set, FORM_PATH},
    [SETTING_ADDR] = {"addr", "DRAX_ADDR", addr_set, FORM_ADDRESSES},
    [SETTING_RAFT_ADDR] = {"raft-addr", "DRAX_RAFT_ADDR", raft_addr_set, FORM_ADDRESSES},
    [SETTING_ADVERTISE] = {"advertise", "DRAX_ADVERTISE", advertise_set, FORM_ADDRESSES},
    [SETTING_RAFT_ADVERTISE] = {"raft-advertise", "DRAX_RAFT_ADVERTISE", raft_advertise_set,
                                FORM_ADDRESSES},
    [SETTING_PEER] = {"peer", "DRAX_PEER", peers_add, FORM_ADDRESSES},
    [SETTING_MAX_REQUEST] = {"max-request", "DRAX_MAX_REQUEST", max_request_set, FORM_TEXT},
    [SETTING_LOG_LEVEL] = {"log-level", "DRAX_LOG_LEVEL", log_level_set, FORM_TEXT},
    [SETTING_KEY] = {"key", "DRAX_KEY", key_set, FORM_PATH},
    [SETTING_HTTP] = {"http", "DRAX_HTTP", http_set, FORM_ADDRESSES},
    [SETTING_HTTP_HOST] = {"http-host", "DRAX_HTTP_HOST", http_host_set, FORM_TEXT},
    [SETTING_ACTORS] = {"actors", "DRAX_ACTORS", actors_set, FORM_TEXT},
    [SETTING_QUOTA] = {"quota", "DRAX_QUOTA", quota_set, FORM_TEXT},
    [SETTING_ELECTION_TIMEOUT] = {"election-timeout", "DRAX_ELECTION_TIMEOUT", election_timeout_set,
                                  FORM_TEXT},
    [SETTING_POWER_LOSS_WAIT] = {"power-loss-wait", "DRAX_POWER_LOSS_WAIT", power_loss_wait_set,
                                 FORM_TEXT},
    [SETTING_WITNESS_DIR] = {"witness-dir", "DRAX_WITNESS_DIR", witness_dir_set, FORM_PATH},
    [SETTING_ETCD] = {"etcd", "DRAX_ETCD", etcd_set, FORM_ADDRESSES},
    [SETTING_ETCD_ADVERTISE] = {"etcd-advertise", "DRAX_ETCD_ADVERTISE", etcd_advertise_set,
                                FORM_ADDRESSES},
    [SETTING_ETCD_CERT] = {"etcd-cert", "DRAX_ETCD_CERT", etcd_cert_set, FORM_PATH},
    [SETTING_ETCD_KEY] = {"etcd-key", "DRAX_ETCD_KEY", etcd_key_set, FORM_PATH},
    [SETTING_ETCD_CA] = {"etcd-ca", "DRAX_ETCD_CA", etcd_ca_set, FORM_PATH},
    [SETTING_ETCD_CLIENT_CERT_AUTH] = {"etcd-client-cert-auth", "DRAX_ETCD_CLIENT_CERT_AUTH",
                                       etcd_client_cert_auth_set, FORM_TEXT},
    [SETTING_ETCD_TOKEN_TTL] = {"etcd-token-ttl", "DRAX_ETCD_TOKEN_TTL", etcd_token_ttl_set,
                                FORM_TEXT},
    [SETTING_ETCD_PROGRESS_INTERVAL] = {"etcd-progress-interval", "DRAX_ETCD_PROGRESS_INTERVAL",
                                        etcd_progress_set, FORM_TEXT},
    [SETTING_ETCD_VERSION] = {"etcd-version", "DRAX_ETCD_VERSION", etcd_version_set, FORM_TEXT},
    [SETTING_MAX_TXN_OPS] = {"max-txn-ops", "DRAX_MAX_TXN_OPS", max_txn_ops_set, FORM_TEXT},
    [SETTING_HISTORY_SIZE] = {"history-size", "DRAX_HISTORY_SIZE", history_size_set, FORM_TEXT},
    [SETTING_HISTORY_AGE] = {"history-age", "DRAX_HISTORY_AGE", history_age_set, FORM_TEXT},
    [SETTING_HISTORY_PREVIOUS] = {"history-previous", "DRAX_HISTORY_PREVIOUS", history_previous_set,
                                  FORM_TEXT},
    [SETTING_LOG_FORMAT] = {"log-format", "DRAX_LOG_FORMAT", log_format_set, FORM_TEXT},
    [SETTING_GROUP_COMMIT] = {"group-commit", "DRAX_GROUP_COMMIT", group_commit_set, FORM_TEXT},
};

int setting_store(loading_t *self, setting_t setting, origin_t origin, const char *where,
                  const char *value) {
    settings_t ignored = {0};
    settings_t *target = self->settings;
    if (self->origins[setting] > origin)
        target = &ignored; /* still checked: a bad file is bad even where it is overridden */
    int code = origin == ORIGIN_FLAG ? DRAX_EUSAGE : DRAX_ECONFIG;
    form_t form = table[setting].form;
    char clean[LIMIT_PEERS_BYTES], shown[128], hint[TEXT_HINT_BYTES];
    log_escape(shown, sizeof shown, value, strlen(value));
    const char *expected = "printable text", *advice = NULL;
    bool pasted = form != FORM_PATH && text_hint(hint, value)[0];
    const char *taken = pasted ? text_plain_copy(clean, sizeof clean, value) : value;
    if (form == FORM_PATH && target == self->settings && path_mistyped(value, hint))
        return loading_fail(self, code,
                            "%s: the path '%s' contains %s. Remove that character, or if it is "
                            "intended, create the path first",
                            where, shown, hint);
    if (form == FORM_ADDRESSES && (setting != SETTING_ADVERTISE || strcmp(taken, "auto") != 0)) {
        advice = text_endpoints_clean(clean, sizeof clean, value, setting == SETTING_PEER);
        taken = advice ? "" : clean;
    }
    bool etcd = setting == SETTING_ETCD || setting == SETTING_ETCD_ADVERTISE;
    if (etcd && target == self->settings && strcasestr(value, "https://"))
        self->etcd_https = true; /* cleaning has dropped the scheme */
    if (setting_printable(taken) || taken[0] == '\0')
        expected = table[setting].set(target, taken);
    if (expected)
        return loading_fail(self, code, "%s: expected %s, not '%s'%s%s%s", where, expected, shown,
                            text_hint(hint, value), advice ? "; " : "", advice ? advice : "");
    if (target == self->settings)
        self->origins[setting] = origin;
    return 0;
}

int loading_fail(loading_t *self, int code, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(self->detail, self->detail_size, format, arguments);
    va_end(arguments);
    return code;
}

const char *setting_name(setting_t setting) {
    return table[setting].name;
}

const char *setting_environment(setting_t setting) {
    return table[setting].environment;
}

static bool name_is(const char *typed, const char *name) {
    for (; *name; typed++, name++)
        if ((*typed == '_' ? '-' : tolower((unsigned char) *typed)) != *name)
            return false;
    return *typed == '\0';
}

int setting_find(const char *name) {
    for (int setting = 0; setting < SETTING_COUNT; setting++)
        if (name_is(name, table[setting].name))
            return setting;
    return -1;
}

const char *setting_nearest(const char *name) {
    nearest_t nearest = {.word = name};
    for (int setting = 0; setting < SETTING_COUNT; setting++)
        nearest_add(&nearest, table[setting].name);
    return nearest.found;
}

bool setting_printable(const char *value) {
    if (value[0] == '\0')
        return false;
    for (; *value; value++)
        if ((unsigned char) *value < 0x20 || *value == 0x7f)
            return false;
    return true;
}

static bool path_copy(char *out, size_t room, const char *value) {
    size_t size = strlen(value);
    if (size < 1 || size >= room)
        return false;
    memcpy(out, value, size + 1);
    return true;
}

static const char *home_set(settings_t *settings, const char *value) {
    bool fits = path_copy(settings->home, sizeof settings->home, value);
    return fits ? NULL : "the path of a directory";
}

static const char *address_set(char out[LIMIT_ADDR_BYTES], const char *value, bool wildcard) {
    if (!address_valid(value))
        return "HOST:PORT";
    if (!wildcard && address_wildcard(value))
        return "HOST:PORT that others can connect to";
    memcpy(out, value, strlen(value) + 1); /* a valid address fits */
    return NULL;
}

static const char *addr_set(settings_t *settings, const char *value) {
    return address_set(settings->addr, value, true);
}

static const char *raft_addr_set(settings_t *settings, const char *value) {
    return address_set(settings->raft_addr, value, true);
}

static const char *advertise_set(settings_t *settings, const char *value) {
    if (strcmp(value, "auto") != 0)
        return address_set(settings->advertise, value, false);
    strcpy(settings->advertise, "auto"); /* until the defaults are filled in */
    return NULL;
}

static const char *raft_advertise_set(settings_t *settings, const char *value) {
    return address_set(settings->raft_advertise, value, false);
}

/* HOST:PORT[,HOST:PORT…]; nothing may be empty. */
static const char *peers_add(settings_t *settings, const char *value) {
    static const char expected[] = "HOST:PORT[,HOST:PORT...]";
    for (;;) {
        char peer[LIMIT_ADDR_BYTES];
        size_t size = strcspn(value, ",");
        if (size >= sizeof peer)
            return expected;
        memcpy(peer, value, size);
        peer[size] = '\0';
        if (settings->peer_count == SETTINGS_PEERS_MAX)
            return "no more than 16 peers";
        if (address_set(settings->peers[settings->peer_count], peer, false))
            return expected;
        settings->peer_count++;
        if (value[size] == '\0')
            return NULL;
        value += size + 1;
    }
}

_Static_assert(SETTINGS_PEERS_MAX == 16, "a text above says so");
_Static_assert(LIMIT_REQUEST_MIN_BYTES == 1024 && LIMIT_REQUEST_MAX_BYTES == 16777216,
               "a text below says so");

static const char *max_request_set(settings_t *settings, const char *value) {
    static const char expected[] = "bytes from 1024 to 16777216";
    uint64_t bytes;
    if (!text_size_parse(value, &bytes) || bytes < LIMIT_REQUEST_MIN_BYTES ||
        bytes > LIMIT_REQUEST_MAX_BYTES)
        return expected;
    settings->max_request_bytes = bytes;
    return NULL;
}

_Static_assert(SETTINGS_QUOTA_LEAST_BYTES == 16u << 20, "a text below says so");

static const char *quota_set(settings_t *settings, const char *value) {
    uint64_t bytes;
    if (!text_size_parse(value, &bytes) || (bytes && bytes < SETTINGS_QUOTA_LEAST_BYTES))
        return "a size of at least 16MiB, for example 8GiB, or 0 for no quota";
    settings->quota_bytes = bytes;
    return NULL;
}

_Static_assert(SETTINGS_ELECTION_TIMEOUT_MIN_MS == 500 && SETTINGS_ELECTION_TIMEOUT_MAX_MS == 10000,
               "a text below says so");

static const char *election_timeout_set(settings_t *settings, const char *value) {
    uint64_t ms;
    if (!text_duration_parse(value, &ms) || ms < SETTINGS_ELECTION_TIMEOUT_MIN_MS ||
        ms > SETTINGS_ELECTION_TIMEOUT_MAX_MS)
        return "a duration from 500ms to 10s, for example 1500ms";
    settings->election_timeout_ms = (uint32_t) ms;
    return NULL;
}

static const char *group_commit_set(settings_t *settings, const char *value) {
    const uint64_t most_ms = 50;
    uint64_t ms;
    if (!text_duration_parse(value, &ms) || ms > most_ms)
        return "a duration of up to 50ms, for example 4ms, or 0 for none";
    settings->group_commit_ms = (uint32_t) ms;
    return NULL;
}

static const char *power_loss_wait_set(settings_t *settings, const char *value) {
    const uint64_t least_ms = 1000, most_ms = UINT64_C(30) * 24 * 3600 * 1000;
    uint64_t ms = UINT32_MAX;
    if (strcasecmp(value, "forever") != 0 &&
        (!text_duration_parse(value, &ms) || ms < least_ms || ms > most_ms))
        return "a duration from 1s to 30 days, for example 5m, or forever";
    settings->power_loss_wait_ms = (uint32_t) ms;
    return NULL;
}

static const char *witness_dir_set(settings_t *settings, const char *value) {
    if (!path_copy(settings->witness_dir, sizeof settings->witness_dir, value))
        return "the path of a directory, or none";
    if (strcmp(value, "none") == 0)
        settings->witness_dir[0] = '\0';
    return NULL;
}

static const char *log_level_set(settings_t *settings, const char *value) {
    int level = log_level_parse(value);
    if (level < 0)
        return "error, warning, info or debug";
    settings->log_level = level;
    return NULL;
}

static const char *log_format_set(settings_t *settings, const char *value) {
    settings->log_json = strcasecmp(value, "json") == 0;
    return settings->log_json || strcasecmp(value, "text") == 0 ? NULL : "text or json";
}

static const char *file_set(char out[LIMIT_PATH_BYTES], const char *value) {
    return path_copy(out, LIMIT_PATH_BYTES, value) ? NULL : "the path of a file";
}

static const char *key_set(settings_t *settings, const char *value) {
    return file_set(settings->key, value);
}

static const char *http_set(settings_t *settings, const char *value) {
    return address_set(settings->http, value, true);
}

static const char *http_host_set(settings_t *settings, const char *value) {
    char hint[TEXT_HINT_BYTES];
    bool fits = path_copy(settings->http_host, sizeof settings->http_host, value);
    bool names = !strpbrk(value, ":/*") && !text_hint(hint, value)[0];
    return fits && names ? NULL : "NAME[,NAME...], without a port";
}

_Static_assert(SETTINGS_ETCD_MAX == 8, "a text below says so");

static const char *etcd_set(settings_t *settings, const char *value) {
    char address[LIMIT_ADDR_BYTES];
    size_t count = 0;
    bool valid = value[0] != '\0';
    for (const char *rest = value; address_next(&rest, address); count++)
        valid = valid && address_valid(address);
    if (!valid)
        return "HOST:PORT[,HOST:PORT...]";
    bool fits =
        count <= SETTINGS_ETCD_MAX && path_copy(settings->etcd, sizeof settings->etcd, value);
    return fits ? NULL : "no more than 8 addresses";
}

static const char *etcd_advertise_set(settings_t *settings, const char *value) {
    return address_set(settings->etcd_advertise, value, false);
}

static const char *etcd_cert_set(settings_t *settings, const char *value) {
    return file_set(settings->etcd_cert, value);
}

static const char *etcd_key_set(settings_t *settings, const char *value) {
    return file_set(settings->etcd_key, value);
}

static const char *etcd_ca_set(settings_t *settings, const char *value) {
    return file_set(settings->etcd_ca, value);
}

static const char *switch_set(bool *out, const char *value) {
    *out = strcasecmp(value, "on") == 0;
    return *out || strcasecmp(value, "off") == 0 ? NULL : "on or off";
}

static const char *etcd_client_cert_auth_set(settings_t *settings, const char *value) {
    return switch_set(&settings->etcd_client_cert_auth, value);
}

static const char *etcd_token_ttl_set(settings_t *settings, const char *value) {
    const uint64_t least_ms = 1000, most_ms = UINT64_C(30) * 24 * 3600 * 1000;
    uint64_t ms;
    if (!text_duration_parse(value, &ms) || ms < least_ms || ms > most_ms)
        return "a duration from 1s to 30 days, for example 1h";
    settings->etcd_token_ttl_s = (uint32_t) (ms / 1000);
    return NULL;
}

_Static_assert(LIMIT_WATCH_IDLE_MIN_MS == 100, "a text below says so");

/* Clients parse it as a semantic version, which has no sign and no leading zero. */
static const char *etcd_version_set(settings_t *settings, const char *value) {
    unsigned minor = 0, patch = 0;
    (void) sscanf(value, "3.%3u.%3u", &minor, &patch);
    snprintf(settings->etcd_version, sizeof settings->etcd_version, "3.%u.%u", minor % 1000,
             patch % 1000);
    return strcmp(value, settings->etcd_version) == 0
               ? NULL
               : "a version of etcd 3, for example " SETTINGS_ETCD_VERSION_DEFAULT;
}

static const char *etcd_progress_set(settings_t *settings, const char *value) {
    const uint64_t most_ms = UINT64_C(24) * 3600 * 1000;
    uint64_t ms;
    if (!text_duration_parse(value, &ms) || ms < LIMIT_WATCH_IDLE_MIN_MS || ms > most_ms)
        return "a duration from 100ms to 24h, for example 5s";
    settings->etcd_progress_ms = (uint32_t) ms;
    return NULL;
}

/* Every release since 0.1.0 applies native transactions of this size, so the nodes of a cluster
 * need neither the same setting nor a certain cluster version. */
_Static_assert(LIMIT_TXN_OPERATIONS == 1024 && LIMIT_TXN_COMPARES >= LIMIT_TXN_OPERATIONS,
               "a text below says so");

static const char *max_txn_ops_set(settings_t *settings, const char *value) {
    unsigned long count = value[strspn(value, "0123456789")] ? 0 : strtoul(value, NULL, 10);
    if (count < 1 || count > LIMIT_TXN_OPERATIONS)
        return "a number from 1 to 1024";
    settings->max_txn_ops = (uint32_t) count;
    return NULL;
}

_Static_assert(SETTINGS_HISTORY_MIN_BYTES >> 20 == 1 && SETTINGS_HISTORY_MAX_BYTES >> 30 == 8,
               "a text below says so");

static const char *history_size_set(settings_t *settings, const char *value) {
    uint64_t bytes;
    if (!text_size_parse(value, &bytes) || bytes < SETTINGS_HISTORY_MIN_BYTES ||
        bytes > SETTINGS_HISTORY_MAX_BYTES)
        return "a size from 1MiB to 8GiB";
    settings->history_bytes = bytes;
    settings->history_size_given = true;
    return NULL;
}

static const char *history_age_set(settings_t *settings, const char *value) {
    const uint64_t least_ms = 1000, most_ms = UINT64_C(30) * 24 * 3600 * 1000;
    uint64_t ms;
    if (!text_duration_parse(value, &ms) || (ms && ms < least_ms) || ms > most_ms)
        return "a duration from 1s to 30 days, for example 10m, or 0 for none";
    settings->history_age_ms = (uint32_t) ms;
    return NULL;
}

static const char *history_previous_set(settings_t *settings, const char *value) {
    return switch_set(&settings->history_previous, value);
}

static const char *actors_set(settings_t *settings, const char *value) {
    settings->threads = strcasecmp(value, "threads") == 0;
    return settings->threads || strcasecmp(value, "processes") == 0 ? NULL : "processes or threads";
}
