/* etcd_data.h: keeps Drax and etcd out of each other's data directories.
 *
 * Neither can read the other's files. A server that started there would be healthy, but empty or
 * out of date, which tells its clients that their keys are gone.
 */
#ifndef DRAX_STORE_HOME_ETCD_DATA_H
#define DRAX_STORE_HOME_ETCD_DATA_H

#include <stddef.h>

/* etcd keeps all its data in a subdirectory of this name. */
#define ETCD_MEMBER_NAME "member"
/* The subdirectory in which draxd converts etcd's data (takeover.h). */
#define TAKEOVER_NAME "drax-takeover"
#define TAKEOVER_MARK TAKEOVER_NAME "/" ETCD_MEMBER_NAME

/* Returns DRAX_ECONFIG, with advice in `detail`, if TAKEOVER_MARK is a directory, because `home`
 * may then have only a part of its files. Returns 0 otherwise. */
int home_takeover_check(const char *home, char *detail, size_t detail_size);

/* Returns DRAX_ECONFIG, with advice in `detail`, if `home` is etcd's data directory. Unless a node
 * has had its data there, the same goes for a part of such a directory, and for its parent. A
 * directory that cannot be read is judged by its name. Also fails as home_takeover_check does.
 * Returns 0 otherwise. Changes nothing. */
int home_etcd_data_check(const char *home, char *detail, size_t detail_size);

/* Durably creates the plain file ETCD_MEMBER_NAME, on which etcd fails to start, unless it exists.
 * The caller holds the lock of `home`. DRAX_EEXIST: something else has that name. */
int home_etcd_guard(const char *home);

#endif
