/* test_raft_terms.c: drawn terms, which keep apart the histories before and after a rollback. */
#include "actors/raft/core/internal.h"
#include "tests/raft/core_helper.h"
#include "tests/support/test.h"

/* Always from the same disk, as after a rollback. */
static raft_t *node_start(uint64_t seed) {
    raft_t *core = core_follower(3, CORE_BEGIN_MS);
    core->options.term_stride = RAFT_TERM_STRIDE;
    core->random = seed;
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

static uint64_t elected_term(uint64_t seed) {
    raft_t *core = node_start(seed);
    (void) campaigns(core);
    granted(core, MESSAGE_VOTE_RESULT, raft_term(core));
    assert_int_equal(raft_role(core), RAFT_LEADER);
    uint64_t term = raft_term(core);
    raft_destroy(&core);
    return term;
}

static void an_election_that_is_repeated_has_another_term(void **state) {
    (void) state;
    uint64_t terms[100];
    for (size_t i = 0; i < sizeof terms / sizeof *terms; i++) {
        terms[i] = elected_term(1 + i);
        assert_int_equal(terms[i] / RAFT_TERM_STRIDE, 1);
        for (size_t earlier = 0; earlier < i; earlier++)
            assert_int_not_equal(terms[earlier], terms[i]);
    }
}

static void the_wait_for_votes_doubles_with_each_election_and_not_with_the_term(void **state) {
    (void) state;
    raft_t *core = node_start(1);
    for (uint64_t round = 0; round < 3; round++) {
        assert_int_equal(campaigns(core), (uint64_t) RAFT_ELECTION_TIMEOUT_MS << round);
        assert_int_equal(raft_term(core) / RAFT_TERM_STRIDE, round + 1);
    }
    raft_destroy(&core);
}

static void a_new_cluster_begins_in_term_1(void **state) {
    (void) state;
    raft_t *core = core_new(&core_empty);
    const config_t alone = core_config(1);
    core->options.term_stride = RAFT_TERM_STRIDE;
    assert_int_equal(raft_bootstrap(core, &alone), 0);
    core_write(core);
    assert_int_equal(raft_role(core), RAFT_LEADER);
    assert_int_equal(raft_term(core), 1);
    raft_destroy(&core);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_election_that_is_repeated_has_another_term),
        cmocka_unit_test(the_wait_for_votes_doubles_with_each_election_and_not_with_the_term),
        cmocka_unit_test(a_new_cluster_begins_in_term_1),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
