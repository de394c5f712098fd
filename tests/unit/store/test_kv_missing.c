/* test_kv_missing.c: a file that is gone is damage, and a lack of file descriptors is not. */
#include <stdatomic.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/kv/leveldb_internal.h"
#include "tests/support/test.h"
#include "tests/unit/store/leveldb_bench.h"

#define KEYS 1000u
#define KEY_BYTES 16
#define VALUE_BYTES 1000u
#define LARGE_BYTES 2000u
#define NO_KEY ((slice_t){NULL, 0})

static struct {
    struct rlimit limit;    /* the original one */
    atomic_uint sleeps;     /* while descriptors were exhausted */
    atomic_uint sleeps_end; /* descriptors return after this many sleeps; 0: never */
} bench;

static void descriptors_limit(rlim_t count) {
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){count, bench.limit.rlim_max}), 0);
}

/* Replaces the C library's function, so that a wait for a descriptor takes no time. */
int usleep(useconds_t useconds) {
    (void) useconds;
    if (++bench.sleeps == bench.sleeps_end)
        descriptors_limit(bench.limit.rlim_cur);
    return 0;
}

static void descriptors_exhaust(unsigned sleeps) {
    bench.sleeps = 0;
    bench.sleeps_end = sleeps;
    descriptors_limit(0);
}

/* With a limit below 32 descriptors, no table stays open between reads. */
static int store_open(bool create) {
    const kv_leveldb_sizes_t sizes = {
        .large = LARGE_BYTES - 1, .slow_ns = 1, .no_upkeep = true, .cache = 1};
    kv_close(&tested.kv);
    descriptors_limit(31);
    int rc = kv_leveldb_open_sized(&tested.kv, tested.dir.path, create, fs_posix(), &sizes);
    descriptors_limit(bench.limit.rlim_cur);
    return rc;
}

static slice_t key_of(unsigned number, char text[KEY_BYTES]) {
    return (slice_t){(const uint8_t *) text, (size_t) snprintf(text, KEY_BYTES, "%04u", number)};
}

/* Writes the keys from `first` to before `end`, or deletes them if `size` is 0. */
static int keys_write(unsigned first, unsigned end, size_t size) {
    static const uint8_t value[LARGE_BYTES];
    char text[KEY_BYTES];
    kv_batch_t *batch = kv_batch_new(tested.kv);
    for (unsigned i = first; i < end; i++) {
        if (size)
            kv_batch_put(batch, key_of(i, text), (slice_t){value, size});
        else
            kv_batch_delete(batch, key_of(i, text));
    }
    return kv_commit(tested.kv, &batch, true);
}

/* Checks that a get, a peek and a scan from the key all end with `code`. */
static void reads_check(unsigned number, int code) {
    char text[KEY_BYTES];
    buffer_t value = {0};
    assert_int_equal(kv_get(tested.kv, key_of(number, text), &value), code);
    assert_int_equal(kv_peek(tested.kv, key_of(number, text), SIZE_MAX, &value, NULL), code);
    buffer_free(&value);
    kv_iterator_t *at = kv_iterator_new(tested.kv);
    assert_non_null(at);
    kv_iterator_seek(at, key_of(number, text));
    assert_int_equal(kv_iterator_valid(at), code == 0);
    assert_int_equal(kv_iterator_error(at), code);
    kv_iterator_destroy(&at);
}

/* Removes the newest file that matches. */
static void file_remove(const char *pattern) {
    assert_int_equal(remove(temp_dir_last(&tested.dir, pattern)), 0);
}

/* All keys are in one table. */
static int bench_setup(void **unused) {
    (void) unused;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &bench.limit), 0);
    temp_dir_make(&tested.dir);
    assert_int_equal(store_open(true), 0);
    assert_int_equal(keys_write(0, KEYS, VALUE_BYTES), 0);
    assert_int_equal(store_open(false), 0);
    return 0;
}

static int bench_teardown(void **unused) {
    descriptors_limit(bench.limit.rlim_cur);
    return tested_teardown(unused);
}

/* ---- missing files ---- */

static void a_missing_table_is_not_an_absent_key(void **unused) {
    (void) unused;
    char detail[512];
    file_remove("*.ldb");
    reads_check(KEYS / 2, DRAX_ECORRUPT);
    kv_detail(tested.kv, detail, sizeof detail);
    assert_non_null(strstr(detail, ".ldb"));
    assert_int_equal(store_open(false), DRAX_ECORRUPT);
}

static void loss_count(void *count, const kv_damage_t *damage) {
    (void) damage;
    ++*(unsigned *) count;
}

static void a_rebuild_gets_no_value_that_a_missing_table_replaced(void **unused) {
    (void) unused;
    unsigned losses = 0;
    assert_int_equal(keys_write(0, KEYS, 1), 0);
    assert_int_equal(store_open(false), 0);
    file_remove("*.ldb");
    kv_iterator_t *at = kv_iterator_new(tested.kv);
    kv_iterator_skip_damage(at, loss_count, &losses);
    kv_iterator_seek(at, NO_KEY);
    bool valid = kv_iterator_valid(at);
    kv_iterator_destroy(&at);
    assert_false(valid);
    assert_int_equal(losses, KEYS + 1);
}

static void a_compaction_reports_a_missing_table(void **unused) {
    (void) unused;
    file_remove("*.ldb");
    assert_int_equal(kv_leveldb_compact(tested.kv), DRAX_ECORRUPT);
}

/* After two slow seeks that end at the same key, the cursor steps back, into the missing table. */
static void an_iterator_keeps_its_view_next_to_a_missing_table(void **unused) {
    (void) unused;
    char text[KEY_BYTES];
    assert_int_equal(keys_write(KEYS + 1, KEYS + 2, 1), 0);
    kv_iterator_t *at = kv_iterator_new(tested.kv);
    assert_int_equal(keys_write(KEYS + 1, KEYS + 2, 2), 0);
    kv_iterator_seek(at, (slice_t){(const uint8_t *) "1000x", 5});
    file_remove("*.ldb");
    kv_iterator_seek(at, key_of(KEYS, text));
    bool right = kv_iterator_valid(at) ? kv_iterator_value(at).size == 1
                                       : kv_iterator_error(at) == DRAX_ECORRUPT;
    kv_iterator_destroy(&at);
    assert_true(right);
}

static const char *const needed_files[] = {"CURRENT", "MANIFEST-*", "*.log", "*.ldb"};

static void a_store_does_not_open_without_one_of_its_files(void **unused) {
    for (size_t i = 0; i < sizeof needed_files / sizeof *needed_files; i++) {
        kv_close(&tested.kv);
        file_remove(needed_files[i]);
        assert_int_equal(store_open(false), DRAX_ECORRUPT);
        assert_int_equal(store_open(true), DRAX_ECORRUPT);
        bench_teardown(unused);
        bench_setup(unused);
    }
}

static void reopening_check(void) {
    store()->write_failed = true;
    assert_int_equal(keys_write(0, 1, 1), DRAX_ECORRUPT);
    reads_check(0, DRAX_ECORRUPT);
    assert_int_equal(keys_write(0, 1, 1), DRAX_ECORRUPT);
}

static void a_store_does_not_reopen_without_one_of_its_files(void **unused) {
    for (size_t i = 0; i < sizeof needed_files / sizeof *needed_files; i++) {
        assert_int_equal(keys_write(0, 1, 1), 0);
        file_remove(needed_files[i]);
        reopening_check();
        bench_teardown(unused);
        bench_setup(unused);
    }
    assert_int_equal(fs_posix()->remove_tree(NULL, tested.dir.path), 0);
    reopening_check();
}

/* The manifest names only the older log, because that could not be turned into a table. */
static void a_store_does_not_reopen_without_its_newest_log(void **unused) {
    (void) unused;
    store()->growth = GROWTH_NONE;
    assert_int_equal(keys_write(0, KEYS, VALUE_BYTES), 0);
    leveldb_compact_range(store()->db, "", 0, "", 0);
    store()->growth = GROWTH_FREE;
    file_remove("*.log");
    reopening_check();
}

static void missing_files_of_large_values_are_damage(void **unused) {
    (void) unused;
    assert_int_equal(keys_write(0, 1, LARGE_BYTES), 0);
    assert_int_equal(kv_check(tested.kv), 0);
    file_remove("values/*.vlog");
    assert_int_equal(kv_check(tested.kv), DRAX_ECORRUPT);
    reads_check(0, DRAX_ECORRUPT);
    assert_int_equal(store_open(false), 0);
    reads_check(0, DRAX_ECORRUPT);
    assert_int_equal(fs_posix()->remove_tree(NULL, tested.dir.path), 0);
    assert_int_equal(keys_write(1, 2, LARGE_BYTES), DRAX_ECORRUPT);
}

/* ---- no free descriptor ---- */

static void reads_and_writes_wait_for_a_descriptor(void **unused) {
    (void) unused;
    descriptors_exhaust(3);
    reads_check(KEYS / 2, 0);
    descriptors_exhaust(3);
    assert_int_equal(keys_write(0, 1, LARGE_BYTES), 0);
    descriptors_exhaust(3);
    reads_check(0, 0);
    descriptors_exhaust(3);
    assert_int_equal(kv_leveldb_flush(store()), 0);
    assert_int_equal(bench.sleeps, 3);
}

static void a_lasting_lack_of_descriptors_is_not_damage(void **unused) {
    (void) unused;
    unsigned losses = 0;
    assert_int_equal(keys_write(0, 1, LARGE_BYTES), 0);
    assert_int_equal(store_open(false), 0); /* so the next large value needs a new segment */
    descriptors_exhaust(0);
    reads_check(0, DRAX_EMFILE);
    reads_check(KEYS / 2, DRAX_EMFILE);
    kv_iterator_t *at = kv_iterator_new(tested.kv);
    kv_iterator_skip_damage(at, loss_count, &losses);
    kv_iterator_seek(at, NO_KEY);
    int rc = kv_iterator_error(at);
    kv_iterator_destroy(&at);
    assert_int_equal(rc, DRAX_EMFILE);
    assert_int_equal(losses, 0);
    assert_int_equal(keys_write(1, 2, LARGE_BYTES), DRAX_EMFILE);
    store()->write_failed = true;
    assert_int_equal(keys_write(1, 2, 1), DRAX_EMFILE);
    reads_check(KEYS / 2, DRAX_EMFILE);
    descriptors_limit(bench.limit.rlim_cur);
    assert_int_equal(keys_write(1, 2, LARGE_BYTES), 0);
    reads_check(KEYS / 2, 0);
}

int main(void) {
#define BENCH_TEST(name) cmocka_unit_test_setup_teardown(name, bench_setup, bench_teardown)
    const struct CMUnitTest tests[] = {
        BENCH_TEST(a_missing_table_is_not_an_absent_key),
        BENCH_TEST(a_rebuild_gets_no_value_that_a_missing_table_replaced),
        BENCH_TEST(a_compaction_reports_a_missing_table),
        BENCH_TEST(an_iterator_keeps_its_view_next_to_a_missing_table),
        BENCH_TEST(a_store_does_not_open_without_one_of_its_files),
        BENCH_TEST(a_store_does_not_reopen_without_one_of_its_files),
        BENCH_TEST(a_store_does_not_reopen_without_its_newest_log),
        BENCH_TEST(missing_files_of_large_values_are_damage),
        BENCH_TEST(reads_and_writes_wait_for_a_descriptor),
        BENCH_TEST(a_lasting_lack_of_descriptors_is_not_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
