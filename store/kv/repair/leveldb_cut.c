/* leveldb_cut.c: truncates LevelDB's files to the last complete batch, and corrects flipped bits.
 *
 * A power loss during a write can leave a torn record. Its beginning or its end may be zeros,
 * because file systems write pages in any order. LevelDB accepts a file that merely ends too early,
 * but refuses one that has data after a torn record. So that data is cut off. Only a database that
 * LevelDB has refused to open is ever truncated.
 *
 * Owns nothing beyond a call. Must not know: what a batch contains, or how old it may be.
 *
 * Invariants
 *  1. The result is the database as it was after an earlier batch: records are removed only from
 *     the end of a file, together with all logs that were started later.
 *  2. After a crash at any step, LevelDB either still refuses the database, or it is fully
 *     truncated.
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "store/kv/repair/leveldb_format.h"

static int file_cut(const fs_t *fs, const char *path, uint64_t end) {
    fs_file_t *file = NULL;
    int rc = fs->open(fs->self, path, false, &file);
    if (rc == 0)
        rc = fs->truncate(file, end);
    if (rc == 0)
        rc = fs->sync(file);
    fs->close(&file);
    return rc;
}

/* Truncates the first damaged log. Before that, removes all later logs, newest first. */
static int logs_cut(walk_t *walk, const fs_t *fs, const char *directory, const logs_t *logs) {
    char path[PATH_BYTES];
    size_t damaged = 0;
    int rc = 0;
    for (; damaged < logs->count; damaged++) {
        log_path(path, directory, logs->numbers[damaged]);
        rc = file_walk(walk, fs, path, NULL, NULL);
        if (rc || walk->damaged)
            break;
    }
    if (rc || damaged == logs->count)
        return rc;
    for (size_t i = logs->count; i-- > damaged + 1 && rc == 0;) {
        log_path(path, directory, logs->numbers[i]);
        rc = fs->remove(fs->self, path);
        if (rc == 0)
            rc = fs->sync_dir(fs->self, directory);
    }
    log_path(path, directory, logs->numbers[damaged]);
    return rc ? rc : file_cut(fs, path, walk->end);
}

int kv_leveldb_cut(const fs_t *fs, const char *directory) {
    database_files_t *files;
    int rc = database_files_read(&files, fs, directory);
    /* The lost end of the manifest may have recorded that a log was turned into a table. If that
     * log is gone, the later logs would be applied on top of missing data. */
    if (rc == 0 && database_log_missing(files))
        rc = DRAX_ECORRUPT;
    if (rc == 0 && files->manifest.damaged)
        rc = file_cut(fs, files->manifest.path, files->manifest.end);
    if (rc == 0)
        rc = logs_cut(&files->walk, fs, directory, &files->logs);
    database_files_free(&files);
    return rc;
}

/* ---- single flipped bits ---- */

#define SECTOR_BYTES 512U

static size_t part_length(const uint8_t *part) {
    return part[4] | (size_t) part[5] << 8;
}

static bool part_whole(const walk_t *self, const uint8_t *part, size_t room) {
    return PART_HEAD_BYTES + part_length(part) <= room &&
           crc_difference(self, part, part_length(part)) == 0;
}

static void bit_flip(uint8_t *bytes, size_t bit) {
    bytes[bit / 8] ^= (uint8_t) (1U << bit % 8);
}

/* Whether the part has a sector of zeros. Then a power loss tore it, and its CRC cannot locate a
 * flipped bit. */
static bool part_torn(const walk_t *self, size_t offset, size_t size) {
    static const uint8_t zeros[SECTOR_BYTES];
    size_t end = offset + PART_HEAD_BYTES + part_length(self->block + offset);
    for (size_t at = offset; at < end; at += SECTOR_BYTES - at % SECTOR_BYTES) {
        size_t count = SECTOR_BYTES - at % SECTOR_BYTES;
        if (memcmp(self->block + at, zeros, MIN_OF(count, size - at)) == 0)
            return true;
    }
    return false;
}

/* Corrects the part at `offset` in a block of `size` bytes, if exactly one bit of it is wrong.
 * Flipping the nth bit from the end changes the CRC by the value 1 shifted n times through the CRC
 * register. */
static bool part_correct(walk_t *self, size_t offset, size_t size) {
    assert(offset + PART_HEAD_BYTES <= size && size <= BLOCK_BYTES);
    uint8_t *part = self->block + offset;
    for (size_t bit = 0; bit < (size_t) 8 * PART_HEAD_BYTES; bit++) {
        bit_flip(part, bit);
        if (part_whole(self, part, size - offset))
            return true;
        bit_flip(part, bit);
    }
    size_t length = part_length(part);
    if (PART_HEAD_BYTES + length > size - offset || part_torn(self, offset, size))
        return false;
    uint32_t difference = crc_difference(self, part, length);
    uint32_t change = 1;
    for (size_t bit = 8 * length; bit-- > 0;) {
        change = change >> 1 ^ (change & 1 ? CRC_POLYNOMIAL : 0);
        if (change == difference) {
            bit_flip(part + PART_HEAD_BYTES, bit);
            return true;
        }
    }
    return false;
}

/* Returns true if a part of the block was corrected. */
static bool block_correct(walk_t *self, size_t size) {
    bool corrected = false;
    for (size_t offset = 0; offset + PART_HEAD_BYTES <= size;
         offset += PART_HEAD_BYTES + part_length(self->block + offset)) {
        if (part_whole(self, self->block + offset, size - offset))
            continue;
        if (!part_correct(self, offset, size))
            break;
        corrected = true;
    }
    return corrected;
}

typedef struct correction {
    const fs_t *fs;
    const char *directory;
    walk_t walk;
    unsigned manifests;
    char current[32]; /* the contents of a CURRENT that names the last manifest found */
} correction_t;

static int file_correct(void *hint, const char *name) {
    correction_t *self = hint;
    const fs_t *fs = self->fs;
    const char *ending = strrchr(name, '.');
    char path[PATH_BYTES];
    fs_file_t *file = NULL;
    size_t size = BLOCK_BYTES;
    if (ending ? strcmp(ending, ".log") != 0 : strncmp(name, "MANIFEST-", 9) != 0)
        return 0;
    if (!ending) {
        self->manifests++;
        (void) snprintf(self->current, sizeof self->current, "%.30s\n", name);
    }
    (void) snprintf(path, sizeof path, "%s/%s", self->directory, name);
    int rc = fs->open(fs->self, path, false, &file);
    for (uint64_t at = 0; rc == 0 && size == BLOCK_BYTES; at += BLOCK_BYTES) {
        rc = fs->pread(file, self->walk.block, BLOCK_BYTES, at, &size);
        if (rc || !block_correct(&self->walk, size))
            continue;
        rc = fs->pwritev(file, &(struct iovec){self->walk.block, size}, 1, at);
        if (rc == 0)
            rc = fs->sync(file);
    }
    fs->close(&file);
    return rc;
}

/* CURRENT has no checksum, but if there is only one manifest, CURRENT must name it. A missing one
 * is not replaced, because other files may have been lost with it. */
static int current_correct(const correction_t *self) {
    char path[PATH_BYTES];
    char text[sizeof self->current] = "";
    size_t size;
    (void) snprintf(path, sizeof path, "%s/CURRENT", self->directory);
    int rc = fs_load(self->fs, path, text, sizeof text - 1, &size);
    if (self->manifests != 1 || rc == DRAX_ENOTFOUND ||
        (rc == 0 && strcmp(text, self->current) == 0))
        return 0;
    return fs_replace(self->fs, self->directory, "CURRENT", self->current, strlen(self->current));
}

int kv_leveldb_correct(const fs_t *fs, const char *directory) {
    correction_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    self->fs = fs;
    self->directory = directory;
    crc_prepare(self->walk.crc_table);
    int rc = fs->list(fs->self, directory, file_correct, self);
    if (rc == 0)
        rc = current_correct(self);
    free(self);
    return rc;
}
