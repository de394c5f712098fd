/* leveldb_files.c: finds out whether files of a database are missing, or are from different times.
 *
 * LevelDB replays every log from the one that its manifest names, and notices neither a missing log
 * nor a gap between two logs. A backup that was copied over newer files leaves such a gap. Each
 * batch has the sequence number at which the one before it ended, so the gap can be seen.
 *
 * Owns nothing beyond a call, and changes no file.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "store/kv/leveldb_format.h"
#include "store/kv/leveldb_internal.h"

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

static uint64_t little_endian(const uint8_t *bytes, size_t size) {
    uint64_t value = 0;
    while (size--)
        value = value << 8 | bytes[size];
    return value;
}

/* `hint` is the sequence number that the batch must have, or 0 for any. */
static int batch_visit(void *hint, slice_t batch) {
    uint64_t *next = hint;
    if (batch.size < BATCH_HEAD_BYTES || (*next && little_endian(batch.data, 8) != *next))
        return DRAX_ECORRUPT;
    *next = little_endian(batch.data, 8) + little_endian(batch.data + 8, 4);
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
