/* test_raft_clone.c: how the leader distinguishes two nodes that have the same id. */
#include "tests/raft/core_helper.h"
#include "tests/support/test.h"

#define BOOT 1u /* of node 2, as core_message has it */
#define COPY 9u

static uint64_t round_sent(raft_t *core) {
    raft_tick(core, raft_deadline_ms(core));
    const message_t *heartbeat = core_sent(raft_ready(core), MESSAGE_HEARTBEAT, 2);
    assert_non_null(heartbeat);
    return heartbeat->heartbeat.round;
}

static void answer(raft_t *core, uint64_t boot, uint64_t round) {
    message_t message = core_message(MESSAGE_HEARTBEAT_RESULT, 2, raft_term(core));
    message.from_boot = boot;
    message.heartbeat_result.round = round;
    core_step(core, message);
}

static void acknowledge(raft_t *core, uint64_t boot) {
    message_t message = core_message(MESSAGE_APPEND_RESULT, 2, raft_term(core));
    message.from_boot = boot;
    message.append_result.index = raft_last_index(core);
    core_step(core, message);
}

static void an_answer_to_what_was_sent_later_proves_a_copy(void **state) {
    (void) state;
    raft_t *core = core_leader(3);
    uint64_t early = round_sent(core);
    answer(core, BOOT, early);
    assert_int_equal(raft_clone_check(core, 2, BOOT), RAFT_CLONE_NO);
    assert_int_equal(raft_clone_check(core, 2, COPY), RAFT_CLONE_UNSURE);
    answer(core, BOOT, early); /* this answer may have been delayed */
    assert_int_equal(raft_clone_check(core, 2, COPY), RAFT_CLONE_UNSURE);
    assert_int_equal(raft_clone_boot(core, 2), 0);
    answer(core, BOOT, round_sent(core));
    assert_int_equal(raft_clone_check(core, 2, COPY), RAFT_CLONE_YES);
    assert_int_equal(raft_clone_boot(core, 2), COPY);
    acknowledge(core, COPY);
    assert_int_equal(raft_match(core, 2), 0);
    acknowledge(core, BOOT);
    assert_int_equal(raft_match(core, 2), raft_last_index(core));
    raft_destroy(&core);
}

static void a_silent_member_may_be_elsewhere(void **state) {
    (void) state;
    raft_t *core = core_leader(3);
    answer(core, BOOT, round_sent(core));
    assert_int_equal(raft_clone_check(core, 2, 0), RAFT_CLONE_UNSURE);
    for (unsigned passed_ms = 0; passed_ms < RAFT_ELECTION_TIMEOUT_MS; passed_ms += 100) {
        message_t other = core_message(MESSAGE_HEARTBEAT_RESULT, 3, raft_term(core));
        (void) round_sent(core);
        core_step(core, other);
    }
    assert_int_equal(raft_clone_check(core, 2, 0), RAFT_CLONE_NO);
    assert_int_equal(raft_clone_check(core, 2, COPY), RAFT_CLONE_NO);
    answer(core, COPY, round_sent(core)); /* so it has moved */
    assert_int_equal(raft_clone_boot(core, 2), 0);
    raft_destroy(&core);
}

/* A host name may resolve to either node. The node that was there first is the member. */
static void a_life_that_comes_back_is_not_over(void **state) {
    (void) state;
    raft_t *core = core_leader(3);
    uint64_t early = round_sent(core);
    answer(core, BOOT, early);
    answer(core, COPY, early); /* it may simply have restarted */
    answer(core, BOOT, early);
    assert_int_equal(raft_clone_boot(core, 2), 0);
    answer(core, BOOT, round_sent(core));
    assert_int_equal(raft_clone_boot(core, 2), COPY);
    acknowledge(core, COPY);
    assert_int_equal(raft_match(core, 2), 0);
    raft_destroy(&core);
}

static void who_does_not_lead_is_never_sure(void **state) {
    (void) state;
    raft_t *core = core_follower(3, CORE_BEGIN_MS);
    assert_int_equal(raft_clone_check(core, 2, COPY), RAFT_CLONE_UNSURE);
    assert_int_equal(raft_clone_boot(core, 2), 0);
    raft_destroy(&core);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_answer_to_what_was_sent_later_proves_a_copy),
        cmocka_unit_test(a_silent_member_may_be_elsewhere),
        cmocka_unit_test(a_life_that_comes_back_is_not_over),
        cmocka_unit_test(who_does_not_lead_is_never_sure),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
