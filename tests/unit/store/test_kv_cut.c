/* test_kv_cut.c: LevelDB's files after a power loss during a write. The store either opens as it
 * was after a complete batch, or is refused. */
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "tests/support/fs_faulty.h"
#include "tests/support/kv_helper.h"
#include "tests/support/test.h"

#define PAGE 4096u
#define KEYS 12
#define BUFFER (64u << 10) /* the smallest write buffer that LevelDB accepts */

static const kv_leveldb_sizes_t small = {.buffer = BUFFER, .many_buffer = BUFFER};

/* ---- a store whose batches each write all keys ---- */

static int store_open(kv_t **out, const char *directory, bool create) {
    return kv_leveldb_open_sized(out, directory, create, fs_posix(), &small);
}

static void batch_write(kv_t *kv, uint64_t number, size_t size) {
    char *value = calloc(1, size);
    kv_batch_t *batch = kv_batch_new(kv);
    assert_non_null(value);
    memset(value, 'a' + (int) (number % 26), size);
    memcpy(value, &number, sizeof number);
    for (uint8_t key = 0; key < KEYS; key++)
        kv_batch_put_near(batch, (slice_t){&key, 1}, (slice_t){(const uint8_t *) value, size});
    assert_int_equal(kv_commit(kv, &batch, true), 0);
    free(value);
}

/* Returns the number of the last batch in the store (0: none), and checks that it is complete. */
static uint64_t batch_last(kv_t *kv) {
    buffer_t value = {0};
    uint64_t last = 0, number = 0;
    for (uint8_t key = 0; key < KEYS; key++) {
        int rc = kv_get(kv, (slice_t){&key, 1}, &value);
        assert_true(rc == 0 || (rc == DRAX_ENOTFOUND && last == 0));
        if (rc == 0)
            memcpy(&number, value.data, sizeof number);
        assert_true(key == 0 || number == last);
        last = number;
    }
    buffer_free(&value);
    return last;
}

/* ---- files ---- */

static void directory_copy(const temp_dir_t *from, const temp_dir_t *to) {
    char command[2 * sizeof from->path + 32];
    (void) snprintf(command, sizeof command, "cp -a '%s/.' '%s'", from->path, to->path);
    assert_int_equal(system(command), 0); /* NOLINT(bugprone-command-processor) */
}

/* The newest file whose name begins with `prefix` and ends in `suffix`. */
static void file_find(const temp_dir_t *dir, const char *prefix, const char *suffix, char *out) {
    char newest[256] = "";
    DIR *list = opendir(dir->path);
    require(list);
    for (const struct dirent *file; (file = readdir(list));) {
        size_t length = strlen(file->d_name), tail = strlen(suffix);
        if (strncmp(file->d_name, prefix, strlen(prefix)) == 0 && length >= tail &&
            strcmp(file->d_name + length - tail, suffix) == 0 && strcmp(file->d_name, newest) > 0)
            (void) snprintf(newest, sizeof newest, "%s", file->d_name);
    }
    closedir(list);
    assert_true(newest[0]);
    (void) snprintf(out, sizeof dir->path + sizeof newest, "%s/%s", dir->path, newest);
}

static off_t file_size(const char *path) {
    struct stat found;
    assert_int_equal(stat(path, &found), 0);
    return found.st_size;
}

/* Tears the file: any page after the offset `from`, and the rest of the page at `from`, may be
 * lost. */
static void file_tear(const char *path, off_t from, uint64_t *seed) {
    static const char zeros[PAGE];
    int fd = open(path, O_RDWR | O_CLOEXEC);
    off_t size = file_size(path);
    assert_true(fd >= 0);
    for (off_t at = from; at < size;) {
        off_t next = at / PAGE * PAGE + PAGE;
        next = next < size ? next : size;
        if (fs_faulty_random(seed) % 2)
            assert_int_equal(pwrite(fd, zeros, (size_t) (next - at), at), next - at);
        at = next;
    }
    close(fd);
}

/* ---- the log ---- */

/* Opens a store after a power loss, as a node does at startup. Returns whether LevelDB refused it
 * at first. */
static bool torn_open(kv_t **out, const char *directory) {
    int rc = store_open(out, directory, false);
    if (rc == 0)
        return false;
    assert_int_equal(rc, DRAX_ECORRUPT);
    assert_int_equal(kv_leveldb_cut(fs_posix(), directory), 0);
    assert_int_equal(store_open(out, directory, false), 0);
    return true;
}

static void a_torn_batch_is_there_or_not(void **state) {
    (void) state;
    static const size_t sizes[] = {100, 1000, 3000, 5000};
    uint64_t seed = 1;
    unsigned refused = 0, kept = 0;
    for (unsigned round = 0; round < 120; round++) {
        temp_dir_t dir;
        char log[600];
        kv_t *kv;
        temp_dir_make(&dir);
        assert_int_equal(store_open(&kv, dir.path, true), 0);
        uint64_t before = fs_faulty_random(&seed) % 3;
        for (uint64_t i = 1; i <= before; i++)
            batch_write(kv, i, 700);
        file_find(&dir, "", ".log", log);
        off_t from = file_size(log);
        batch_write(kv, before + 1, sizes[round % 4]);
        kv_close(&kv);
        file_tear(log, from, &seed);
        refused += torn_open(&kv, dir.path);
        uint64_t last = batch_last(kv);
        assert_true(last == before || last == before + 1);
        kept += last == before + 1;
        batch_write(kv, before + 2, 900); /* writing works again */
        kv_close(&kv);
        assert_int_equal(store_open(&kv, dir.path, false), 0);
        assert_int_equal(batch_last(kv), before + 2);
        kv_close(&kv);
        temp_dir_remove(&dir);
    }
    assert_true(refused > 20 && kept > 5);
}

/* Synced data is damaged, and later batches follow it. The result must never have a hole. */
static void what_follows_damage_goes_too(void **state) {
    (void) state;
    temp_dir_t dir;
    char log[600];
    kv_t *kv;
    off_t ends[6] = {0};
    for (int damaged = 1; damaged <= 5; damaged++) {
        temp_dir_make(&dir);
        assert_int_equal(store_open(&kv, dir.path, true), 0);
        file_find(&dir, "", ".log", log);
        for (uint64_t i = 1; i <= 5; i++) {
            batch_write(kv, i, 800);
            ends[i] = file_size(log);
        }
        kv_close(&kv);
        int fd = open(log, O_RDWR | O_CLOEXEC);
        assert_int_equal(pwrite(fd, "\xa5\xa5", 2, ends[damaged] - 900), 2);
        close(fd);
        assert_true(torn_open(&kv, dir.path));
        assert_int_equal(batch_last(kv), damaged - 1);
        kv_close(&kv);
        temp_dir_remove(&dir);
    }
}

/* ---- the manifest ---- */

typedef struct manifests {
    temp_dir_t early, late; /* in `late`, a log has become a table and was removed */
    char path[600];         /* of the manifest in `late` */
    off_t before;           /* the manifest's size in `early` */
    uint64_t batch;         /* the last batch in `early` */
} manifests_t;

static void manifests_make(manifests_t *self) {
    kv_t *kv;
    uint64_t number = 0;
    temp_dir_make(&self->early);
    temp_dir_make(&self->late);
    assert_int_equal(store_open(&kv, self->late.path, true), 0);
    for (; number < 4; number++)
        batch_write(kv, number + 1, 1000);
    self->batch = number;
    file_find(&self->late, "MANIFEST-", "", self->path);
    self->before = file_size(self->path);
    directory_copy(&self->late, &self->early);
    /* The second write buffer can fill up only after the first one has become a table. */
    while (file_size(self->path) == self->before && number < 100)
        batch_write(kv, ++number, 1000);
    kv_close(&kv);
    assert_true(file_size(self->path) > self->before);
}

static void manifests_clear(manifests_t *self) {
    temp_dir_remove(&self->early);
    temp_dir_remove(&self->late);
}

/* Appends the start of the manifest's next record, followed by zeros. */
static void manifest_tear(const manifests_t *self, const char *path) {
    char bytes[200] = "";
    int from = open(self->path, O_RDONLY | O_CLOEXEC);
    assert_int_equal(pread(from, bytes, 12, self->before), 12);
    close(from);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    assert_int_equal(ftruncate(fd, self->before), 0);
    assert_int_equal(pwrite(fd, bytes, sizeof bytes, self->before), sizeof bytes);
    close(fd);
}

static void a_torn_manifest_is_cut(void **state) {
    (void) state;
    manifests_t both;
    char path[600];
    kv_t *kv;
    manifests_make(&both);
    file_find(&both.early, "MANIFEST-", "", path);
    manifest_tear(&both, path);
    assert_true(torn_open(&kv, both.early.path));
    assert_int_equal(batch_last(kv), both.batch);
    kv_close(&kv);
    manifests_clear(&both);
}

/* LevelDB had already acted on the lost record: the log that became a table was removed. */
static void a_manifest_without_its_log_is_refused(void **state) {
    (void) state;
    manifests_t both;
    kv_t *kv;
    manifests_make(&both);
    manifest_tear(&both, both.path);
    assert_int_equal(store_open(&kv, both.late.path, false), DRAX_ECORRUPT);
    assert_int_equal(kv_leveldb_cut(fs_posix(), both.late.path), DRAX_ECORRUPT);
    assert_int_equal(store_open(&kv, both.late.path, false), DRAX_ECORRUPT);
    manifests_clear(&both);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_torn_batch_is_there_or_not),
        cmocka_unit_test(what_follows_damage_goes_too),
        cmocka_unit_test(a_torn_manifest_is_cut),
        cmocka_unit_test(a_manifest_without_its_log_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
