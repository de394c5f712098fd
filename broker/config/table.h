/* table.h: the table of a node's settings (DRAXD.md).
 *
 * A row is all that a setting needs. The field, the flag, the variable, the name in the file, the
 * check, the default, the help and the flag for the supervisor's children are generated from it.
 * Only the rules and defaults that involve several settings are code, in config.c.
 *
 *   ROW(ID, name, type, field, help, attributes...)
 *
 *   ID          gives the constant SETTING_<ID> and the environment variable DRAX_<ID>
 *   name        in the file, and after -- on the command line
 *   type        how a value is parsed and printed: one of the list at the end of this file
 *   field       in settings_t. It is "" or 0 if the setting has no value
 *   help        for --help, which adds the range, and the default unless this text names one
 *   attributes  the range, the default and so on: see setting_row_t in internal.h. The default must
 *               be a valid value, because the children get it as a flag
 */
#ifndef DRAX_BROKER_CONFIG_TABLE_H
#define DRAX_BROKER_CONFIG_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/limits.h"

#define SETTINGS_PEERS_MAX 16
#define SETTINGS_ETCD_MAX 8 /* addresses of --etcd, and also of --http */
/* kubeadm needs 3.5.24. The only feature that kube-apiserver enables by the number is the progress
 * request of a watch, from 3.5.13 on. A client may expect calls of 3.6 that Drax lacks. */
#define SETTINGS_ETCD_VERSION_DEFAULT "3.5.30"

/* clang-format off */

#define SETTINGS_OF_DRAXD(ROW)                                                                     \
  ROW(HOME, "home", directory, home,                                                               \
      "The data directory. Default: /var/lib/drax for root, and ~/.local/share/drax for other "    \
      "users.")                                                                                    \
  ROW(OUTER_DIR, "outer-dir", directory, data_directory,                                           \
      "Internal. The data directory in which draxd has found --home, for its processes.",          \
      .not_embedded = "finds its layout itself")                                                   \
  ROW(ADDR, "addr", listener, addr,                                                                \
      "The address to listen on for clients. Default: this node's entry in --peer; or else, "      \
      "with --key and peers on other machines, the address that leads to them, with port 2380; "   \
      "or else 127.0.0.1:2380.",                                                                   \
      .default_text = "127.0.0.1:2380")                                                            \
  ROW(RAFT_ADDR, "raft-addr", listener, raft_addr,                                                 \
      "The address to listen on for peers. Default: --addr with its port + 1.")                    \
  ROW(ADVERTISE, "advertise", address, advertise,                                                  \
      "The address that clients are told to connect to. Default: --addr. With auto, a node that "  \
      "listens on every interface uses its host name.",                                            \
      .word = "auto")                                                                              \
  ROW(RAFT_ADVERTISE, "raft-advertise", address, raft_advertise,                                   \
      "The address that peers are told to connect to. Default: --raft-addr.")                      \
  ROW(PEER, "peer", peers, peers,                                                                  \
      "To bootstrap a cluster, list the --addr of every node, and give all nodes the same list. "  \
      "To join a cluster, list one or more of its members. To join one on other machines "         \
      "with --open, also set --addr. Default: none, which starts a single-node cluster.",          \
      .empty_variable = true)                                                                      \
  ROW(VOTERS, "voters", voters, voters,                                                            \
      "Keep this many voters, and replace those that stop or fail. Further members are spares. "   \
      "Default: all members vote, until they are removed.",                                        \
      .same_on_all = true)                                                                         \
  ROW(EXISTING, "existing", choice, existing,                                                      \
      "The cluster exists already, so a node with an empty data directory only joins it, and "     \
      "never bootstraps one.")                                                                     \
  ROW(START_WAIT, "start-wait", duration, start_wait_ms,                                           \
      "With --voters, how long the first start of an embedded node waits until the node is "       \
      "ready. Default: 5m, and 0 on loopback.",                                                    \
      .most = 30 * DAY, .example = "1m", .zero = "none")                                           \
  ROW(STOP_WAIT, "stop-wait", duration, stop_wait_ms,                                              \
      "With --voters, how long a stopping voter that the quorum needs waits to be replaced. "      \
      "Default: 25s, and 0 on loopback.",                                                          \
      .most = DAY, .example = "55s", .zero = "none")                                               \
  ROW(KEY, "key", file, key,                                                                       \
      "The cluster secret file for encryption and authentication, created by drax-cli key new. "   \
      "It also secures an existing store, for good. Without it, the node listens only on "         \
      "loopback.",                                                                                 \
      .empty_variable = true)                                                                      \
  ROW(OPEN, "open", choice, open,                                                                  \
      "Let the node serve other machines without authentication, and keep --key from enabling "    \
      "it in an existing cluster. Anyone who can connect then has full access.")                   \
  ROW(ETCD, "etcd", listeners, etcd,                                                               \
      "The addresses for the etcd v3 API, over gRPC and JSON. 0.0.0.0 means all IPv4 addresses, "  \
      "and [::] all addresses. With --key, they must be loopback addresses or use TLS. "           \
      "Default: off.",                                                                             \
      .same_on_all = true, .what = "the address to listen on",                                     \
      .not_embedded = "cannot serve the etcd API, only draxd can")                                 \
  ROW(ETCD_ADVERTISE, "etcd-advertise", address, etcd_advertise,                                   \
      "The address that etcd clients are told to connect to. Default: the first of --etcd, "       \
      "preferring one that is not a loopback address.",                                            \
      .needs = {OTHER(ETCD)})                                                                      \
  ROW(ETCD_CERT, "etcd-cert", file, etcd_cert,                                                     \
      "The server certificate for TLS on the --etcd port, in PEM format, created for example by "  \
      "drax-cli cert new. Default: no TLS.",                                                       \
      .needs = {OTHER(ETCD), OTHER(ETCD_KEY)}, .same_on_all = true,                                \
      .what = "the server's certificate")                                                          \
  ROW(ETCD_KEY, "etcd-key", file, etcd_key,                                                        \
      "The private key of --etcd-cert.",                                                           \
      .needs = {OTHER(ETCD_CERT)}, .what = "the certificate's private key")                        \
  ROW(ETCD_CA, "etcd-ca", file, etcd_ca,                                                           \
      "The certificate authorities that sign the certificates of etcd clients. It needs --key "    \
      "or --open. Default: none, so clients cannot log in with a certificate.",                    \
      .needs = {OTHER(ETCD_CERT)}, .same_on_all = true, .what = "the clients' authority")          \
  ROW(ETCD_CLIENT_CERT_AUTH, "etcd-client-cert-auth", choice, etcd_client_cert_auth,               \
      "Demand a certificate from --etcd-ca of every etcd client. Default: off, so a password is "  \
      "enough while the etcd port's logins are on.",                                               \
      .needs = {OTHER(ETCD_CA)}, .same_on_all = true)                                              \
  ROW(ETCD_TOKEN_TTL, "etcd-token-ttl", seconds, etcd_token_ttl_s,                                 \
      "How long an etcd login token lasts after its last use.",                                    \
      .least = SECOND, .most = 30 * DAY, .example = "1h", .default_value = HOUR,                   \
      .needs = {OTHER(ETCD)}, .same_on_all = true)                                                 \
  ROW(ETCD_PROGRESS_INTERVAL, "etcd-progress-interval", duration, etcd_progress_ms,                \
      "How often an idle etcd watch gets a progress notification, if it has asked for them.",      \
      .least = LIMIT_WATCH_IDLE_MIN_MS, .most = DAY, .example = "5s",                              \
      .default_value = LIMIT_WATCH_IDLE_MS, .needs = {OTHER(ETCD)}, .same_on_all = true)           \
  ROW(ETCD_VERSION, "etcd-version", version, etcd_version,                                         \
      "The version of etcd that the node reports to etcd clients. It does not change what the "    \
      "node supports.",                                                                            \
      .default_text = SETTINGS_ETCD_VERSION_DEFAULT, .needs = {OTHER(ETCD)}, .same_on_all = true)  \
  /* The default is etcd's. Every release applies native transactions of the maximum size, so a    \
   * higher value needs no cluster version. */                                                     \
  ROW(MAX_TXN_OPS, "max-txn-ops", number, max_txn_ops,                                             \
      "The most operations in an etcd transaction.",                                               \
      .least = 1, .most = LIMIT_TXN_OPERATIONS, .default_value = 128,                              \
      .needs = {OTHER(ETCD)}, .same_on_all = true)                                                 \
  ROW(AS_ETCD, "as-etcd", choice, as_etcd,                                                         \
      "Internal. draxd etcd passes it to its processes, and it is refused otherwise.",             \
      .needs = {OTHER(ETCD)}, .what = "which only draxd etcd sets")                                \
  ROW(ETCD_NO_TLS, "etcd-no-tls", listeners, etcd_plain,                                           \
      "Internal. The addresses of --etcd that have no TLS, although others do.",                   \
      .needs = {OTHER(AS_ETCD)})                                                                   \
  ROW(ETCD_HTTP_ONLY, "etcd-http-only", listeners, etcd_http_only,                                 \
      "Internal. The addresses of --etcd that serve no gRPC. The others then serve only gRPC.",    \
      .needs = {OTHER(AS_ETCD)})                                                                   \
  ROW(ETCD_CIPHERS, "etcd-ciphers", names, etcd_ciphers,                                           \
      "Internal. The ciphers for TLS 1.2 by OpenSSL's names, or none for TLS 1.3 only.",           \
      .needs = {OTHER(AS_ETCD)})                                                                   \
  ROW(ETCD_NAME, "etcd-name", label, etcd_name,                                                    \
      "Internal. The member's name in the place of etcd.", .needs = {OTHER(AS_ETCD)})              \
  ROW(ETCD_MEMBER_URL, "etcd-member-url", label, etcd_peer_url,                                    \
      "Internal. The member's peer URL in the place of etcd.", .needs = {OTHER(AS_ETCD)})          \
  ROW(ETCD_GROWS, "etcd-grows", choice, etcd_grows,                                                \
      "Internal. A single member in the place of etcd opens its peer ports.",                      \
      .needs = {OTHER(AS_ETCD)})                                                                   \
  ROW(ETCD_OWN_SECRET, "etcd-own-secret", choice, etcd_own_secret,                                 \
      "Internal. --key is the file that a single member in the place of etcd keeps for itself.",   \
      .needs = {OTHER(AS_ETCD)})                                                                   \
  ROW(HTTP, "http", listeners, http,                                                               \
      "The addresses for metrics, health checks and the web UI. Without --key or --open, only a "  \
      "loopback address shows keys. Default: off.")                                                \
  ROW(HTTP_HOST, "http-host", names, http_host,                                                    \
      "The host names that clients may use for the web UI, besides localhost and the names in "    \
      "the node's own addresses.")                                                                 \
  ROW(ACTORS, "actors", choice, threads,                                                           \
      "How the actors run. Threads have lower latency, but if one fails, all three stop.",         \
      .choices = {"processes", "threads"})                                                         \
  ROW(MAX_REQUEST, "max-request", bytes, max_request_bytes,                                        \
      "The maximum size of a request.",                                                            \
      .least = LIMIT_REQUEST_MIN_BYTES, .most = LIMIT_REQUEST_MAX_BYTES,                           \
      .default_value = LIMIT_REQUEST_DEFAULT_BYTES, .same_on_all = true)                           \
  ROW(QUOTA, "quota", size, quota_bytes,                                                           \
      "Refuse writes that add data when the state reaches this size.",                             \
      .least = 16 * MIB, .example = "8GiB", .zero = "no quota", .same_on_all = true)               \
  ROW(HISTORY_SIZE, "history-size", size, history_bytes,                                           \
      "How much history to keep for watches and for reads at a revision. If set, it also limits "  \
      "what --history-age keeps.",                                                                 \
      .least = MIB, .most = 8 * GIB,                                                               \
      .default_value = JOURNAL_KEEP_BYTES, .etcd_default = 256 * MIB, .same_on_all = true)         \
  /* Every five minutes, Kubernetes compacts to the revision of five minutes earlier, so it        \
   * expects up to ten minutes of history. */                                                      \
  ROW(HISTORY_AGE, "history-age", duration, history_age_ms,                                        \
      "Keep changes at least this long, even beyond the default --history-size, while the disk "   \
      "and the quota have room.",                                                                  \
      .least = SECOND, .most = HISTORY_AGE_MAX_MS, .example = "10m", .zero = "none",               \
      .etcd_default = HISTORY_AGE_USUAL_MS, .same_on_all = true)                                   \
  ROW(HISTORY_PREVIOUS, "history-previous", choice, history_previous,                              \
      "Keep the previous value of each change, for reads at a revision and for watches that ask "  \
      "for it.",                                                                                   \
      .etcd_default = true, .same_on_all = true)                                                   \
  ROW(ELECTION_TIMEOUT, "election-timeout", duration, election_timeout_ms,                         \
      "How long followers wait for a silent leader before they start an election.",                \
      .least = 500, .most = 10 * SECOND, .example = "1500ms",                                      \
      .default_value = RAFT_ELECTION_TIMEOUT_MS, .same_on_all = true)                              \
  ROW(GROUP_COMMIT, "group-commit", duration, group_commit_ms,                                     \
      "While clients write at the same time, the leader waits at most this long to commit a few "  \
      "writes together.",                                                                          \
      .most = 50, .example = "4ms", .zero = "none", .etcd_default = 1, .same_on_all = true)        \
  ROW(POWER_LOSS_WAIT, "power-loss-wait", duration, power_loss_wait_ms,                            \
      "How long to wait for missing members after a power loss.",                                  \
      .least = SECOND, .most = 30 * DAY, .example = "5m", .word = "forever",                       \
      .default_value = RAFT_DOUBT_MS, .same_on_all = true)                                         \
  ROW(WITNESS_DIR, "witness-dir", directory, witness_dir,                                          \
      "A directory outside --home for small files that detect restores of the data directory, "    \
      "and a disk that is not mounted; or none. Default: ~/.local/state/drax.",                    \
      .word = "none")                                                                              \
  ROW(LOG_LEVEL, "log-level", level, log_level,                                                    \
      "One of error, warning, info or debug.",                                                     \
      .default_text = "info")                                                                      \
  ROW(LOG_FORMAT, "log-format", choice, log_json,                                                  \
      "With json, each log line is a JSON object.",                                                \
      .choices = {"text", "json"}, .not_embedded = "passes its log to the program")

/* An embedded node has these as well. They have no flag, variable or name in the file. */
#define SETTINGS_OF_EMBEDDED(ROW)                                                                  \
  ROW(MEMORY, "memory", memory, memory_bytes,                                                      \
      "The memory from which the node sizes its caches and buffers.")

/* clang-format on */

#define SETTINGS_ALL(ROW) SETTINGS_OF_DRAXD(ROW) SETTINGS_OF_EMBEDDED(ROW)
#define SETTING_ROW_ENUM(id, ...) SETTING_##id,
#define SETTING_ROW_COUNT(id, ...) SETTING_COUNTED_##id,

enum { SETTINGS_OF_DRAXD(SETTING_ROW_COUNT) SETTINGS_DRAXD_ROWS };

typedef enum {
    SETTINGS_ALL(SETTING_ROW_ENUM) SETTING_END,
    SETTING_COUNT = SETTINGS_DRAXD_ROWS /* draxd's settings come before this */
} setting_t;

/* The field of each type. Its functions are in table.c. */
typedef char setting_file_t[LIMIT_PATH_BYTES];      /* absolute */
typedef char setting_directory_t[LIMIT_PATH_BYTES]; /* absolute */
typedef char setting_address_t[LIMIT_ADDR_BYTES];   /* HOST:PORT that others can connect to */
typedef char setting_listener_t[LIMIT_ADDR_BYTES];  /* HOST:PORT, which may be a wildcard */
typedef char setting_listeners_t[SETTINGS_ETCD_MAX * LIMIT_ADDR_BYTES]; /* for address_next */
typedef setting_address_t setting_peers_t[SETTINGS_PEERS_MAX];          /* sorted, each once */
typedef char setting_names_t[LIMIT_ADDR_BYTES];                         /* hosts, with commas */
typedef char setting_version_t[16];                                     /* 3.MINOR.PATCH */
typedef char setting_label_t[sizeof "https://" + LIMIT_ADDR_BYTES];     /* any text */
typedef bool setting_choice_t;
typedef int setting_level_t; /* log_level_t */
typedef uint32_t setting_number_t;
typedef uint32_t setting_voters_t;   /* 0, 3, 5 or 7 */
typedef uint32_t setting_duration_t; /* milliseconds */
typedef uint32_t setting_seconds_t;  /* its attributes are milliseconds nevertheless */
typedef uint64_t setting_size_t;
typedef uint64_t setting_bytes_t;  /* a size that messages show without a unit */
typedef uint64_t setting_memory_t; /* a size that is enough for --max-request */

#endif
