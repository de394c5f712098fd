/* etcd_data.h: recognizes etcd's files in a directory that is to become a node's data directory.
 *
 * Drax cannot read those files. A node that started there would be healthy and empty, which tells
 * etcd's clients that all their keys are gone.
 */
#ifndef DRAX_STORE_HOME_ETCD_DATA_H
#define DRAX_STORE_HOME_ETCD_DATA_H

#include <stddef.h>

/* Returns DRAX_ECONFIG, with advice in `detail`, if `home` is etcd's data directory, a part of it,
 * or its parent. A directory that cannot be read is judged by its name. Returns 0 otherwise, and
 * always if `home` already has a node's data. Changes nothing. */
int home_etcd_data_check(const char *home, char *detail, size_t detail_size);

#endif
