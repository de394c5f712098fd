/* convert.c: see convert.h. */
#include "actors/storage/convert.h"

#include <assert.h>
#include <stdio.h>

#include "actors/storage/internal.h"
#include "broker/base/minmax.h"

/* For the files that even an empty store has, and for opening the old one. */
#define SPARE_BYTES (4U << 20)
/* Progress is logged after each tenth of the state, but at least after this many bytes. */
#define PROGRESS_MOST_BYTES (256U << 20)

typedef struct progress {
    storage_actor_t *storage;
    kv_t *to;
    uint64_t old_bytes;
    uint64_t logged_bytes;
} progress_t;

static bool outdated(const storage_options_t *options, uint64_t number, uint64_t *bytes) {
    char path[LIMIT_PATH_BYTES];
    home_state_path(path, options->home, number);
    return kv_leveldb_outdated(options->fs, path, bytes);
}

/* ---- disk space ---- */

/* The copy may be a quarter larger, because its history has an index. A small store needs at most
 * twice its size as working space. */
static uint64_t needed_bytes(const storage_options_t *options, uint64_t old_bytes) {
    uint64_t buffer = storage_sizes(options->memory_bytes, space_limit(options)).buffer;
    uint64_t working = MIN_OF(2 * old_bytes, WORKING_BUFFERS * buffer);
    return old_bytes + old_bytes / 4 + working + SPARE_BYTES;
}

/* The free space and the reserve (space.h). UINT64_MAX: the file system does not report it. */
static uint64_t available_bytes(const storage_options_t *options) {
    const fs_t *fs = options->fs;
    char path[LIMIT_PATH_BYTES];
    fs_file_t *file = NULL;
    uint64_t free_bytes = 0;
    uint64_t reserve_bytes = 0;
    if (!options->volume_bytes || fs->space(fs->self, options->home, &free_bytes) != 0)
        return UINT64_MAX;
    (void) snprintf(path, sizeof path, "%s/" RESERVE_NAME, options->home);
    if (fs->open(fs->self, path, false, &file) == 0) {
        (void) fs->size(file, &reserve_bytes);
        fs->close(&file);
    }
    return free_bytes + reserve_bytes;
}

static int space_refuse(const storage_options_t *options, uint64_t old_bytes, const char *reason,
                        char *detail, size_t detail_size) {
    (void) snprintf(detail, detail_size,
                    "the state of an earlier release must be converted, but %s: free some space on "
                    "the volume, or start the earlier release again needed_bytes=%llu "
                    "available_bytes=%llu",
                    reason, (unsigned long long) needed_bytes(options, old_bytes),
                    (unsigned long long) available_bytes(options));
    return DRAX_ECONVERT;
}

static bool damage_known(const storage_options_t *options, uint64_t number) {
    home_damage_t note;
    return home_damage_load(options->fs, options->home, &note) == 0 && note.number == number &&
           (note.step == HOME_STEP_FOUND || note.step == HOME_STEP_STALL);
}

int storage_convert_check(const storage_options_t *options, char *detail, size_t detail_size) {
    home_current_t current;
    uint64_t old_bytes = 0;
    if (home_current_load(options->fs, options->home, &current) != 0 ||
        !outdated(options, current.number, &old_bytes) || damage_known(options, current.number))
        return 0;
    storage_state_remove(options, current.number + 1); /* the copy that a crash has interrupted */
    if (available_bytes(options) >= needed_bytes(options, old_bytes))
        return 0;
    return space_refuse(options, old_bytes, "there is not enough disk space", detail, detail_size);
}

/* ---- the copy ---- */

static state_tolerance_t lose_nothing(void *hint, uint64_t applied, const config_t *config) {
    (void) hint;
    (void) applied;
    (void) config;
    return STATE_LOSE_NOTHING;
}

static void progress_log(void *hint) {
    progress_t *self = hint;
    storage_watchdog_feed(&self->storage->options);
    uint64_t bytes = kv_bytes(self->to);
    if (bytes <= self->logged_bytes + MIN_OF(self->old_bytes / 10, PROGRESS_MOST_BYTES))
        return;
    self->logged_bytes = bytes;
    log_info(self->storage->log, "converting the state: %llu of about %llu MiB are written",
             (unsigned long long) (bytes >> 20), (unsigned long long) (self->old_bytes >> 20));
}

static int state_copy(storage_actor_t *self, uint64_t old_bytes) {
    assert(!self->state);
    const storage_options_t *options = &self->options;
    progress_t progress = {.storage = self, .old_bytes = old_bytes};
    const state_rebuild_t rebuild = {
        .hint = &progress, .tolerance = lose_nothing, .busy = progress_log};
    /* A compaction would double the old files, because the copy's iterator keeps its input. */
    const kv_leveldb_sizes_t frozen = {.no_upkeep = true, .frozen = true};
    state_rebuilt_t copy;
    char path[LIMIT_PATH_BYTES];
    kv_t *from = NULL;
    home_state_path(path, self->home, self->current.number);
    int rc = kv_leveldb_open_sized(&from, path, false, options->fs, &frozen);
    home_state_path(path, self->home, self->current.number + 1);
    if (rc == 0)
        rc = options->kv_open(options->kv_hint, &progress.to, path, true);
    if (rc == 0)
        rc = state_rebuild(from, progress.to, &rebuild, &copy);
    if (rc == 0 && copy.history_lost)
        log_warning(self->log, "the history is damaged and is left out: watches and reads "
                               "cannot start from an earlier revision");
    kv_close(&from);
    storage_watchdog_feed(options);
    kv_close(&progress.to);
    storage_watchdog_feed(options);
    return rc;
}

/* Tells an error in reading the old state from one in writing the copy. */
static bool state_readable(storage_actor_t *self) {
    bool derived_sound;
    return storage_state_open(self, false, NULL, 0) == 0 &&
           storage_scrub_all(self, &derived_sound) == 0;
}

/* Removes the copy. Damage is noted as if a read had found it, so the next start checks all records
 * and chooses a repair (recover.c). */
static int copy_failed(storage_actor_t *self, int rc, uint64_t old_bytes, char *detail,
                       size_t detail_size) {
    storage_state_remove(&self->options, self->current.number + 1);
    if (rc == DRAX_ENOSPC)
        return space_refuse(&self->options, old_bytes, "the disk has filled up during the copy",
                            detail, detail_size);
    if (rc == DRAX_ECORRUPT || (rc == DRAX_EIO && !state_readable(self))) {
        log_error(self->log, "this node's state is damaged, and cannot be converted: %s",
                  error_text(rc));
        rc = storage_damage_note(self, HOME_STEP_FOUND);
    }
    return rc ? storage_detail_set(detail, detail_size, "cannot convert the state", rc)
              : STORAGE_RESTART;
}

/* After a failure CURRENT may name either directory, so both stay. */
static int copy_install(storage_actor_t *self, char *detail, size_t detail_size) {
    assert(!self->state);
    home_current_t next = self->current;
    next.number++;
    int rc = home_current_save(self->options.fs, self->home, &next);
    if (rc)
        return storage_detail_set(detail, detail_size, "cannot write the file state/CURRENT", rc);
    storage_state_remove(&self->options, self->current.number);
    self->current = next;
    storage_watchdog_feed(&self->options);
    return storage_state_recover(self, detail, detail_size);
}

int storage_convert(storage_actor_t *self, char *detail, size_t detail_size) {
    uint64_t old_bytes = 0;
    if (!storage_has_state(self) || storage_state_wanted(self) ||
        !outdated(&self->options, self->current.number, &old_bytes))
        return 0;
    log_info(self->log, "converting the state of an earlier release keys=%llu bytes=%llu",
             (unsigned long long) state_keys(self->state), (unsigned long long) old_bytes);
    state_close(&self->state);
    (void) space_release_all(&self->space, 0);
    int rc = state_copy(self, old_bytes);
    if (rc)
        return copy_failed(self, rc, old_bytes, detail, detail_size);
    rc = copy_install(self, detail, detail_size);
    if (rc == 0 && storage_has_state(self))
        log_info(self->log, "the state is converted bytes=%llu",
                 (unsigned long long) state_disk_bytes(self->state));
    return rc;
}
