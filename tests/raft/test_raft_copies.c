/* test_raft_copies.c: the answers of a copy count only together with all other voters (loss.h). */
#include "actors/raft/core/internal.h"
#include "tests/raft/core_helper.h"
#include "tests/support/test.h"

#define BOOT 77U
#define NOOP (CORE_LAST + 1) /* of core_leader */

static void copy_acknowledges(raft_t *core, uint64_t peer, uint64_t index) {
    message_t message = core_message(MESSAGE_APPEND_RESULT, peer, raft_term(core));
    message.append_result = (message_append_result_t){.index = index, .from_copy = true};
    core_step(core, message);
}

static void heartbeat_answered(raft_t *core, uint64_t peer, bool copy) {
    message_t message = core_message(MESSAGE_HEARTBEAT_RESULT, peer, raft_term(core));
    message.heartbeat_result = (message_heartbeat_result_t){
        .round = core->leading.round, .levels = LEVELS_SPOKEN, .from_copy = copy};
    core_step(core, message);
}

static void heartbeat_passes(raft_t *core) {
    raft_tick(core, core->now_ms + RAFT_HEARTBEAT_MS);
    (void) raft_ready(core);
}

/* ---- a leader with a copy among its followers ---- */

static void a_copy_gives_no_quorum_for_a_commit(void **state) {
    (void) state;
    raft_t *core = core_leader(5);
    core_acknowledge(core, 2, NOOP);
    copy_acknowledges(core, 3, NOOP);
    assert_true(raft_commit(core) < NOOP && raft_ready(core)->commit_durable < NOOP);
    core_acknowledge(core, 4, NOOP);
    assert_int_equal(raft_commit(core), NOOP);
    raft_destroy(&core);
}

static void copies_count_together_with_all_voters(void **state) {
    (void) state;
    raft_t *core = core_leader(3);
    copy_acknowledges(core, 2, NOOP);
    assert_true(raft_commit(core) < NOOP);
    copy_acknowledges(core, 3, NOOP);
    assert_int_equal(raft_commit(core), NOOP);
    raft_destroy(&core);
}

static void an_acknowledgement_counts_when_the_doubt_has_ended(void **state) {
    (void) state;
    raft_t *core = core_leader(3);
    copy_acknowledges(core, 2, NOOP);
    heartbeat_answered(core, 2, false);
    heartbeat_passes(core);
    assert_int_equal(raft_commit(core), NOOP);
    raft_destroy(&core);
}

/* Otherwise the removed voter and the original would be a quorum of the earlier membership. */
static void a_removal_needs_the_removed_voter_beside_a_copy(void **state) {
    (void) state;
    raft_t *core = core_leader(3);
    uint64_t removal;
    core_acknowledge(core, 3, NOOP);
    assert_int_equal(raft_member_remove(core, 3, &removal), 0);
    core_write(core);
    copy_acknowledges(core, 2, removal);
    assert_int_equal(raft_commit(core), NOOP);
    core_acknowledge(core, 3, removal);
    assert_int_equal(raft_commit(core), removal);
    raft_destroy(&core);
}

static void a_leader_logs_one_ticket_for_each_boot_of_a_copy(void **state) {
    (void) state;
    raft_t *core = core_leader(3);
    for (uint64_t boot = BOOT; boot < BOOT + 2; boot++) {
        const uint64_t last = raft_last_index(core);
        for (unsigned round = 0; round < 3; round++) {
            core_acknowledge(core, 3, raft_last_index(core));
            message_t answer = core_message(MESSAGE_APPEND_RESULT, 2, raft_term(core));
            answer.from_boot = boot;
            answer.append_result = (message_append_result_t){.index = NOOP, .from_copy = true};
            core_step(core, answer);
            const raft_ready_t *ready = raft_ready(core);
            if (ready->write)
                raft_written(core, ready->write_seq);
        }
        assert_int_equal(raft_last_index(core), last + 1);
        assert_int_equal(config_member(raft_config(core), 2)->ticket, ticket_of_copy(boot));
    }
    raft_destroy(&core);
}

static void a_copy_confirms_no_read(void **state) {
    (void) state;
    raft_t *core = core_leader(3);
    core_acknowledge(core, 3, NOOP);
    message_t question = core_message(MESSAGE_READ_INDEX, 2, raft_term(core));
    question.read = (message_read_t){.boot = 1, .read_id = 1, .from_copy = true};
    core_step(core, question);
    assert_int_equal(raft_read(core, 1, 1), 0);
    assert_null(core_sent(raft_ready(core), MESSAGE_READ_INDEX_RESULT, 2));
    heartbeat_answered(core, 2, true);
    const raft_ready_t *ready = raft_ready(core);
    assert_int_equal(ready->read_count, 0);
    assert_null(core_sent(ready, MESSAGE_READ_INDEX_RESULT, 2));
    heartbeat_answered(core, 3, false);
    ready = raft_ready(core);
    assert_int_equal(ready->read_count, 1);
    assert_non_null(core_sent(ready, MESSAGE_READ_INDEX_RESULT, 2));
    raft_destroy(&core);
}

static void a_copy_keeps_no_leader_in_office(void **state) {
    (void) state;
    for (int copy = 0; copy < 2; copy++) {
        raft_t *core = core_leader(3);
        for (unsigned beat = 0; beat < 2 * RAFT_ELECTION_TIMEOUT_MS / RAFT_HEARTBEAT_MS; beat++) {
            heartbeat_answered(core, 2, copy);
            heartbeat_passes(core);
        }
        assert_int_equal(raft_role(core) == RAFT_LEADER, !copy);
        raft_destroy(&core);
    }
}

/* ---- the copy itself ---- */

/* Node 1 in doubt, with the log of core_follower. */
static raft_t *follower_new(raft_doubt_t doubt, config_t config) {
    const term_run_t runs[] = {{0, 0}, {1, 1}};
    const raft_boot_t boot = {.term = 1,
                              .first_index = 1,
                              .last_index = CORE_LAST,
                              .commit = 1,
                              .doubt = doubt,
                              .storage_up_ms = RAFT_ELECTION_TIMEOUT_MS,
                              .runs = runs,
                              .run_count = 2,
                              .configs = &config,
                              .config_count = 1};
    raft_options_t options = core_options;
    options.boot = BOOT;
    raft_t *core;
    assert_int_equal(raft_new(&core, &options, &boot, CORE_BEGIN_MS), 0);
    return core;
}

static message_t append_of(const raft_t *core, uint64_t commit) {
    message_t append = core_message(MESSAGE_APPEND, 2, 1);
    append.append =
        (message_append_t){.prev_index = raft_last_index(core), .prev_term = 1, .commit = commit};
    return append;
}

/* The leader has committed everything, and says so in answer to the node's own question. */
static void caught_up(raft_t *core, uint64_t mark) {
    core_step(core, append_of(core, 0));
    core_write(core);
    message_t result = core_message(MESSAGE_READ_INDEX_RESULT, 2, 1);
    result.read = (message_read_t){.boot = loss_read_origin(core),
                                   .read_id = core->loss.question,
                                   .index = raft_last_index(core),
                                   .member_mark = mark};
    core_step(core, result);
    (void) raft_ready(core);
}

static void a_copy_says_so_in_each_answer(void **state) {
    (void) state;
    raft_t *core = follower_new(RAFT_DOUBT_COPY, core_config(3));
    message_t append = append_of(core, 0);
    entry_t entry = core_entry(CORE_LAST + 1, 1);
    core_push(&append, &entry);
    core_step(core, append);
    core_step(core, core_message(MESSAGE_HEARTBEAT, 2, 1));
    const raft_ready_t *ready = raft_ready(core);
    assert_true(ready->write && !ready->ack.to); /* storage would send a full one */
    assert_true(core_sent(ready, MESSAGE_HEARTBEAT_RESULT, 2)->heartbeat_result.from_copy);
    assert_true(core_sent(ready, MESSAGE_READ_INDEX, 2)->read.from_copy);
    raft_written(core, ready->write_seq);
    assert_true(core_sent(raft_ready(core), MESSAGE_APPEND_RESULT, 2)->append_result.from_copy);
    raft_destroy(&core);
}

static void a_copy_takes_no_conditional_commit(void **state) {
    (void) state;
    raft_t *core = follower_new(RAFT_DOUBT_COPY, core_config(3));
    core_step(core, append_of(core, CORE_LAST));
    assert_int_equal(raft_ready(core)->commit_durable, 1);
    raft_destroy(&core);
}

static void ticket_comes(raft_t *core, uint64_t boot) {
    config_t config = core_config(3);
    config.index = raft_last_index(core) + 1;
    config.members[0].ticket = ticket_of_copy(boot);
    message_t append = append_of(core, raft_last_index(core));
    entry_t entry = {config.index, 1, .kind = ENTRY_CONFIG, .config = config_copy(&config)};
    core_push(&append, &entry);
    core_step(core, append);
    core_write(core);
}

/* Even at the member's own address, because that may be a name which has led to the original. */
static void a_copy_is_in_doubt_until_its_ticket_is_committed(void **state) {
    (void) state;
    raft_t *core = follower_new(RAFT_DOUBT_COPY, core_config(3));
    caught_up(core, 1);
    ticket_comes(core, BOOT + 1); /* of another copy */
    caught_up(core, 1);
    ticket_comes(core, BOOT);
    assert_true(raft_is_copy(core));
    caught_up(core, 1);
    assert_int_equal(raft_loss(core), RAFT_LOSS_NONE);
    raft_destroy(&core);
}

/* Otherwise the node would never be ready, and a rolling upgrade would stop. */
static void a_copy_expects_no_ticket_from_a_leader_without_marks(void **state) {
    (void) state;
    raft_t *core = follower_new(RAFT_DOUBT_COPY, core_config(3));
    caught_up(core, 0);
    assert_int_equal(raft_loss(core), RAFT_LOSS_NONE);
    raft_destroy(&core);
}

/* The copy was made before the node knew that the removal of the other voter is committed. */
static void a_copy_of_an_only_voter_commits_alone(void **state) {
    (void) state;
    const term_run_t runs[] = {{0, 0}, {1, 1}};
    config_t configs[] = {core_config(2), core_config(1)};
    configs[1].index = CORE_LAST;
    const raft_boot_t boot = {.term = 1,
                              .first_index = 1,
                              .last_index = CORE_LAST,
                              .commit = 1,
                              .doubt = RAFT_DOUBT_COPY,
                              .runs = runs,
                              .run_count = 2,
                              .configs = configs,
                              .config_count = 2};
    raft_t *core;
    assert_int_equal(raft_new(&core, &core_options, &boot, CORE_BEGIN_MS), 0);
    while (core->now_ms < CORE_BEGIN_MS + 2 * RAFT_DOUBT_MS && raft_commit(core) <= CORE_LAST) {
        raft_tick(core, core->now_ms + RAFT_HEARTBEAT_MS);
        const raft_ready_t *ready = raft_ready(core);
        if (ready->write)
            raft_written(core, ready->write_seq);
    }
    assert_true(raft_commit(core) > CORE_LAST);
    raft_destroy(&core);
}

/* ---- the wait after a power loss ---- */

/* Its log ends before its own promotion, and before the removal of both voters that it knows. */
static void the_wait_runs_for_a_candidate_that_the_log_does_not_know_as_a_voter(void **state) {
    (void) state;
    for (uint64_t ahead = 0; ahead < 2; ahead++) {
        config_t config = core_config(4);
        config.members[0].role = config.members[1].role = MEMBER_LEARNER;
        raft_t *core = follower_new(RAFT_DOUBT_POWER, config);
        while (core->now_ms < CORE_BEGIN_MS + RAFT_DOUBT_MS + 2 * RAFT_ELECTION_TIMEOUT_MS) {
            message_t request = core_message(MESSAGE_PRE_VOTE, 2, raft_term(core) + 1);
            request.vote = (message_vote_t){.last_index = CORE_LAST + ahead, .last_term = 1};
            core_step(core, request);
            heartbeat_passes(core);
        }
        assert_int_equal(raft_loss(core), ahead ? RAFT_LOSS_GIVEN_UP : RAFT_LOSS_POSSIBLE);
        raft_destroy(&core);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_gives_no_quorum_for_a_commit),
        cmocka_unit_test(copies_count_together_with_all_voters),
        cmocka_unit_test(an_acknowledgement_counts_when_the_doubt_has_ended),
        cmocka_unit_test(a_removal_needs_the_removed_voter_beside_a_copy),
        cmocka_unit_test(a_leader_logs_one_ticket_for_each_boot_of_a_copy),
        cmocka_unit_test(a_copy_confirms_no_read),
        cmocka_unit_test(a_copy_keeps_no_leader_in_office),
        cmocka_unit_test(a_copy_says_so_in_each_answer),
        cmocka_unit_test(a_copy_takes_no_conditional_commit),
        cmocka_unit_test(a_copy_is_in_doubt_until_its_ticket_is_committed),
        cmocka_unit_test(a_copy_expects_no_ticket_from_a_leader_without_marks),
        cmocka_unit_test(a_copy_of_an_only_voter_commits_alone),
        cmocka_unit_test(the_wait_runs_for_a_candidate_that_the_log_does_not_know_as_a_voter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
