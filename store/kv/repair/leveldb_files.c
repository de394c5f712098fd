/* leveldb_files.c: finds out whether files of a database are missing, or are from different times.
 *
 * LevelDB replays every log from the one that its manifest names, and notices neither a missing log
 * nor a gap between two logs. A backup that was copied over newer files leaves such a gap. Each
 * batch has the sequence number at which the one before it ended, so the gap can be seen.
 *
 * An open database keeps serving from memory and from open descriptors whatever happens to its
 * files, so they are checked by name.
 *
 * Owns nothing beyond a call, and changes no file.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "broker/error.h"
#include "store/bytes.h"
#include "store/kv/leveldb_internal.h"
#include "store/kv/leveldb_property.h"
#include "store/kv/repair/leveldb_format.h"
#include "store/values/old_file.h"

#define BATCH_HEAD_BYTES 12U

/* ---- missing files ---- */

typedef struct inventory {
    char logs[2][KV_LEVELDB_NAME_BYTES]; /* the logs that have not been found yet, or "" */
    bool current, data;                  /* CURRENT was found; a table or a log was found */
} inventory_t;

static int inventory_visit(void *hint, const char *name) {
    inventory_t *self = hint;
    const char *ending = strrchr(name, '.');
    self->current |= strcmp(name, "CURRENT") == 0;
    self->data |= ending && (strcmp(ending, ".ldb") == 0 || strcmp(ending, ".log") == 0);
    for (size_t i = 0; i < 2; i++)
        if (strcmp(name, self->logs[i]) == 0)
            self->logs[i][0] = '\0';
    return 0;
}

/* Sets `*log` to 0 if the manifest is missing or damaged, which LevelDB reports itself. */
static int oldest_log_read(const fs_t *fs, const char *directory, uint64_t *log) {
    database_files_t *files;
    int rc = database_files_read(&files, fs, directory);
    *log = rc || files->manifest.damaged ? 0 : files->manifest.log;
    database_files_free(&files);
    return rc == DRAX_ECORRUPT ? 0 : rc;
}

int kv_leveldb_files_check(const fs_t *fs, const char *directory, uint64_t newest_log,
                           char name[KV_LEVELDB_NAME_BYTES]) {
    inventory_t found = {0};
    uint64_t logs[2] = {0, newest_log};
    int rc = oldest_log_read(fs, directory, &logs[0]);
    for (size_t i = 0; i < 2; i++)
        if (logs[i])
            (void) snprintf(found.logs[i], sizeof found.logs[i], "%06" PRIu64 ".log", logs[i]);
    if (rc == 0)
        rc = fs->list(fs->self, directory, inventory_visit, &found);
    if (rc && rc != DRAX_ENOTFOUND)
        return rc;
    const char *log = found.logs[0][0] ? found.logs[0] : found.logs[1];
    (void) snprintf(name, KV_LEVELDB_NAME_BYTES, "%s",
                    found.data && !found.current ? "CURRENT" : log);
    return name[0] ? DRAX_ECORRUPT : 0;
}

/* ---- files from different times ---- */

/* `hint` is the sequence number that the batch must have, or 0 for any. */
static int batch_visit(void *hint, slice_t batch) {
    uint64_t *next = hint;
    if (batch.size < BATCH_HEAD_BYTES || (*next && le_read(batch.data, 8) != *next))
        return DRAX_ECORRUPT;
    *next = le_read(batch.data, 8) + le_read(batch.data + 8, 4);
    return 0;
}

/* There are two logs while LevelDB turns the first one into a table, or while it is being opened.
 * If the first one is empty, nothing tells where a later one must begin. */
static bool logs_continuous(database_files_t *files, const fs_t *fs, const char *directory) {
    uint64_t next = 0;
    files->walk.skips_crc = true;
    for (size_t i = 0; i < files->logs.count; i++) {
        char path[PATH_BYTES];
        bool anchored = i == 0 || next;
        log_path(path, directory, files->logs.numbers[i]);
        if (file_walk(&files->walk, fs, path, batch_visit, &next) || files->walk.damaged ||
            (next && !anchored))
            return false;
    }
    return true;
}

bool kv_leveldb_continuous(const fs_t *fs, const char *directory) {
    database_files_t *files;
    bool continuous = database_files_read(&files, fs, directory) == 0 && files->manifests == 1 &&
                      !files->manifest.damaged && !database_log_missing(files) &&
                      (files->logs.count < 2 || logs_continuous(files, fs, directory));
    database_files_free(&files);
    return continuous;
}

/* ---- the layout of earlier releases ---- */

typedef struct layout {
    const char *directory;
    bool has_log, has_files; /* the directories of the value log, and of the earlier large values */
    uint64_t bytes;
} layout_t;

static int layout_visit(void *hint, const char *name) {
    layout_t *self = hint;
    char path[LIMIT_PATH_BYTES];
    struct stat found;
    self->has_log |= strcmp(name, VALUE_LOG_DIRECTORY) == 0;
    self->has_files |= strcmp(name, OLD_FILE_DIRECTORY) == 0;
    if ((size_t) snprintf(path, sizeof path, "%s/%s", self->directory, name) < sizeof path &&
        stat(path, &found) == 0 && S_ISREG(found.st_mode))
        self->bytes += (uint64_t) found.st_size;
    return 0;
}

bool kv_leveldb_outdated(const fs_t *fs, const char *directory, uint64_t *bytes) {
    char path[LIMIT_PATH_BYTES];
    layout_t own = {.directory = directory}, large = {.directory = path};
    *bytes = 0;
    if (fs->list(fs->self, directory, layout_visit, &own) || (own.has_log && !own.has_files) ||
        !own.bytes)
        return false;
    static const char *const parts[] = {OLD_FILE_DIRECTORY, VALUE_LOG_DIRECTORY};
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        if ((size_t) snprintf(path, sizeof path, "%s/%s", directory, parts[i]) < sizeof path)
            (void) fs->list(fs->self, path, layout_visit, &large);
    *bytes = own.bytes + large.bytes;
    return true;
}

/* ---- the files of an open database ---- */

static int table_find(void *number, const property_table_t *table) {
    return table->number == *(const uint64_t *) number ? DRAX_ECORRUPT : 0;
}

/* A compaction may have removed the table since it was listed, so a missing one is damage only if
 * it is still listed. */
static int table_check(void *store, const property_table_t *table) {
    kv_leveldb_t *self = store;
    char path[PATH_BYTES];
    struct stat found;
    uint64_t number = table->number;
    (void) snprintf(path, sizeof path, "%s/%06" PRIu64 ".ldb", self->directory, number);
    if (stat(path, &found) == 0 && (uint64_t) found.st_size == table->bytes)
        return 0;
    int rc = property_tables(self->db, table_find, &number);
    if (rc == DRAX_ECORRUPT)
        kv_leveldb_damaged(self, path, "the file is missing, or has the wrong size");
    return rc;
}

static int records_check(const kv_leveldb_t *self) {
    database_files_t *files;
    int rc = database_files_read(&files, &self->fs, self->directory);
    bool damaged = rc == 0 && (files->manifest.damaged || database_log_missing(files));
    for (size_t i = 0; rc == 0 && !damaged && i < files->logs.count; i++) {
        char path[PATH_BYTES];
        log_path(path, self->directory, files->logs.numbers[i]);
        rc = file_walk(&files->walk, &self->fs, path, NULL, NULL);
        damaged = files->walk.damaged;
    }
    database_files_free(&files);
    return damaged || rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
}

/* LevelDB may remove a log during a look. Without writes that happens at most twice: to the log
 * that is becoming a table, and to the one that a manual compaction ends. After a failed write, a
 * damaged log is expected, and the next write repairs it. */
int kv_leveldb_check(kv_t *kv) {
    kv_leveldb_t *self = (kv_leveldb_t *) kv;
    pthread_mutex_lock(&self->write_lock);
    int rc = self->open_error;
    if (rc == 0 && !self->read_only_env) /* which has tables that are only in memory */
        rc = property_tables(self->db, table_check, self);
    if (rc == 0)
        rc = value_log_check(self->log);
    if (rc == 0 && !self->write_failed) {
        unsigned looks = 0;
        do
            rc = records_check(self);
        while (rc && ++looks < 3);
        if (rc == DRAX_ECORRUPT)
            kv_leveldb_damaged(self, self->directory,
                               "its manifest or a log is missing or damaged");
    }
    pthread_mutex_unlock(&self->write_lock);
    return rc;
}
