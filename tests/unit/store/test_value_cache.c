/* test_value_cache.c: the cache never returns an overwritten value, and stays within its size. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/kv/value_cache.h"
#include "tests/support/kv_helper.h"
#include "tests/support/test.h"

#define CACHE_BYTES (1u << 20)

static slice_t slice(const char *text) {
    return (slice_t){(const uint8_t *) text, strlen(text)};
}

/* A NULL `wanted` means that the key must not be cached. */
static void kept_assert(value_cache_t *cache, const char *key, const char *wanted) {
    buffer_t value = {0};
    assert_int_equal(value_cache_get(cache, slice(key), &value), wanted != NULL);
    if (wanted)
        assert_int_equal(slice_compare((slice_t){value.data, value.size}, slice(wanted)), 0);
    buffer_free(&value);
}

static void writes_reach_what_is_kept_and_add_nothing(void **state) {
    value_cache_t *cache = *state;
    const slice_t changed = slice("new");
    assert_false(value_cache_written(cache));
    value_cache_offer(cache, value_cache_ticket(cache), slice("a"), slice("old"));
    value_cache_offer(cache, value_cache_ticket(cache), slice("b"), slice("old"));
    assert_true(value_cache_written(cache));
    value_cache_change(cache, slice("a"), &changed);
    value_cache_change(cache, slice("b"), NULL);
    value_cache_change(cache, slice("c"), &changed);
    kept_assert(cache, "a", "new");
    kept_assert(cache, "b", NULL);
    kept_assert(cache, "c", NULL);
    value_cache_clear(cache);
    kept_assert(cache, "a", NULL);
}

static void a_reader_that_a_write_overtook_leaves_nothing(void **state) {
    value_cache_t *cache = *state;
    uint64_t ticket = value_cache_ticket(cache);
    (void) value_cache_written(cache);
    value_cache_offer(cache, ticket, slice("a"), slice("old"));
    kept_assert(cache, "a", NULL);
}

/* Each value has a cache entry, which is larger than the value itself. */
static void many_small_values_are_evicted(void **state) {
    value_cache_t *cache = *state;
    const uint64_t ticket = value_cache_ticket(cache);
    value_cache_offer(cache, ticket, slice("cold"), slice("1"));
    value_cache_offer(cache, ticket, slice("hot"), slice("2"));
    for (uint32_t key = 0; key < CACHE_BYTES / 64; key++) {
        value_cache_offer(cache, ticket, (slice_t){(const uint8_t *) &key, sizeof key}, slice(""));
        kept_assert(cache, "hot", "2");
    }
    kept_assert(cache, "cold", NULL);
}

static bool syncs_fail;

/* Replaces the C library's function, also for LevelDB. */
__attribute__((visibility("default"))) int fdatasync(int fildes) {
    if (!syncs_fail)
        return fsync(fildes);
    errno = EIO;
    return -1;
}

static int put(kv_t *kv, const char *key, const char *value) {
    kv_batch_t *batch = kv_batch_new(kv);
    kv_batch_put(batch, slice(key), slice(value));
    return kv_commit(kv, &batch, true);
}

/* LevelDB finds the failed write in its log when the next write reopens the database. */
static void a_failed_write_that_took_effect_is_seen(void **unused) {
    temp_dir_t dir;
    kv_t *kv;
    buffer_t value = {0};
    (void) unused;
    temp_dir_make(&dir);
    assert_int_equal(kv_leveldb_open(&kv, dir.path, true), 0);
    assert_int_equal(put(kv, "a", "old"), 0);
    assert_int_equal(kv_get(kv, slice("a"), &value), 0);
    syncs_fail = true;
    assert_int_equal(put(kv, "a", "new"), DRAX_EIO);
    syncs_fail = false;
    assert_int_equal(put(kv, "b", ""), 0);
    assert_int_equal(kv_get(kv, slice("a"), &value), 0);
    assert_int_equal(slice_compare((slice_t){value.data, value.size}, slice("new")), 0);
    buffer_free(&value);
    kv_close(&kv);
    temp_dir_remove(&dir);
}

static int cache_make(void **state) {
    *state = value_cache_new(CACHE_BYTES);
    return *state ? 0 : -1;
}

static int cache_end(void **state) {
    value_cache_t *cache = *state;
    value_cache_destroy(&cache);
    return 0;
}

#define WITH_CACHE(test) cmocka_unit_test_setup_teardown(test, cache_make, cache_end)

int main(void) {
    const struct CMUnitTest tests[] = {
        WITH_CACHE(writes_reach_what_is_kept_and_add_nothing),
        WITH_CACHE(a_reader_that_a_write_overtook_leaves_nothing),
        WITH_CACHE(many_small_values_are_evicted),
        cmocka_unit_test(a_failed_write_that_took_effect_is_seen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
