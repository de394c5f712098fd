/* test_kv_manifest.c: LevelDB's manifest stays short, and still describes the same database. */
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/kv/leveldb_internal.h"
#include "store/kv/repair/leveldb_format.h"
#include "store/kv/space/leveldb_manifest.h"
#include "tests/support/test.h"
#include "tests/unit/store/leveldb_bench.h"

/* The manifest has the first and the last key of each table, so long keys make it grow quickly. */
#define KEY_BYTES 4000U
#define KEYS 3U
#define FLUSHES 80U
#define SHORT_BYTES (480U << 10)

static unsigned flushes;
static char manifest[PATH_BYTES];

static void store_reopen(void) {
    database_files_t *files;
    tested_open((kv_leveldb_sizes_t){.no_upkeep = true}, NULL);
    assert_int_equal(database_files_read(&files, fs_posix(), tested.dir.path), 0);
    memcpy(manifest, files->manifest.path, sizeof manifest);
    database_files_free(&files);
}

static int setup(void **unused) {
    (void) unused;
    flushes = 0;
    store_reopen();
    return 0;
}

static uint64_t manifest_bytes(void) {
    struct stat found;
    assert_int_equal(stat(manifest, &found), 0);
    return (uint64_t) found.st_size;
}

static slice_t key_of(unsigned flush) {
    static uint8_t key[KEY_BYTES];
    key[0] = (uint8_t) ('a' + flush % KEYS);
    return (slice_t){key, sizeof key};
}

static void tables_write(unsigned count) {
    for (; count; count--, flushes++) {
        kv_batch_t *batch = kv_batch_new(tested.kv);
        kv_batch_put(batch, key_of(flushes), (slice_t){(const uint8_t *) &flushes, sizeof flushes});
        assert_int_equal(kv_commit(tested.kv, &batch, false), 0);
        assert_int_equal(kv_leveldb_flush(store()), 0);
    }
}

/* The store has the values of the last flushes before `end`. */
static void values_check(kv_t *view, unsigned end) {
    buffer_t value = {0};
    for (unsigned flush = end - KEYS; flush < end; flush++) {
        assert_int_equal(kv_get(view, key_of(flush), &value), 0);
        assert_memory_equal(value.data, &flush, sizeof flush);
    }
    buffer_free(&value);
}

static void restart_check(void) {
    kv_close(&tested.kv);
    assert_true(kv_leveldb_continuous(fs_posix(), tested.dir.path));
    store_reopen();
    values_check(tested.kv, flushes);
}

static void the_manifest_stays_short_while_a_reader_is_open(void **unused) {
    (void) unused;
    kv_t *snapshot;
    uint64_t longest = 0;
    tables_write(KEYS);
    assert_int_equal(kv_snapshot_open(&snapshot, tested.kv), 0);
    while (flushes < FLUSHES) {
        tables_write(1);
        uint64_t bytes = manifest_bytes();
        longest = bytes > longest ? bytes : longest;
        assert_int_equal(kv_check(tested.kv), 0);
    }
    values_check(snapshot, KEYS);
    kv_close(&snapshot);
    assert_in_range(longest, 1, SHORT_BYTES);
    restart_check();
}

/* A directory that has the temporary file's name stands for a full disk. */
static void long_manifest_make(void) {
    assert_int_equal(mkdir(temp_dir_path(&tested.dir, "000000.dbtmp"), 0700), 0);
    tables_write(FLUSHES);
    assert_true(manifest_bytes() > SHORT_BYTES);
    assert_int_equal(rmdir(temp_dir_path(&tested.dir, "000000.dbtmp")), 0);
}

static void a_failed_replacement_fails_no_write_and_is_tried_again(void **unused) {
    (void) unused;
    long_manifest_make();
    while (manifest_bytes() > SHORT_BYTES) {
        assert_in_range(flushes, 0, 3 * FLUSHES);
        tables_write(1);
    }
    restart_check();
}

static int table_remove(void *unused, const char *name) {
    (void) unused;
    return strstr(name, ".ldb") ? unlink(temp_dir_path(&tested.dir, name)) : 0;
}

/* Without its tables, LevelDB gives up after it has read the manifest, and does not remove it. */
static void a_long_manifest_is_shortened_before_it_is_loaded(void **unused) {
    (void) unused;
    long_manifest_make();
    kv_close(&tested.kv);
    assert_int_equal(fs_posix()->list(fs_posix()->self, tested.dir.path, table_remove, NULL), 0);
    assert_int_equal(kv_leveldb_open(&tested.kv, tested.dir.path, false), DRAX_ECORRUPT);
    assert_in_range(manifest_bytes(), 1, SHORT_BYTES);
}

static void damage_is_not_hidden(void **unused) {
    (void) unused;
    tables_write(KEYS);
    FILE *file = fopen(manifest, "r+e");
    require(file);
    assert_int_equal(fseek(file, KEY_BYTES / 2, SEEK_SET), 0);
    assert_int_equal(fputc('x', file), 'x');
    assert_int_equal(fclose(file), 0);
    tables_write(FLUSHES / 2);
    assert_int_equal(kv_check(tested.kv), DRAX_ECORRUPT);
}

static void leftovers_of_a_crash_and_of_earlier_releases_are_removed(void **unused) {
    (void) unused;
    static const char *const names[] = {"000000.dbtmp", "LOG", "LOG.old"};
    tables_write(KEYS);
    kv_close(&tested.kv);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_int_equal(fs_replace(fs_posix(), tested.dir.path, names[i], "x", 1), 0);
    restart_check();
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_int_equal(access(temp_dir_path(&tested.dir, names[i]), F_OK), -1);
}

/* Stores the bytes as a manifest, and replaces them by their condensed form. */
static void bytes_condense(buffer_t *bytes) {
    size_t size = bytes->size;
    assert_int_equal(fs_replace(fs_posix(), tested.dir.path, "sample", bytes->data, size), 0);
    buffer_reset(bytes);
    assert_int_equal(manifest_condense(temp_dir_path(&tested.dir, "sample"), size + 1, bytes),
                     DRAX_ECORRUPT);
    assert_int_equal(manifest_condense(temp_dir_path(&tested.dir, "sample"), size, bytes), 0);
    assert_int_equal(bytes->size % BLOCK_BYTES, size % BLOCK_BYTES);
}

static void the_offset_is_kept_near_the_edge_of_a_block(void **unused) {
    (void) unused;
    static walk_t walk;
    static uint8_t record[2 * BLOCK_BYTES];
    crc_prepare(walk.crc_table);
    memset(record, TAG_LOG, sizeof record);
    for (size_t size = sizeof record - 24; size < sizeof record - 6; size++) {
        buffer_t bytes = {0};
        record[1] = (uint8_t) (size % 2 ? 0x80 : 0);
        first_record_write(&walk, (slice_t){record, size}, &bytes);
        bytes_condense(&bytes);
        assert_true(bytes.size < size);
        bytes_condense(&bytes); /* which proves the first result valid */
        buffer_free(&bytes);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, tested_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(the_manifest_stays_short_while_a_reader_is_open),
        TEST(a_failed_replacement_fails_no_write_and_is_tried_again),
        TEST(a_long_manifest_is_shortened_before_it_is_loaded),
        TEST(damage_is_not_hidden),
        TEST(leftovers_of_a_crash_and_of_earlier_releases_are_removed),
        TEST(the_offset_is_kept_near_the_edge_of_a_block),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
