/* test_kv_values.c: which values go to the value log, what reading them costs, and damage. */
#include <stdio.h>
#include <sys/resource.h>

#include "broker/error.h"
#include "store/bytes.h"
#include "store/hash.h"
#include "tests/support/test.h"
#include "tests/unit/store/value_bench.h"

#define VALUE_BYTES ((size_t) 10000)

static value_bench_t bench;

static int bench_setup(void **unused) {
    (void) unused;
    values_begin(&bench, 1, true);
    return 0;
}

static int bench_teardown(void **unused) {
    (void) unused;
    values_end(&bench);
    return 0;
}

static uint64_t log_bytes(void) {
    return value_log_bytes(values_store(&bench)->log);
}

/* The result of a peek at the first `bytes` of a value. */
static int peek(unsigned key, size_t bytes) {
    char text[BENCH_KEY_BYTES];
    buffer_t got = {0}, wanted = {0};
    size_t size = 0;
    int rc = kv_peek(bench.kv, values_key(key, text), bytes, &got, &size);
    if (rc == 0) {
        assert_int_equal(kv_get(bench.model, values_key(key, text), &wanted), 0);
        assert_int_equal(size, wanted.size);
        assert_in_range(got.size, bytes < size ? bytes : size, size);
        assert_memory_equal(got.data, wanted.data, got.size);
    }
    buffer_free(&got);
    buffer_free(&wanted);
    return rc;
}

static void detail_check(const char *path, const char *reason) {
    char detail[2 * BENCH_PATH_BYTES], wanted[2 * BENCH_PATH_BYTES];
    (void) snprintf(wanted, sizeof wanted, "%s: %s", path, reason);
    kv_detail(bench.kv, detail, sizeof detail);
    assert_string_equal(detail, wanted);
}

/* ---- what is written and read ---- */

static void a_large_value_is_stored_once(void **unused) {
    (void) unused;
    values_fill(&bench, 0, 1, 1, STATE_LARGE_BYTES);
    assert_int_equal(log_bytes(), 0);
    values_fill(&bench, 1, 2, 1, STATE_LARGE_BYTES + 1);
    values_copy(&bench, 2, 1);
    values_delete(&bench, 1);
    assert_int_equal(values_write(&bench), 0);
    values_reopen(&bench);
    assert_int_equal(log_bytes(), STATE_LARGE_BYTES + 1);
    assert_in_range(kv_bytes(bench.kv), 2 * STATE_LARGE_BYTES, 3 * STATE_LARGE_BYTES);
    values_compare(bench.kv, bench.model);
}

static void a_forged_reference_is_a_value(void **unused) {
    (void) unused;
    char text[BENCH_KEY_BYTES];
    uint8_t room[REFERENCE_BYTES];
    const reference_t reference = reference_of((slice_t){(const uint8_t *) "value", 5});
    slice_t forged = reference_write(&reference, room);
    for (unsigned key = 0; forged.size >= REFERENCE_MARK_BYTES - 1; key++, forged.size--) {
        (key % 2 ? kv_batch_put : kv_batch_put_near)(bench.batch, values_key(key, text), forged);
        kv_batch_put(bench.model_batch, values_key(key, text), forged);
        assert_int_equal(values_write(&bench), 0);
        assert_int_equal(values_get(&bench, key), 0);
    }
    values_compare(bench.kv, bench.model);
}

static void heads_copies_and_deletions_touch_no_segment(void **unused) {
    (void) unused;
    unsigned count = 0;
    values_fill(&bench, 0, 20, 1, VALUE_BYTES);
    uint64_t calls = fs_faulty_calls(bench.disk);
    kv_iterator_t *at = kv_iterator_new(bench.kv);
    kv_iterator_spare_large(at);
    for (kv_iterator_seek(at, (slice_t){NULL, 0}); kv_iterator_valid(at); kv_iterator_next(at))
        count += kv_iterator_size(at) == VALUE_BYTES && kv_iterator_value(at).size == KV_HEAD_BYTES;
    kv_iterator_destroy(&at);
    assert_int_equal(count, 20);
    assert_int_equal(peek(3, KV_HEAD_BYTES), 0);
    values_copy(&bench, 30, 3);
    values_fill(&bench, 0, 10, 1, 0);
    assert_int_equal(fs_faulty_calls(bench.disk), calls);
    assert_int_equal(peek(30, KV_HEAD_BYTES + 1), 0);
    assert_true(fs_faulty_calls(bench.disk) > calls);
}

static void many_segments_need_few_descriptors(void **unused) {
    (void) unused;
    struct rlimit was;
    values_begin(&bench, 1, false);
    values_fill(&bench, 0, 70, 1, BENCH_SEGMENT_BYTES);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &was), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){64, was.rlim_max}), 0);
    values_reopen(&bench);
    int rc = 0;
    for (unsigned key = 0; rc == 0 && key < 70; key++)
        rc = values_get(&bench, key);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &was), 0);
    assert_int_equal(rc, 0);
}

/* ---- damage ---- */

static void a_flipped_bit_fails_only_the_reads_that_need_it(void **unused) {
    (void) unused;
    static const size_t offsets[] = {0, KV_START_BYTES - 1, KV_START_BYTES, VALUE_BYTES - 1};
    values_fill(&bench, 0, 3, 1, VALUE_BYTES);
    for (size_t i = 0; i < sizeof offsets / sizeof *offsets; i++) {
        fs_faulty_flip(bench.disk, values_segment(&bench, 1), VALUE_BYTES + offsets[i], 1);
        assert_int_equal(values_get(&bench, 1), DRAX_ECORRUPT);
        detail_check(values_segment(&bench, 1), "the checksum of a value is wrong");
        assert_int_equal(peek(1, SIZE_MAX), DRAX_ECORRUPT);
        assert_int_equal(peek(1, KV_START_BYTES), offsets[i] < KV_START_BYTES ? DRAX_ECORRUPT : 0);
        assert_int_equal(peek(1, KV_HEAD_BYTES), 0);
        assert_int_equal(values_get(&bench, 0), 0);
        assert_int_equal(values_get(&bench, 2), 0);
        fs_faulty_flip(bench.disk, values_segment(&bench, 1), VALUE_BYTES + offsets[i], 1);
    }
}

static void cleaning_does_not_hide_a_flipped_bit(void **unused) {
    (void) unused;
    values_fill(&bench, 0, 6, 1, VALUE_BYTES);
    values_fill(&bench, 2, 6, 1, 0);
    fs_faulty_flip(bench.disk, values_segment(&bench, 1), 5, 1);
    assert_int_equal(kv_leveldb_clean(bench.kv), 0);
    assert_int_equal(log_bytes(), 2 * VALUE_BYTES);
    assert_int_equal(values_get(&bench, 0), DRAX_ECORRUPT);
    assert_int_equal(values_get(&bench, 1), 0);
}

static void loss_count(void *count, const kv_damage_t *damage) {
    assert_non_null(strstr(damage->detail, ".vlog"));
    ++*(unsigned *) count;
}

static void a_truncated_segment_keeps_its_first_values(void **unused) {
    (void) unused;
    unsigned shown = 0, lost = 0;
    values_fill(&bench, 0, 4, 1, VALUE_BYTES);
    fs_faulty_resize(bench.disk, values_segment(&bench, 1), 3 * VALUE_BYTES - 1);
    assert_int_equal(value_log_check(values_store(&bench)->log), DRAX_ECORRUPT);
    values_reopen(&bench);
    values_fill(&bench, 4, 5, 1, VALUE_BYTES);
    assert_int_equal(values_get(&bench, 2), DRAX_ECORRUPT);
    detail_check(values_segment(&bench, 1), "the file ends within a value");
    kv_iterator_t *at = kv_iterator_new(bench.kv);
    kv_iterator_skip_damage(at, loss_count, &lost);
    for (kv_iterator_seek(at, (slice_t){NULL, 0}); kv_iterator_valid(at); kv_iterator_next(at))
        shown++;
    kv_iterator_destroy(&at);
    assert_int_equal(shown, 3);
    assert_int_equal(lost, 2);
}

/* The next segment gets the number of the missing one. */
static void a_missing_segment_is_not_mistaken_for_a_new_one(void **unused) {
    (void) unused;
    values_fill(&bench, 0, 2, 1, VALUE_BYTES);
    assert_int_equal(bench.fs.remove(bench.fs.self, values_segment(&bench, 1)), 0);
    values_reopen(&bench);
    assert_int_equal(values_get(&bench, 0), DRAX_ECORRUPT);
    detail_check(values_segment(&bench, 1), "the file is missing");
    values_fill(&bench, 1, 3, 1, VALUE_BYTES);
    assert_int_equal(kv_leveldb_clean(bench.kv), 0);
    assert_int_equal(values_get(&bench, 0), DRAX_ECORRUPT);
    assert_int_equal(values_get(&bench, 1), 0);
}

static void a_segment_that_cannot_be_read_is_not_removed(void **unused) {
    (void) unused;
    char path[BENCH_PATH_BYTES], away[BENCH_PATH_BYTES];
    values_fill(&bench, 0, 14, 1, VALUE_BYTES);
    values_fill(&bench, 0, 14, 2, 0);
    (void) snprintf(path, sizeof path, "%s", values_segment(&bench, 1));
    (void) snprintf(away, sizeof away, "%s/away", bench.dir.path);
    assert_int_equal(bench.fs.rename(bench.fs.self, path, away), 0);
    assert_int_equal(kv_leveldb_clean(bench.kv), 0);
    assert_int_equal(fs_faulty_size(bench.disk, values_segment(&bench, 2)), -1);
    assert_int_equal(bench.fs.rename(bench.fs.self, away, path), 0);
    values_compare(bench.kv, bench.model);
}

/* ---- earlier releases ---- */

/* Stores the model's value of key 0 as 0.3.0 did, and returns the path of its file. */
static const char *old_file_write(void) {
    enum { NUMBER = 0x1a, HEADER_BYTES = 48, TRAILER_BYTES = 8 };
    static char path[BENCH_PATH_BYTES];
    char text[BENCH_KEY_BYTES], *error = NULL;
    uint8_t header[HEADER_BYTES] = "DRAXLARG", record[40] = "DRAXLARG";
    const slice_t key = values_key(0, text);
    buffer_t value = {0}, file = {0};
    assert_int_equal(kv_get(bench.model, key, &value), 0);
    be64_write(record + 8, UINT64_MAX);
    be64_write(record + 16, NUMBER);
    be64_write(record + 24, value.size);
    be64_write(record + 32, XXH3_64bits_withSeed(value.data, value.size, NUMBER));
    be32_write(header + 8, 1);
    be32_write(header + 12, (uint32_t) key.size);
    memcpy(header + 16, record + 16, 24);
    buffer_append(&file, header, sizeof header);
    buffer_append(&file, key.data, key.size);
    buffer_append(&file, value.data, value.size);
    buffer_append(&file, header, TRAILER_BYTES); /* which is not read */

    (void) snprintf(path, sizeof path, "%s/large", bench.dir.path);
    assert_int_equal(bench.fs.mkdir(bench.fs.self, path), 0);
    assert_int_equal(fs_replace(&bench.fs, path, "000000000000001a.val", file.data, file.size), 0);
    leveldb_put(values_store(&bench)->db, values_store(&bench)->write_options, text, key.size,
                (const char *) record, sizeof record, &error);
    assert_null(error);
    buffer_free(&value);
    buffer_free(&file);
    (void) snprintf(path, sizeof path, "%s/large/000000000000001a.val", bench.dir.path);
    return path;
}

static void a_file_of_an_earlier_release_is_read_and_verified(void **unused) {
    (void) unused;
    values_fill(&bench, 0, 1, 1, VALUE_BYTES);
    const char *path = old_file_write();
    values_copy(&bench, 1, 0);
    assert_int_equal(values_write(&bench), 0);
    assert_int_equal(kv_leveldb_clean(bench.kv), 0);
    assert_int_equal(log_bytes(), 0);
    values_compare(bench.kv, bench.model);
    assert_int_equal(values_get(&bench, 0), 0);
    assert_int_equal(peek(0, KV_HEAD_BYTES), 0);

    values_reopen(&bench); /* empties the cache */
    fs_faulty_flip(bench.disk, path, VALUE_BYTES, 1);
    assert_int_equal(values_get(&bench, 0), DRAX_ECORRUPT);
    detail_check(path, "the checksum of the value is wrong");
    fs_faulty_resize(bench.disk, path, 20);
    assert_int_equal(values_get(&bench, 0), DRAX_ECORRUPT);
    assert_int_equal(bench.fs.remove(bench.fs.self, path), 0);
    assert_int_equal(values_get(&bench, 0), DRAX_ECORRUPT);
    detail_check(path, "the file is missing");
}

int main(void) {
#define BENCH_TEST(name) cmocka_unit_test_setup_teardown(name, bench_setup, bench_teardown)
    const struct CMUnitTest tests[] = {
        BENCH_TEST(a_large_value_is_stored_once),
        BENCH_TEST(a_forged_reference_is_a_value),
        BENCH_TEST(heads_copies_and_deletions_touch_no_segment),
        cmocka_unit_test_teardown(many_segments_need_few_descriptors, bench_teardown),
        BENCH_TEST(a_flipped_bit_fails_only_the_reads_that_need_it),
        BENCH_TEST(cleaning_does_not_hide_a_flipped_bit),
        BENCH_TEST(a_truncated_segment_keeps_its_first_values),
        BENCH_TEST(a_missing_segment_is_not_mistaken_for_a_new_one),
        BENCH_TEST(a_segment_that_cannot_be_read_is_not_removed),
        BENCH_TEST(a_file_of_an_earlier_release_is_read_and_verified),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
