/* test_kv_compaction_thread.c: the thread frees space when that pays, and otherwise rests. */
#include <unistd.h>

#include "broker/thread.h"
#include "tests/support/test.h"
#include "tests/unit/store/value_bench.h"

#define KEYS 512U
#define VALUE_BYTES ((size_t) 4096)
#define LIVE_BYTES (KEYS * VALUE_BYTES)
#define PATIENCE_MS 60000

static value_bench_t bench;
static _Atomic uint64_t room, peak_bytes;

static int disk_space(void *self, const char *path, uint64_t *bytes) {
    (void) self;
    (void) path;
    *bytes = room;
    return 0;
}

static int bench_setup(void **unused) {
    (void) unused;
    room = UINT64_MAX;
    peak_bytes = 0;
    values_begin(&bench, 1, false);
    bench.fs.space = disk_space;
    return 0;
}

static int bench_teardown(void **unused) {
    (void) unused;
    values_end(&bench);
    return 0;
}

static void thread_enable(void) {
    bench.sizes.no_upkeep = false;
    values_reopen(&bench);
}

typedef struct plans {
    bool round_after_deletions, pass_due, pass_lacks_room;
} plans_t;

/* Also ends the thread's pause between two passes, so that the tests need not wait for it. */
static plans_t plans(void) {
    compaction_thread_t *thread = &values_store(&bench)->thread;
    pthread_mutex_lock(&thread->lock);
    plans_t found = {thread->flush, thread->pass_wanted, thread->pass_room > 0};
    thread->pass_rest_ms = 0;
    pthread_cond_signal(&thread->wake);
    pthread_mutex_unlock(&thread->lock);
    return found;
}

static bool log_shrinks_to(uint64_t bytes) {
    (void) plans();
    return value_log_bytes(values_store(&bench)->log) <= bytes;
}

/* ---- steady updates ---- */

typedef struct reader {
    atomic_bool stop;
    int error;
} reader_t;

static void *reader_main(void *hint) {
    reader_t *self = hint;
    char text[BENCH_KEY_BYTES];
    buffer_t value = {0};
    for (unsigned key = 0; !self->stop && !self->error; key = (key + 1) % KEYS) {
        self->error = kv_get(bench.kv, values_key(key, text), &value);
        (void) usleep(100);
    }
    buffer_free(&value);
    return NULL;
}

/* Each replaced value is kept for one more batch, as the history does it. */
static void updates_write(unsigned batch) {
    enum { UPDATES = 32 };
    unsigned kept = KEYS + batch % 2 * UPDATES, dropped = KEYS + (batch + 1) % 2 * UPDATES;
    for (unsigned i = 0; i < UPDATES; i++) {
        unsigned key = (unsigned) (fs_faulty_random(&bench.seed) % KEYS);
        values_copy(&bench, kept + i, key);
        values_put(&bench, key, VALUE_BYTES);
        values_delete(&bench, dropped + i);
    }
    assert_int_equal(values_write(&bench), 0);
}

static void disk_use_levels_off_below_twice_the_live_values(void **unused) {
    (void) unused;
    reader_t reader = {0};
    pthread_t thread;
    values_fill(&bench, 0, KEYS, 1, VALUE_BYTES);
    thread_enable();
    assert_true(thread_start(&thread, reader_main, &reader));
    for (unsigned batch = 0; batch < 80; batch++) { /* five times the live values */
        updates_write(batch);
        AWAIT(log_shrinks_to(2 * LIVE_BYTES))
    }
    reader.stop = true;
    pthread_join(thread, NULL);
    assert_int_equal(reader.error, 0);
    values_compare(bench.kv, bench.model);
}

static kv_t *_Atomic measured; /* unlike bench.kv, it is still set while the store closes */

/* Syncs take no time. They are frequent enough to see the greatest size of the store. */
static int peak_note(fs_file_t *file) {
    (void) file;
    uint64_t bytes = measured ? kv_bytes(measured) : 0;
    if (bytes > peak_bytes) /* only one thread at a time writes the value log */
        peak_bytes = bytes;
    return 0;
}

/* The proportions are those of 200 MB of live data: 12 segments, and a flush fills one. The history
 * keeps each replaced value for `kept` batches. Returns the greatest size without the history, in
 * percent of the live values. */
static uint64_t peak_under_updates(unsigned kept) {
    enum { BYTES = 16384, UPDATES = 32, LIVE = 12 * UPDATES };
    bench.sizes.buffer = bench.sizes.many_buffer = (size_t) UPDATES * BYTES;
    values_fill(&bench, 0, LIVE, 1, BYTES);
    bench.fs.sync = peak_note;
    measured = NULL;
    thread_enable();
    measured = bench.kv;
    compaction_thread_t *thread = &values_store(&bench)->thread;
    pthread_mutex_lock(&thread->lock);
    thread->await_ms = PATIENCE_MS; /* the result must not depend on the machine's speed */
    pthread_mutex_unlock(&thread->lock);

    for (unsigned update = 0; update < (60 + 2 * kept) * UPDATES; update++) {
        unsigned key = (unsigned) (fs_faulty_random(&bench.seed) % LIVE);
        values_copy(&bench, LIVE + update, key);
        values_put(&bench, key, BYTES);
        if (update >= kept * UPDATES)
            values_delete(&bench, LIVE + update - kept * UPDATES);
        if (update % UPDATES == UPDATES - 1)
            assert_int_equal(values_write(&bench), 0);
    }
    values_compare(bench.kv, bench.model);
    uint64_t percent = (peak_bytes - kept * bench.sizes.buffer) * 100 / LIVE / BYTES;
    print_message("the peak is %u%% of the live values\n", (unsigned) percent);
    return percent;
}

static void a_writer_that_never_pauses_stays_below_twice_the_live_values(void **unused) {
    (void) unused;
    assert_in_range(peak_under_updates(2), 100, 200);
}

static void a_long_history_adds_only_its_own_size(void **unused) {
    (void) unused;
    assert_in_range(peak_under_updates(36), 100, 200);
}

static void spares_and_young_segments_go_once_the_writer_stops(void **unused) {
    (void) unused;
    values_fill(&bench, 0, KEYS, 1, VALUE_BYTES);
    thread_enable();
    values_fill(&bench, 0, KEYS, 1, VALUE_BYTES);
    AWAIT(log_shrinks_to(LIVE_BYTES + LIVE_BYTES / 4))
    values_fill(&bench, KEYS, KEYS + 4, 1, VALUE_BYTES); /* into a spare, unless this is slow */
    values_fill(&bench, 0, KEYS - 1, 1, 0);
    AWAIT(log_shrinks_to(5 * VALUE_BYTES))
    values_compare(bench.kv, bench.model);
}

static void much_waste_ends_the_pause_between_passes(void **unused) {
    (void) unused;
    values_fill(&bench, 0, KEYS, 1, VALUE_BYTES);
    thread_enable();
    compaction_thread_t *thread = &values_store(&bench)->thread;
    pthread_mutex_lock(&thread->lock);
    thread->pass_rest_ms = UINT64_MAX;
    pthread_mutex_unlock(&thread->lock);
    values_fill(&bench, 0, KEYS / 2, 1, 0);
    AWAIT(value_log_bytes(values_store(&bench)->log) <= LIVE_BYTES / 2)
}

/* ---- when nothing is gained ---- */

static void a_pass_waits_for_room_without_reading_the_store(void **unused) {
    (void) unused;
    values_fill(&bench, 0, KEYS, 1, VALUE_BYTES);
    values_fill(&bench, 0, KEYS, 2, 0);
    room = 0;
    thread_enable();
    AWAIT(plans().pass_lacks_room)
    assert_false(plans().pass_due);
    room = UINT64_MAX;
    AWAIT(log_shrinks_to(LIVE_BYTES / 2))
    values_compare(bench.kv, bench.model);
}

/* More passes would only fill the disk with copies. */
static void no_pass_copies_values_that_a_long_reader_keeps(void **unused) {
    (void) unused;
    values_fill(&bench, 0, 2 * KEYS, 1, VALUE_BYTES);
    values_fill(&bench, 0, 2 * KEYS, 2, 0);
    thread_enable();
    kv_iterator_t *reader = kv_iterator_new(bench.kv);
    AWAIT(!log_shrinks_to(2 * LIVE_BYTES) && values_store(&bench)->spared)
    uint64_t bytes = value_log_bytes(values_store(&bench)->log);
    bool grew = false;
    for (int look = 0; look < 200; look++, (void) usleep(1000))
        grew |= !log_shrinks_to(bytes);
    kv_iterator_destroy(&reader);
    assert_false(grew);
    AWAIT(log_shrinks_to(LIVE_BYTES))
}

/* A scrub or a backup reads for minutes. */
static void a_long_reader_keeps_only_the_segments_that_it_can_see(void **unused) {
    (void) unused;
    struct {
        kv_t *kv, *model;
    } view;
    values_fill(&bench, 0, KEYS, 1, VALUE_BYTES);
    thread_enable();
    assert_int_equal(kv_snapshot_open(&view.kv, bench.kv), 0);
    assert_int_equal(kv_snapshot_open(&view.model, bench.model), 0);
    for (unsigned round = 0; round < 6; round++)
        values_fill(&bench, 0, KEYS, 1, VALUE_BYTES);
    AWAIT(log_shrinks_to(3 * LIVE_BYTES))
    values_compare(view.kv, view.model);
    kv_close(&view.kv);
    kv_close(&view.model);
}

static void small_deletions_start_no_round(void **unused) {
    (void) unused;
    values_fill(&bench, 0, 10000, 1, 100);
    thread_enable();
    for (unsigned key = 0; key < 500; key += 10)
        values_fill(&bench, key, key + 10, 1, 0);
    assert_false(plans().round_after_deletions);
    values_fill(&bench, 500, 5000, 1, 0);
    assert_true(plans().round_after_deletions);
}

int main(void) {
#define BENCH_TEST(name) cmocka_unit_test_setup_teardown(name, bench_setup, bench_teardown)
    const struct CMUnitTest tests[] = {
        BENCH_TEST(disk_use_levels_off_below_twice_the_live_values),
        BENCH_TEST(a_writer_that_never_pauses_stays_below_twice_the_live_values),
        BENCH_TEST(a_long_history_adds_only_its_own_size),
        BENCH_TEST(spares_and_young_segments_go_once_the_writer_stops),
        BENCH_TEST(much_waste_ends_the_pause_between_passes),
        BENCH_TEST(a_pass_waits_for_room_without_reading_the_store),
        BENCH_TEST(no_pass_copies_values_that_a_long_reader_keeps),
        BENCH_TEST(a_long_reader_keeps_only_the_segments_that_it_can_see),
        BENCH_TEST(small_deletions_start_no_round),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
