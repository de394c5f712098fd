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
#include "store/etcd/bolt.h"
#include "store/etcd/schema.h"

#define WORD_BYTES 8U
#define SIZE_BYTES 7U
#define AHEAD_BYTES ((size_t) 256 << 10)
#define MESSAGE_MOST_BYTES ((size_t) 64 << 20)
#define CHANGES_MOST 256U

/* The fields of the messages, and the values of their types. */
enum { FILE_SNAPSHOT = 2, SNAPSHOT_POSITION = 2, POSITION_MEMBERS = 1, POSITION_INDEX = 2 };
enum { MEMBERS_VOTERS = 1, MEMBERS_LEARNERS = 2 };
enum { RECORD_TYPE = 1, RECORD_DATA = 3, METADATA_MEMBER = 1 };
enum { ENTRY_TYPE = 1, ENTRY_INDEX = 3, ENTRY_DATA = 4, CHANGE_TYPE = 2, CHANGE_MEMBER = 3 };
enum { RECORD_IS_METADATA = 1, RECORD_IS_ENTRY = 2, ENTRY_IS_NORMAL = 0, CHANGE_IS_REMOVAL = 1 };

typedef struct change {
    uint64_t index, member;
    bool removes;
} change_t;

typedef struct reading {
    conversion_t *conversion;
    spool_t file;
    window_t window;
    uint64_t own_id, snapshot_index, last_index, applied_index;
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
    return conversion_fail(self->conversion, DRAX_ECORRUPT, "its log is damaged or incomplete");
}

static int message_read(reading_t *self, uint64_t at, uint64_t size, slice_t *out) {
    if (size > MESSAGE_MOST_BYTES || at + size > spool_size(&self->file))
        return damaged(self);
    int rc = spool_read(&self->file, &self->window, at, (size_t) size, AHEAD_BYTES, out);
    return rc || protobuf_valid(*out) ? rc : damaged(self);
}

/* Each snapshot replaces the one before it. */
static int snapshot_parse(reading_t *self) {
    slice_t file = {0};
    int rc = message_read(self, 0, spool_size(&self->file), &file);
    const slice_t position = protobuf_bytes(protobuf_bytes(file, FILE_SNAPSHOT), SNAPSHOT_POSITION);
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

static int wal_record_parse(reading_t *self, slice_t record) {
    const uint64_t type = protobuf_number(record, RECORD_TYPE);
    const slice_t data = protobuf_bytes(record, RECORD_DATA);
    if (type == RECORD_IS_METADATA)
        self->own_id = protobuf_number(data, METADATA_MEMBER);
    return type == RECORD_IS_ENTRY ? entry_parse(self, data) : 0;
}

static int segment_parse(reading_t *self) {
    int rc = 0;
    for (uint64_t at = 0; rc == 0 && at + WORD_BYTES <= spool_size(&self->file);) {
        slice_t bytes;
        rc = spool_read(&self->file, &self->window, at, WORD_BYTES, AHEAD_BYTES, &bytes);
        const uint64_t size = rc ? 0 : le_read(bytes.data, SIZE_BYTES);
        if (!size)
            break;
        rc = message_read(self, at + WORD_BYTES, size, &bytes);
        if (rc == 0)
            rc = wal_record_parse(self, bytes);
        at += WORD_BYTES + (size + WORD_BYTES - 1) / WORD_BYTES * WORD_BYTES;
    }
    return rc;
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

static int unreadable(const reading_t *self, const char *path) {
    return conversion_fail(self->conversion, DRAX_EIO, "member/%s: %s", path, strerror(errno));
}

static int file_read(reading_t *self, int member, const char *path, parse_fn *parse) {
    struct stat status = {0};
    int fd = openat(member, path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return unreadable(self, path);
    int rc = fstat(fd, &status) == 0 ? 0 : unreadable(self, path);
    self->file = spool_of_file(self->conversion, fd, (uint64_t) status.st_size);
    buffer_reset(&self->window.bytes);
    if (rc == 0)
        rc = parse(self);
    (void) close(fd);
    return rc;
}

/* Reads the matching files in the order of their names, which is that of their age. */
static int folder_read(reading_t *self, int member, const char *folder, const char *pattern,
                       parse_fn *parse) {
    struct dirent **entries = NULL;
    int count = scandirat(member, folder, &entries, NULL, alphasort);
    int rc = count < 0 ? unreadable(self, folder) : 0;
    for (int i = 0; i < count; i++) {
        char path[2 * NAME_MAX];
        (void) snprintf(path, sizeof path, "%s/%s", folder, entries[i]->d_name);
        if (rc == 0 && fnmatch(pattern, entries[i]->d_name, FNM_PERIOD) == 0)
            rc = file_read(self, member, path, parse);
        free(entries[i]);
    }
    free(entries);
    return rc;
}

int etcd_wal_read(int member, conversion_t *conversion, etcd_wal_t *out) {
    reading_t self = {.conversion = conversion};
    int rc = folder_read(&self, member, "snap", "*-*.snap", snapshot_parse);
    if (rc == 0)
        rc = folder_read(&self, member, "wal", "*-*.wal", segment_parse);
    if (rc == 0)
        rc = file_read(&self, member, "snap/db", database_parse);
    buffer_free(&self.window.bytes);
    *out = (etcd_wal_t){.last_index = self.last_index,
                        .applied_index = self.applied_index,
                        .has_others = has_others(&self)};
    return rc || (self.own_id && self.change_count) ? rc : damaged(&self);
}
