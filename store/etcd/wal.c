/* wal.c: see wal.h. */
#include "store/etcd/wal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/base/minmax.h"
#include "broker/base/protobuf.h"
#include "store/bytes.h"
#include "store/crc32c.h"
#include "store/etcd/bolt.h"
#include "store/etcd/schema.h"

#define WORD_BYTES 8U
#define SIZE_BYTES 7U
#define FLAG_PADDED 0x80U
#define SEGMENT_PATTERN "*-*.wal"
#define AHEAD_BYTES ((size_t) 256 << 10)
#define MESSAGE_MOST_BYTES ((size_t) 64 << 20)
#define CHANGES_MOST 256U

/* The fields of the messages, and the values of their types. */
enum { FILE_CRC = 1, FILE_SNAPSHOT = 2 };
enum { SNAPSHOT_POSITION = 2, POSITION_MEMBERS = 1, POSITION_INDEX = 2 };
enum { MEMBERS_VOTERS = 1, MEMBERS_LEARNERS = 2 };
enum { RECORD_TYPE = 1, RECORD_CRC = 2, RECORD_DATA = 3, METADATA_MEMBER = 1, STATE_COMMIT = 3 };
enum { ENTRY_TYPE = 1, ENTRY_INDEX = 3, ENTRY_DATA = 4, CHANGE_TYPE = 2, CHANGE_MEMBER = 3 };
enum {
    RECORD_IS_METADATA = 1,
    RECORD_IS_ENTRY,
    RECORD_IS_STATE,
    RECORD_IS_CRC,
    RECORD_IS_SNAPSHOT
};
enum { ENTRY_IS_NORMAL = 0, CHANGE_IS_REMOVAL = 1 };

typedef struct change {
    uint64_t index, member;
    bool removes;
} change_t;

typedef struct reading {
    conversion_t *conversion;
    spool_t file;
    window_t window;
    uint32_t crc_table[256];
    uint32_t crc; /* of the data of all records so far */
    uint64_t own_id, snapshot_index, last_index, commit_index, applied_index;
    change_t changes[CHANGES_MOST]; /* the snapshot's members, and then the log's changes */
    size_t change_count;
} reading_t;

typedef int parse_fn(reading_t *self);

/* ---- the members ---- */

static int change_add(reading_t *self, uint64_t member, bool removes) {
    if (self->change_count == CHANGES_MOST)
        return conversion_fail(self->conversion, DRAX_ETOOLARGE,
                               "its members have changed too often");
    self->changes[self->change_count++] = (change_t){self->last_index, member, removes};
    return 0;
}

static bool is_member(const reading_t *self, uint64_t member) {
    for (size_t i = self->change_count; i-- > 0;)
        if (self->changes[i].member == member)
            return !self->changes[i].removes;
    return false;
}

static bool has_others(const reading_t *self) {
    for (size_t i = 0; i < self->change_count; i++)
        if (self->changes[i].member != self->own_id && is_member(self, self->changes[i].member))
            return true;
    return false;
}

/* ---- the messages ---- */

static int damaged(const reading_t *self) {
    return conversion_fail(self->conversion, DRAX_ECORRUPT,
                           "its log is damaged or incomplete. After a power failure, etcd can "
                           "repair it. " ETCD_WAL_ADVICE);
}

static int message_read(reading_t *self, uint64_t at, uint64_t size, slice_t *out) {
    if (size > MESSAGE_MOST_BYTES || at + size > spool_size(&self->file))
        return damaged(self);
    int rc = spool_read(&self->file, &self->window, at, (size_t) size, AHEAD_BYTES, out);
    return rc || protobuf_valid(*out) ? rc : damaged(self);
}

/* Each snapshot replaces the one before it. As in etcd, a damaged one is left out,
 * and the log must then reach back to an earlier one. */
static int snapshot_parse(reading_t *self) {
    slice_t file = {0};
    const uint64_t size = spool_size(&self->file);
    if (size > MESSAGE_MOST_BYTES)
        return damaged(self);
    int rc = spool_read(&self->file, &self->window, 0, (size_t) size, AHEAD_BYTES, &file);
    if (rc || !protobuf_valid(file))
        return rc;
    const slice_t snapshot = protobuf_bytes(file, FILE_SNAPSHOT);
    if (!snapshot.size ||
        crc_extend(self->crc_table, 0, snapshot) != protobuf_number(file, FILE_CRC))
        return rc;
    const slice_t position = protobuf_bytes(snapshot, SNAPSHOT_POSITION);
    self->last_index = self->snapshot_index = protobuf_number(position, POSITION_INDEX);
    self->change_count = 0;
    for (unsigned field = MEMBERS_VOTERS; field <= MEMBERS_LEARNERS; field++) {
        slice_t rest = protobuf_bytes(position, POSITION_MEMBERS);
        for (uint64_t member; rc == 0 && protobuf_number_next(&rest, field, &member);)
            rc = change_add(self, member, false);
    }
    return rc;
}

static int entry_parse(reading_t *self, slice_t entry) {
    const uint64_t index = protobuf_number(entry, ENTRY_INDEX);
    if (!index || index - 1 > self->last_index)
        return damaged(self);
    const uint64_t kept = MAX_OF(index - 1, self->snapshot_index);
    while (self->change_count && self->changes[self->change_count - 1].index > kept)
        self->change_count--;
    self->last_index = MAX_OF(index, self->snapshot_index);
    if (index <= self->snapshot_index || protobuf_number(entry, ENTRY_TYPE) == ENTRY_IS_NORMAL)
        return 0;
    const slice_t change = protobuf_bytes(entry, ENTRY_DATA);
    return change_add(self, protobuf_number(change, CHANGE_MEMBER),
                      protobuf_number(change, CHANGE_TYPE) == CHANGE_IS_REMOVAL);
}

static int metadata_parse(reading_t *self, slice_t metadata) {
    const uint64_t before = self->own_id;
    self->own_id = protobuf_number(metadata, METADATA_MEMBER);
    return self->own_id && (!before || before == self->own_id) ? 0 : damaged(self);
}

static int wal_record_parse(reading_t *self, slice_t record) {
    const uint64_t type = protobuf_number(record, RECORD_TYPE);
    const uint64_t crc = protobuf_number(record, RECORD_CRC);
    const slice_t data = protobuf_bytes(record, RECORD_DATA);
    if (type == RECORD_IS_CRC && !self->own_id) /* etcd may have deleted the earlier files */
        self->crc = (uint32_t) crc;
    self->crc = crc_extend(self->crc_table, self->crc, data);
    if (self->crc != crc)
        return damaged(self);
    switch (type) {
    case RECORD_IS_METADATA:
        return metadata_parse(self, data);
    case RECORD_IS_ENTRY:
        return entry_parse(self, data);
    case RECORD_IS_STATE:
        self->commit_index = protobuf_number(data, STATE_COMMIT);
        return 0;
    case RECORD_IS_CRC:
        return data.size ? damaged(self) : 0;
    case RECORD_IS_SNAPSHOT:
        return 0;
    default:
        return damaged(self);
    }
}

static int segment_parse(reading_t *self) {
    uint64_t at = 0;
    while (at != spool_size(&self->file)) {
        slice_t bytes;
        if (at + WORD_BYTES > spool_size(&self->file))
            return damaged(self);
        int rc = spool_read(&self->file, &self->window, at, WORD_BYTES, AHEAD_BYTES, &bytes);
        if (rc)
            return rc;
        const uint64_t size = le_read(bytes.data, SIZE_BYTES);
        const unsigned flags = bytes.data[SIZE_BYTES];
        if (!size && !flags)
            break;
        rc = message_read(self, at + WORD_BYTES, size, &bytes);
        if (rc == 0)
            rc = wal_record_parse(self, bytes);
        if (rc)
            return rc;
        at += WORD_BYTES + size + (flags & FLAG_PADDED ? flags % WORD_BYTES : 0);
    }
    return at ? 0 : damaged(self); /* a file gets its name only after its first records */
}

static int database_parse(reading_t *self) {
    bolt_t bolt;
    bolt_cursor_t *cursor = NULL;
    int rc = bolt_open(&bolt, &self->file, spool_size(&self->file), LIMIT_ENTRY_BYTES);
    if (rc == 0)
        rc = bolt_cursor_open(&cursor, &bolt, bucket_name(BUCKET_META));
    for (bolt_pair_t pair; rc >= 0 && (rc = bolt_cursor_next(cursor, &pair)) == BOLT_PAIR;)
        if (slice_compare(pair.key, slice_of_text("consistent_index")) == 0 &&
            pair.value.size == sizeof self->applied_index)
            self->applied_index = be64_read(pair.value.data);
    bolt_cursor_close(&cursor);
    return rc;
}

/* ---- the files ---- */

/* In this section, `base` is member/, or AT_FDCWD for a path of --wal-dir. */
static int unreadable(const reading_t *self, int base, const char *path) {
    return conversion_fail(self->conversion, DRAX_EIO, "%s%s: %s",
                           base == AT_FDCWD ? "--wal-dir " : "member/", path, strerror(errno));
}

static int file_read(reading_t *self, int base, const char *path, parse_fn *parse) {
    struct stat status = {0};
    int fd = openat(base, path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return unreadable(self, base, path);
    int rc = fstat(fd, &status) == 0 ? 0 : unreadable(self, base, path);
    self->file = spool_of_file(self->conversion, fd, (uint64_t) status.st_size);
    buffer_reset(&self->window.bytes);
    if (rc == 0)
        rc = parse(self);
    (void) close(fd);
    return rc;
}

/* Reads the matching files in the order of their names, which is that of their age. */
static int folder_read(reading_t *self, int base, const char *folder, const char *pattern,
                       parse_fn *parse) {
    struct dirent **entries = NULL;
    int count = scandirat(base, folder, &entries, NULL, alphasort);
    int rc = count < 0 ? unreadable(self, base, folder) : 0;
    for (int i = 0; i < count; i++) {
        char path[LIMIT_PATH_BYTES + NAME_MAX + 1];
        (void) snprintf(path, sizeof path, "%s/%s", folder, entries[i]->d_name);
        if (rc == 0 && fnmatch(pattern, entries[i]->d_name, FNM_PERIOD) == 0)
            rc = file_read(self, base, path, parse);
        free(entries[i]);
    }
    free(entries);
    return rc;
}

static int second_log_refuse(reading_t *self) {
    return conversion_fail(
        self->conversion, DRAX_ECONFIG,
        "both member/wal and --wal-dir have a log, so move the older one elsewhere");
}

/* A restore that was not given --wal-dir writes member/wal, perhaps beside a stale log. */
static int log_read(reading_t *self, int member, const char *wal_dir) {
    struct stat usual, given;
    bool has_usual = fstatat(member, "wal", &usual, 0) == 0;
    int rc = has_usual || !wal_dir[0]
                 ? folder_read(self, member, "wal", SEGMENT_PATTERN, segment_parse)
                 : 0;
    if (rc || !wal_dir[0])
        return rc;
    if (!self->own_id)
        return folder_read(self, AT_FDCWD, wal_dir, SEGMENT_PATTERN, segment_parse);
    if (stat(wal_dir, &given) != 0)
        return errno == ENOENT ? 0 : unreadable(self, AT_FDCWD, wal_dir);
    bool same = given.st_dev == usual.st_dev && given.st_ino == usual.st_ino;
    return same ? 0 : folder_read(self, AT_FDCWD, wal_dir, SEGMENT_PATTERN, second_log_refuse);
}

int etcd_wal_read(int member, const char *wal_dir, conversion_t *conversion, etcd_wal_t *out) {
    reading_t self = {.conversion = conversion};
    crc_prepare(self.crc_table);
    int rc = folder_read(&self, member, "snap", "*-*.snap", snapshot_parse);
    if (rc == 0)
        rc = log_read(&self, member, wal_dir);
    if (rc == 0)
        rc = file_read(&self, member, "snap/db", database_parse);
    buffer_free(&self.window.bytes);
    *out = (etcd_wal_t){.last_index = self.last_index,
                        .applied_index = self.applied_index,
                        .has_others = has_others(&self)};
    bool whole = self.own_id && self.change_count && self.commit_index <= self.last_index;
    return rc || whole ? rc : damaged(&self);
}
