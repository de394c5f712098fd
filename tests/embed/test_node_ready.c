/* test_node_ready.c: the waits succeed only while the node is a member and knows a leader. */
#include <unistd.h>

#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

#define POLL_US 20000

static void unready_await(drax_node_t *node) {
    const uint64_t end_ms = clock_ms() + NODE_WAIT_MS;
    while (drax_node_ready_wait(node, 0) == 0 && clock_ms() < end_ms)
        (void) usleep(POLL_US);
    assert_int_equal(drax_node_ready_wait(node, 100), DRAX_ERR_TIMEOUT);
    assert_int_equal(drax_node_voters_wait(node, 1, 100), DRAX_ERR_TIMEOUT);
}

static void the_waits_follow_the_quorum(void **state) {
    node_trio_t trio;
    node_trio_up(&trio, *state);
    assert_int_equal(drax_node_voters_wait(trio.nodes[2], 3, NODE_WAIT_MS), 0);
    drax_node_stop(&trio.nodes[1]);
    drax_node_stop(&trio.nodes[0]);
    unready_await(trio.nodes[2]);
    trio.nodes[0] = node_up(*state, trio.options[0]);
    assert_int_equal(drax_node_ready_wait(trio.nodes[2], NODE_WAIT_MS), 0);
    /* The voter that is still down counts too. */
    assert_int_equal(drax_node_voters_wait(trio.nodes[2], 3, NODE_WAIT_MS), 0);
    node_trio_down(&trio);
}

static void a_removed_node_is_not_ready(void **state) {
    node_trio_t trio;
    drax_result_t *status;
    node_trio_up(&trio, *state);
    drax_t *stays = node_store(trio.nodes[0]), *leaves = node_store(trio.nodes[2]);
    assert_int_equal(drax_status(leaves, NULL, &status), 0);
    uint64_t id = drax_field_uint(drax_field_find(drax_result_map(status), "node"));
    assert_int_equal(drax_member_remove(stays, id, NULL, NULL), 0);
    unready_await(trio.nodes[2]);
    assert_int_equal(drax_node_voters_wait(trio.nodes[0], 2, NODE_WAIT_MS), 0);
    drax_result_destroy(&status);
    drax_destroy(&stays);
    drax_destroy(&leaves);
    node_trio_down(&trio);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, node_folder_setup, node_folder_teardown)
    const struct CMUnitTest tests[] = {T(the_waits_follow_the_quorum),
                                       T(a_removed_node_is_not_ready)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
