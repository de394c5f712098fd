/* test_gateway_fleet.c: what `status` says about a fleet. */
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

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_new, fixture_destroy)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(status_has_voters_only_if_it_is_set),
        TEST(the_leader_tells_a_spare_from_a_learner_that_waits),
        TEST(a_follower_calls_no_learner_a_spare),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
