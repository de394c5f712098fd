/* test_gateway_readiness.c: what a node waits for before it is ready, or serves stale reads. */
#include "actors/gateway/internal.h"
#include "tests/support/test.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/gateway_fixture.h"

#define LEADER 5u
#define PROMOTION 40u /* the index of the entry that makes this node a voter */

static bool ready_among(fixture_t *f, const config_t *members, message_raft_status_t status,
                        uint64_t applied) {
    status.cluster = 99;
    status.node = GATEWAY_NODE;
    message_t message = {.kind = MESSAGE_RAFT_STATUS, .raft_status = status};
    assert_int_equal(message_config_set(&message, members), 0);
    message_comes(f, ACTOR_RAFT, &message);
    message = (message_t){.kind = MESSAGE_STORE_STATUS, .store_status = {.stamp.applied = applied}};
    message_comes(f, ACTOR_STORAGE, &message);
    return gateway_actor_ops.ready(f->gateway);
}

static bool ready_with(fixture_t *f, message_raft_status_t status, uint64_t applied) {
    const member_role_t role = status.role == RAFT_LEARNER ? MEMBER_LEARNER : MEMBER_VOTER;
    const config_t members = {
        .index = PROMOTION, .count = 1, .members = {{.id = GATEWAY_NODE, role, "h:1", "h:2"}}};
    return ready_among(f, &members, status, applied);
}

/* The learner `learner` and `voters` voters, in the order of their ids. */
static config_t fleet_of(uint64_t learner, size_t voters) {
    config_t members = {.index = PROMOTION, .count = 1 + voters};
    for (size_t i = 0; i < members.count; i++)
        members.members[i] = (member_t){.id = learner + i,
                                        .role = i ? MEMBER_VOTER : MEMBER_LEARNER,
                                        .addr = "host:2380",
                                        .raft_addr = "host:2381"};
    return members;
}

static void a_spare_is_ready_when_it_has_the_data(void **state) {
    fixture_t *f = *state;
    message_raft_status_t status = {.node = GATEWAY_NODE,
                                    .leader = GATEWAY_NODE + 2,
                                    .role = RAFT_LEARNER,
                                    .commit = PROMOTION};
    const config_t whole = fleet_of(GATEWAY_NODE, 3), lacks_a_voter = fleet_of(GATEWAY_NODE, 2);
    const config_t before_it_joined = fleet_of(GATEWAY_NODE + 1, 3);
    f->gateway->node.options.voters = 3;
    assert_false(ready_among(f, &whole, status, PROMOTION - 1));
    status.no_space = true; /* which excuses a voter */
    assert_false(ready_among(f, &whole, status, PROMOTION - 1));
    status.no_space = false;
    assert_false(ready_among(f, &before_it_joined, status, PROMOTION));
    assert_false(ready_among(f, &lacks_a_voter, status, PROMOTION));
    assert_true(ready_among(f, &whole, status, PROMOTION));
    status.leader = 0;
    assert_false(ready_among(f, &whole, status, PROMOTION));
}

static void a_new_voter_waits_until_it_has_applied_its_promotion(void **state) {
    message_raft_status_t status = {.leader = LEADER, .role = RAFT_FOLLOWER};
    assert_false(ready_with(*state, status, PROMOTION - 1));
    status.commit = PROMOTION;
    assert_false(ready_with(*state, status, PROMOTION - 1));
    assert_true(ready_with(*state, status, PROMOTION));
}

static void a_voter_with_a_full_disk_waits_only_for_the_commit(void **state) {
    message_raft_status_t status = {.leader = LEADER, .role = RAFT_FOLLOWER, .no_space = true};
    assert_false(ready_with(*state, status, 0));
    status.commit = PROMOTION;
    assert_true(ready_with(*state, status, 0));
}

static void a_voter_that_recovers_from_data_loss_is_not_ready(void **state) {
    message_raft_status_t status = {.leader = LEADER, .role = RAFT_FOLLOWER};
    status.loss = RAFT_LOSS_POSSIBLE;
    assert_false(ready_with(*state, status, PROMOTION));
    status.loss = RAFT_LOSS_KNOWN;
    assert_false(ready_with(*state, status, PROMOTION));
    status.loss = RAFT_LOSS_NONE;
    assert_true(ready_with(*state, status, PROMOTION));
}

static void only_an_embedded_node_is_ready_as_a_learner(void **state) {
    fixture_t *f = *state;
    const message_raft_status_t status = {.leader = LEADER, .role = RAFT_LEARNER};
    assert_false(ready_with(f, status, PROMOTION));
    f->gateway->node.options.ready_as_learner = true;
    assert_true(ready_with(f, status, PROMOTION));
}

static void a_returning_voter_waits_until_it_has_caught_up(void **state) {
    fixture_t *f = *state;
    const message_raft_status_t status = {.leader = LEADER, .role = RAFT_FOLLOWER};
    f->gateway->node.options.probes = true;
    assert_false(ready_with(f, status, PROMOTION));
    f->gateway->node.probe.availability = AVAILABILITY_SERVING; /* as after a minute alone */
    assert_false(ready_with(f, status, PROMOTION));
    f->gateway->node.probe.served_ms = f->now_ms;
    assert_true(ready_with(f, status, PROMOTION));
}

static void direct_gets_stop_where_the_gateway_would_not_serve(void **state) {
    fixture_t *f = *state;
    const message_raft_status_t leads = {.leader = GATEWAY_NODE, .role = RAFT_LEADER};
    (void) ready_with(f, (message_raft_status_t){.excluded = true}, PROMOTION);
    assert_int_equal(gateway_actor_bypass(f->gateway).gets, GATEWAY_GETS_STALE);
    (void) ready_with(f, leads, PROMOTION);
    assert_int_equal(gateway_actor_bypass(f->gateway).gets, GATEWAY_GETS_ALL);
    f->gateway->node.probe.availability = AVAILABILITY_NOT_MEMBER;
    assert_int_equal(gateway_actor_bypass(f->gateway).gets, GATEWAY_GETS_STALE);
    gateway_actor_ops.stop(f->gateway, f->now_ms);
    assert_int_equal(gateway_actor_bypass(f->gateway).gets, GATEWAY_GETS_NONE);
}

static void damage_excuses_a_voter_but_a_warning_does_not(void **state) {
    message_raft_status_t status = {
        .leader = LEADER, .role = RAFT_FOLLOWER, .commit = PROMOTION, .problem = "a warning"};
    assert_false(ready_with(*state, status, 0));
    status.damaged = true;
    assert_true(ready_with(*state, status, 0));
}

static void a_spare_stays_ready_until_it_is_removed(void **state) {
    fixture_t *f = *state;
    message_raft_status_t status = {.leader = GATEWAY_NODE + 2, .role = RAFT_LEARNER};
    config_t members = fleet_of(GATEWAY_NODE, 3);
    f->gateway->node.options.voters = 3;
    assert_true(ready_among(f, &members, status, PROMOTION));
    members.members[members.count] = members.members[0];
    members.members[members.count++].id = GATEWAY_NODE + 9;
    members.index++;
    assert_true(ready_among(f, &members, status, PROMOTION));

    members.members[1].role = MEMBER_LEARNER; /* a voter is missing */
    members.index++;
    assert_true(ready_among(f, &members, status, PROMOTION));
    members.members[0].role = MEMBER_VOTER;
    members.index++;
    status.role = RAFT_FOLLOWER;
    assert_true(ready_among(f, &members, status, PROMOTION));

    members.members[0].role = MEMBER_LEARNER; /* a snapshot has hidden its removal */
    members.index += 2;
    status.role = RAFT_LEARNER;
    assert_false(ready_among(f, &members, status, members.index));
    assert_int_equal(gateway_standing(f->gateway), STANDING_PROMOTABLE);
}

static void the_standing_says_why_a_node_is_out(void **state) {
    fixture_t *f = *state;
    assert_int_equal(gateway_standing(f->gateway), STANDING_STARTING);
    (void) ready_with(f, (message_raft_status_t){.excluded = true, .removed = true}, PROMOTION);
    assert_int_equal(gateway_standing(f->gateway), STANDING_REMOVED);
    (void) ready_with(f, (message_raft_status_t){.excluded = true}, PROMOTION);
    assert_int_equal(gateway_standing(f->gateway), STANDING_EXCLUDED);
    assert_true(ready_with(f, (message_raft_status_t){.leader = LEADER}, PROMOTION));
    gateway_actor_ops.stop(f->gateway, f->now_ms);
    assert_int_equal(gateway_standing(f->gateway), STANDING_LEAVING);
}

/* ---- stale reads ---- */

#define STALE_GET "[0, 1, \"get\", [\"k\", {\"stale\": true}]]"

static void store_status_comes(fixture_t *f, bool lacks_data) {
    message_t message = {.kind = MESSAGE_STORE_STATUS};
    message.stamp.lacks_data = lacks_data;
    message_comes(f, ACTOR_STORAGE, &message);
}

/* Takes a turn, and returns the token of its query. */
static uint64_t query_expected(fixture_t *f, bool indexed) {
    turn(f);
    const message_t *query = fake_post_find(&f->post, MESSAGE_QUERY);
    assert_non_null(query);
    assert_int_equal(query->query.read_id || query->query.held_id, indexed);
    const uint64_t token = query_token(query);
    fake_post_skip(&f->post);
    return token;
}

static void a_stale_read_waits_until_the_node_has_had_the_data(void **state) {
    fixture_t *f = *state;
    status_comes(f, LEADER, 1);
    assert_int_equal(gateway_actor_bypass(f->gateway).gets, GATEWAY_GETS_NONE);
    store_status_comes(f, true);
    assert_int_equal(gateway_actor_bypass(f->gateway).gets, GATEWAY_GETS_NONE);
    client_sends(f, 'A', STALE_GET);
    (void) query_expected(f, true);
    store_status_comes(f, false);
    assert_int_equal(gateway_actor_bypass(f->gateway).gets, GATEWAY_GETS_STALE);
    client_sends(f, 'B', STALE_GET);
    (void) query_expected(f, false);
}

/* The gateway must not wait for raft or for a status, because the node may well have its data. */
static void the_first_stale_read_is_judged_by_its_answer(void **state) {
    fixture_t *f = *state;
    status_comes(f, LEADER, 1);
    client_sends(f, 'A', STALE_GET);
    message_t message = {.kind = MESSAGE_ANSWER, .answer.stamp.lacks_data = true};
    message.answer.payload = text_batch(query_expected(f, false), "nil {}");
    message_comes(f, ACTOR_STORAGE, &message);
    no_answer_expected(f);
    (void) query_expected(f, true);
}

static int draxd_new(void **state) {
    const int rc = fixture_new(state);
    if (rc == 0)
        ((fixture_t *) *state)->gateway->node.options.ready_as_learner = false;
    return rc;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, draxd_new, fixture_destroy)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_new_voter_waits_until_it_has_applied_its_promotion),
        TEST(a_voter_with_a_full_disk_waits_only_for_the_commit),
        TEST(a_voter_that_recovers_from_data_loss_is_not_ready),
        TEST(only_an_embedded_node_is_ready_as_a_learner),
        TEST(a_spare_is_ready_when_it_has_the_data),
        TEST(a_returning_voter_waits_until_it_has_caught_up),
        TEST(direct_gets_stop_where_the_gateway_would_not_serve),
        TEST(damage_excuses_a_voter_but_a_warning_does_not),
        TEST(a_spare_stays_ready_until_it_is_removed),
        TEST(the_standing_says_why_a_node_is_out),
        TEST(a_stale_read_waits_until_the_node_has_had_the_data),
        TEST(the_first_stale_read_is_judged_by_its_answer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
