/* test_home_shadow.c: copying and linking a data directory's files, also with read errors. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/fs/fs.h"
#include "store/home/home.h"
#include "store/home/shadow.h"
#include "tests/support/test.h"

#define FILE_BYTES (3u << 20)
#define PAGE 4096u
#define BAD (((size_t) 2 << 20) + (size_t) 5 * PAGE)

/* The page of any file that cannot be read. */
static off_t bad_page = -1;

/* NOLINTBEGIN(bugprone-reserved-identifier): these names are the linker's. */
ssize_t __real_pread(int fd, void *data, size_t size, off_t offset);
ssize_t __wrap_pread(int fd, void *data, size_t size, off_t offset);
ssize_t __wrap_pread(int fd, void *data, size_t size, off_t offset) {
    if (bad_page < offset || bad_page >= offset + (off_t) size)
        return __real_pread(fd, data, size, offset);
    errno = EIO;
    return -1;
}
/* NOLINTEND(bugprone-reserved-identifier) */

typedef struct {
    char top[64], home[80], to[80], detail[512], warned[1024];
    log_t log;
} fixture_t;

static void on_log(void *hint, log_level_t level, const char *actor, const char *text) {
    fixture_t *f = hint;
    (void) actor;
    assert_int_equal(level, LOG_LEVEL_WARNING);
    (void) snprintf(f->warned + strlen(f->warned), sizeof f->warned - strlen(f->warned), "%s\n",
                    text);
}

static void file_make(const fixture_t *f, const char *name, const void *data, size_t size) {
    char path[256];
    (void) snprintf(path, sizeof path, "%s/%s", f->home, name);
    FILE *file = fopen(path, "w");
    require(file);
    assert_int_equal(fwrite(data, 1, size, file), size);
    assert_int_equal(fclose(file), 0);
}

static uint8_t *file_load(const fixture_t *f, const char *name, size_t size) {
    char path[256];
    size_t got;
    (void) snprintf(path, sizeof path, "%s/%s", f->to, name);
    uint8_t *data = malloc(size + 1);
    assert_non_null(data);
    assert_int_equal(fs_load(fs_posix(), path, data, size + 1, &got), 0);
    assert_int_equal(got, size);
    return data;
}

static int setup(void **state) {
    static const char *const folders[] = {"",
                                          "/journal",
                                          "/state",
                                          "/state/00000003",
                                          "/state/00000003/large",
                                          "/state/00000003/values"};
    fixture_t *f = calloc(1, sizeof *f);
    assert_non_null(f);
    (void) snprintf(f->top, sizeof f->top, "/tmp/drax-shadow-XXXXXX");
    assert_non_null(mkdtemp(f->top));
    (void) snprintf(f->home, sizeof f->home, "%s/home", f->top);
    (void) snprintf(f->to, sizeof f->to, "%s/to", f->top);
    f->log = (log_t){.level = LOG_LEVEL_DEBUG, .sink = on_log, .hint = f};
    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
        char path[256];
        (void) snprintf(path, sizeof path, "%s%s", f->home, folders[i]);
        assert_int_equal(mkdir(path, 0700), 0);
    }
    bad_page = -1;
    *state = f;
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    assert_int_equal(fs_posix()->remove_tree(NULL, f->top), 0);
    free(f);
    return 0;
}

static void test_newer_release(void **state) {
    fixture_t *f = *state;
    const home_identity_t identity = {.cluster = 5, .node = 6, .level = LEVEL_LAST + 1};
    file_make(f, "journal/0000000000000001.seg", "journal", 7);
    assert_int_equal(home_identity_save(fs_posix(), f->home, &identity), 0);
    assert_int_equal(home_shadow(f->home, f->to, &f->log, f->detail, sizeof f->detail),
                     DRAX_EVERSION);
}

static void test_copies_and_links(void **state) {
    fixture_t *f = *state;
    const home_identity_t identity = {.cluster = 5, .node = 6};
    const home_current_t current = {.number = 3, .index = 7, .term = 8};
    home_identity_t who;
    home_current_t found;
    char path[256];
    struct stat status;
    file_make(f, "journal/0000000000000001.seg", "journal", 7);
    file_make(f, "journal/spare", "spare", 5);
    file_make(f, "state/00000003/000005.ldb", "table", 5);
    file_make(f, "state/00000003/large/0000000000000001.val", "value", 5);
    file_make(f, "state/00000003/values/00000001.vlog", "values", 6);
    assert_int_equal(home_identity_save(fs_posix(), f->home, &identity), 0);
    assert_int_equal(home_current_save(fs_posix(), f->home, &current), 0);
    for (int again = 0; again < 2; again++) /* an earlier shadow is removed */
        assert_int_equal(home_shadow(f->home, f->to, &f->log, f->detail, sizeof f->detail), 0);
    assert_string_equal(f->warned, "");
    free(file_load(f, "journal/0000000000000001.seg", 7));
    assert_int_equal(home_identity_load(fs_posix(), f->to, &who), 0);
    assert_int_equal(home_current_load(fs_posix(), f->to, &found), 0);
    assert_true(who.node == 6 && found.number == 3 && found.index == 7);
    (void) snprintf(path, sizeof path, "%s/journal/spare", f->to);
    assert_int_equal(access(path, F_OK), -1);

    (void) snprintf(path, sizeof path, "%s/state/00000003/000005.ldb", f->to);
    assert_int_equal(lstat(path, &status), 0);
    assert_true(S_ISLNK(status.st_mode));
    (void) snprintf(path, sizeof path, "%s/state/00000003/values/00000001.vlog", f->to);
    assert_int_equal(lstat(path, &status), 0);
    assert_true(S_ISLNK(status.st_mode));
    fs_t fs = fs_posix_shadow();
    fs_file_t *file;
    struct iovec part = {.iov_base = path, .iov_len = 1};
    (void) snprintf(path, sizeof path, "%s/state/00000003/large/0000000000000001.val", f->to);
    assert_int_equal(fs.open(fs.self, path, false, &file), 0);
    assert_int_equal(fs.pwritev(file, &part, 1, 0), DRAX_EIO);
    fs.close(&file);
    assert_int_equal(fs.rename(fs.self, path, f->detail), DRAX_EIO);
    assert_int_equal(fs.remove(fs.self, path), 0);
    (void) snprintf(path, sizeof path, "%s/state/00000003/large/0000000000000001.val", f->home);
    assert_int_equal(access(path, F_OK), 0);
}

static void test_a_page_that_cannot_be_read(void **state) {
    fixture_t *f = *state;
    static uint8_t data[FILE_BYTES];
    memset(data, 0x5a, sizeof data);
    memset(data + (1u << 20), 0, 1u << 20); /* becomes a hole */
    file_make(f, "journal/0000000000000001.seg", data, sizeof data);
    bad_page = BAD;
    assert_int_equal(home_shadow(f->home, f->to, &f->log, f->detail, sizeof f->detail), 0);
    assert_non_null(strstr(f->warned, "1.seg cannot be read from 2097152 on: Input/output error"));
    assert_non_null(strstr(f->warned, "the file identity is missing or damaged"));
    bad_page = -1;
    uint8_t *copy = file_load(f, "journal/0000000000000001.seg", sizeof data);
    memset(data + BAD, 0, PAGE);
    assert_memory_equal(copy, data, sizeof data);
    free(copy);
}

static void test_no_node(void **state) {
    fixture_t *f = *state;
    char path[256];
    (void) snprintf(path, sizeof path, "%s/state/00000003", f->home);
    assert_int_equal(fs_posix()->remove_tree(NULL, path), 0);
    assert_int_equal(home_shadow(f->home, f->to, &f->log, f->detail, sizeof f->detail),
                     DRAX_ENOTFOUND);
    assert_non_null(strstr(f->detail, "holds no node"));
    (void) snprintf(path, sizeof path, "%s/no/such", f->top);
    assert_int_equal(home_shadow(f->home, path, &f->log, f->detail, sizeof f->detail), DRAX_EIO);
    assert_non_null(strstr(f->detail, "No such file"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_copies_and_links, setup, teardown),
        cmocka_unit_test_setup_teardown(test_newer_release, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_page_that_cannot_be_read, setup, teardown),
        cmocka_unit_test_setup_teardown(test_no_node, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
