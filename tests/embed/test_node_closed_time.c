/* test_node_closed_time.c: TTLs run while a store without ports is closed. */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

#define TTL_MS 1000U
#define KEYS 3000U /* more than one entry can expire */

static drax_node_options_t *options_of(const node_folder_t *folder) {
    drax_node_options_t *options = node_options(folder, "data", NULL, NULL);
    drax_node_options_unbound_set(options, true);
    return options;
}

static void put_done(void *count, int error, const char *detail, const drax_result_t *result) {
    (void) detail;
    (void) result;
    assert_int_equal(error, 0);
    ++*(unsigned *) count;
}

/* The key that is written last, and so expires last, is "token". */
static void keys_put(drax_t *store) {
    drax_options_t *ttl = drax_options_new();
    unsigned done = 0;
    drax_options_ttl_set(ttl, (uint64_t) 3600 * TTL_MS);
    assert_int_equal(drax_put(store, DRAX_TEXT("lasting"), DRAX_TEXT("v"), ttl, NULL), 0);
    drax_options_ttl_set(ttl, TTL_MS);
    for (unsigned sent = 0; done < KEYS;) {
        char key[16];
        size_t size = (size_t) snprintf(key, sizeof key, "k%u", sent);
        if (sent < KEYS && drax_put_submit(store, key, size, "", 0, ttl, put_done, &done) == 0)
            sent++;
        else
            (void) drax_poll(store, NODE_WAIT_MS);
    }
    assert_int_equal(drax_put(store, DRAX_TEXT("token"), DRAX_TEXT("v"), ttl, NULL), 0);
    drax_options_destroy(&ttl);
}

/* Leaves a store whose keys, and the lease of the key "job", have expired since it was closed. */
static drax_node_options_t *overdue_store_make(node_folder_t *folder) {
    drax_node_options_t *options = options_of(folder);
    drax_node_t *node = node_up(folder, options);
    drax_t *store = node_store(node);
    drax_result_t *lease;
    keys_put(store);
    assert_int_equal(drax_lease_grant(store, (uint64_t) 2 * TTL_MS, NULL, &lease), 0);
    drax_options_t *leased = drax_options_new();
    drax_options_lease_set(leased, drax_result_lease(lease));
    const int error = drax_put(store, DRAX_TEXT("job"), DRAX_TEXT("v"), leased, NULL);
    assert_true(error == 0 || error == DRAX_ERR_LEASE_NOT_FOUND); /* on a very slow machine */
    drax_options_destroy(&leased);
    drax_result_destroy(&lease);
    drax_destroy(&store);
    drax_node_stop(&node);
    (void) usleep(TTL_MS * 4000);
    return options;
}

static void a_node_can_be_stopped_while_it_catches_up(void **state) {
    node_folder_t *folder = *state;
    drax_node_options_t *options = overdue_store_make(folder);
    drax_node_t *node;
    drax_node_options_start_wait_set(options, false);
    assert_int_equal(drax_node_start(&node, options, folder->detail, sizeof folder->detail), 0);
    drax_node_stop(&node);
    node = node_up(folder, options);
    drax_t *store = node_store(node);
    assert_int_equal(drax_get(store, DRAX_TEXT("token"), NULL, NULL), DRAX_ERR_KEY_NOT_FOUND);
    drax_destroy(&store);
    drax_node_stop(&node);
    drax_node_options_destroy(&options);
}

static void the_first_call_finds_no_overdue_key(void **state) {
    node_folder_t *folder = *state;
    drax_node_options_t *options = overdue_store_make(folder);
    drax_node_t *node;
    drax_node_options_start_wait_set(options, false);
    assert_int_equal(drax_node_start(&node, options, folder->detail, sizeof folder->detail), 0);
    drax_t *store = node_store(node);
    drax_options_t *stale = drax_options_new();
    drax_options_stale_set(stale, true);
    assert_int_equal(drax_get(store, DRAX_TEXT("token"), stale, NULL), DRAX_ERR_KEY_NOT_FOUND);
    assert_int_equal(drax_get(store, DRAX_TEXT("job"), stale, NULL), DRAX_ERR_KEY_NOT_FOUND);
    value_expect(store, "lasting", "v");
    drax_options_destroy(&stale);
    drax_destroy(&store);
    drax_node_stop(&node);
    drax_node_options_destroy(&options);
}

static void a_start_waits_until_the_overdue_keys_are_gone(void **state) {
    node_folder_t *folder = *state;
    drax_node_options_t *options = overdue_store_make(folder);
    drax_node_t *node;
    assert_int_equal(drax_node_start(&node, options, folder->detail, sizeof folder->detail), 0);
    assert_false(drax_node_starting(node));
    drax_node_stop(&node);
    drax_node_options_destroy(&options);
}

static atomic_bool disk_is_slow;

/* Makes the catch-up, which takes several syncs, last much longer than a standby's start. */
DRAX_API int fdatasync(int fd) {
    if (disk_is_slow)
        (void) usleep(400'000);
    return (int) syscall(SYS_fdatasync, fd);
}

static void a_standby_waits_for_the_node_of_another(void **state) {
    node_folder_t *folder = *state;
    drax_node_options_t *options = overdue_store_make(folder);
    drax_node_standby_t *first, *second;
    disk_is_slow = true;
    drax_node_options_start_wait_set(options, false);
    assert_int_equal(drax_node_standby_start(&first, options, NULL, NODE_WAIT_MS, NULL, 0), 0);
    const bool began = drax_node_standby_starting(first);
    drax_node_options_start_wait_set(options, true);
    assert_int_equal(drax_node_standby_start(&second, options, NULL, NODE_WAIT_MS, NULL, 0), 0);
    const bool starting = drax_node_standby_starting(first);
    disk_is_slow = false;
    drax_node_standby_stop(&second);
    drax_node_standby_stop(&first);
    assert_true(began);
    assert_false(starting);
    drax_node_options_destroy(&options);
}

static void a_node_with_ports_keeps_no_clock(void **state) {
    node_folder_t *folder = *state;
    char path[sizeof folder->top + sizeof "/data/run/clock"];
    (void) snprintf(path, sizeof path, "%s/data/run/clock", folder->top);
    drax_node_options_t *options = options_of(folder);
    for (int unbound = 0; unbound < 2; unbound++) {
        drax_node_options_unbound_set(options, unbound);
        drax_node_t *node = node_up(folder, options);
        drax_node_stop(&node);
        assert_int_equal(access(path, F_OK) == 0, unbound);
    }
    drax_node_options_destroy(&options);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_first_call_finds_no_overdue_key, node_folder_setup,
                                        node_folder_teardown),
        cmocka_unit_test_setup_teardown(a_node_can_be_stopped_while_it_catches_up,
                                        node_folder_setup, node_folder_teardown),
        cmocka_unit_test_setup_teardown(a_start_waits_until_the_overdue_keys_are_gone,
                                        node_folder_setup, node_folder_teardown),
        cmocka_unit_test_setup_teardown(a_standby_waits_for_the_node_of_another, node_folder_setup,
                                        node_folder_teardown),
        cmocka_unit_test_setup_teardown(a_node_with_ports_keeps_no_clock, node_folder_setup,
                                        node_folder_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
