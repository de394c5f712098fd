/* shadow.c: see shadow.h. The table in files.c says which small files are copied. In the folders:
 *
 *   journal/N.seg                                         copied
 *   state/N/CURRENT, MANIFEST-N, N.log                    copied
 *   state/N/N.ldb, state/N/values/N.vlog                  links
 *   state/N/large/N.val, of releases before 0.4.0         links
 */
#include "store/home/shadow.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "store/hash.h"
#include "store/home/files.h"
#include "store/home/home.h"

#define PIECE_BYTES (1u << 20)
#define PAGE_BYTES 4096u

typedef struct paths {
    char from[LIMIT_PATH_BYTES], to[LIMIT_PATH_BYTES];
} paths_t;

typedef struct shadow {
    const char *home, *to;
    const log_t *log;
    uint8_t *piece;
    const char *folder; /* that is being listed */
    uint64_t state;     /* the greatest number of a state */
    size_t files;
    char failed[LIMIT_PATH_BYTES]; /* the path and the cause of a failure */
} shadow_t;

static int fail(shadow_t *self, const char *path) {
    return error_describe(errno, self->failed, sizeof self->failed, "%.4000s", path);
}

/* Sets the paths of `name` in `folder`, in the original and in the shadow. */
static int paths_set(shadow_t *self, paths_t *out, const char *folder, const char *name) {
    int from = snprintf(out->from, sizeof out->from, "%s/%s%s", self->home, folder, name);
    int to = snprintf(out->to, sizeof out->to, "%s/%s%s", self->to, folder, name);
    if ((size_t) from < sizeof out->from && (size_t) to < sizeof out->to)
        return 0;
    errno = ENAMETOOLONG;
    return fail(self, name);
}

/* ---- one file ---- */

/* Reads a piece of a file. Parts that cannot be read become zeros. */
static ssize_t piece_read(shadow_t *self, int from, const char *path, off_t offset) {
    ssize_t got = pread(from, self->piece, PIECE_BYTES, offset);
    if (got >= 0)
        return got;
    off_t size = lseek(from, 0, SEEK_END);
    size_t left = size > offset ? (size_t) (size - offset) : 0;
    left = MIN_OF(left, PIECE_BYTES);
    log_warning(self->log, "%s cannot be read from %lld on: %s", path, (long long) offset,
                strerror(errno));
    memset(self->piece, 0, PIECE_BYTES);
    for (size_t at = 0; at < left; at += PAGE_BYTES)
        (void) !pread(from, self->piece + at, PAGE_BYTES, offset + (off_t) at);
    return (ssize_t) left;
}

static bool piece_is_zero(const shadow_t *self, size_t size) {
    return size == 0 ||
           (self->piece[0] == 0 && memcmp(self->piece, self->piece + 1, size - 1) == 0);
}

/* Runs of zeros, which are common in the write-ahead log, become holes. */
static int file_fill(shadow_t *self, int from, int to, const char *path, const char *copy) {
    off_t offset = 0;
    for (ssize_t got; (got = piece_read(self, from, path, offset)) > 0; offset += got) {
        const uint8_t *at = self->piece;
        size_t left = piece_is_zero(self, (size_t) got) ? 0 : (size_t) got;
        while (left) {
            ssize_t written = pwrite(to, at, left, offset + (at - self->piece));
            if (written <= 0)
                return fail(self, copy);
            at += written;
            left -= (size_t) written;
        }
    }
    return ftruncate(to, offset) == 0 ? 0 : fail(self, copy);
}

static int file_copy(shadow_t *self, const char *path, const char *copy) {
    int from = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (from < 0) {
        if (errno != ENOENT)
            log_warning(self->log, "%s cannot be read: %s", path, strerror(errno));
        return 0;
    }
    int to = open(copy, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int rc = to < 0 ? fail(self, copy) : file_fill(self, from, to, path, copy);
    (void) close(from);
    if (to >= 0 && close(to) != 0 && rc == 0)
        rc = fail(self, copy);
    return rc;
}

/* ---- folders ---- */

static bool ends(const char *name, const char *ending) {
    size_t size = strlen(name), length = strlen(ending);
    return size > length && strcmp(name + size - length, ending) == 0;
}

static int name_visit(void *hint, const char *name) {
    shadow_t *self = hint;
    bool link = ends(name, ".ldb") || ends(name, ".vlog") || ends(name, ".val");
    if (!link && !ends(name, ".seg") && !ends(name, ".log") && strcmp(name, "CURRENT") != 0 &&
        strncmp(name, "MANIFEST-", 9) != 0)
        return 0;
    paths_t paths;
    int rc = paths_set(self, &paths, self->folder, name);
    self->files++;
    if (rc)
        return rc;
    if (eaccess(paths.from, R_OK) != 0 && errno == EACCES)
        return fail(self, paths.from); /* it is not damaged, so it must not be left out */
    if (link)
        return symlink(paths.from, paths.to) == 0 ? 0 : fail(self, paths.to);
    return file_copy(self, paths.from, paths.to);
}

static int folder_make(shadow_t *self, const char *folder) {
    const fs_t *fs = fs_posix();
    paths_t paths;
    int rc = paths_set(self, &paths, folder, "");
    if (rc)
        return rc;
    return fs->mkdir(fs->self, paths.to) == 0 ? 0 : fail(self, paths.to);
}

/* `folder` ends with a slash. A missing folder counts as empty. */
static int folder_shadow(shadow_t *self, const char *folder) {
    const fs_t *fs = fs_posix();
    paths_t paths;
    int rc = folder_make(self, folder);
    if (rc == 0)
        rc = paths_set(self, &paths, folder, "");
    if (rc)
        return rc;
    self->folder = folder;
    rc = fs->list(fs->self, paths.from, name_visit, self);
    if (rc == DRAX_EACCES && !self->failed[0])
        return fail(self, paths.from);
    if (rc && rc != DRAX_ENOTFOUND && !self->failed[0])
        log_warning(self->log, "%s cannot be read: %s", paths.from, error_text(rc));
    return self->failed[0] ? rc : 0;
}

static int state_visit(void *hint, const char *name) {
    shadow_t *self = hint;
    uint64_t number;
    char end;
    /* NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): 8 digits fit */
    if (sscanf(name, "%8" SCNu64 "%c", &number, &end) == 1 && number > self->state)
        self->state = number;
    return 0;
}

/* ---- the small files ---- */

static int small_copy(shadow_t *self, const char *name) {
    paths_t paths;
    int rc = paths_set(self, &paths, "", name);
    return rc ? rc : file_copy(self, paths.from, paths.to);
}

static int small_files_copy(shadow_t *self) {
    int rc = folder_make(self, "state/");
    for (size_t i = 0; rc == 0 && i < home_file_count; i++)
        if (home_files[i].salvage == SALVAGE_COPIES)
            rc = small_copy(self, home_files[i].name);
    return rc;
}

/* A reader does not need the node's real identity. */
static int identity_shadow(shadow_t *self) {
    const fs_t *fs = fs_posix();
    home_identity_t identity;
    int rc = home_identity_load(fs, self->to, &identity);
    if (rc == 0 || rc == DRAX_EVERSION)
        return rc;
    log_warning(self->log, "the file identity is missing or damaged");
    identity = (home_identity_t){.cluster = 1, .node = 1};
    return home_identity_save(fs, self->to, &identity) ? fail(self, self->to) : 0;
}

static int current_shadow(shadow_t *self, home_current_t *out) {
    const fs_t *fs = fs_posix();
    if (home_current_load(fs, self->to, out) == 0)
        return 0;
    log_warning(self->log, "the file state/CURRENT is missing or damaged");
    *out = (home_current_t){.number = self->state ? self->state : 1};
    return home_current_save(fs, self->to, out) ? fail(self, self->to) : 0;
}

static int state_shadow(shadow_t *self) {
    char folder[64];
    home_current_t current;
    int rc = current_shadow(self, &current);
    if (rc)
        return rc;
    static const char *const parts[] = {"", "values/", "large/"};
    for (size_t i = 0; rc == 0 && i < sizeof parts / sizeof *parts; i++) {
        snprintf(folder, sizeof folder, "state/%08" PRIu64 "/%s", current.number, parts[i]);
        rc = folder_shadow(self, folder);
    }
    return rc;
}

/* ---- the whole ---- */

static int all_shadow(shadow_t *self) {
    const fs_t *fs = fs_posix();
    char states[LIMIT_PATH_BYTES];
    if (fs->remove_tree(fs->self, self->to) != 0 || fs->mkdir(fs->self, self->to) != 0)
        return fail(self, self->to);
    int rc = folder_shadow(self, "journal/");
    home_states_path(states, self->home);
    (void) fs->list(fs->self, states, state_visit, self);
    if (rc == 0 && !self->files && !self->state)
        return DRAX_ENOTFOUND;
    if (rc == 0)
        rc = small_files_copy(self);
    if (rc == 0)
        rc = state_shadow(self);
    return rc ? rc : identity_shadow(self);
}

int home_shadow(const char *home, const char *to, const log_t *log, char *detail,
                size_t detail_size) {
    shadow_t self = {.home = home, .to = to, .log = log, .piece = malloc(PIECE_BYTES)};
    int rc = self.piece ? all_shadow(&self) : DRAX_ENOMEM;
    free(self.piece);
    if (rc == DRAX_ENOTFOUND)
        snprintf(detail, detail_size, "%.4000s holds no node", home);
    else if (rc)
        snprintf(detail, detail_size, "%s", self.failed[0] ? self.failed : error_text(rc));
    return rc;
}

uint64_t home_shadow_stamp(const char *home) {
    char journal[LIMIT_PATH_BYTES], states[LIMIT_PATH_BYTES];
    snprintf(journal, sizeof journal, "%s/journal", home);
    home_states_path(states, home);
    FTS *walk = fts_open((char *[]){journal, states, nullptr},
                         FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, nullptr);
    if (!walk)
        return arc4random(); /* so that it counts as a change */
    uint64_t stamp = 0;
    for (const FTSENT *entry; (entry = fts_read(walk));) {
        if (entry->fts_info == FTS_NS)
            continue;
        const struct stat *file = entry->fts_statp;
        const uint64_t facts[] = {file->st_ino, (uint64_t) file->st_size,
                                  (uint64_t) file->st_mtim.tv_sec,
                                  (uint64_t) file->st_mtim.tv_nsec};
        stamp += XXH3_64bits(facts, sizeof facts);
    }
    (void) fts_close(walk);
    return stamp;
}
