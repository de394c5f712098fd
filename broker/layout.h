/* layout.h: where in a data directory a node keeps its files. That folder is the node's `home`.
 *
 *   flat     DATA
 *   nested   DATA/member/snap/db, for a store whose first start was in the place of etcd
 *
 * Scripts take member/ for etcd's data, and a copy of member/snap/db for a backup. In the nested
 * layout, they copy, move or delete the whole store, or fail because db is a folder. etcd and the
 * releases before 0.7.0 fail for the same reason.
 */
#ifndef DRAX_BROKER_LAYOUT_H
#define DRAX_BROKER_LAYOUT_H

#include <stdbool.h>

#include "broker/limits.h"

#define ETCD_MEMBER_NAME "member"
#define ETCD_DATABASE ETCD_MEMBER_NAME "/snap/db"
#define LAYOUT_NESTED_HOME ETCD_DATABASE
/* The subdirectory in which draxd converts etcd's data (store/home/takeover.h). */
#define CONVERSION_NAME "drax-conversion"

typedef struct layout_path {
    char text[LIMIT_PATH_BYTES];
} layout_path_t;

/* FOLDER/NAME. If that does not fit, the result is "", which names no file. */
layout_path_t layout_path(const char *folder, const char *name);

typedef struct layout {
    char data[LIMIT_PATH_BYTES]; /* the data directory */
    char home[LIMIT_PATH_BYTES]; /* the same, unless it is nested */
    bool nested;
} layout_t;

/* Finds the layout of `path`, which is a data directory or a nested home, and need not exist. If a
 * nested home is not alone in its data directory, the layout is flat, and the survey says what is
 * wrong (store/home/survey.h). */
layout_t layout_find(const char *path);

/* The layout that has this data directory and this home. It looks at no file. */
layout_t layout_of(const char *data, const char *home);

/* The same layout without symbolic links, so that a link that changes later cannot lead a running
 * node to another store. It is unchanged if the home does not exist, or would be too long. */
layout_t layout_resolve(const layout_t *self);

/* Clients before 0.7.0 look for a node's sockets in DATA/run. So that is a link into a nested home
 * while draxd runs, and after it was killed. */

/* Whether `path`, relative to the open `directory` or AT_FDCWD, is such a link. */
bool layout_is_link(int directory, const char *path);
/* Replaces only an empty folder. Sets errno on failure. */
bool layout_link_create(const char *data);
void layout_link_remove(const char *data);

#endif
