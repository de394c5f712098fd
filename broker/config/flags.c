/* flags.c: draxd's command line, and the texts about it.
 *
 * The caller's argv stays as it is: flag_next is told to keep the order.
 */
#include "broker/config/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "broker/log.h"
#include "broker/text/flag.h"

/* What getopt_long returns: a setting_t from FLAG_FIRST on, then the flags that are not settings.
 * Above all characters, which mean short flags; there are none. */
enum {
    FLAG_WORD = 1, /* getopt_long's code for a word that is no flag */
    FLAG_FIRST = 256,
    FLAG_CONFIG = FLAG_FIRST + SETTING_COUNT,
    FLAG_READY_FD,
    FLAG_HELP,
    FLAG_VERSION
};

static int flag_take(loading_t *self, int flag, const char *value);
static int flag_unknown(loading_t *self, int flag, const char *text);
static int ready_fd_set(loading_t *self, const char *value);
static int command_set(loading_t *self, const char *word, bool *has_command);

int flags_read(loading_t *self, int argc, char *const *argv) {
    struct option options[SETTING_COUNT + 6] = {{0}};
    size_t count = 0;
    for (setting_t setting = 0; setting < SETTING_COUNT; setting++)
        options[count++] = (struct option){setting_name(setting), required_argument, NULL,
                                           FLAG_FIRST + (int) setting};
    options[count++] = /* an alias for --home */
        (struct option){"data-dir", required_argument, NULL, FLAG_FIRST + SETTING_HOME};
    options[count++] = (struct option){"config", required_argument, NULL, FLAG_CONFIG};
    options[count++] = (struct option){"ready-fd", required_argument, NULL, FLAG_READY_FD};
    options[count++] = (struct option){"help", no_argument, NULL, FLAG_HELP};
    options[count++] = (struct option){"version", no_argument, NULL, FLAG_VERSION};

    bool has_command = false;
    opterr = 0; /* the detail line says it */
    optind = 0; /* starts anew, also after an earlier call */
    int rc = 0, flag, at = 1; /* getopt_long stays at a word such as -name after its first letter */
    while (!rc && (flag = flag_next("draxd", "", argc, argv, "-:", options)) != -1) {
        if (flag == FLAG_WORD)
            rc = command_set(self, optarg, &has_command);
        else if (flag == '?' || flag == ':')
            rc = flag_unknown(self, flag, argv[at]);
        else
            rc = flag_take(self, flag, optarg);
        if (flag == FLAG_HELP || flag == FLAG_VERSION)
            return rc;
        at = optind;
    }
    for (int i = optind; !rc && i < argc; i++) /* after -- */
        rc = command_set(self, argv[i], &has_command);
    if (!rc && self->settings->command == SETTINGS_ACCEPT_LOSS && !self->settings->lost_index)
        rc = loading_fail(self, DRAX_EUSAGE, "accept-loss: expected the index of a log entry");
    return rc;
}

const char *settings_help(void) {
    return "Usage: draxd [run|storage|raft|gateway|actors|accept-loss INDEX] [FLAG]...\n"
           "       draxd check-config|endpoint|set-aside|confirm-restore [FLAG]...\n"
           "Runs a node of Drax, a replicated key/value store.\n"
           "\n"
           "Commands:\n"
           "  run       run a complete node: start the three actors below, and restart any\n"
           "            that fails (default)\n"
           "  storage   run only the storage actor (write-ahead log and state)\n"
           "  raft      run only the raft actor (consensus with the peers)\n"
           "  gateway   run only the gateway actor (client connections)\n"
           "  actors    run all three actors as threads, without a supervisor\n"
           "  accept-loss INDEX\n"
           "            accept that the disk of a stopped node has lost log entries\n"
           "  confirm-restore\n"
           "            mark a stopped node's restore as intended, so that it serves even if\n"
           "            its former cluster still lists it as a member\n"
           "  check-config\n"
           "            check the settings and the files that they name, and print the main\n"
           "            settings, without starting a node or changing anything\n"
           "  endpoint  print the value of drax-cli --endpoints that reaches this node\n"
           "  set-aside move a stopped node's data into a new subdirectory, old-N, so that\n"
           "            the data directory counts as empty\n"
           "\n"
           "Flags, each with its environment variable:\n"
           "  --home DIR                    DRAX_HOME\n"
           "      The data directory. Default: /var/lib/drax for root, and\n"
           "      ~/.local/share/drax for other users.\n"
           "  --data-dir DIR\n"
           "      An alias for --home on the command line.\n"
           "  --addr HOST:PORT              DRAX_ADDR\n"
           "      The address to listen on for clients. Default: this node's entry in\n"
           "      --peer; or else, with --key and peers on other machines, the address that\n"
           "      leads to them, with port 2380; or else 127.0.0.1:2380.\n"
           "  --raft-addr HOST:PORT         DRAX_RAFT_ADDR\n"
           "      The address to listen on for peers. Default: --addr with its port + 1.\n"
           "  --advertise HOST:PORT         DRAX_ADVERTISE\n"
           "      The address that clients are told to connect to. Default: --addr.\n"
           "      With auto, a node that listens on every interface uses its host name.\n"
           "  --raft-advertise HOST:PORT    DRAX_RAFT_ADVERTISE\n"
           "      The address that peers are told to connect to. Default: --raft-addr.\n"
           "  --peer HOST:PORT[,...]        DRAX_PEER\n"
           "      To bootstrap a cluster, list the --addr of every node, and give all nodes\n"
           "      the same list. To join a cluster, list one or more of its members. To join\n"
           "      one on other machines without --key, also set --addr.\n"
           "      Default: none, which starts a single-node cluster.\n"
           "  --key FILE                    DRAX_KEY\n"
           "      The cluster secret file for encryption and authentication, created by\n"
           "      drax-cli key new. Without it, anyone who can connect has full access.\n"
           "  --etcd HOST:PORT[,...]        DRAX_ETCD\n"
           "      The addresses for the etcd v3 API, over gRPC and JSON. 0.0.0.0 means all\n"
           "      IPv4 addresses, and [::] all addresses. With --key, they must be loopback\n"
           "      addresses or use TLS. Default: off.\n"
           "  --etcd-advertise HOST:PORT    DRAX_ETCD_ADVERTISE\n"
           "      The address that etcd clients are told to connect to. Default: the first\n"
           "      of --etcd, preferring one that is not a loopback address.\n"
           "  --etcd-cert FILE              DRAX_ETCD_CERT\n"
           "      The server certificate for TLS on the --etcd port, in PEM format, created\n"
           "      for example by drax-cli cert new. Default: no TLS.\n"
           "  --etcd-key FILE               DRAX_ETCD_KEY\n"
           "      The private key of --etcd-cert.\n"
           "  --etcd-ca FILE                DRAX_ETCD_CA\n"
           "      The certificate authorities that sign the certificates of etcd clients.\n"
           "      Default: none, so clients cannot log in with a certificate.\n"
           "  --etcd-client-cert-auth on    DRAX_ETCD_CLIENT_CERT_AUTH\n"
           "      Demand a certificate from --etcd-ca of every etcd client. Default:\n"
           "      off, so a password is enough while the etcd port's logins are on.\n"
           "  --etcd-token-ttl TIME         DRAX_ETCD_TOKEN_TTL\n"
           "      How long an etcd login token lasts after its last use. Default: 1h.\n"
           "  --etcd-progress-interval TIME DRAX_ETCD_PROGRESS_INTERVAL\n"
           "      How often an idle etcd watch gets a progress notification, if it has asked\n"
           "      for them, from 100ms to 24h. Default: 10s.\n"
           "  --etcd-version VERSION        DRAX_ETCD_VERSION\n"
           "      The version of etcd that the node reports to etcd clients. It does not\n"
           "      change what the node supports. Default: " SETTINGS_ETCD_VERSION_DEFAULT ".\n"
           "  --max-txn-ops N               DRAX_MAX_TXN_OPS\n"
           "      The most operations in an etcd transaction, up to 1024. Default: 128.\n"
           "  --http HOST:PORT              DRAX_HTTP\n"
           "      The address for metrics, health checks and the web UI. Default: off.\n"
           "  --http-host NAME[,...]        DRAX_HTTP_HOST\n"
           "      The host names that clients may use for the web UI, besides localhost and\n"
           "      the names in the node's own addresses.\n"
           "  --actors processes|threads    DRAX_ACTORS\n"
           "      How the actors run. Threads have lower latency, but if one fails, all\n"
           "      three stop. Default: processes.\n"
           "  --config FILE                 DRAX_CONFIG\n"
           "      A configuration file in ZPL format, with lines such as home = DIR.\n"
           "  --max-request BYTES           DRAX_MAX_REQUEST\n"
           "      The maximum size of a request. Default: 1572864.\n"
           "  --quota BYTES                 DRAX_QUOTA\n"
           "      Refuse writes that add data when the state reaches this size, for example\n"
           "      8GiB. Default: no quota.\n"
           "  --history-size BYTES          DRAX_HISTORY_SIZE\n"
           "      How much history to keep for watches and for reads at a revision, from\n"
           "      1MiB to 8GiB. If set, it also limits what --history-age keeps. Default:\n"
           "      64MiB, or 256MiB with --etcd.\n"
           "  --history-age TIME            DRAX_HISTORY_AGE\n"
           "      Keep changes at least this long, even beyond the default --history-size,\n"
           "      while the disk and the quota have room. Default: 0, or 10m with --etcd.\n"
           "  --history-previous on|off     DRAX_HISTORY_PREVIOUS\n"
           "      Keep the previous value of each change, for reads at a revision and for\n"
           "      watches that ask for it. Default: off, or on with --etcd.\n"
           "  --election-timeout TIME       DRAX_ELECTION_TIMEOUT\n"
           "      How long followers wait for a silent leader before they start an election,\n"
           "      from 500ms to 10s. Default: 800ms.\n"
           "  --group-commit TIME           DRAX_GROUP_COMMIT\n"
           "      While clients write at the same time, the leader waits at most this long\n"
           "      to commit a few writes together. Default: 0, or 1ms with --etcd.\n"
           "  --power-loss-wait TIME        DRAX_POWER_LOSS_WAIT\n"
           "      How long to wait for missing members after a power loss, or forever.\n"
           "      Default: 30s.\n"
           "  --witness-dir DIR             DRAX_WITNESS_DIR\n"
           "      A directory outside --home for a small file that detects restores of the\n"
           "      data directory, or none. Default: ~/.local/state/drax.\n"
           "  --log-level LEVEL             DRAX_LOG_LEVEL\n"
           "      One of error, warning, info or debug. Default: info.\n"
           "  --log-format text|json        DRAX_LOG_FORMAT\n"
           "      With json, each log line is a JSON object. Default: text.\n"
           "  --ready-fd N\n"
           "      When the node is ready, write a newline to file descriptor N and close it.\n"
           "  --help\n"
           "      Print this text and exit.\n"
           "  --version\n"
           "      Print the version and exit.\n"
           "\n"
           "A flag overrides its environment variable, which overrides the file.\n"
           "SIGHUP reloads the cluster secret file and the certificates.\n"
           "\n"
           "Exit codes:\n"
           "   0  stopped on request\n"
           "  64  invalid flag\n"
           "  69  a port or the data directory is in use\n"
           "  70  not enough memory, file descriptors or processes\n"
           "  73  the data directory cannot be created or used\n"
           "  78  invalid environment variable, configuration file, cluster secret file or\n"
           "      certificate; etcd's data in the data directory; a loopback address in a\n"
           "      cluster on several machines; or too small a memory limit\n";
}

const char *settings_version(void) {
    return "draxd (Drax) " DRAX_VERSION "\n";
}

static int flag_take(loading_t *self, int flag, const char *value) {
    char where[64];
    switch (flag) {
    case FLAG_HELP:
        self->settings->command = SETTINGS_HELP;
        return 0;
    case FLAG_VERSION:
        self->settings->command = SETTINGS_VERSION;
        return 0;
    case FLAG_READY_FD:
        return ready_fd_set(self, value);
    case FLAG_CONFIG:
        if (!setting_printable(value))
            return loading_fail(self, DRAX_EUSAGE, "--config: expected the path of a file");
        self->config = value;
        return 0;
    default:
        snprintf(where, sizeof where, "--%s", setting_name((setting_t) (flag - FLAG_FIRST)));
        return setting_store(self, (setting_t) (flag - FLAG_FIRST), ORIGIN_FLAG, where, value);
    }
}

/* `text` is the word that getopt_long has refused. */
static int flag_unknown(loading_t *self, int flag, const char *text) {
    char shown[128], hint[TEXT_HINT_BYTES];
    log_escape(shown, sizeof shown, text, strlen(text));
    if (flag == ':')
        return loading_fail(self, DRAX_EUSAGE, "%s: expected a value", shown);
    if (optopt >= FLAG_FIRST)
        return loading_fail(self, DRAX_EUSAGE, "%s: expected no value", shown);
    if (settings_etcd_flag(text, self->detail, self->detail_size))
        return DRAX_EUSAGE;
    char name[64];
    text_hint(hint, text);
    text += strspn(text, "-");
    snprintf(name, sizeof name, "%.*s", (int) strcspn(text, "="), text);
    const char *meant = hint[0] ? NULL : setting_nearest(name);
    if (meant)
        return loading_fail(self, DRAX_EUSAGE, "unknown flag '%s'; did you mean --%s?", shown,
                            meant);
    return loading_fail(self, DRAX_EUSAGE, "unknown flag '%s'%s", shown, hint);
}

static int ready_fd_set(loading_t *self, const char *value) {
    char *end = NULL;
    errno = 0;
    long fd = strtol(value, &end, 10);
    if (value[0] < '0' || value[0] > '9' || *end || errno || fd < 3 || fd > INT_MAX ||
        fcntl((int) fd, F_GETFD) < 0) {
        char shown[64];
        return loading_fail(self, DRAX_EUSAGE,
                            "--ready-fd: expected an open descriptor from 3 on, not '%s'",
                            log_escape(shown, sizeof shown, value, strlen(value)));
    }
    self->settings->ready_fd = (int) fd;
    return 0;
}

static int lost_index_set(loading_t *self, const char *word, const char *shown) {
    char *end = NULL;
    errno = 0;
    unsigned long long index = strtoull(word, &end, 10);
    if (word[0] < '1' || word[0] > '9' || *end || errno)
        return loading_fail(self, DRAX_EUSAGE,
                            "accept-loss: expected the index of a log entry, not '%s'", shown);
    self->settings->lost_index = index;
    return 0;
}

static int command_set(loading_t *self, const char *word, bool *has_command) {
    static const struct {
        const char *word;
        settings_command_t command;
    } commands[] = {{"run", SETTINGS_RUN},
                    {"storage", SETTINGS_STORAGE},
                    {"raft", SETTINGS_RAFT},
                    {"gateway", SETTINGS_GATEWAY},
                    {"actors", SETTINGS_ACTORS},
                    {"accept-loss", SETTINGS_ACCEPT_LOSS},
                    {"confirm-restore", SETTINGS_CONFIRM_RESTORE},
                    {"set-aside", SETTINGS_SET_ASIDE},
                    {"endpoint", SETTINGS_ENDPOINT},
                    {"check-config", SETTINGS_CHECK}};
    char shown[64], hint[TEXT_HINT_BYTES];
    log_escape(shown, sizeof shown, word, strlen(word));
    text_hint(hint, word);
    if (self->settings->command == SETTINGS_ACCEPT_LOSS && !self->settings->lost_index)
        return lost_index_set(self, word, shown);
    if (strchr(word, ':'))
        return loading_fail(self, DRAX_EUSAGE,
                            "unexpected argument '%s': an address belongs to a flag, and several "
                            "addresses are separated by commas%s",
                            shown, hint);
    if (*has_command)
        return loading_fail(self, DRAX_EUSAGE, "unexpected argument '%s'%s", shown, hint);
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (strcmp(word, commands[i].word) != 0)
            continue;
        self->settings->command = commands[i].command;
        *has_command = true;
        return 0;
    }
    return loading_fail(self, DRAX_EUSAGE,
                        "unknown command '%s': expected run, storage, raft, gateway, actors, "
                        "accept-loss, confirm-restore, set-aside, endpoint or check-config%s",
                        shown, hint);
}
