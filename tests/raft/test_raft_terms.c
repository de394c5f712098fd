/* test_raft_terms.c: terms from the wall clock, which keep apart the histories before and after a
 * rollback, and let the later one win. */
#include "actors/raft/core/internal.h"
#include "tests/raft/core_helper.h"
#include "tests/support/test.h"

#define NOW_US UINT64_C(1800000000000000)

static uint64_t wall_us;

static uint64_t wall_read(void *hint) {
    (void) hint;
    return wall_us;
}

/* Always from the same disk, as after a rollback. */
static raft_t *node_start(uint64_t seed, uint64_t now_us) {
    raft_t *core = core_follower(3, CORE_BEGIN_MS);
    core->options.wall_us = wall_read;
    core->random = seed;
    wall_us = now_us;
    return core;
}

static void granted(raft_t *core, message_kind_t kind, uint64_t term) {
    message_t answer = core_message(kind, 2, term);
    answer.vote_result.granted = true;
    core_step(core, answer);
}

/* Returns how long the candidate then waits for its votes. */
static uint64_t campaigns(raft_t *core) {
    while (!core->standing.pre_vote) {
        raft_tick(core, raft_deadline_ms(core));
        core_write(core);
    }
    granted(core, MESSAGE_PRE_VOTE_RESULT, raft_term(core) + 1);
    core_write(core);
    return core->standing.round_ms - core->now_ms;
}

/* The term that wins after so many elections have failed. */
static uint64_t elected_term(uint64_t seed, uint64_t now_us, unsigned failed) {
    raft_t *core = node_start(seed, now_us);
    for (unsigned i = 0; i <= failed; i++)
        (void) campaigns(core);
    granted(core, MESSAGE_VOTE_RESULT, raft_term(core));
    assert_int_equal(raft_role(core), RAFT_LEADER);
    uint64_t term = raft_term(core);
    raft_destroy(&core);
    return term;
}

static void the_first_election_after_a_rollback_outbids_all_that_it_has_undone(void **state) {
    (void) state;
    uint64_t abandoned = elected_term(1, NOW_US, 5);
    assert_true(elected_term(1, NOW_US + 1000000, 0) > abandoned);
}

static void terms_differ_although_the_clock_is_rolled_back_or_unset(void **state) {
    (void) state;
    for (uint64_t now_us = 0; now_us <= NOW_US; now_us += NOW_US) {
        uint64_t terms[20];
        for (size_t i = 0; i < sizeof terms / sizeof *terms; i++) {
            terms[i] = elected_term(1 + i, now_us, 0);
            for (size_t earlier = 0; earlier < i; earlier++)
                assert_int_not_equal(terms[earlier], terms[i]);
        }
    }
}

static void terms_rise_and_stay_valid_whatever_the_clock_does(void **state) {
    (void) state;
    const uint64_t clocks[] = {NOW_US, 0, UINT64_MAX, NOW_US, UINT64_MAX};
    raft_t *core = node_start(1, 0);
    for (size_t i = 0; i < sizeof clocks / sizeof *clocks; i++) {
        uint64_t before = raft_term(core);
        wall_us = clocks[i];
        (void) campaigns(core);
        assert_in_range(raft_term(core), before + 1, UINT64_C(1) << 53);
    }
    raft_destroy(&core);
}

static void the_wait_for_votes_doubles_with_each_election_and_not_with_the_term(void **state) {
    (void) state;
    raft_t *core = node_start(1, NOW_US);
    for (uint64_t round = 0; round < 3; round++)
        assert_int_equal(campaigns(core), (uint64_t) RAFT_ELECTION_TIMEOUT_MS << round);
    raft_destroy(&core);
}

/* It may have voted in a term of a moment ago, which is far above the term on its disk. */
static void a_node_that_gives_up_its_loss_skips_past_the_present(void **state) {
    (void) state;
    raft_t *core = node_start(1, NOW_US);
    election_terms_skip(core);
    assert_in_range(raft_term(core), NOW_US + RAFT_TERM_SKIP, NOW_US + 2 * RAFT_TERM_SKIP);
    raft_destroy(&core);
}

static void a_new_cluster_begins_in_term_1(void **state) {
    (void) state;
    raft_t *core = core_new(&core_empty);
    const config_t alone = core_config(1);
    core->options.wall_us = wall_read;
    wall_us = NOW_US;
    assert_int_equal(raft_bootstrap(core, &alone), 0);
    core_write(core);
    assert_int_equal(raft_role(core), RAFT_LEADER);
    assert_int_equal(raft_term(core), 1);
    raft_destroy(&core);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_election_after_a_rollback_outbids_all_that_it_has_undone),
        cmocka_unit_test(terms_differ_although_the_clock_is_rolled_back_or_unset),
        cmocka_unit_test(terms_rise_and_stay_valid_whatever_the_clock_does),
        cmocka_unit_test(the_wait_for_votes_doubles_with_each_election_and_not_with_the_term),
        cmocka_unit_test(a_node_that_gives_up_its_loss_skips_past_the_present),
        cmocka_unit_test(a_new_cluster_begins_in_term_1),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
