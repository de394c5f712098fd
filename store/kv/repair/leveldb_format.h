/* leveldb_format.h: reads LevelDB's manifest and logs, for what LevelDB does not check itself.
 *
 *   database = CURRENT MANIFEST-* *.log *.ldb     the manifest and the logs are made of records
 *   file     = block*                             32 KiB each, the last one may be shorter
 *   block    = part* byte{0,6}                    padded with zeros if no header fits
 *   part     = crc:u32 size:u16 type:u8 byte{size}     little endian; crc of all from `type` on
 *   record   = full | first middle* last          types 1, 2 3 4
 *   record of the manifest = field*
 *   field    = tag:varint item*                   see `layouts`
 *   record of a log = sequence:u64 count:u32 change{count}     one batch; little endian
 *
 * tests/unit/store/test_kv_formats.c fails if LevelDB changes these formats.
 *
 * Owns: the knowledge of these formats. Changes no file.
 */
#ifndef DRAX_STORE_KV_REPAIR_LEVELDB_FORMAT_H
#define DRAX_STORE_KV_REPAIR_LEVELDB_FORMAT_H

#include "broker/limits.h"
#include "store/crc32c.h"
#include "store/kv/kv.h"

#define BLOCK_BYTES 32768U
#define PART_HEAD_BYTES 7U
#define PATH_BYTES (LIMIT_PATH_BYTES + 64)

typedef struct walk {
    fs_file_t *file;
    uint32_t crc_table[256];
    uint8_t block[BLOCK_BYTES];
    bool skips_crc;  /* set by the caller, if LevelDB is going to read the file anyway */
    buffer_t record; /* the record that is being read */
    bool keep;       /* whether its bytes are collected in `record` */
    bool within;     /* a record has started and not ended yet */
    uint64_t end;    /* the file offset after the last complete record */
    bool damaged;    /* the data after `end` is not the start of a valid record */
} walk_t;

/* A nonzero result ends the walk, which returns that result. DRAX_ECORRUPT counts as damage. */
typedef int record_fn(void *hint, slice_t record);

/* Returns the bits in which the computed CRC of a part differs from the CRC in its header. */
uint32_t crc_difference(const walk_t *self, const uint8_t *part, size_t size);
/* Reads the file at `path` up to its end or the first damage. `visit` may be NULL. */
int file_walk(walk_t *self, const fs_t *fs, const char *path, record_fn *visit, void *hint);
/* Fills the empty buffer `out` with a file that has this one record. Uses only the CRC table. */
void first_record_write(const walk_t *self, slice_t record, buffer_t *out);

enum { TAG_LOG = 2, TAG_DELETED_TABLE = 6, TAG_TABLE = 7 };

/* What a field of the manifest is about. A field overrides an earlier one with the same subject. */
typedef struct manifest_subject {
    uint64_t tag, level, table; /* 0 if the field has no level, or no table */
} manifest_subject_t;

typedef struct manifest_field {
    manifest_subject_t subject;
    uint64_t number; /* its last one */
    slice_t bytes;   /* all of it, from the tag on */
} manifest_field_t;

/* Takes a field off the front of a record of the manifest. False: the field is not valid. */
bool manifest_field_take(slice_t *rest, manifest_field_t *out);

typedef struct manifest {
    char path[PATH_BYTES];
    uint64_t end; /* the file offset after the last complete record */
    bool damaged;
    uint64_t log; /* the oldest log that is not in the tables yet; 0: there is none yet */
} manifest_t;

typedef struct logs {
    uint64_t *numbers; /* ascending */
    size_t count;
} logs_t;

typedef struct database_files {
    walk_t walk;         /* for the caller's use */
    manifest_t manifest; /* the one that CURRENT names */
    unsigned manifests;  /* how many there are */
    logs_t logs;         /* those that LevelDB would replay */
} database_files_t;

/* DRAX_ECORRUPT: CURRENT or its manifest is missing or useless. Free `*out` also after an error. */
int database_files_read(database_files_t **out, const fs_t *fs, const char *directory);
void database_files_free(database_files_t **self);
/* Whether the log that the manifest names is gone. */
bool database_log_missing(const database_files_t *self);
void log_path(char out[PATH_BYTES], const char *directory, uint64_t number);

#endif
