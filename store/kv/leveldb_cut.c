/* leveldb_cut.c: truncates LevelDB's files to the last complete batch, corrects flipped bits, and
 * finds missing files.
 *
 * A power loss during a write can leave a torn record. Its beginning or its end may be zeros,
 * because file systems write pages in any order. LevelDB accepts a file that merely ends too early,
 * but refuses one that has data after a torn record. So that data is cut off. Only a database that
 * LevelDB has refused to open is ever truncated.
 *
 *   database = CURRENT MANIFEST-* *.log *.ldb     the manifest and the logs are made of records
 *   file     = block*                             32 KiB each, the last one may be shorter
 *   block    = part* byte{0,6}                    padded with zeros if no header fits
 *   part     = crc:u32 size:u16 type:u8 byte{size}     little endian; crc of all from `type` on
 *   record   = full | first middle* last          types 1, 2 3 4
 *   record of the manifest = (tag:varint field*)*      see `fields`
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
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "store/kv/leveldb_internal.h"

#define BLOCK_BYTES 32768u
#define PART_HEAD_BYTES 7u
#define PATH_BYTES (LIMIT_PATH_BYTES + 64)
#define CRC_POLYNOMIAL 0x82f63b78u /* CRC-32C, lowest bit first */
#define CRC_MASK 0xa282ead8u

enum { PART_FULL = 1, PART_FIRST, PART_MIDDLE, PART_LAST };

typedef struct walk {
    fs_file_t *file;
    uint32_t crc_table[256];
    uint8_t block[BLOCK_BYTES];
    buffer_t record; /* the record that is being read */
    bool keep;       /* whether its bytes are collected in `record` */
    bool within;     /* a record has started and not ended yet */
    uint64_t end;    /* the file offset after the last complete record */
    bool damaged;    /* the data after `end` is not the start of a valid record */
} walk_t;

/* A nonzero result ends the walk, which returns that result. */
typedef int record_fn(void *hint, slice_t record);

/* ---- records ---- */

static void crc_prepare(uint32_t table[256]) {
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t crc = i;
        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? CRC_POLYNOMIAL : 0);
        table[i] = crc;
    }
}

/* Returns the bits in which the computed CRC of a part differs from the CRC in its header. */
static uint32_t crc_difference(const walk_t *self, const uint8_t *part, size_t size) {
    uint32_t crc = UINT32_MAX;
    for (size_t i = 6; i < PART_HEAD_BYTES + size; i++)
        crc = self->crc_table[(crc ^ part[i]) & 0xff] ^ crc >> 8;
    uint32_t stored = (uint32_t) part[0] | (uint32_t) part[1] << 8 | (uint32_t) part[2] << 16 |
                      (uint32_t) part[3] << 24;
    stored -= CRC_MASK;
    return ~crc ^ (stored << 15 | stored >> 17);
}

static bool crc_matches(const walk_t *self, const uint8_t *part, size_t size) {
    return crc_difference(self, part, size) == 0;
}

/* Adds one part to the record. Returns 1 if the record is complete, 0 if more parts follow, or
 * DRAX_ECORRUPT if a part of this type cannot come next. */
static int part_take(walk_t *self, const uint8_t *part, size_t size) {
    uint8_t type = part[6];
    bool begins = type == PART_FULL || type == PART_FIRST;
    if (type < PART_FULL || type > PART_LAST || begins == self->within)
        return DRAX_ECORRUPT;
    if (begins)
        buffer_reset(&self->record);
    if (self->keep)
        buffer_append(&self->record, part + PART_HEAD_BYTES, size);
    if (self->record.failed)
        return DRAX_ENOMEM;
    self->within = type == PART_FIRST || type == PART_MIDDLE;
    return !self->within;
}

/* Reads the parts of the block at the file offset `at`, which has `size` bytes. */
static int block_walk(walk_t *self, uint64_t at, size_t size, record_fn *visit, void *hint) {
    assert(size <= BLOCK_BYTES && at % BLOCK_BYTES == 0);
    int rc = 0;
    for (size_t offset = 0; offset + PART_HEAD_BYTES <= size && rc == 0;) {
        const uint8_t *part = self->block + offset;
        size_t length = part[4] | (size_t) part[5] << 8;
        if (offset + PART_HEAD_BYTES + length > size)
            /* A short block is the end of the file. */
            return size < BLOCK_BYTES ? 0 : DRAX_ECORRUPT;
        rc = crc_matches(self, part, length) ? part_take(self, part, length) : DRAX_ECORRUPT;
        offset += PART_HEAD_BYTES + length;
        if (rc == 1) {
            rc = visit ? visit(hint, (slice_t){self->record.data, self->record.size}) : 0;
            if (rc == 0)
                self->end = at + offset;
        }
    }
    return rc;
}

/* Reads the file at `path` up to its end or the first damage. */
static int file_walk(walk_t *self, const fs_t *fs, const char *path, record_fn *visit, void *hint) {
    size_t size = BLOCK_BYTES;
    self->keep = visit != NULL;
    self->within = self->damaged = false;
    self->end = 0;
    int rc = fs->open(fs->self, path, false, &self->file);
    for (uint64_t at = 0; rc == 0 && size == BLOCK_BYTES; at += BLOCK_BYTES) {
        rc = fs->pread(self->file, self->block, BLOCK_BYTES, at, &size);
        if (rc == 0)
            rc = block_walk(self, at, size, visit, hint);
    }
    fs->close(&self->file);
    self->damaged = rc == DRAX_ECORRUPT;
    return self->damaged ? 0 : rc;
}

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

/* ---- the manifest ---- */

#define TAG_LOG 2u

/* The fields after each tag: n is a number, and s is a size followed by that many bytes. NULL means
 * that there is no such tag. */
static const char *const fields[] = {NULL, "s", "n", "n", "n", "ns", "nn", "nnnss", NULL, "n"};

/* Reads one of LevelDB's varints: 7 bits per byte, lowest first, with bit 7 set in all bytes but
 * the last. */
static int number_take(slice_t *rest, uint64_t *out) {
    *out = 0;
    for (unsigned shift = 0; rest->size && shift < 64; shift += 7) {
        uint8_t byte = rest->data[0];
        *rest = (slice_t){rest->data + 1, rest->size - 1};
        *out |= (uint64_t) (byte & 0x7f) << shift;
        if (byte < 0x80)
            return 0;
    }
    return DRAX_ECORRUPT;
}

/* Sets *hint to the log number in a record of the manifest, if the record has one. */
static int change_visit(void *hint, slice_t rest) {
    uint64_t *log = hint, found = *log, tag, number = 0;
    while (rest.size) {
        if (number_take(&rest, &tag) || tag >= sizeof fields / sizeof *fields || !fields[tag])
            return DRAX_ECORRUPT;
        for (const char *field = fields[tag]; *field; field++) {
            if (number_take(&rest, &number) || (*field == 's' && number > rest.size))
                return DRAX_ECORRUPT;
            if (*field == 's')
                rest = (slice_t){rest.data + number, rest.size - number};
        }
        if (tag == TAG_LOG)
            found = number;
    }
    *log = found; /* only after the whole record has proved valid */
    return 0;
}

typedef struct manifest {
    char path[PATH_BYTES];
    uint64_t end; /* the file offset after the last complete record */
    bool damaged;
    uint64_t log; /* the oldest log that is not in the tables yet; 0: there is none yet */
} manifest_t;

static int manifest_read(manifest_t *self, walk_t *walk, const fs_t *fs, const char *directory) {
    char name[32] = "";
    size_t size = 0;
    (void) snprintf(self->path, sizeof self->path, "%s/CURRENT", directory);
    int rc = fs_load(fs, self->path, name, sizeof name - 1, &size);
    if (rc)
        return rc == DRAX_ENOTFOUND || rc == DRAX_ETOOLARGE ? DRAX_ECORRUPT : rc;
    name[strcspn(name, "\n")] = '\0';
    if (strncmp(name, "MANIFEST-", 9) != 0 || strchr(name, '/'))
        return DRAX_ECORRUPT;
    (void) snprintf(self->path, sizeof self->path, "%s/%s", directory, name);
    self->log = UINT64_MAX;
    rc = file_walk(walk, fs, self->path, change_visit, &self->log);
    self->end = walk->end;
    self->damaged = walk->damaged;
    return rc == DRAX_ENOTFOUND || (rc == 0 && self->log == UINT64_MAX) ? DRAX_ECORRUPT : rc;
}

/* ---- the logs ---- */

typedef struct logs {
    uint64_t from; /* logs with lower numbers are obsolete */
    uint64_t *numbers;
    size_t count;
} logs_t;

static int name_visit(void *hint, const char *name) {
    logs_t *self = hint;
    uint64_t number;
    int length = 0;
    if (sscanf(name, "%" SCNu64 ".log%n", &number, &length) != 1 || !length || name[length] ||
        number < self->from)
        return 0;
    uint64_t *grown = realloc(self->numbers, (self->count + 1) * sizeof *grown);
    if (!grown)
        return DRAX_ENOMEM;
    self->numbers = grown;
    self->numbers[self->count++] = number;
    return 0;
}

static int number_order(const void *a, const void *b) {
    uint64_t first = *(const uint64_t *) a, second = *(const uint64_t *) b;
    return (first > second) - (first < second);
}

static void log_path(char out[PATH_BYTES], const char *directory, uint64_t number) {
    (void) snprintf(out, PATH_BYTES, "%s/%06" PRIu64 ".log", directory, number);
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
    logs_t logs = {0};
    manifest_t manifest;
    walk_t *walk = calloc(1, sizeof *walk);
    if (!walk)
        return DRAX_ENOMEM;
    crc_prepare(walk->crc_table);
    int rc = manifest_read(&manifest, walk, fs, directory);
    logs.from = manifest.log;
    if (rc == 0)
        rc = fs->list(fs->self, directory, name_visit, &logs);
    if (rc == 0 && logs.count)
        qsort(logs.numbers, logs.count, sizeof *logs.numbers, number_order);
    /* The lost end of the manifest may have recorded that a log was turned into a table. If that
     * log is gone, the later logs would be applied on top of missing data. */
    if (rc == 0 && logs.from && (!logs.count || logs.numbers[0] != logs.from))
        rc = DRAX_ECORRUPT;
    if (rc == 0 && manifest.damaged)
        rc = file_cut(fs, manifest.path, manifest.end);
    if (rc == 0)
        rc = logs_cut(walk, fs, directory, &logs);
    buffer_free(&walk->record);
    free(walk);
    free(logs.numbers);
    return rc;
}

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
    manifest_t manifest = {0};
    walk_t *walk = calloc(1, sizeof *walk);
    if (!walk)
        return DRAX_ENOMEM;
    crc_prepare(walk->crc_table);
    int rc = manifest_read(&manifest, walk, fs, directory);
    *log = rc || manifest.damaged ? 0 : manifest.log;
    buffer_free(&walk->record);
    free(walk);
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

/* ---- single flipped bits ---- */

#define SECTOR_BYTES 512U

static size_t part_length(const uint8_t *part) {
    return part[4] | (size_t) part[5] << 8;
}

static bool part_whole(const walk_t *self, const uint8_t *part, size_t room) {
    return PART_HEAD_BYTES + part_length(part) <= room &&
           crc_matches(self, part, part_length(part));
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
        if (memcmp(self->block + at, zeros, count < size - at ? count : size - at) == 0)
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

/* CURRENT has no checksum, but if there is only one manifest, CURRENT must name it. A missing one is
 * not replaced, because other files may have been lost with it. */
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
