/* etcd_flags.h: the table of the flags of etcd 3.4 to 3.6, and a reader for them. */
#ifndef DRAX_BROKER_CONFIG_ETCD_FLAGS_H
#define DRAX_BROKER_CONFIG_ETCD_FLAGS_H

#include "broker/config/internal.h"

#define ETCD_FLAG_ROWS_MAX 64

/* etcd obeys some flags only with certain URLs, so Drax refuses them only there. */
typedef enum {
    ETCD_ANY_URLS,
    ETCD_ANY_TLS,
    ETCD_PEER_TLS,
    ETCD_CLIENT_TLS,
    ETCD_CLIENT_TLS_WITHOUT_FILES,
    ETCD_CLIENT_PLAIN,
    ETCD_CONDITION_COUNT
} etcd_condition_t;

/* Set the first three fields. */
typedef struct etcd_flags {
    loading_t *loading;
    etcd_start_t *start;
    const etcd_config_t *config;            /* NULL: there is no --config-file */
    const char *values[ETCD_FLAG_ROWS_MAX]; /* borrowed from argv, the environment or `config` */
    struct {
        int code; /* 0: no flag is refused under this condition */
        char text[2 * ETCD_ADVICE_BYTES];
    } refusals[ETCD_CONDITION_COUNT];
} etcd_flags_t;

/* Reads `words`, which end with NULL, in Go's flag syntax, then the ETCD_ variables, and then the
 * file. Stops at --help and --version. 0, DRAX_EUSAGE or DRAX_ECONFIG. */
int etcd_flags_read(etcd_flags_t *self, char *const *words);

/* Fails as etcd_flags_read does if a flag was given that is refused under `condition`. */
int etcd_flags_check(etcd_flags_t *self, etcd_condition_t condition);

/* Reads a number without a unit as Go's flags or etcd's YAML do, for example 1_000, 0o17 or 8e9. */
bool etcd_number_read(const char *text, double *out);

/* The value of the translated flag --NAME, or its default, or "". A switch is "true" or "false". */
const char *etcd_flag(const etcd_flags_t *self, const char *name);

/* Adds a flag or a variable, without its value, to those that the log calls ignored. */
void etcd_flag_ignore(etcd_flags_t *self, const char *word);

/* Writes the refused flags, or else the translated ones, separated by spaces and cut to fit. */
void etcd_flags_list(bool refused, char *out, size_t size);

#endif
