/* etcd_flags.c: what `draxd etcd` does with each of etcd's flags, and what draxd advises instead.
 *
 * A flag is ignored only if that lets nobody in whom etcd would keep out. The names are exact,
 * because an unknown switch would take the next flag for its value, and because Kubernetes sets
 * variables such as ETCD_DISCOVERY_PORT.
 */
#include "broker/config/etcd_flags.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/address.h"
#include "broker/error.h"

#define NAME_BYTES 96
#define EXPERIMENTAL "experimental-"
#define NOT_NEEDED "Drax does not need it"
#define NO_REVOCATION "Drax reads no revocation lists, and accepts revoked certificates"
#define NO_NAMES "Drax cannot restrict the names in certificates"
#define NONE SETTING_COUNT

typedef struct etcd_row {
    struct {
        enum { IS_TRANSLATED, IS_IGNORED, IS_REFUSED } treatment;
        etcd_condition_t condition; /* of a refusal; otherwise the flag is ignored */
    };
    setting_t setting;  /* that draxd advises */
    const char *names;  /* separated by spaces; a switch, which needs no value, ends with ? */
    const char *usual;  /* TRANSLATED: the default. REFUSED: the values that are ignored instead */
    const char *remark; /* NULL only if there is a setting; REFUSED: the reason */
} etcd_row_t;

/* clang-format off */
#define TRANSLATED {IS_TRANSLATED, ETCD_ANY_URLS}
#define IGNORED {IS_IGNORED, ETCD_ANY_URLS}
#define REFUSED {IS_REFUSED, ETCD_ANY_URLS}
#define REFUSED_WITH(condition) {IS_REFUSED, ETCD_##condition}
/* clang-format on */

static const etcd_row_t table[] = {
    {TRANSLATED, NONE, "name", "default", NOT_NEEDED ", because a member is known by its address"},
    {TRANSLATED, SETTING_HOME, "data-dir", "", "with a new directory"},
    {TRANSLATED, NONE, "wal-dir", "", "Drax keeps its write-ahead log in --home"},
    {TRANSLATED, SETTING_ETCD, "listen-client-urls", "http://localhost:2379", NULL},
    {TRANSLATED, SETTING_ETCD_ADVERTISE, "advertise-client-urls", "", NULL},
    {TRANSLATED, SETTING_RAFT_ADDR, "listen-peer-urls", "http://localhost:2380", NULL},
    {TRANSLATED, SETTING_RAFT_ADVERTISE, "initial-advertise-peer-urls", "http://localhost:2380",
     NULL},
    {TRANSLATED, SETTING_PEER, "initial-cluster", "", "with the --addr of every node"},
    {TRANSLATED, NONE, "initial-cluster-state", "new",
     NOT_NEEDED ", because a new node asks its --peer nodes whether the cluster exists"},
    {TRANSLATED, SETTING_HTTP, "listen-metrics-urls", "",
     "which also serves a web UI that can show keys"},
    {TRANSLATED, SETTING_ETCD_CERT, "cert-file", "", NULL},
    {TRANSLATED, SETTING_ETCD_KEY, "key-file", "", NULL},
    {TRANSLATED, SETTING_ETCD_CA, "trusted-ca-file", "", "with --etcd-client-cert-auth on"},
    {TRANSLATED, NONE, "client-cert-auth?", "false",
     "use --etcd-client-cert-auth on (DRAX_ETCD_CLIENT_CERT_AUTH=on), with --etcd-ca"},
    {TRANSLATED, SETTING_ETCD, "listen-client-http-urls", "", "which serves gRPC and HTTP"},
    {TRANSLATED, NONE, "cipher-suites", "", "only draxd etcd can restrict the ciphers"},
    {TRANSLATED, NONE, "tls-min-version", "TLS1.2", "only draxd etcd can turn off TLS 1.2"},
    {TRANSLATED, SETTING_ETCD_TOKEN_TTL, "auth-token-ttl", "", NULL},
    {TRANSLATED, SETTING_QUOTA, "quota-backend-bytes", "", NULL},
    {TRANSLATED, SETTING_MAX_REQUEST, "max-request-bytes", "", NULL},
    {TRANSLATED, SETTING_MAX_TXN_OPS, "max-txn-ops", "", NULL},
    {TRANSLATED, SETTING_HISTORY_AGE, "auto-compaction-retention", "", NULL},
    {TRANSLATED, SETTING_HISTORY_AGE, "auto-compaction-mode", "periodic", NULL},
    {TRANSLATED, SETTING_ETCD_PROGRESS_INTERVAL,
     "watch-progress-notify-interval " EXPERIMENTAL "watch-progress-notify-interval", "", NULL},
    {TRANSLATED, SETTING_ELECTION_TIMEOUT, "election-timeout", "", "with a unit, as in 1000ms"},
    {TRANSLATED, NONE, "config-file", "",
     "only draxd etcd reads etcd's file; --config (DRAX_CONFIG) takes a file of Drax's settings"},
    {TRANSLATED, SETTING_LOG_LEVEL, "log-level", "", NULL},
    {TRANSLATED, SETTING_LOG_FORMAT, "log-format", "", NULL},

    {REFUSED_WITH(CLIENT_TLS), NONE, "client-crl-file", "", NO_REVOCATION},
    {REFUSED_WITH(PEER_TLS), NONE, "peer-crl-file", "", NO_REVOCATION},
    {REFUSED_WITH(CLIENT_TLS), NONE, "client-cert-allowed-hostname", "", NO_NAMES},
    {REFUSED_WITH(PEER_TLS), NONE, "peer-cert-allowed-cn peer-cert-allowed-hostname", "", NO_NAMES},
    {REFUSED_WITH(ANY_TLS), NONE, "tlsinfo", "", /* the file can set fields of etcd's Go structs */
     "Drax takes TLS settings only from client-transport-security, and reads no revocation lists"},
    {REFUSED_WITH(CLIENT_PLAIN), NONE, "host-whitelist hostwhitelist", "*",
     "Drax serves the etcd API under every host name"},
    {REFUSED, NONE, "enable-grpc-gateway?", "true", "Drax always serves JSON beside gRPC"},
    {REFUSED_WITH(ANY_TLS), NONE, "tls-max-version", "TLS1.3", "Drax always accepts TLS 1.3"},
    {REFUSED_WITH(CLIENT_TLS_WITHOUT_FILES), SETTING_ETCD_CERT, "auto-tls?", "false",
     "drax-cli cert new creates a certificate"},
    {REFUSED, NONE, "auth-token", "simple",
     "Drax always issues simple tokens, which each use extends"},
    {REFUSED, NONE, "bcrypt-cost", "10", "Drax hashes passwords with a cost of 10"},
    {REFUSED, NONE, "root-password root-password-file", "", /* variables of Bitnami's image */
     "Drax adds no user by itself, so run etcdctl user add root and etcdctl auth enable"},
    {REFUSED, NONE, "force-new-cluster?", "false",
     "run drax-cli doctor to recover from a loss of quorum"},
    {REFUSED, SETTING_PEER, "discovery discovery-srv discovery-endpoints discovery-token", "",
     "Drax needs a fixed list of members"},
    {REFUSED, NONE, EXPERIMENTAL "enable-v2v3 proxy", "false off",
     "Drax has no v2 API and no proxy"},

    /* These may also begin with EXPERIMENTAL. */
    {IGNORED, SETTING_KEY,
     "peer-cert-file peer-key-file peer-client-cert-file peer-client-key-file peer-auto-tls? "
     "peer-trusted-ca-file peer-client-cert-auth? peer-skip-client-san-verification?",
     "", "with a cluster secret file from drax-cli key new"},
    {IGNORED, SETTING_PEER, /* these only modify a discovery */
     "discovery-srv-name discovery-proxy discovery-dial-timeout discovery-request-timeout "
     "discovery-keepalive-time discovery-keepalive-timeout discovery-insecure-transport? "
     "discovery-insecure-skip-tls-verify? discovery-cert discovery-key discovery-cacert "
     "discovery-user discovery-password",
     "", "because Drax needs a fixed list of members"},
    {IGNORED, SETTING_ELECTION_TIMEOUT, "heartbeat-interval", "", "with a unit, as in 1000ms"},
    {IGNORED, SETTING_LOG_LEVEL, "debug? log-package-levels", "", NULL},
    {IGNORED, SETTING_LOG_FORMAT, "logger", "", NULL},
    {IGNORED, NONE, "enable-v2?", "", "Drax has no v2 API"},
    {IGNORED, NONE, "cors", "", "Drax refuses all requests from browsers"},
    {IGNORED, NONE, "log-output log-outputs enable-log-rotation? log-rotation-config-json", "",
     "Drax always logs to standard error"},
    {IGNORED, NONE,
     "initial-corrupt-check? corrupt-check-time compact-hash-check-enabled? "
     "compact-hash-check-time",
     "", NOT_NEEDED ", because its members always compare their data"},
    {IGNORED, NONE,
     "snapshot-count snapshot-catchup-entries max-snapshots max-wals metrics "
     "backend-batch-interval backend-batch-limit backend-bbolt-freelist-type pre-vote? "
     "strict-reconfig-check? initial-election-tick-advance? grpc-keepalive-min-time "
     "grpc-keepalive-interval grpc-keepalive-timeout raft-read-timeout raft-write-timeout "
     "enable-lease-checkpoint? enable-lease-checkpoint-persist? compaction-batch-limit "
     "compaction-sleep-interval downgrade-check-time txn-mode-write-with-shared-buffer? "
     "bootstrap-defrag-threshold-megabytes stop-grpc-service-on-defrag? v2-deprecation "
     "discovery-fallback proxy-failure-wait proxy-refresh-interval proxy-dial-timeout "
     "proxy-write-timeout proxy-read-timeout self-signed-cert-validity",
     "", NOT_NEEDED},
    {IGNORED, NONE,
     "client-cert-file client-key-file max-concurrent-streams max-learners enable-pprof? "
     "unsafe-no-fsync? socket-reuse-port? socket-reuse-address? feature-gates memory-mlock? "
     "warning-apply-duration warning-unary-request-duration enable-distributed-tracing? "
     "distributed-tracing-address distributed-tracing-service-name distributed-tracing-instance-id "
     "distributed-tracing-sampling-rate next-cluster-version-compatible? initial-cluster-token",
     "", "Drax has no such setting"},
};

#define ROWS (sizeof table / sizeof *table)
static_assert(ROWS <= ETCD_FLAG_ROWS_MAX, "each row needs room for a value");

/* The end of `word` in `list`, or NULL. */
static const char *word_find(const char *list, const char *word) {
    for (size_t size; *(list += strspn(list, "? ")); list += size) {
        size = strcspn(list, "? ");
        if (size == strlen(word) && strncmp(list, word, size) == 0)
            return list + size;
    }
    return NULL;
}

typedef struct etcd_flag {
    const etcd_row_t *row; /* NULL: etcd has no such flag */
    bool is_switch;
} etcd_flag_t;

static etcd_flag_t flag_find(const char *name) {
    size_t prefix = strncmp(name, EXPERIMENTAL, strlen(EXPERIMENTAL)) ? 0 : strlen(EXPERIMENTAL);
    for (const etcd_row_t *row = table; row < table + ROWS; row++) {
        const char *end =
            word_find(row->names, row->treatment == IS_IGNORED ? name + prefix : name);
        if (end)
            return (etcd_flag_t){row, *end == '?'};
    }
    return (etcd_flag_t){0};
}

/* Turns --data-dir=DIR, -data-dir and ETCD_DATA_DIR into data-dir. */
static void name_read(char out[NAME_BYTES], const char *word) {
    word +=
        strncmp(word, ETCD_PREFIX, strlen(ETCD_PREFIX)) ? strspn(word, "-") : strlen(ETCD_PREFIX);
    snprintf(out, NAME_BYTES, "%.*s", (int) strcspn(word, "="), word);
    for (char *at = out; *at; at++)
        *at = (char) (*at == '_' ? '-' : tolower((unsigned char) *at));
}

/* ---- reading, for draxd etcd ---- */

void etcd_flag_ignore(etcd_flags_t *self, const char *word) {
    size_t used = strlen(self->start->ignored);
    snprintf(self->start->ignored + used, sizeof self->start->ignored - used, " %.*s",
             (int) strcspn(word, "="), word);
}

bool etcd_number_read(const char *text, double *out) {
    char plain[NAME_BYTES] = "", *end;
    for (size_t size = 0; *text && size < sizeof plain - 1; text++)
        if (*text != '_' || !size)
            plain[size++] = (char) tolower((unsigned char) *text);
    int base = strncmp(plain, "0b", 2) == 0 ? 2 : strncmp(plain, "0o", 2) == 0 ? 8 : 0;
    const char *digits = base ? plain + 2 : plain;
    *out = (double) strtoll(digits, &end, base);
    if (*end && !plain[strspn(plain, "0123456789+-.e")]) /* strtod alone would also take nan */
        *out = strtod(plain, &end);
    return !*text && !*end && end != digits;
}

/* Whether the value of a refused flag would make etcd differ from Drax. */
static bool value_asks(const etcd_row_t *row, const char *value) {
    double cost;
    if (!value[0])
        return word_find(row->names, "auth-token"); /* which then turns passwords off */
    if (word_find(row->names, "bcrypt-cost") && etcd_number_read(value, &cost))
        return cost > 10 && cost <= 31;      /* etcd replaces an impossible cost with 10 */
    if (word_find(row->names, "auth-token")) /* the type comes before its options */
        return strcmp(value, "simple") != 0 && strncmp(value, "simple,", strlen("simple,")) != 0;
    if (word_find(row->names, "host-whitelist"))
        return !address_listed(value, row->usual); /* etcd then ignores the rest of the list */
    return !word_find(row->usual, value);
}

int etcd_flags_check(etcd_flags_t *self, etcd_condition_t condition) {
    int code = self->refusals[condition].code;
    return code ? loading_fail(self->loading, code, "%s", self->refusals[condition].text) : 0;
}

/* Messages have only the name in `word`, because a value may be a secret. */
static int value_take(etcd_flags_t *self, etcd_flag_t flag, const char *word, const char *value) {
    const etcd_row_t *row = flag.row;
    bool variable = strncmp(word, ETCD_PREFIX, strlen(ETCD_PREFIX)) == 0;
    int code = word[0] == '-' ? DRAX_EUSAGE : DRAX_ECONFIG, size = (int) strcspn(word, "=");
    if (flag.is_switch && value)
        value = word_find("1 t T true True TRUE", value)      ? "true"
                : word_find("0 f F false False FALSE", value) ? "false"
                                                              : NULL;
    if (!value)
        return loading_fail(self->loading, code, "%.*s: expected %s", size, word,
                            flag.is_switch ? "true or false" : "a value");
    if (row->treatment == IS_REFUSED && value_asks(row, value)) {
        self->refusals[row->condition].code = code;
        snprintf(self->refusals[row->condition].text, sizeof self->refusals->text,
                 "%.*s is not supported: %s", size, word, row->remark);
    }
    if (variable && self->values[row - table])
        return loading_fail(self->loading, code, "%.*s conflicts with its flag: set only one", size,
                            word);
    if (row->treatment == IS_TRANSLATED)
        self->values[row - table] = value;
    else
        etcd_flag_ignore(self, word);
    return etcd_flags_check(self, ETCD_ANY_URLS);
}

/* As in etcd, no flag or variable counts beside a file. */
static int given_take(etcd_flags_t *self, etcd_flag_t flag, const char *word, const char *value) {
    if (!self->config)
        return value_take(self, flag, word, value);
    if (!word_find(flag.row->names, "config-file"))
        etcd_flag_ignore(self, word);
    return 0;
}

static int variables_read(etcd_flags_t *self) {
    int rc = 0;
    for (char *const *entry = environ; !rc && entry && *entry; entry++) {
        char name[NAME_BYTES];
        const char *equals = *entry + strspn(*entry, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");
        if (strncmp(*entry, ETCD_PREFIX, strlen(ETCD_PREFIX)) != 0 || *equals != '=' || !equals[1])
            continue;
        name_read(name, *entry);
        etcd_flag_t flag = flag_find(name);
        rc = flag.row ? given_take(self, flag, *entry, equals + 1) : 0;
    }
    return rc;
}

/* The flag that a key of the file stands for, if etcd obeys the key in that section. */
static etcd_flag_t key_find(const char *section, const char *key) {
    char name[NAME_BYTES];
    name_read(name, key);
    if (strcasecmp(name, key) != 0)
        return (etcd_flag_t){0};
    bool client = strcasecmp(section, "client-transport-security") == 0;
    bool peer = strcasecmp(section, "peer-transport-security") == 0;
    if ((client || peer) && word_find("allowed-cn allowed-hostname", name))
        return flag_find(client ? "client-cert-allowed-hostname" : "peer-cert-allowed-cn");
    if (strcasestr(section, "TLSInfo"))
        return flag_find("tlsinfo");
    if (strcasecmp(section, "discovery-config") == 0 && word_find("discovery-token", name))
        return flag_find(name);
    bool of_tls = word_find("cert-file key-file trusted-ca-file client-cert-auth auto-tls", name);
    return (of_tls ? client : !section[0]) ? flag_find(name) : (etcd_flag_t){0};
}

static int entry_take(etcd_flags_t *self, const etcd_config_entry_t *entry) {
    char path[NAME_BYTES], shown[NAME_BYTES];
    const etcd_flag_t as_section = key_find("", entry->section);
    if (as_section.row) /* its value is a mapping */
        return value_take(self, as_section, entry->section, NULL);
    snprintf(path, sizeof path, "%s%s%s", entry->section, entry->section[0] ? "." : "", entry->key);
    const etcd_flag_t flag = key_find(entry->section, entry->key);
    log_escape(shown, sizeof shown, path, strlen(path));
    if (flag.row)
        return value_take(self, flag, shown, entry->value);
    etcd_flag_ignore(self, shown);
    return 0;
}

typedef struct argument {
    const char *word;
    char name[NAME_BYTES];
    etcd_flag_t flag;
    const char *value; /* NULL: it is missing */
} argument_t;

/* Takes the next flag and its value off `*words`. Returns false if none is left. */
static bool argument_next(char *const **words, argument_t *out) {
    char *const *at = *words;
    if (!*at || (strcmp(*at, "--") == 0 && !at[1]))
        return false;
    *out = (argument_t){.word = *at++};
    if (out->word[0] == '-')
        name_read(out->name, out->word);
    out->flag = flag_find(out->name);
    const char *equals = strchr(out->word, '=');
    if (equals)
        out->value = equals + 1;
    else if (out->flag.is_switch)
        out->value = "true";
    else if (*at)
        out->value = *at++;
    *words = at;
    return true;
}

const char *settings_etcd_config_path(char *const *words) {
    const char *path = "";
    for (argument_t given; argument_next(&words, &given);) {
        if (!given.flag.row || !given.value)
            return NULL;
        if (strcmp(given.name, "config-file") == 0)
            path = given.value;
    }
    if (!path[0])
        path = getenv(ETCD_PREFIX "CONFIG_FILE");
    return path && path[0] ? path : NULL;
}

int etcd_flags_read(etcd_flags_t *self, char *const *words) {
    for (argument_t given; argument_next(&words, &given);) {
        char shown[NAME_BYTES];
        if (word_find("h help version", given.name)) {
            self->loading->settings->command =
                given.name[0] == 'h' ? SETTINGS_HELP : SETTINGS_VERSION;
            return 0;
        }
        if (!given.flag.row)
            return loading_fail(
                self->loading, DRAX_EUSAGE, "'%s' is not a flag of etcd 3.4 to 3.6",
                log_escape(shown, sizeof shown, given.word, strcspn(given.word, "=")));
        int rc = given_take(self, given.flag, given.word, given.value);
        if (rc)
            return rc;
    }
    int rc = variables_read(self);
    for (size_t i = 0; !rc && self->config && i < self->config->count; i++)
        rc = entry_take(self, &self->config->entries[i]);
    return rc;
}

const char *etcd_flag(const etcd_flags_t *self, const char *name) {
    const etcd_row_t *row = flag_find(name + strlen("--")).row;
    assert(row && row->treatment == IS_TRANSLATED);
    const char *value = self->values[row - table];
    return value && value[0] ? value : row->usual;
}

void etcd_flags_list(bool refused, char *out, size_t size) {
    out[0] = '\0';
    for (const etcd_row_t *row = table; row < table + ROWS; row++) {
        const char *name =
            row->treatment == (refused ? IS_REFUSED : IS_TRANSLATED) ? row->names : "";
        for (size_t length; *(name += strspn(name, "? ")); name += length) {
            const size_t used = strlen(out);
            length = strcspn(name, "? ");
            snprintf(out + used, size - used, "%s--%.*s", used ? " " : "", (int) length, name);
        }
    }
}

/* ---- advice, for draxd ---- */

bool etcd_advice(const char *word, char out[ETCD_ADVICE_BYTES]) {
    char name[NAME_BYTES];
    name_read(name, word);
    const etcd_row_t *row = flag_find(name).row;
    if (!row)
        return false;
    const char *separator = !row->remark ? "" : row->treatment == IS_REFUSED ? "; " : ", ";
    if (row->setting == NONE)
        snprintf(out, ETCD_ADVICE_BYTES, "%s", row->remark);
    else
        snprintf(out, ETCD_ADVICE_BYTES, "use --%s (%s)%s%s", setting_name(row->setting),
                 setting_environment(row->setting), separator, row->remark ? row->remark : "");
    return true;
}

bool settings_etcd_flag(const char *word, char *out, size_t size) {
    char name[NAME_BYTES], shown[NAME_BYTES], advice[ETCD_ADVICE_BYTES];
    name_read(name, word);
    bool also_ours = word[0] == '-' && word[1] == '-' &&
                     (setting_find(name) >= 0 || strcmp(name, "data-dir") == 0);
    if (word[0] != '-' || also_ours || !etcd_advice(word, advice))
        return false;
    snprintf(out, size, "%s is a flag of etcd: %s",
             log_escape(shown, sizeof shown, word, strcspn(word, "=")), advice);
    return true;
}
