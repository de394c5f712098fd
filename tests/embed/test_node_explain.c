/* test_node_explain.c: an embedded node that does not serve says why, whatever its log level is. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/embed/node_helper.h"
#include "tests/support/ports.h"
#include "tests/support/test.h"

#define POLL_MS 20

/* Waits until the explanation contains `words`, and leaves it in the folder's `detail`. */
static void explanation_await(node_folder_t *folder, drax_node_t *node, const char *words) {
    for (uint64_t end_ms = clock_ms() + NODE_WAIT_MS; clock_ms() < end_ms;) {
        drax_node_explain(node, folder->detail, sizeof folder->detail);
        if (strstr(folder->detail, words))
            return;
        assert_int_equal(drax_node_end_wait(node, POLL_MS, NULL, 0), DRAX_ERR_TIMEOUT);
    }
    fail_msg("expected \"%s\" in: %s", words, folder->detail);
}

static drax_node_t *quiet_start(drax_node_options_t *options) {
    drax_node_t *node;
    assert_int_equal(drax_node_options_set(options, "log-level", "error"), 0);
    assert_int_equal(drax_node_start(&node, options, NULL, 0), 0);
    return node;
}

static void a_silent_peer_is_named(void **state) {
    node_folder_t *folder = *state;
    char peer[32];
    (void) snprintf(peer, sizeof peer, "127.0.0.1:%u", port_reserve());
    drax_node_options_t *options = node_options(folder, "a", peer, NULL);
    drax_node_t *node = quiet_start(options);
    explanation_await(folder, node, peer);
    assert_int_equal(drax_node_connect(node, DRAX_PORT_CLIENTS), DRAX_ERR_USAGE);
    drax_node_stop(&node);
    drax_node_options_destroy(&options);
}

static void a_missing_secret_is_named(void **state) {
    node_folder_t *folder = *state;
    char peer[32], key[128];
    (void) snprintf(key, sizeof key, "%s/key", folder->top);
    assert_int_equal(drax_key_new(key, folder->detail, sizeof folder->detail), 0);
    drax_node_options_t *first = node_options(folder, "a", NULL, peer);
    assert_int_equal(drax_node_options_set(first, "key", key), 0);
    drax_node_t *member = node_up(folder, first);
    explanation_await(folder, member, "the node is a voter");
    drax_node_options_t *second = node_options(folder, "b", peer, NULL);
    drax_node_t *node = quiet_start(second);
    explanation_await(folder, node, "requires authentication");
    assert_non_null(strstr(folder->detail, peer));
    drax_node_stop(&node);
    drax_node_stop(&member);
    drax_node_options_destroy(&first);
    drax_node_options_destroy(&second);
}

static void the_quorum_of_two_voters_is_named(void **state) {
    node_folder_t *folder = *state;
    char peer[32];
    drax_node_options_t *first = node_options(folder, "a", NULL, peer);
    drax_node_options_t *second = node_options(folder, "b", peer, NULL);
    drax_node_t *founder = node_up(folder, first);
    drax_node_t *node = node_up(folder, second);
    assert_int_equal(drax_node_voters_wait(node, 2, NODE_WAIT_MS), 0);
    drax_node_stop(&founder);
    explanation_await(folder, node, "an election needs");
    assert_non_null(strstr(folder->detail, "needs 2 of 2 voters"));
    drax_node_stop(&node);
    drax_node_options_destroy(&first);
    drax_node_options_destroy(&second);
}

static void etcds_data_directory_is_refused(void **state) {
    node_folder_t *folder = *state;
    const char *const names[] = {"a", "a/member", "a/member/snap"};
    char path[128];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        (void) snprintf(path, sizeof path, "%s/%s", folder->top, names[i]);
        assert_int_equal(mkdir(path, 0700), 0);
    }
    (void) snprintf(path, sizeof path, "%s/a/member/snap/db", folder->top);
    assert_int_equal(mknod(path, S_IFREG | 0600, 0), 0);
    drax_node_options_t *options = node_options(folder, "a", NULL, NULL);
    drax_node_t *node;
    assert_int_equal(drax_node_start(&node, options, folder->detail, sizeof folder->detail),
                     DRAX_ERR_USAGE);
    assert_non_null(strstr(folder->detail, "contains etcd's data"));
    (void) snprintf(path, sizeof path, "%s/a/run", folder->top);
    assert_int_not_equal(access(path, F_OK), 0);
    drax_node_options_destroy(&options);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, node_folder_setup, node_folder_teardown)
    const struct CMUnitTest tests[] = {T(a_silent_peer_is_named), T(a_missing_secret_is_named),
                                       T(the_quorum_of_two_voters_is_named),
                                       T(etcds_data_directory_is_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
