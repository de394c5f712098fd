/* test_client_descriptors.c: libdrax in a program that is short of file descriptors. libzmq aborts
 * in some such cases, which would end this test. */
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "drax.h"
#include "tests/support/ports.h"
#include "tests/support/test.h"

#define DESCRIPTORS 128
#define ENOUGH 16 /* for a new client */

static char nobody[32]; /* an address where no node listens */
static int hoard[DESCRIPTORS], hoarded;

static void descriptors_free(int count) {
    for (; count > 0 && hoarded > 0; count--)
        assert_int_equal(close(hoard[--hoarded]), 0);
}

static void descriptors_leave(int count) {
    while (hoarded < DESCRIPTORS && (hoard[hoarded] = dup(STDERR_FILENO)) >= 0)
        hoarded++;
    descriptors_free(count);
}

static void put_fails(drax_t *drax) {
    assert_int_equal(drax_timeout_set(drax, 20), 0);
    assert_int_equal(drax_put(drax, DRAX_TEXT("k"), DRAX_TEXT("v"), NULL, NULL),
                     DRAX_ERR_UNAVAILABLE);
}

static void test_too_few_for_a_client(void **state) {
    (void) state;
    for (int left = 0; left <= ENOUGH; left++) {
        drax_t *drax;
        descriptors_leave(left);
        int error = drax_new(&drax, nobody);
        if (error == 0)
            put_fails(drax);
        drax_destroy(&drax);
        descriptors_free(DESCRIPTORS);
        assert_int_equal(error, left < ENOUGH ? DRAX_ERR_SYSTEM : 0);
    }
}

static void test_too_few_for_the_first_call(void **state) {
    (void) state;
    for (int left = 0; left <= ENOUGH; left++) {
        drax_t *drax;
        assert_int_equal(drax_new(&drax, nobody), 0);
        descriptors_leave(left);
        put_fails(drax);
        descriptors_free(DESCRIPTORS);
        drax_destroy(&drax);
    }
}

int main(void) {
    struct rlimit limit;
    snprintf(nobody, sizeof nobody, "127.0.0.1:%u", port_reserve());
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return 1;
    limit.rlim_cur = DESCRIPTORS;
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
        return 1;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_too_few_for_the_first_call),
        cmocka_unit_test(test_too_few_for_a_client),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
