/* test_reach.c: which addresses are refused in a cluster on several machines. The machine has no
 * routes here; tests/chaos/test_loopback.py has real networks. */
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "actors/life/membership/reach.h"
#include "broker/error.h"
#include "tests/support/name_server.h"
#include "tests/support/ports.h"
#include "tests/support/test.h"

#define FAR "203.0.113.1:2380"
#define OWN_ID 1

static settings_t settings;
static reach_guard_t guard;

int connect(int fd, __CONST_SOCKADDR_ARG addr, socklen_t len) {
    (void) fd;
    (void) addr;
    (void) len;
    errno = ENETUNREACH;
    return -1;
}

/* `name` and `value` are one more setting, or NULL. */
static void node_set(const char *addr, const char *name, const char *value) {
    const settings_pair_t pairs[] = {{"home", "/h"}, {"addr", addr}, {name, value}};
    char detail[256];
    assert_int_equal(settings_from_pairs(&settings, pairs, name ? 3 : 2, detail, sizeof detail), 0);
    guard = (reach_guard_t){.settings = &settings};
    guard.loopback_only = settings_loopback_only(&settings);
}

/* One or two voters with these raft addresses. The first has OWN_ID. */
static const config_t *voters(const char *first, const char *second) {
    static config_t config;
    config = (config_t){.count = second ? 2 : 1};
    for (size_t i = 0; i < config.count; i++) {
        config.members[i] = (member_t){.id = OWN_ID + i, .role = MEMBER_VOTER};
        (void) snprintf(config.members[i].raft_addr, LIMIT_ADDR_BYTES, "%s", i ? second : first);
    }
    return &config;
}

static int far_join(void) {
    return reach_join_check(&guard, FAR, voters("far.test:2381", NULL));
}

static void refused(int rc, const char *words) {
    assert_int_equal(rc, DRAX_ECONFIG);
    if (!strstr(guard.advice, words))
        fail_msg("expected \"%s\" in: %s", words, guard.advice);
}

static void the_setting_to_change_is_named(void **state) {
    (void) state;
    static const char *const addrs[] = {"127.0.0.1:1", "127.9.9.9:1", "LocalHost:1",
                                        "ip6-localhost:1", "me.test:1"};
    for (size_t i = 0; i < sizeof addrs / sizeof *addrs; i++) {
        node_set(addrs[i], NULL, NULL);
        refused(far_join(), "Set --addr ");
    }
    node_set("203.0.113.2:1", "raft-addr", "127.0.0.1:2");
    refused(far_join(), "Set --raft-addr ");
    node_set("127.0.0.1:1", "advertise", "203.0.113.2:1");
    refused(far_join(), "Set --addr ");
}

static void a_local_peer_may_have_members_elsewhere(void **state) {
    (void) state;
    node_set("127.0.0.1:1", NULL, NULL);
    assert_int_equal(reach_join_check(&guard, "127.0.0.1:3", voters("me.test:4", NULL)), 0);
    refused(reach_join_check(&guard, "127.0.0.1:3", voters("me.test:4", "far.test:4")), "far.test");
}

static void forwarded_addresses_are_accepted(void **state) {
    (void) state;
    node_set("0.0.0.0:1", "advertise", "me.test:1");
    assert_int_equal(far_join(), 0);
    node_set("0.0.0.0:1", "advertise", "localhost:1");
    assert_int_equal(far_join(), 0);
    node_set("127.0.0.1:1", "raft-advertise", "127.0.0.1:2");
    assert_int_equal(far_join(), 0);
    node_set("127.0.0.1:1", "raft-advertise", "127.0.0.1:7");
    assert_int_equal(far_join(), 0);
    node_set("127.0.0.1:1", "raft-advertise", "203.0.113.2:2");
    assert_int_equal(far_join(), 0);
}

static void a_cluster_on_another_machines_loopback_needs_a_tunnel(void **state) {
    (void) state;
    const int on = 1;
    const struct sockaddr_in local = {.sin_family = AF_INET,
                                      .sin_port = htons((uint16_t) port_reserve()),
                                      .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    char address[32];
    (void) snprintf(address, sizeof address, "localhost:%u", ntohs(local.sin_port));
    node_set("203.0.113.2:1", NULL, NULL);
    assert_int_equal(reach_join_check(&guard, FAR, voters(address, NULL)), DRAX_EAGAIN);
    assert_int_equal(reach_join_check(&guard, FAR, voters(address, "far.test:2")), 0);
    int tunnel = socket(AF_INET, SOCK_STREAM, 0);
    require(tunnel >= 0);
    assert_int_equal(setsockopt(tunnel, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
    assert_int_equal(bind(tunnel, (const struct sockaddr *) &local, sizeof local), 0);
    assert_int_equal(listen(tunnel, 1), 0);
    assert_int_equal(reach_join_check(&guard, FAR, voters(address, NULL)), 0);
    assert_int_equal(close(tunnel), 0);
}

static int restart(const char *logged, const char *other) {
    return reach_member_check(&guard, OWN_ID, voters(logged, other));
}

static void a_member_does_not_move_out_of_reach(void **state) {
    (void) state;
    node_set("127.0.0.1:1", NULL, NULL);
    assert_int_equal(restart("203.0.113.2:2", "far.test:2"), DRAX_EINVAL);
    assert_non_null(strstr(guard.advice, "Set --addr "));
    assert_int_equal(restart("203.0.113.2:2", "unknown.test:2"), DRAX_EINVAL);
    assert_int_equal(restart("203.0.113.2:2", NULL), 0);
    assert_int_equal(restart("127.0.0.1:2", "far.test:2"), 0);
    node_set("127.0.0.1:1", "peer", "127.0.0.1:1,127.0.0.1:3");
    assert_int_equal(restart("203.0.113.2:2", "far.test:2"), 0);
    node_set("me.test:1", NULL, NULL);
    assert_int_equal(restart("me.test:2", "far.test:2"), DRAX_EINVAL);
    assert_non_null(strstr(guard.advice, "resolves to a loopback address"));
    assert_int_equal(restart("me.test:2", "unknown.test:2"), 0);
}

int main(void) {
    name_server_set("me.test", "127.0.1.1");
    name_server_set("far.test", "203.0.113.1");
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_setting_to_change_is_named),
        cmocka_unit_test(a_local_peer_may_have_members_elsewhere),
        cmocka_unit_test(forwarded_addresses_are_accepted),
        cmocka_unit_test(a_cluster_on_another_machines_loopback_needs_a_tunnel),
        cmocka_unit_test(a_member_does_not_move_out_of_reach),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
