/* leveldb_open_damaged.c: opens what is left of a database whose manifest is damaged.
 *
 * Owns nothing beyond a call. Invariant: LevelDB's repair sees only symbolic links to the tables
 * and logs, so it changes nothing in the damaged directory.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "store/kv/leveldb_internal.h"

typedef struct linking {
    const char *from, *to; /* directories; `from` is absolute */
} linking_t;

static int file_link(void *hint, const char *name) {
    const linking_t *self = hint;
    char target[LIMIT_PATH_BYTES], path[LIMIT_PATH_BYTES];
    const char *ending = strrchr(name, '.');
    if (!ending || (strcmp(ending, ".ldb") != 0 && strcmp(ending, ".log") != 0))
        return 0;
    if ((size_t) snprintf(target, sizeof target, "%s/%s", self->from, name) >= sizeof target ||
        (size_t) snprintf(path, sizeof path, "%s/%s", self->to, name) >= sizeof path)
        return DRAX_EINVAL;
    return symlink(target, path) == 0 ? 0 : DRAX_EIO;
}

static int files_link(const fs_t *fs, const char *directory, const char *scratch) {
    char *absolute = realpath(directory, NULL);
    if (!absolute)
        return DRAX_ENOTFOUND;
    int rc = fs->list(fs->self, directory, file_link, &(linking_t){absolute, scratch});
    free(absolute);
    return rc;
}

int kv_leveldb_open_damaged(kv_t **out, const char *directory, const char *scratch,
                            const fs_t *fs) {
    kv_leveldb_t *self = NULL;
    char *text = NULL;
    *out = NULL;
    int rc = files_link(fs, directory, scratch);
    if (rc == 0)
        rc = kv_leveldb_new(&self, scratch, directory, fs, &(kv_leveldb_sizes_t){0});
    if (rc)
        return rc;
    kv_t *kv = &self->kv;
    leveldb_repair_db(self->options, scratch, &text);
    self->growth = GROWTH_NONE; /* otherwise LevelDB would compact all tables into a second copy */
    rc = kv_leveldb_error(text);
    if (rc == 0)
        rc = kv_leveldb_database_open(self);
    if (rc)
        kv_close(&kv);
    *out = kv;
    return rc;
}
