/* etcd_flags.h: the table of the flags of etcd 3.4 to 3.6, and a reader for them. */
#ifndef DRAX_BROKER_CONFIG_ETCD_FLAGS_H
#define DRAX_BROKER_CONFIG_ETCD_FLAGS_H

#include "broker/config/internal.h"

#define ETCD_FLAG_ROWS_MAX 64

/* Set the first three fields. */
typedef struct etcd_flags {
    loading_t *loading;
    etcd_start_t *start;
    const etcd_config_t *config;            /* NULL: there is no --config-file */
    const char *values[ETCD_FLAG_ROWS_MAX]; /* borrowed from argv, the environment or `config` */
} etcd_flags_t;

/* Reads `words`, which end with NULL, in Go's flag syntax, then the ETCD_ variables, and then the
 * file. Stops at --help and --version. 0, DRAX_EUSAGE or DRAX_ECONFIG. */
int etcd_flags_read(etcd_flags_t *self, char *const *words);

/* The value of the translated flag --NAME, or its default, or "". A switch is "true" or "false". */
const char *etcd_flag(const etcd_flags_t *self, const char *name);

/* Adds a flag or a variable, without its value, to those that the log calls ignored. */
void etcd_flag_ignore(etcd_flags_t *self, const char *word);

#endif
