/* test_raft_quorum.c: half of the voters are no quorum. Only an even number can show that. */
#include "actors/raft/core/internal.h"
#include "tests/raft/core_helper.h"
#include "tests/support/test.h"

#define NOOP (CORE_LAST + 1)

/* The leader of `voters` voters, which all have its whole log. */
static raft_t *leader_settled(unsigned voters) {
    raft_t *core = core_leader(voters);
    for (uint64_t id = 2; id <= voters; id++)
        core_acknowledge(core, id, NOOP);
    core_write(core);
    return core;
}

static void heartbeat_answer(raft_t *core, uint64_t id, bool disk_full) {
    message_t result = core_message(MESSAGE_HEARTBEAT_RESULT, id, 2);
    result.heartbeat_result.levels = LEVELS_SPOKEN;
    result.heartbeat_result.disk_full = disk_full;
    core_step(core, result);
}

/* For two election timeouts, only the voters 2 to `last` answer. */
static void only_some_answer(raft_t *core, uint64_t last) {
    for (unsigned ms = 0; ms < 2 * RAFT_ELECTION_TIMEOUT_MS; ms += RAFT_HEARTBEAT_MS) {
        raft_tick(core, core->now_ms + RAFT_HEARTBEAT_MS);
        core_write(core);
        for (uint64_t id = 2; id <= last; id++)
            heartbeat_answer(core, id, false);
    }
}

static void a_candidate_gives_up_when_half_refuse(void **state) {
    (void) state;
    raft_t *core = core_follower(4, CORE_BEGIN_MS);
    raft_tick(core, raft_deadline_ms(core));
    core_step(core, core_message(MESSAGE_PRE_VOTE_RESULT, 2, 1));
    assert_int_equal(raft_role(core), RAFT_CANDIDATE);
    core_step(core, core_message(MESSAGE_PRE_VOTE_RESULT, 3, 1));
    assert_int_equal(raft_role(core), RAFT_FOLLOWER);
    raft_destroy(&core);
}

static void a_leader_steps_down_when_half_are_silent(void **state) {
    (void) state;
    raft_t *core = leader_settled(4);
    only_some_answer(core, 3);
    assert_int_equal(raft_role(core), RAFT_LEADER);
    only_some_answer(core, 2);
    assert_int_not_equal(raft_role(core), RAFT_LEADER);
    raft_destroy(&core);
}

static void a_removal_must_leave_more_than_half_alive(void **state) {
    (void) state;
    raft_t *core = leader_settled(5);
    only_some_answer(core, 3);
    assert_int_equal(raft_quorum_lacks(core, 5, core->now_ms - 1, NOOP), 0);
    assert_int_equal(raft_quorum_lacks(core, 3, core->now_ms - 1, NOOP), 5);
    raft_destroy(&core);

    core = leader_settled(4);
    only_some_answer(core, 3);
    assert_int_equal(raft_quorum_lacks(core, 3, core->now_ms - 1, NOOP), 0);
    raft_destroy(&core);
}

static void space_lacks_when_half_are_full(void **state) {
    (void) state;
    raft_t *core = leader_settled(4);
    heartbeat_answer(core, 2, true);
    assert_false(space_lacks(core));
    heartbeat_answer(core, 3, true);
    assert_true(space_lacks(core));
    raft_destroy(&core);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_candidate_gives_up_when_half_refuse),
        cmocka_unit_test(a_leader_steps_down_when_half_are_silent),
        cmocka_unit_test(a_removal_must_leave_more_than_half_alive),
        cmocka_unit_test(space_lacks_when_half_are_full),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
