/* leveldb_format.c: see leveldb_format.h. */
#include "store/kv/repair/leveldb_format.h"

#include <assert.h>
#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/minmax.h"
#include "broker/base/varint.h"
#include "broker/error.h"
#include "store/bytes.h"

#define CRC_MASK 0xa282ead8U

enum { PART_FULL = 1, PART_FIRST, PART_MIDDLE, PART_LAST };

/* ---- records ---- */

static uint32_t crc_compute(const walk_t *self, const uint8_t *part, size_t size) {
    return crc_extend(self->crc_table, 0, (slice_t){part + 6, PART_HEAD_BYTES - 6 + size});
}

uint32_t crc_difference(const walk_t *self, const uint8_t *part, size_t size) {
    uint32_t stored = (uint32_t) le_read(part, 4) - CRC_MASK;
    return crc_compute(self, part, size) ^ (stored << 15 | stored >> 17);
}

static bool crc_matches(const walk_t *self, const uint8_t *part, size_t size) {
    return self->skips_crc || crc_difference(self, part, size) == 0;
}

/* Adds one part to the record. DRAX_ECORRUPT: a part of this type cannot come next. */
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
    return 0;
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
        if (rc == 0 && !self->within) {
            rc = visit ? visit(hint, (slice_t){self->record.data, self->record.size}) : 0;
            if (rc == 0)
                self->end = at + offset;
        }
    }
    return rc;
}

int file_walk(walk_t *self, const fs_t *fs, const char *path, record_fn *visit, void *hint) {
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

void first_record_write(const walk_t *self, slice_t record, buffer_t *out) {
    assert(out->size == 0);
    for (size_t at = 0, size; at < record.size; at += size) {
        size = MIN_OF(record.size - at, BLOCK_BYTES - PART_HEAD_BYTES);
        uint8_t *part = buffer_extend(out, PART_HEAD_BYTES + size);
        if (!part)
            return;
        if (at + size < record.size)
            part[6] = at ? PART_MIDDLE : PART_FIRST;
        else
            part[6] = at ? PART_LAST : PART_FULL;
        memcpy(part + PART_HEAD_BYTES, record.data + at, size);
        uint32_t crc = crc_compute(self, part, size);
        memcpy(part, &(uint32_t){htole32((crc >> 15 | crc << 17) + CRC_MASK)}, 4);
        memcpy(part + 4, &(uint16_t){htole16((uint16_t) size)}, 2);
    }
}

/* ---- the manifest ---- */

/* The items after each tag: l is a level, t the number of a table, n any other number, and s a size
 * followed by that many bytes. NULL means that there is no such tag. */
static const char *const layouts[] = {NULL, "s", "n", "n", "n", "ls", "lt", "ltnss", NULL, "n"};

bool manifest_field_take(slice_t *rest, manifest_field_t *out) {
    uint64_t tag;
    *out = (manifest_field_t){.bytes = *rest};
    if (!varint_read(&rest->data, &rest->size, &tag) || tag >= sizeof layouts / sizeof *layouts ||
        !layouts[tag])
        return false;
    out->subject.tag = tag;
    for (const char *item = layouts[tag]; *item; item++) {
        if (!varint_read(&rest->data, &rest->size, &out->number) ||
            (*item == 's' && out->number > rest->size))
            return false;
        if (*item == 's')
            *rest = (slice_t){rest->data + out->number, rest->size - out->number};
        else if (*item == 'l')
            out->subject.level = out->number;
        else if (*item == 't')
            out->subject.table = out->number;
    }
    out->bytes.size -= rest->size;
    return true;
}

/* Sets *hint to the log number in a record of the manifest, if the record has one. */
static int change_visit(void *hint, slice_t rest) {
    uint64_t *log = hint, found = *log;
    for (manifest_field_t field; rest.size;) {
        if (!manifest_field_take(&rest, &field))
            return DRAX_ECORRUPT;
        if (field.subject.tag == TAG_LOG)
            found = field.number;
    }
    *log = found; /* only after the whole record has proved valid */
    return 0;
}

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

/* ---- the directory ---- */

static int name_visit(void *hint, const char *name) {
    database_files_t *self = hint;
    logs_t *logs = &self->logs;
    char *ending;
    uint64_t number = strtoull(name, &ending, 10);
    self->manifests += strncmp(name, "MANIFEST-", 9) == 0;
    if (ending == name || strcmp(ending, ".log") != 0 || number < self->manifest.log)
        return 0;
    uint64_t *grown = realloc(logs->numbers, (logs->count + 1) * sizeof *grown);
    if (!grown)
        return DRAX_ENOMEM;
    logs->numbers = grown;
    logs->numbers[logs->count++] = number;
    return 0;
}

static int number_order(const void *a, const void *b) {
    uint64_t first = *(const uint64_t *) a, second = *(const uint64_t *) b;
    return (first > second) - (first < second);
}

void log_path(char out[PATH_BYTES], const char *directory, uint64_t number) {
    (void) snprintf(out, PATH_BYTES, "%s/%06" PRIu64 ".log", directory, number);
}

int database_files_read(database_files_t **out, const fs_t *fs, const char *directory) {
    database_files_t *self = *out = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    crc_prepare(self->walk.crc_table);
    int rc = manifest_read(&self->manifest, &self->walk, fs, directory);
    if (rc == 0)
        rc = fs->list(fs->self, directory, name_visit, self);
    if (rc == 0 && self->logs.count)
        qsort(self->logs.numbers, self->logs.count, sizeof *self->logs.numbers, number_order);
    return rc;
}

void database_files_free(database_files_t **self) {
    if (*self) {
        buffer_free(&(*self)->walk.record);
        free((*self)->logs.numbers);
    }
    free(*self);
    *self = NULL;
}

bool database_log_missing(const database_files_t *self) {
    const logs_t *logs = &self->logs;
    return self->manifest.log && (!logs->count || logs->numbers[0] != self->manifest.log);
}
