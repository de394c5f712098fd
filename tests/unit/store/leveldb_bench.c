/* leveldb_bench.c: see leveldb_bench.h. */
#include "tests/unit/store/leveldb_bench.h"

#include "tests/support/test.h"

leveldb_bench_t tested;

void tested_open(kv_leveldb_sizes_t sizes, int (*space)(void *, const char *, uint64_t *)) {
    fs_t fs = *fs_posix();
    if (space)
        fs.space = space;
    if (!tested.dir.path[0])
        temp_dir_make(&tested.dir);
    kv_close(&tested.kv);
    assert_int_equal(kv_leveldb_open_sized(&tested.kv, tested.dir.path, true, &fs, &sizes), 0);
}

int tested_teardown(void **unused) {
    (void) unused;
    kv_close(&tested.kv);
    temp_dir_remove(&tested.dir);
    tested = (leveldb_bench_t){0};
    return 0;
}
