/* guard.h: the file system through which storage uses the data directory.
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

/* It must not move while `fs` is in use. */
typedef struct guard {
    fs_t fs;
    fs_guard_t hooks;
    const char *home; /* borrowed, like `log` */
    const log_t *log;
    pthread_mutex_t lock; /* for `denied` */
    char denied[LIMIT_PATH_BYTES];
} guard_t;

/* `home` is absolute. Relative paths in calls of `fs` are taken to start there. */
void guard_open(guard_t *self, const char *home, const log_t *log);

/* For a failure `rc` of storage: replaces `detail` if the guard knows the cause. Returns `rc`. */
int guard_explain(guard_t *self, int rc, char *detail, size_t detail_size);

#endif
