/* saved_read.c: what a saved snapshot contains, read without restoring it; see saved.h.
 *
 * The first pass verifies the file and notes when each lease is due. The keys need a second pass,
 * because the leases come after them. Only the leases and locks are kept in memory.
 */
#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/error.h"
#include "store/home/saved.h"
#include "store/record/history.h"
#include "store/record/locked_data.h"
#include "store/record/meta.h"
#include "store/record/record.h"

typedef struct lease_due {
    uint64_t lease, due_ms;
} lease_due_t;

typedef struct reading {
    saved_summary_t *summary;
    uint64_t time_ms;  /* the cluster time of the snapshot */
    lease_due_t *dues; /* in the order of their leases */
    size_t count, capacity;
    locked_data_t locked_data;
    saved_key_fn *each;
    void *hint;
    bool stopped;
} reading_t;

static void meta_take(reading_t *self, const meta_t *meta) {
    *self->summary = (saved_summary_t){.revision = meta->revision,
                                       .keys = meta->keys,
                                       .leases = meta->leases,
                                       .cluster = meta->cluster & LIMIT_INTEGER};
    self->time_ms = meta->time_ms;
}

static int meta_note(reading_t *self, slice_t value) {
    meta_t meta;
    int rc = meta_decode(&meta, value);
    if (rc == 0)
        meta_take(self, &meta);
    return rc;
}

static int history_note(reading_t *self, slice_t key, slice_t value) {
    history_reader_t reader;
    history_change_t change;
    uint64_t first;
    self->summary->time_s = 0; /* an earlier record does not date this one */
    if (!value.size)
        return 0;
    int rc = history_key_parse(key, &first);
    if (rc == 0)
        rc = history_open(&reader, first, value);
    if (rc)
        return rc;
    while ((rc = history_next(&reader, &change)) == 1)
        self->summary->time_s = change.wall_s;
    return rc;
}

static int lease_note(reading_t *self, slice_t key, slice_t value) {
    lease_t lease;
    uint64_t id;
    if (record_key_lease_parse(key, &id) || lease_parse(value, &lease))
        return DRAX_ECORRUPT;
    if (!ARRAY_RESERVE(self->dues, self->capacity, self->count + 1))
        return DRAX_ENOMEM;
    self->dues[self->count++] = (lease_due_t){id, lease.due_ms};
    return 0;
}

static int summary_visit(void *hint, slice_t key, slice_t value) {
    reading_t *self = hint;
    switch (key.data[0]) {
    case PREFIX_META:
        return meta_note(self, value);
    case PREFIX_HISTORY:
        return history_note(self, key, value);
    case PREFIX_LOCK:
        return self->each ? locked_data_note(&self->locked_data, key, value) : 0;
    case PREFIX_LEASE:
        return self->each ? lease_note(self, key, value) : 0;
    default:
        return 0;
    }
}

static int due_compare(const void *a, const void *b) {
    uint64_t left = ((const lease_due_t *) a)->lease, right = ((const lease_due_t *) b)->lease;
    return (left > right) - (left < right);
}

/* A key that was due but had not expired yet has 1 ms left, as in the protocol. */
static uint64_t ttl_of(const reading_t *self, const record_t *record) {
    const lease_due_t wanted = {.lease = record->lease};
    const lease_due_t *found =
        record->lease && self->count
            ? bsearch(&wanted, self->dues, self->count, sizeof wanted, due_compare)
            : NULL;
    uint64_t due_ms = found ? found->due_ms : record->due_ms;
    if (!due_ms)
        return 0;
    return due_ms > self->time_ms ? due_ms - self->time_ms : 1;
}

static int key_visit(void *hint, slice_t key, slice_t value) {
    reading_t *self = hint;
    record_t record;
    slice_t name;
    if (key.data[0] != PREFIX_USER || self->stopped)
        return 0;
    if (record_key_user_parse(key, &name) || record_parse(value, &record))
        return DRAX_ECORRUPT;
    const bool stays = locked_data_has(&self->locked_data, &record);
    const saved_key_t found = {name, record.value, stays ? 0 : ttl_of(self, &record),
                               record.locked && !stays};
    self->stopped = !self->each(self->hint, &found);
    return 0;
}

static int summary_read(reading_t *self, saved_t *file) {
    const meta_t *meta = NULL;
    if (!file->of_etcd || self->each)
        return saved_verify(file, summary_visit, self);
    int rc = saved_etcd_check(file, &meta);
    if (rc == 0)
        meta_take(self, meta);
    return rc;
}

int saved_read(saved_t *file, saved_summary_t *out, saved_key_fn *each, void *hint) {
    reading_t self = {.summary = out, .each = each, .hint = hint};
    *out = (saved_summary_t){0};
    int rc = saved_open(file);
    if (rc == 0)
        rc = summary_read(&self, file);
    if (rc == 0 && each)
        rc = saved_rewind(file);
    if (rc == 0 && each)
        rc = saved_verify(file, key_visit, &self);
    saved_close(file);
    free(self.dues);
    locked_data_free(&self.locked_data);
    return rc;
}
