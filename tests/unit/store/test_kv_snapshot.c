/* test_kv_snapshot.c: all readers of a snapshot see the same data, and a snapshot never brings
 * deleted keys back. */
#include <stdio.h>

#include "broker/error.h"
#include "store/kv/leveldb_internal.h"
#include "tests/support/test.h"
#include "tests/unit/store/leveldb_bench.h"

#define LONG_KEY_BYTES 4096u /* a tombstone fills a block, so a table can end right after it */
#define KEYS 3000u           /* of that length: with their tombstones they fill several tables */
#define LARGE_BYTES 5000u    /* larger values have files of their own */

static size_t key_bytes;

static int bench_setup(void **unused) {
    (void) unused;
    key_bytes = 8;
    tested_open((kv_leveldb_sizes_t){.large = LARGE_BYTES, .no_upkeep = true}, NULL);
    return 0;
}

/* Valid until the next call. */
static slice_t key_of(unsigned number) {
    static char text[LONG_KEY_BYTES];
    (void) snprintf(text, sizeof text, "%07u", number);
    return (slice_t){(const uint8_t *) text, key_bytes};
}

/* Puts values of `size` bytes under the keys from `first` to before `end`; size 0 deletes them. */
static void keys_write(unsigned first, unsigned end, size_t size) {
    static uint8_t value[2 * LARGE_BYTES];
    kv_batch_t *batch = kv_batch_new(tested.kv);
    for (unsigned i = first; i < end; i++) {
        memset(value, (int) i, size);
        if (size)
            kv_batch_put(batch, key_of(i), (slice_t){value, size});
        else
            kv_batch_delete(batch, key_of(i));
    }
    assert_int_equal(kv_commit(tested.kv, &batch, false), 0);
}

static void pair_assert(const kv_iterator_t *at, unsigned number, size_t size) {
    assert_true(kv_iterator_valid(at));
    assert_int_equal(kv_key_compare(kv_iterator_key(at), key_of(number)), 0);
    assert_int_equal(kv_iterator_value(at).size, size);
    assert_int_equal(kv_iterator_value(at).data[size - 1], number);
}

static void iterators_of_one_snapshot_move_independently(void **unused) {
    (void) unused;
    const size_t size = 2 * (size_t) LARGE_BYTES;
    kv_t *then;
    buffer_t value = {0};
    slice_t whole;
    keys_write(0, 10, size);
    assert_int_equal(kv_snapshot_open(&then, tested.kv), 0);
    keys_write(0, 5, 0);
    keys_write(5, 20, 1);
    kv_iterator_t *up = kv_iterator_new(then), *down = kv_iterator_new(then);
    kv_iterator_spare_large(down);
    kv_iterator_seek(up, key_of(0));
    kv_iterator_seek_before(down, slice_of_text("\xff\xff\xff\xff"));
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(kv_get(then, key_of(10 + i), &value), DRAX_ENOTFOUND);
        pair_assert(up, i, size);
        pair_assert(down, 9 - i, KV_HEAD_BYTES);
        assert_int_equal(kv_iterator_size(down), size);
        assert_int_equal(kv_iterator_whole(down, &whole), 0);
        pair_assert(down, 9 - i, size);
        kv_iterator_next(up);
        kv_iterator_prev(down);
    }
    assert_false(kv_iterator_valid(up) || kv_iterator_valid(down));
    assert_int_equal(kv_iterator_error(up) | kv_iterator_error(down), 0);
    kv_iterator_seek_before(up, key_of(4));
    pair_assert(up, 3, size);
    kv_iterator_destroy(&up);
    kv_iterator_destroy(&down);
    buffer_free(&value);
    kv_close(&then);
}

/* An empty key stands for all keys. */
static void key_compact(slice_t key) {
    const char *chars = (const char *) key.data;
    leveldb_compact_range(store()->db, chars, key.size, chars, key.size);
}

/* Deletes all keys, and compacts them while a reader is open. */
static void keys_delete_and_compact(void) {
    keys_write(0, KEYS, 0);
    key_compact((slice_t){NULL, 0});
}

/* Compacts one table after the other, as writes to different parts of the store do. */
static void keys_assert_deleted(void) {
    for (unsigned i = 0; i < KEYS; i += KEYS / 10) {
        keys_write(i, i + 1, 0);
        key_compact(key_of(i));
    }
    kv_iterator_t *at = kv_iterator_new(tested.kv);
    kv_iterator_seek_before(at, slice_of_text("\xff\xff\xff\xff"));
    bool any = kv_iterator_valid(at);
    kv_iterator_destroy(&at);
    assert_false(any);
}

static void long_keys_write(void) {
    key_bytes = LONG_KEY_BYTES;
    keys_write(0, KEYS, 13); /* with this size, a table ends between a tombstone and its value */
    key_compact((slice_t){NULL, 0});
}

/* Both tests fail if a reader holds a snapshot of LevelDB 1.23 (see leveldb_cursor.h). */
static void deleted_keys_do_not_return_after_a_snapshot(void **unused) {
    (void) unused;
    kv_t *then;
    long_keys_write();
    assert_int_equal(kv_snapshot_open(&then, tested.kv), 0);
    keys_delete_and_compact();
    kv_close(&then);
    keys_assert_deleted();
}

static void deleted_keys_do_not_return_after_an_iterator(void **unused) {
    (void) unused;
    long_keys_write();
    kv_iterator_t *at = kv_iterator_new(tested.kv);
    keys_delete_and_compact();
    kv_iterator_destroy(&at);
    keys_assert_deleted();
}

int main(void) {
#define BENCH_TEST(name) cmocka_unit_test_setup_teardown(name, bench_setup, tested_teardown)
    const struct CMUnitTest tests[] = {
        BENCH_TEST(iterators_of_one_snapshot_move_independently),
        BENCH_TEST(deleted_keys_do_not_return_after_a_snapshot),
        BENCH_TEST(deleted_keys_do_not_return_after_an_iterator),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
