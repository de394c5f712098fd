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

typedef stray_kind_t entry_judge_fn(const char *path, const char *name);

/* Returns the first stray among the entries of `folder`. */
static stray_t entries_examine(const char *folder, entry_judge_fn *judge) {
    stray_t found = {.what = STRAY_NONE};
    DIR *directory = opendir(folder);
    if (!directory)
        return found;
    for (const struct dirent *entry; found.what == STRAY_NONE && (entry = readdir(directory));) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        found.path = layout_path(folder, entry->d_name);
        found.what = judge(found.path.text, entry->d_name);
    }
    (void) closedir(directory);
    return found;
}

/* For an entry of member/: whether it is a copy of a member/ folder, Drax's or etcd's. The
 * callers look into member/snap themselves, because it may also hold the live store. */
static stray_kind_t copy_judge(const char *path, const char *name) {
    if (strcmp(name, "snap") == 0 || !exists(path, "snap/db"))
        return STRAY_NONE;
    return exists(path, "snap/db/") ? STRAY_STORE : STRAY_ETCD;
}

/* ---- a flat home, or a directory without a node ---- */

static stray_kind_t content_judge(const char *path, const char *name) {
    (void) path;
    return strcmp(name, NESTED_NOTE_NAME) == 0 ? STRAY_NONE : STRAY_ETCD;
}

/* Scripts and an interrupted first start leave empty folders, which are no data. */
static bool may_have_content(const char *data, const char *name) {
    const layout_path_t folder = layout_path(data, name);
    return exists(data, name) && (eaccess(folder.text, R_OK | X_OK) != 0 ||
                                  entries_examine(folder.text, content_judge).what != STRAY_NONE);
}

static bool has_member_data(const char *data) {
    return may_have_content(data, ETCD_MEMBER_NAME "/snap") ||
           may_have_content(data, ETCD_LOG_FOLDER);
}

/* Another Drax store does not count, nor does what a takeover keeps, nor a renamed member/. */
static stray_kind_t neighbour_judge(const char *path, const char *name) {
    if (exists(path, LAYOUT_NESTED_HOME "/") || fnmatch("before-drax-[1-9]*", name, 0) == 0)
        return STRAY_NONE;
    if (is_etcd_file(name) || has_member_data(path))
        return STRAY_ETCD;
    return is_unreadable_etcd(path) ? STRAY_UNREADABLE : STRAY_NONE;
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

static bool nested_home_is_free(const char *data) {
    struct stat status;
    return lstat(layout_path(data, LAYOUT_NESTED_HOME "/identity").text, &status) != 0 &&
           errno == ENOENT;
}

static etcd_seen_t flat_look(const char *home, bool has_identity) {
    const layout_path_t member = layout_path(home, ETCD_MEMBER_NAME);
    etcd_seen_t seen = {
        .half_taken = home_half_taken(home) != NULL,
        .nested_home = exists(home, LAYOUT_NESTED_HOME "/"),
        .nested_home_free = nested_home_is_free(home),
        .database = has_database(home),
        .member_data = has_member_data(home),
        .member_unreadable = is_unreadable_etcd(member.text),
        .member_is_store = exists(member.text, "identity") || exists(member.text, "snap/snap/db/"),
        .is_member = exists(home, "snap/db"),
        .unreadable = is_unreadable_etcd(home),
        .had_node = exists(home, "old-1/identity"), /* where the first set-aside has moved it */
    };
    if (!has_identity) {
        seen.copy = entries_examine(member.text, copy_judge);
        seen.neighbour = entries_examine(home, neighbour_judge);
    }
    return seen;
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

static stray_kind_t intruder_judge(const char *path, const char *name) {
    if (exists(path, "identity") && fnmatch("old-[1-9]*", name, 0) != 0)
        return STRAY_STORE;
    return is_etcd_file(name) || is_database(path) ? STRAY_ETCD : STRAY_NONE;
}

/* `cp -a` to member, member/snap or member/snap/db succeeds, but puts the copy inside that folder.
 * The operator must learn that nothing was restored. Other entries of member/snap, such as db.bak,
 * may be backups that are meant to be there. */
static etcd_seen_t nested_look(const char *data) {
    static const char *const folders[] = {LAYOUT_NESTED_HOME, ETCD_LOG_FOLDER, "member/snap/snap"};
    stray_t copy = entries_examine(layout_path(data, ETCD_MEMBER_NAME).text, copy_judge);
    for (size_t i = 0; copy.what == STRAY_NONE && i < sizeof folders / sizeof *folders; i++)
        copy = entries_examine(layout_path(data, folders[i]).text, intruder_judge);
    return (etcd_seen_t){.copy = copy};
}

etcd_seen_t home_etcd_data_look(const layout_t *layout, bool has_identity) {
    const char *data = layout->data;
    etcd_seen_t seen = layout->nested ? nested_look(data) : flat_look(data, has_identity);
    seen.note = member_note_find(data);
    seen.note_nested = seen.note && strcmp(seen.note, NESTED_NOTE) == 0;
    seen.note_has_lock = exists(data, seen.note_nested ? LAYOUT_NESTED_HOME "/lock" : "lock");
    return seen;
}
