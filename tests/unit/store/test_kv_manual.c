/* test_kv_manual.c: faults during a manual compaction do not crash LevelDB. */
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/thread.h"
#include "store/kv/leveldb_env.h"
#include "store/kv/leveldb_internal.h"
#include "tests/support/test.h"
#include "tests/unit/store/leveldb_bench.h"

#define KEY_BYTES 16
#define VALUE_BYTES 4000u
#define KEYS 1000u /* 4 MB */
#define BUFFER_BYTES (256u << 10)
#define TINY_KEYS 25000u /* they fill the write buffer, although they have fewer bytes */
#define WAKE_US 50000u   /* lets a thread that LevelDB has woken run first */

typedef enum { FAULT_LOG_SYNC, FAULT_FULL_DISK, FAULT_ABORT } fault_t;

static struct {
    fault_t fault;
    atomic_bool paused, resumed; /* the manual compaction */
    atomic_bool full, written;
    int round_code, write_code;
} bench;

static _Thread_local bool own_thread, syncs_fail;

/* Replaces the C library's function, also for LevelDB. */
__attribute__((visibility("default"))) int fdatasync(int fildes) {
    if (!syncs_fail)
        return (int) syscall(SYS_fdatasync, fildes);
    errno = ENOSPC;
    return -1;
}

/* LevelDB's thread calls this for each piece of a table that a round makes it write. */
static int disk_space(void *self, const char *path, uint64_t *bytes) {
    (void) self;
    (void) path;
    *bytes = bench.full ? 0 : UINT64_MAX;
    if (own_thread || store()->growth != GROWTH_WHILE_ROOM)
        return 0;
    for (bench.paused = true; !bench.resumed;)
        (void) usleep(1000);
    if (bench.written)
        (void) usleep(WAKE_US);
    return 0;
}

static void store_open(void) {
    tested_open((kv_leveldb_sizes_t){.buffer = BUFFER_BYTES, .no_upkeep = true}, disk_space);
}

/* Writes every `step`-th key below `end` in one batch, or deletes it if `size` is 0. */
static int keys_write(char prefix, unsigned end, unsigned step, size_t size) {
    static const uint8_t value[VALUE_BYTES];
    kv_batch_t *batch = kv_batch_new(tested.kv);
    for (unsigned i = 0; i < end; i += step) {
        char text[KEY_BYTES];
        slice_t key = {(const uint8_t *) text,
                       (size_t) snprintf(text, sizeof text, "%c%06u", prefix, i)};
        if (size)
            kv_batch_put_near(batch, key, (slice_t){value, size});
        else
            kv_batch_delete(batch, key);
    }
    return kv_commit(tested.kv, &batch, true);
}

static unsigned values_count(void) {
    unsigned count = 0;
    kv_iterator_t *at = kv_iterator_new(tested.kv);
    for (kv_iterator_seek(at, (slice_t){NULL, 0}); kv_iterator_valid(at); kv_iterator_next(at))
        count += kv_iterator_size(at) == VALUE_BYTES;
    assert_int_equal(kv_iterator_error(at), 0);
    kv_iterator_destroy(&at);
    return count;
}

static void *round_main(void *unused) {
    own_thread = true;
    bench.round_code = kv_leveldb_compact(tested.kv);
    return unused;
}

/* The second batch makes LevelDB turn the first one into a table. */
static void *writer_main(void *unused) {
    own_thread = true;
    syncs_fail = bench.fault == FAULT_LOG_SYNC;
    bench.write_code = syncs_fail ? 0 : keys_write('t', TINY_KEYS, 1, 1);
    if (bench.write_code == 0)
        bench.write_code = keys_write('t', 1, 1, 1);
    bench.written = true;
    return unused;
}

/* Half of the keys are deleted, and then the fault happens in the middle of their compaction. */
static void fault_play(fault_t fault) {
    pthread_t round;
    pthread_t writer;
    bench.fault = fault;
    bench.paused = bench.resumed = bench.written = false;
    store_open();
    assert_int_equal(keys_write('k', KEYS, 1, VALUE_BYTES), 0);
    store_open();
    assert_int_equal(keys_write('k', KEYS, 2, 0), 0);
    assert_true(thread_start(&round, round_main, NULL));
    AWAIT(bench.paused)
    assert_true(thread_start(&writer, writer_main, NULL));
    AWAIT(bench.written || store()->waiting_writers)
    bool waited = !bench.written;
    bench.full = fault == FAULT_FULL_DISK;
    if (fault == FAULT_ABORT)
        leveldb_env_abort(store()->env);
    bench.resumed = true;
    pthread_join(round, NULL);
    pthread_join(writer, NULL);
    bench.full = false;
    assert_int_equal(waited, fault != FAULT_LOG_SYNC); /* only for a full write buffer */
}

static void usable_check(void) {
    assert_int_equal(keys_write('t', 1, 1, 1), 0);
    assert_int_equal(kv_leveldb_compact(tested.kv), 0);
    assert_int_equal(values_count(), KEYS / 2);
}

/* If it did, it would record a background error, and refuse all later writes. */
static void leveldb_does_not_hear_of_a_failed_sync(void **unused) {
    char *error = NULL;
    (void) unused;
    store_open();
    syncs_fail = true;
    int rc = keys_write('t', 1, 1, 1);
    syncs_fail = false;
    assert_int_equal(rc, DRAX_ENOSPC);
    leveldb_put(store()->db, store()->write_options, "k", 1, "v", 1, &error);
    assert_null(error);
}

static void a_failed_sync_of_the_log_fails_only_its_batch(void **unused) {
    (void) unused;
    fault_play(FAULT_LOG_SYNC);
    assert_int_equal(bench.write_code, DRAX_ENOSPC);
    usable_check();
}

static void a_full_disk_stops_the_compaction(void **unused) {
    (void) unused;
    fault_play(FAULT_FULL_DISK);
    assert_int_equal(bench.round_code, DRAX_ENOSPC);
    usable_check();
}

static void closing_the_store_aborts_the_compaction(void **unused) {
    (void) unused;
    fault_play(FAULT_ABORT);
    assert_int_equal(bench.round_code, DRAX_EIO);
    store_open();
    usable_check();
}

int main(void) {
    own_thread = true;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(leveldb_does_not_hear_of_a_failed_sync, tested_teardown),
        cmocka_unit_test_teardown(a_failed_sync_of_the_log_fails_only_its_batch, tested_teardown),
        cmocka_unit_test_teardown(a_full_disk_stops_the_compaction, tested_teardown),
        cmocka_unit_test_teardown(closing_the_store_aborts_the_compaction, tested_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
