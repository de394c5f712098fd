/* test_gateway_writes.c: blocks, proposed in order until their results come, and never an answer
 * that is not true. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "actors/gateway/internal.h"
#include "broker/error.h"
#include "tests/unit/actors/gateway_fixture.h"

#define PUT_1 "[0, 1, \"put\", [\"k\", \"v\"]]"
#define PUT_2 "[0, 2, \"put\", [\"k\", \"w\"]]"
#define PUT_3 "[0, 3, \"put\", [\"k\", \"x\"]]"

/* Three blocks of one put each, all proposed; the third waits as long as it may for more. */
static void three_proposed(fixture_t *f) {
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT_1);
    turn(f);
    client_sends(f, 'A', PUT_2);
    turn(f);
    client_sends(f, 'A', PUT_3);
    turn(f);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
    propose_expected(f, 1, 0, 1);
    propose_expected(f, 2, 1, 1);
    propose_expected(f, 3, 2, 1);
    nothing_expected(f);
}

static void the_writes_that_a_group_commit_waits_for_leave_at_once(void **state) {
    fixture_t *f = *state;
    f->gateway->node.options.group_size = 3;
    status_comes(f, 5, 1);
    for (unsigned seq = 1; seq <= 3; seq++) {
        client_sends(f, 'A', PUT_1);
        turn(f);
        propose_expected(f, seq, seq - 1, 1);
    }
    client_sends(f, 'A', PUT_1);
    turn(f);
    nothing_expected(f);
}

static void a_write_waits_for_a_leader(void **state) {
    fixture_t *f = *state;
    client_sends(f, 'A', PUT_1);
    turn(f);
    nothing_expected(f);
    status_comes(f, 0, 1);
    turn(f);
    nothing_expected(f);
    assert_false(gateway_actor_ops.ready(f->gateway));
    status_comes(f, 5, 1);
    assert_true(gateway_actor_ops.ready(f->gateway));
    turn(f);
    propose_expected(f, 1, 0, 1);
    nothing_expected(f);
    no_answer_expected(f);
    /* Told the same again, it proposes nothing again. */
    status_comes(f, 5, 1);
    turn(f);
    nothing_expected(f);
}

/* The clock went back, and storage replays a block of the life before. */
static void a_boot_is_above_those_that_are_replayed(void **state) {
    fixture_t *f = *state;
    message_t replayed = {.kind = MESSAGE_RESULT, .result = {.boot = GATEWAY_BOOT + 5, .seq = 1}};
    message_comes(f, ACTOR_STORAGE, &replayed);
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT_1);
    turn(f);
    assert_true(fake_post_expect(&f->post, MESSAGE_PROPOSE)->propose.boot > GATEWAY_BOOT + 5);
}

/* The clock went back, and the node learns its last boot from a snapshot, after it has a leader. */
static void a_boot_is_chosen_only_for_the_first_block(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    turn(f);
    message_t status = {
        .kind = MESSAGE_RAFT_STATUS,
        .raft_status = {.node = GATEWAY_NODE, .leader = 5, .gateway_boot = GATEWAY_BOOT + 5}};
    message_comes(f, ACTOR_RAFT, &status);
    client_sends(f, 'A', PUT_1);
    turn(f);
    assert_true(fake_post_expect(&f->post, MESSAGE_PROPOSE)->propose.boot > GATEWAY_BOOT + 5);
}

/* The node lost its home and joined anew, while its gateway went on. */
static void no_block_is_repeated_under_another_id(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    message_t status = {.kind = MESSAGE_RAFT_STATUS,
                        .raft_status = {.node = GATEWAY_NODE + 1, .leader = 5, .term = 2}};
    message_comes(f, ACTOR_RAFT, &status);
    turn(f);
    nothing_expected(f);
    for (uint32_t msgid = 1; msgid <= 3; msgid++)
        error_expected(f, 'A', msgid, "TIMEOUT");
}

static void commands_of_one_turn_share_a_block(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT_1);
    client_sends(f, 'B', PUT_2);
    client_sends(f, 'A', PUT_3);
    turn(f);
    propose_expected(f, 1, 0, 3);
    nothing_expected(f);
    const char *const outcomes[] = {"nil {\"index\": 1, \"revision\": 1}",
                                    "[\"KEY_EXISTS\", \"is there\"] nil",
                                    "nil {\"index\": 2, \"revision\": 2}"};
    result_comes(f, 1, 3, outcomes);
    answer_expected(f, 'A', "[1, 1, nil, {\"index\": 1, \"revision\": 1}]");
    answer_expected(f, 'B', "[1, 2, [\"KEY_EXISTS\", \"is there\"], nil]");
    answer_expected(f, 'A', "[1, 3, nil, {\"index\": 2, \"revision\": 2}]");
    no_answer_expected(f);
}

static void commands_gather_while_as_many_are_under_way(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT_1);
    turn(f);
    propose_expected(f, 1, 0, 1);
    client_sends(f, 'A', PUT_2);
    turn(f);
    propose_expected(f, 2, 1, 1); /* as many as are under way */
    client_sends(f, 'A', PUT_3);
    turn(f);
    nothing_expected(f);
    assert_int_equal(gateway_actor_ops.deadline(f->gateway, f->now_ms),
                     f->now_ms + GATEWAY_GATHER_MS);
    client_sends(f, 'B', PUT_3);
    turn(f);
    propose_expected(f, 3, 2, 2);
    client_sends(f, 'A', PUT_1);
    turn(f);
    nothing_expected(f);
    result_comes_simple(f, 1);
    result_comes_simple(f, 2);
    turn(f);
    nothing_expected(f); /* one against two */
    const char *const outcomes[] = {"nil {}", "nil {}"};
    result_comes(f, 3, 2, outcomes);
    turn(f);
    propose_expected(f, 4, 3, 1);
    nothing_expected(f);
}

static void commands_that_gather_leave_in_time(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT_1);
    client_sends(f, 'A', PUT_2);
    turn(f);
    propose_expected(f, 1, 0, 2);
    client_sends(f, 'A', PUT_3);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS - 1);
    nothing_expected(f);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
    propose_expected(f, 2, 1, 1);
    nothing_expected(f);
}

static void nothing_gathers_for_results_from_afar(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    unsigned seq = 0;
    for (; seq < 20; seq++) {
        client_sends(f, 'A', PUT_1);
        turn(f);
        propose_expected(f, seq + 1, seq, 1);
        f->now_ms += 3 * GATEWAY_FAR_MS;
        result_comes_simple(f, seq + 1);
    }
    client_sends(f, 'A', PUT_1);
    client_sends(f, 'A', PUT_2);
    turn(f);
    propose_expected(f, seq + 1, seq, 2);
    client_sends(f, 'A', PUT_3);
    turn(f);
    nothing_expected(f); /* they were only slow */
    message_t far = {
        .kind = MESSAGE_RAFT_STATUS,
        .raft_status = {.node = GATEWAY_NODE, .leader = 5, .term = 1, .rtt_ms = GATEWAY_FAR_MS}};
    message_comes(f, ACTOR_RAFT, &far);
    turn(f);
    propose_expected(f, seq + 2, seq + 1, 1);
}

/* As many reads as two commands have to be among, and more than the first of them, are in hand. */
static void two_shares_of_reads(fixture_t *f) {
    status_comes(f, 5, 1);
    for (unsigned i = 0; i < 2 * GATEWAY_MIXED_SHARE; i++)
        client_sends(f, (char) ('A' + i), "[0, 9, \"get\", [\"k\"]]");
    turn(f);
    fake_post_expect(&f->post, MESSAGE_READ);
    fake_post_expect(&f->post, MESSAGE_QUERY);
    client_sends(f, 'A', PUT_1);
    turn(f);
    nothing_expected(f);
}

static void among_reads_commands_gather(void **state) {
    fixture_t *f = *state;
    two_shares_of_reads(f);
    client_sends(f, 'B', PUT_2);
    turn(f);
    propose_expected(f, 1, 0, 2);
    nothing_expected(f);
}

static void among_reads_commands_leave_soon(void **state) {
    fixture_t *f = *state;
    two_shares_of_reads(f);
    assert_int_equal(gateway_actor_ops.deadline(f->gateway, f->now_ms),
                     f->now_ms + GATEWAY_MIXED_MS);
    turn_at(f, f->now_ms + GATEWAY_MIXED_MS - 1);
    nothing_expected(f);
    turn_at(f, f->now_ms + 1);
    propose_expected(f, 1, 0, 1);
    nothing_expected(f);
}

static void a_block_is_closed_at_its_limit(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    for (unsigned i = 0; i < LIMIT_BLOCK_COMMANDS + 1; i++)
        client_sends(f, 'A', PUT_1);
    turn(f);
    propose_expected(f, 1, 0, LIMIT_BLOCK_COMMANDS);
    nothing_expected(f);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
    propose_expected(f, 2, 1, 1);
    nothing_expected(f);
}

static void a_block_is_closed_at_its_bytes(void **state) {
    fixture_t *f = *state;
    window_earn(&f->gateway->blocks.window, 2ULL * LIMIT_PROPOSED_BYTES, 0, f->now_ms, 0);
    status_comes(f, 5, 1);
    const char *put = "[0, 1, \"put\", [\"k\", \"v\"*4000]]"; /* 4015 bytes */
    for (unsigned i = 0; i < 300; i++)
        client_sends(f, 'A', put);
    turn(f);
    message_t *first = fake_post_expect(&f->post, MESSAGE_PROPOSE);
    assert_true(payload_size(first->propose.payload) > LIMIT_BLOCK_BYTES - 8192);
    assert_true(payload_size(first->propose.payload) < LIMIT_BLOCK_BYTES + 8192);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
    fake_post_expect(&f->post, MESSAGE_PROPOSE);
    nothing_expected(f);
}

static void results_answer_in_order(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    result_comes_simple(f, 1);
    result_comes_simple(f, 2);
    answer_expected(f, 'A', "[1, 1, nil, {\"revision\": 1}]");
    answer_expected(f, 'A', "[1, 2, nil, {\"revision\": 2}]");
    no_answer_expected(f);
    result_comes_simple(f, 2); /* told twice: a replay */
    no_answer_expected(f);
    result_comes_simple(f, 3);
    answer_expected(f, 'A', "[1, 3, nil, {\"revision\": 3}]");
    turn_at(f, f->now_ms + 60000);
    nothing_expected(f);
    no_answer_expected(f);
}

static void results_of_another_boot_are_not_ours(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    message_t message = {.kind = MESSAGE_RESULT};
    message.result.boot = GATEWAY_BOOT - 1;
    message.result.seq = 3;
    message_comes(f, ACTOR_STORAGE, &message);
    message = (message_t){.kind = MESSAGE_SKIPPED};
    message.skipped.last_boot = GATEWAY_BOOT - 1;
    message.skipped.last_seq = 3;
    message_comes(f, ACTOR_STORAGE, &message);
    no_answer_expected(f);
}

static void a_result_that_does_not_fit_is_a_lost_one(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    const char *const outcomes[] = {"nil {}", "nil {}"};
    result_comes(f, 1, 2, outcomes);
    error_expected(f, 'A', 1, "TIMEOUT");
    no_answer_expected(f);
    result_comes_simple(f, 2);
    answer_expected(f, 'A', "[1, 2, nil, {\"revision\": 2}]");
}

static void a_new_leader_gets_all_again(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    result_comes_simple(f, 1);
    status_comes(f, 0, 1); /* the leader is gone */
    turn(f);
    nothing_expected(f);
    status_comes(f, 6, 2);
    turn(f);
    propose_expected(f, 2, 1, 1);
    propose_expected(f, 3, 2, 1);
    nothing_expected(f);
    /* The same node, in a later term, may have lost them as well. */
    status_comes(f, 6, 3);
    turn(f);
    propose_expected(f, 2, 1, 1);
    propose_expected(f, 3, 2, 1);
    nothing_expected(f);
}

static void a_new_raft_actor_gets_all_again(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    gateway_actor_ops.neighbour(f->gateway, ACTOR_RAFT, f->now_ms);
    assert_false(gateway_actor_ops.ready(f->gateway));
    turn(f);
    nothing_expected(f);
    status_comes(f, 5, 1); /* nothing has changed but the actor's life */
    turn(f);
    propose_expected(f, 1, 0, 1);
    propose_expected(f, 2, 1, 1);
    propose_expected(f, 3, 2, 1);
    nothing_expected(f);
}

/* A leader that tells what it does not take: on a narrow line all may still be on its way. */
static void silence_is_borne(void **state) {
    fixture_t *f = *state;
    message_t message = {.kind = MESSAGE_RAFT_STATUS};
    message.raft_status = (message_raft_status_t){.node = GATEWAY_NODE, .leader = 5, .refused = 1};
    message_t refused = message;
    message_comes(f, ACTOR_RAFT, &message);
    client_sends(f, 'A', PUT_1);
    turn(f);
    propose_expected(f, 1, 0, 1);
    turn_at(f, f->now_ms + 4 * GATEWAY_REPEAT_MS);
    nothing_expected(f);
    refused.raft_status.refused = 2;
    message_comes(f, ACTOR_RAFT, &refused);
    turn(f);
    propose_expected(f, 1, 0, 1);
    nothing_expected(f);
}

/* More would only stand in line, and grow old there. */
static void what_is_under_way_is_bounded(void **state) {
    fixture_t *f = *state;
    window_earn(&f->gateway->blocks.window, 2ULL * LIMIT_PROPOSED_BYTES, 0, f->now_ms, 0);
    status_comes(f, 5, 1);
    const char *put = "[0, 1, \"put\", [\"k\", \"v\"*4000]]"; /* 4015 bytes */
    for (size_t i = 0; i < 2 * LIMIT_PROPOSED_BYTES / 4015; i++)
        client_sends(f, 'A', put);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
    size_t bytes = 0;
    for (message_t *out; (out = fake_post_find(&f->post, MESSAGE_PROPOSE));)
        bytes += payload_size(out->propose.payload);
    assert_in_range(bytes, LIMIT_PROPOSED_BYTES, LIMIT_PROPOSED_BYTES + LIMIT_BLOCK_BYTES);
}

static void the_boot_of_blocks_is_above_all_earlier_ones(void **state) {
    fixture_t *f = *state;
    message_t message = {.kind = MESSAGE_RAFT_STATUS};
    message.raft_status.node = GATEWAY_NODE;
    message.raft_status.leader = 5;
    message.raft_status.gateway_boot = 2000;
    message_comes(f, ACTOR_RAFT, &message);
    client_sends(f, 'A', PUT_1);
    turn(f);
    assert_int_equal(propose_expected(f, 1, 0, 1)->propose.boot, 2001);
    /* Once chosen it stays, whatever raft says of it later. */
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT_2);
    turn(f);
    assert_int_equal(propose_expected(f, 1, 0, 1)->propose.boot, 2001);
    assert_int_equal(propose_expected(f, 2, 1, 1)->propose.boot, 2001);
}

/* The boot in the first block of a new gateway whose clock is behind the boot `known`. */
static uint64_t boot_chosen(uint64_t known, uint64_t seed) {
    void *state = NULL;
    assert_int_equal(fixture_new(&state), 0);
    fixture_t *f = state;
    f->gateway->node.options.seed = seed;
    message_t status = {.kind = MESSAGE_RAFT_STATUS,
                        .raft_status = {.node = GATEWAY_NODE, .leader = 5, .gateway_boot = known}};
    message_comes(f, ACTOR_RAFT, &status);
    client_sends(f, 'A', PUT_1);
    turn(f);
    uint64_t boot = propose_expected(f, 1, 0, 1)->propose.boot;
    fixture_destroy(&state);
    return boot;
}

/* The blocks of the first process may still be in flight when the second one starts. */
static void two_processes_that_know_the_same_boot_take_different_ones(void **state) {
    (void) state;
    assert_int_not_equal(boot_chosen(GATEWAY_BOOT + 50, 1), boot_chosen(GATEWAY_BOOT + 50, 2));
}

/* ---- refusals ---- */

static void refused_without_leader_is_proposed_again(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    refused_comes(f, 1, DRAX_ENOTLEADER);
    refused_comes(f, 2, DRAX_ENOTLEADER);
    refused_comes(f, 3, DRAX_ENOTLEADER);
    no_answer_expected(f);
    turn(f);
    nothing_expected(f); /* not at once */
    assert_int_equal(gateway_actor_ops.deadline(f->gateway, f->now_ms), f->now_ms + 20);
    turn_at(f, f->now_ms + 20);
    propose_expected(f, 1, 0, 1);
    propose_expected(f, 2, 1, 1);
    propose_expected(f, 3, 2, 1);
    nothing_expected(f);
    no_answer_expected(f);
}

static void those_after_a_refused_one_follow_it_again(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    result_comes_simple(f, 1);
    refused_comes(f, 2, DRAX_EAGAIN); /* 3 may have been taken */
    turn_at(f, f->now_ms + 20);
    propose_expected(f, 2, 1, 1);
    propose_expected(f, 3, 2, 1);
    nothing_expected(f);
}

static void no_space_is_unavailable(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    refused_comes(f, 1, DRAX_ENOSPC);
    error_expected(f, 'A', 1, "UNAVAILABLE");
    no_answer_expected(f);
    /* Those behind it were sent after it; they now follow what was before it. */
    turn(f);
    propose_expected(f, 2, 0, 1);
    propose_expected(f, 3, 2, 1);
    nothing_expected(f);
}

static void no_space_is_not_said_of_what_was_exposed(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT_1);
    turn(f);
    status_comes(f, 6, 2);
    turn(f);
    propose_expected(f, 1, 0, 1);
    propose_expected(f, 1, 0, 1);
    refused_comes(f, 1, DRAX_ENOSPC); /* of the second proposal; the first may be in a log */
    no_answer_expected(f);
    turn_at(f, f->now_ms + 4500);
    error_expected(f, 'A', 1, "TIMEOUT");
    no_answer_expected(f);
}

static void refusals_of_unknown_blocks_are_ignored(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    refused_comes(f, 9, DRAX_ENOSPC);
    message_t message = {.kind = MESSAGE_PROPOSE_REFUSED,
                         .refused = {.boot = GATEWAY_BOOT - 1, .seq = 1, .code = DRAX_ENOSPC}};
    message_comes(f, ACTOR_RAFT, &message);
    no_answer_expected(f);
}

/* ---- skipped ---- */

static void a_gap_is_proposed_again(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    result_comes_simple(f, 1);
    client_sends(f, 'A', PUT_1);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
    propose_expected(f, 4, 3, 1);
    skipped_comes(f, 1, 3); /* 3 came to the log without 2 */
    turn(f);
    propose_expected(f, 2, 1, 1);
    propose_expected(f, 3, 2, 1);
    propose_expected(f, 4, 3, 1);
    nothing_expected(f);
    /* The next block skipped for the same reason does not start it once more. */
    skipped_comes(f, 1, 4);
    turn(f);
    nothing_expected(f);
    /* But 2 was lost again when 3 comes out in vain again. */
    skipped_comes(f, 1, 3);
    turn(f);
    propose_expected(f, 2, 1, 1);
    propose_expected(f, 3, 2, 1);
    propose_expected(f, 4, 3, 1);
    nothing_expected(f);
}

static void a_copy_that_comes_out_changes_nothing(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    result_comes_simple(f, 1);
    f->now_ms += GATEWAY_REPEAT_MS / 2;
    skipped_comes(f, 1, 1);
    turn(f);
    nothing_expected(f);
}

static void what_counted_without_result_is_a_timeout(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    skipped_comes(f, 2, 2); /* storage restarted after it had flushed 1 and 2 */
    error_expected(f, 'A', 1, "TIMEOUT");
    error_expected(f, 'A', 2, "TIMEOUT");
    no_answer_expected(f);
    gateway_blocks_again(&f->gateway->blocks);
    turn(f);
    propose_expected(f, 3, 2, 1);
    nothing_expected(f);
}

static void skipped_at(fixture_t *f, uint64_t applied) {
    message_t message = {.kind = MESSAGE_SKIPPED, .skipped = {.last_boot = GATEWAY_BOOT - 1}};
    message.stamp.applied = applied;
    message_comes(f, ACTOR_STORAGE, &message);
}

/* The state was replaced by one of another history, in which block 1 was never applied. */
static void a_state_without_the_confirmed_block_gets_a_new_boot(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    result_comes_simple(f, 1);
    answer_expected(f, 'A', "[1, 1, nil, {\"revision\": 1}]");
    skipped_at(f, 0); /* a replay of what came before that block proves nothing */
    no_answer_expected(f);
    skipped_at(f, 1);
    error_expected(f, 'A', 2, "TIMEOUT");
    error_expected(f, 'A', 3, "TIMEOUT");
    client_sends(f, 'A', PUT_1);
    turn(f);
    assert_true(propose_expected(f, 4, 0, 1)->propose.boot > GATEWAY_BOOT);
}

/* The clock went back, and an earlier life's block came after this one's first. */
static void a_greater_boot_of_the_past_is_gone_beyond(void **state) {
    fixture_t *f = *state;
    three_proposed(f);
    result_comes_simple(f, 1);
    answer_expected(f, 'A', "[1, 1, nil, {\"revision\": 1}]");
    message_t message = {.kind = MESSAGE_SKIPPED, .skipped = {.last_boot = GATEWAY_BOOT + 50}};
    message_comes(f, ACTOR_STORAGE, &message);
    error_expected(f, 'A', 2, "TIMEOUT"); /* they may have counted before it */
    error_expected(f, 'A', 3, "TIMEOUT");
    client_sends(f, 'A', PUT_1);
    turn(f);
    message_t *propose = fake_post_find(&f->post, MESSAGE_PROPOSE);
    assert_non_null(propose);
    assert_int_equal(propose->propose.boot, GATEWAY_BOOT + 51);
    block_t block;
    assert_int_equal(block_open(&block, payload_slice(propose->propose.payload)), 0);
    assert_int_equal(block.boot, GATEWAY_BOOT + 51);
    assert_int_equal(block.prev, 0);
}

/* ---- when they were taken ---- */

static void time_comes(fixture_t *f, uint64_t time_ms) {
    message_t message = {.kind = MESSAGE_RAFT_STATUS};
    message.raft_status = (message_raft_status_t){
        .cluster = 99, .node = 7, .leader = 5, .term = 1, .commit = 10, .time_ms = time_ms};
    message_comes(f, ACTOR_RAFT, &message);
}

static block_t block_left(fixture_t *f) {
    block_t block = {0};
    client_sends(f, 'A', PUT_1);
    turn(f);
    const message_t *propose = fake_post_find(&f->post, MESSAGE_PROPOSE);
    assert_non_null(propose);
    assert_int_equal(block_open(&block, payload_slice(propose->propose.payload)), 0);
    result_comes_simple(f, block.seq);
    return block;
}

/* After a pause of the process, what clients sent may be as old as that. */
static void blocks_tell_when_they_were_taken(void **state) {
    fixture_t *f = *state;
    time_comes(f, 500000);
    assert_int_equal(block_left(f).taken_ms, 500000);
    f->now_ms += 1500;
    assert_int_equal(block_left(f).taken_ms, 501500);
    f->now_ms += 3000000;
    assert_int_equal(block_left(f).taken_ms, 501500);
    f->now_ms += 1999;
    assert_int_equal(block_left(f).taken_ms, 501500);
    f->now_ms += 1;
    assert_int_equal(block_left(f).taken_ms, 500000 + 1500 + 3000000 + 2000);
}

/* Raft has none while it waits for storage. A block without a time would never be too late. */
static void the_time_outlives_raft(void **state) {
    fixture_t *f = *state;
    time_comes(f, 500000);
    f->now_ms += 100;
    time_comes(f, 0);
    f->now_ms += 3000000;
    assert_int_equal(block_left(f).taken_ms, 500100);
}

/* A new leader does not count the outage. A block from its future would be accepted for too long. */
static void a_block_is_not_dated_after_the_leaders_time(void **state) {
    fixture_t *f = *state;
    time_comes(f, 9000000);
    client_sends(f, 'A', PUT_1);
    message_t message = {.kind = MESSAGE_RAFT_STATUS};
    message.raft_status = (message_raft_status_t){
        .cluster = 99, .node = 7, .leader = 6, .term = 2, .commit = 10, .time_ms = 500000};
    message_comes(f, ACTOR_RAFT, &message);
    turn(f);
    const message_t *propose = fake_post_find(&f->post, MESSAGE_PROPOSE);
    assert_non_null(propose);
    block_t block;
    assert_int_equal(block_open(&block, payload_slice(propose->propose.payload)), 0);
    assert_int_equal(block.taken_ms, 500000);
}

/* ---- deadlines ---- */

static void never_exposed_is_unavailable(void **state) {
    fixture_t *f = *state;
    client_sends(f, 'A', PUT_1);
    turn_at(f, 14499);
    no_answer_expected(f);
    assert_int_equal(gateway_actor_ops.deadline(f->gateway, 14499), 14500);
    turn_at(f, 14500);
    error_expected(f, 'A', 1, "UNAVAILABLE");
    /* And never will be: a leader that comes now is told nothing. */
    status_comes(f, 5, 1);
    turn(f);
    nothing_expected(f);
    assert_true(gateway_actor_ops.deadline(f->gateway, f->now_ms) == UINT64_MAX);
}

static void refused_each_time_is_unavailable(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT_1);
    for (unsigned i = 0; i < 5; i++) {
        turn_at(f, f->now_ms + 20);
        propose_expected(f, 1, 0, 1);
        refused_comes(f, 1, DRAX_EAGAIN);
    }
    turn_at(f, 14500);
    error_expected(f, 'A', 1, "UNAVAILABLE");
}

static void exposed_is_a_timeout(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT_1);
    turn(f);
    propose_expected(f, 1, 0, 1);
    turn_at(f, 14500);
    error_expected(f, 'A', 1, "TIMEOUT");
    status_comes(f, 6, 2);
    turn(f);
    nothing_expected(f); /* never proposed again */
}

static void a_block_after_one_given_up_follows_the_last_that_counted(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT_1);
    turn(f);
    result_comes_simple(f, 1);
    client_sends(f, 'A', PUT_2);
    turn(f);
    f->now_ms += 2000;
    client_sends(f, 'A', PUT_3);
    fake_post_skip(&f->post);
    turn_at(f, 14500); /* 2 is given up */
    answer_expected(f, 'A', "[1, 1, nil, {\"revision\": 1}]");
    error_expected(f, 'A', 2, "TIMEOUT");
    no_answer_expected(f);
    propose_expected(f, 3, 1, 1);
    nothing_expected(f);
    /* Should 2 count after all, what comes next follows that. */
    result_comes_simple(f, 2);
    no_answer_expected(f);
    client_sends(f, 'A', "[0, 4, \"put\", [\"k\", \"y\"]]");
    status_comes(f, 6, 2);
    turn(f);
    propose_expected(f, 3, 2, 1);
    propose_expected(f, 4, 3, 1);
    nothing_expected(f);
}

static void a_proposed_block_after_one_given_up_is_built_anew(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT_1);
    turn(f);
    f->now_ms += 100;
    client_sends(f, 'A', PUT_2);
    turn(f);
    propose_expected(f, 1, 0, 1);
    propose_expected(f, 2, 1, 1);
    gateway_blocks_again(&f->gateway->blocks);
    turn_at(f, 14000);
    propose_expected(f, 1, 0, 1);
    propose_expected(f, 2, 1, 1);
    turn_at(f, 14500);
    error_expected(f, 'A', 1, "TIMEOUT");
    nothing_expected(f);
    turn_at(f, 14550);
    skipped_comes(f, 0, 2); /* both times */
    skipped_comes(f, 0, 2); /* 2 came to the log, 1 did not */
    turn(f);
    propose_expected(f, 2, 0, 1);
    nothing_expected(f);
    result_comes_simple(f, 2);
    answer_expected(f, 'A', "[1, 2, nil, {\"revision\": 2}]");
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, fixture_new, fixture_destroy)
    const struct CMUnitTest tests[] = {
        T(a_write_waits_for_a_leader),
        T(the_writes_that_a_group_commit_waits_for_leave_at_once),
        T(a_boot_is_above_those_that_are_replayed),
        T(a_boot_is_chosen_only_for_the_first_block),
        T(no_block_is_repeated_under_another_id),
        T(commands_of_one_turn_share_a_block),
        T(commands_gather_while_as_many_are_under_way),
        T(commands_that_gather_leave_in_time),
        T(nothing_gathers_for_results_from_afar),
        T(among_reads_commands_gather),
        T(among_reads_commands_leave_soon),
        T(a_block_is_closed_at_its_limit),
        T(a_block_is_closed_at_its_bytes),
        T(results_answer_in_order),
        T(results_of_another_boot_are_not_ours),
        T(a_result_that_does_not_fit_is_a_lost_one),
        T(a_new_leader_gets_all_again),
        T(a_new_raft_actor_gets_all_again),
        T(silence_is_borne),
        T(what_is_under_way_is_bounded),
        T(the_boot_of_blocks_is_above_all_earlier_ones),
        cmocka_unit_test(two_processes_that_know_the_same_boot_take_different_ones),
        T(refused_without_leader_is_proposed_again),
        T(those_after_a_refused_one_follow_it_again),
        T(no_space_is_unavailable),
        T(no_space_is_not_said_of_what_was_exposed),
        T(refusals_of_unknown_blocks_are_ignored),
        T(a_gap_is_proposed_again),
        T(a_copy_that_comes_out_changes_nothing),
        T(what_counted_without_result_is_a_timeout),
        T(a_greater_boot_of_the_past_is_gone_beyond),
        T(a_state_without_the_confirmed_block_gets_a_new_boot),
        T(blocks_tell_when_they_were_taken),
        T(the_time_outlives_raft),
        T(a_block_is_not_dated_after_the_leaders_time),
        T(never_exposed_is_unavailable),
        T(refused_each_time_is_unavailable),
        T(exposed_is_a_timeout),
        T(a_block_after_one_given_up_follows_the_last_that_counted),
        T(a_proposed_block_after_one_given_up_is_built_anew),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
