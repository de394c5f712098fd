/* takeover.c: see takeover.h. */
#include "store/home/takeover.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/etcd/wal.h"
#include "store/fs/fs.h"
#include "store/home/claim.h"
#include "store/home/contents.h"
#include "store/home/etcd_data.h"
#include "store/home/member_folder.h"
#include "store/home/restore.h"
#include "store/home/survey.h"

#define CONVERTED_MEMBER CONVERSION_NAME "/" ETCD_MEMBER_NAME
#define CONVERTED_HOME CONVERSION_NAME "/" LAYOUT_NESTED_HOME
#define PARKED_MEMBER CONVERSION_NAME "/" PARKED_MEMBER_NAME

#define SEVERAL_ADVICE                                                                             \
    "A restore on every member would give several stores, so restore on one member only. The "     \
    "others join it with empty data directories"

typedef struct takeover {
    const settings_t *settings;
    takeover_options_t options;
    conversion_t conversion; /* has the reason for a failure */
    int home, member, database, lock;
    unsigned percent;
} takeover_t;

static int refuse(takeover_t *self, const char *why) {
    return conversion_fail(&self->conversion, DRAX_ECONFIG, "%s", why);
}

static int system_fail(takeover_t *self, int error, const char *what) {
    return conversion_fail(&self->conversion, error_of_errno(error), "cannot %s: %s", what,
                           strerror(error));
}

/* ---- the conditions ---- */

/* Keeps the database's lock, which excludes both etcd and another takeover. */
static int conditions_check(takeover_t *self) {
    if (self->settings->peer_count)
        return refuse(self, "--initial-cluster names several members. " SEVERAL_ADVICE);
    if (strlen(self->settings->home) > LIMIT_HOME_BYTES)
        return refuse(self, "the path is too long");
    /* NFS gives an exclusive lock only to a writer. */
    self->database = openat(self->home, ETCD_DATABASE, O_RDWR | O_CLOEXEC);
    if (self->database < 0)
        return system_fail(self, errno, "open " ETCD_DATABASE);
    if (flock(self->database, LOCK_EX | LOCK_NB) != 0)
        return errno == EWOULDBLOCK ? refuse(self, "etcd or another program is still using it")
                                    : system_fail(self, errno, "lock " ETCD_DATABASE);
    const layout_t layout = settings_layout(self->settings);
    if (home_survey(&layout).kind != HOME_ETCD_ALONE)
        return refuse(self, "another program has just changed the directory");
    self->member =
        openat(self->home, ETCD_MEMBER_NAME, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (self->member < 0)
        return system_fail(self, errno, "open " ETCD_MEMBER_NAME "/");
    etcd_wal_t wal;
    int rc = etcd_wal_read(self->member, self->settings->etcd_wal_dir, &self->conversion, &wal);
    if (rc == 0 && wal.has_others)
        return refuse(self, "it belongs to a cluster of several members. " SEVERAL_ADVICE);
    if (rc || wal.applied_index == wal.last_index)
        return rc;
    if (wal.applied_index > wal.last_index)
        return refuse(self, "its log is older than its database, as with a wrong --wal-dir");
    return conversion_fail(&self->conversion, DRAX_ECONFIG,
                           "its log ends at entry %" PRIu64 " and its database at entry %" PRIu64
                           ", so writes could be lost. " ETCD_WAL_ADVICE,
                           wal.last_index, wal.applied_index);
}

/* ---- the steps ---- */

static void on_warning(void *hint, const char *text) {
    const takeover_t *self = hint;
    log_warning(self->options.log, "%s", text);
}

static void on_progress(void *hint, unsigned percent) {
    takeover_t *self = hint;
    if (percent != self->percent)
        self->options.progress(self->options.hint);
    self->percent = percent;
}

static int work_remove(takeover_t *self, const char *name) {
    const fs_t *fs = fs_posix();
    char path[LIMIT_PATH_BYTES];
    /* That includes etcd's files, once they have moved there. */
    if (home_entry_examine(self->home, name).foreign)
        return conversion_fail(
            &self->conversion, DRAX_ECONFIG,
            "%s has something that Drax has not created or cannot read, so move it elsewhere",
            name);
    (void) snprintf(path, sizeof path, "%.4000s/%s", self->settings->home, name);
    return fs->remove_tree(fs->self, path) ? system_fail(self, errno, "remove an earlier attempt")
                                           : 0;
}

/* The revision goes on without a jump, as it would if etcd were started here. */
static int database_restore(takeover_t *self) {
    settings_t settings = *self->settings;
    char path[LIMIT_PATH_BYTES];
    uint64_t revision;
    (void) snprintf(path, sizeof path, "%.4000s/" ETCD_DATABASE, settings.home);
    const layout_t converted = layout_of(layout_path(settings.home, CONVERSION_NAME).text,
                                         layout_path(settings.home, CONVERTED_HOME).text);
    settings_layout_set(&settings, converted);
    log_info(self->options.log, "converting etcd's database %s", path);
    int rc = home_restore(&settings, path, (revision_jump_t){0}, &self->conversion, &revision,
                          self->conversion.problem, sizeof self->conversion.problem);
    if (rc)
        return rc;
    rc = member_note_write(&converted);
    if (rc)
        return conversion_fail(&self->conversion, rc, "cannot write to " CONVERSION_NAME ": %s",
                               error_text(rc));
    const int error = home_tree_give(self->home, CONVERSION_NAME, owner_find(self->settings->home));
    if (error)
        return system_fail(self, error, "change the owner of " CONVERSION_NAME);
    return fsync(self->home) == 0 ? 0 : system_fail(self, errno, "sync the directory");
}

static uint64_t mebibytes(uint64_t bytes) {
    return (bytes + (1U << 20) - 1) >> 20;
}

/* Only the converted data shows how much room the node needs. */
static int room_check(takeover_t *self) {
    const uint64_t state = home_entry_examine(self->home, CONVERTED_HOME "/state").data_bytes;
    if (self->settings->quota_bytes && state >= self->settings->quota_bytes)
        return conversion_fail(&self->conversion, DRAX_ECONFIG,
                               "its data takes %" PRIu64 " MiB in Drax, which would refuse all "
                               "writes. Raise --quota-backend-bytes to twice that size",
                               mebibytes(state));
    struct statvfs volume;
    if (fstatvfs(self->home, &volume) != 0 || !volume.f_blocks)
        return 0; /* the node keeps no reserve on such a volume */
    uint64_t available = (uint64_t) volume.f_bavail * volume.f_frsize;
    struct stat reserve; /* set-aside leaves that of an earlier node */
    if (fstatat(self->home, "reserve", &reserve, 0) == 0)
        available += (uint64_t) reserve.st_size;
    uint64_t needed =
        self->options.room_needed((uint64_t) volume.f_blocks * volume.f_frsize, state);
    if (available >= needed)
        return 0;
    return conversion_fail(&self->conversion, DRAX_ENOSPC,
                           "the volume would have no room for writes. Free at least %" PRIu64
                           " MiB more",
                           mebibytes(needed - available));
}

/* Some file systems, such as NFS, cannot exchange names. There, nothing keeps etcd out until
 * nested_finish has moved Drax's member/ up. */
static int member_move(takeover_t *self) {
    const int home = self->home;
    if (renameat2(home, ETCD_MEMBER_NAME, home, CONVERTED_MEMBER, RENAME_EXCHANGE) == 0)
        return 0;
    bool moved = errno == EINVAL && renameat(home, CONVERTED_MEMBER, home, PARKED_MEMBER) == 0 &&
                 renameat(home, ETCD_MEMBER_NAME, home, CONVERTED_MEMBER) == 0;
    return moved ? 0 : system_fail(self, errno, "move " ETCD_MEMBER_NAME "/");
}

/* Steps 1 and 2. */
static int begin(takeover_t *self) {
    int rc = conditions_check(self);
    if (rc)
        return rc;
    rc = work_remove(self, FLAT_CONVERSION_NAME);
    if (rc == 0)
        rc = work_remove(self, CONVERSION_NAME);
    if (rc == 0)
        rc = database_restore(self);
    if (rc == 0)
        rc = room_check(self);
    if (rc == 0)
        rc = member_move(self);
    if (rc)
        (void) work_remove(self, CONVERSION_NAME);
    return rc;
}

/* Step 3. */
static int stale_keep(takeover_t *self, const char *work) {
    char name[32];
    struct stat status;
    unsigned number = 0;
    do
        (void) snprintf(name, sizeof name, "before-drax-%u", ++number);
    while (fstatat(self->home, name, &status, AT_SYMLINK_NOFOLLOW) == 0);
    /* Before the rename, because no later start would say it. */
    log_warning(self->options.log,
                "Drax has taken over etcd's data, and keeps etcd's files in %s/%s. They are now "
                "stale, because they get no more writes. The history and any data of the v2 API "
                "were not converted. AS-ETCD.md gives the way back to these files",
                self->settings->home, name);
    bool kept = renameat(self->home, work, self->home, name) == 0 && fsync(self->home) == 0;
    return kept ? 0 : system_fail(self, errno, "rename the folder with etcd's files");
}

static int nested_finish(takeover_t *self) {
    if (renameat(self->home, PARKED_MEMBER, self->home, ETCD_MEMBER_NAME) != 0 && errno != ENOENT)
        return system_fail(self, errno, "move " PARKED_MEMBER);
    home_spares_remove(self->home);
    if (fsync(self->home) != 0)
        return system_fail(self, errno, "sync the directory");
    return stale_keep(self, CONVERSION_NAME);
}

static int flat_finish(takeover_t *self) {
    int rc = home_lock(&self->lock, self->settings->home, "lock", self->conversion.problem,
                       sizeof self->conversion.problem);
    if (rc)
        return rc;
    const int error = home_data_move_up(self->home, FLAT_CONVERSION_NAME);
    if (error)
        return system_fail(self, error, "move the files in " FLAT_CONVERSION_NAME);
    return stale_keep(self, FLAT_CONVERSION_NAME);
}

static int steps_run(takeover_t *self) {
    const char *marked = home_half_taken(self->settings->home);
    if (marked && strcmp(marked, FLAT_CONVERSION_NAME) == 0)
        return flat_finish(self);
    int rc = marked ? 0 : begin(self);
    return rc ? rc : nested_finish(self);
}

static bool etcd_is_in_place(const takeover_t *self) {
    struct stat status;
    return fstatat(self->home, ETCD_DATABASE, &status, 0) == 0 && !S_ISDIR(status.st_mode);
}

/* Opens the data directory, calls `work`, explains any failure, and closes all files. */
static int attempt(int (*work)(takeover_t *), const settings_t *settings,
                   const takeover_options_t *options, char *detail, size_t detail_size) {
    takeover_t self = {.settings = settings,
                       .options = *options,
                       .conversion = {.directory = settings->home,
                                      .taken_over = true,
                                      .observer = {on_warning, &self, on_progress, &self}},
                       .home = open(settings->home, O_RDONLY | O_DIRECTORY | O_CLOEXEC),
                       .member = -1,
                       .database = -1,
                       .lock = -1};
    int rc = self.home < 0 ? system_fail(&self, errno, "open the directory") : work(&self);
    if (rc)
        (void) snprintf(
            detail, detail_size, "cannot take over etcd's data in %s: %s. %s", settings->home,
            self.conversion.problem[0] ? self.conversion.problem : error_text(rc),
            !etcd_is_in_place(&self)
                ? "The next start resumes the takeover"
                : "etcd's files are unchanged. To move the data by hand, run etcdctl snapshot save "
                  "FILE while etcd runs, and then drax-cli snapshot restore FILE NEW_DIRECTORY "
                  "HOST:2380 (see AS-ETCD.md)");
    home_unlock(&self.lock);
    const int opened[] = {self.database, self.member, self.home};
    for (size_t i = 0; i < sizeof opened / sizeof *opened; i++)
        if (opened[i] >= 0)
            (void) close(opened[i]);
    return rc;
}

int home_take_over(const settings_t *settings, const takeover_options_t *options, char *detail,
                   size_t detail_size) {
    return attempt(steps_run, settings, options, detail, detail_size);
}

int home_takeover_check(const settings_t *settings, char *detail, size_t detail_size) {
    if (home_half_taken(settings->home))
        return 0;
    return attempt(conditions_check, settings, &(takeover_options_t){0}, detail, detail_size);
}
