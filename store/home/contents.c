/* contents.c: see contents.h.
 *
 * Root works here in a directory that another user can change at any time. So files are opened
 * relative to their directory, symbolic links are not followed, and a file with a second hard link
 * keeps its owner. Only the path to the home may have links, such as a member/ on another volume.
 */
#include "store/home/contents.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/home/files.h"
#include "store/home/member_folder.h"

/* The deepest files are state/N/values/N.vlog. */
#define DEPTH_MAX 4u
#define TREE_DEPTH_MAX (DEPTH_MAX + 4u) /* below drax-conversion/member/snap/db */
#define ROWS_MAX 32u

static int fail(const char *what, const char *home, char *detail, size_t detail_size) {
    const size_t room = detail[0] ? 0 : detail_size; /* the first failure is the one to report */
    return error_describe(errno, detail, room, "cannot %s %s", what, home);
}

static int directory_open(int parent, const char *name, int flags) {
    return openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | flags);
}

static void close_quietly(int fd) {
    int error = errno;
    (void) close(fd);
    errno = error;
}

/* ---- which entries are the node's ---- */

typedef struct selection {
    bool rows[ROWS_MAX]; /* for each row of home_files */
    bool has_files;      /* and not only empty folders */
} selection_t;

/* Whether an entry that looks foreign, or has foreign files, is a damaged part of a node's data. */
static bool belongs_to_data(int home, const home_survey_t *survey, const char *name,
                            const entries_found_t *found) {
    if (!home_survey_has_data(survey))
        return false;
    if (strcmp(name, "run") == 0 || strcmp(name, ETCD_MEMBER_NAME) == 0)
        return false; /* a node runs beside foreign ones, and they have no data */
    const home_kind_t kind = survey->own;
    const bool identified = kind == HOME_MEMBER || kind == HOME_RESTORED || kind == HOME_NEWER;
    if (strcmp(name, "journal") == 0 || strcmp(name, "state") == 0)
        return identified || found->own;
    struct stat status;
    if (fstatat(home, name, &status, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISREG(status.st_mode))
        return false;
    if (kind == HOME_BAD_IDENTITY && strcmp(name, "identity") == 0)
        return true;
    /* The small files describe the journal. */
    return identified || home_entry_examine(home, "journal").own;
}

static selection_t data_select(int home, const home_survey_t *survey) {
    selection_t data = {0};
    assert(home_file_count <= ROWS_MAX);
    for (size_t i = 0; i < home_file_count; i++) {
        const char *name = home_files[i].name;
        if (home_files[i].set_aside != SET_ASIDE_MOVES)
            continue;
        const entries_found_t found = home_entry_examine(home, name);
        data.rows[i] = !found.foreign || belongs_to_data(home, survey, name, &found);
        data.has_files |= data.rows[i] && (found.own || found.foreign);
    }
    return data;
}

/* ---- the owner ---- */

static bool entry_give(int parent, const char *name, owner_t owner, unsigned depth);

static bool children_give(int parent, owner_t owner, unsigned depth) {
    int fd = directory_open(parent, ".", 0);
    DIR *directory = fd < 0 ? NULL : fdopendir(fd);
    if (!directory) {
        close_quietly(fd);
        return false;
    }
    bool ok = true;
    for (const struct dirent *entry; ok && (entry = readdir(directory));)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            ok = entry_give(parent, entry->d_name, owner, depth);
    int error = errno;
    (void) closedir(directory);
    errno = error;
    return ok;
}

/* Gives `name`, and `depth` - 1 levels below it, to `owner`. Sets errno on failure. */
static bool entry_give(int parent, const char *name, owner_t owner, unsigned depth) {
    struct stat file;
    int fd = openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT;
    bool ok = fstat(fd, &file) == 0 &&
              (!S_ISDIR(file.st_mode) || depth == 1 || children_give(fd, owner, depth - 1)) &&
              owner_descriptor_give(fd, owner);
    close_quietly(fd);
    return ok;
}

/* Root's commands create these two, also in a run/ that has foreign files. */
static bool locks_give(int home, owner_t owner) {
    if (home_entry_examine(home, "lock").own && !entry_give(home, "lock", owner, 1))
        return false;
    int run = directory_open(home, "run", O_NOFOLLOW);
    if (run < 0)
        return true;
    bool ok = !home_entry_examine(home, "run/storage.lock").own ||
              entry_give(run, "storage.lock", owner, 1);
    close_quietly(run);
    return ok;
}

owner_t home_directory_owner(const char *home) {
    struct stat status;
    if (geteuid() != 0 || stat(home, &status) != 0)
        return (owner_t){0};
    return (owner_t){status.st_uid, status.st_gid};
}

int home_tree_give(int parent, const char *name, owner_t owner) {
    if (!owner.uid)
        return 0;
    return entry_give(parent, name, owner, TREE_DEPTH_MAX) && syncfs(parent) == 0 ? 0 : errno;
}

int home_owner_apply(const char *home, owner_t owner, char *detail, size_t detail_size) {
    if (!owner.uid)
        return 0;
    int fd = directory_open(AT_FDCWD, home, 0);
    if (fd < 0)
        return fail("open", home, detail, detail_size);
    const home_survey_t survey = home_survey_own(home);
    const selection_t data = data_select(fd, &survey);
    bool ok = locks_give(fd, owner);
    for (size_t i = 0; ok && i < home_file_count; i++)
        ok = !data.rows[i] || entry_give(fd, home_files[i].name, owner, DEPTH_MAX);
    ok = ok && syncfs(fd) == 0;
    close_quietly(fd);
    return ok ? 0 : fail("change the owner of the files in", home, detail, detail_size);
}

/* ---- setting data aside ---- */

/* Creates the first free old-N, and returns its descriptor, or -1. */
static int old_create(int home, char *name, size_t name_size) {
    for (unsigned number = 1;; number++) {
        (void) snprintf(name, name_size, "old-%u", number);
        if (mkdirat(home, name, 0700) == 0)
            return directory_open(home, name, O_NOFOLLOW);
        if (errno != EEXIST)
            return -1;
    }
}

static bool entry_move(int from, int to, const selection_t *data, size_t row) {
    const char *name = home_files[row].name;
    struct stat status;
    if (!data->rows[row])
        return true;
    /* Between two file systems, renameat() fails with EXDEV even if the entry does not exist. */
    if (fstatat(from, name, &status, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT;
    return renameat(from, name, to, name) == 0;
}

/* Moves all of the data, or moves back what it has moved. */
static bool data_move(int from, int to, const selection_t *data) {
    size_t moved = 0;
    while (moved < home_file_count && entry_move(from, to, data, moved))
        moved++;
    if (moved == home_file_count && fsync(to) == 0 && fsync(from) == 0)
        return true;
    int error = errno;
    while (moved-- > 0)
        (void) entry_move(to, from, data, moved);
    errno = error;
    return false;
}

int home_data_move_up(int home, const char *name) {
    int below = directory_open(home, name, O_NOFOLLOW);
    if (below < 0)
        return errno;
    const selection_t data = data_select(below, &(home_survey_t){.own = HOME_RESTORED});
    bool ok = fsync(below) == 0 && fsync(home) == 0 && data_move(below, home, &data);
    const int error = ok ? 0 : errno;
    (void) close(below);
    return error;
}

int home_data_move_down(int data, const home_survey_t *survey) {
    int below = directory_open(data, LAYOUT_NESTED_HOME, 0);
    if (below < 0)
        return errno;
    /* Each attempt creates an empty run/, which could not replace one that has moved already. */
    (void) unlinkat(data, "run", AT_REMOVEDIR);
    selection_t rest = data_select(data, survey), identity = {0};
    for (size_t i = 0; i < home_file_count; i++) {
        identity.rows[i] = strcmp(home_files[i].name, "identity") == 0;
        rest.rows[i] &= !identity.rows[i];
    }
    bool ok = data_move(data, below, &rest) && data_move(data, below, &identity);
    const int error = ok ? 0 : errno;
    (void) close(below);
    return error;
}

void home_spares_remove(int folder) {
    static const char *const names[] = {"reserve", "lock"};
    struct stat status;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (home_entry_examine(folder, names[i]).own &&
            fstatat(folder, names[i], &status, 0) == 0 && !(status.st_mode & S_IRWXO))
            (void) unlinkat(folder, names[i], 0);
}

/* Renames the open nested home of `data` to old-N, so that etcd can start there too. */
static bool nested_set_aside(const char *data, int home, char out[LIMIT_PATH_BYTES]) {
    char name[32];
    int top = directory_open(AT_FDCWD, data, 0);
    if (top < 0)
        return false;
    int old = old_create(top, name, sizeof name);
    bool moved = old >= 0 && renameat(top, LAYOUT_NESTED_HOME, top, name) == 0;
    if (moved) {
        home_spares_remove(home);
        member_folder_remove(data);
        (void) snprintf(out, LIMIT_PATH_BYTES, "%.4000s/%s", data, name);
    } else if (old >= 0) {
        (void) unlinkat(top, name, AT_REMOVEDIR);
    }
    close_quietly(old);
    close_quietly(top);
    return moved;
}

/* `name` gets the name of the new subdirectory. */
static bool data_set_aside(int home, owner_t owner, const selection_t *data, char *name,
                           size_t name_size) {
    int old = old_create(home, name, name_size);
    if (old < 0)
        return false;
    bool ok = entry_give(home, name, owner, 1) && data_move(home, old, data);
    close_quietly(old);
    return ok;
}

int home_set_aside(const layout_t *layout, char out[LIMIT_PATH_BYTES], char *detail,
                   size_t detail_size) {
    const char *home = layout->home;
    char name[32] = "";
    out[0] = '\0';
    const home_survey_t survey = home_survey(layout);
    if (!home_rule(survey.kind)->set_aside || !home_rule(survey.own)->set_aside)
        return home_survey_check(&survey, detail, detail_size);
    int fd = directory_open(AT_FDCWD, home, 0);
    if (fd < 0)
        return fail("move the data in", home, detail, detail_size);
    const selection_t data = data_select(fd, &survey);
    const owner_t own = owner_find(home), owner = own.uid ? own : home_directory_owner(home);
    /* If member/ is on a volume of its own, the rename fails, and old-N is created in the home. */
    bool renamed = data.has_files && layout->nested && nested_set_aside(layout->data, fd, out);
    bool ok = renamed || !data.has_files || data_set_aside(fd, owner, &data, name, sizeof name);
    int rc = ok ? 0 : fail("move the data in", home, detail, detail_size);
    if (renamed && syncfs(fd) != 0)
        rc = fail("sync the data that was moved to", out, detail, detail_size);
    if (ok && name[0])
        (void) snprintf(out, LIMIT_PATH_BYTES, "%.4000s/%s", home, name);
    if (!ok && name[0])
        (void) unlinkat(fd, name, AT_REMOVEDIR);
    close_quietly(fd);
    return rc;
}
