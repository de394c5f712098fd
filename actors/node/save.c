/* save.c: saves a snapshot from the data directory of a node, and reads and converts saved
 * snapshots.
 *
 * The snapshot is in a temporary file until it is complete (broker/base/outfile.h). The same name
 * with ".home" appended is a shadow of the data directory, which is opened instead of the original.
 *
 * A node that runs keeps its locks. Its shadow is consistent only if the node has written nothing
 * from the first copy to the last read, because the shadow links to some of its files.
 */
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actors/node/internal.h"
#include "actors/storage/repair/salvage.h"
#include "broker/base/outfile.h"
#include "broker/error.h"
#include "store/fs/fs.h"
#include "store/home/claim.h"
#include "store/home/saved.h"
#include "store/home/shadow.h"

#define LOCKS 2
/* A node flushes soon after its last write, so it gets several chances to fall quiet. */
constexpr int CLAIMS_MAX = 3;

typedef struct save {
    settings_t settings;
    const drax_node_options_t *options;
    log_t log;
    int locks[LOCKS];
    bool runs;      /* somebody else has a lock */
    uint64_t stamp; /* of the data directory, before the wait for the locks */
    outfile_t output;
    char home[LIMIT_PATH_BYTES];
    saved_t file;
    salvaged_t found;
    char *detail;
    size_t detail_size;
    char scratch[DRAX_NODE_DETAIL_BYTES];
} save_t;

/* Replaces the shadow's path in a message with that of the real data directory, because that is
 * where the operator will look for the damage. */
static void shadow_path_replace(const save_t *self, char *text, size_t size) {
    char rest[DRAX_NODE_DETAIL_BYTES];
    char *at = strstr(text, self->home);
    if (!at || !self->home[0])
        return;
    snprintf(rest, sizeof rest, "%s", at + strlen(self->home));
    snprintf(at, size - (size_t) (at - text), "%s%s", self->settings.home, rest);
}

static bool has_changed(const save_t *self) {
    return self->runs && home_shadow_stamp(self->settings.home) != self->stamp;
}

static int changed_fail(save_t *self) {
    snprintf(self->detail, self->detail_size,
             "the node in %s runs, and has written during the save. If its cluster has a leader, "
             "save the snapshot through --endpoints instead of --home. Otherwise try again",
             self->settings.home);
    return DRAX_EINUSE;
}

/* A directory that changes seems to be damaged, so its warnings would mislead. */
static void log_pass(void *hint, log_level_t level, const char *actor, const char *text) {
    const save_t *self = hint;
    char line[DRAX_NODE_DETAIL_BYTES];
    if (!self->options->log || has_changed(self))
        return;
    snprintf(line, sizeof line, "%s", text);
    shadow_path_replace(self, line, sizeof line);
    self->options->log(self->options->log_hint, (drax_log_level_t) level, actor, line);
}

/* Takes the lock of the whole node, and that of a storage actor that was started on its own. */
static int locks_take(save_t *self) {
    static const char *const names[LOCKS] = {"lock", "run/storage.lock"};
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < LOCKS; i++)
        if (self->locks[i] < 0)
            rc = home_lock_read(&self->locks[i], self->settings.home, names[i], self->detail,
                                self->detail_size);
    return rc;
}

/* Succeeds if the node is stopped, or has written nothing during the wait for its locks. That wait
 * outlasts a tick of the file system's clock, so any later write changes the stamp. */
static int home_claim(save_t *self) {
    for (int i = 0; i < CLAIMS_MAX; i++) {
        self->stamp = home_shadow_stamp(self->settings.home);
        const int rc = locks_take(self);
        self->runs = rc == DRAX_EINUSE;
        if (!self->runs)
            return rc;
        self->detail[0] = '\0';
        if (!has_changed(self))
            return 0;
    }
    return changed_fail(self);
}

static int chunk_take(void *hint, uint64_t number, slice_t bytes) {
    save_t *self = hint;
    int rc = number == 0 ? saved_begin(&self->file) : 0;
    return rc ? rc : saved_add(&self->file, bytes);
}

static int file_make(save_t *self) {
    int rc =
        home_shadow(self->settings.home, self->home, &self->log, self->detail, self->detail_size);
    if (rc == 0) {
        rc = storage_salvage(self->home, &self->log, chunk_take, self, &self->found, self->detail,
                             self->detail_size);
        shadow_path_replace(self, self->detail, self->detail_size);
    }
    if (rc == 0)
        rc = saved_flush(&self->file);
    if (rc == 0)
        rc = saved_check(self->output.temporary, self->detail, self->detail_size);
    return rc;
}

static int output_fail(save_t *self) {
    snprintf(self->detail, self->detail_size, "cannot write %s: %s", self->file.path,
             outfile_problem(errno));
    return DRAX_EIO;
}

/* Fills the opened output, and removes the shadow while the output's name is still reserved. */
static int output_fill(save_t *self) {
    const fs_t *fs = fs_posix();
    int size = snprintf(self->home, sizeof self->home, "%s.home", self->output.temporary);
    if ((size_t) size > LIMIT_HOME_BYTES)
        return DRAX_EINVAL;
    self->file.file = self->output.file;
    (void) setvbuf(self->file.file, NULL, _IONBF, 0); /* a forked child would flush it too */
    int rc = file_make(self);
    (void) fs->remove_tree(fs->self, self->home); /* if this fails, the next save removes it */
    return rc;
}

static bool has_keys(const char *file) {
    drax_node_snapshot_t info;
    uint64_t cluster;
    return drax_node_snapshot_info(file, &info, &cluster, nullptr, 0) == 0 && info.keys > 0;
}

/* An etcd client raises the revision to 1 just by making a call. */
int drax_node_snapshot_replace_check(const char *saved, uint64_t revision, const char *file,
                                     char *detail, size_t detail_size) {
    if (revision > 1 || !outfile_is_snapshot(file) || has_keys(saved) || !has_keys(file))
        return 0;
    snprintf(detail, detail_size,
             "this store has never had a key, so the snapshot %s, which has keys, is not replaced. "
             "If it is the right store, choose another name or remove that file",
             file);
    return DRAX_ERR_STORAGE;
}

static int replacement_check(save_t *self, const char *name) {
    if (self->found.incomplete && outfile_is_snapshot(name)) {
        snprintf(
            self->detail, self->detail_size,
            "damaged data was left out, so the snapshot %s is not replaced; choose another name",
            name);
        return DRAX_EIO;
    }
    return drax_node_snapshot_replace_check(self->output.temporary, self->found.revision, name,
                                            self->detail, self->detail_size)
               ? DRAX_EIO
               : 0;
}

static int save_run(save_t *self, const char *name, drax_node_saved_t *out) {
    int rc = settings_of_stopped_node(&self->settings, self->options->pairs, self->options->count,
                                      self->detail, self->detail_size);
    if (rc == 0)
        rc = home_claim(self);
    if (rc)
        return rc;
    if (!outfile_open(&self->output, name, OUTFILE_STAGED))
        return output_fail(self);
    rc = output_fill(self);
    if (has_changed(self))
        rc = changed_fail(self);
    if (rc == 0)
        rc = replacement_check(self, name);
    if (rc == 0 && !outfile_commit(&self->output))
        rc = output_fail(self);
    outfile_abort(&self->output);
    if (rc)
        return rc;
    *out = (drax_node_saved_t){self->found.revision, self->found.term, self->found.index};
    if (!self->found.incomplete)
        return 0;
    snprintf(self->detail, self->detail_size,
             "%s was written, but lacks the data that is damaged; prefer a backup if you have one",
             name);
    return DRAX_ECORRUPT;
}

/* Converts `rc` to a public error code, and makes sure that `detail` explains any failure. */
static int error_report(int rc, char *detail, size_t detail_size) {
    if (rc && !detail[0])
        snprintf(detail, detail_size, "%s", error_text(rc));
    bool unusable = rc == DRAX_EVERSION || rc == DRAX_ENOTFOUND || rc == DRAX_ETOOLARGE;
    return node_error(unusable ? DRAX_ECORRUPT : rc);
}

int drax_node_save(const drax_node_options_t *options, const char *file, drax_node_saved_t *out,
                   char *detail, size_t detail_size) {
    *out = (drax_node_saved_t){0};
    save_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ERR_NO_MEMORY;
    self->options = options;
    self->log =
        (log_t){.level = LOG_LEVEL_WARNING, .actor = "storage", .sink = log_pass, .hint = self};
    self->locks[0] = self->locks[1] = -1;
    self->detail = detail_size ? detail : self->scratch;
    self->detail_size = detail_size ? detail_size : sizeof self->scratch;
    self->detail[0] = '\0';
    self->file = (saved_t){.path = file, .detail = self->detail, .detail_size = self->detail_size};
    int rc = save_run(self, file, out);
    int error = error_report(rc, self->detail, self->detail_size);
    for (size_t i = 0; i < LOCKS; i++)
        home_unlock(&self->locks[i]);
    free(self);
    return error;
}

/* ---- reading ---- */

typedef struct visitor {
    drax_node_pair_fn *each;
    void *hint;
} visitor_t;

static bool key_pass(void *hint, const saved_key_t *key) {
    const visitor_t *visitor = hint;
    const drax_node_pair_t pair = {.key = key->key.data,
                                   .key_size = key->key.size,
                                   .value = key->value.data,
                                   .value_size = key->value.size,
                                   .ttl_ms = key->ttl_ms,
                                   .lock = key->lock};
    return visitor->each(visitor->hint, &pair);
}

static int file_read(const drax_node_options_t *options, const char *file,
                     drax_node_snapshot_t *out, uint64_t *cluster, visitor_t visitor, char *detail,
                     size_t detail_size) {
    char scratch[DRAX_NODE_DETAIL_BYTES];
    if (detail_size == 0) {
        detail = scratch;
        detail_size = sizeof scratch;
    }
    detail[0] = '\0';
    saved_t saved = {.path = file, .detail = detail, .detail_size = detail_size};
    if (options)
        saved.conversion = node_options_conversion(options, NULL);
    saved_summary_t summary;
    int rc = saved_read(&saved, &summary, visitor.each ? key_pass : NULL, &visitor);
    *out = (drax_node_snapshot_t){summary.revision, summary.keys, summary.leases, summary.time_s};
    *cluster = summary.cluster;
    return error_report(rc, detail, detail_size);
}

int drax_node_snapshot_read(const char *file, drax_node_snapshot_t *out, drax_node_pair_fn *each,
                            void *hint, char *detail, size_t detail_size) {
    uint64_t cluster;
    return file_read(NULL, file, out, &cluster, (visitor_t){each, hint}, detail, detail_size);
}

int drax_node_snapshot_info(const char *file, drax_node_snapshot_t *out, uint64_t *cluster,
                            char *detail, size_t detail_size) {
    return file_read(NULL, file, out, cluster, (visitor_t){0}, detail, detail_size);
}

int drax_node_snapshot_check(const char *file, char *detail, size_t detail_size) {
    return drax_node_snapshot_check_with(NULL, file, detail, detail_size);
}

int drax_node_snapshot_check_with(const drax_node_options_t *options, const char *file,
                                  char *detail, size_t detail_size) {
    drax_node_snapshot_t snapshot;
    uint64_t cluster;
    return file_read(options, file, &snapshot, &cluster, (visitor_t){0}, detail, detail_size);
}

int drax_node_snapshot_to_etcd(const drax_node_options_t *options, const char *from, const char *to,
                               char *detail, size_t detail_size) {
    char scratch[DRAX_NODE_DETAIL_BYTES];
    char path[LIMIT_PATH_BYTES];
    if (detail_size == 0) {
        detail = scratch;
        detail_size = sizeof scratch;
    }
    detail[0] = '\0';
    snprintf(path, sizeof path, "%s", to);
    saved_t saved = {.path = from,
                     .detail = detail,
                     .detail_size = detail_size,
                     .conversion = node_options_conversion(options, dirname(path))};
    return error_report(saved_convert(&saved, to), detail, detail_size);
}
