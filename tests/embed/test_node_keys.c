/* test_node_keys.c: embedded nodes with a key: the host is an administrator, others are users. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

#define PATH_BYTES 128

static drax_node_t *keyed_up(node_folder_t *folder, const char *name, const char *key,
                             const char *peer, char addr[32]) {
    drax_node_options_t *options = node_options(folder, name, peer, addr);
    assert_int_equal(drax_node_options_set(options, "key", key), 0);
    drax_node_t *node = node_up(folder, options);
    drax_node_options_destroy(&options);
    return node;
}

static drax_t *user_make(node_folder_t *folder, drax_t *admin) {
    char file[PATH_BYTES], public_key[DRAX_PUBLIC_KEY_BYTES];
    drax_options_t *rights = drax_options_new();
    drax_t *user;
    snprintf(file, sizeof file, "%s/app.drax", folder->top);
    assert_int_equal(
        drax_credentials_new(admin, file, public_key, folder->detail, sizeof folder->detail), 0);
    assert_int_equal(drax_options_public_key_add(rights, public_key), 0);
    assert_int_equal(drax_options_write_add(rights, "app", 3), 0);
    assert_int_equal(drax_user_add(admin, "app", rights, NULL), 0);
    drax_options_destroy(&rights);
    assert_int_equal(drax_new(&user, file), 0);
    return user;
}

static void test_the_host_lets_users_in(void **state) {
    node_folder_t *folder = *state;
    char key[PATH_BYTES], addr[32];
    snprintf(key, sizeof key, "%s/key", folder->top);
    drax_node_t *first = keyed_up(folder, "a", key, NULL, addr);
    drax_node_t *second = keyed_up(folder, "b", key, addr, NULL);
    drax_t *host = node_store(second), *user = user_make(folder, host), *stranger;
    assert_int_equal(drax_new(&stranger, addr), 0);

    value_put(user, "app/color", "red");
    value_expect(host, "app/color", "red");
    assert_int_equal(drax_get(user, "apple", 5, NULL, NULL), DRAX_ERR_PERMISSION_DENIED);
    assert_int_equal(drax_whoami(stranger, NULL, NULL), DRAX_ERR_PERMISSION_DENIED);

    assert_int_equal(
        drax_key_change(key, DRAX_PAIR_NODE, DRAX_KEY_ADD, folder->detail, sizeof folder->detail),
        0);
    assert_int_equal(drax_node_key_reload(first, NULL, 0), 0);
    value_put(user, "app/color", "blue");
    assert_int_equal(chmod(key, 0644), 0);
    assert_int_equal(drax_node_key_reload(second, NULL, 0), DRAX_ERR_USAGE);
    value_expect(host, "app/color", "blue");

    drax_destroy(&stranger);
    drax_destroy(&user);
    drax_destroy(&host);
    drax_node_stop(&second);
    drax_node_stop(&first);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(
        test_the_host_lets_users_in, node_folder_setup, node_folder_teardown)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
