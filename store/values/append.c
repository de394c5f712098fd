/* append.c: writes to the newest segment of the value log, in paced pieces (pace.h). A value is
 * never divided, so a large one needs no copy and only one sync. */
#include <assert.h>

#include "broker/base/array.h"
#include "broker/error.h"
#include "store/fs/pace.h"
#include "store/values/internal.h"

int value_log_create(value_log_t *self) {
    int rc = self->fs.mkdir(self->fs.self, self->directory);
    return rc ? rc : self->fs.sync_dir(self->fs.self, self->parent);
}

/* ---- the tail ---- */

static int tail_sync(value_log_t *self) {
    tail_t *tail = &self->tail;
    int rc = tail->unsynced ? fs_sync_timed(&self->fs, tail->file, &tail->sync_us) : 0;
    tail->unsynced = 0;
    return rc;
}

/* Writes what is pending, and then `more`. */
static int tail_write(value_log_t *self, slice_t more) {
    tail_t *tail = &self->tail;
    size_t size = tail->pending.size + more.size;
    struct iovec parts[] = {{.iov_base = tail->pending.data, .iov_len = tail->pending.size},
                            {.iov_base = (void *) more.data, .iov_len = more.size}};
    int first = tail->pending.size ? 0 : 1, end = more.size ? 2 : 1;
    int rc = size ? self->fs.pwritev(tail->file, parts + first, end - first, tail->written) : 0;
    buffer_reset(&tail->pending);
    tail->written += size;
    tail->unsynced += size;
    bool due = !self->loading && tail->unsynced >= pace_piece_bytes(tail->sync_us);
    return rc || !due ? rc : tail_sync(self);
}

static void tail_trim(value_log_t *self, const tail_t *tail) {
    if (tail->file && log_segment_file_size(self, tail->number) > tail->written)
        log_segment_cut(self, tail->number, tail->file, tail->written);
}

static int tail_seal(value_log_t *self) {
    if (!self->tail.file)
        return 0;
    int rc = tail_write(self, (slice_t){NULL, 0});
    if (rc == 0)
        rc = tail_sync(self);
    assert(rc || !self->tail.unsynced); /* invariant 3 */
    tail_trim(self, &self->tail);
    self->fs.close(&self->tail.file);
    return rc;
}

/* Notes that the segment has changed since the last commit. */
static int added_note(value_log_t *self, uint32_t number, uint64_t bytes) {
    if (!self->added_count || self->added[self->added_count - 1].number != number) {
        if (!ARRAY_RESERVE(self->added, self->added_capacity, self->added_count + 1))
            return DRAX_ENOMEM;
        self->added_count++;
    }
    self->added[self->added_count - 1] = (value_segment_t){number, bytes};
    return 0;
}

static int file_create(value_log_t *self, uint32_t number, fs_file_t **out) {
    char path[LIMIT_PATH_BYTES];
    log_segment_path(self, number, path);
    int rc = value_log_create(self);
    return rc ? rc : self->fs.open(self->fs.self, path, true, out);
}

static int tail_begin(value_log_t *self) {
    tail_t *tail = &self->tail;
    assert(!tail->file && !tail->pending.size);
    tail->number = ++self->last_number;
    tail->written = tail->unsynced = 0;
    bool room = ARRAY_RESERVE(self->added, self->added_capacity, self->added_count + 1);
    int rc = room ? log_segment_add(self, tail->number) : DRAX_ENOMEM;
    if (rc == 0)
        rc = added_note(self, tail->number, 0);
    if (rc == 0 && !log_spare_take(self, tail->number, &tail->file))
        rc = file_create(self, tail->number, &tail->file);
    if (rc == 0)
        rc = self->fs.sync_dir(self->fs.self, self->directory);
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc; /* the store's directory is gone */
}

/* Adds the value, and sets its place in `reference`. */
static int tail_append(value_log_t *self, slice_t value, reference_t *reference) {
    tail_t *tail = &self->tail;
    bool full = tail->written + tail->pending.size >= self->options.segment_bytes;
    int rc = full ? tail_seal(self) : 0;
    if (rc == 0 && !tail->file)
        rc = tail_begin(self);
    if (rc)
        return rc;

    uint64_t offset = tail->written + tail->pending.size;
    assert(offset <= UINT32_MAX);
    reference->segment = tail->number;
    reference->offset = (uint32_t) offset;
    rc = added_note(self, tail->number, offset + value.size);
    if (rc || tail->pending.size + value.size >= PACE_PIECE_BYTES)
        return rc ? rc : tail_write(self, value);
    buffer_append(&tail->pending, value.data, value.size);
    return tail->pending.failed ? DRAX_ENOMEM : 0;
}

/* ---- batches of values ---- */

int value_log_append(value_log_t *self, slice_t value, reference_t *out) {
    *out = reference_of(value);
    return tail_append(self, value, out);
}

int value_log_relocate(value_log_t *self, reference_t *reference) {
    buffer_t value = {0};
    uint8_t *room = buffer_extend(&value, reference->size);
    int rc = room ? log_segment_read(self, reference, room, reference->size) : DRAX_ENOMEM;
    if (rc == DRAX_EIO || rc == DRAX_ECORRUPT)
        rc = DRAX_ENOTFOUND;
    if (rc == 0)
        rc = tail_append(self, (slice_t){value.data, value.size}, reference);
    buffer_free(&value);
    return rc;
}

int value_log_commit(value_log_t *self) {
    if (!self->added_count)
        return 0;
    int rc = tail_write(self, (slice_t){NULL, 0});
    if (rc == 0 && !self->loading)
        rc = tail_sync(self);
    if (rc)
        return rc;
    for (size_t i = 0; i < self->added_count; i++)
        log_segment_resize(self, self->added[i].number, self->added[i].bytes);
    self->added_count = 0;
    return 0;
}

/* Gives the space back, because the usual cause is a full disk. */
void value_log_rollback(value_log_t *self) {
    self->load_failed |= self->loading;
    if (self->added_count && self->tail.file)
        self->fs.close(&self->tail.file);
    buffer_reset(&self->tail.pending);
    for (; self->added_count; self->added_count--) {
        uint32_t number = self->added[self->added_count - 1].number;
        uint64_t committed = value_log_size(self, number);
        char path[LIMIT_PATH_BYTES];
        fs_file_t *file = NULL;
        log_segment_path(self, number, path);
        if (!committed) {
            log_segment_remove(self, number);
        } else if (self->fs.open(self->fs.self, path, false, &file) == 0) {
            log_segment_cut(self, number, file, committed);
            self->fs.close(&file);
        }
    }
}

void value_log_trim(value_log_t *self) {
    tail_trim(self, &self->tail);
    tail_trim(self, &self->other);
}

void value_log_switch(value_log_t *self) {
    assert(!self->added_count && !self->tail.pending.size);
    tail_t tail = self->tail;
    self->tail = self->other;
    self->other = tail;
}

int value_log_load(value_log_t *self, bool loading) {
    assert(!self->added_count);
    bool failed = self->load_failed;
    self->loading = loading;
    self->load_failed = false;
    int rc = loading ? 0 : tail_seal(self);
    return rc == 0 && failed ? DRAX_EIO : rc;
}
