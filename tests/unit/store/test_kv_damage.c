/* test_kv_damage.c: what can still be read of a damaged LevelDB database. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/error.h"
#include "tests/support/test.h"
#include "tests/unit/store/leveldb_bench.h"

#define KEYS 1000u
#define KEY_BYTES 16
#define VALUE_BYTES 100u
#define FOOTER_BYTES 48

static slice_t key_of(unsigned number, char text[KEY_BYTES]) {
    int size = snprintf(text, KEY_BYTES, "%04u", number);
    return (slice_t){(const uint8_t *) text, (size_t) size};
}

/* Writes all keys. They become a table when the store is opened next. */
static void version_write(uint8_t version) {
    uint8_t value[VALUE_BYTES];
    char text[KEY_BYTES];
    kv_t *kv;
    memset(value, version, sizeof value);
    assert_int_equal(kv_leveldb_open(&kv, tested.dir.path, true), 0);
    kv_batch_t *batch = kv_batch_new(kv);
    for (unsigned i = 0; version && i < KEYS; i++)
        kv_batch_put(batch, key_of(i, text), (slice_t){value, sizeof value});
    assert_int_equal(kv_commit(kv, &batch, false), 0);
    kv_close(&kv);
}

/* Two tables, with an old and a new version of each key. */
static int tables_setup(void **unused) {
    (void) unused;
    temp_dir_make(&tested.dir);
    version_write(1);
    version_write(2);
    version_write(0);
    return 0;
}

typedef struct losses {
    unsigned shown, keys, gaps;
} losses_t;

static void loss_count(void *hint, const kv_damage_t *damage) {
    losses_t *self = hint;
    assert_non_null(strstr(damage->detail, "Corruption"));
    self->keys += damage->key.size > 0;
    self->gaps += damage->key.size == 0;
}

static losses_t all_read(kv_t *kv) {
    losses_t losses = {0};
    kv_iterator_t *at = kv_iterator_new(kv);
    kv_iterator_skip_damage(at, loss_count, &losses);
    for (kv_iterator_seek(at, (slice_t){NULL, 0}); kv_iterator_valid(at); kv_iterator_next(at)) {
        assert_int_equal(kv_iterator_value(at).data[0], 2);
        losses.shown++;
    }
    assert_int_equal(kv_iterator_error(at), 0);
    kv_iterator_destroy(&at);
    return losses;
}

static void damaged_blocks_are_skipped_and_show_no_old_version(void **unused) {
    (void) unused;
    kv_t *kv;
    file_overwrite(temp_dir_last(&tested.dir, "*.ldb"), 20000, "x");
    file_overwrite(temp_dir_last(&tested.dir, "*.ldb"), 80000, "x");
    assert_int_equal(kv_leveldb_open(&kv, tested.dir.path, false), 0);
    losses_t losses = all_read(kv);
    assert_int_equal(losses.gaps, 2);
    assert_in_range(losses.keys, 2, 100);
    assert_int_equal(losses.shown + losses.keys, KEYS);
    kv_close(&kv);
}

static void a_footer_with_an_impossible_size_is_damage(void **unused) {
    (void) unused;
    char text[KEY_BYTES], detail[512];
    buffer_t value = {0};
    kv_t *kv;
    file_overwrite(temp_dir_last(&tested.dir, "*.ldb"), -FOOTER_BYTES,
                   "\x01\x01\x01\xff\xff\xff\xff\xff\xff\xff\x7f");
    assert_int_equal(kv_leveldb_open(&kv, tested.dir.path, false), 0);
    assert_int_equal(kv_get(kv, key_of(0, text), &value), DRAX_ECORRUPT);
    kv_detail(kv, detail, sizeof detail);
    assert_non_null(strstr(detail, ".ldb"));
    kv_close(&kv);
}

static void tables_are_read_without_their_manifest(void **unused) {
    (void) unused;
    temp_dir_t scratch;
    kv_t *kv;
    file_overwrite(temp_dir_last(&tested.dir, "CURRENT"), 10, "9");
    for (int i = 0; i < 2; i++) { /* the first time changes nothing */
        assert_int_equal(kv_leveldb_open(&kv, tested.dir.path, false), DRAX_ECORRUPT);
        temp_dir_make(&scratch);
        assert_int_equal(kv_leveldb_open_damaged(&kv, tested.dir.path, scratch.path, fs_posix()),
                         0);
        assert_int_equal(all_read(kv).shown, KEYS);
        kv_close(&kv);
        temp_dir_remove(&scratch);
    }
}

int main(void) {
#define TABLES_TEST(name) cmocka_unit_test_setup_teardown(name, tables_setup, tested_teardown)
    const struct CMUnitTest tests[] = {
        TABLES_TEST(damaged_blocks_are_skipped_and_show_no_old_version),
        TABLES_TEST(a_footer_with_an_impossible_size_is_damage),
        TABLES_TEST(tables_are_read_without_their_manifest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
