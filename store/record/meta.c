/* meta.c: the meta record's bytes, and the marks that lead from revisions to log indexes.
 *
 * Invariant: marks rise in both revision and index, and the newest is less than
 * META_MARK_REVISIONS + one entry's changes behind the state.
 */
#include "store/record/meta.h"

#include <string.h>

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/message/codec.h"
#include "store/record/record.h"

#define STORED_BYTES (4 + 6 * 8)
#define HEAD_BYTES (4 + 12 * 8)
#define BACKUP_ETCD_OPEN (UINT64_C(1) << 63)

static void number_add(buffer_t *out, uint64_t number) {
    uint8_t bytes[8];
    be64_write(bytes, number);
    buffer_append(out, bytes, sizeof bytes);
}

static void size_add(buffer_t *out, size_t size) {
    uint8_t bytes[4];
    be32_write(bytes, (uint32_t) size);
    buffer_append(out, bytes, sizeof bytes);
}

/* How many of the numbers after the marks are written. */
static size_t optional_count(const meta_t *self) {
    if (self->cluster && self->config.level >= CLUSTER_VERSION_3)
        return 3;
    return self->raised ? 2 : self->compacted != 0;
}

static uint32_t format_of(const meta_t *self) {
    if (optional_count(self))
        return META_FORMAT_NUMBERED;
    if (self->tombstones)
        return META_FORMAT_RANGE_TOMBSTONES;
    return self->config.level ? META_FORMAT_LEVEL : META_FORMAT;
}

void meta_encode(const meta_t *self, buffer_t *out) {
    buffer_t config = {0};
    if (self->config.index && codec_config_encode(&config, &self->config))
        config.failed = true;
    size_add(out, format_of(self));
    number_add(out, self->applied);
    number_add(out, self->term);
    number_add(out, self->revision);
    number_add(out, self->time_ms);
    number_add(out, self->digest);
    number_add(out, self->keys);
    number_add(out, self->expiring);
    number_add(out, self->leases);
    number_add(out, self->granted);
    number_add(out, self->locks);
    number_add(out, self->waiters);
    number_add(out, self->queued);
    size_add(out, config.size);
    buffer_append(out, config.data, config.size);
    size_add(out, self->mark_count);
    for (size_t i = 0; i < self->mark_count; i++) {
        number_add(out, self->marks[i].revision);
        number_add(out, self->marks[i].index);
    }
    const uint64_t optional[] = {self->compacted, self->raised, self->cluster};
    for (size_t i = 0; i < optional_count(self); i++)
        number_add(out, optional[i]);
    out->failed = out->failed || config.failed;
    buffer_free(&config);
}

void meta_encode_backup(const meta_t *self, buffer_t *out) {
    if (self->config.level >= CLUSTER_VERSION_6) {
        meta_encode(self, out);
        return;
    }
    meta_t older = *self;
    older.config.level = MIN_OF(self->config.level, CLUSTER_VERSION_3);
    older.config.etcd_open = false;
    if (self->config.etcd_open)
        older.cluster |= BACKUP_ETCD_OPEN;
    meta_encode(&older, out);
}

void meta_encode_stored(const meta_t *self, buffer_t *out) {
    const meta_history_t *history = &self->history;
    size_add(out, META_FORMAT_STORED);
    number_add(out, history->trimmed);
    number_add(out, history->unindexed);
    number_add(out, history->indexed);
    number_add(out, history->bulk);
    number_add(out, history->named_first);
    number_add(out, history->named_last);
    meta_encode(self, out);
}

/* The marks, and what follows them. */
static int marks_decode(meta_t *out, slice_t bytes, uint32_t format) {
    if (bytes.size < 4)
        return DRAX_ECORRUPT;
    out->mark_count = be32_read(bytes.data);
    size_t size = 4 + out->mark_count * 16;
    uint64_t *const optional[] = {&out->compacted, &out->raised, &out->cluster};
    for (size_t i = 0; i < 3 && format >= META_FORMAT_NUMBERED && bytes.size >= size + 8; i++) {
        *optional[i] = be64_read(bytes.data + size);
        size += 8;
    }
    if (out->mark_count > META_MARKS || bytes.size != size || out->compacted > out->revision ||
        out->raised > out->revision)
        return DRAX_ECORRUPT;
    for (size_t i = 0; i < out->mark_count; i++) {
        const uint8_t *at = bytes.data + 4 + i * 16;
        out->marks[i] = (meta_mark_t){be64_read(at), be64_read(at + 8)};
    }
    return 0;
}

static int portable_decode(meta_t *out, slice_t bytes) {
    memset(out, 0, sizeof *out);
    if (bytes.size < HEAD_BYTES + 4)
        return DRAX_ECORRUPT;
    uint32_t format = be32_read(bytes.data);
    if (format < META_FORMAT || format > META_FORMAT_NUMBERED)
        return DRAX_EVERSION;
    out->tombstones = format >= META_FORMAT_RANGE_TOMBSTONES;
    uint64_t *const fields[] = {&out->applied, &out->term,  &out->revision, &out->time_ms,
                                &out->digest,  &out->keys,  &out->expiring, &out->leases,
                                &out->granted, &out->locks, &out->waiters,  &out->queued};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        *fields[i] = be64_read(bytes.data + 4 + 8 * i);
    size_t config_size = be32_read(bytes.data + HEAD_BYTES);
    slice_t rest = {bytes.data + HEAD_BYTES + 4, bytes.size - HEAD_BYTES - 4};
    if (config_size > rest.size)
        return DRAX_ECORRUPT;
    if (config_size) {
        int rc = codec_config_decode(&out->config, (slice_t){rest.data, config_size});
        if (rc)
            return rc == DRAX_ENOMEM || rc == DRAX_EVERSION ? rc : DRAX_ECORRUPT;
    }
    return marks_decode(out, (slice_t){rest.data + config_size, rest.size - config_size}, format);
}

int meta_decode(meta_t *out, slice_t bytes) {
    if (bytes.size < STORED_BYTES || be32_read(bytes.data) != META_FORMAT_STORED) {
        int rc = portable_decode(out, bytes);
        if (out->config.keyed && (out->cluster & BACKUP_ETCD_OPEN)) {
            out->cluster &= ~BACKUP_ETCD_OPEN;
            out->config.level = CLUSTER_VERSION_4;
            out->config.etcd_open = true;
        }
        out->portable = true;
        out->history = (meta_history_t){.unindexed = out->revision, .named_last = out->revision};
        return rc;
    }
    int rc = portable_decode(out, (slice_t){bytes.data + STORED_BYTES, bytes.size - STORED_BYTES});
    const uint8_t *at = bytes.data + 4;
    out->history = (meta_history_t){be64_read(at),      be64_read(at + 8),  be64_read(at + 16),
                                    be64_read(at + 24), be64_read(at + 32), be64_read(at + 40)};
    return rc;
}

void meta_mark(meta_t *self, uint64_t index) {
    const meta_mark_t *newest = self->mark_count ? &self->marks[self->mark_count - 1] : NULL;
    if (newest && self->revision - newest->revision < META_MARK_REVISIONS)
        return;
    if (self->mark_count == META_MARKS) {
        memmove(self->marks, self->marks + 1, (META_MARKS - 1) * sizeof *self->marks);
        self->mark_count--;
    }
    self->marks[self->mark_count++] = (meta_mark_t){self->revision, index};
}

uint64_t meta_index_of_revision(const meta_t *self, uint64_t revision) {
    for (size_t i = self->mark_count; i > 0; i--)
        if (self->marks[i - 1].revision < revision)
            return self->marks[i - 1].index;
    return 0;
}
