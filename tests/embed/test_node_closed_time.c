/* test_node_closed_time.c: TTLs run while a store without ports is closed. */
#include <stdio.h>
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

static void the_first_call_finds_no_overdue_key(void **state) {
    node_folder_t *folder = *state;
    drax_node_options_t *options = options_of(folder);
    drax_node_t *node = node_up(folder, options);
    drax_t *store = node_store(node);
    keys_put(store);
    drax_destroy(&store);
    drax_node_stop(&node);
    (void) usleep(TTL_MS * 3000);

    /* A node may also be stopped while it catches up. */
    assert_int_equal(drax_node_start(&node, options, folder->detail, sizeof folder->detail), 0);
    drax_node_stop(&node);

    assert_int_equal(drax_node_start(&node, options, folder->detail, sizeof folder->detail), 0);
    store = node_store(node);
    drax_options_t *stale = drax_options_new();
    drax_options_stale_set(stale, true);
    assert_int_equal(drax_get(store, DRAX_TEXT("token"), stale, NULL), DRAX_ERR_KEY_NOT_FOUND);
    value_expect(store, "lasting", "v");
    drax_options_destroy(&stale);
    drax_destroy(&store);
    drax_node_stop(&node);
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
        cmocka_unit_test_setup_teardown(a_node_with_ports_keeps_no_clock, node_folder_setup,
                                        node_folder_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
