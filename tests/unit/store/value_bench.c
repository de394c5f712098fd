/* value_bench.c: see value_bench.h. */
#include "tests/unit/store/value_bench.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/support/test.h"

static void batches_renew(value_bench_t *self) {
    kv_batch_destroy(&self->batch);
    kv_batch_destroy(&self->model_batch);
    self->batch = kv_batch_new(self->kv);
    self->model_batch = kv_batch_new(self->model);
}

void values_reopen(value_bench_t *self) {
    kv_batch_destroy(&self->batch);
    kv_close(&self->kv);
    assert_int_equal(
        kv_leveldb_open_sized(&self->kv, self->dir.path, true, &self->fs, &self->sizes), 0);
    batches_renew(self);
}

/* Creates the store's directory and those above it on the faulty disk, durably. */
static void directories_make(const value_bench_t *self) {
    const fs_t *fs = &self->fs;
    char path[BENCH_PATH_BYTES] = "";
    for (const char *end = self->dir.path; *end;) {
        char parent[BENCH_PATH_BYTES];
        memcpy(parent, path, sizeof parent);
        end = strchrnul(end + 1, '/');
        (void) snprintf(path, sizeof path, "%.*s", (int) (end - self->dir.path), self->dir.path);
        assert_int_equal(fs->mkdir(fs->self, path), 0);
        assert_int_equal(fs->sync_dir(fs->self, parent), 0);
    }
}

void values_begin(value_bench_t *self, uint64_t seed, bool faulty) {
    *self = (value_bench_t){.seed = seed,
                            .disk = faulty ? fs_faulty_new(seed) : NULL,
                            .sizes = {.buffer = BENCH_SEGMENT_BYTES,
                                      .many_buffer = BENCH_SEGMENT_BYTES,
                                      .cache = 1,
                                      .no_upkeep = true}};
    self->fs = faulty ? *fs_faulty_fs(self->disk) : *fs_posix();
    temp_dir_make(&self->dir);
    if (faulty)
        directories_make(self);
    assert_int_equal(kv_memory_open(&self->model), 0);
    values_reopen(self);
}

void values_end(value_bench_t *self) {
    kv_batch_destroy(&self->batch);
    kv_batch_destroy(&self->model_batch);
    kv_close(&self->kv);
    kv_close(&self->model);
    if (self->disk)
        fs_faulty_destroy(&self->disk);
    temp_dir_remove(&self->dir);
}

slice_t values_key(unsigned number, char text[BENCH_KEY_BYTES]) {
    int size = snprintf(text, BENCH_KEY_BYTES, "%06u", number);
    return (slice_t){(const uint8_t *) text, (size_t) size};
}

const char *values_segment(const value_bench_t *self, unsigned number) {
    static char path[BENCH_PATH_BYTES];
    (void) snprintf(path, sizeof path, "%s/values/%08u.vlog", self->dir.path, number);
    return path;
}

/* ---- writing ---- */

void values_put(value_bench_t *self, unsigned key, size_t size) {
    char text[BENCH_KEY_BYTES];
    uint64_t *words = malloc(size + sizeof *words);
    assert_non_null(words);
    for (size_t i = 0; i <= size / sizeof *words; i++)
        words[i] = fs_faulty_random(&self->seed);
    const slice_t value = {(const uint8_t *) words, size};
    kv_batch_put(self->batch, values_key(key, text), value);
    kv_batch_put(self->model_batch, values_key(key, text), value);
    free(words);
}

void values_copy(value_bench_t *self, unsigned key, unsigned from) {
    char text[BENCH_KEY_BYTES], from_text[BENCH_KEY_BYTES];
    kv_batch_copy(self->batch, values_key(key, text), values_key(from, from_text));
    kv_batch_copy(self->model_batch, values_key(key, text), values_key(from, from_text));
}

void values_delete(value_bench_t *self, unsigned key) {
    char text[BENCH_KEY_BYTES];
    kv_batch_delete(self->batch, values_key(key, text));
    kv_batch_delete(self->model_batch, values_key(key, text));
}

int values_write(value_bench_t *self) {
    int rc = kv_write(self->kv, self->batch, !self->unsynced);
    if (rc == 0)
        assert_int_equal(kv_write(self->model, self->model_batch, false), 0);
    batches_renew(self);
    return rc;
}

void values_fill(value_bench_t *self, unsigned first, unsigned end, unsigned step, size_t size) {
    for (unsigned key = first; key < end; key += step) {
        if (size)
            values_put(self, key, size);
        else
            values_delete(self, key);
    }
    assert_int_equal(values_write(self), 0);
}

/* ---- reading ---- */

int values_get(value_bench_t *self, unsigned key) {
    char text[BENCH_KEY_BYTES];
    buffer_t got = {0}, wanted = {0};
    int rc = kv_get(self->kv, values_key(key, text), &got);
    bool right =
        rc || (kv_get(self->model, values_key(key, text), &wanted) == 0 &&
               !slice_compare((slice_t){got.data, got.size}, (slice_t){wanted.data, wanted.size}));
    buffer_free(&got);
    buffer_free(&wanted);
    assert_true(right);
    return rc;
}

static bool pairs_equal(const kv_iterator_t *a, const kv_iterator_t *b) {
    return kv_iterator_valid(a) && kv_iterator_valid(b) &&
           slice_compare(kv_iterator_key(a), kv_iterator_key(b)) == 0 &&
           slice_compare(kv_iterator_value(a), kv_iterator_value(b)) == 0;
}

uint64_t values_compare(kv_t *kv, kv_t *model) {
    kv_iterator_t *got = kv_iterator_new(kv), *wanted = kv_iterator_new(model);
    uint64_t bytes = 0;
    kv_iterator_seek(got, (slice_t){NULL, 0});
    kv_iterator_seek(wanted, (slice_t){NULL, 0});
    for (; pairs_equal(got, wanted); kv_iterator_next(got), kv_iterator_next(wanted))
        bytes += kv_iterator_size(got);
    int rc = kv_iterator_error(got);
    bool differ = kv_iterator_valid(got) || kv_iterator_valid(wanted);
    kv_iterator_destroy(&got);
    kv_iterator_destroy(&wanted);
    assert_int_equal(rc, 0);
    assert_false(differ);
    return bytes;
}
