/* test_kv_compact.c: deleted pairs give their space back, also on a disk that is nearly full. */
#include <dirent.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/kv/leveldb_internal.h"
#include "store/kv/space/waste_scan.h"
#include "tests/support/test.h"
#include "tests/unit/store/leveldb_bench.h"

#define MIB ((uint64_t) 1 << 20)
#define KEY_BYTES 16
#define VALUE_BYTES 4000u
#define LARGE_BYTES (128u << 10) /* goes to the value log */
#define KEYS 3000u               /* 12 MB */
#define PATIENCE_MS 60000

typedef struct bench {
    _Atomic uint64_t capacity; /* of the disk */
    _Atomic uint64_t least_room;
} bench_t;

static bench_t bench;

static uint64_t directory_bytes(const char *path) {
    uint64_t bytes = 0;
    struct stat found;
    DIR *files = opendir(path);
    int fd = files ? dirfd(files) : -1;
    for (const struct dirent *file; fd >= 0 && (file = readdir(files));)
        if (fstatat(fd, file->d_name, &found, 0) == 0 && S_ISREG(found.st_mode))
            bytes += (uint64_t) found.st_size;
    if (files)
        closedir(files);
    return bytes;
}

static uint64_t disk_bytes(void) {
    return directory_bytes(tested.dir.path) + directory_bytes(temp_dir_path(&tested.dir, "values"));
}

static int disk_space(void *self, const char *path, uint64_t *bytes) {
    (void) self;
    (void) path;
    uint64_t used = disk_bytes();
    *bytes = bench.capacity > used ? bench.capacity - used : 0;
    if (*bytes < bench.least_room)
        bench.least_room = *bytes;
    return 0;
}

/* A store that is open is closed first. */
static void store_open(bool with_thread) {
    tested_open((kv_leveldb_sizes_t){.large = VALUE_BYTES, .no_upkeep = !with_thread}, disk_space);
}

static int bench_setup(void **unused) {
    (void) unused;
    bench.capacity = bench.least_room = UINT64_MAX;
    store_open(false);
    return 0;
}

/* With bytes that LevelDB escapes when it lists its tables. */
static slice_t key_of(unsigned number, char text[KEY_BYTES]) {
    int size = snprintf(text, KEY_BYTES, "k\n'\xfe%07u", number);
    return (slice_t){(const uint8_t *) text, (size_t) size};
}

/* Puts values of `size` bytes under the keys from `first` to before `end`, or deletes the keys if
 * `size` is 0. Skips every `spared`-th key (0: none). */
static void keys_write(unsigned first, unsigned end, size_t size, unsigned spared) {
    static const uint8_t value[LARGE_BYTES];
    char text[KEY_BYTES];
    kv_batch_t *batch = kv_batch_new(tested.kv);
    for (unsigned i = first; i < end; i++) {
        if (size)
            kv_batch_put(batch, key_of(i, text), (slice_t){value, size});
        else if (!spared || i % spared)
            kv_batch_delete(batch, key_of(i, text));
    }
    assert_int_equal(kv_commit(tested.kv, &batch, false), 0);
}

static void shrinking_await(uint64_t bytes) {
    for (int waited_ms = 0; disk_bytes() > bytes; waited_ms += 20) {
        assert_true(waited_ms < PATIENCE_MS);
        usleep(20000);
    }
}

/* Values and tombstones reach the deepest level in one table, which LevelDB would never rewrite. */
static void a_deleted_range_is_given_back(void **unused) {
    (void) unused;
    keys_write(0, KEYS, VALUE_BYTES, 0);
    keys_write(1, KEYS, 0, 0);
    assert_int_equal(kv_leveldb_compact(tested.kv), 0);
    assert_in_range(disk_bytes(), 0, MIB / 4);
    assert_in_range(kv_bytes(tested.kv), VALUE_BYTES, disk_bytes());
    assert_int_equal(kv_pairs_count(tested.kv), 1);
}

static void scattered_deletions_are_given_back(void **unused) {
    (void) unused;
    keys_write(0, KEYS, VALUE_BYTES, 0);
    store_open(false);
    keys_write(0, KEYS, 0, 10);
    assert_int_equal(kv_leveldb_compact(tested.kv), 0);
    assert_in_range(disk_bytes(), 0, 2 * MIB);
    assert_int_equal(kv_pairs_count(tested.kv), KEYS / 10);
}

static void live_tables_are_left_alone(void **unused) {
    (void) unused;
    keys_write(0, KEYS, VALUE_BYTES, 0);
    store_open(false);
    keys_write(0, KEYS / 10, 0, 0);
    uint64_t before = disk_bytes();
    assert_int_equal(kv_leveldb_compact(tested.kv), 0);
    assert_int_equal(disk_bytes(), before);
}

static void a_compaction_does_not_fill_the_disk(void **unused) {
    (void) unused;
    keys_write(0, KEYS, VALUE_BYTES, 0);
    store_open(false);
    keys_write(0, KEYS, 0, 2);
    uint64_t before = disk_bytes();
    bench.capacity = before + 6 * MIB; /* the half that stays does not fit beside the spare room */
    assert_int_equal(kv_leveldb_compact(tested.kv), DRAX_ENOSPC);
    assert_in_range(bench.least_room, 3 * MIB, 5 * MIB);
    assert_in_range(disk_bytes(), 0, before + MIB);
    assert_int_equal(kv_pairs_count(tested.kv), KEYS / 2);
    keys_write(0, KEYS, 0, 10);
    assert_int_equal(kv_leveldb_compact(tested.kv), 0);
    assert_in_range(disk_bytes(), 0, 2 * MIB);
    assert_int_equal(kv_pairs_count(tested.kv), KEYS / 10);
}

/* Each opening turns the log into a table of level 0, and LevelDB merges them at the fourth. */
static void leveldbs_own_compaction_does_not_fill_the_disk(void **unused) {
    (void) unused;
    for (int table = 0; table < 4; table++) {
        store_open(false);
        keys_write(0, KEYS, VALUE_BYTES, 0);
    }
    bench.capacity = disk_bytes() + 7 * MIB;
    store_open(true);
    for (int waited_ms = 0; bench.least_room > 5 * MIB && waited_ms < PATIENCE_MS; waited_ms += 10)
        (void) usleep(10000);
    assert_in_range(bench.least_room, 3 * MIB, 5 * MIB);
    assert_int_equal(kv_pairs_count(tested.kv), KEYS);
}

/* Ten times the disk's size is written. A reader that stays open must not hold the rounds back. */
static void a_small_store_is_rewritten_within_a_small_disk(void **unused) {
    (void) unused;
    store_open(true);
    pthread_mutex_lock(&store()->thread.lock);
    store()->thread.await_ms = PATIENCE_MS; /* the result must not depend on the machine's speed */
    pthread_mutex_unlock(&store()->thread.lock);
    bench.capacity = 2 * MIB;
    kv_iterator_t *reader = kv_iterator_new(tested.kv);
    uint64_t peak = 0;
    for (int batch = 0; batch < 160; batch++) {
        keys_write(0, 1000, 100, 0);
        uint64_t bytes = disk_bytes();
        peak = bytes > peak ? bytes : peak;
    }
    kv_iterator_destroy(&reader);
    assert_in_range(peak, 0, bench.capacity);
    assert_int_equal(kv_pairs_count(tested.kv), 1000);
}

/* The limit on the size of files makes writes fail, as the full disk would. */
static void reads_go_on_while_there_is_no_room_to_reopen(void **unused) {
    (void) unused;
    struct rlimit usual;
    keys_write(0, KEYS / 10, VALUE_BYTES, 0);
    keys_write(KEYS, KEYS + 1, LARGE_BYTES, 0);
    kv_batch_t *batch = kv_batch_new(tested.kv);
    kv_batch_delete(batch, (slice_t){(const uint8_t *) "k", 1});
    bench.capacity = disk_bytes();
    (void) signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &usual), 0);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){4096, usual.rlim_max}), 0);
    int written = kv_write(tested.kv, batch, false), cleaned = kv_leveldb_clean(tested.kv);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &usual), 0);
    kv_batch_destroy(&batch);
    assert_true(written != 0 && cleaned != 0);
    assert_int_equal(kv_pairs_count(tested.kv), KEYS / 10 + 1);

    bench.capacity = disk_bytes() + 2 * MIB;
    keys_write(0, 1, 0, 0);
    assert_int_equal(kv_pairs_count(tested.kv), KEYS / 10);
}

/* As after a restart right after the deletion, or an upgrade. */
static void old_tombstones_are_found_without_a_write(void **unused) {
    (void) unused;
    keys_write(0, KEYS, VALUE_BYTES, 0);
    store_open(false);
    keys_write(0, KEYS, 0, 0);
    store_open(true);
    shrinking_await(MIB / 4);
}

static void space_comes_back_when_the_last_reader_is_done(void **unused) {
    (void) unused;
    kv_t *then;
    store_open(true);
    keys_write(0, KEYS / 3, VALUE_BYTES, 0);
    keys_write(KEYS, KEYS + 10, LARGE_BYTES, 0);
    assert_int_equal(kv_snapshot_open(&then, tested.kv), 0);
    keys_write(0, KEYS + 10, 0, 0);
    assert_int_equal(kv_pairs_count(then), KEYS / 3 + 10);
    kv_close(&then);
    shrinking_await(MIB / 4);
}

/* The tables hold no waste any more, but LevelDB could not remove the old ones. */
static void a_round_is_unfinished_while_obsolete_tables_remain(void **unused) {
    (void) unused;
    bool unfinished;
    keys_write(0, KEYS, VALUE_BYTES, 0);
    store_open(false);
    kv_iterator_t *reader = kv_iterator_new(tested.kv);
    keys_write(0, KEYS, 0, 0);
    assert_int_equal(kv_leveldb_compact(tested.kv), 0);
    assert_int_equal(kv_leveldb_round(store(), true, &unfinished), 0);
    kv_iterator_destroy(&reader);
    assert_in_range(disk_bytes(), (uint64_t) KEYS * VALUE_BYTES, UINT64_MAX);
    assert_true(unfinished);
    assert_int_equal(kv_leveldb_round(store(), true, &unfinished), 0);
    assert_false(unfinished);
    assert_in_range(disk_bytes(), 0, MIB / 4);
}

/* LevelDB stores little of each of these keys, because they differ only at the end. */
static void the_live_bytes_of_similar_keys_are_estimated_well(void **unused) {
    (void) unused;
    static const int widths[] = {8, 40, 60, 300, 3000};
    char text[3001];
    for (size_t i = 0; i < sizeof widths / sizeof *widths; i++) {
        kv_batch_t *batch = kv_batch_new(tested.kv);
        for (unsigned number = 0; number < 5000; number++) {
            int size = snprintf(text, sizeof text, "%0*u", widths[i], number);
            kv_batch_put(batch, (slice_t){(const uint8_t *) text, (size_t) size}, (slice_t){0});
        }
        assert_int_equal(kv_commit(tested.kv, &batch, false), 0);
        assert_int_equal(kv_leveldb_flush(store()), 0);

        leveldb_t *db = store()->db;
        waste_scan_t scan = {0};
        uint64_t bytes = 0, live = 0;
        assert_int_equal(waste_scan_list(&scan, db), 0);
        assert_int_equal(waste_scan_measure(&scan, db), 0);
        for (size_t cell = 0; cell < scan.count; cell++) {
            bytes += scan.cells[cell].bytes;
            live += scan.cells[cell].live;
        }
        waste_scan_free(&scan);
        /* Too little would cause needless compactions, and too much would hide waste. */
        assert_in_range(live, bytes * 9 / 10, widths[i] <= 60 ? bytes * 11 / 10 : UINT64_MAX);
        tested_teardown(NULL);
        assert_int_equal(bench_setup(NULL), 0);
    }
}

static void pairs_written_after_a_waste_scan_are_not_waste(void **unused) {
    (void) unused;
    waste_scan_t scan = {0};
    keys_write(0, KEYS / 3, VALUE_BYTES, 0);
    store_open(false);
    assert_int_equal(waste_scan_list(&scan, store()->db), 0);
    assert_int_equal(waste_scan_measure(&scan, store()->db), 0);
    keys_write(KEYS / 3, KEYS, VALUE_BYTES, 0);
    assert_int_equal(kv_leveldb_flush(store()), 0);
    assert_int_equal(scan.count, 1);
    assert_int_equal(waste_scan_waste(&scan, store()->db, 0), 0);
    waste_scan_free(&scan);
}

int main(void) {
#define BENCH_TEST(name) cmocka_unit_test_setup_teardown(name, bench_setup, tested_teardown)
    const struct CMUnitTest tests[] = {
        BENCH_TEST(a_deleted_range_is_given_back),
        BENCH_TEST(scattered_deletions_are_given_back),
        BENCH_TEST(live_tables_are_left_alone),
        BENCH_TEST(a_compaction_does_not_fill_the_disk),
        BENCH_TEST(leveldbs_own_compaction_does_not_fill_the_disk),
        BENCH_TEST(a_small_store_is_rewritten_within_a_small_disk),
        BENCH_TEST(reads_go_on_while_there_is_no_room_to_reopen),
        BENCH_TEST(old_tombstones_are_found_without_a_write),
        BENCH_TEST(space_comes_back_when_the_last_reader_is_done),
        BENCH_TEST(a_round_is_unfinished_while_obsolete_tables_remain),
        BENCH_TEST(the_live_bytes_of_similar_keys_are_estimated_well),
        BENCH_TEST(pairs_written_after_a_waste_scan_are_not_waste),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
