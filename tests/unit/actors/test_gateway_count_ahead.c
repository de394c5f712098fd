/* test_gateway_count_ahead.c: which requests wait for a large deletion, and for how long. */
#include "actors/gateway/internal.h"
#include "tests/support/test.h"
#include "tests/unit/actors/gateway_fixture.h"

#define TREE "[0, 1, \"delete_tree\", [\"d\"]]"
#define REVOKE "[0, 1, \"lease_revoke\", [7]]"
#define PUT "[0, 2, \"put\", [\"k\", \"v\"]]"

/* Storage is asked about a deletion, and says whether it is ready. */
static void counted(fixture_t *f, bool ready) {
    message_t *query = fake_post_expect(&f->post, MESSAGE_QUERY);
    answer_comes(f, query_token(query), ready ? "true" : "false");
}

static void a_small_deletion_is_proposed_at_once(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    for (unsigned lease = 0; lease < 2; lease++) {
        client_sends(f, 'A', lease ? REVOKE : TREE);
        turn(f);
        counted(f, true);
        turn(f);
        propose_expected(f, 1 + lease, lease, 1);
        result_comes_simple(f, 1 + lease);
        nothing_expected(f);
    }
}

static void only_its_own_client_waits_for_a_large_deletion(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', TREE);
    client_sends(f, 'A', PUT);
    client_sends(f, 'B', PUT);
    turn(f);
    counted(f, false);
    propose_expected(f, 1, 0, 1); /* B's */
    result_comes_simple(f, 1);
    answer_expected(f, 'B', "[1, 2, nil, {\"revision\": 1}]");
    turn(f);
    propose_expected(f, 2, 1, 1); /* makes the other nodes count too */
    result_comes_simple(f, 2);
    turn(f);
    nothing_expected(f);
    turn_at(f, f->now_ms + GATEWAY_COUNT_AHEAD_AGAIN_MS);
    counted(f, true);
    turn(f);
    propose_expected(f, 3, 2, 2);
    nothing_expected(f);
}

static void the_wait_for_the_count_is_limited(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', TREE);
    turn(f);
    fake_post_expect(&f->post, MESSAGE_QUERY);
    turn_at(f, f->now_ms + GATEWAY_COUNT_AHEAD_MS - 1);
    fake_post_expect(&f->post, MESSAGE_QUERY); /* the first one was lost */
    nothing_expected(f);
    turn_at(f, f->now_ms + 1);
    propose_expected(f, 1, 0, 1);
    turn_at(f, f->now_ms + LIMIT_REQUEST_TIMEOUT_MS - GATEWAY_COUNT_AHEAD_MS);
    error_expected(f, 'A', 1, "TIMEOUT"); /* as late as any other write */
}

static void without_a_leader_nothing_is_counted_ahead(void **state) {
    fixture_t *f = *state;
    status_comes(f, 0, 1);
    client_sends(f, 'A', TREE);
    turn_at(f, f->now_ms + LIMIT_REQUEST_TIMEOUT_MS);
    turn_at(f, f->now_ms + 1);
    error_expected(f, 'A', 1, "UNAVAILABLE");
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_new, fixture_destroy)
    const struct CMUnitTest tests[] = {
        TEST(a_small_deletion_is_proposed_at_once),
        TEST(only_its_own_client_waits_for_a_large_deletion),
        TEST(the_wait_for_the_count_is_limited),
        TEST(without_a_leader_nothing_is_counted_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
