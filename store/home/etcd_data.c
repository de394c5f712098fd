/* etcd_data.c: see etcd_data.h. etcd 3 has these files:
 *
 *   DATA/member/snap/db
 *   DATA/member/snap/TERM-INDEX.snap
 *   DATA/member/wal/SEQUENCE-INDEX.wal     or in the directory that --wal-dir names
 *
 * Packages and charts often put DATA one level below their volume, for example in default/.
 */
#include "store/home/etcd_data.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "store/bytes.h"
#include "store/etcd/bolt.h"
#include "store/home/member_folder.h"

#define HEX_DIGITS "0123456789abcdef"
#define NUMBER_DIGITS 16u

/* A `name` that ends with a slash must be a folder. */
static bool exists(const char *directory, const char *name) {
    struct stat status;
    return stat(layout_path(directory, name).text, &status) == 0;
}

static bool is_etcd_file(const char *name) {
    if (strspn(name, HEX_DIGITS) != NUMBER_DIGITS || name[NUMBER_DIGITS] != '-')
        return false;
    name += NUMBER_DIGITS + 1;
    if (strspn(name, HEX_DIGITS) != NUMBER_DIGITS)
        return false;
    name += NUMBER_DIGITS;
    return strcmp(name, ".wal") == 0 || strcmp(name, ".snap") == 0;
}

/* Whether `path` is a directory that this user cannot read, with a name that etcd's has. */
static bool is_unreadable_etcd(const char *path) {
    static const char *const names[] = {"member", "default", "etcd", "*.etcd"};
    char copy[LIMIT_PATH_BYTES + NAME_MAX + 3];
    snprintf(copy, sizeof copy, "%s/.", path);
    if (eaccess(copy, R_OK) == 0 || errno != EACCES)
        return false;
    snprintf(copy, sizeof copy, "%s", path);
    const char *name = basename(copy);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (fnmatch(names[i], name, 0) == 0)
            return true;
    return false;
}

typedef etcd_data_t entry_judge_fn(const char *path, const char *name);

/* Returns the first finding among the entries of `folder`, and writes that entry to `path`. */
static etcd_data_t entries_examine(const char *folder, entry_judge_fn *judge,
                                   char path[LIMIT_PATH_BYTES]) {
    DIR *directory = opendir(folder);
    if (!directory)
        return ETCD_DATA_NONE;
    etcd_data_t found = ETCD_DATA_NONE;
    for (const struct dirent *entry; found == ETCD_DATA_NONE && (entry = readdir(directory));) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        memcpy(path, layout_path(folder, entry->d_name).text, LIMIT_PATH_BYTES);
        found = judge(path, entry->d_name);
    }
    (void) closedir(directory);
    return found;
}

/* For an entry of member/: whether it is a copy of a member/ folder, Drax's or etcd's. The
 * callers look into member/snap themselves, because it may also hold the live store. */
static etcd_data_t copy_judge(const char *path, const char *name) {
    if (strcmp(name, "snap") == 0 || !exists(path, "snap/db"))
        return ETCD_DATA_NONE;
    return exists(path, "snap/db/") ? ETCD_DATA_MISPLACED : ETCD_DATA_IN_STORE;
}

/* ---- a flat home, or a directory without a node ---- */

static etcd_data_t content_judge(const char *path, const char *name) {
    (void) path;
    return strcmp(name, NESTED_NOTE_NAME) == 0 ? ETCD_DATA_NONE : ETCD_DATA_NEAR;
}

/* Scripts and an interrupted first start leave empty folders, which are no data. */
static bool may_have_content(const char *data, const char *name) {
    const layout_path_t folder = layout_path(data, name);
    char entry[LIMIT_PATH_BYTES];
    return exists(data, name) &&
           (eaccess(folder.text, R_OK | X_OK) != 0 ||
            entries_examine(folder.text, content_judge, entry) != ETCD_DATA_NONE);
}

static bool has_member_data(const char *data) {
    return may_have_content(data, ETCD_MEMBER_NAME "/snap") ||
           may_have_content(data, ETCD_LOG_FOLDER);
}

/* Another Drax store does not count, nor does what a takeover keeps, nor a renamed member/. */
static etcd_data_t neighbour_judge(const char *path, const char *name) {
    if (exists(path, LAYOUT_NESTED_HOME "/") || fnmatch("before-drax-[1-9]*", name, 0) == 0)
        return ETCD_DATA_NONE;
    if (is_etcd_file(name) || has_member_data(path))
        return ETCD_DATA_NEAR;
    return is_unreadable_etcd(path) ? ETCD_DATA_SUSPECTED : ETCD_DATA_NONE;
}

/* A takeover moves member/, so that must not be a link. */
static bool has_database(const char *home) {
    struct stat status;
    return lstat(layout_path(home, ETCD_MEMBER_NAME).text, &status) == 0 &&
           S_ISDIR(status.st_mode) && exists(home, ETCD_DATABASE);
}

const char *home_half_taken(const char *home) {
    if (exists(home, FLAT_CONVERSION_NAME "/" ETCD_MEMBER_NAME "/"))
        return FLAT_CONVERSION_NAME;
    bool moved = exists(home, CONVERSION_NAME "/" ETCD_DATABASE) &&
                 !exists(home, CONVERSION_NAME "/" LAYOUT_NESTED_HOME "/");
    return moved ? CONVERSION_NAME : NULL;
}

static etcd_data_t flat_examine(const char *home, bool has_node, char path[LIMIT_PATH_BYTES]) {
    if (home_half_taken(home))
        return ETCD_DATA_HALF_TAKEN;
    if (exists(home, LAYOUT_NESTED_HOME "/"))
        return ETCD_DATA_TWO_STORES;
    const layout_path_t member = layout_path(home, ETCD_MEMBER_NAME);
    char copy[LIMIT_PATH_BYTES];
    const etcd_data_t copied =
        has_node ? ETCD_DATA_NONE : entries_examine(member.text, copy_judge, copy);
    if (!has_node && (copied == ETCD_DATA_MISPLACED || exists(member.text, "identity") ||
                      exists(member.text, "snap/snap/db/"))) {
        memcpy(path, member.text, LIMIT_PATH_BYTES);
        return ETCD_DATA_MISPLACED;
    }
    bool had_node = exists(home, "old-1/identity"); /* where the first set-aside has moved it */
    bool has_data = has_member_data(home);
    if (!has_data && copied == ETCD_DATA_IN_STORE) {
        memcpy(path, copy, LIMIT_PATH_BYTES);
        return ETCD_DATA_NEAR;
    }
    if ((has_node || had_node) && !has_data && !is_unreadable_etcd(member.text))
        return ETCD_DATA_NONE;
    if (has_node)
        return ETCD_DATA_BESIDE_NODE;
    if (has_database(home))
        return ETCD_DATA_ALONE;
    if (has_data || exists(home, "snap/db"))
        return ETCD_DATA_NEAR;
    return is_unreadable_etcd(home) ? ETCD_DATA_SUSPECTED
                                    : entries_examine(home, neighbour_judge, path);
}

/* ---- a nested home ---- */

static bool is_database(const char *path) {
    uint8_t magic[4];
    struct stat status;
    bool plain = lstat(path, &status) == 0 && S_ISREG(status.st_mode);
    int fd = plain ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return false;
    bool same = pread(fd, magic, sizeof magic, BOLT_MAGIC_AT) == sizeof magic &&
                le_read(magic, sizeof magic) == BOLT_MAGIC;
    (void) close(fd);
    return same;
}

static etcd_data_t intruder_judge(const char *path, const char *name) {
    if (exists(path, "identity") && fnmatch("old-[1-9]*", name, 0) != 0)
        return ETCD_DATA_MISPLACED;
    return is_etcd_file(name) || is_database(path) ? ETCD_DATA_IN_STORE : ETCD_DATA_NONE;
}

/* `cp -a` to member, member/snap or member/snap/db succeeds, but puts the copy inside that folder.
 * The operator must learn that nothing was restored. Other entries of member/snap, such as db.bak,
 * may be backups that are meant to be there. */
static etcd_data_t nested_examine(const char *data, char path[LIMIT_PATH_BYTES]) {
    static const char *const folders[] = {LAYOUT_NESTED_HOME, ETCD_LOG_FOLDER, "member/snap/snap"};
    etcd_data_t found = entries_examine(layout_path(data, ETCD_MEMBER_NAME).text, copy_judge, path);
    for (size_t i = 0; found == ETCD_DATA_NONE && i < sizeof folders / sizeof *folders; i++)
        found = entries_examine(layout_path(data, folders[i]).text, intruder_judge, path);
    return found;
}

etcd_finding_t home_etcd_data_find(const char *home, bool has_node) {
    const layout_path_t data = layout_data_directory(home);
    etcd_finding_t found;
    snprintf(found.path, sizeof found.path, "%s", home);
    found.data = layout_is_nested(home) ? nested_examine(data.text, found.path)
                                        : flat_examine(home, has_node, found.path);
    const char *note =
        has_node || found.data != ETCD_DATA_NONE ? NULL : member_note_find(data.text);
    if (!note)
        return found;
    const char *lock = strcmp(note, NESTED_NOTE) == 0 ? LAYOUT_NESTED_HOME "/lock" : "lock";
    if (!exists(data.text, lock)) {
        found.data = ETCD_DATA_ONLY_NOTE;
        memcpy(found.path, layout_path(data.text, note).text, sizeof found.path);
    }
    return found;
}

/* ---- refusals ---- */

static int new_node_refuse(const etcd_finding_t *found, const char *home, char *detail,
                           size_t detail_size) {
    snprintf(
        detail, detail_size,
        "%s %s Drax cannot read etcd's files, and would serve an empty store. Choose another "
        "data directory than %s, and move the data there: run etcdctl snapshot save FILE while "
        "etcd runs, and then drax-cli snapshot restore FILE NEW_DIRECTORY HOST:2380 on one member "
        "only. The other members join it with empty data directories. Or copy "
        "the keys with drax-cli import --from-etcd (see MIGRATING.md)",
        found->path,
        found->data != ETCD_DATA_SUSPECTED
            ? "contains etcd's data."
            : "cannot be read. If it is a Drax node's, correct its owner and "
              "mode. But its name suggests that it is etcd's.",
        home);
    return DRAX_ECONFIG;
}

int home_etcd_data_check(const etcd_finding_t *found, const char *home, char *detail,
                         size_t detail_size) {
    switch (found->data) {
    case ETCD_DATA_NONE:
    case ETCD_DATA_END:
        return 0;
    case ETCD_DATA_ALONE:
    case ETCD_DATA_NEAR:
    case ETCD_DATA_SUSPECTED:
        return new_node_refuse(found, home, detail, detail_size);
    case ETCD_DATA_HALF_TAKEN:
        snprintf(detail, detail_size,
                 "the takeover of etcd's data in %s is unfinished. To finish it, start Drax in the "
                 "place of etcd again, as a single member",
                 home);
        break;
    case ETCD_DATA_HALF_NESTED:
        snprintf(detail, detail_size,
                 "the move of the restored data in %s into member/ is unfinished. To finish it, "
                 "start Drax in the place of etcd again",
                 home);
        break;
    case ETCD_DATA_BESIDE_NODE:
        snprintf(detail, detail_size,
                 "%s has both Drax's data and etcd's directory member/, and either may be the one "
                 "that you want. To keep Drax's data, move member/ elsewhere. To keep etcd's, move "
                 "Drax's files away with draxd set-aside --home %s, and then start etcd or Drax in "
                 "its place, or restore etcd's snapshot in a new directory (see MIGRATING.md)",
                 home, home);
        break;
    case ETCD_DATA_TWO_STORES:
        snprintf(detail, detail_size,
                 "%s has two stores of Drax, one inside member/ and one beside it. To keep the one "
                 "inside, run draxd set-aside --home %s once. To keep the other, move member/ "
                 "elsewhere",
                 home, home);
        break;
    case ETCD_DATA_IN_STORE:
        snprintf(detail, detail_size,
                 "%s comes from etcd, and has not replaced Drax's data beside it. To keep Drax's "
                 "data, move etcd's files elsewhere. To restore a snapshot, move all of member/ "
                 "elsewhere first (see AS-ETCD.md)",
                 found->path);
        break;
    case ETCD_DATA_MISPLACED:
        snprintf(detail, detail_size,
                 "%s has a store that would be ignored, as after a copy into an existing folder. "
                 "Move it elsewhere. To use it, its folder with the file identity must then "
                 "become " LAYOUT_NESTED_HOME,
                 found->path);
        break;
    case ETCD_DATA_ONLY_NOTE:
        snprintf(detail, detail_size,
                 "%s is Drax's note, but the data is missing%s. It was removed, or this is a copy "
                 "that never had it. Put the data back, or delete the note to restore a snapshot "
                 "or to start with an empty data directory",
                 found->path, strstr(found->path, NESTED_NOTE) ? " from " LAYOUT_NESTED_HOME : "");
        break;
    }
    return DRAX_ECONFIG;
}
