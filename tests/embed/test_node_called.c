/* test_node_called.c: an embedded node that lost its data directory bootstraps a cluster, and joins
 * the old one when that contacts it. This happens in the host's process, without a supervisor. */
#include <stdio.h>
#include <string.h>

#include "store/fs/fs.h"
#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

static bool has(drax_t *store, const char *key) {
    return drax_get(store, key, strlen(key), NULL, NULL) == 0;
}

static void the_founder_joins_again(void **state) {
    node_folder_t *folder = *state;
    node_trio_t trio;
    char home[128];
    node_trio_up(&trio, folder);
    drax_t *store = node_store(trio.nodes[1]);
    value_put(store, "key", "value");
    drax_destroy(&store);
    drax_node_stop(&trio.nodes[0]);
    (void) snprintf(home, sizeof home, "%s/a", folder->top);
    assert_int_equal(fs_posix()->remove_tree(fs_posix()->self, home), 0);
    trio.nodes[0] = node_up(folder, trio.options[0]);
    store = node_store(trio.nodes[0]);
    for (uint64_t end_ms = clock_ms() + NODE_WAIT_MS; !has(store, "key");)
        assert_true(clock_ms() < end_ms);
    voters_wait(store, NODE_TRIO);
    value_put(store, "key", "other");
    drax_destroy(&store);
    node_trio_down(&trio);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_founder_joins_again, node_folder_setup,
                                        node_folder_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
