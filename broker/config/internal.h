/* internal.h: what the files that make up config.h share; nobody else includes it.
 *
 * config.c        the order of the sources, and defaults
 * value.c  the settings by name: how each is checked and stored
 * flags.c  the command line
 * file.c   the file
 * path.c   paths with characters that were pasted by mistake
 * environment.c  unknown and mistyped variables
 * common.c       the settings that all members should share
 * etcd_flags.c   what replaces each of etcd's flags
 * own.c    which of the peers this node is, and whether they can reach it
 */
#ifndef DRAX_BROKER_CONFIG_PARTS_H
#define DRAX_BROKER_CONFIG_PARTS_H

#include "broker/config/config.h"
#include "broker/text/text.h"

typedef enum {
    SETTING_HOME,
    SETTING_ADDR,
    SETTING_RAFT_ADDR,
    SETTING_ADVERTISE,
    SETTING_RAFT_ADVERTISE,
    SETTING_PEER,
    SETTING_MAX_REQUEST,
    SETTING_LOG_LEVEL,
    SETTING_KEY,
    SETTING_HTTP,
    SETTING_HTTP_HOST,
    SETTING_ACTORS,
    SETTING_QUOTA,
    SETTING_ELECTION_TIMEOUT,
    SETTING_POWER_LOSS_WAIT,
    SETTING_WITNESS_DIR,
    SETTING_ETCD,
    SETTING_ETCD_ADVERTISE,
    SETTING_ETCD_CERT,
    SETTING_ETCD_KEY,
    SETTING_ETCD_CA,
    SETTING_ETCD_CLIENT_CERT_AUTH,
    SETTING_ETCD_TOKEN_TTL,
    SETTING_ETCD_PROGRESS_INTERVAL,
    SETTING_ETCD_VERSION,
    SETTING_MAX_TXN_OPS,
    SETTING_HISTORY_SIZE,
    SETTING_HISTORY_AGE,
    SETTING_HISTORY_PREVIOUS,
    SETTING_LOG_FORMAT,
    SETTING_GROUP_COMMIT,
    SETTING_COUNT
} setting_t;

/* Where a value comes from; a higher one wins. */
typedef enum { ORIGIN_DEFAULT, ORIGIN_FILE, ORIGIN_ENVIRONMENT, ORIGIN_FLAG } origin_t;

typedef struct loading {
    settings_t *settings;
    origin_t origins[SETTING_COUNT];
    bool looks_up;      /* names, to find this node among the peers */
    bool etcd_https;    /* an etcd address was written with https:// */
    bool advertise_auto; /* the host name is advertised if nothing else can be */
    const char *config; /* the value of --config, borrowed from argv; NULL when not given */
    char *detail;
    size_t detail_size;
} loading_t;

const char *setting_name(setting_t setting);        /* as in the file, and after -- */
const char *setting_environment(setting_t setting); /* DRAX_… */
int setting_find(const char *name);                 /* a setting_t, or -1 */
/* The name of the setting that the unknown `name` resembles most, or NULL. */
const char *setting_nearest(const char *name);

/* Checks `value` and stores it, unless a higher origin has been stored before; higher ones must
 * come first. `where` names the source for the detail line. DRAX_EUSAGE when `origin` is a flag,
 * else DRAX_ECONFIG. Of one origin, peers add up and of all else the last value counts. */
int setting_store(loading_t *self, setting_t setting, origin_t origin, const char *where,
                  const char *value);

/* No control characters and not empty: what every value must be. */
bool setting_printable(const char *value);

/* Whether `path` has a character that is probably a mistake, in a part that does not exist. If so,
 * `out` gets the character's number and name. */
bool path_mistyped(const char *path, char out[TEXT_HINT_BYTES]);

/* Refuses a variable whose name would be that of an unset setting, but for spaces or invisible
 * characters. 0 or DRAX_ECONFIG. */
int environment_names_check(loading_t *self);

#define ETCD_PREFIX "ETCD_"
#define ETCD_ADVICE_BYTES 160u

/* If `word` is a flag of etcd, the name of one, or its variable, writes what to do instead. */
bool etcd_advice(const char *word, char out[ETCD_ADVICE_BYTES]);

/* Fills the detail line and returns `code`. */
int loading_fail(loading_t *self, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Reads argv into `self`: settings with ORIGIN_FLAG, config, command, ready_fd. Stops at --help and
 * --version. 0 or DRAX_EUSAGE. */
int flags_read(loading_t *self, int argc, char *const *argv);

/* The one of settings->peers that is on this machine, and has `port` unless that is 0; NULL: none
 * is, or several are. */
typedef struct own {
    const char *peer; /* borrowed */
    bool loopback;    /* here its name stands for an address that no other machine reaches */
    bool unknown;     /* none is, and that may change: names cannot be looked up, or no network */
    /* If no peer is on this machine: its address on the route to them, or "" without a route. */
    char source[LIMIT_ADDR_BYTES];
} own_t;

own_t own_find(const settings_t *settings, unsigned port);

/* Reads the ZPL file at `path`: settings with ORIGIN_FILE. 0 or DRAX_ECONFIG. */
int file_read(loading_t *self, const char *path);

#endif
