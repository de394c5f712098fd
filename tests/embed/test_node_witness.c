/* test_node_witness.c: which embedded nodes have a witness file, and what it detects. */
#include <glob.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

typedef struct {
    char text[128];
} path_t;

static path_t path_of(const node_folder_t *folder, const char *name) {
    path_t path;
    snprintf(path.text, sizeof path.text, "%s/%s", folder->top, name);
    return path;
}

static int setup(void **state) {
    node_folder_setup(state);
    return setenv("XDG_STATE_HOME", path_of(*state, "state").text, 1);
}

/* Files that exist keep their inodes, as after the rollback of a volume. */
static void files_copy(const node_folder_t *folder, const char *from, const char *to) {
    path_t source = path_of(folder, from), target = path_of(folder, to);
    char *argv[] = {(char[]){"cp"}, (char[]){"-aT"}, source.text, target.text, nullptr};
    pid_t pid;
    int status;
    assert_int_equal(posix_spawnp(&pid, argv[0], nullptr, nullptr, argv, environ), 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

/* The name of a witness file is the hash of its data directory, and the node's id. */
static size_t witnesses_count(const node_folder_t *folder) {
    glob_t found = {};
    (void) glob(path_of(folder, "state/drax/[0-9a-f]*-[0-9]*").text, 0, nullptr, &found);
    const size_t count = found.gl_pathc;
    globfree(&found);
    return count;
}

static void write_through(drax_node_t *node, const char *key) {
    drax_t *store = node_store(node);
    assert_int_equal(drax_timeout_set(store, NODE_WAIT_MS), 0);
    value_put(store, key, "yes");
    drax_destroy(&store);
}

/* Runs a node once, and destroys its options. */
static void single_run(node_folder_t *folder, drax_node_options_t *options) {
    drax_node_t *node = node_up(folder, options);
    write_through(node, "k");
    drax_node_stop(&node);
    drax_node_options_destroy(&options);
}

static void a_restored_node_waits_for_the_voter_that_has_its_writes(void **state) {
    node_folder_t *folder = *state;
    node_trio_t trio = {};
    node_trio_up(&trio, folder);
    for (size_t i = 0; i < NODE_TRIO; i++)
        write_through(trio.nodes[i], "first");
    drax_node_stop(&trio.nodes[2]);
    drax_node_stop(&trio.nodes[0]);
    files_copy(folder, "a", "backup");
    trio.nodes[0] = node_up(folder, trio.options[0]);
    write_through(trio.nodes[0], "paid");
    drax_node_stop(&trio.nodes[0]);
    drax_node_stop(&trio.nodes[1]);
    files_copy(folder, "backup", "a");

    assert_int_equal(drax_node_start(&trio.nodes[0], trio.options[0], nullptr, 0), 0);
    assert_int_equal(drax_node_start(&trio.nodes[2], trio.options[2], nullptr, 0), 0);
    const int elected = drax_node_ready_wait(trio.nodes[2], 4000); /* five election timeouts */
    trio.nodes[1] = node_up(folder, trio.options[1]);
    drax_t *store = node_store(trio.nodes[1]);
    assert_int_equal(drax_timeout_set(store, NODE_WAIT_MS), 0);
    const int found = drax_get(store, DRAX_TEXT("paid"), nullptr, nullptr);
    drax_destroy(&store);
    node_trio_down(&trio);
    assert_int_equal(elected, DRAX_ERR_TIMEOUT);
    assert_int_equal(found, 0);
}

static bool nowhere_route(void *, drax_node_port_t, const char *, char *, size_t) {
    return false;
}

static void only_a_node_that_can_have_peers_gets_one_by_default(void **state) {
    drax_node_options_t *options = node_options(*state, "unbound", nullptr, nullptr);
    drax_node_options_unbound_set(options, true);
    single_run(*state, options);
    assert_int_equal(witnesses_count(*state), 0);

    single_run(*state, node_options(*state, "bound", nullptr, nullptr));
    assert_int_equal(witnesses_count(*state), 1);

    options = node_options(*state, "carried", nullptr, nullptr);
    drax_node_options_unbound_set(options, true);
    drax_node_options_transport_set(options, nowhere_route, nullptr);
    single_run(*state, options);
    assert_int_equal(witnesses_count(*state), 2);
}

static void the_setting_overrules_the_default(void **state) {
    drax_node_options_t *options = node_options(*state, "bound", nullptr, nullptr);
    assert_int_equal(drax_node_options_set(options, "witness-dir", "none"), 0);
    single_run(*state, options);
    assert_int_equal(access(path_of(*state, "state").text, F_OK), -1);

    options = node_options(*state, "unbound", nullptr, nullptr);
    drax_node_options_unbound_set(options, true);
    const path_t directory = path_of(*state, "state/drax");
    assert_int_equal(drax_node_options_set(options, "witness_dir", directory.text), 0);
    single_run(*state, options);
    assert_int_equal(witnesses_count(*state), 1);
}

static void a_node_serves_without_a_place_for_it(void **state) {
    /* Even root cannot write below a plain file. */
    assert_int_equal(mknod(path_of(*state, "state").text, S_IFREG | 0600, 0), 0);
    single_run(*state, node_options(*state, "a", nullptr, nullptr));
    assert_int_equal(unsetenv("XDG_STATE_HOME"), 0);
    assert_int_equal(unsetenv("HOME"), 0);
    single_run(*state, node_options(*state, "b", nullptr, nullptr));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, node_folder_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_restored_node_waits_for_the_voter_that_has_its_writes),
        TEST(only_a_node_that_can_have_peers_gets_one_by_default),
        TEST(the_setting_overrules_the_default),
        TEST(a_node_serves_without_a_place_for_it),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
