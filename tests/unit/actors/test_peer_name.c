/* test_peer_name.c: a node follows the addresses of a name, and asks a name server for them without
 * waiting. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/life/membership/join.h"
#include "actors/raft/membership/peer_name.h"
#include "broker/base/clock.h"
#include "broker/error.h"
#include "tests/support/name_server.h"
#include "tests/unit/actors/raft_fixture.h"

#define PATIENCE_MS 20000

static settings_t settings;
static peer_name_t name;

static void given(const char *peer, uint32_t voters) {
    settings = (settings_t){.peer_count = 1, .voters = voters};
    snprintf(settings.peers[0], sizeof settings.peers[0], "%s", peer);
    peer_name_clear(&name);
    assert_int_equal(peer_name_init(&name, &settings, LIMIT_MEMBERS), 0);
}

static bool resolves_to(const char *list, bool elsewhere) {
    name_addresses_t found = {.elsewhere = elsewhere};
    for (char address[LIMIT_ADDR_BYTES]; address_next(&list, address);)
        name_addresses_add(&found, address);
    return peer_name_update(&name, &settings, &found, 0, 1000);
}

static bool resolves(const char *list) {
    return resolves_to(list, false);
}

static void peers_expected(const char *list) {
    char peers[LIMIT_PEERS_BYTES];
    settings_peers(&settings, peers);
    assert_string_equal(peers, list);
}

static void the_peers_are_the_addresses(void **state) {
    (void) state;
    given("app:1", 3);
    peers_expected("");
    assert_true(resolves("c:1,a:1,c:1"));
    peers_expected("a:1,c:1");
    assert_false(resolves("a:1,c:1"));
    assert_false(resolves(""));
    peers_expected("a:1,c:1");
    assert_true(resolves("a:1,d:1"));
    peers_expected("a:1,d:1");
}

static void only_a_name_with_voters_is_followed(void **state) {
    (void) state;
    given("127.0.0.1:1", 3);
    peers_expected("127.0.0.1:1");
    given("app:1", 0);
    assert_false(resolves("a:1,b:1"));
    peers_expected("app:1");
    assert_int_equal(peer_name_due_ms(&name, NULL), UINT64_MAX);
}

static void a_name_is_shared_if_it_has_several_machines(void **state) {
    (void) state;
    given("app:1", 0);
    resolves("a:1,b:1");
    resolves_to("b:1,b:1", true);
    assert_false(name.shared);
    settings.as_etcd = true;
    resolves_to("a:1,b:1", true);
    assert_false(name.shared);
    settings.as_etcd = false;
    resolves_to("a:1,b:1", true);
    resolves("a:1");
    assert_true(name.shared);
}

static void the_name_is_resolved_also_with_a_leader(void **state) {
    fixture_t *f = *state =
        raft_fixture_new((raft_actor_options_t){.addr = "a:1", .raft_addr = "a:2"});
    three_voters_open(f, 0);
    given("app:1", 3);
    assert_int_equal(peer_name_due_ms(&name, f->raft), 0);
    resolves("");
    assert_int_equal(peer_name_due_ms(&name, f->raft), 1500);
    comes(f, ACTOR_NONE,
          &(message_t){.kind = MESSAGE_HEARTBEAT,
                       .cluster = CLUSTER,
                       .from = 6,
                       .to = NODE,
                       .from_boot = 1,
                       .term = 2});
    assert_int_equal(peer_name_due_ms(&name, f->raft), 4000);
}

/* Resolves a name with `count` addresses, on a name server that is silent at first. */
static name_addresses_t looked_up(unsigned count) {
    static char numbers[2048];
    char first[ENDPOINT_BYTES];
    lookup_t *lookup;
    name_addresses_t found = {};
    for (size_t i = 0, used = 0; i < count; i++)
        used += (size_t) snprintf(numbers + used, sizeof numbers - used, "%s127.0.0.%zu",
                                  i ? "," : "", i + 1);
    name_server_set("app.test", numbers);
    name_server_silence(true);
    assert_int_equal(lookup_new(&lookup, "app.test:7"), 0);
    assert_int_equal(lookup_take(lookup, 0, first), DRAX_EAGAIN);
    name_server_silence(false);
    struct pollfd finished = {.fd = lookup_fd(lookup), .events = POLLIN};
    assert_int_equal(poll(&finished, 1, PATIENCE_MS), 1);
    name_addresses_read(&found, lookup);
    lookup_destroy(&lookup);
    return found;
}

static void a_large_name_is_sampled_and_all_its_addresses_have_their_turn(void **) {
    constexpr unsigned COUNT = 100;
    bool asked[COUNT + 1] = {};
    given("app.test:7", 3);
    name_addresses_t found = looked_up(LIMIT_MEMBERS);
    assert_true(peer_name_update(&name, &settings, &found, 0, 1000));
    assert_true(!name.sampled && settings.peer_count == LIMIT_MEMBERS);
    found = looked_up(COUNT);
    assert_true(found.count == COUNT && !found.truncated);
    assert_true(peer_name_update(&name, &settings, &found, 77, 1000));
    assert_int_equal(settings.peer_count, 1 + PEER_NAME_SAMPLE);
    assert_string_equal(settings.peers[0], name.found.addresses[0]);
    for (unsigned turn = 0; turn < COUNT; turn++) {
        peer_name_rotate(&name, &settings, 1);
        asked[strtoul(settings.peers[1] + strlen("127.0.0."), nullptr, 10)] = true;
    }
    assert_null(memchr(asked + 1, false, COUNT));
    found = looked_up(COUNT + 1); /* it keeps its connections, but a roll call begins again */
    assert_false(peer_name_update(&name, &settings, &found, 0, 2000));
    assert_true(name.changed_ms == 2000 && name.roll_from == name.cursor);
}

static fixture_t *new_node(const char *peer) {
    fixture_t *f =
        raft_fixture_new((raft_actor_options_t){.join = true, .addr = "a:1", .raft_addr = "a:2"});
    settings = (settings_t){
        .peer_count = 1, .voters = 3, .advertise = "127.0.0.1:1", .raft_advertise = "127.0.0.1:2"};
    snprintf(settings.peers[0], sizeof settings.peers[0], "%s", peer);
    storage_is_there(f);
    opened_comes(f, &(message_opened_t){.node = NODE});
    return f;
}

static struct {
    const char *expected;
    bool asked; /* the transport was asked for a route to `expected` */
    uint64_t end_ms;
} routes;

static bool route_refuse(void *hint, transport_port_t port, const char *address,
                         char out[ENDPOINT_BYTES]) {
    (void) hint;
    out[0] = '\0';
    routes.asked = routes.asked || (port == TRANSPORT_CLIENTS && !strcmp(address, routes.expected));
    return false;
}

static int route_await(void *hint, uint64_t now_ms) {
    (void) hint;
    return routes.asked ? LOOP_DONE : now_ms < routes.end_ms ? 0 : DRAX_ETIMEDOUT;
}

static void route_expected(loop_t *loop, const char *address) {
    routes.expected = address;
    routes.asked = false;
    routes.end_ms = clock_now_ms() + PATIENCE_MS;
    (void) loop_run(loop);
    assert_true(routes.asked);
}

static int log_await(void *hint, uint64_t now_ms) {
    const fixture_t *f = hint;
    bool logged = strstr(f->logged.last, "--peer gone.test:7 does not resolve") != NULL;
    return logged ? LOOP_DONE : now_ms < routes.end_ms ? 0 : DRAX_ETIMEDOUT;
}

static void a_name_without_addresses_is_logged(void **state) {
    fixture_t *f = *state = new_node("gone.test:7");
    security_t security = {.settings = &settings, .log = &f->log};
    loop_t *loop;
    join_t *join;
    routes.end_ms = clock_now_ms() + PATIENCE_MS;
    assert_int_equal(loop_new(&loop), 0);
    assert_int_equal(join_new(&join, NULL, loop, f->raft, &security, NULL, &f->log), 0);
    assert_int_equal(loop_each_turn(loop, log_await, NULL, f), 0);
    (void) loop_run(loop);
    assert_int_equal(log_await(f, 0), LOOP_DONE);
    join_destroy(&join);
    loop_destroy(&loop);
}

static void a_transport_gets_the_addresses(void **state) {
    fixture_t *f = *state = new_node("late.test:7");
    const transport_t transport = {.route = route_refuse};
    security_t security = {.settings = &settings, .log = &f->log};
    loop_t *loop;
    join_t *join;
    assert_int_equal(loop_new(&loop), 0);
    assert_int_equal(join_new(&join, NULL, loop, f->raft, &security, &transport, &f->log), 0);
    assert_int_equal(loop_each_turn(loop, route_await, NULL, NULL), 0);
    route_expected(loop, "late.test:7"); /* only the transport may know the name */
    name_server_set("late.test", "127.0.0.1,127.0.0.2");
    route_expected(loop, "127.0.0.2:7");
    name_server_set("late.test", "127.0.0.3");
    route_expected(loop, "127.0.0.3:7");
    join_destroy(&join);
    loop_destroy(&loop);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_peers_are_the_addresses),
        cmocka_unit_test(only_a_name_with_voters_is_followed),
        cmocka_unit_test(a_name_is_shared_if_it_has_several_machines),
        cmocka_unit_test_teardown(the_name_is_resolved_also_with_a_leader, raft_fixture_teardown),
        cmocka_unit_test(a_large_name_is_sampled_and_all_its_addresses_have_their_turn),
        cmocka_unit_test_teardown(a_name_without_addresses_is_logged, raft_fixture_teardown),
        cmocka_unit_test_teardown(a_transport_gets_the_addresses, raft_fixture_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
