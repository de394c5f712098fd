/* test_kv_clean.c: cleaning frees the dead values of the value log and loses no live one, whatever
 * is written meanwhile, whichever call fails, and whenever the power is cut. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/kv/leveldb_env.h"
#include "tests/support/test.h"
#include "tests/unit/store/value_bench.h"

#define VALUE_BYTES ((size_t) 4096)
#define PER_SEGMENT 16U       /* values */
#define KEPT_BYTES (4U << 20) /* of the disk, which the store leaves for opening LevelDB */

static value_bench_t bench;

/* ---- what happens inside a pass ---- */

static atomic_uint scans;       /* a pass has one to mark, and may have one to sweep */
static void (*scan_hook)(void); /* runs when a scan has begun, before it reads anything */

/* NOLINTBEGIN(bugprone-reserved-identifier): these names are the linker's. */
void __real_leveldb_iter_seek_to_first(leveldb_iterator_t *at);
void __wrap_leveldb_iter_seek_to_first(leveldb_iterator_t *at);
void __wrap_leveldb_iter_seek_to_first(leveldb_iterator_t *at) {
    scans++;
    if (scan_hook)
        scan_hook();
    __real_leveldb_iter_seek_to_first(at);
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* ---- the disk ---- */

static _Thread_local struct stat synced; /* the file that this thread has synced last */
static _Thread_local unsigned syncs;
static atomic_bool tables_fail; /* LevelDB cannot sync a new table */

static bool is_table(int fd) {
    char link[32], path[BENCH_PATH_BYTES] = "";
    (void) snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, ".ldb");
}

/* These replace the C library's functions, also for LevelDB, so that syncs take no time. */
__attribute__((visibility("default"))) int fdatasync(int fildes) {
    if (tables_fail && is_table(fildes)) {
        errno = EIO;
        return -1;
    }
    syncs++;
    return fstat(fildes, &synced);
}

__attribute__((visibility("default"))) int fsync(int fd) {
    (void) fd;
    return 0;
}

/* Closes the store, and opens it on what is left. LevelDB's log loses what was not synced or, if
 * `log_lost`, everything. */
static void power_cut(fs_crash_t how, bool log_lost) {
    char path[BENCH_PATH_BYTES];
    struct stat found;
    (void) snprintf(path, sizeof path, "%s/%06" PRIu64 ".log", bench.dir.path,
                    leveldb_env_newest_log(values_store(&bench)->env));
    kv_close(&bench.kv);
    assert_int_equal(stat(path, &found), 0);
    bool kept = !log_lost && found.st_ino == synced.st_ino;
    assert_int_equal(truncate(path, kept ? synced.st_size : 0), 0);
    fs_faulty_crash(bench.disk, how);
    values_reopen(&bench);
}

static uint64_t log_bytes(void) {
    return value_log_bytes(values_store(&bench)->log);
}

/* The faulty disk has only `bytes` more than the store keeps free. */
static void room_set(uint64_t bytes) {
    uint64_t logs = leveldb_env_log_bytes(values_store(&bench)->env);
    fs_faulty_limit(bench.disk, fs_faulty_used(bench.disk) + KEPT_BYTES + logs + logs / 4 + bytes);
}

static int bench_setup(void **unused) {
    (void) unused;
    values_begin(&bench, 1, true);
    return 0;
}

static int bench_teardown(void **unused) {
    (void) unused;
    scan_hook = NULL;
    values_end(&bench);
    return 0;
}

static void clean(void) {
    assert_int_equal(kv_leveldb_clean(bench.kv), 0);
}

/* Fills segments, and deletes every second value. */
static void half_dead_write(unsigned segments) {
    values_fill(&bench, 0, segments * PER_SEGMENT, 1, VALUE_BYTES);
    values_fill(&bench, 0, segments * PER_SEGMENT, 2, 0);
}

/* ---- random operations ---- */

static unsigned random_below(unsigned end) {
    return (unsigned) (fs_faulty_random(&bench.seed) % end);
}

static void random_write(void) {
    enum { KEYS = 40 };
    static const unsigned sizes[] = {2, 2 * STATE_LARGE_BYTES, 2 * KV_START_BYTES, 30000};
    for (unsigned count = random_below(8); count > 0; count--) {
        unsigned key = random_below(KEYS), what = random_below(8);
        if (what < 3)
            values_put(&bench, key, random_below(sizes[random_below(4)]));
        else if (what < 6)
            values_copy(&bench, key, random_below(KEYS));
        else
            values_delete(&bench, key);
    }
    assert_int_equal(values_write(&bench), 0);
}

typedef struct snapshots {
    kv_t *kv, *model;
} snapshots_t;

static void snapshots_end(snapshots_t *self) {
    if (self->kv)
        values_compare(self->kv, self->model);
    kv_close(&self->kv);
    kv_close(&self->model);
}

static void random_step(snapshots_t views[2]) {
    snapshots_t *view = &views[random_below(2)];
    unsigned what = random_below(40);
    if (what < 26) {
        random_write();
    } else if (what < 32) {
        kv_tighten(bench.kv, what == 26);
        values_store(&bench)->adding = what > 28;
        clean();
        values_compare(bench.kv, bench.model);
    } else if (what < 35) {
        snapshots_end(view);
        assert_int_equal(kv_snapshot_open(&view->kv, bench.kv), 0);
        assert_int_equal(kv_snapshot_open(&view->model, bench.model), 0);
    } else if (what < 39) {
        snapshots_end(view);
    } else {
        snapshots_end(&views[0]);
        snapshots_end(&views[1]);
        power_cut(FS_CRASH_RANDOM, false);
    }
}

static void random_operations_agree_with_the_model(void **unused) {
    (void) unused;
    snapshots_t views[2] = {0};
    scan_hook = random_write;
    for (int step = 0; step < 1500; step++)
        random_step(views);
    snapshots_end(&views[0]);
    snapshots_end(&views[1]);
    scan_hook = NULL;
    assert_int_equal(fs_faulty_used(bench.disk), log_bytes());
    values_reopen(&bench);
    clean();
    assert_in_range(log_bytes(), 0, 2 * values_compare(bench.kv, bench.model));
    assert_int_equal(fs_faulty_used(bench.disk), log_bytes());
}

/* ---- batches during a pass ---- */

static void batch_interfere(void) {
    if (scans != 2)
        return;
    values_copy(&bench, 100, 1);
    values_put(&bench, 1, VALUE_BYTES);
    values_put(&bench, 3, 10);
    values_delete(&bench, 5);
    assert_int_equal(values_write(&bench), 0);
}

static void a_batch_during_the_sweep_is_neither_missed_nor_undone(void **unused) {
    (void) unused;
    half_dead_write(1);
    scans = 0;
    scan_hook = batch_interfere;
    clean();
    assert_int_equal(fs_faulty_size(bench.disk, values_segment(&bench, 1)), -1);
    assert_int_equal(values_get(&bench, 100), 0);
    values_compare(bench.kv, bench.model);
}

static void value_add(void) {
    values_fill(&bench, scans, scans + 1, 1, VALUE_BYTES);
}

static void a_value_that_is_appended_during_the_mark_is_live(void **unused) {
    (void) unused;
    values_fill(&bench, 100, 108, 1, VALUE_BYTES);
    values_fill(&bench, 100, 108, 1, 0);
    scans = 0;
    scan_hook = value_add;
    clean();
    assert_int_equal(fs_faulty_size(bench.disk, values_segment(&bench, 1)), -1);
    values_compare(bench.kv, bench.model);
}

static void much_add(void) {
    if (scans == 1)
        values_fill(&bench, 10000, 10064, 1, BENCH_SEGMENT_BYTES);
    syncs = 0;
}

/* A writer may get a turn after each step, and each step syncs LevelDB's log once. */
static void steps_grow_with_what_others_write(void **unused) {
    (void) unused;
    unsigned counted[2];
    bench.sizes.buffer = 32 * BENCH_SEGMENT_BYTES;
    for (int busy = 0; busy < 2; busy++) {
        values_reopen(&bench);
        half_dead_write(128); /* 4 MiB stay */
        scans = syncs = 0;
        scan_hook = busy ? much_add : NULL;
        clean();
        counted[busy] = syncs;
    }
    assert_int_equal(counted[0] - counted[1], 3);
}

static void a_segment_stays_until_its_last_reader_is_done(void **unused) {
    (void) unused;
    snapshots_t view;
    half_dead_write(2);
    assert_int_equal(kv_snapshot_open(&view.kv, bench.kv), 0);
    assert_int_equal(kv_snapshot_open(&view.model, bench.model), 0);
    clean();
    kv_iterator_t *later = kv_iterator_new(bench.kv);
    uint64_t while_viewed = log_bytes();
    snapshots_end(&view);
    bool remain = kv_leveldb_reap(values_store(&bench));
    kv_iterator_destroy(&later);
    assert_false(remain);
    assert_int_equal(while_viewed, 3 * BENCH_SEGMENT_BYTES);
    assert_int_equal(log_bytes(), BENCH_SEGMENT_BYTES);
}

static void what_only_a_reader_keeps_is_not_needed(void **unused) {
    (void) unused;
    value_log_t *log = values_store(&bench)->log;
    values_fill(&bench, 0, 5 * PER_SEGMENT, 1, VALUE_BYTES);
    kv_iterator_t *reader = kv_iterator_new(bench.kv);
    values_fill(&bench, 4 * PER_SEGMENT, 5 * PER_SEGMENT, 1, 0);
    clean(); /* retires one segment */
    values_fill(&bench, 0, 4 * PER_SEGMENT, 4, 0);
    kv_tighten(bench.kv, true);
    clean(); /* leaves the other four to the reader */
    kv_tighten(bench.kv, false);
    kv_iterator_destroy(&reader);
    assert_int_equal(log_bytes(), 5 * BENCH_SEGMENT_BYTES);
    assert_int_equal(value_log_needed_bytes(log), 3 * BENCH_SEGMENT_BYTES);
    clean();
    assert_int_equal(log_bytes(), 3 * BENCH_SEGMENT_BYTES);
    assert_int_equal(value_log_needed_bytes(log), 3 * BENCH_SEGMENT_BYTES);
}

static void tables_that_only_a_reader_keeps_are_not_needed(void **unused) {
    (void) unused;
    leveldb_t *db = values_store(&bench)->db;
    values_fill(&bench, 0, 100, 1, STATE_LARGE_BYTES);
    leveldb_compact_range(db, NULL, 0, NULL, 0);
    uint64_t bytes = kv_bytes(bench.kv);
    kv_iterator_t *reader = kv_iterator_new(bench.kv);
    values_fill(&bench, 0, 100, 1, STATE_LARGE_BYTES);
    leveldb_compact_range(db, NULL, 0, NULL, 0);
    uint64_t all = kv_bytes(bench.kv), needed = kv_needed_bytes(bench.kv);
    kv_iterator_destroy(&reader);
    assert_in_range(needed, bytes * 9 / 10, bytes * 11 / 10);
    assert_int_equal(all, needed + bytes);
}

/* ---- while values are being added ---- */

static void a_new_segment_overwrites_an_emptied_one(void **unused) {
    (void) unused;
    values_fill(&bench, 0, 6 * PER_SEGMENT, 1, VALUE_BYTES);
    values_fill(&bench, 0, 6 * PER_SEGMENT, 1, 0);
    values_store(&bench)->adding = true;
    clean();
    values_fill(&bench, 0, PER_SEGMENT + 1, 1, VALUE_BYTES);
    assert_int_equal(fs_faulty_used(bench.disk), 4 * BENCH_SEGMENT_BYTES);
    assert_int_equal(log_bytes(), 4 * BENCH_SEGMENT_BYTES);
    values_compare(bench.kv, bench.model);

    kv_tighten(bench.kv, true);
    clean();
    assert_int_equal(fs_faulty_used(bench.disk), 2 * BENCH_SEGMENT_BYTES);
    value_log_trim(values_store(&bench)->log);
    assert_int_equal(log_bytes(), BENCH_SEGMENT_BYTES + VALUE_BYTES);
    power_cut(FS_CRASH_LOSE, false);
    values_compare(bench.kv, bench.model);
}

static void no_value_is_moved_out_of_a_young_segment(void **unused) {
    (void) unused;
    half_dead_write(3);
    values_store(&bench)->adding = true;
    clean();
    assert_int_equal(value_log_newest(values_store(&bench)->log), 3);
    values_store(&bench)->adding = false;
    clean();
    assert_int_equal(fs_faulty_size(bench.disk, values_segment(&bench, 1)), -1);
}

/* ---- a fault at each call ---- */

/* Batches that fill several segments, and two passes, of which the first leaves spares. Any of them
 * may fail. */
static void work(void) {
    for (unsigned round = 0; round < 4; round++) {
        for (unsigned key = 0; key < 12; key += 1 + round % 2) {
            values_copy(&bench, 100 * (round + 1) + key / 6, key);
            values_put(&bench, key, 2 * VALUE_BYTES + key);
        }
        (void) values_write(&bench);
        if (round % 2 == 0)
            continue;
        values_store(&bench)->adding = round == 1;
        (void) kv_leveldb_clean(bench.kv);
    }
}

/* The store has exactly the batches that succeeded, works again, and leaks nothing. */
static void recovery_check(void) {
    values_compare(bench.kv, bench.model);
    values_fill(&bench, 0, 12, 3, VALUE_BYTES);
    clean();
    assert_in_range(fs_faulty_used(bench.disk), 0, 2 * values_compare(bench.kv, bench.model));
}

static void each_call_may_fail(void **unused) {
    static const struct {
        int code;
        uint64_t times;
    } faults[] = {{DRAX_EIO, 1}, {DRAX_ENOSPC, 1000}, {DRAX_EMFILE, 3}};
    work();
    uint64_t calls = fs_faulty_calls(bench.disk);
    assert_in_range(calls, 50, 200);
    for (uint64_t run = 0; run < 3 * calls; run++) {
        bench_teardown(unused);
        values_begin(&bench, run, true);
        fs_faulty_fail(bench.disk, 1 + run / 3, faults[run % 3].times, faults[run % 3].code);
        work();
        fs_faulty_fail(bench.disk, 0, 0, 0);
        values_compare(bench.kv, bench.model);
        power_cut(FS_CRASH_LOSE, false);
        recovery_check();
    }
}

static void the_power_may_be_cut_at_each_call(void **unused) {
    work();
    uint64_t calls = fs_faulty_calls(bench.disk);
    for (uint64_t run = 0; run < 3 * calls; run++) {
        bench_teardown(unused);
        values_begin(&bench, run, true);
        fs_faulty_stop(bench.disk, 1 + run / 3);
        work();
        power_cut((fs_crash_t) (run % 3), false);
        recovery_check();
    }
}

/* A damaged log of LevelDB is cut off, so the tables must not refer to a removed segment. */
static void the_tables_alone_need_no_removed_segment(void **unused) {
    (void) unused;
    for (unsigned step = 1; step <= 2; step++) { /* first all values are dead, then half of them */
        values_fill(&bench, 0, PER_SEGMENT, 1, VALUE_BYTES);
        values_reopen(&bench);
        values_fill(&bench, 0, PER_SEGMENT, step, 1);
        clean();
        assert_int_equal(log_bytes(), (step - 1) * BENCH_SEGMENT_BYTES / 2);
        power_cut(FS_CRASH_KEEP, true);
        values_compare(bench.kv, bench.model);
    }
}

static void a_segment_stays_if_the_flush_fails(void **unused) {
    (void) unused;
    values_fill(&bench, 0, PER_SEGMENT, 1, VALUE_BYTES);
    values_reopen(&bench);
    values_fill(&bench, 0, PER_SEGMENT, 1, 1);
    tables_fail = true;
    (void) kv_leveldb_clean(bench.kv);
    tables_fail = false;
    assert_int_equal(log_bytes(), BENCH_SEGMENT_BYTES);
    values_reopen(&bench);
    clean();
    assert_int_equal(log_bytes(), 0);
    power_cut(FS_CRASH_KEEP, true);
    values_compare(bench.kv, bench.model);
}

/* The disk is too full for a flush, which would make the batch durable too. */
static void a_value_outlives_an_unsynced_deletion(void **unused) {
    (void) unused;
    values_fill(&bench, 0, PER_SEGMENT, 1, VALUE_BYTES);
    bench.unsynced = true;
    values_fill(&bench, 0, PER_SEGMENT, 1, 0);
    fs_faulty_limit(bench.disk, 1);
    clean();
    assert_int_equal(log_bytes(), 0);
    fs_faulty_limit(bench.disk, 0);
    power_cut(FS_CRASH_KEEP, false);
    values_compare(bench.kv, bench.model);
}

static void a_bulk_load_that_ends_well_is_durable(void **unused) {
    unsigned ended_well = 0;
    for (uint64_t nth = 1; nth < 40; nth++) {
        bench_teardown(unused);
        values_begin(&bench, nth, true);
        fs_faulty_fail(bench.disk, nth, 1, DRAX_EIO);
        kv_load_begin(bench.kv);
        for (unsigned key = 0; key < 8; key++) {
            values_put(&bench, key, BENCH_SEGMENT_BYTES / 3);
            (void) values_write(&bench);
        }
        if (kv_load_end(bench.kv))
            continue;
        ended_well++;
        power_cut(FS_CRASH_LOSE, false);
        values_compare(bench.kv, bench.model);
    }
    assert_true(ended_well > 0);
}

/* ---- a full disk ---- */

static void a_batch_that_does_not_fit_leaves_nothing_behind(void **unused) {
    (void) unused;
    values_fill(&bench, 0, 2, 1, VALUE_BYTES);
    fs_faulty_limit(bench.disk, 2 * BENCH_SEGMENT_BYTES);
    for (unsigned key = 0; key < 3 * PER_SEGMENT; key++)
        values_put(&bench, key, VALUE_BYTES);
    assert_int_equal(values_write(&bench), DRAX_ENOSPC);
    assert_int_equal(fs_faulty_used(bench.disk), 2 * VALUE_BYTES);
    assert_int_equal(log_bytes(), 2 * VALUE_BYTES);
    kv_iterator_t *reader = kv_iterator_new(bench.kv); /* LevelDB need not be opened again */
    values_put(&bench, 1, VALUE_BYTES);
    int rc = values_write(&bench);
    kv_iterator_destroy(&reader);
    assert_int_equal(rc, 0);
    values_compare(bench.kv, bench.model);
}

static void room_for_the_rest_of_one_segment_is_enough(void **unused) {
    (void) unused;
    half_dead_write(8);
    room_set(BENCH_SEGMENT_BYTES / 2 - 1);
    clean();
    assert_int_equal(log_bytes(), 8 * BENCH_SEGMENT_BYTES);
    room_set(BENCH_SEGMENT_BYTES / 2);
    for (int pass = 0; pass < 8; pass++)
        clean();
    assert_int_equal(log_bytes(), 4 * BENCH_SEGMENT_BYTES);
    values_compare(bench.kv, bench.model);
}

static void disk_fill(void) {
    if (scans == 2)
        fs_faulty_limit(bench.disk, 1);
}

static void dead_segments_go_although_the_disk_fills_up(void **unused) {
    (void) unused;
    half_dead_write(3);
    values_fill(&bench, 0, PER_SEGMENT, 1, 0);
    scans = 0;
    scan_hook = disk_fill;
    assert_int_equal(kv_leveldb_clean(bench.kv), DRAX_ENOSPC);
    assert_int_equal(fs_faulty_used(bench.disk), 2 * BENCH_SEGMENT_BYTES);
    values_compare(bench.kv, bench.model);
}

static void little_waste_is_freed_only_if_space_is_short(void **unused) {
    (void) unused;
    values_fill(&bench, 0, 4 * PER_SEGMENT, 1, VALUE_BYTES);
    values_fill(&bench, 0, 4 * PER_SEGMENT, 4, 0);
    clean();
    assert_int_equal(log_bytes(), 4 * BENCH_SEGMENT_BYTES);
    kv_tighten(bench.kv, true);
    clean();
    assert_int_equal(log_bytes(), 3 * BENCH_SEGMENT_BYTES);
}

/* As after a restart with less memory, which makes the segments smaller. */
static void a_segment_of_any_size_is_cleaned(void **unused) {
    (void) unused;
    bench.sizes.buffer = 32 * BENCH_SEGMENT_BYTES;
    values_reopen(&bench);
    half_dead_write(32);
    bench.sizes.buffer = BENCH_SEGMENT_BYTES;
    values_reopen(&bench);
    clean();
    assert_int_equal(log_bytes(), 16 * BENCH_SEGMENT_BYTES);
}

int main(void) {
#define BENCH_TEST(name) cmocka_unit_test_setup_teardown(name, bench_setup, bench_teardown)
    const struct CMUnitTest tests[] = {
        BENCH_TEST(a_batch_during_the_sweep_is_neither_missed_nor_undone),
        BENCH_TEST(a_value_that_is_appended_during_the_mark_is_live),
        BENCH_TEST(steps_grow_with_what_others_write),
        BENCH_TEST(a_segment_stays_until_its_last_reader_is_done),
        BENCH_TEST(what_only_a_reader_keeps_is_not_needed),
        BENCH_TEST(tables_that_only_a_reader_keeps_are_not_needed),
        BENCH_TEST(a_new_segment_overwrites_an_emptied_one),
        BENCH_TEST(no_value_is_moved_out_of_a_young_segment),
        BENCH_TEST(the_tables_alone_need_no_removed_segment),
        BENCH_TEST(a_segment_stays_if_the_flush_fails),
        BENCH_TEST(a_value_outlives_an_unsynced_deletion),
        BENCH_TEST(a_bulk_load_that_ends_well_is_durable),
        BENCH_TEST(a_batch_that_does_not_fit_leaves_nothing_behind),
        BENCH_TEST(room_for_the_rest_of_one_segment_is_enough),
        BENCH_TEST(dead_segments_go_although_the_disk_fills_up),
        BENCH_TEST(little_waste_is_freed_only_if_space_is_short),
        BENCH_TEST(a_segment_of_any_size_is_cleaned),
        BENCH_TEST(each_call_may_fail),
        BENCH_TEST(the_power_may_be_cut_at_each_call),
        BENCH_TEST(random_operations_agree_with_the_model),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
