/* segments.c: the list of the value log's segments; reads them and removes them. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/array.h"
#include "broker/error.h"
#include "store/values/internal.h"

#define NAME_BYTES 24U
#define NAME_FORMAT "%08" PRIu32 ".vlog"

void log_segment_path(const value_log_t *self, uint32_t number, char out[LIMIT_PATH_BYTES]) {
    int length = snprintf(out, LIMIT_PATH_BYTES, "%s/" NAME_FORMAT, self->directory, number);
    assert((size_t) length < LIMIT_PATH_BYTES);
}

static int segment_damaged(const value_log_t *self, uint32_t number, const char *reason) {
    char path[LIMIT_PATH_BYTES];
    log_segment_path(self, number, path);
    self->options.damaged(self->options.hint, path, reason);
    return DRAX_ECORRUPT;
}

static int segment_open(const value_log_t *self, uint32_t number, fs_file_t **out) {
    char path[LIMIT_PATH_BYTES];
    log_segment_path(self, number, path);
    return self->fs.open(self->fs.self, path, false, out);
}

static int file_size(const value_log_t *self, uint32_t number, uint64_t *out) {
    fs_file_t *file = NULL;
    int rc = segment_open(self, number, &file);
    if (rc)
        return rc;
    rc = self->fs.size(file, out);
    self->fs.close(&file);
    return rc;
}

/* ---- the list ---- */

static int segment_compare(const void *a, const void *b) {
    uint32_t left = ((const segment_t *) a)->number, right = ((const segment_t *) b)->number;
    return (left > right) - (left < right);
}

/* The result is valid while `lock` is held. NULL: there is no such segment. */
static segment_t *segment_find(const value_log_t *self, uint32_t number) {
    const segment_t wanted = {.number = number};
    return self->count
               ? bsearch(&wanted, self->segments, self->count, sizeof wanted, segment_compare)
               : NULL;
}

/* Takes `lock`, and returns a segment that must be listed. */
static segment_t *segment_lock(value_log_t *self, uint32_t number) {
    pthread_mutex_lock(&self->lock);
    segment_t *segment = segment_find(self, number);
    assert(segment);
    return segment;
}

int log_segment_add(value_log_t *self, uint32_t number) {
    pthread_mutex_lock(&self->lock);
    bool room = ARRAY_RESERVE(self->segments, self->capacity, self->count + 1);
    if (room)
        self->segments[self->count++] = (segment_t){.number = number, .fresh = true};
    pthread_mutex_unlock(&self->lock);
    return room ? 0 : DRAX_ENOMEM;
}

/* `lock` is held. */
static void size_set(value_log_t *self, segment_t *segment, uint64_t size) {
    self->bytes += size - segment->size;
    segment->size = size;
}

void log_segment_resize(value_log_t *self, uint32_t number, uint64_t bytes) {
    segment_t *segment = segment_lock(self, number);
    assert(!segment->condemned && bytes >= segment->bytes); /* invariant 1 */
    if (bytes > segment->size)
        size_set(self, segment, bytes);
    segment->bytes = bytes;
    segment->fresh = false;
    pthread_mutex_unlock(&self->lock);
}

uint64_t value_log_size(value_log_t *self, uint32_t number) {
    uint64_t bytes = segment_lock(self, number)->bytes;
    pthread_mutex_unlock(&self->lock);
    return bytes;
}

/* `lock` is held. */
static void file_close(value_log_t *self, segment_t *segment) {
    assert(!segment->readers);
    if (!segment->file)
        return;
    self->fs.close(&segment->file);
    self->open_files--;
}

/* Takes the segment off the list, and releases `lock`, which is held. Returns its file's size. */
static uint64_t unlist(value_log_t *self, segment_t *segment, char path[LIMIT_PATH_BYTES]) {
    uint64_t size = segment->size;
    log_segment_path(self, segment->number, path);
    file_close(self, segment);
    size_t after = (size_t) (self->segments + --self->count - segment);
    memmove(segment, segment + 1, after * sizeof *segment);
    pthread_mutex_unlock(&self->lock);
    return size;
}

static void file_remove(value_log_t *self, const char *path, uint64_t size) {
    (void) self->fs.remove(self->fs.self, path); /* or else it is found again at the next start */
    self->bytes -= size;
}

/* Releases `lock`, which is held. */
static void listed_remove(value_log_t *self, segment_t *segment) {
    char path[LIMIT_PATH_BYTES];
    file_remove(self, path, unlist(self, segment, path));
}

void log_segment_remove(value_log_t *self, uint32_t number) {
    listed_remove(self, segment_lock(self, number));
}

/* ---- spares ---- */

/* The file is opened under its old name, so its writes go through the page cache like those of a
 * new file, and not past it (direct.h). Readers use that cache at the same time. */
bool log_spare_take(value_log_t *self, uint32_t number, fs_file_t **out) {
    char from[LIMIT_PATH_BYTES], to[LIMIT_PATH_BYTES];
    size_t at = 0;
    pthread_mutex_lock(&self->lock);
    while (at < self->count && !self->segments[at].spare)
        at++;
    if (at == self->count) {
        pthread_mutex_unlock(&self->lock);
        return false;
    }
    assert(self->segments[at].retired);
    uint64_t size = unlist(self, &self->segments[at], from);

    log_segment_path(self, number, to);
    bool opened = self->fs.open(self->fs.self, from, false, out) == 0;
    if (opened && self->fs.rename(self->fs.self, from, to) == 0) {
        segment_lock(self, number)->size = size;
        pthread_mutex_unlock(&self->lock);
        return true;
    }
    if (opened)
        self->fs.close(out);
    file_remove(self, from, size);
    return false;
}

uint64_t log_segment_file_size(value_log_t *self, uint32_t number) {
    uint64_t size = segment_lock(self, number)->size;
    pthread_mutex_unlock(&self->lock);
    return size;
}

void log_segment_cut(value_log_t *self, uint32_t number, fs_file_t *file, uint64_t end) {
    if (self->fs.truncate(file, end))
        return;
    segment_t *segment = segment_lock(self, number);
    assert(end >= segment->bytes); /* invariant 1 */
    if (segment->size > end)
        size_set(self, segment, end);
    pthread_mutex_unlock(&self->lock);
}

/* ---- opening and closing ---- */

static int name_visit(void *hint, const char *name) {
    char expected[NAME_BYTES];
    uint32_t number = (uint32_t) strtoul(name, NULL, 10);
    (void) snprintf(expected, sizeof expected, NAME_FORMAT, number);
    return strcmp(name, expected) == 0 ? log_segment_add(hint, number) : 0;
}

static int segments_load(value_log_t *self) {
    int rc = self->fs.list(self->fs.self, self->directory, name_visit, self);
    if (rc || !self->count)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    qsort(self->segments, self->count, sizeof *self->segments, segment_compare);
    self->last_number = self->segments[self->count - 1].number;
    for (size_t i = 0; i < self->count; i++) {
        segment_t *segment = &self->segments[i];
        segment->fresh = false;
        rc = file_size(self, segment->number, &segment->bytes);
        if (rc == DRAX_ENOMEM || rc == DRAX_EMFILE || rc == DRAX_EACCES)
            return rc; /* other errors are left to its readers */
        size_set(self, segment, segment->bytes);
    }
    return 0;
}

int value_log_open(value_log_t **out, const value_log_options_t *options) {
    *out = NULL;
    if (strlen(options->parent) + sizeof "/" VALUE_LOG_DIRECTORY + NAME_BYTES > LIMIT_PATH_BYTES)
        return DRAX_EINVAL;
    value_log_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    self->options = *options;
    self->fs = *options->fs;
    (void) snprintf(self->parent, sizeof self->parent, "%s", options->parent);
    (void) snprintf(self->directory, sizeof self->directory, "%s/" VALUE_LOG_DIRECTORY,
                    options->parent);
    pthread_mutex_init(&self->lock, NULL);

    int rc = segments_load(self);
    if (rc)
        value_log_close(&self);
    *out = self;
    return rc;
}

static void tail_close(value_log_t *self, tail_t *tail) {
    if (tail->file)
        self->fs.close(&tail->file);
}

void value_log_close(value_log_t **self_p) {
    value_log_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    tail_close(self, &self->tail);
    tail_close(self, &self->other);
    for (size_t i = 0; i < self->count; i++)
        file_close(self, &self->segments[i]);
    buffer_free(&self->tail.pending);
    buffer_free(&self->other.pending);
    pthread_mutex_destroy(&self->lock);
    free(self->segments);
    free(self->added);
    free(self);
}

uint64_t value_log_bytes(const value_log_t *self) {
    return self->bytes;
}

uint64_t value_log_needed_bytes(value_log_t *self) {
    uint64_t bytes = 0;
    pthread_mutex_lock(&self->lock);
    for (size_t i = 0; i < self->count; i++) {
        const segment_t *segment = &self->segments[i];
        if (!segment->retired || segment->spare)
            bytes += segment->size - segment->pinned;
    }
    pthread_mutex_unlock(&self->lock);
    return bytes;
}

uint32_t value_log_newest(const value_log_t *self) {
    return self->last_number;
}

/* ---- reading ---- */

/* Closes the next file that is not in use, in a round robin. `lock` is held. */
static void file_evict(value_log_t *self) {
    for (size_t tries = 0; tries < self->count; tries++) {
        segment_t *segment = &self->segments[self->evicted++ % self->count];
        if (segment->file && !segment->readers) {
            file_close(self, segment);
            return;
        }
    }
}

/* Returns the segment's open file, which the caller then uses. If it has none and `*opened` is not
 * NULL, it takes that over. NULL: it has none, or is not listed.
 *
 * A new segment may have the number of one that is missing. It counts as not listed until its first
 * commit, because a rollback would remove it under the reader. */
static fs_file_t *file_borrow(value_log_t *self, uint32_t number, fs_file_t **opened) {
    pthread_mutex_lock(&self->lock);
    segment_t *segment = segment_find(self, number);
    if (segment && segment->fresh)
        segment = NULL;
    if (segment && !segment->file && *opened) {
        if (self->open_files >= self->options.open_files)
            file_evict(self);
        segment->file = *opened;
        *opened = NULL;
        self->open_files++;
    }
    fs_file_t *file = segment ? segment->file : NULL;
    if (file)
        segment->readers++;
    pthread_mutex_unlock(&self->lock);
    return file;
}

int log_segment_read(value_log_t *self, const reference_t *reference, uint8_t *out, size_t size) {
    uint32_t number = reference->segment;
    fs_file_t *opened = NULL;
    fs_file_t *file = file_borrow(self, number, &opened);
    int rc = file ? 0 : segment_open(self, number, &opened);
    if (opened)
        file = file_borrow(self, number, &opened);
    if (opened)
        self->fs.close(&opened);
    if (!file)
        return rc && rc != DRAX_ENOTFOUND ? rc
                                          : segment_damaged(self, number, "the file is missing");

    size_t got = 0;
    rc = self->fs.pread(file, out, size, reference->offset, &got);
    segment_lock(self, number)->readers--;
    pthread_mutex_unlock(&self->lock);
    return rc || got == size ? rc : segment_damaged(self, number, "the file ends within a value");
}

int value_log_read(value_log_t *self, const reference_t *reference, size_t bytes, buffer_t *out) {
    bool whole = bytes > REFERENCE_START_BYTES || reference->size <= REFERENCE_START_BYTES;
    size_t size = whole ? reference->size : REFERENCE_START_BYTES;
    uint8_t *room = buffer_extend(out, size);
    if (!room)
        return DRAX_ENOMEM;
    int rc = log_segment_read(self, reference, room, size);
    if (rc == 0 && !reference_matches(reference, (slice_t){room, size}))
        rc = segment_damaged(self, reference->segment, "the checksum of a value is wrong");
    if (rc)
        out->size -= size;
    return rc;
}

int value_log_check(value_log_t *self) {
    value_segment_t *segments;
    size_t count;
    int rc = value_log_list(self, &segments, &count);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        uint64_t bytes = 0;
        rc = file_size(self, segments[i].number, &bytes);
        if (rc == DRAX_ENOTFOUND || (rc == 0 && bytes < segments[i].bytes))
            rc = segment_damaged(self, segments[i].number, "the file is missing, or too short");
    }
    free(segments);
    return rc;
}

/* ---- cleaning ---- */

int value_log_list(value_log_t *self, value_segment_t **out, size_t *count) {
    pthread_mutex_lock(&self->lock);
    *count = 0;
    *out = malloc((self->count + 1) * sizeof **out);
    for (size_t i = 0; *out && i < self->count; i++)
        if (!self->segments[i].retired)
            (*out)[(*count)++] =
                (value_segment_t){self->segments[i].number, self->segments[i].bytes};
    pthread_mutex_unlock(&self->lock);
    return *out ? 0 : DRAX_ENOMEM;
}

void value_log_condemn(value_log_t *self, uint32_t number, bool condemned) {
    assert(!self->added_count && !self->loading); /* so all of it is synced */
    if (self->tail.number == number)
        tail_close(self, &self->tail);
    if (self->other.number == number)
        tail_close(self, &self->other);
    segment_lock(self, number)->condemned = condemned;
    pthread_mutex_unlock(&self->lock);
}

bool value_log_condemned(value_log_t *self, uint32_t number) {
    pthread_mutex_lock(&self->lock);
    const segment_t *segment = segment_find(self, number);
    bool condemned = segment && segment->condemned;
    pthread_mutex_unlock(&self->lock);
    return condemned;
}

void value_log_pin(value_log_t *self, uint32_t number, uint64_t dead_bytes) {
    segment_lock(self, number)->pinned = dead_bytes;
    pthread_mutex_unlock(&self->lock);
}

bool value_log_pinned(value_log_t *self, uint32_t number) {
    bool pinned = segment_lock(self, number)->pinned > 0;
    pthread_mutex_unlock(&self->lock);
    return pinned;
}

void value_log_retire(value_log_t *self, uint32_t number, uint64_t mark) {
    segment_t *segment = segment_lock(self, number);
    assert(segment->condemned && mark);
    segment->retired = mark;
    segment->pinned = 0;
    pthread_mutex_unlock(&self->lock);
}

uint32_t value_log_reap(value_log_t *self, unsigned spares,
                        uint32_t (*reach)(void *hint, uint64_t mark), void *hint) {
    for (;;) {
        segment_t *due = NULL;
        uint32_t kept = 0;
        unsigned unseen = 0;
        pthread_mutex_lock(&self->lock);
        for (size_t i = 0; i < self->count && !due; i++) {
            segment_t *segment = &self->segments[i];
            if (!segment->retired)
                continue;
            uint32_t reached = segment->spare ? 0 : reach(hint, segment->retired);
            segment->spare = reached < segment->number;
            if (segment->spare && ++unseen > spares)
                due = segment;
            else if (!segment->spare && reached > kept)
                kept = reached;
        }
        if (!due) {
            pthread_mutex_unlock(&self->lock);
            return kept;
        }
        listed_remove(self, due);
    }
}
