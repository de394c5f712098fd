/* etcd_flags.c: what to do about each of etcd's flags, for an operator who replaces etcd by draxd.
 *
 * These flags are never followed. Each of them would need others to be followed too, and a node
 * that has half of etcd's configuration could start without TLS or outside its cluster.
 */
#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "broker/config/internal.h"

#define NAME_BYTES 96
#define NOT_NEEDED "Drax does not need it"

/* The first row with a matching pattern counts. */
static const struct {
    const char *patterns; /* separated by spaces */
    setting_t setting;    /* that replaces the flag; SETTING_COUNT: there is none */
    const char *remark;   /* NULL only if there is a setting */
} table[] = {
    {"data-dir", SETTING_HOME, "with a new directory"},
    {"listen-client-urls listen-client-http-urls", SETTING_ETCD, NULL},
    {"advertise-client-urls", SETTING_ETCD_ADVERTISE, NULL},
    {"listen-peer-urls", SETTING_RAFT_ADDR, NULL},
    {"initial-advertise-peer-urls", SETTING_RAFT_ADVERTISE, NULL},
    {"initial-cluster discovery discovery-*", SETTING_PEER, "with the --addr of every node"},
    {"listen-metrics-urls", SETTING_HTTP, "which also serves a web UI that can show keys"},
    {"cert-file", SETTING_ETCD_CERT, NULL},
    {"key-file", SETTING_ETCD_KEY, NULL},
    {"trusted-ca-file", SETTING_ETCD_CA, "with --etcd-client-cert-auth on"},
    {"client-cert-auth", SETTING_COUNT,
     "use --etcd-client-cert-auth on (DRAX_ETCD_CLIENT_CERT_AUTH=on), with --etcd-ca"},
    {"client-crl-file", SETTING_COUNT,
     "Drax reads no revocation lists, and accepts revoked certificates"},
    {"auto-tls", SETTING_ETCD_CERT, "with a certificate from drax-cli cert new"},
    {"peer-*", SETTING_KEY, "with a cluster secret file from drax-cli key new"},
    {"auth-token-ttl", SETTING_ETCD_TOKEN_TTL, NULL},
    {"quota-backend-bytes", SETTING_QUOTA, NULL},
    {"max-request-bytes", SETTING_MAX_REQUEST, NULL},
    {"max-txn-ops", SETTING_MAX_TXN_OPS, NULL},
    {"auto-compaction-retention auto-compaction-mode", SETTING_HISTORY_AGE, NULL},
    {"*watch-progress-notify-interval", SETTING_ETCD_PROGRESS_INTERVAL, NULL},
    {"election-timeout heartbeat-interval", SETTING_ELECTION_TIMEOUT, "with a unit, as in 1000ms"},
    {"log-level debug", SETTING_LOG_LEVEL, NULL},
    {"log-format logger", SETTING_LOG_FORMAT, NULL},
    {"config-file", SETTING_COUNT, "use --config (DRAX_CONFIG), with a file of Drax's settings"},
    {"name", SETTING_COUNT, NOT_NEEDED ", because a member is known by its address"},
    {"initial-cluster-state initial-cluster-token", SETTING_COUNT,
     NOT_NEEDED ", because a new node asks its --peer nodes whether the cluster exists"},
    {"force-new-cluster", SETTING_COUNT, "run drax-cli doctor to recover from a loss of quorum"},
    {"wal-dir", SETTING_COUNT, "Drax keeps its write-ahead log in --home"},
    {"log-outputs enable-log-rotation log-rotation-config-json", SETTING_COUNT,
     "Drax always logs to standard error"},
    {"enable-v2 v2-deprecation proxy proxy-*", SETTING_COUNT, "Drax has no v2 API and no proxy"},
    {"*-corrupt-check corrupt-check-time *-corrupt-check-time *compact-hash-check-*", SETTING_COUNT,
     NOT_NEEDED ", because its members always compare their data"},
    {"snapshot-count max-snapshots max-wals backend-* metrics pre-vote strict-reconfig-check "
     "initial-election-tick-advance enable-grpc-gateway grpc-keepalive-* auth-token",
     SETTING_COUNT, NOT_NEEDED},
    {"cipher-suites tls-*-version client-cert-* client-key-file cors "
     "host-whitelist bcrypt-cost max-concurrent-streams enable-pprof unsafe-no-fsync "
     "socket-reuse-* feature-gates experimental-*",
     SETTING_COUNT, "Drax has no such setting"},
};

static bool patterns_match(const char *patterns, const char *name) {
    while (*patterns) {
        char pattern[NAME_BYTES];
        size_t size = strcspn(patterns, " ");
        snprintf(pattern, sizeof pattern, "%.*s", (int) size, patterns);
        if (fnmatch(pattern, name, 0) == 0)
            return true;
        patterns += size + (patterns[size] == ' ');
    }
    return false;
}

/* Turns --data-dir=DIR, -data-dir and ETCD_DATA_DIR into data-dir. */
static void name_read(char out[NAME_BYTES], const char *word) {
    word +=
        strncmp(word, ETCD_PREFIX, strlen(ETCD_PREFIX)) ? strspn(word, "-") : strlen(ETCD_PREFIX);
    snprintf(out, NAME_BYTES, "%.*s", (int) strcspn(word, "="), word);
    for (char *at = out; *at; at++)
        *at = (char) (*at == '_' ? '-' : tolower((unsigned char) *at));
}

bool etcd_advice(const char *word, char out[ETCD_ADVICE_BYTES]) {
    char name[NAME_BYTES];
    name_read(name, word);
    for (size_t i = 0; i < sizeof table / sizeof *table; i++) {
        setting_t setting = table[i].setting;
        const char *remark = table[i].remark;
        if (!patterns_match(table[i].patterns, name))
            continue;
        if (setting == SETTING_COUNT)
            snprintf(out, ETCD_ADVICE_BYTES, "%s", remark);
        else
            snprintf(out, ETCD_ADVICE_BYTES, "use --%s (%s)%s%s", setting_name(setting),
                     setting_environment(setting), remark ? ", " : "", remark ? remark : "");
        return true;
    }
    return false;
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
