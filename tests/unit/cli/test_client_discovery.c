/* test_client_discovery.c: which addresses libdrax learns from the cluster, and when it uses
 * them. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "drax.h"
#include "tests/support/gateway_fake.h"
#include "tests/support/ports.h"
#include "tests/support/test.h"

#define CLUSTER 7u
#define WAIT_S 30
#define WAIT_MS (WAIT_S * UINT64_C(1000))
#define FAIL_MS 300u /* for a call that cannot succeed */

/* The client is given one node, which names the other one as a member. */
typedef struct {
    unsigned port; /* of the given node */
    gateway_t *given, *member;
    drax_t *drax;
} fixture_t;

static int get(drax_t *drax, uint64_t timeout_ms) {
    assert_int_equal(drax_timeout_set(drax, timeout_ms), 0);
    return drax_get(drax, DRAX_TEXT("k"), NULL, NULL);
}

/* Leaves out the probes, which a slow machine can cause at any time. */
static size_t calls_count(gateway_t *gateway) {
    size_t count = 0;
    for (size_t i = 0; i < gateway_count(gateway); i++)
        count += gateway_entry(gateway, i).method != METHOD_EXISTS;
    return count;
}

static void given_start(fixture_t *f, gateway_script_fn *script, uint64_t cluster) {
    f->given = gateway_start(script, f->port);
    gateway_members_set(f->given, cluster, 2, f->member->address);
}

/* Makes calls until the client has asked this node for the members `count` more times. */
static void questions_await(fixture_t *f, gateway_t *gateway, size_t count) {
    size_t wanted = gateway_members_told(gateway) + count;
    for (time_t end = time(NULL) + WAIT_S; gateway_members_told(gateway) < wanted;) {
        assert_true(time(NULL) < end);
        (void) get(f->drax, FAIL_MS);
        (void) drax_poll(f->drax, 20);
    }
}

/* As during an election. */
static gateway_action_t first_delete_refused(gateway_t *self, const request_t *request,
                                             buffer_t *out) {
    if (request->method != METHOD_DELETE || self->refused)
        return gateway_serve(self, request, out);
    self->refused = true;
    return gateway_unavailable(self, request, out);
}

static int setup(void **state) {
    static fixture_t f;
    f.port = port_reserve();
    f.member = gateway_start(first_delete_refused, 0);
    gateway_members_set(f.member, CLUSTER, 2, f.member->address);
    given_start(&f, gateway_serve, CLUSTER);
    assert_int_equal(drax_new(&f.drax, f.given->address), 0);
    *state = &f;
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    drax_destroy(&f->drax);
    if (f->given)
        gateway_stop(&f->given);
    gateway_stop(&f->member);
    return 0;
}

static void given_use_and_stop(fixture_t *f) {
    assert_int_equal(get(f->drax, WAIT_MS), 0);
    gateway_stop(&f->given);
}

static void test_a_member_serves_until_the_given_node_is_back(void **state) {
    fixture_t *f = *state;
    given_use_and_stop(f);
    assert_int_equal(get(f->drax, WAIT_MS), 0);
    assert_true(calls_count(f->member) > 0);

    given_start(f, gateway_serve, CLUSTER);
    for (time_t end = time(NULL) + WAIT_S; calls_count(f->given) == 0;) {
        assert_true(time(NULL) < end);
        assert_int_equal(get(f->drax, WAIT_MS), 0);
        (void) drax_poll(f->drax, 20);
    }
}

static void test_a_member_serves_if_the_given_node_refuses_or_hangs(void **state) {
    fixture_t *f = *state;
    gateway_script_fn *const scripts[] = {gateway_unavailable, gateway_silent};
    for (size_t i = 0; i < 2; i++) {
        drax_destroy(&f->drax);
        gateway_stop(&f->given);
        given_start(f, scripts[i], CLUSTER);
        assert_int_equal(drax_new(&f->drax, f->given->address), 0);
        assert_int_equal(get(f->drax, WAIT_MS), 0);
    }
}

static void test_questions_about_a_node_go_only_to_the_given_one(void **state) {
    fixture_t *f = *state;
    given_use_and_stop(f);
    assert_int_equal(get(f->drax, WAIT_MS), 0);
    size_t before = calls_count(f->member);
    drax_options_t *options = drax_options_new();
    drax_options_timeout_set(options, FAIL_MS);
    assert_int_equal(drax_status(f->drax, options, NULL), DRAX_ERR_UNAVAILABLE);
    char detail[256];
    drax_error_detail(f->drax, detail, sizeof detail);
    assert_non_null(strstr(detail, drax_endpoints(f->drax)));
    assert_int_equal(drax_ping(f->drax, options, NULL), DRAX_ERR_UNAVAILABLE);
    drax_options_discovery_set(options, false);
    assert_int_equal(drax_member_list(f->drax, options, NULL), DRAX_ERR_UNAVAILABLE);
    drax_options_destroy(&options);
    assert_int_equal(calls_count(f->member), before);

    given_start(f, gateway_serve, CLUSTER);
    assert_int_equal(drax_status(f->drax, NULL, NULL), 0);
}

static void test_a_node_of_another_cluster_gets_no_call(void **state) {
    fixture_t *f = *state;
    gateway_members_set(f->member, CLUSTER + 1, 2, f->member->address);
    given_use_and_stop(f);
    questions_await(f, f->member, 2);
    assert_int_equal(gateway_count(f->member), 0);
}

static void test_a_reused_given_address_does_not_lure_the_client_away(void **state) {
    fixture_t *f = *state;
    given_use_and_stop(f);
    assert_int_equal(get(f->drax, WAIT_MS), 0);
    given_start(f, gateway_serve, CLUSTER + 1);
    questions_await(f, f->given, 1);
    assert_int_equal(drax_timeout_set(f->drax, WAIT_MS), 0);
    assert_int_equal(drax_delete(f->drax, DRAX_TEXT("k"), NULL, NULL), 0);
    assert_int_equal(gateway_count(f->given), 0);
}

static void test_an_older_list_of_members_is_ignored(void **state) {
    fixture_t *f = *state;
    assert_int_equal(get(f->drax, WAIT_MS), 0);
    gateway_members_set(f->given, CLUSTER, 1, f->given->address);
    questions_await(f, f->given, 1);
    given_use_and_stop(f);
    assert_int_equal(get(f->drax, WAIT_MS), 0);
}

static void member_unused_expect(fixture_t *f) {
    assert_int_not_equal(get(f->drax, FAIL_MS), 0);
    assert_int_equal(gateway_count(f->member), 0);
}

static void test_turning_it_off_forgets_the_members(void **state) {
    fixture_t *f = *state;
    given_use_and_stop(f);
    drax_discovery_set(f->drax, false);
    member_unused_expect(f);
}

static void test_the_environment_turns_it_off(void **state) {
    fixture_t *f = *state;
    drax_destroy(&f->drax);
    assert_int_equal(setenv("DRAX_DISCOVERY", "off", 1), 0);
    assert_int_equal(drax_new(&f->drax, f->given->address), 0);
    assert_int_equal(unsetenv("DRAX_DISCOVERY"), 0);
    assert_int_equal(get(f->drax, WAIT_MS), 0);
    gateway_stop(&f->given);
    member_unused_expect(f);
}

static bool route_refuse(void *hint, const char *address, char *path, size_t path_size) {
    fixture_t *f = hint;
    assert_string_equal(address, f->given->address);
    memset(path, 0, path_size);
    return false;
}

static void test_a_route_replaces_tcp(void **state) {
    fixture_t *f = *state;
    drax_route_set(f->drax, route_refuse, f);
    assert_int_equal(get(f->drax, FAIL_MS), DRAX_ERR_UNAVAILABLE);
    assert_int_equal(gateway_count(f->given), 0);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_a_member_serves_until_the_given_node_is_back),
        T(test_a_member_serves_if_the_given_node_refuses_or_hangs),
        T(test_questions_about_a_node_go_only_to_the_given_one),
        T(test_a_node_of_another_cluster_gets_no_call),
        T(test_a_reused_given_address_does_not_lure_the_client_away),
        T(test_an_older_list_of_members_is_ignored),
        T(test_turning_it_off_forgets_the_members),
        T(test_the_environment_turns_it_off),
        T(test_a_route_replaces_tcp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
