/* test_kv_continuous.c: LevelDB's files are continuous after any stop or kill, and not if logs from
 * different times are mixed. The test fails if LevelDB changes the format of its logs. */
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/support/kv_helper.h"
#include "tests/support/test.h"

#define PATH_BYTES 1024U

typedef struct store {
    temp_dir_t dir;
    kv_t *kv;
} store_t;

static void batch_write(const store_t *self) {
    static const uint8_t value[50000]; /* longer than a block of the log */
    kv_batch_t *batch = kv_batch_new(self->kv);
    for (uint8_t key = 0; key < 3; key++)
        kv_batch_put(batch, (slice_t){&key, 1}, (slice_t){value, sizeof value});
    assert_int_equal(kv_commit(self->kv, &batch, false), 0);
}

/* LevelDB starts a new log and a new manifest whenever it is opened. */
static void store_reopen(store_t *self) {
    const kv_leveldb_sizes_t sizes = {.no_upkeep = true};
    kv_close(&self->kv);
    assert_int_equal(kv_leveldb_open_sized(&self->kv, self->dir.path, true, fs_posix(), &sizes), 0);
}

static void files_copy(const temp_dir_t *from, const char *names, const temp_dir_t *to) {
    static uint8_t bytes[1U << 20];
    char pattern[PATH_BYTES];
    glob_t found;
    (void) snprintf(pattern, sizeof pattern, "%s/%s", from->path, names);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *name = strrchr(found.gl_pathv[i], '/') + 1;
        size_t size;
        assert_int_equal(fs_load(fs_posix(), found.gl_pathv[i], bytes, sizeof bytes, &size), 0);
        assert_int_equal(fs_replace(fs_posix(), to->path, name, bytes, size), 0);
    }
    globfree(&found);
}

/* Copies a store after `before` batches, adds `lost` batches and opens it again, and then adds
 * the later files `names` to the copy. Returns whether the copy is continuous. */
static bool mix_continuous(unsigned before, unsigned lost, const char *names) {
    store_t store = {0};
    temp_dir_t copy;
    temp_dir_make(&store.dir);
    temp_dir_make(&copy);
    store_reopen(&store);
    for (unsigned i = 0; i < before; i++)
        batch_write(&store);
    files_copy(&store.dir, "[0-9CM]*", &copy);
    assert_true(kv_leveldb_continuous(fs_posix(), copy.path));
    for (unsigned i = 0; i < lost; i++)
        batch_write(&store);
    store_reopen(&store);
    batch_write(&store);
    files_copy(&store.dir, names, &copy);
    kv_close(&store.kv);
    assert_true(kv_leveldb_continuous(fs_posix(), store.dir.path));
    bool continuous = kv_leveldb_continuous(fs_posix(), copy.path);
    temp_dir_remove(&store.dir);
    temp_dir_remove(&copy);
    return continuous;
}

/* As after a kill while LevelDB turns the first log into a table. */
static void a_log_that_continues_the_one_before_is_no_sign(void **state) {
    (void) state;
    assert_true(mix_continuous(2, 0, "*.log"));
}

static void a_gap_between_two_logs_is_found(void **state) {
    (void) state;
    assert_false(mix_continuous(2, 1, "*.log"));
    assert_false(mix_continuous(0, 1, "*.log"));
}

static void a_second_manifest_is_found(void **state) {
    (void) state;
    assert_false(mix_continuous(2, 0, "MANIFEST-*"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_log_that_continues_the_one_before_is_no_sign),
        cmocka_unit_test(a_gap_between_two_logs_is_found),
        cmocka_unit_test(a_second_manifest_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
