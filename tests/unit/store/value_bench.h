/* value_bench.h: a store with a value log, and a store in memory that gets the same batches. */
#ifndef DRAX_TESTS_VALUE_BENCH_H
#define DRAX_TESTS_VALUE_BENCH_H

#include "store/kv/leveldb_internal.h"
#include "tests/support/fs_faulty.h"
#include "tests/support/kv_helper.h"

#define BENCH_SEGMENT_BYTES ((size_t) 64 << 10)
#define BENCH_KEY_BYTES 16
#define BENCH_PATH_BYTES 512

typedef struct value_bench {
    temp_dir_t dir;
    fs_faulty_t *disk; /* of the value log, but not of LevelDB; NULL: the real one */
    fs_t fs;
    kv_leveldb_sizes_t sizes;
    kv_t *kv, *model;
    kv_batch_t *batch, *model_batch; /* what the next values_write writes */
    uint64_t seed;
    bool unsynced; /* how batches are written */
} value_bench_t;

/* Opens both stores, empty and without upkeep. */
void values_begin(value_bench_t *self, uint64_t seed, bool faulty);
void values_end(value_bench_t *self);
/* Closes the store if it is open, and opens it with the present `fs` and `sizes`. */
void values_reopen(value_bench_t *self);

static inline kv_leveldb_t *values_store(const value_bench_t *self) {
    return (kv_leveldb_t *) self->kv;
}

slice_t values_key(unsigned number, char text[BENCH_KEY_BYTES]);
/* The result is valid until the next call. */
const char *values_segment(const value_bench_t *self, unsigned number);

/* These add to the batch. The value is random. */
void values_put(value_bench_t *self, unsigned key, size_t size);
void values_copy(value_bench_t *self, unsigned key, unsigned from);
void values_delete(value_bench_t *self, unsigned key);
/* The model gets the batch only if the result is 0. */
int values_write(value_bench_t *self);
/* Writes every `step`-th key from `first` to before `end` in one batch, which must succeed. If
 * `size` is 0, it deletes them. */
void values_fill(value_bench_t *self, unsigned first, unsigned end, unsigned step, size_t size);

/* The result of a get. If it is 0, the value must be the model's. */
int values_get(value_bench_t *self, unsigned key);
/* Asserts that both stores have the same pairs. Returns the size of the values. */
uint64_t values_compare(kv_t *kv, kv_t *model);

#endif
