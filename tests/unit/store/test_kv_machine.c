/* test_kv_machine.c: LevelDB on a machine that has read errors, a full disk, a non-English locale,
 * or a low limit of file descriptors. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/kv/leveldb_internal.h"
#include "store/kv/leveldb_property.h"
#include "tests/support/kv_helper.h"
#include "tests/support/test.h"

#define KEYS 2000
#define VALUE_BYTES 500
#define ROUNDS 200

/* ---- the machine: these functions replace libc's, also for LevelDB ---- */

#define FOR_ALL __attribute__((visibility("default")))

static int write_error; /* of every write; 0: none */

FOR_ALL ssize_t write(int fd, const void *data, size_t size) {
    if (!write_error)
        return syscall(SYS_write, fd, data, size);
    errno = write_error;
    return -1;
}

FOR_ALL char *strerror(int error) {
    static char text[32];
    (void) snprintf(text, sizeof text, "Fehler %d", error);
    return text;
}

/* ---- helpers ---- */

static slice_t key_make(char text[16], int number) {
    return (slice_t){(uint8_t *) text, (size_t) snprintf(text, 16, "key%06d", number)};
}

static int value_put(kv_t *kv, int number) {
    char key[16];
    static uint8_t value[VALUE_BYTES];
    kv_batch_t *batch = kv_batch_new(kv);
    kv_batch_put(batch, key_make(key, number), (slice_t){value, sizeof value});
    return kv_commit(kv, &batch, false);
}

static int value_get(kv_t *kv, int number) {
    char key[16];
    buffer_t value = {0};
    int rc = kv_get(kv, key_make(key, number), &value);
    buffer_free(&value);
    return rc;
}

/* A store whose keys are all in tables. */
static kv_t *filled(const temp_dir_t *dir) {
    kv_t *kv;
    const kv_leveldb_sizes_t sizes = {.buffer = 64u << 10};
    assert_int_equal(kv_leveldb_open_sized(&kv, dir->path, true, fs_posix(), &sizes), 0);
    for (int i = 0; i < KEYS; i++)
        assert_int_equal(value_put(kv, i), 0);
    kv_close(&kv);
    assert_int_equal(kv_leveldb_open_sized(&kv, dir->path, false, fs_posix(), &sizes), 0);
    return kv;
}

static bool is_table(const char *path) {
    const char *ending = strrchr(path, '.');
    return ending && strcmp(ending, ".ldb") == 0;
}

/* ---- tests ---- */

static void a_table_that_cannot_be_read(void **state) {
    temp_dir_t dir;
    (void) state;
    temp_dir_make(&dir);
    kv_t *kv = filled(&dir);
    for (int i = 0; i < KEYS; i += 50) /* all tables are open, and most blocks were not read */
        assert_int_equal(value_get(kv, i), 0);
    DIR *files = opendir(dir.path);
    const struct dirent *file;
    while ((file = readdir(files)) != NULL) {
        int fd = is_table(file->d_name) ? openat(dirfd(files), file->d_name, O_WRONLY) : -1;
        if (fd >= 0)
            assert_int_equal(ftruncate(fd, 0), 0);
        (void) close(fd);
    }
    (void) closedir(files);
    assert_int_equal(value_get(kv, 25), DRAX_ECORRUPT);
    kv_close(&kv);
    temp_dir_remove(&dir);
}

static void a_full_disk_in_any_language(void **state) {
    temp_dir_t dir;
    kv_t *kv;
    (void) state;
    temp_dir_make(&dir);
    assert_int_equal(kv_leveldb_open(&kv, dir.path, true), 0);
    write_error = ENOSPC;
    assert_int_equal(value_put(kv, 1), DRAX_ENOSPC);
    write_error = EIO;
    assert_int_equal(value_put(kv, 1), DRAX_EIO);
    write_error = 0;
    assert_int_equal(value_put(kv, 1), 0);
    kv_close(&kv);
    temp_dir_remove(&dir);
}

/* Without the compaction thread, whose view could keep the store from being reopened. */
static kv_t *opened_without_upkeep(const temp_dir_t *dir) {
    kv_t *kv;
    const kv_leveldb_sizes_t sizes = {.no_upkeep = true};
    assert_int_equal(kv_leveldb_open_sized(&kv, dir->path, true, fs_posix(), &sizes), 0);
    return kv;
}

/* Writes fail although the file system reports free space, as if another program took that space
 * each time that the store had checked it. */
static void reads_go_on_if_reopening_finds_no_space(void **state) {
    temp_dir_t dir;
    (void) state;
    temp_dir_make(&dir);
    kv_t *kv = filled(&dir);
    kv_close(&kv);
    kv = opened_without_upkeep(&dir);
    assert_int_equal(value_put(kv, KEYS), 0); /* this one is only in LevelDB's log */
    write_error = ENOSPC;
    int failed = value_put(kv, KEYS + 1);
    int reopened = value_put(kv, KEYS + 1), reopened_again = value_put(kv, KEYS + 1);
    int in_table = value_get(kv, 0), in_log = value_get(kv, KEYS), checked = kv_check(kv);
    write_error = 0; /* a failed assertion has to write */
    assert_int_equal(failed, DRAX_ENOSPC);
    assert_int_equal(reopened, DRAX_ENOSPC);
    assert_int_equal(reopened_again, DRAX_ENOSPC);
    assert_int_equal(in_table, 0);
    assert_int_equal(in_log, 0);
    assert_int_equal(checked, 0);

    assert_int_equal(value_put(kv, KEYS + 1), 0);
    assert_int_equal(kv_check(kv), 0);
    kv_close(&kv);
    assert_int_equal(kv_leveldb_open(&kv, dir.path, false), 0);
    for (int i = 0; i <= KEYS + 1; i++)
        assert_int_equal(value_get(kv, i), 0);
    kv_close(&kv);
    temp_dir_remove(&dir);
}

/* Waits for a compaction to fail, which LevelDB reports only as the result of a write. */
static bool compaction_fails(const kv_leveldb_t *store) {
    char *text = NULL;
    leveldb_writebatch_t *empty = leveldb_writebatch_create();
    for (int i = 0; !text && i < 10000; i++) {
        leveldb_write(store->db, store->write_options, empty, &text);
        (void) usleep(1000);
    }
    leveldb_writebatch_destroy(empty);
    return kv_leveldb_error(text) != 0;
}

static void a_read_only_database_is_not_compacted_into_memory(void **state) {
    temp_dir_t dir;
    kv_t *kv = NULL;
    (void) state;
    temp_dir_make(&dir);
    for (unsigned i = 0; i < LEVEL_0_TABLES; i++) { /* the next open turns each put into a table */
        kv_close(&kv);
        kv = opened_without_upkeep(&dir);
        assert_int_equal(value_put(kv, 0), 0);
    }
    write_error = ENOSPC;
    int failed = value_put(kv, 0), reopened = value_put(kv, 0);
    write_error = 0;
    assert_int_equal(failed, DRAX_ENOSPC);
    assert_int_equal(reopened, DRAX_ENOSPC);
    const kv_leveldb_t *store = (const kv_leveldb_t *) kv;
    assert_true(compaction_fails(store));
    assert_int_equal(property_level(store->db, 0).tables, LEVEL_0_TABLES);
    assert_int_equal(value_get(kv, 0), 0);
    kv_close(&kv);
    temp_dir_remove(&dir);
}

/* How many tables this process has open. */
static int tables_open(void) {
    char path[4096];
    int count = 0;
    DIR *files = opendir("/proc/self/fd");
    require(files);
    int fd = dirfd(files);
    require(fd >= 0);
    const struct dirent *file;
    while ((file = readdir(files)) != NULL) {
        ssize_t size = readlinkat(fd, file->d_name, path, sizeof path - 1);
        path[size > 0 ? size : 0] = '\0';
        count += is_table(path);
    }
    (void) closedir(files);
    return count;
}

/* Reads can start a compaction, which has other tables open for a moment. So they are repeated
 * until the count is as expected. */
static int tables_open_after_reads(kv_t *kv, int expected) {
    int count = -1;
    for (int round = 0; round < ROUNDS && count != expected; round++) {
        (void) usleep(round ? 100000 : 0);
        for (int i = 0; i < KEYS; i++)
            assert_int_equal(value_get(kv, i), 0);
        count = tables_open();
    }
    return count;
}

static void few_descriptors(void **state) {
    temp_dir_t dir;
    struct rlimit was;
    (void) state;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &was), 0);
    temp_dir_make(&dir);
    for (rlim_t kept = 0; kept < 3; kept += 2) {
        const struct rlimit limit = {.rlim_cur = 32 * kept + 31, .rlim_max = was.rlim_max};
        assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
        kv_t *kv = filled(&dir);
        assert_int_equal(tables_open_after_reads(kv, (int) kept), kept);
        kv_close(&kv);
    }
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &was), 0);
    temp_dir_remove(&dir);
}

static bool a_table_is_mapped(void) {
    char line[4096];
    bool found = false;
    FILE *maps = fopen("/proc/self/maps", "re");
    require(maps);
    while (fgets(line, sizeof line, maps))
        found = found || strstr(line, ".ldb");
    (void) fclose(maps);
    return found;
}

static void the_index_of_long_keys_is_mapped(void **state) {
    enum { LONG_KEYS = 100 };
    char key[4096] = {0}, *number = key + sizeof key - 16;
    const slice_t whole = {(uint8_t *) key, sizeof key};
    temp_dir_t dir;
    kv_t *kv;
    (void) state;
    temp_dir_make(&dir);
    assert_int_equal(kv_leveldb_open(&kv, dir.path, true), 0);
    kv_batch_t *batch = kv_batch_new(kv);
    for (int i = 0; i < LONG_KEYS; i++)
        kv_batch_put(batch, whole, key_make(number, i));
    assert_int_equal(kv_commit(kv, &batch, false), 0);
    assert_int_equal(kv_leveldb_compact(kv), 0);
    buffer_t value = {0};
    for (int i = 0; i < LONG_KEYS; i++) {
        slice_t expected = key_make(number, i);
        assert_int_equal(kv_get(kv, whole, &value), 0);
        assert_memory_equal(value.data, expected.data, expected.size);
    }
    buffer_free(&value);
    assert_true(a_table_is_mapped());
    kv_close(&kv);
    assert_false(a_table_is_mapped());
    temp_dir_remove(&dir);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_table_that_cannot_be_read),
        cmocka_unit_test(a_full_disk_in_any_language),
        cmocka_unit_test(reads_go_on_if_reopening_finds_no_space),
        cmocka_unit_test(a_read_only_database_is_not_compacted_into_memory),
        cmocka_unit_test(few_descriptors),
        cmocka_unit_test(the_index_of_long_keys_is_mapped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
