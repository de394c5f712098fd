/* test_node_shared.c: one store for several standbys. A lock of the data directory excludes another
 * thread as it does another process, so one process can play them all. The Python binding's tests
 * have real processes. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

typedef struct user {
    drax_node_standby_t *standby;
    drax_t *store;
} user_t;

static char home[128];

static user_t user_open(node_folder_t *folder) {
    user_t user;
    drax_node_options_t *options = drax_node_options_new();
    (void) snprintf(home, sizeof home, "%s/shared", folder->top);
    assert_int_equal(drax_node_options_set(options, "home", home), 0);
    drax_node_options_unbound_set(options, true);
    assert_int_equal(drax_node_standby_start(&user.standby, options, NULL, NODE_WAIT_MS,
                                             folder->detail, sizeof folder->detail),
                     0);
    drax_node_options_destroy(&options);
    assert_int_equal(drax_new(&user.store, home), 0);
    assert_int_equal(drax_timeout_set(user.store, NODE_WAIT_MS), 0);
    return user;
}

static void user_close(user_t *user) {
    drax_destroy(&user->store);
    drax_node_standby_stop(&user->standby);
}

static void a_standby_takes_over_with_all_writes(void **state) {
    user_t first = user_open(*state), second = user_open(*state);
    value_put(second.store, "k", "before");
    value_expect(first.store, "k", "before");
    user_close(&first);
    value_expect(second.store, "k", "before");
    value_put(second.store, "k", "after");
    user_close(&second);
    user_t third = user_open(*state);
    value_expect(third.store, "k", "after");
    user_close(&third);
}

static void no_standby_creates_a_store_that_was_moved_away(void **state) {
    node_folder_t *folder = *state;
    user_t first = user_open(folder), second = user_open(folder);
    char away[sizeof home + sizeof ".away"];
    value_put(second.store, "k", "kept");
    (void) snprintf(away, sizeof away, "%s.away", home);
    assert_int_equal(rename(home, away), 0);
    user_close(&first);
    const uint64_t end_ms = clock_ms() + NODE_WAIT_MS;
    while (drax_node_standby_check(second.standby, folder->detail, sizeof folder->detail) == 0) {
        assert_true(clock_ms() < end_ms);
        (void) usleep(10000);
    }
    assert_non_null(strstr(folder->detail, home));
    user_close(&second);
    assert_int_not_equal(access(home, F_OK), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_standby_takes_over_with_all_writes, node_folder_setup,
                                        node_folder_teardown),
        cmocka_unit_test_setup_teardown(no_standby_creates_a_store_that_was_moved_away,
                                        node_folder_setup, node_folder_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
