/* fuzz_etcd_wal.c: any bytes as the log and the snapshot in etcd's directory member/.
 *
 *   input = applied:short { kind:u8 data:short }     short = size:u8 byte{size}
 *
 * `applied` is the database's consistent_index. A kind below KIND_RAW is the type of a record, to
 * which the harness gives a correct frame and checksum.
 *
 * Properties: a refusal has a reason, and a log that was accepted is refused after a bit in the
 * data of its last record has changed.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/bytes.h"
#include "store/crc32c.h"
#include "store/etcd/bolt.h"
#include "store/etcd/schema.h"
#include "store/etcd/wal.h"
#include "store/fs/fs.h"
#include "tests/fuzz/fuzz.h"

enum { KIND_RAW = 7, KIND_SECOND_SEGMENT, KIND_SNAPSHOT, KIND_RAW_SNAPSHOT, KIND_COUNT };
enum { FIRST_SEGMENT, SECOND_SEGMENT, SNAPSHOT, DATABASE, FILE_COUNT };

typedef struct files {
    buffer_t contents[FILE_COUNT];
    buffer_t *segment; /* that gets the next record */
    uint32_t crc;
    size_t data_end; /* of the last record with data in that segment, or 0 */
    bool has_raw;    /* then the log may end before that record */
} files_t;

static char directory[LIMIT_PATH_BYTES];
static int member = -1;
static uint32_t crc_table[256];

static void directory_remove(void) {
    const fs_t *fs = fs_posix();
    (void) fs->remove_tree(fs->self, directory);
}

static void directory_make(void) {
    const char *top = getenv("TMPDIR");
    (void) snprintf(directory, sizeof directory, "%s/drax-fuzz-XXXXXX", top ? top : "/tmp");
    if (!mkdtemp(directory) || atexit(directory_remove) != 0)
        abort();
    member = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (member < 0 || mkdirat(member, "wal", 0700) != 0 || mkdirat(member, "snap", 0700) != 0)
        abort();
}

static bolt_layout_t pages_build(slice_t applied, buffer_t *out) {
    bolt_layout_t layout;
    bolt_builder_t *builder = bolt_builder_new(BOLT_PAGE_LEAST_BYTES, out);
    if (!builder || bolt_builder_put(builder, slice_of_text("consistent_index"), applied) ||
        bolt_builder_bucket_end(builder, bucket_name(BUCKET_META)) ||
        bolt_builder_end(builder, &layout))
        abort();
    bolt_builder_destroy(&builder);
    return layout;
}

static void record_add(files_t *self, unsigned type, slice_t data) {
    protobuf_t record = {0};
    self->crc = crc_extend(crc_table, self->crc, data);
    protobuf_number_add(&record, 1, type);
    protobuf_number_add(&record, 2, self->crc);
    protobuf_bytes_add(&record, 3, data.data, data.size);
    const size_t padding = (8 - record.size % 8) % 8;
    uint8_t word[8] = {[7] = (uint8_t) (padding ? 0x80 | padding : 0)};
    le_write(word, 7, record.size);
    buffer_append(self->segment, word, sizeof word);
    buffer_append(self->segment, record.data, record.size);
    if (data.size)
        self->data_end = self->segment->size;
    buffer_append(self->segment, (uint8_t[8]){0}, padding);
    free(record.data);
}

static void snapshot_add(files_t *self, slice_t data) {
    protobuf_t file = {0};
    protobuf_number_add(&file, 1, crc_extend(crc_table, 0, data));
    protobuf_bytes_add(&file, 2, data.data, data.size);
    buffer_append(&self->contents[SNAPSHOT], file.data, file.size);
    free(file.data);
}

static void part_add(files_t *self, unsigned kind, slice_t data) {
    switch (kind) {
    case KIND_RAW:
        buffer_append(self->segment, data.data, data.size);
        self->has_raw = true;
        break;
    case KIND_SECOND_SEGMENT:
        self->segment = &self->contents[SECOND_SEGMENT];
        self->data_end = 0;
        break;
    case KIND_SNAPSHOT:
        snapshot_add(self, data);
        break;
    case KIND_RAW_SNAPSHOT:
        buffer_append(&self->contents[SNAPSHOT], data.data, data.size);
        break;
    default:
        record_add(self, kind, data);
    }
}

/* Writes the files that are not empty, and gives them to the reader. */
static int files_try(const files_t *self) {
    static const char *const paths[FILE_COUNT] = {"wal/0-0.wal", "wal/1-1.wal", "snap/1-1.snap",
                                                  "snap/db"};
    for (size_t i = 0; i < FILE_COUNT; i++) {
        const buffer_t *content = &self->contents[i];
        (void) unlinkat(member, paths[i], 0);
        if (!content->size)
            continue;
        int fd = openat(member, paths[i], O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (fd < 0 || write(fd, content->data, content->size) != (ssize_t) content->size)
            abort();
        (void) close(fd);
    }
    conversion_t conversion = {0};
    int rc = etcd_wal_read(member, "", &conversion, &(etcd_wal_t){0});
    assert(rc == 0 || (conversion.problem[0] && (rc == DRAX_ECORRUPT || rc == DRAX_ETOOLARGE)));
    return rc;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (member < 0) {
        directory_make();
        crc_prepare(crc_table);
    }
    fuzz_input_t input = {{data, size}};
    files_t files = {.segment = &files.contents[FIRST_SEGMENT]};
    const slice_t applied = fuzz_short(&input);
    const bolt_layout_t layout = pages_build(applied, NULL);
    bolt_head_write(&layout, &files.contents[DATABASE]);
    (void) pages_build(applied, &files.contents[DATABASE]);
    while (input.rest.size) {
        const unsigned kind = fuzz_byte(&input) % KIND_COUNT;
        part_add(&files, kind, fuzz_short(&input));
    }
    if (files_try(&files) == 0 && files.data_end && !files.has_raw) {
        files.segment->data[files.data_end - 1] ^= 1;
        int rc = files_try(&files);
        assert(rc == DRAX_ECORRUPT);
    }
    for (size_t i = 0; i < FILE_COUNT; i++)
        buffer_free(&files.contents[i]);
    return 0;
}
