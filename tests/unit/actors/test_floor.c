/* test_floor.c: what `problem` says while the cluster version is below LEVEL_FLOOR. The rules
 * themselves are tested in tests/raft/test_raft_floor.c. */
#include "actors/raft/internal.h"
#include "tests/unit/actors/raft_fixture.h"

static int setup(void **state) {
    *state = raft_fixture_new(
        (raft_actor_options_t){.levels = LEVELS_SPOKEN, .addr = "a:1", .raft_addr = "a:2"});
    three_voters_open(*state, LEVEL_FLOOR - 1);
    turn(*state);
    return 0;
}

static void leader_sends(fixture_t *f, message_t message) {
    message.cluster = CLUSTER;
    message.from = message.from_boot = 6;
    message.to = NODE;
    message.term = 1;
    raft_actor_ops.receive(f->raft, &message, f->now_ms);
    turn(f);
    fake_post_skip(&f->post);
}

static void heartbeats_come(fixture_t *f, uint64_t ms, uint64_t commit) {
    for (uint64_t end_ms = f->now_ms + ms; f->now_ms < end_ms;) {
        f->now_ms += RAFT_HEARTBEAT_MS;
        leader_sends(f, (message_t){.kind = MESSAGE_HEARTBEAT, .heartbeat.commit = commit});
    }
}

static void a_version_that_does_not_rise_is_a_problem_until_it_rises(void **state) {
    fixture_t *f = *state;
    heartbeats_come(f, RAFT_FLOOR_MS - RAFT_HEARTBEAT_MS, 1);
    assert_string_equal(f->raft->problem_text, "");
    heartbeats_come(f, RAFT_HEARTBEAT_MS, 1);
    assert_non_null(strstr(f->raft->problem_text, "upgrade all members"));

    config_t raised = *raft_config(f->raft->core);
    raised.index = 2;
    raised.level = LEVEL_FLOOR;
    const entry_t entry = {.index = 2, .term = 1, .kind = ENTRY_CONFIG, .config = &raised};
    message_t append = {.kind = MESSAGE_APPEND, .append = {.prev_index = 1, .prev_term = 1}};
    assert_int_equal(entries_push(&append.append.entries, &entry), 0);
    leader_sends(f, append);
    assert_string_equal(f->raft->problem_text, "");
}

static void the_gateway_learns_the_committed_version_during_a_raise(void **state) {
    fixture_t *f = *state;
    config_t raised = *raft_config(f->raft->core);
    raised.index = 2;
    raised.level = CLUSTER_VERSION_6;
    const entry_t entry = {.index = 2, .term = 1, .kind = ENTRY_CONFIG, .config = &raised};
    message_t append = {.kind = MESSAGE_APPEND,
                        .append = {.prev_index = 1, .prev_term = 1, .commit = 1}};
    assert_int_equal(entries_push(&append.append.entries, &entry), 0);
    leader_sends(f, append);
    f->raft->status_due = true;
    turn(f);
    const message_t *status = fake_post_find(&f->post, MESSAGE_RAFT_STATUS);
    assert_non_null(status);
    assert_int_equal(message_config(status)->level, CLUSTER_VERSION_6);
    assert_int_equal(status->raft_status.level, LEVEL_FLOOR - 1);
}

static void damage_is_not_hidden_by_that_problem(void **state) {
    fixture_t *f = *state;
    heartbeats_come(f, RAFT_FLOOR_MS, 1);
    assert_int_equal(f->raft->problem, RAFT_PROBLEM_FLOOR);
    comes(f, ACTOR_STORAGE, &(message_t){.kind = MESSAGE_DAMAGE, .damage.kind = DAMAGE_STALLED});
    heartbeats_come(f, RAFT_FLOOR_MS, 1);
    assert_int_equal(f->raft->problem, RAFT_PROBLEM_DAMAGE);
}

static void a_node_that_catches_up_has_no_problem(void **state) {
    fixture_t *f = *state;
    heartbeats_come(f, 2 * (uint64_t) RAFT_FLOOR_MS, 100);
    assert_string_equal(f->raft->problem_text, "");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_version_that_does_not_rise_is_a_problem_until_it_rises,
                                        setup, raft_fixture_teardown),
        cmocka_unit_test_setup_teardown(the_gateway_learns_the_committed_version_during_a_raise,
                                        setup, raft_fixture_teardown),
        cmocka_unit_test_setup_teardown(damage_is_not_hidden_by_that_problem, setup,
                                        raft_fixture_teardown),
        cmocka_unit_test_setup_teardown(a_node_that_catches_up_has_no_problem, setup,
                                        raft_fixture_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
