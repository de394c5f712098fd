/* test_home_causes.c: a lock that cannot be taken says why, and only a held one is "in use". */
#include <errno.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>

#include "broker/error.h"
#include "store/home/claim.h"
#include "tests/support/kv_helper.h"
#include "tests/support/test.h"

static int flock_error;
static char detail[LIMIT_PATH_BYTES];

/* Replaces the C library's, for a file system such as NFS without a lock service. */
int flock(int fd, int operation) { // NOLINT(readability-inconsistent-declaration-parameter-name)
    (void) fd;
    (void) operation;
    errno = flock_error;
    return -1;
}

static int lock_try(int error) {
    temp_dir_t home;
    int fd;
    temp_dir_make(&home);
    flock_error = error;
    int rc = home_lock(&fd, home.path, "lock", detail, sizeof detail);
    assert_int_equal(fd, -1);
    temp_dir_remove(&home);
    return rc;
}

static void only_a_held_lock_is_in_use(void **state) {
    (void) state;
    assert_int_equal(lock_try(ENOLCK), DRAX_EIO);
    assert_non_null(strstr(detail, strerror(ENOLCK)));
    assert_int_equal(lock_try(EWOULDBLOCK), DRAX_EINUSE);
    assert_non_null(strstr(detail, "lock file"));
}

static void a_lack_of_descriptors_is_no_disk_failure(void **state) {
    (void) state;
    struct rlimit usual;
    int fd;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &usual), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, usual.rlim_max}), 0);
    int rc = home_lock(&fd, "/dev/null", "lock", detail, sizeof detail);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &usual), 0);
    assert_int_equal(rc, DRAX_EMFILE);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_held_lock_is_in_use),
        cmocka_unit_test(a_lack_of_descriptors_is_no_disk_failure),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
