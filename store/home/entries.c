/* entries.c: see entries.h. */
#include "store/home/entries.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/base/minmax.h"
#include "broker/keys/local.h"
#include "store/fs/fs.h"
#include "store/home/etcd_data.h"
#include "store/home/member_folder.h"

#define PIECE_BYTES 16384u

typedef enum {
    FORM_FOLDER,
    FORM_SOCKET,
    FORM_LOCK,   /* an empty file */
    FORM_BLANK,  /* an empty file, or zeros */
    FORM_TEXT,   /* blank, or it begins with `text` */
    FORM_RECORD, /* blank, or binary and of one of the `sizes` */
    FORM_FILE,   /* its path is proof enough */
    FORM_DATA    /* the same, and it has data unless it is blank after `header_bytes` */
} form_t;

typedef struct shape {
    const char *pattern; /* as with bash's extglob; at the top, a plain name */
    form_t form;
    const char *text;
    off_t sizes[2], header_bytes;
} shape_t;

#define DIGITS_5 "[0-9][0-9][0-9][0-9][0-9]"
#define HEX_4 "[0-9a-f][0-9a-f][0-9a-f][0-9a-f]"
#define NUMBER DIGITS_5 "+([0-9])"
#define SEGMENT "journal/00000000" HEX_4 HEX_4
#define STATE "state/000" DIGITS_5 /* the zeros tell it from a date */
#define ACTORS "storage|raft|gateway"

/* What the releases since 0.1.0 write. files.c says what each file is for. */
static const shape_t shapes[] = {
    {"identity", FORM_TEXT, .text = "drax-identity "},
    {"identity.tmp", FORM_TEXT, .text = "drax-identity "},
    {"members", FORM_RECORD, .sizes = {8624, 10752}},
    {"commit", FORM_RECORD, .sizes = {32}},
    {"synced", FORM_RECORD, .sizes = {160, 168}},
    {"keyed", .form = FORM_BLANK},
    {"reserve", .form = FORM_BLANK},
    {"lock", .form = FORM_LOCK},
    {ETCD_MEMBER_NAME, FORM_TEXT, .text = NOTE_START},
    {ETCD_MEMBER_NAME ".tmp", FORM_TEXT, .text = NOTE_START},

    {"run", .form = FORM_FOLDER},
    {"run/@(" ACTORS ").lock", .form = FORM_LOCK},
    {"run/@(" ACTORS "|admin|local|control|proxy|peers|clients).ipc?(.shut)", .form = FORM_SOCKET},
    {"run/etcd.advertised", .form = FORM_BLANK},
    {"run/address", FORM_TEXT, .text = "drax-"},
    {"run/clock", FORM_TEXT, .text = "drax-"},
    {"run/notice", FORM_TEXT, .text = "drax-"},
    {"run/etcd.tls?(*.part)", FORM_TEXT, .text = "/"},

    {"journal", .form = FORM_FOLDER},
    {SEGMENT ".@(seg|seg.damaged?(.tmp)|tmp)", FORM_DATA, .header_bytes = 128},
    {"journal/used.[0-9]", .form = FORM_DATA},
    {"journal/spare?(.tmp)", .form = FORM_BLANK},

    {"state", .form = FORM_FOLDER},
    {"state/@(CURRENT|DIFFERS|DAMAGE|VERIFIED)?(.tmp)", FORM_TEXT, .text = "drax-"},
    {STATE "?(/values|/large)", .form = FORM_FOLDER},
    {STATE "/@(CURRENT|DISCARDED|LOST)?(.tmp)", .form = FORM_FILE},
    {STATE "/@(LOCK|LOG|LOG.old|MANIFEST-" NUMBER "|" NUMBER ".dbtmp)", .form = FORM_FILE},
    /* LevelDB's log stays empty until the state has applied an entry. */
    {STATE "/" NUMBER ".@(log|ldb)", .form = FORM_DATA},
    {STATE "/@(values/" NUMBER ".vlog|large/+([0-9a-f]).val)", .form = FORM_DATA},
};

/* The subdirectory of a takeover, until etcd's files move there (takeover.h). */
#define CONVERTED CONVERSION_NAME "/@(" ETCD_MEMBER_NAME "|" PARKED_MEMBER_NAME ")"
static const shape_t conversion_shapes[] = {
    {"@(" CONVERSION_NAME "|" FLAT_CONVERSION_NAME ")", .form = FORM_FOLDER},
    {CONVERTED "?(/wal|/snap?(/db))", .form = FORM_FOLDER},
    {CONVERTED "/wal/" NESTED_NOTE_NAME "?(.tmp)", .form = FORM_FILE},
};

typedef struct walk {
    int home;
    entries_found_t found;
} walk_t;

static bool begins(const char *path, const char *start) {
    return strncmp(path, start, strlen(start)) == 0;
}

/* If `path` is inside the home that a takeover fills, returns the rest. Otherwise NULL. */
static const char *converted_path(const char *path) {
    static const char *const homes[] = {CONVERSION_NAME "/" LAYOUT_NESTED_HOME "/",
                                        CONVERSION_NAME "/" PARKED_MEMBER_NAME "/snap/db/",
                                        FLAT_CONVERSION_NAME "/"};
    for (size_t i = 0; i < sizeof homes / sizeof *homes; i++)
        if (begins(path, homes[i]))
            return path + strlen(homes[i]);
    return NULL;
}

static void foreign_note(walk_t *self, const char *path, bool in_the_way, int error) {
    obstacle_t *obstacle = &self->found.obstacle;
    self->found.foreign = true;
    if (!in_the_way || obstacle->path[0])
        return;
    snprintf(obstacle->path, sizeof obstacle->path, "%s", path);
    obstacle->error = error;
}

/* An entry can vanish, because the node's storage actor may be at work already. */
static void failure_note(walk_t *self, const char *path) {
    if (errno != ENOENT)
        foreign_note(self, path, true, errno);
}

static int entry_open(walk_t *self, const char *path) {
    for (unsigned waited_ms = 0;;) {
        int fd = openat(self->home, path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (fd >= 0 || !fs_descriptor_await(errno, &waited_ms))
            return fd;
    }
}

/* ---- a file's content ---- */

/* Whether the file has only zeros from `at` on. It skips holes, because the reserve is large. */
static bool is_blank(walk_t *self, const char *path, int fd, off_t at) {
    char piece[PIECE_BYTES];
    for (;;) {
        off_t data = lseek(fd, at, SEEK_DATA);
        if (data < 0 && errno == ENXIO)
            return true;
        at = MAX_OF(at, data);
        ssize_t size = pread(fd, piece, sizeof piece, at);
        if (size < 0)
            failure_note(self, path);
        if (size <= 0)
            return true;
        if (piece[0] || memcmp(piece, piece + 1, (size_t) size - 1) != 0)
            return false;
        at += size;
    }
}

/* A blank file proves nothing by itself. But Drax's files are closed to other users, and where a
 * volume does not keep that mode, a lock shows that Drax has been here. */
static bool blank_is_own(const walk_t *self, const char *path, mode_t mode) {
    static const char *const locks[] = {"lock", "run/storage.lock", "run/raft.lock",
                                        "run/gateway.lock"};
    struct stat lock;
    for (size_t i = 0; i < sizeof locks / sizeof *locks; i++)
        if (fstatat(self->home, locks[i], &lock, 0) == 0 && lock.st_size == 0)
            return true;
    return !(mode & S_IRWXO) || converted_path(path);
}

static bool content_matches(walk_t *self, const char *path, int fd, const shape_t *shape) {
    if (shape->form == FORM_FILE)
        return true;
    /* This comes first, because a new file may get its content at any moment. */
    bool blank = is_blank(self, path, fd, shape->header_bytes);
    char start[64] = "";
    struct stat file;
    if (fstat(fd, &file) != 0 || pread(fd, start, sizeof start - 1, 0) < 0) {
        failure_note(self, path);
        return false;
    }
    if (shape->form == FORM_DATA) {
        self->found.data_bytes += blank ? 0 : (uint64_t) file.st_size;
        return true;
    }
    if (blank)
        return blank_is_own(self, path, file.st_mode);
    if (shape->form == FORM_TEXT)
        return begins(start, shape->text);
    /* One of a record's first two numbers is a counter, whose highest byte is 0. */
    return shape->form == FORM_RECORD && strlen(start) < 2 * sizeof(uint64_t) &&
           (file.st_size == shape->sizes[0] || file.st_size == shape->sizes[1]);
}

/* ---- the walk, which only enters folders that have a shape ---- */

static void entry_examine(walk_t *self, const char *path);

static void folder_examine(walk_t *self, const char *path) {
    int fd = entry_open(self, path);
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    if (!folder) {
        failure_note(self, path);
        if (fd >= 0)
            (void) close(fd);
        return;
    }
    errno = 0;
    for (const struct dirent *entry; (entry = readdir(folder)); errno = 0) {
        char below[ENTRY_PATH_BYTES];
        snprintf(below, sizeof below, "%.60s/%s", path, entry->d_name);
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            entry_examine(self, below);
    }
    if (errno)
        failure_note(self, path);
    (void) closedir(folder);
}

static bool is_own_file(walk_t *self, const char *path, const struct stat *entry,
                        const shape_t *shape) {
    if (shape->form == FORM_SOCKET)
        return S_ISSOCK(entry->st_mode);
    if (shape->form == FORM_FOLDER || !S_ISREG(entry->st_mode))
        return false;
    if (shape->form == FORM_LOCK)
        return entry->st_size == 0;
    int fd = entry_open(self, path);
    if (fd < 0) {
        bool vanished = errno == ENOENT;
        failure_note(self, path);
        return vanished;
    }
    bool matches = content_matches(self, path, fd, shape);
    (void) close(fd);
    return matches;
}

static const shape_t *shape_match(walk_t *self, const char *path, const shape_t *table,
                                  size_t count) {
    for (size_t i = 0; i < count; i++) {
        int result = fnmatch(table[i].pattern, path, FNM_EXTMATCH);
        if (result == 0)
            return &table[i];
        if (result != FNM_NOMATCH)
            foreign_note(self, path, true, ENOMEM);
    }
    return NULL;
}

static const shape_t *shape_find(walk_t *self, const char *path) {
    const char *inner = converted_path(path);
    const shape_t *shape =
        shape_match(self, inner ? inner : path, shapes, sizeof shapes / sizeof *shapes);
    return shape ? shape
                 : shape_match(self, path, conversion_shapes,
                               sizeof conversion_shapes / sizeof *conversion_shapes);
}

/* Whether a node can run beside a foreign entry without changing it. `target` is the mode of what
 * the entry leads to. */
static bool is_harmless(const char *path, const shape_t *shape, mode_t mode, mode_t target) {
    if (!shape)
        return begins(path, "run/"); /* a node only adds its own files there */
    if (shape->form == FORM_LOCK)
        return S_ISREG(target);
    if (strcmp(path, LOCAL_KEYLESS_SOCKET) == 0)
        return S_ISDIR(mode); /* which is not unlinked, and a node can do without this socket */
    return strcmp(path, "run") == 0 && S_ISDIR(target);
}

static void foreign_examine(walk_t *self, const char *path, const shape_t *shape, mode_t mode) {
    struct stat status;
    mode_t target = fstatat(self->home, path, &status, 0) == 0 ? status.st_mode : 0;
    foreign_note(self, path, !is_harmless(path, shape, mode, target), 0);
    if (shape && shape->form == FORM_FOLDER && S_ISDIR(target))
        folder_examine(self, path); /* an operator may have moved it to another disk */
}

static void entry_examine(walk_t *self, const char *path) {
    struct stat entry;
    if (fstatat(self->home, path, &entry, AT_SYMLINK_NOFOLLOW) != 0) {
        failure_note(self, path);
        return;
    }
    if (strcmp(path, "run") == 0 && layout_is_link(self->home, path))
        return;
    const shape_t *shape = shape_find(self, path);
    if (shape && shape->form == FORM_FOLDER && S_ISDIR(entry.st_mode)) {
        folder_examine(self, path);
    } else if (shape && is_own_file(self, path, &entry, shape)) {
        self->found.own = true;
        self->found.store |= begins(path, "journal/") || begins(path, "state/");
    } else {
        foreign_examine(self, path, shape, entry.st_mode);
    }
}

entries_found_t home_entry_examine(int home, const char *name) {
    walk_t walk = {.home = home};
    entry_examine(&walk, name);
    return walk.found;
}

entries_found_t home_entries_examine(int home) {
    walk_t walk = {.home = home};
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++) {
        const char *name = shapes[i].pattern;
        /* A node can do without the file that keeps etcd out, and never replaces it. */
        if (!strchr(name, '/') && strcmp(name, ETCD_MEMBER_NAME) != 0)
            entry_examine(&walk, name);
    }
    return walk.found;
}
