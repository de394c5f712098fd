/* test_tombstones.c: a run of deleted keys is crossed only once, in the overlay and in LevelDB, and
 * jumping over it never hides a key. */
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/error.h"
#include "store/kv/leveldb_internal.h"
#include "store/overlay/merge.h"
#include "tests/support/message_random.h"
#include "tests/unit/store/state_helper.h"

#define KEY_BYTES 16
#define RUN 50000u
#define MODEL_KEYS 3000u

static slice_t slice(const char *text) {
    return (slice_t){(const uint8_t *) text, strlen(text)};
}

static slice_t key_of(size_t number, char text[KEY_BYTES]) {
    (void) snprintf(text, KEY_BYTES, "k%07u", (unsigned) number);
    return slice(text);
}

static void key_assert(slice_t key, size_t number) {
    char text[KEY_BYTES];
    assert_int_equal(kv_key_compare(key, key_of(number, text)), 0);
}

/* Puts or deletes the keys from `first` to before `end`. */
static void keys_write(kv_t *kv, size_t first, size_t end, bool live) {
    char text[KEY_BYTES];
    kv_batch_t *batch = kv_batch_new(kv);
    for (size_t i = first; i < end; i++) {
        if (live)
            kv_batch_put(batch, key_of(i, text), slice("value"));
        else
            kv_batch_delete(batch, key_of(i, text));
    }
    assert_int_equal(kv_commit(kv, &batch, false), 0);
}

/* ---- the overlay ---- */

static void overlay_mark(overlay_t *overlay, size_t number, bool live) {
    char text[KEY_BYTES];
    slice_t key = key_of(number, text);
    if (live)
        assert_non_null(overlay_put(overlay, overlay_find(overlay, key), key, 0));
    else
        assert_int_equal(overlay_delete(overlay, overlay_find(overlay, key), key), 0);
}

/* Each tombstone hides a pair in kv, so the moves of kv count the steps of the walk. */
static void the_head_of_a_busy_queue_takes_few_steps(void **unused) {
    (void) unused;
    const size_t jobs = 4000;
    long moves_left = LONG_MAX;
    kv_t *kv;
    merge_t walk;
    assert_int_equal(kv_memory_open(&kv), 0);
    keys_write(kv, 0, jobs + 1, true);
    kv = kv_faulty_new(kv, &moves_left, DRAX_EIO);
    overlay_t *overlay = overlay_new();
    for (size_t done = 1; done <= jobs; done++) {
        char text[KEY_BYTES];
        overlay_mark(overlay, done - 1, false);
        merge_open(&walk, overlay, NULL, kv, NULL);
        assert_int_equal(merge_seek(&walk, slice("k")), 0);
        key_assert(walk.key, done);
        assert_int_equal(merge_seek_before(&walk, key_of(done, text)), 0);
        assert_false(walk.valid);
        merge_close(&walk);
    }
    assert_in_range(LONG_MAX - moves_left, jobs, 40 * jobs);
    overlay_destroy(&overlay);
    kv_close(&kv);
}

static void a_walk_ends_at_its_bound(void **unused) {
    (void) unused;
    char text[KEY_BYTES];
    long moves_left = -1;
    kv_t *kv;
    merge_t walk;
    assert_int_equal(kv_memory_open(&kv), 0);
    keys_write(kv, 0, 300, true);
    kv = kv_faulty_new(kv, &moves_left, DRAX_EIO);
    overlay_t *overlay = overlay_new();
    for (size_t i = 1; i < 299; i++)
        overlay_mark(overlay, i, i == 109);
    merge_open(&walk, overlay, NULL, kv, NULL);
    merge_bound_prefix(&walk, slice("k000010"));
    moves_left = 30;
    assert_int_equal(merge_seek(&walk, slice("k000010")), 0);
    key_assert(walk.key, 109);
    assert_int_equal(merge_next(&walk), 0);
    assert_false(walk.valid);
    assert_int_equal(merge_seek_before(&walk, key_of(109, text)), 0);
    assert_false(walk.valid);
    merge_bound(&walk, slice(""), key_of(109, text));
    assert_int_equal(merge_seek(&walk, slice("k0000108")), 0);
    assert_false(walk.valid);
    merge_close(&walk);
    overlay_destroy(&overlay);
    kv_close(&kv);
}

static void walk_assert(merge_t *walk, const bool *live, size_t from, bool up) {
    char text[KEY_BYTES];
    size_t seen = 0;
    assert_int_equal((up ? merge_seek : merge_seek_before)(walk, key_of(from, text)), 0);
    for (size_t i = up ? from : from - 1; i < MODEL_KEYS && seen < 3; i = up ? i + 1 : i - 1) {
        if (!live[i])
            continue;
        assert_true(walk->valid);
        key_assert(walk->key, i);
        assert_int_equal(merge_next(walk), 0);
        seen++;
    }
    assert_true(seen == 3 || !walk->valid);
}

/* Uses more runs than there is room for gaps, and changes that are rolled back. */
static void jumps_match_a_model(void **unused) {
    (void) unused;
    static bool live[MODEL_KEYS], before[MODEL_KEYS];
    uint64_t seed = 1;
    kv_t *kv;
    merge_t walk;
    assert_int_equal(kv_memory_open(&kv), 0);
    keys_write(kv, 0, MODEL_KEYS, true);
    memset(live, true, sizeof live);
    overlay_t *overlay = overlay_new();
    for (unsigned step = 0; step < 4000; step++) {
        size_t first = random_next(&seed) % MODEL_KEYS;
        bool put = random_next(&seed) % 3;
        memcpy(before, live, sizeof live);
        overlay_begin(overlay);
        for (size_t i = first; i < MODEL_KEYS && i < first + (put ? 1 : 60); i++) {
            overlay_mark(overlay, i, put);
            live[i] = put;
        }
        merge_open(&walk, overlay, NULL, kv, NULL);
        walk_assert(&walk, live, first, step % 2);
        walk_assert(&walk, live, random_next(&seed) % MODEL_KEYS, random_next(&seed) % 2);
        merge_close(&walk);
        if (step % 5) {
            overlay_commit(overlay);
        } else {
            overlay_rollback(overlay);
            memcpy(live, before, sizeof live);
        }
    }
    overlay_destroy(&overlay);
    kv_close(&kv);
}

/* ---- LevelDB ---- */

/* Iterators do not cache blocks, so this counts the tables that they go over. */
static uint64_t bytes_read(void) {
    char line[64] = "";
    FILE *file = fopen("/proc/self/io", "re");
    if (!file)
        skip();
    require(file);
    assert_non_null(fgets(line, sizeof line, file));
    (void) fclose(file);
    return strtoull(line + strlen("rchar:"), NULL, 10);
}

static kv_t *store_open(const temp_dir_t *dir, uint64_t slow_ns) {
    kv_t *kv;
    kv_leveldb_sizes_t sizes = {.slow_ns = slow_ns, .no_upkeep = true};
    assert_int_equal(kv_leveldb_open_sized(&kv, dir->path, true, fs_posix(), &sizes), 0);
    return kv;
}

/* Every kind of move next to the run between keys 0 and RUN. */
static void moves_make(kv_t *kv, size_t missing) {
    char text[KEY_BYTES];
    buffer_t value = {0};
    assert_int_equal(kv_peek(kv, key_of(missing, text), SIZE_MAX, &value, NULL), DRAX_ENOTFOUND);
    kv_iterator_t *at = kv_iterator_new(kv);
    kv_iterator_seek(at, key_of(0, text));
    kv_iterator_next(at);
    key_assert(kv_iterator_key(at), RUN);
    kv_iterator_prev(at);
    key_assert(kv_iterator_key(at), 0);
    kv_iterator_seek_before(at, key_of(missing, text));
    key_assert(kv_iterator_key(at), 0);
    kv_iterator_destroy(&at);
}

/* A new store whose tables have a run between keys 0 and RUN. */
static kv_t *run_make(temp_dir_t *dir) {
    temp_dir_make(dir);
    kv_t *kv = store_open(dir, 1);
    keys_write(kv, 0, RUN + 1, true);
    keys_write(kv, 1, RUN, false);
    kv_close(&kv); /* opening it again moves the log into a table */
    return store_open(dir, 1);
}

/* A new state checks that its store is empty. */
static void an_empty_store_is_not_one_gap(void **unused) {
    (void) unused;
    temp_dir_t dir;
    temp_dir_make(&dir);
    kv_t *kv = store_open(&dir, 1);
    kv_iterator_t *at = kv_iterator_new(kv);
    kv_iterator_seek(at, slice_of_text(""));
    kv_iterator_destroy(&at);
    size_t gaps = ((kv_leveldb_t *) kv)->cursors.gaps.count;
    kv_close(&kv);
    temp_dir_remove(&dir);
    assert_int_equal(gaps, 0);
}

static void a_run_in_the_tables_is_read_once(void **unused) {
    (void) unused;
    temp_dir_t dir;
    kv_t *kv = run_make(&dir);
    moves_make(kv, RUN / 2);
    keys_write(kv, RUN + 1, RUN + 2, true);
    uint64_t before = bytes_read();
    for (size_t i = 10; i > 0; i--)
        moves_make(kv, i);
    assert_in_range(bytes_read() - before, 0, kv_bytes(kv) / 2);
    kv_close(&kv);
    temp_dir_remove(&dir);
}

/* The bytes that `count` seeks read, as a percentage of the store. Each goes `step` keys lower than
 * the one before, from the end of the run on. */
static uint64_t descent_percent(size_t count, size_t step) {
    char text[KEY_BYTES];
    temp_dir_t dir;
    kv_t *kv = run_make(&dir);
    uint64_t before = bytes_read();
    for (size_t i = 1; i <= count; i++) {
        kv_iterator_t *at = kv_iterator_new(kv);
        kv_iterator_seek(at, key_of(RUN - i * step, text));
        key_assert(kv_iterator_key(at), RUN);
        kv_iterator_destroy(&at);
    }
    uint64_t percent = (bytes_read() - before) * 100 / kv_bytes(kv);
    kv_close(&kv);
    temp_dir_remove(&dir);
    return percent;
}

static void seeks_at_the_end_of_a_run_do_not_read_it(void **unused) {
    (void) unused;
    assert_in_range(descent_percent(3, 1), 0, 20);
}

static void descending_seeks_read_a_run_only_a_few_times(void **unused) {
    (void) unused;
    assert_in_range(descent_percent(99, RUN / 100), 0, 400);
}

static void a_seek_back_does_not_cross_a_known_gap_forward(void **unused) {
    (void) unused;
    char text[KEY_BYTES];
    temp_dir_t dir;
    kv_t *kv = run_make(&dir);
    kv_iterator_t *at = kv_iterator_new(kv);
    kv_iterator_seek(at, key_of(1, text));
    uint64_t before = bytes_read();
    kv_iterator_seek_before(at, key_of(2, text));
    key_assert(kv_iterator_key(at), 0);
    assert_in_range(bytes_read() - before, 0, kv_bytes(kv) * 3 / 2);
    kv_iterator_destroy(&at);
    kv_close(&kv);
    temp_dir_remove(&dir);
}

/* It may not share what it learns, because the write could have put a key into the run. */
static void an_iterator_older_than_a_write_reads_a_run_once(void **unused) {
    (void) unused;
    char text[KEY_BYTES];
    temp_dir_t dir;
    kv_t *kv = run_make(&dir);
    kv_iterator_t *at = kv_iterator_new(kv);
    keys_write(kv, RUN / 2, RUN / 2 + 1, true);
    uint64_t before = 0;
    for (size_t i = 0; i < 10; i++) {
        kv_iterator_seek(at, key_of(1, text));
        key_assert(kv_iterator_key(at), RUN);
        before = i ? before : bytes_read();
    }
    uint64_t read = bytes_read() - before;
    kv_iterator_destroy(&at);
    assert_in_range(read, 0, kv_bytes(kv) / 2);
    at = kv_iterator_new(kv);
    kv_iterator_seek(at, key_of(1, text));
    key_assert(kv_iterator_key(at), RUN / 2);
    kv_iterator_destroy(&at);
    kv_close(&kv);
    temp_dir_remove(&dir);
}

static void a_bounded_walk_within_a_run_reads_nothing(void **unused) {
    (void) unused;
    temp_dir_t dir;
    merge_t walk;
    temp_dir_make(&dir);
    kv_t *kv = store_open(&dir, 1);
    keys_write(kv, 0, 2001, true);
    keys_write(kv, 1, 2000, false);
    kv_close(&kv);
    kv = store_open(&dir, 1);
    uint64_t before = 0;
    for (size_t i = 0; i < 100; i++) {
        merge_open(&walk, NULL, NULL, kv, NULL);
        merge_bound_prefix(&walk, slice("k0001"));
        assert_int_equal(merge_seek(&walk, slice("k0001")), 0);
        assert_false(walk.valid);
        merge_close(&walk);
        before = i ? before : bytes_read();
    }
    assert_in_range(bytes_read() - before, 0, 1000);
    kv_close(&kv);
    temp_dir_remove(&dir);
}

/* The run directly follows the records of the history. */
static void a_watch_that_catches_up_does_not_read_a_run(void **unused) {
    (void) unused;
    temp_dir_t dir;
    world_t world;
    entries_t log = {0};
    history_page_t page;
    buffer_t events = {0};
    temp_dir_make(&dir);
    kv_t *kv = store_open(&dir, UINT64_MAX); /* so that no gap is known */
    world_open(&world, kv);
    world.log = &log;
    world_fill(&world, "z/", 1, "\"v\"");
    world_flush(&world);
    keys_write(kv, 0, RUN, false);
    assert_int_equal(kv_leveldb_flush((kv_leveldb_t *) kv), 0);
    world_fill(&world, "z/", 1, "\"w\"");
    world_flush(&world);

    const history_query_t query = {.filter = {FILTER_PREFIX, slice("z/")},
                                   .from = state_revision(world.state),
                                   .bytes = LIMIT_EVENTS_BYTES,
                                   .scan_bytes = LIMIT_EVENTS_BYTES};
    const history_source_t source = {&world, world_entry};
    uint64_t before = bytes_read();
    assert_int_equal(state_history(world.state, &query, &source, &events, &page), 0);
    assert_int_equal(page.count, 1);
    assert_in_range(bytes_read() - before, 0, kv_bytes(kv) / 5);
    buffer_free(&events);
    entries_clear(&log);
    world_close(&world);
    temp_dir_remove(&dir);
}

/* Each of these moves is slow, but none crosses a run. */
static void a_walk_over_long_values_reads_them_once(void **unused) {
    (void) unused;
    static uint8_t value[60000];
    char text[KEY_BYTES];
    uint64_t seed = 1;
    temp_dir_t dir;
    temp_dir_make(&dir);
    kv_t *kv = store_open(&dir, 1);
    kv_batch_t *batch = kv_batch_new(kv);
    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (uint8_t) random_next(&seed);
    for (size_t i = 0; i < 100; i++)
        kv_batch_put(batch, key_of(i, text), (slice_t){value, sizeof value});
    assert_int_equal(kv_commit(kv, &batch, false), 0);
    kv_close(&kv);
    kv = store_open(&dir, 1);
    uint64_t before = bytes_read();
    kv_iterator_t *at = kv_iterator_new(kv);
    for (kv_iterator_seek(at, key_of(0, text)); kv_iterator_valid(at);)
        kv_iterator_next(at);
    kv_iterator_destroy(&at);
    assert_in_range(bytes_read() - before, 100 * sizeof value, 150 * sizeof value);
    kv_close(&kv);
    temp_dir_remove(&dir);
}

static void cheap_gaps_add(gaps_t *gaps, size_t first, size_t end) {
    char low[KEY_BYTES], high[KEY_BYTES];
    for (size_t i = first; i < end; i++)
        gaps_add(gaps, &(gap_t){key_of(2 * i, low), key_of(2 * i + 1, high), .cost = 1});
}

static void a_costly_gap_outlasts_many_cheap_ones_but_not_all(void **unused) {
    (void) unused;
    static gaps_t gaps;
    gaps_add(&gaps, &(gap_t){slice("a"), slice("b"), .cost = 100});
    cheap_gaps_add(&gaps, 0, 1000);
    assert_non_null(gaps_find(&gaps, slice("a"), false));
    cheap_gaps_add(&gaps, 1000, 20000);
    assert_null(gaps_find(&gaps, slice("a"), false));
    gaps_clear(&gaps);
}

typedef struct mover {
    kv_t *kv;
    atomic_bool stopping;
    atomic_uint misses;
} mover_t;

/* There is always exactly one key. */
static void *mover_run(void *hint) {
    mover_t *self = hint;
    while (!self->stopping) {
        kv_iterator_t *at = kv_iterator_new(self->kv);
        kv_iterator_seek(at, slice("k"));
        self->misses += !kv_iterator_valid(at);
        kv_iterator_seek_before(at, slice("l"));
        self->misses += !kv_iterator_valid(at);
        kv_iterator_destroy(&at);
    }
    return NULL;
}

static void gaps_found_during_a_write_hide_nothing(void **unused) {
    (void) unused;
    char text[KEY_BYTES];
    temp_dir_t dir;
    pthread_t threads[2];
    uint64_t seed = 1;
    temp_dir_make(&dir);
    mover_t mover = {.kv = store_open(&dir, 1)};
    keys_write(mover.kv, 0, 1, true);
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, mover_run, &mover), 0);
    for (size_t step = 0, number = 0; step < 300; step++) {
        kv_batch_t *batch = kv_batch_new(mover.kv);
        kv_batch_delete(batch, key_of(number, text));
        number = random_next(&seed) % 100;
        kv_batch_put(batch, key_of(number, text), slice("value"));
        assert_int_equal(kv_commit(mover.kv, &batch, true), 0);
    }
    mover.stopping = true;
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_int_equal(mover.misses, 0);
    kv_close(&mover.kv);
    temp_dir_remove(&dir);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_head_of_a_busy_queue_takes_few_steps),
        cmocka_unit_test(a_walk_ends_at_its_bound),
        cmocka_unit_test(jumps_match_a_model),
        cmocka_unit_test(an_empty_store_is_not_one_gap),
        cmocka_unit_test(a_run_in_the_tables_is_read_once),
        cmocka_unit_test(seeks_at_the_end_of_a_run_do_not_read_it),
        cmocka_unit_test(descending_seeks_read_a_run_only_a_few_times),
        cmocka_unit_test(a_seek_back_does_not_cross_a_known_gap_forward),
        cmocka_unit_test(a_watch_that_catches_up_does_not_read_a_run),
        cmocka_unit_test(a_walk_over_long_values_reads_them_once),
        cmocka_unit_test(a_costly_gap_outlasts_many_cheap_ones_but_not_all),
        cmocka_unit_test(an_iterator_older_than_a_write_reads_a_run_once),
        cmocka_unit_test(a_bounded_walk_within_a_run_reads_nothing),
        cmocka_unit_test(gaps_found_during_a_write_hide_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
