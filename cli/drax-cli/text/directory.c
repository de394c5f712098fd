/* directory.c: reads a directory into a keylist. A file's path below the directory is its key, and
 * its bytes are the value.
 *
 * A symbolic link is followed only if it stays inside the directory, as those of a Kubernetes
 * ConfigMap do. So a link in somebody else's files cannot publish a private file of the user.
 */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <fts.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/drax-cli/text/keylist.h"

#define ENTRIES_MAX 1000000u /* links can make a few directories look like any number */

typedef struct walk {
    keylist_t *list;
    char root[PATH_MAX]; /* without symbolic links */
    size_t root_size;    /* without a slash at its end */
    char *value;         /* room for one byte more than the largest value */
} walk_t;

static bool is_hidden(const char *name) {
    static const char *const patterns[] = {".*",        "*~",          "#*#",
                                           "Thumbs.db", "desktop.ini", "__MACOSX"};
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        if (fnmatch(patterns[i], name, FNM_CASEFOLD) == 0)
            return true;
    return false;
}

static bool is_inside(const walk_t *self, const char *path) {
    char real[PATH_MAX];
    return realpath(path, real) && strncmp(real, self->root, self->root_size) == 0 &&
           real[self->root_size] == '/';
}

static bool read_fail(const walk_t *self, const char *path, int error) {
    return keylist_refuse(self->list, FAULT_IO, "cannot read %s: %s", path, strerror(error));
}

static bool file_take(const walk_t *self, const char *path, const char *key) {
    FILE *file = fopen(path, "re");
    if (!file)
        return read_fail(self, path, errno);
    size_t size = fread(self->value, 1, KEYLIST_VALUE_BYTES + 1, file);
    bool taken = ferror(file) ? read_fail(self, path, errno)
                              : keylist_add(self->list, key, strlen(key), self->value, size);
    (void) fclose(file); /* cannot lose data, because it was only read */
    return taken;
}

/* Why the entry is skipped, or NOTICE_COUNT if it is not. */
static notice_t entry_notice(const walk_t *self, const FTSENT *entry) {
    struct stat own;
    if (is_hidden(entry->fts_name))
        return NOTICE_HIDDEN;
    bool link = lstat(entry->fts_path, &own) == 0 && S_ISLNK(own.st_mode);
    if (entry->fts_info == FTS_DC || (link && !is_inside(self, entry->fts_path)))
        return NOTICE_LINK;
    return entry->fts_info == FTS_DEFAULT ? NOTICE_SPECIAL : NOTICE_COUNT;
}

static bool entry_take(const walk_t *self, FTS *tree, FTSENT *entry) {
    const char *key = entry->fts_level ? entry->fts_path + self->root_size + 1 : "";
    notice_t notice = entry->fts_level ? entry_notice(self, entry) : NOTICE_COUNT;
    if (notice != NOTICE_COUNT) {
        keylist_notice(self->list, notice, key, strlen(key));
        (void) fts_set(tree, entry, FTS_SKIP);
        return true;
    }
    if (entry->fts_info == FTS_F)
        return file_take(self, entry->fts_path, key);
    return entry->fts_info == FTS_D || read_fail(self, entry->fts_path, entry->fts_errno);
}

static int name_compare(const FTSENT **a, const FTSENT **b) {
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

static bool tree_take(const walk_t *self, FTS *tree) {
    for (unsigned entries = 0; entries < ENTRIES_MAX; entries++) {
        errno = 0;
        FTSENT *entry = fts_read(tree);
        if (!entry)
            return errno == 0 || read_fail(self, self->root, errno);
        if (entry->fts_info != FTS_DP && !entry_take(self, tree, entry))
            return false;
    }
    return keylist_refuse(self->list, FAULT_INVALID, "more than %u files; import them in parts",
                          ENTRIES_MAX);
}

bool keylist_directory_read(keylist_t *self, const char *path) {
    walk_t walk = {.list = self};
    if (!realpath(path, walk.root))
        return read_fail(&walk, path, errno);
    walk.root_size = strcmp(walk.root, "/") == 0 ? 0 : strlen(walk.root);
    walk.value = malloc(KEYLIST_VALUE_BYTES + 1);
    FTS *tree = fts_open((char *[]){walk.root, NULL}, FTS_LOGICAL, name_compare);
    bool taken = tree && walk.value ? tree_take(&walk, tree)
                                    : keylist_refuse(self, FAULT_NO_MEMORY, "out of memory");
    if (tree)
        (void) fts_close(tree);
    free(walk.value);
    return taken;
}
