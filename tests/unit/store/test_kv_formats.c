/* test_kv_formats.c: LevelDB's private text and files have the form that Drax reads.
 *
 * If a test here fails with a new release of LevelDB, the file that its section names must follow.
 * test_kv_machine.c covers the footer of a table, and the message for a full disk.
 */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/kv/leveldb_env.h"
#include "store/kv/leveldb_internal.h"
#include "store/kv/leveldb_property.h"
#include "store/kv/repair/leveldb_format.h"
#include "tests/support/test.h"
#include "tests/unit/store/leveldb_bench.h"

#define MIB ((size_t) 1 << 20)
#define KEY "k\n'\xfe\\ 1:2[" /* has bytes that LevelDB escapes, and those of its own syntax */
#define PATIENCE_MS 60000

/* Opening the store turns LevelDB's log into a table of level 0. */
static void store_reopen(void) {
    tested_open((kv_leveldb_sizes_t){.no_upkeep = true}, NULL);
}

static int bench_setup(void **unused) {
    (void) unused;
    store_reopen();
    return 0;
}

/* One batch of two changes. */
static void pair_write(const char *key, size_t size) {
    static uint8_t value[9 * MIB];
    kv_batch_t *batch = kv_batch_new(tested.kv);
    kv_batch_put_near(batch, (slice_t){(const uint8_t *) key, strlen(key)}, (slice_t){value, size});
    kv_batch_delete(batch, (slice_t){(const uint8_t *) "z", 1});
    assert_int_equal(kv_commit(tested.kv, &batch, false), 0);
}

static void table_write(const char *key, size_t size) {
    pair_write(key, size);
    store_reopen();
}

/* ---- leveldb_property.c ---- */

static int table_verify(void *count, const property_table_t *table) {
    char path[PATH_BYTES];
    struct stat found;
    (void) snprintf(path, sizeof path, "%s/%06" PRIu64 ".ldb", tested.dir.path, table->number);
    assert_int_equal(stat(path, &found), 0);
    assert_int_equal(table->bytes, found.st_size);
    assert_int_equal(table->first_key.size, strlen(KEY));
    assert_memory_equal(table->first_key.data, KEY, strlen(KEY));
    ++*(unsigned *) count;
    return 0;
}

static void the_list_of_tables_has_their_files_and_first_keys(void **unused) {
    (void) unused;
    unsigned count = 0;
    table_write(KEY, 100);
    table_write(KEY, 5000);
    assert_int_equal(property_tables(store()->db, table_verify, &count), 0);
    assert_int_equal(count, 2);
}

static void a_level_has_its_tables_and_their_mib(void **unused) {
    (void) unused;
    table_write("a", 2 * MIB);
    table_write("b", MIB);
    assert_int_equal(property_level(store()->db, 0).tables, 2);
    assert_int_equal(property_level(store()->db, 0).mib, 3);
    assert_int_equal(property_level(store()->db, 1).tables, 0);
    leveldb_compact_range(store()->db, NULL, 0, NULL, 0);
    assert_int_equal(property_level(store()->db, 0).tables, 0);
    assert_int_equal(property_level(store()->db, 1).mib, 3);
}

static void the_memory_is_that_of_the_write_buffer_in_bytes(void **unused) {
    (void) unused;
    pair_write("a", MIB);
    assert_in_range(property_memory(store()->db), MIB, MIB + MIB / 8);
}

/* ---- leveldb_backlog.c ---- */

static bool backlog_exists(void) {
    store()->thread.stopping = true; /* so that it does not wait */
    return kv_leveldb_backlog_wait(store()) == DRAX_EAGAIN;
}

/* A round would wait in vain for a backlog that LevelDB does not see. Here level 0 reaches four
 * tables, and merging them puts more than 10 MiB into level 1. */
static void leveldb_removes_what_counts_as_a_backlog(void **unused) {
    (void) unused;
    table_write("a", 9 * MIB);
    table_write("b", 2 * MIB);
    table_write("c", 1);
    assert_false(backlog_exists());
    assert_int_equal(property_level(store()->db, 0).tables, 3);
    table_write("d", 1);
    for (int waited_ms = 0; !property_level(store()->db, 2).tables; waited_ms++) {
        assert_in_range(waited_ms, 0, PATIENCE_MS);
        (void) usleep(1000);
    }
    assert_false(backlog_exists());
}

/* ---- leveldb_format.c, leveldb_files.c, leveldb_env.cc and store/home/shadow.c ---- */

static const char *const file_names[] = {"CURRENT", "MANIFEST-??????", "??????.log", "??????.ldb",
                                         "LOCK",    "values"};
#define FILE_KINDS (sizeof file_names / sizeof *file_names)

static int name_count(void *counts, const char *name) {
    for (size_t i = 0; i < FILE_KINDS; i++) {
        if (fnmatch(file_names[i], name, 0) == 0) {
            ((unsigned *) counts)[i]++;
            return 0;
        }
    }
    fail_msg("LevelDB has made the unknown file %s", name);
    return 0;
}

static void a_database_has_one_file_of_each_known_kind(void **unused) {
    (void) unused;
    unsigned counts[FILE_KINDS] = {0};
    table_write("a", 1);
    assert_int_equal(fs_posix()->list(fs_posix()->self, tested.dir.path, name_count, counts), 0);
    for (size_t i = 0; i < FILE_KINDS; i++)
        assert_int_equal(counts[i], 1);
}

/* The compaction makes LevelDB use every tag of the manifest. */
static void the_manifest_is_read_to_its_end_and_names_the_log(void **unused) {
    (void) unused;
    database_files_t *files;
    struct stat found;
    table_write("a", 1);
    pair_write("a", 2);
    leveldb_compact_range(store()->db, NULL, 0, NULL, 0);
    assert_int_equal(database_files_read(&files, fs_posix(), tested.dir.path), 0);
    assert_false(files->manifest.damaged);
    assert_int_equal(stat(files->manifest.path, &found), 0);
    assert_int_equal(files->manifest.end, found.st_size);
    assert_int_equal(files->manifest.log, leveldb_env_newest_log(store()->env));
    assert_int_equal(files->logs.count, 1);
    assert_false(database_log_missing(files));
    database_files_free(&files);
}

static int batch_verify(void *batches, slice_t record) {
    const uint8_t sequence = (uint8_t) (1 + 2 * (*(unsigned *) batches)++);
    const uint8_t head[12] = {[0] = sequence, [8] = 2};
    assert_in_range(record.size, sizeof head, SIZE_MAX);
    assert_memory_equal(record.data, head, sizeof head);
    return 0;
}

/* The first batch leaves too little of its block for a header, and the second takes three parts. */
static void a_log_has_one_record_for_each_batch(void **unused) {
    (void) unused;
    database_files_t *files;
    char path[PATH_BYTES];
    struct stat found;
    unsigned batches = 0;
    log_path(path, tested.dir.path, leveldb_env_newest_log(store()->env));
    pair_write("a", BLOCK_BYTES - 32);
    assert_int_equal(stat(path, &found), 0);
    assert_in_range(found.st_size, BLOCK_BYTES - PART_HEAD_BYTES + 1, BLOCK_BYTES - 1);
    pair_write("b", (size_t) 2 * BLOCK_BYTES);
    pair_write("c", 1);

    assert_int_equal(database_files_read(&files, fs_posix(), tested.dir.path), 0);
    assert_int_equal(file_walk(&files->walk, fs_posix(), path, batch_verify, &batches), 0);
    assert_false(files->walk.damaged);
    assert_int_equal(stat(path, &found), 0);
    assert_int_equal(files->walk.end, found.st_size);
    assert_int_equal(batches, 3);
    database_files_free(&files);
}

/* ---- leveldb_error.c ---- */

/* Opens the database without Drax's own checks. Returns LevelDB's message, or NULL. */
static char *open_message(const char *path) {
    char *text = NULL;
    leveldb_options_t *options = leveldb_options_create();
    leveldb_t *db = leveldb_open(options, path, &text);
    if (db)
        leveldb_close(db);
    leveldb_options_destroy(options);
    return text;
}

static void a_missing_and_a_damaged_database_have_their_codes(void **unused) {
    (void) unused;
    char path[PATH_BYTES];
    kv_close(&tested.kv);
    (void) snprintf(path, sizeof path, "%s/values", tested.dir.path);
    assert_int_equal(kv_leveldb_error(open_message(path)), DRAX_ENOTFOUND);
    (void) snprintf(path, sizeof path, "%s/missing/parent", tested.dir.path);
    assert_int_equal(kv_leveldb_error(open_message(path)), DRAX_ECORRUPT); /* "NotFound" */
    assert_int_equal(fs_replace(fs_posix(), tested.dir.path, "CURRENT", "x", 1), 0);
    assert_int_equal(kv_leveldb_error(open_message(tested.dir.path)), DRAX_ECORRUPT);
}

static void a_database_in_use_has_its_code(void **unused) {
    (void) unused;
    char path[PATH_BYTES];
    struct flock lock = {.l_type = F_WRLCK};
    assert_int_equal(kv_leveldb_error(open_message(tested.dir.path)), DRAX_EINUSE);
    kv_close(&tested.kv);

    /* To LevelDB, such a lock looks like that of another process. */
    (void) snprintf(path, sizeof path, "%s/LOCK", tested.dir.path);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    assert_int_equal(fcntl(fd, F_OFD_SETLK, &lock), 0);
    assert_int_equal(kv_leveldb_error(open_message(tested.dir.path)), DRAX_EINUSE);
    assert_int_equal(close(fd), 0);
}

/* leveldb_env.cc expects the reason at the end of the message. */
static void a_lack_of_descriptors_has_its_code(void **unused) {
    (void) unused;
    struct rlimit was;
    kv_close(&tested.kv);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &was), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, was.rlim_max}), 0);
    char *text = open_message(tested.dir.path);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &was), 0);
    assert_non_null(text);
    assert_string_equal(strrchr(text, ':') + 2, strerror(EMFILE));
    assert_int_equal(kv_leveldb_error(text), DRAX_EMFILE);
}

int main(void) {
#define BENCH_TEST(name) cmocka_unit_test_setup_teardown(name, bench_setup, tested_teardown)
    const struct CMUnitTest tests[] = {
        BENCH_TEST(the_list_of_tables_has_their_files_and_first_keys),
        BENCH_TEST(a_level_has_its_tables_and_their_mib),
        BENCH_TEST(the_memory_is_that_of_the_write_buffer_in_bytes),
        BENCH_TEST(leveldb_removes_what_counts_as_a_backlog),
        BENCH_TEST(a_database_has_one_file_of_each_known_kind),
        BENCH_TEST(the_manifest_is_read_to_its_end_and_names_the_log),
        BENCH_TEST(a_log_has_one_record_for_each_batch),
        BENCH_TEST(a_missing_and_a_damaged_database_have_their_codes),
        BENCH_TEST(a_database_in_use_has_its_code),
        BENCH_TEST(a_lack_of_descriptors_has_its_code),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
