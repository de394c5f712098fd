/* test_kv_backlog.c: neither writes nor rounds of compaction let LevelDB's backlog grow. */
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/thread.h"
#include "store/kv/leveldb_internal.h"
#include "store/kv/leveldb_property.h"
#include "tests/support/test.h"
#include "tests/unit/store/leveldb_bench.h"

#define KIB ((size_t) 1 << 10)
#define KEY_BYTES 16
#define VALUE_BYTES 4000u
#define KEYS 3000u /* 12 MB */
#define BATCHES_MOST 200u

static struct {
    atomic_bool blocking, blocked, round_over, written;
    atomic_uint level_0_mib;
    _Atomic uint64_t room; /* free bytes on the disk */
    int round_code;
} bench;

static int room_tell(void *self, const char *path, uint64_t *bytes) {
    (void) self;
    (void) path;
    *bytes = bench.room;
    return 0;
}

/* A store that is open is closed first. */
static void store_open(size_t buffer_bytes) {
    tested_open((kv_leveldb_sizes_t){.buffer = buffer_bytes, .no_upkeep = true}, room_tell);
}

/* Writes every `step`-th key in one batch, or deletes it if `size` is 0. */
static void keys_write(kv_t *kv, unsigned step, size_t size) {
    static const uint8_t value[VALUE_BYTES];
    kv_batch_t *batch = kv_batch_new(kv);
    for (unsigned i = 0; i < KEYS; i += step) {
        char text[KEY_BYTES];
        slice_t key = {(const uint8_t *) text, (size_t) snprintf(text, sizeof text, "%07u", i)};
        if (size)
            kv_batch_put_near(batch, key, (slice_t){value, size});
        else
            kv_batch_delete(batch, key);
    }
    assert_int_equal(kv_commit(kv, &batch, false), 0);
}

static int bench_setup(void **unused) {
    (void) unused;
    bench.room = UINT64_MAX;
    store_open(0);
    return 0;
}

static int bench_teardown(void **unused) {
    bench.blocking = bench.blocked = false;
    tested_teardown(unused);
    return 0;
}

/* ---- a backlog that lasts until `blocking` is cleared ---- */

/* Replaces libc's, so that LevelDB's thread cannot finish a table. */
__attribute__((visibility("default"))) int fdatasync(int fildes) {
    char link[32], path[PATH_MAX] = "";
    (void) snprintf(link, sizeof link, "/proc/self/fd/%d", fildes);
    bool table = readlink(link, path, sizeof path - 1) > 0 && strstr(path, ".ldb");
    if (table && gettid() != getpid())
        for (bench.blocked = bench.blocking; bench.blocking;)
            (void) usleep(1000);
    return (int) syscall(SYS_fdatasync, fildes);
}

static unsigned long level_0_tables(void) {
    char *text = leveldb_property_value(store()->db, "leveldb.num-files-at-level0");
    unsigned long tables = strtoul(text, NULL, 10);
    leveldb_free(text);
    return tables;
}

/* With a small write buffer, opening the store turns each batch of the log into a table. */
static void backlog_make(unsigned tables) {
    for (unsigned i = 0; i < tables; i++)
        keys_write(tested.kv, 10, VALUE_BYTES);
    bench.blocking = true;
    store_open(1024 * KIB);
    AWAIT(bench.blocked)
    assert_int_equal(level_0_tables(), tables);
}

static void a_backlog_delays_a_large_batch(void **unused) {
    (void) unused;
    backlog_make(10);
    uint64_t began_ms = clock_now_ms();
    keys_write(tested.kv, 10, VALUE_BYTES);
    assert_in_range(clock_now_ms() - began_ms, 144, UINT64_MAX); /* over 1 MiB, times 6 * 6 * 4 */
}

static void a_round_waits_for_the_backlog(void **unused) {
    (void) unused;
    bool unfinished;
    backlog_make(4);
    store()->thread.stopping = true; /* which ends the wait */
    assert_int_equal(kv_leveldb_backlog_wait(store()), DRAX_EAGAIN);
    assert_int_equal(kv_leveldb_round(store(), false, &unfinished), DRAX_EAGAIN);
    store()->thread.stopping = false;
    bench.blocking = false;
    assert_int_equal(kv_leveldb_backlog_wait(store()), 0);
    assert_int_equal(level_0_tables(), 0);
}

/* After an error in one of its compactions, LevelDB fails all writes and keeps its backlog. */
static void a_failed_write_ends_the_wait_for_the_backlog(void **unused) {
    (void) unused;
    backlog_make(4);
    store()->write_failed = true;
    uint64_t timeout_ms = clock_now_ms() + ROUND_WAIT_MS;
    assert_int_equal(kv_leveldb_backlog_wait(store()), DRAX_EAGAIN);
    assert_true(clock_now_ms() < timeout_ms);
}

/* ---- recent writes before a round ---- */

/* Notes the size of level 0 whenever the compaction of a range asks for the free space. */
static int level_0_note(void *self, const char *path, uint64_t *bytes) {
    (void) self;
    (void) path;
    if (store()->growth == GROWTH_WHILE_ROOM)
        bench.level_0_mib = MAX_OF(bench.level_0_mib, property_level(store()->db, 0).mib);
    *bytes = UINT64_MAX;
    return 0;
}

/* Leaves 12 MB in level 0, of which half is waste. */
static void waste_make(void) {
    keys_write(tested.kv, 1, VALUE_BYTES);
    keys_write(tested.kv, 2, 0);
    store_open(0);
    assert_in_range(property_level(store()->db, 0).mib, 11, 12);
}

static void leveldb_merges_recent_writes_before_a_range_is_compacted(void **unused) {
    (void) unused;
    waste_make();
    store()->fs.space = level_0_note;
    assert_int_equal(kv_leveldb_compact(tested.kv), 0);
    assert_in_range(kv_bytes(tested.kv), 0, KEYS * VALUE_BYTES * 6 / 10);
    assert_int_equal(bench.level_0_mib, 0);
}

/* A further file that counts as a log makes it seem that writes always refill the buffer. */
static void endless_writes_feign(off_t bytes) {
    char path[sizeof tested.dir.path + 16];
    (void) snprintf(path, sizeof path, "%s/feigned.log", tested.dir.path);
    FILE *file = fopen(path, "we");
    require(file);
    assert_int_equal(ftruncate(fileno(file), bytes), 0);
    assert_int_equal(fclose(file), 0);
}

static void endless_writes_defer_a_round_for_two_minutes(void **unused) {
    (void) unused;
    endless_writes_feign((off_t) KEYS * VALUE_BYTES);
    waste_make();
    assert_int_equal(kv_leveldb_compact(tested.kv), DRAX_EAGAIN);
    assert_int_not_equal(store()->deferred_ms, 0);

    waste_make();
    store()->deferred_ms = clock_now_ms() - 60000;
    assert_int_equal(kv_leveldb_compact(tested.kv), DRAX_EAGAIN);

    keys_write(tested.kv, 1, 0);
    assert_int_equal(kv_leveldb_flush(store()), 0);
    store()->deferred_ms -= 60000;
    assert_int_equal(kv_leveldb_compact(tested.kv), 0);
    assert_int_equal(store()->deferred_ms, 0);
    assert_in_range(kv_bytes(tested.kv) - (uint64_t) KEYS * VALUE_BYTES, 0, 256 * KIB);
}

static bool round_ended(compaction_thread_t *thread, unsigned *retries) {
    pthread_mutex_lock(&thread->lock);
    bool ended = thread->rest_ms != 0;
    *retries = thread->retries;
    pthread_mutex_unlock(&thread->lock);
    return ended;
}

static void a_deferred_round_uses_up_no_retry(void **unused) {
    (void) unused;
    unsigned retries;
    endless_writes_feign((off_t) 10 * KEYS * VALUE_BYTES); /* beside this, the round frees little */
    waste_make();
    assert_int_equal(compaction_thread_start(store()), 0);
    AWAIT(round_ended(&store()->thread, &retries))
    assert_int_not_equal(store()->deferred_ms, 0);
    assert_int_equal(retries, 1);
}

static void endless_writes_defer_no_round_if_space_is_short(void **unused) {
    (void) unused;
    endless_writes_feign((off_t) KEYS * VALUE_BYTES);
    waste_make();
    kv_tighten(tested.kv, true);
    assert_int_equal(kv_leveldb_compact(tested.kv), 0);
    assert_int_equal(level_0_tables(), 0);
}

static void endless_writes_defer_no_round_on_a_nearly_full_disk(void **unused) {
    (void) unused;
    endless_writes_feign((off_t) KEYS * VALUE_BYTES);
    waste_make();
    bench.room = 100 * KIB * KIB;
    assert_int_equal(kv_leveldb_compact(tested.kv), 0);
    assert_int_equal(level_0_tables(), 0);
}

/* ---- writes during a flush of the write buffer ---- */

static void *flush_main(void *unused) {
    bench.round_code = kv_leveldb_flush(store());
    return unused;
}

static void *writer_main(void *unused) {
    keys_write(tested.kv, KEYS, VALUE_BYTES);
    bench.written = true;
    return unused;
}

static bool flush_runs(void) {
    pthread_mutex_lock(&store()->write_lock);
    bool runs = store()->manual != MANUAL_NONE;
    pthread_mutex_unlock(&store()->write_lock);
    return runs;
}

/* Whether a write succeeds while a full buffer is flushed, on a disk with `room` free bytes. */
static bool write_passes_a_flush(uint64_t room) {
    pthread_t flush, writer;
    bench.room = room;
    bench.written = false;
    store_open(256 * KIB);
    keys_write(tested.kv, 10, VALUE_BYTES);
    bench.blocking = true;
    assert_true(thread_start(&flush, flush_main, NULL));
    AWAIT(flush_runs() && bench.blocked)
    assert_true(thread_start(&writer, writer_main, NULL));
    AWAIT(bench.written || store()->waiting_writers)
    bool written = bench.written;
    bench.blocking = false;
    pthread_join(flush, NULL);
    pthread_join(writer, NULL);
    assert_int_equal(bench.round_code, 0);
    return written;
}

static void a_flush_holds_back_no_write(void **unused) {
    (void) unused;
    assert_true(write_passes_a_flush(UINT64_MAX));
}

static void a_flush_on_a_nearly_full_disk_holds_back_writes(void **unused) {
    (void) unused;
    assert_false(write_passes_a_flush(16 * KIB * KIB));
}

/* ---- writes during a round ---- */

static void *round_main(void *unused) {
    (void) unused;
    bench.round_code = kv_leveldb_compact(tested.kv);
    bench.round_over = true;
    return NULL;
}

/* Each batch becomes a table of level 0, which the manual compaction would have to merge too. */
static void a_round_ends_although_writes_continue(void **unused) {
    (void) unused;
    pthread_t round;
    unsigned batches = 0;
    keys_write(tested.kv, 1, VALUE_BYTES);
    store_open(256 * KIB);
    keys_write(tested.kv, 2, 0);
    assert_true(thread_start(&round, round_main, NULL));
    while (!bench.round_over && batches < BATCHES_MOST) {
        bool compacting = store()->growth == GROWTH_WHILE_ROOM;
        if (compacting)
            keys_write(tested.kv, 40, VALUE_BYTES);
        else
            (void) usleep(100);
        batches += compacting;
    }
    pthread_join(round, NULL);
    assert_int_equal(bench.round_code, 0);
    assert_in_range(batches, 0, 4);
}

int main(void) {
#define BENCH_TEST(name) cmocka_unit_test_setup_teardown(name, bench_setup, bench_teardown)
    const struct CMUnitTest tests[] = {
        BENCH_TEST(a_backlog_delays_a_large_batch),
        BENCH_TEST(a_failed_write_ends_the_wait_for_the_backlog),
        BENCH_TEST(a_round_waits_for_the_backlog),
        BENCH_TEST(leveldb_merges_recent_writes_before_a_range_is_compacted),
        BENCH_TEST(endless_writes_defer_a_round_for_two_minutes),
        BENCH_TEST(a_deferred_round_uses_up_no_retry),
        BENCH_TEST(endless_writes_defer_no_round_if_space_is_short),
        BENCH_TEST(endless_writes_defer_no_round_on_a_nearly_full_disk),
        BENCH_TEST(a_flush_holds_back_no_write),
        BENCH_TEST(a_flush_on_a_nearly_full_disk_holds_back_writes),
        BENCH_TEST(a_round_ends_although_writes_continue),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
