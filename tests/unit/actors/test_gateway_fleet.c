/* test_gateway_fleet.c: what `status` says about a fleet, its stop-wait, and its pause. */
#include <string.h>

#include "actors/gateway/internal.h"
#include "tests/support/test.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/gateway_fixture.h"

/* Whether the node's status contains these consecutive values. */
static bool status_has(fixture_t *f, const char *values) {
    message_t message = {.kind = MESSAGE_STORE_STATUS};
    message_comes(f, ACTOR_STORAGE, &message);
    client_sends(f, 'A', "[0, 9, \"status\", []]");
    assert_int_equal(f->answer_count, f->answer_at + 1);
    const buffer_t *answer = &f->answers[f->answer_at++].bytes;
    buffer_t wanted = {0};
    text_msgpack(&wanted, values);
    bool found = memmem(answer->data, answer->size, wanted.data, wanted.size) != NULL;
    buffer_free(&wanted);
    return found;
}

static void status_has_voters_only_if_it_is_set(void **state) {
    fixture_t *f = *state;
    status_comes(f, GATEWAY_NODE, 1);
    assert_false(status_has(f, "\"voters\""));
    f->gateway->node.options.voters = 5;
    assert_true(status_has(f, "\"voters\" 5"));
}

/* Three voters and one learner, for which raft reports `wait`, or else that it is a spare. */
static void fleet_comes(fixture_t *f, raft_role_t role, learner_wait_t wait) {
    config_t members = {.count = 4};
    for (size_t i = 0; i < members.count; i++)
        members.members[i] =
            (member_t){.id = GATEWAY_NODE + i, i < 3 ? MEMBER_VOTER : MEMBER_LEARNER, "h:1", "h:2"};
    message_t message = {.kind = MESSAGE_RAFT_STATUS,
                         .raft_status = {.node = GATEWAY_NODE, .role = role, .waits[3] = wait}};
    message.raft_status.spares = wait == LEARNER_WAITS_NOTHING ? 1U << 3 : 0;
    assert_int_equal(message_config_set(&message, &members), 0);
    message_comes(f, ACTOR_RAFT, &message);
}

static void the_leader_tells_a_spare_from_a_learner_that_waits(void **state) {
    fixture_t *f = *state;
    f->gateway->node.options.voters = 3;
    fleet_comes(f, RAFT_LEADER, LEARNER_WAITS_NOTHING);
    assert_true(status_has(f, "\"role\" \"learner\" \"spare\" true"));
    assert_false(status_has(f, "\"voter\" \"spare\""));
    assert_false(status_has(f, "\"waits_for\""));
    fleet_comes(f, RAFT_LEADER, LEARNER_WAITS_LOG);
    assert_true(status_has(f, "\"role\" \"learner\" \"waits_for\" \"log\""));
    assert_false(status_has(f, "\"spare\""));
}

static void a_follower_calls_no_learner_a_spare(void **state) {
    fixture_t *f = *state;
    f->gateway->node.options.voters = 3;
    fleet_comes(f, RAFT_FOLLOWER, LEARNER_WAITS_NOTHING);
    assert_false(status_has(f, "\"spare\""));
}

/* ---- the stop-wait ---- */

#define STOP_WAIT_MS 25000U

/* This node leads a fleet of `voters 3` that has so many, and has the data. */
static void leads(fixture_t *f, size_t voters, bool released) {
    config_t members = {.count = voters};
    for (size_t i = 0; i < members.count; i++)
        members.members[i] = (member_t){.id = GATEWAY_NODE + i, MEMBER_VOTER, "h:1", "h:2"};
    message_t message = {.kind = MESSAGE_RAFT_STATUS,
                         .raft_status = {.cluster = 99,
                                         .node = GATEWAY_NODE,
                                         .role = RAFT_LEADER,
                                         .leader = GATEWAY_NODE,
                                         .released = released}};
    f->gateway->node.options.voters = 3;
    f->gateway->node.options.stop_wait_ms = STOP_WAIT_MS;
    assert_int_equal(message_config_set(&message, &members), 0);
    message_comes(f, ACTOR_RAFT, &message);
    message_comes(f, ACTOR_STORAGE, &(message_t){.kind = MESSAGE_STORE_STATUS});
}

static void stop_begins(fixture_t *f) {
    leads(f, 3, false);
    gateway_actor_ops.stop(f->gateway, f->now_ms);
    turn(f);
    assert_false(fake_post_expect(&f->post, MESSAGE_STAY)->stay.last_call);
}

static bool stopped(const fixture_t *f) {
    return gateway_actor_ops.stopped(f->gateway);
}

static void a_stopping_gateway_lets_nodes_join_until_it_is_released(void **state) {
    fixture_t *f = *state;
    stop_begins(f);
    turn_at(f, f->now_ms + 1000);
    assert_non_null(strstr(f->log_line, "waits up to 25 s"));
    client_sends(f, 'A', "[0, 1, \"put\", [\"k\", \"v\"]]");
    error_expected(f, 'A', 1, "UNAVAILABLE");
    assert_true(status_has(f, "\"standing\" \"leaving\""));
    client_sends(f, 'A', "[0, 2, \"member_add\", [\"n:1\", \"n:2\"]]");
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_ADMIN)->admin.op, ADMIN_ADD);
    turn_at(f, f->now_ms + 5000);
    assert_false(stopped(f));
    leads(f, 3, true);
    turn(f);
    assert_true(stopped(f));
}

static void the_last_call_comes_5_s_before_the_end(void **state) {
    fixture_t *f = *state;
    stop_begins(f);
    const uint64_t end_ms = f->now_ms + STOP_WAIT_MS;
    turn_at(f, end_ms - 5001);
    nothing_expected(f);
    turn_at(f, end_ms - 5000);
    assert_true(fake_post_expect(&f->post, MESSAGE_STAY)->stay.last_call);
    gateway_actor_ops.neighbour(f->gateway, ACTOR_RAFT, f->now_ms);
    turn_at(f, end_ms - 1);
    assert_true(fake_post_expect(&f->post, MESSAGE_STAY)->stay.last_call);
    assert_false(stopped(f));
    turn_at(f, end_ms);
    assert_true(stopped(f));
    assert_non_null(strstr(f->log_line, "nobody has replaced it"));
}

static void only_a_hurry_cuts_the_wait_short(void **state) {
    fixture_t *f = *state;
    stop_begins(f);
    gateway_actor_ops.stop(f->gateway, f->now_ms);
    turn(f);
    assert_false(stopped(f));
    gateway_actor_hurry(f->gateway);
    assert_true(stopped(f));
}

static void a_lingering_gateway_serves_until_it_is_released(void **state) {
    fixture_t *f = *state;
    leads(f, 3, false);
    gateway_actor_linger(f->gateway, f->now_ms);
    client_sends(f, 'A', "[0, 1, \"put\", [\"k\", \"v\"]]");
    turn(f);
    no_answer_expected(f);
    assert_non_null(fake_post_find(&f->post, MESSAGE_PROPOSE));
    assert_non_null(fake_post_find(&f->post, MESSAGE_STAY));
    assert_false(stopped(f));
    leads(f, 3, true);
    turn(f);
    assert_true(stopped(f));
}

/* ---- too few voters ---- */

/* Returns the token of the query that the request causes. */
static uint64_t query_sent(fixture_t *f, const char *request) {
    client_sends(f, 'A', request);
    turn(f);
    const uint64_t token = query_token(fake_post_find(&f->post, MESSAGE_QUERY));
    fake_post_clear(&f->post);
    return token;
}

static void a_paused_fleet_serves_only_stale_reads_and_backups(void **state) {
    fixture_t *f = *state;
    leads(f, 2, false);
    assert_true(status_has(f, "\"standing\" \"voter\" \"ready\" true"));
    assert_int_equal(gateway_actor_bypass(f->gateway).gets, GATEWAY_GETS_ALL);
    leads(f, 1, false);
    assert_true(status_has(f, "\"standing\" \"paused\" \"ready\" false"));
    assert_int_equal(gateway_actor_bypass(f->gateway).gets, GATEWAY_GETS_STALE);
    client_sends(f, 'A', "[0, 1, \"put\", [\"k\", \"v\"]]");
    error_expected(f, 'A', 1, "UNAVAILABLE");
    answer_comes(f, query_sent(f, "[0, 2, \"get\", [\"k\", {\"stale\": true}]]"), "nil {}");
    answer_expected(f, 'A', "[1, 2, nil, {}]");
    answer_comes(f, query_sent(f, "[0, 3, \"snapshot\", [0, 0]]"), "nil {}");
    answer_expected(f, 'A', "[1, 3, nil, {}]");
}

/* The node starts from a copy, and the read comes before raft has said how many voters it has. */
static void a_read_from_before_the_membership_is_withheld_too(void **state) {
    fixture_t *f = *state;
    const uint64_t token = query_sent(f, "[0, 1, \"get\", [\"k\"]]");
    leads(f, 1, false);
    answer_comes(f, token, "nil {}");
    error_expected(f, 'A', 1, "UNAVAILABLE");
}

static void an_introduction_adds_nobody(void **state) {
    fixture_t *f = *state;
    client_sends(f, 'A', "[0, 1, \"member_add\", [\"m:1\", \"m:2\", {\"introduce\": true}]]");
    const message_t *message = fake_post_expect(&f->post, MESSAGE_ADMIN);
    assert_int_equal(message->admin.op, ADMIN_INTRODUCE);
    assert_string_equal(message->admin.addr, "m:1");
    answer_expected(f, 'A', "[1, 1, nil, {}]");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_new, fixture_destroy)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(status_has_voters_only_if_it_is_set),
        TEST(the_leader_tells_a_spare_from_a_learner_that_waits),
        TEST(a_follower_calls_no_learner_a_spare),
        TEST(a_stopping_gateway_lets_nodes_join_until_it_is_released),
        TEST(the_last_call_comes_5_s_before_the_end),
        TEST(only_a_hurry_cuts_the_wait_short),
        TEST(a_lingering_gateway_serves_until_it_is_released),
        TEST(a_paused_fleet_serves_only_stale_reads_and_backups),
        TEST(a_read_from_before_the_membership_is_withheld_too),
        TEST(an_introduction_adds_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
