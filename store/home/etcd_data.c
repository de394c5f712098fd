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
#include "store/fs/fs.h"

#define HEX_DIGITS "0123456789abcdef"
#define NUMBER_DIGITS 16u

static bool exists(const char *directory, const char *name) {
    char path[LIMIT_PATH_BYTES + 2 * NAME_MAX];
    struct stat status;
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return stat(path, &status) == 0;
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

/* Whether `path` is DATA or DATA/member. */
static etcd_data_t directory_examine(const char *path) {
    if (exists(path, "member/snap") || exists(path, "member/wal") || exists(path, "snap/db"))
        return ETCD_DATA_NEAR;
    return is_unreadable_etcd(path) ? ETCD_DATA_SUSPECTED : ETCD_DATA_NONE;
}

/* `path` gets the entry that was found. */
static etcd_data_t entries_examine(const char *home, char *path, size_t path_size) {
    DIR *directory = opendir(home);
    if (!directory)
        return ETCD_DATA_NONE;
    etcd_data_t found = ETCD_DATA_NONE;
    for (const struct dirent *entry; found == ETCD_DATA_NONE && (entry = readdir(directory));) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        snprintf(path, path_size, "%s/%s", home, entry->d_name);
        found = is_etcd_file(entry->d_name) ? ETCD_DATA_NEAR : directory_examine(path);
    }
    (void) closedir(directory);
    return found;
}

/* Whether an etcd with the data directory `home` would find data there. */
static bool has_member_directory(const char *home) {
    char path[LIMIT_PATH_BYTES + NAME_MAX + 1];
    snprintf(path, sizeof path, "%s/" ETCD_MEMBER_NAME, home);
    return exists(path, "snap") || exists(path, "wal") || is_unreadable_etcd(path);
}

/* A takeover moves member/, so that must not be a link. */
static bool has_database(const char *home) {
    char path[LIMIT_PATH_BYTES + NAME_MAX + 1];
    struct stat status;
    snprintf(path, sizeof path, "%s/" ETCD_MEMBER_NAME, home);
    return lstat(path, &status) == 0 && S_ISDIR(status.st_mode) && exists(home, ETCD_DATABASE);
}

bool home_half_taken(const char *home) {
    return exists(home, TAKEOVER_MARK "/");
}

static etcd_data_t data_find(const char *home, bool has_node, char *path, size_t path_size) {
    if (home_half_taken(home))
        return ETCD_DATA_HALF_TAKEN;
    bool had_node = exists(home, "old-1/identity"); /* where the first set-aside has moved it */
    if ((has_node || had_node) && !has_member_directory(home))
        return ETCD_DATA_NONE;
    if (has_node)
        return ETCD_DATA_BESIDE_NODE;
    if (has_database(home))
        return ETCD_DATA_ALONE;
    etcd_data_t found = directory_examine(home);
    return found == ETCD_DATA_NONE ? entries_examine(home, path, path_size) : found;
}

etcd_finding_t home_etcd_data_find(const char *home, bool has_node) {
    etcd_finding_t found;
    snprintf(found.path, sizeof found.path, "%s", home);
    found.data = data_find(home, has_node, found.path, sizeof found.path);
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

static int half_taken_refuse(const char *home, char *detail, size_t detail_size) {
    snprintf(detail, detail_size,
             "the takeover of etcd's data in %s is unfinished. To finish it, start Drax in the "
             "place of etcd again, as a single member",
             home);
    return DRAX_ECONFIG;
}

int home_etcd_data_check(const etcd_finding_t *found, const char *home, char *detail,
                         size_t detail_size) {
    if (found->data == ETCD_DATA_NONE)
        return 0;
    if (found->data == ETCD_DATA_HALF_TAKEN)
        return half_taken_refuse(home, detail, detail_size);
    if (found->data != ETCD_DATA_BESIDE_NODE)
        return new_node_refuse(found, home, detail, detail_size);
    snprintf(detail, detail_size,
             "%s has both Drax's data and etcd's directory member/, and either may be the one "
             "that you want. To keep Drax's data, move member/ elsewhere. To keep etcd's, move "
             "Drax's files away with draxd set-aside --home %s, and then start etcd or Drax in "
             "its place, or restore etcd's snapshot in a new directory (see MIGRATING.md)",
             home, home);
    return DRAX_ECONFIG;
}

/* ---- the file that keeps etcd out ---- */

int home_etcd_guard(const char *home) {
    static const char text[] = ETCD_GUARD_START
        ", which has run here in the place of etcd.\n"
        "etcd cannot read that data. This file keeps it from serving an empty store.\n"
        "\n"
        "To go back to etcd with your data, stop Drax, and run:\n"
        "\n"
        "    drax-cli snapshot save drax.snapshot --home THIS_DIRECTORY\n"
        "    drax-cli snapshot convert drax.snapshot drax.db\n"
        "    etcdutl snapshot restore drax.db --data-dir NEW_DIRECTORY\n"
        "\n"
        "Give the new directory to etcd's user, and start etcd on it. With several members\n"
        "or with logins, follow \"Go back to etcd\" in Drax's MIGRATING.md instead.\n"
        "\n"
        "To start an empty etcd here, run draxd set-aside --home THIS_DIRECTORY.\n";
    char path[LIMIT_PATH_BYTES + NAME_MAX + 1];
    struct stat status;
    snprintf(path, sizeof path, "%s/" ETCD_MEMBER_NAME, home);
    (void) rmdir(path); /* only if it is empty, as after rm -r member/snap member/wal */
    if (lstat(path, &status) == 0)
        return S_ISREG(status.st_mode) ? 0 : DRAX_EEXIST;
    return fs_replace(fs_posix(), home, ETCD_MEMBER_NAME, text, sizeof text - 1);
}
