/* leveldb_manifest.c: see leveldb_manifest.h. The replacement is a single record, with every field
 * that no later field has overridden. */
#include "store/kv/space/leveldb_manifest.h"

#include <search.h>
#include <stdlib.h>

#include "broker/error.h"
#include "store/kv/repair/leveldb_format.h"

#define PADDING_LEAST_BYTES 2U

/* A field that is still in force. A tree of <search.h> has one for each subject. */
typedef struct live_field {
    manifest_subject_t subject; /* first, so that the tree can be searched for a bare subject */
    size_t size;
    uint8_t bytes[];
} live_field_t;

static int subject_order(const void *a, const void *b) {
    return memcmp(a, b, sizeof(manifest_subject_t));
}

static int field_apply(void **tree, manifest_field_t field) {
    bool deletes = field.subject.tag == TAG_DELETED_TABLE;
    if (deletes)
        field.subject.tag = TAG_TABLE;
    void **node = tfind(&field.subject, tree, subject_order);
    void *overridden = node ? *node : NULL;
    (void) tdelete(&field.subject, tree, subject_order);
    free(overridden);
    if (deletes)
        return 0;

    live_field_t *live = malloc(sizeof *live + field.bytes.size);
    if (!live)
        return DRAX_ENOMEM;
    *live = (live_field_t){field.subject, field.bytes.size};
    memcpy(live->bytes, field.bytes.data, live->size);
    if (tsearch(live, tree, subject_order))
        return 0;
    free(live);
    return DRAX_ENOMEM;
}

static int record_apply(void *tree, slice_t rest) {
    int rc = 0;
    for (manifest_field_t field; rc == 0 && rest.size;)
        rc = manifest_field_take(&rest, &field) ? field_apply(tree, field) : DRAX_ECORRUPT;
    return rc;
}

static void field_collect(const void *node, VISIT visit, void *record) {
    const live_field_t *live = *(live_field_t *const *) node;
    if (visit == postorder || visit == leaf)
        buffer_append(record, live->bytes, live->size);
}

/* Lengthens the record until a file that has only this record ends at `offset` within a block. The
 * padding goes in front, and consists of log numbers, which the real log number overrides. */
static void record_pad(buffer_t *record, size_t offset) {
    size_t size = record->size, padded = offset > PART_HEAD_BYTES ? offset - PART_HEAD_BYTES : 0;
    while (padded < size + PADDING_LEAST_BYTES)
        padded += BLOCK_BYTES - PART_HEAD_BYTES;
    size_t padding = padded - size;
    if (!buffer_extend(record, padding))
        return;
    memmove(record->data + padding, record->data, size);
    memset(record->data, TAG_LOG, padding); /* tags alternate with numbers of one byte */
    if (padding % 2)
        record->data[1] |= 0x80; /* the first number takes two bytes */
}

int manifest_condense(const char *path, uint64_t size, buffer_t *out) {
    walk_t walk = {0};
    void *tree = NULL;
    buffer_t record = {0};
    crc_prepare(walk.crc_table);
    int rc = file_walk(&walk, fs_posix(), path, record_apply, &tree);
    if (rc == 0 && (walk.damaged || walk.end != size))
        rc = DRAX_ECORRUPT;
    if (rc == 0) {
        twalk_r(tree, field_collect, &record);
        record_pad(&record, size % BLOCK_BYTES);
        first_record_write(&walk, (slice_t){record.data, record.size}, out);
        rc = record.failed || out->failed ? DRAX_ENOMEM : 0;
    }
    tdestroy(tree, free);
    buffer_free(&record);
    buffer_free(&walk.record);
    return rc;
}
