/* guard.h: the file system through which storage uses the data directory.
 *
 * It changes no file unless the path of the home still leads to the node's store (anchor.h). What
 * it creates goes to the owner of the store (owner.h).
 *
 * Owns: the path of the last file that the node was not allowed to use. An error code cannot carry
 * that path through the journal and LevelDB, or from one of storage's threads to another.
 */
#ifndef DRAX_ACTORS_LIFE_GUARD_H
#define DRAX_ACTORS_LIFE_GUARD_H

#include <pthread.h>

#include "broker/limits.h"
#include "broker/log.h"
#include "store/fs/fs.h"
#include "store/home/anchor.h"

/* It must not move while `fs` is in use. */
typedef struct guard {
    fs_t fs;
    fs_guard_t hooks;
    home_anchor_t *anchor; /* borrowed, like `log` */
    const log_t *log;
    pthread_mutex_t lock; /* for `denied` */
    char denied[LIMIT_PATH_BYTES];
} guard_t;

/* Relative paths in calls of `fs` are taken to start at the anchor's home. */
void guard_open(guard_t *self, home_anchor_t *anchor, const log_t *log);

/* For a failure `rc` of storage: replaces `detail` if the guard knows the cause. Returns `rc`, or
 * the error of home_anchor_check, because a store that is gone can cause any other error. */
int guard_explain(guard_t *self, int rc, char *detail, size_t detail_size);

#endif
