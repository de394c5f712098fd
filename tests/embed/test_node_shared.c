/* test_node_shared.c: one store for several standbys. A lock of the data directory excludes another
 * thread as it does another process, so one process can play them all. The Python binding's tests
 * have real processes. */
#include <poll.h>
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

/* Returns the result of drax_node_standby_start. `options` must have the home "shared". */
static int user_open_with(user_t *user, node_folder_t *folder, const drax_node_options_t *options) {
    (void) snprintf(home, sizeof home, "%s/shared", folder->top);
    int error = drax_node_standby_start(&user->standby, options, NULL, NODE_WAIT_MS, folder->detail,
                                        sizeof folder->detail);
    if (error)
        return error;
    assert_int_equal(drax_new(&user->store, home), 0);
    assert_int_equal(drax_timeout_set(user->store, NODE_WAIT_MS), 0);
    return 0;
}

static user_t user_open(node_folder_t *folder) {
    user_t user;
    drax_node_options_t *options = node_options(folder, "shared", NULL, NULL);
    drax_node_options_unbound_set(options, true);
    assert_int_equal(user_open_with(&user, folder, options), 0);
    drax_node_options_destroy(&options);
    return user;
}

/* Waits until the standby's report does or does not contain `text`. */
static void report_wait(const user_t *user, node_folder_t *folder, const char *text, bool wanted) {
    for (const uint64_t end_ms = clock_ms() + NODE_WAIT_MS;; (void) usleep(10000)) {
        (void) drax_node_standby_check(user->standby, folder->detail, sizeof folder->detail);
        if ((strstr(folder->detail, text) != NULL) == wanted)
            return;
        assert_true(clock_ms() < end_ms);
    }
}

static void entry_move(const node_folder_t *folder, const char *from, const char *to,
                       const char *name) {
    char old_path[256], new_path[256];
    (void) snprintf(old_path, sizeof old_path, "%s/%s/%s", folder->top, from, name);
    (void) snprintf(new_path, sizeof new_path, "%s/%s/%s", folder->top, to, name);
    assert_int_equal(rename(old_path, new_path), 0);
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
    report_wait(&second, folder, home, true);
    user_close(&second);
    assert_int_not_equal(access(home, F_OK), 0);
}

static void an_open_is_compared_with_the_settings_of_the_present_run(void **state) {
    node_folder_t *folder = *state;
    drax_node_options_t *before = node_options(folder, "shared", NULL, NULL);
    drax_node_options_t *now = node_options(folder, "shared", NULL, NULL);
    user_t first, second;
    assert_int_equal(user_open_with(&first, folder, before), 0);
    user_close(&first);
    assert_int_equal(user_open_with(&first, folder, now), 0);
    assert_int_equal(user_open_with(&second, folder, before), DRAX_ERR_USAGE);
    assert_int_equal(user_open_with(&second, folder, now), 0);
    user_close(&second);
    user_close(&first);
    drax_node_options_destroy(&before);
    drax_node_options_destroy(&now);
}

static void a_standby_keeps_to_a_cluster_that_formed_after_its_open(void **state) {
    static const char *const names[] = {"identity", "journal", "state"};
    node_folder_t *folder = *state;
    char addr[32];
    drax_node_options_t *options[] = {node_options(folder, "founder", NULL, addr),
                                      node_options(folder, "shared", addr, NULL),
                                      node_options(folder, "other", NULL, NULL)};
    drax_node_t *node = node_up(folder, options[2]);
    drax_node_stop(&node);
    user_t first, second;
    assert_int_equal(user_open_with(&first, folder, options[1]), 0);
    assert_int_equal(user_open_with(&second, folder, options[1]), 0);
    node = node_up(folder, options[0]);
    value_put(second.store, "k", "v");

    /* Without the notice, the standby goes on looking, but cannot take over. */
    entry_move(folder, "shared/run", ".", "notice");
    user_close(&first);
    report_wait(&second, folder, "run/notice", true);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        entry_move(folder, "shared", ".", names[i]);
        entry_move(folder, "other", "shared", names[i]);
    }
    entry_move(folder, ".", "shared/run", "notice");
    report_wait(&second, folder, "run/notice", false);
    assert_non_null(strstr(folder->detail, "no longer holds the store"));
    user_close(&second);
    drax_node_stop(&node);
    for (size_t i = 0; i < sizeof options / sizeof(drax_node_options_t *); i++)
        drax_node_options_destroy(&options[i]);
}

static void a_standby_takes_over_a_restored_store_with_ports(void **state) {
    node_folder_t *folder = *state;
    char file[sizeof folder->top + sizeof "/saved"];
    (void) snprintf(file, sizeof file, "%s/saved", folder->top);
    user_t first = user_open(folder), second = {0};
    value_put(first.store, "k", "saved");
    assert_int_equal(drax_node_snapshot_save(first.store, file, NULL, NULL, 0), 0);
    user_close(&first);
    char away[sizeof home + sizeof ".away"];
    (void) snprintf(away, sizeof away, "%s.away", home);
    assert_int_equal(rename(home, away), 0);
    drax_node_options_t *options = node_options(folder, "shared", NULL, NULL);
    assert_int_equal(drax_node_restore_by_clock(options, file, NULL, NULL, 0), 0);
    assert_int_equal(user_open_with(&first, folder, options), 0);
    assert_int_equal(user_open_with(&second, folder, options), 0);
    user_close(&first);
    value_expect(second.store, "k", "saved");
    user_close(&second);
    drax_node_options_destroy(&options);
}

static const char *response_read(const user_t *user, drax_standby_request_t request) {
    static char response[1 << 18];
    struct pollfd item = {drax_node_standby_request(user->standby, request), POLLIN, 0};
    assert_true(item.fd >= 0);
    for (size_t size = 0; size == 0 || response[size - 1];) {
        assert_int_equal(poll(&item, 1, NODE_WAIT_MS), 1);
        const ssize_t part = read(item.fd, response + size, sizeof response - size);
        assert_true(part > 0);
        size += (size_t) part;
    }
    assert_int_equal(close(item.fd), 0);
    return response;
}

static void a_standby_reaches_the_calls_of_the_nodes_process(void **state) {
    user_t first = user_open(*state), second = user_open(*state);
    value_put(first.store, "k", "v");
    const char *metrics = response_read(&second, DRAX_STANDBY_METRICS);
    assert_memory_equal(metrics, "0 # ", 4);
    assert_non_null(strstr(metrics, "drax_requests_total{method=\"put\",code=\"OK\"} 1\n"));
    assert_string_equal(response_read(&second, DRAX_STANDBY_KEY_RELOAD),
                        "-2 the node has no cluster secret file");
    user_close(&second);
    user_close(&first);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, node_folder_setup, node_folder_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_standby_takes_over_with_all_writes),
        TEST(a_standby_reaches_the_calls_of_the_nodes_process),
        TEST(no_standby_creates_a_store_that_was_moved_away),
        TEST(an_open_is_compared_with_the_settings_of_the_present_run),
        TEST(a_standby_keeps_to_a_cluster_that_formed_after_its_open),
        TEST(a_standby_takes_over_a_restored_store_with_ports),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
