/* leveldb_bench.h: the LevelDB store of the running case, in a temporary directory. It is global
 * because the callbacks of the disk and the threads of a test use it too. */
#ifndef DRAX_TESTS_LEVELDB_BENCH_H
#define DRAX_TESTS_LEVELDB_BENCH_H

#include "store/kv/leveldb_internal.h"
#include "tests/support/kv_helper.h"

typedef struct leveldb_bench {
    temp_dir_t dir;
    kv_t *kv;
} leveldb_bench_t;

extern leveldb_bench_t tested;

/* Opens the store, and closes it first if it is open. That turns LevelDB's log into a table of
 * level 0. `space` replaces the function of fs_t unless it is NULL. */
void tested_open(kv_leveldb_sizes_t sizes, int (*space)(void *, const char *, uint64_t *));
/* For cmocka: closes the store and removes its directory. */
int tested_teardown(void **unused);

static inline kv_leveldb_t *store(void) {
    return (kv_leveldb_t *) tested.kv;
}

#endif
