/* etcd_data.h: keeps Drax and etcd out of each other's data directories.
 *
 * Neither can read the other's files. A server that started there would be healthy, but empty or
 * out of date, which tells its clients that their keys are gone.
 */
#ifndef DRAX_STORE_HOME_ETCD_DATA_H
#define DRAX_STORE_HOME_ETCD_DATA_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

#include "broker/limits.h"

/* etcd keeps all its data in a subdirectory of this name. */
#define ETCD_MEMBER_NAME "member"
#define ETCD_DATABASE ETCD_MEMBER_NAME "/snap/db"
/* How the file of home_etcd_guard begins, in every release. */
#define ETCD_GUARD_START "This directory has the data of Drax"
/* The subdirectory in which draxd converts etcd's data (takeover.h). */
#define TAKEOVER_NAME "drax-takeover"
#define TAKEOVER_MARK TAKEOVER_NAME "/" ETCD_MEMBER_NAME

/* Whether TAKEOVER_MARK is a directory. `home` may then have only a part of its files. */
bool home_half_taken(const char *home);

typedef enum {
    ETCD_DATA_NONE,
    ETCD_DATA_ALONE,       /* etcd's data directory, which a takeover can try to convert */
    ETCD_DATA_HALF_TAKEN,  /* see home_half_taken */
    ETCD_DATA_BESIDE_NODE, /* both etcd's member/ and a node's data */
    ETCD_DATA_NEAR,        /* a part of etcd's data directory, or its parent */
    ETCD_DATA_SUSPECTED,   /* a directory that cannot be read, with a name that etcd's has */
    ETCD_DATA_END
} etcd_data_t;

typedef struct etcd_finding {
    etcd_data_t data;
    char path[LIMIT_PATH_BYTES + NAME_MAX + 1]; /* where it was found */
} etcd_finding_t;

/* Looks for etcd's data in `home`, and changes nothing. If a node has its data there (`has_node`),
 * or once had, only the directory member/ counts. */
etcd_finding_t home_etcd_data_find(const char *home, bool has_node);

/* Returns DRAX_ECONFIG, with advice in `detail`, if anything was found. Returns 0 otherwise. */
int home_etcd_data_check(const etcd_finding_t *found, const char *home, char *detail,
                         size_t detail_size);

/* Durably creates the plain file ETCD_MEMBER_NAME, on which etcd fails to start, unless it exists.
 * The caller holds the lock of `home`. DRAX_EEXIST: something else has that name. */
int home_etcd_guard(const char *home);

#endif
