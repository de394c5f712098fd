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

#include "broker/layout.h"

/* Drax's member/ in CONVERSION_NAME, while a file system exchanges two names in three steps. */
#define PARKED_MEMBER_NAME "converted"
/* What release 0.6.0 has instead of CONVERSION_NAME. Its result is a flat store. */
#define FLAT_CONVERSION_NAME "drax-takeover"

/* The subdirectory to which an unfinished takeover has moved etcd's member/, or NULL. */
const char *home_half_taken(const char *home);

typedef enum {
    ETCD_DATA_NONE,
    ETCD_DATA_ALONE,       /* etcd's data directory, which a takeover can try to convert */
    ETCD_DATA_HALF_TAKEN,  /* see home_half_taken */
    ETCD_DATA_BESIDE_NODE, /* both etcd's member/ and a node's data */
    ETCD_DATA_NEAR,        /* a part of etcd's data directory, or its parent */
    ETCD_DATA_SUSPECTED,   /* a directory that cannot be read, with a name that etcd's has */
    /* The rest concern the member/ that Drax keeps in the place of etcd's. */
    ETCD_DATA_HALF_NESTED, /* see nest.h */
    ETCD_DATA_TWO_STORES,  /* a flat store beside a nested one */
    ETCD_DATA_IN_STORE,    /* a file of etcd was copied into Drax's member/ */
    ETCD_DATA_MISPLACED,   /* a copy of a store has landed on the wrong level of member/ */
    ETCD_DATA_ONLY_NOTE,   /* see member_folder.h */
    ETCD_DATA_END
} etcd_data_t;

typedef struct etcd_finding {
    etcd_data_t data;
    char path[LIMIT_PATH_BYTES]; /* where it was found */
} etcd_finding_t;

/* Looks for etcd's data in `home`, and changes nothing. If a node has its data there (`has_node`),
 * or once had, only the directory member/ counts. */
etcd_finding_t home_etcd_data_find(const char *home, bool has_node);

/* Returns DRAX_ECONFIG, with advice in `detail`, if anything was found. Returns 0 otherwise. */
int home_etcd_data_check(const etcd_finding_t *found, const char *home, char *detail,
                         size_t detail_size);

#endif
