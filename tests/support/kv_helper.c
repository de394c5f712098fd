#include "tests/support/kv_helper.h"

#include <assert.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>

#include "store/fs/fs.h"
#include "store/kv/backend.h"

void temp_dir_make(temp_dir_t *out) {
    const char *base = getenv("TMPDIR");
    snprintf(out->path, sizeof out->path, "%s/drax-test-XXXXXX", base ? base : "/tmp");
    char *made = mkdtemp(out->path);
    assert(made);
    (void) made;
}

void temp_dir_remove(temp_dir_t *self) {
    int rc = fs_posix()->remove_tree(fs_posix()->self, self->path);
    assert(rc == 0);
    (void) rc;
}

const char *temp_dir_path(const temp_dir_t *self, const char *name) {
    static _Thread_local char path[2 * sizeof self->path];
    snprintf(path, sizeof path, "%s/%s", self->path, name);
    return path;
}

static const char *match_find(const temp_dir_t *self, const char *pattern, bool last) {
    static _Thread_local char path[2 * sizeof self->path];
    glob_t found;
    int rc = glob(temp_dir_path(self, pattern), 0, NULL, &found);
    assert(rc == 0);
    snprintf(path, sizeof path, "%s", found.gl_pathv[last ? found.gl_pathc - 1 : 0]);
    globfree(&found);
    return path;
}

const char *temp_dir_first(const temp_dir_t *self, const char *pattern) {
    return match_find(self, pattern, false);
}

const char *temp_dir_last(const temp_dir_t *self, const char *pattern) {
    return match_find(self, pattern, true);
}

void file_overwrite(const char *path, long offset, const char *bytes) {
    FILE *file = fopen(path, "r+e");
    bool written = file && fseek(file, offset, offset < 0 ? SEEK_END : SEEK_SET) == 0 &&
                   fputs(bytes, file) >= 0 && fclose(file) == 0;
    assert(written);
}

kv_t *kv_in_memory(void) {
    kv_t *kv;
    int rc = kv_memory_open(&kv);
    assert(rc == 0);
    return kv;
}

kv_t *kv_on_disk(const char *directory, bool create) {
    kv_t *kv;
    int rc = kv_leveldb_open(&kv, directory, create);
    assert(rc == 0);
    return kv;
}

int kv_commit(kv_t *kv, kv_batch_t **batch, bool sync) {
    int rc = kv_write(kv, *batch, sync);
    kv_batch_destroy(batch);
    return rc;
}

unsigned kv_pairs_count(kv_t *kv) {
    unsigned count = 0;
    kv_iterator_t *at = kv_iterator_new(kv);
    for (kv_iterator_seek(at, (slice_t){NULL, 0}); kv_iterator_valid(at); kv_iterator_next(at))
        count++;
    assert(kv_iterator_error(at) == 0);
    kv_iterator_destroy(&at);
    return count;
}

typedef struct faulty {
    kv_t kv;
    kv_t *inner;
    long *calls_left;
    int code;
    unsigned releases, iterators;
} faulty_t;

typedef struct faulty_iterator {
    kv_iterator_t kv;
    faulty_t *store;
    kv_iterator_t *inner;
    int error;
} faulty_iterator_t;

static int call_count(faulty_t *self) {
    if (*self->calls_left == 0)
        return self->code;
    if (*self->calls_left > 0)
        --*self->calls_left;
    return 0;
}

static void faulty_close(kv_t *kv) {
    faulty_t *self = (faulty_t *) kv;
    kv_close(&self->inner);
    free(self);
}

static int faulty_get(kv_t *kv, slice_t key, buffer_t *value) {
    faulty_t *self = (faulty_t *) kv;
    int rc = call_count(self);
    return rc ? rc : kv_get(self->inner, key, value);
}

static kv_batch_t *faulty_batch_new(kv_t *kv) {
    return kv_batch_new(((faulty_t *) kv)->inner);
}

static int faulty_write(kv_t *kv, kv_batch_t *batch, bool sync) {
    faulty_t *self = (faulty_t *) kv;
    int rc = call_count(self);
    return rc ? rc : kv_write(self->inner, batch, sync);
}

static void faulty_load_begin(kv_t *kv) {
    kv_load_begin(((faulty_t *) kv)->inner);
}

static int faulty_load_end(kv_t *kv) {
    faulty_t *self = (faulty_t *) kv;
    int rc = call_count(self);
    return rc ? rc : kv_load_end(self->inner);
}

static kv_iterator_t *faulty_iterator_new(kv_t *kv) {
    faulty_t *self = (faulty_t *) kv;
    faulty_iterator_t *iterator = calloc(1, sizeof *iterator);
    assert(iterator);
    iterator->kv.backend = kv->backend;
    iterator->store = self;
    self->iterators++;
    iterator->inner = kv_iterator_new(self->inner);
    return &iterator->kv;
}

static void faulty_iterator_destroy(kv_iterator_t *kv) {
    faulty_iterator_t *self = (faulty_iterator_t *) kv;
    kv_iterator_destroy(&self->inner);
    free(self);
}

static kv_iterator_t *iterator_move(kv_iterator_t *kv) {
    faulty_iterator_t *self = (faulty_iterator_t *) kv;
    self->error = call_count(self->store);
    return self->inner;
}

static void faulty_seek(kv_iterator_t *kv, slice_t key) {
    kv_iterator_seek(iterator_move(kv), key);
}

static void faulty_seek_before(kv_iterator_t *kv, slice_t key) {
    kv_iterator_seek_before(iterator_move(kv), key);
}

static void faulty_next(kv_iterator_t *kv) {
    kv_iterator_next(iterator_move(kv));
}

static void faulty_prev(kv_iterator_t *kv) {
    kv_iterator_prev(iterator_move(kv));
}

static bool faulty_valid(const kv_iterator_t *kv) {
    const faulty_iterator_t *self = (const faulty_iterator_t *) kv;
    return !self->error && kv_iterator_valid(self->inner);
}

static slice_t faulty_key(const kv_iterator_t *kv) {
    return kv_iterator_key(((const faulty_iterator_t *) kv)->inner);
}

static slice_t faulty_value(const kv_iterator_t *kv) {
    return kv_iterator_value(((const faulty_iterator_t *) kv)->inner);
}

static int faulty_error(const kv_iterator_t *kv) {
    const faulty_iterator_t *self = (const faulty_iterator_t *) kv;
    return self->error ? self->error : kv_iterator_error(self->inner);
}

static void faulty_spare_large(kv_iterator_t *kv) {
    kv_iterator_spare_large(((faulty_iterator_t *) kv)->inner);
}

static size_t faulty_size(const kv_iterator_t *kv) {
    return kv_iterator_size(((const faulty_iterator_t *) kv)->inner);
}

static int faulty_extend(kv_iterator_t *kv, size_t bytes) {
    return kv_iterator_extend(((faulty_iterator_t *) kv)->inner, bytes);
}

static uint64_t faulty_bytes(kv_t *kv) {
    return kv_bytes(((faulty_t *) kv)->inner);
}

static void faulty_release(kv_t *kv) {
    faulty_t *self = (faulty_t *) kv;
    self->releases++;
    kv_release(self->inner);
}

/* Batches are those of the inner store, so their calls never come here. */
static const kv_backend_t faulty_backend = {
    .close = faulty_close,
    .get = faulty_get,
    .batch_new = faulty_batch_new,
    .write = faulty_write,
    .load_begin = faulty_load_begin,
    .load_end = faulty_load_end,
    .iterator_new = faulty_iterator_new,
    .iterator_destroy = faulty_iterator_destroy,
    .seek = faulty_seek,
    .seek_before = faulty_seek_before,
    .next = faulty_next,
    .prev = faulty_prev,
    .valid = faulty_valid,
    .key = faulty_key,
    .value = faulty_value,
    .error = faulty_error,
    .release = faulty_release,
    .spare_large = faulty_spare_large,
    .size = faulty_size,
    .extend = faulty_extend,
    .bytes = faulty_bytes,
};

kv_t *kv_faulty_new(kv_t *inner, long *calls_left, int code) {
    faulty_t *self = calloc(1, sizeof *self);
    assert(self);
    *self =
        (faulty_t){.kv = {&faulty_backend}, .inner = inner, .calls_left = calls_left, .code = code};
    return &self->kv;
}

unsigned kv_faulty_iterators(const kv_t *kv) {
    return ((const faulty_t *) kv)->iterators;
}

unsigned kv_faulty_releases(const kv_t *kv) {
    return ((const faulty_t *) kv)->releases;
}

int kv_memory_anew(void *hint, kv_t **out, const char *directory, bool create) {
    (void) hint;
    (void) directory;
    (void) create;
    return kv_memory_open(out);
}
