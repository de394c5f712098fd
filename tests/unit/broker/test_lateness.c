/* test_lateness.c: when a node counts as late. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/lateness.h"

static void waiting_entries_alone_are_not_late(void **unused) {
    (void) unused;
    lateness_t lateness = {0};
    assert_false(lateness_update(&lateness, 5, 5, 1000, LATENESS_MS));
    for (uint64_t step = 0; step < 20; step++) /* the first one comes after an idle time */
        assert_false(
            lateness_update(&lateness, 5 + step, 7 + step, 9000 + 100 * step, LATENESS_MS));
}

static void late_until_entries_are_applied_in_time_again(void **unused) {
    (void) unused;
    lateness_t lateness = {0};
    assert_false(lateness_update(&lateness, 0, 10, 1000, LATENESS_MS));
    assert_true(lateness_update(&lateness, 9, 20, 1000 + LATENESS_MS, LATENESS_MS));
    assert_true(lateness_update(&lateness, 10, 30, 2000, LATENESS_MS));
    assert_true(lateness_update(&lateness, 29, 40, 2100, LATENESS_MS));
    assert_false(lateness_update(&lateness, 30, 50, 2200, LATENESS_MS));
    assert_true(lateness_update(&lateness, 31, 50, 3000, LATENESS_MS));
    assert_false(lateness_update(&lateness, 50, 50, 4000, LATENESS_MS));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_entries_alone_are_not_late),
        cmocka_unit_test(late_until_entries_are_applied_in_time_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
