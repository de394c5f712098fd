/* config.h: what the user set: flags, environment, ZPL file, defaults (DRAXD.md).
 *
 * Precedence: flag, environment, file, default. A bad flag is DRAX_EUSAGE (exit 64); a bad
 * environment value, a bad or missing file, or a bad value in it is DRAX_ECONFIG (exit 78).
 * `detail` names the flag, variable or file and line, and what was expected. An environment
 * variable that a flag overrides is not looked at; the file is checked whole. An empty DRAX_PEER
 * means no peers, and an empty DRAX_KEY no cluster secret file. Loading starts no thread and no
 * ZeroMQ context, so a process may fork after it.
 */
#ifndef DRAX_BROKER_CONFIG_H
#define DRAX_BROKER_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "broker/config/table.h"
#include "broker/layout.h"
#include "broker/limits.h"
#include "broker/log.h"
#include "broker/message/message.h"

#define SETTINGS_ADVICE_BYTES 1024u
#define SETTING_TEXT_BYTES LIMIT_PEERS_BYTES
/* How long a start tries to resolve the name that the node follows, to choose its address. */
#define SETTINGS_NAME_WAIT_MS 30000u
/* Members look their name up every 3 s, and then need a moment to introduce themselves. */
constexpr uint32_t SETTINGS_REST_MS = 4000;

typedef enum {
    SETTINGS_RUN,     /* draxd, draxd run */
    SETTINGS_STORAGE, /* draxd storage */
    SETTINGS_RAFT,
    SETTINGS_GATEWAY,
    SETTINGS_ACTORS,      /* all three, as threads */
    SETTINGS_ACCEPT_LOSS, /* draxd accept-loss INDEX */
    SETTINGS_CONFIRM_RESTORE,
    SETTINGS_SET_ASIDE,
    SETTINGS_ENDPOINT,
    SETTINGS_CHECK,  /* draxd check-config */
    SETTINGS_HELP,   /* --help anywhere */
    SETTINGS_VERSION /* --version anywhere */
} settings_command_t;

#define SETTING_ROW_FIELD(id, name, type, field, ...) setting_##type##_t field;

typedef struct settings {
    settings_command_t command;
    uint64_t lost_index; /* accept-loss: its word */
    SETTINGS_ALL(SETTING_ROW_FIELD)
    size_t peer_count;
    setting_listener_t addr_given; /* `addr` or its default, before the node chose its address */
    char etcd_wal_dir[LIMIT_PATH_BYTES]; /* etcd's --wal-dir as given, or ""; only for a takeover */
    /* For store/home/mounts.h: `witness_dir`, whose default a node without peers uses only here. */
    setting_directory_t mount_notes;
    uint32_t name_rest_ms; /* a bootstrap waits until the followed name is unchanged for so long */
    bool no_tcp;           /* an embedded node is unbound, or its program carries its connections */
    bool tunnel; /* the operator has set `advertise` or `raft_advertise` to a loopback address */
    bool history_size_given; /* `history_bytes` is no default, so it also limits young history */
    bool witness_given;      /* `witness_dir` is no default */
    bool layout_given;       /* by --outer-dir, which only a supervisor may pass */
    int ready_fd;            /* -1: none */
    /* This node may be one of `peers`, and that would count; also after an error. Whether it is,
     * settings_load_here can tell. */
    bool unplaced;
} settings_t;

/* Reads argv, the environment and the file they name. 0, DRAX_EUSAGE, DRAX_ECONFIG. */
int settings_load(settings_t *out, int argc, char *const *argv, char *detail, size_t detail_size);

/* The same, and looks names up to find this node among its peers, which may block. `unplaced`: that
 * cannot be told just now, as no name server or no network is there. A node that follows a name
 * cannot start then, and gets DRAX_ENOTFOUND. */
int settings_load_here(settings_t *out, int argc, char *const *argv, char *detail,
                       size_t detail_size);

/* What etcd's flags say beyond the settings. */
typedef struct etcd_start {
    bool tls;                            /* a URL has https:// */
    bool existing;                       /* --initial-cluster-state existing */
    char ignored[SETTINGS_ADVICE_BYTES]; /* flags and variables, each after a space */
} etcd_start_t;

#define ETCD_CONFIG_KEYS_MAX 512

typedef struct etcd_config_entry {
    char *section; /* "" at the top */
    char *key;
    char *value; /* as a flag would take it; NULL if no flag could */
} etcd_config_entry_t;

/* The content of etcd's --config-file. */
typedef struct etcd_config {
    etcd_config_entry_t entries[ETCD_CONFIG_KEYS_MAX];
    size_t count;
} etcd_config_t;

/* The path of that file, from etcd's flags in `words`, which end with NULL, or from its variable.
 * NULL if there is none, or if `words` do not start a member. */
const char *settings_etcd_config_path(char *const *words);

typedef struct etcd_input {
    char *const *words;
    const etcd_config_t *config; /* unless it is NULL, it replaces the flags and variables */
    bool grows;                  /* a single member opens its peer ports, and needs valid URLs */
} etcd_input_t;

/* As settings_load, for etcd's flags, variables and file. */
int settings_load_etcd(settings_t *out, etcd_start_t *start, const etcd_input_t *input,
                       char *detail, size_t detail_size);

/* Loading finds the layout, and keeps it as `data_directory` and `home`. */
layout_t settings_layout(const settings_t *self);
void settings_layout_set(settings_t *self, layout_t layout);
/* Applies layout_resolve. A start calls this once, when its home exists. */
void settings_layout_resolve(settings_t *self);

/* Whether `address` overlaps one that the node serves the etcd API or HTTP on. */
bool settings_address_taken(const settings_t *self, const char *address);

/* Whether the node listens neither on `addr` nor on `raft_addr`. */
static inline bool settings_portless(const settings_t *self) {
    return self->as_etcd && !self->peer_count && !self->etcd_grows;
}

/* One setting by its name in the file and its value there, borrowed. */
typedef struct settings_pair {
    const char *name, *value;
} settings_pair_t;

/* The same for a node embedded in a program: `pairs` alone, as if they were flags, with neither
 * environment nor file. `home` must be among them. 0, DRAX_EUSAGE. A node with `voters` may
 * block for SETTINGS_NAME_WAIT_MS to choose its address, and then gets DRAX_ENOTFOUND. */
int settings_from_pairs(settings_t *out, const settings_pair_t *pairs, size_t count, char *detail,
                        size_t detail_size);
/* The same for work on the files of such a node. It looks up no name. */
int settings_of_stopped_node(settings_t *out, const settings_pair_t *pairs, size_t count,
                             char *detail, size_t detail_size);

/* A log for `actor` (static storage) that writes to standard error, with the configured level and
 * format. In the place of etcd, it rewords the messages (etcd_terms.h). */
log_t settings_log(const settings_t *self, const char *actor);

/* Logs a warning for each DRAX_ variable of the environment that is neither a setting, nor used by
 * clients, nor set by Kubernetes, for each ETCD_ variable that is not set by Kubernetes, and for an
 * empty DRAX_KEY. */
void settings_variables_warn(const settings_t *self, const log_t *log);

/* Whether `word` of a command line is a flag that etcd has and draxd does not. If so, writes a
 * sentence that says what to do instead. */
bool settings_etcd_flag(const char *word, char *out, size_t size);

/* Logs a warning if the path of the data directory has a character that was probably pasted by
 * mistake. Loading accepts such a path only if it exists. */
void settings_home_warn(const settings_t *self, const log_t *log);

const char *setting_name(setting_t setting);        /* as in the file, and after -- */
const char *setting_environment(setting_t setting); /* DRAX_… */
/* Returns the value as its flag takes it, or "" if it has none. Borrows from `self` or `room`. */
const char *setting_text(const settings_t *self, setting_t setting, char room[SETTING_TEXT_BYTES]);

/* `value` is valid only during the call. */
typedef void settings_take_fn(void *hint, const char *name, const char *value);

/* Calls `take`, at most once for each setting, with the flags from which another process loads the
 * same settings, if it has no variable of a setting and no file. */
void settings_flags(const settings_t *self, settings_take_fn *take, void *hint);

/* Calls `take` for each setting that should be the same on all members. Equal settings have the
 * same text, of letters, digits and dots. An address or a path is only "on" or "off". */
void settings_common(const settings_t *self, settings_take_fn *take, void *hint);

/* Whether only this machine can reach the node's raft address. May block to resolve its name. */
bool settings_loopback_only(const settings_t *self);

typedef enum {
    REACH_POSSIBLE,
    REACH_UNKNOWN, /* it depends on a host name that cannot be resolved */
    REACH_IMPOSSIBLE
} reach_t;

/* For such a node: whether the nodes at the addresses `others`, at most 16, can all reach it. If
 * they may not, `advice` says which setting to change. May block to resolve their names. */
reach_t settings_reach(const settings_t *self, const char *const *others, size_t count,
                       char advice[SETTINGS_ADVICE_BYTES]);
/* The same for the peers. */
reach_t settings_peers_reach(const settings_t *self, char advice[SETTINGS_ADVICE_BYTES]);

/* The peers as one text, HOST:PORT[,HOST:PORT…]: the same for the same peers. */
void settings_peers(const settings_t *self, char out[LIMIT_PEERS_BYTES]);

/* Sorts the first `count` of `peers` and removes duplicates. Returns how many remain. */
size_t settings_peers_sort(setting_address_t *peers, size_t count);

/* Whether the only peer is a host name that stands for all of its addresses. */
bool settings_follows_name(const settings_t *self);

/* For a node that follows a name: notes its address in this file of `home`, for a start during
 * which the name does not resolve. Returns whether it has created the file. Ignores failures. */
#define SETTINGS_ADDRESS_NOTE "run/address"
bool settings_address_note(const settings_t *self, const char *home);

/* What one address of `etcd` serves. */
typedef struct etcd_protocols {
    bool tls;
    bool grpc;
    bool http;   /* calls in JSON, health checks and metrics */
    bool guests; /* clients with neither a login nor a certificate, while logins are off */
} etcd_protocols_t;

etcd_protocols_t settings_etcd_protocols(const settings_t *self, const char *address);

/* How this node's etcd URL begins, for example "https://". */
const char *settings_etcd_scheme(const settings_t *self);

/* Finds the first address of `etcd` that other machines can reach. False if there is none. */
bool settings_etcd_exposed(const settings_t *self, char out[LIMIT_ADDR_BYTES]);

/* Whether other machines can connect to the etcd port without a certificate while its logins are
 * off. If so, `out` is the first such address. */
bool settings_etcd_unguarded(const settings_t *self, char out[LIMIT_ADDR_BYTES]);

/* Whether an HTTP request with this Host header is addressed to the node by a name that a malicious
 * web page cannot control (DNS rebinding): an IP address, localhost, a name in --http-host, or the
 * host of an address that the node listens on or advertises. */
bool http_host_allowed(const char *host_header, const settings_t *settings);

/* Texts for --help and --version, as GNU programs print them. */
void settings_help(FILE *out);
void settings_etcd_help(FILE *out);
const char *settings_version(void); /* static storage */

#endif
