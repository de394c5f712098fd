/* test_fleet_settings.c: which values of `voters` are accepted, and which address a node chooses if
 * it follows a name. The names resolve to loopback addresses, whose route begins at 127.0.0.1. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/config/config.h"
#include "broker/error.h"
#include "tests/support/name_server.h"
#include "tests/support/test.h"

#define NEW_HOME "--home /nonexistent/drax "
#define FLEET "--peer app.test:2400 --voters 3 "

static settings_t settings;
static char detail[256];

/* Loads these flags as draxd does. */
static int load(const char *flags) {
    char line[512], *argv[32] = {"draxd"}, *rest = line;
    int argc = 1;
    snprintf(line, sizeof line, "%s", flags);
    for (char *word; (word = strtok_r(rest, " ", &rest));)
        argv[argc++] = word;
    name_server_set("app.test", "127.0.0.7,127.0.0.8");
    int rc = settings_load(&settings, argc, argv, detail, sizeof detail);
    return settings.unplaced ? settings_load_here(&settings, argc, argv, detail, sizeof detail)
                             : rc;
}

static void refused(const char *flags, const char *reason) {
    assert_int_equal(load(flags), DRAX_EUSAGE);
    if (!strstr(detail, reason))
        fail_msg("'%s' does not say '%s'", detail, reason);
}

static void voters_is_3_5_or_7(void **state) {
    (void) state;
    for (unsigned voters = 0; voters < 10; voters++) {
        char flags[64], value[8];
        bool valid = voters == 0 || voters == 3 || voters == 5 || voters == 7;
        snprintf(value, sizeof value, "%u", voters);
        snprintf(flags, sizeof flags, NEW_HOME "--peer 127.0.0.1:1 --voters %s", value);
        const settings_pair_t pairs[] = {{"home", "/h"}, {"peer", "a:1"}, {"voters", value}};
        assert_int_equal(settings_from_pairs(&settings, pairs, 3, detail, sizeof detail),
                         valid ? 0 : DRAX_EUSAGE);
        if (valid)
            assert_true(load(flags) == 0 && settings.voters == voters);
        else
            refused(flags, "expected 3, 5 or 7");
    }
}

static void voters_needs_peer(void **state) {
    (void) state;
    refused(NEW_HOME "--voters 3", "--voters needs --peer");
    assert_int_equal(load(NEW_HOME "--voters 0 --existing on"), 0);
}

static void drop_in_mode_refuses_voters(void **state) {
    (void) state;
    etcd_start_t start;
    char *words[] = {"--data-dir", "/nonexistent/drax", NULL};
    const etcd_input_t input = {.words = words};
    setenv("DRAX_VOTERS", "3", 1);
    int rc = settings_load_etcd(&settings, &start, &input, detail, sizeof detail);
    unsetenv("DRAX_VOTERS");
    assert_int_equal(rc, DRAX_ECONFIG);
    assert_non_null(strstr(detail, "drop-in mode"));
}

static void only_a_node_with_a_secret_chooses_its_address(void **state) {
    (void) state;
    assert_int_equal(load(NEW_HOME FLEET "--key k"), 0);
    assert_string_equal(settings.addr, "127.0.0.1:2400");
    assert_string_equal(settings.raft_advertise, "127.0.0.1:2401");
    assert_string_equal(settings.addr_given, "127.0.0.1:2380");
    assert_int_equal(load(NEW_HOME FLEET), 0);
    assert_string_equal(settings.addr, "127.0.0.1:2380");
    assert_int_equal(load(NEW_HOME FLEET "--key k --addr 127.0.0.9:1"), 0);
    assert_string_equal(settings.addr, "127.0.0.9:1");
}

static void a_store_without_authentication_leaves_loopback_unless_it_stays_open(void **state) {
    (void) state;
    char home[] = "/tmp/drax-fleet-XXXXXX", journal[64], flags[128];
    assert_non_null(mkdtemp(home));
    snprintf(journal, sizeof journal, "%s/journal", home);
    assert_int_equal(mkdir(journal, S_IRWXU), 0);
    snprintf(flags, sizeof flags, FLEET "--key k --open on --home %s", home);
    const bool refused = load(flags) == DRAX_EUSAGE && strstr(detail, "Remove --open on");
    snprintf(flags, sizeof flags, FLEET "--key k --home %s", home);
    int rc = load(flags);
    assert_true(rmdir(journal) == 0 && rmdir(home) == 0 && rc == 0 && refused);
    assert_string_equal(settings.addr, "127.0.0.1:2400");
}

static void an_embedded_node_chooses_its_address(void **state) {
    (void) state;
    const settings_pair_t pairs[] = {
        {"home", "/nonexistent/drax"}, {"peer", "app.test:2400"}, {"voters", "3"}, {"key", "k"}};
    name_server_set("app.test", NULL); /* all instances are stopped for a restore */
    assert_int_equal(settings_of_stopped_node(&settings, pairs, 4, detail, sizeof detail), 0);
    name_server_set("app.test", "127.0.0.7");
    assert_int_equal(settings_from_pairs(&settings, pairs, 4, detail, sizeof detail), 0);
    assert_string_equal(settings.advertise, "127.0.0.1:2400");
}

static void the_name_and_a_wildcard_stand_for_the_own_address(void **state) {
    (void) state;
    assert_int_equal(load(NEW_HOME FLEET "--addr app.test:2400"), 0);
    assert_string_equal(settings.advertise, "127.0.0.1:2400");
    assert_string_equal(settings.addr_given, "app.test:2400");
    assert_int_equal(load(NEW_HOME FLEET "--addr 0.0.0.0:2400 --advertise auto"), 0);
    assert_string_equal(settings.addr, "0.0.0.0:2400");
    assert_string_equal(settings.advertise, "127.0.0.1:2400");
    assert_string_equal(settings.raft_advertise, "127.0.0.1:2401");
    assert_int_equal(load(NEW_HOME "--peer app.test:2400 --addr app.test:2400"), 0);
    assert_string_equal(settings.addr, "app.test:2400");
}

static void the_shared_name_is_not_advertised(void **state) {
    (void) state;
    refused(NEW_HOME FLEET "--advertise app.test:2400", "--advertise cannot be the name");
    refused(NEW_HOME FLEET "--raft-advertise app.test:9", "--raft-advertise cannot be the name");
    refused(NEW_HOME FLEET "--raft-addr app.test:9", "--raft-addr cannot be the name");
}

static void only_a_start_needs_the_name(void **state) {
    (void) state;
    assert_int_equal(load(NEW_HOME "--peer gone.test:1 --voters 3 --key k"), DRAX_ENOTFOUND);
    assert_true(settings.unplaced);
    assert_non_null(strstr(detail, "gone.test:1 does not resolve"));
    assert_int_equal(load("set-aside " NEW_HOME "--peer gone.test:1 --voters 3 --key k"), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(voters_is_3_5_or_7),
        cmocka_unit_test(voters_needs_peer),
        cmocka_unit_test(drop_in_mode_refuses_voters),
        cmocka_unit_test(only_a_node_with_a_secret_chooses_its_address),
        cmocka_unit_test(a_store_without_authentication_leaves_loopback_unless_it_stays_open),
        cmocka_unit_test(an_embedded_node_chooses_its_address),
        cmocka_unit_test(the_name_and_a_wildcard_stand_for_the_own_address),
        cmocka_unit_test(the_shared_name_is_not_advertised),
        cmocka_unit_test(only_a_start_needs_the_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
