/* etcd_config.h: reads the YAML or JSON file of etcd's --config-file. broker/config/etcd_flags.c
 * gives the keys their meaning, so that the libraries for embedding need no YAML parser. */
#ifndef DRAX_ACTORS_DRAXD_ETCD_CONFIG_H
#define DRAX_ACTORS_DRAXD_ETCD_CONFIG_H

#include "broker/config/config.h"

/* Keys without a value are left out, and of a repeated key only the last counts, as in etcd.
 * Returns 0 or DRAX_ECONFIG. Call etcd_config_free in both cases. */
int etcd_config_read(etcd_config_t *out, const char *path, char *detail, size_t detail_size);
void etcd_config_free(etcd_config_t *self);

#endif
