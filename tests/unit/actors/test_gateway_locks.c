/* test_gateway_locks.c: requests that wait for a lock, in the gateway: every one is answered once,
 * whatever is lost, and what it asks of the log is what it must. */
#include <stdlib.h>
#include <string.h>

#include "actors/gateway/internal.h"
#include "tests/support/test.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/gateway_fixture.h"

#define LOCK(msgid, options) "[0, " #msgid ", \"lock\", [\"l\", {\"ttl_ms\": 900" options "}]]"
#define GRANTED "nil {\"token\": 4, \"lease\": 4, \"revision\": 9}"

/* The result of a block with one lock request, which waits as `waiter`. */
static void waits_comes(fixture_t *f, uint64_t seq, uint64_t waiter, bool once) {
    message_t message = {.kind = MESSAGE_RESULT};
    message.result.boot = GATEWAY_BOOT;
    message.result.seq = seq;
    message.result.payload = text_batch(waiter, once ? "true" : "false");
    message_comes(f, ACTOR_STORAGE, &message);
}

static void settled_comes(fixture_t *f, uint64_t waiter, const char *outcome) {
    message_t message = {.kind = MESSAGE_SETTLED};
    message.outcomes.payload = text_batch(waiter, outcome);
    message_comes(f, ACTOR_STORAGE, &message);
}

/* The next message is a block whose command number `at` is this one. */
static void command_expected(fixture_t *f, uint64_t seq, uint64_t prev, size_t count, size_t at,
                             const char *text) {
    message_t *propose = propose_expected(f, seq, prev, count);
    block_t block;
    slice_t command = {NULL, 0};
    buffer_t want = {0};
    text_msgpack(&want, text);
    assert_int_equal(block_open(&block, payload_slice(propose->propose.payload)), 0);
    for (size_t i = 0; i <= at; i++)
        assert_int_equal(block_next(&block, &command), 1);
    assert_int_equal(command.size, want.size);
    assert_memory_equal(command.data, want.data, want.size);
    buffer_free(&want);
}

/* A lock request of `client`, in block `seq`, that waits as `waiter`. */
static void lock_waits(fixture_t *f, char client, const char *request, uint64_t seq,
                       uint64_t waiter, bool once) {
    client_sends(f, client, request);
    turn(f);
    propose_expected(f, seq, seq - 1, 1);
    waits_comes(f, seq, waiter, once);
    turn(f);
    nothing_expected(f);
    no_answer_expected(f);
}

static void it_waits_longer_than_any_other_request(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ""), 1, 30, false);
    for (uint64_t seq = 2; seq < 6; seq++) { /* asked about every 5 s, for as long as it takes */
        turn_at(f, f->now_ms + GATEWAY_WAITS_CHECK_MS - 1);
        nothing_expected(f);
        turn_at(f, f->now_ms + 1);
        command_expected(f, seq, seq - 1, 1, 0, "[\"resume\", [30]]");
        result_comes_simple(f, seq);
        no_answer_expected(f);
    }
    settled_comes(f, 31, GRANTED); /* of another gateway */
    no_answer_expected(f);
    settled_comes(f, 30, GRANTED);
    answer_expected(f, 'A', "[1, 1, nil, {\"token\": 4, \"lease\": 4, \"revision\": 9}]");
    settled_comes(f, 30, GRANTED); /* told again, it is nobody's */
    turn_at(f, f->now_ms + 60000);
    nothing_expected(f);
    no_answer_expected(f);
    assert_int_equal(gateway_actor_ops.deadline(f->gateway, f->now_ms), UINT64_MAX);
}

/* On a slow disk, the lock can be granted before the gateway hears that the request waits. */
static void a_late_result_does_not_postpone_the_first_resume(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', LOCK(1, ""));
    turn(f);
    propose_expected(f, 1, 0, 1);
    uint64_t sent_ms = f->now_ms;
    f->now_ms += 4000;
    waits_comes(f, 1, 30, false);
    turn_at(f, sent_ms + GATEWAY_WAITS_CHECK_MS - 1);
    nothing_expected(f);
    turn_at(f, sent_ms + GATEWAY_WAITS_CHECK_MS);
    command_expected(f, 2, 1, 1, 0, "[\"resume\", [30]]");
}

static void raft_is_told_while_a_request_waits(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ""), 1, 30, false);
    assert_true(f->raft_subscribed);
    lock_waits(f, 'B', LOCK(1, ""), 2, 31, false);
    settled_comes(f, 30, GRANTED);
    turn(f);
    assert_true(f->raft_subscribed);
    settled_comes(f, 31, GRANTED);
    turn(f);
    assert_false(f->raft_subscribed);
}

static void granted_at_once_it_never_waits(void **state) {
    fixture_t *f = *state;
    const char *const outcomes[] = {GRANTED};
    status_comes(f, 5, 1);
    client_sends(f, 'A', LOCK(1, ", \"wait_ms\": 100"));
    turn(f);
    propose_expected(f, 1, 0, 1);
    result_comes(f, 1, 1, outcomes);
    answer_expected(f, 'A', "[1, 1, nil, {\"token\": 4, \"lease\": 4, \"revision\": 9}]");
    turn_at(f, f->now_ms + 1000);
    nothing_expected(f);
    assert_false(f->raft_subscribed);
}

static void when_the_time_is_up_it_is_cancelled(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ", \"wait_ms\": 100"), 1, 30, false);
    turn_at(f, f->now_ms + 100); /* perhaps 99.1 ms later */
    nothing_expected(f);
    assert_int_equal(gateway_actor_ops.deadline(f->gateway, f->now_ms), f->now_ms + 1);
    turn_at(f, f->now_ms + 1);
    command_expected(f, 2, 1, 1, 0, "[\"cancel\", [30]]");
    no_answer_expected(f); /* a grant may come first */
    turn_at(f, f->now_ms + 500);
    nothing_expected(f);
    result_comes_simple(f, 2);
    settled_comes(f, 30, "[\"CANNOT_LOCK\", \"the lock is held\"] nil");
    error_expected(f, 'A', 1, "CANNOT_LOCK");
}

/* Its time is over before it is known to wait. */
static void time_that_is_up_early(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', LOCK(1, ", \"wait_ms\": 50"));
    turn(f);
    propose_expected(f, 1, 0, 1);
    turn_at(f, f->now_ms + 80);
    nothing_expected(f);
    waits_comes(f, 1, 30, false);
    turn(f);
    command_expected(f, 2, 1, 1, 0, "[\"cancel\", [30]]");
    settled_comes(f, 30, GRANTED); /* it came first */
    answer_expected(f, 'A', "[1, 1, nil, {\"token\": 4, \"lease\": 4, \"revision\": 9}]");
}

static void lock_cancel_takes_it_out(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ""), 1, 30, false);
    client_sends(f, 'B', "[0, 7, \"lock_cancel\", [1]]"); /* another connection */
    client_sends(f, 'A', "[0, 8, \"lock_cancel\", [2]]"); /* another request */
    answer_expected(f, 'B', "[1, 7, nil, {}]");
    answer_expected(f, 'A', "[1, 8, nil, {}]");
    turn(f);
    nothing_expected(f);
    client_sends(f, 'A', "[0, 9, \"lock_cancel\", [1]]");
    answer_expected(f, 'A', "[1, 9, nil, {}]");
    client_sends(f, 'A', "[0, 9, \"lock_cancel\", [1]]");
    answer_expected(f, 'A', "[1, 9, nil, {}]");
    turn(f);
    command_expected(f, 2, 1, 1, 0, "[\"cancel\", [30]]");
    settled_comes(f, 30, "[\"CANNOT_LOCK\", \"the lock is held\"] nil");
    error_expected(f, 'A', 1, "CANNOT_LOCK");
    /* Cancelled before it is known to wait. */
    client_sends(f, 'A', LOCK(3, ""));
    client_sends(f, 'A', "[0, 4, \"lock_cancel\", [3]]");
    answer_expected(f, 'A', "[1, 4, nil, {}]");
    result_comes_simple(f, 2);
    turn(f);
    propose_expected(f, 3, 2, 1);
    waits_comes(f, 3, 31, true);
    turn(f);
    command_expected(f, 4, 3, 1, 0, "[\"cancel\", [31]]");
}

static void a_lost_cancel_is_repeated(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ", \"wait_ms\": 100"), 1, 30, false);
    turn_at(f, f->now_ms + 101);
    command_expected(f, 2, 1, 1, 0, "[\"cancel\", [30]]");
    skipped_comes(f, 2, 2); /* it counted, but storage died and what it told is lost */
    turn(f);
    command_expected(f, 3, 2, 2, 0, "[\"cancel\", [30]]");
    settled_comes(f, 30, ""); /* cancelled, or granted before that, and over: who knows */
    error_expected(f, 'A', 1, "TIMEOUT");
}

/* Leaders come and go, none of them for long enough to put the cancel into the log. */
static void a_cancel_without_result_is_timeout(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ", \"wait_ms\": 100"), 1, 30, false);
    lock_waits(f, 'B', LOCK(2, ""), 2, 31, false);
    uint64_t since_ms = f->now_ms;
    turn_at(f, since_ms + 101);
    fake_post_clear(&f->post);
    client_sends(f, 'B', "[0, 3, \"lock_cancel\", [2]]");
    answer_expected(f, 'B', "[1, 3, nil, {}]");
    for (uint64_t term = 2; term < 6; term++) {
        status_comes(f, 0, term);
        turn_at(f, since_ms + term * 800);
        status_comes(f, 5, term);
    }
    turn_at(f, since_ms + 101 + LIMIT_REQUEST_TIMEOUT_MS - 1);
    no_answer_expected(f);
    assert_int_equal(gateway_actor_ops.deadline(f->gateway, f->now_ms), f->now_ms + 1);
    fake_post_clear(&f->post);
    turn_at(f, f->now_ms + 1);
    error_expected(f, 'A', 1, "TIMEOUT");
    error_expected(f, 'B', 2, "TIMEOUT");
    command_expected(f, 5, 4, 1, 0, "[\"cancel\", [30, 31]]");
    settled_comes(f, 30, GRANTED);
    no_answer_expected(f);
}

/* The time counts from the lock_cancel, not from when the request is known to wait. */
static void a_cancel_before_it_waits_counts(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', LOCK(1, ""));
    client_sends(f, 'A', "[0, 2, \"lock_cancel\", [1]]");
    answer_expected(f, 'A', "[1, 2, nil, {}]");
    uint64_t since_ms = f->now_ms;
    turn(f);
    turn_at(f, since_ms + 3000);
    fake_post_clear(&f->post);
    waits_comes(f, 1, 30, false);
    turn(f);
    command_expected(f, 2, 1, 1, 0, "[\"cancel\", [30]]");
    turn_at(f, since_ms + LIMIT_REQUEST_TIMEOUT_MS - 1);
    no_answer_expected(f);
    turn_at(f, since_ms + LIMIT_REQUEST_TIMEOUT_MS);
    error_expected(f, 'A', 1, "TIMEOUT");
}

/* Nor from a lock_cancel that comes when its time is over. */
static void a_cancel_after_its_time_is_none(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', LOCK(1, ", \"wait_ms\": 100"));
    uint64_t since_ms = f->now_ms;
    turn(f);
    turn_at(f, since_ms + 3000);
    client_sends(f, 'A', "[0, 2, \"lock_cancel\", [1]]");
    answer_expected(f, 'A', "[1, 2, nil, {}]");
    waits_comes(f, 1, 30, false);
    turn_at(f, since_ms + 101 + LIMIT_REQUEST_TIMEOUT_MS - 1);
    no_answer_expected(f);
    turn_at(f, since_ms + 101 + LIMIT_REQUEST_TIMEOUT_MS);
    error_expected(f, 'A', 1, "TIMEOUT");
}

static void storage_that_comes_anew_is_asked_at_once(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ""), 1, 30, false);
    gateway_actor_ops.neighbour(f->gateway, ACTOR_STORAGE, f->now_ms);
    turn(f);
    command_expected(f, 2, 1, 1, 0, "[\"resume\", [30]]");
    settled_comes(f, 30, ""); /* granted, and over: not known any more */
    error_expected(f, 'A', 1, "TIMEOUT");
}

static void joined_requests_get_the_same_answer(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ", \"client\": \"c\", \"seq\": 1"), 1, 30, true);
    lock_waits(f, 'B', LOCK(2, ", \"client\": \"c\", \"seq\": 1"), 2, 30, true);
    turn_at(f, f->now_ms + GATEWAY_WAITS_CHECK_MS);
    command_expected(f, 3, 2, 1, 0, "[\"resume\", [30]]"); /* once for both */
    settled_comes(f, 30, GRANTED);
    answer_expected(f, 'A', "[1, 1, nil, {\"token\": 4, \"lease\": 4, \"revision\": 9}]");
    answer_expected(f, 'B', "[1, 2, nil, {\"token\": 4, \"lease\": 4, \"revision\": 9}]");
}

static void without_a_leader_it_is_timeout(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ""), 1, 30, false);
    lock_waits(f, 'B', LOCK(2, ", \"client\": \"c\", \"seq\": 1"), 2, 31, true);
    status_comes(f, 0, 2);
    turn(f);
    turn_at(f, f->now_ms + GATEWAY_LEADERLESS_MS - 1);
    no_answer_expected(f);
    turn_at(f, f->now_ms + 1);
    error_expected(f, 'A', 1, "TIMEOUT");
    error_expected(f, 'B', 2, "TIMEOUT");
    nothing_expected(f);
    /* Only the one that can be asked for again keeps its place. */
    status_comes(f, 5, 3);
    turn(f);
    command_expected(f, 3, 2, 1, 0, "[\"cancel\", [30]]");
}

/* Storage takes writes and tells nothing of them: it may have been granted long ago. */
static void at_a_node_far_behind_it_is_timeout(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ""), 1, 30, false);
    turn_at(f, f->now_ms + GATEWAY_WAITS_CHECK_MS);
    command_expected(f, 2, 1, 1, 0, "[\"resume\", [30]]");
    turn_at(f, f->now_ms + LIMIT_REQUEST_TIMEOUT_MS - 1);
    no_answer_expected(f);
    turn_at(f, f->now_ms + 1);
    error_expected(f, 'A', 1, "TIMEOUT");
}

static void a_short_time_without_a_leader_is_nothing(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ", \"wait_ms\": 1000"), 1, 30, false);
    status_comes(f, 0, 2);
    turn(f);
    turn_at(f, f->now_ms + 2000);
    nothing_expected(f); /* its time is up, but there is nobody to tell */
    status_comes(f, 6, 3);
    turn(f);
    command_expected(f, 2, 1, 1, 0, "[\"cancel\", [30]]");
    no_answer_expected(f);
}

/* A block that was given up, and then counts after all. */
static void orphans_do_not_get_the_lock(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'C', LOCK(9, ""), 1, 29, false);
    client_sends(f, 'A', LOCK(1, ""));
    turn(f);
    propose_expected(f, 2, 1, 1);
    client_sends(f, 'B', LOCK(2, ", \"client\": \"c\", \"seq\": 1"));
    turn(f);
    propose_expected(f, 3, 2, 1);
    fake_post_clear(&f->post);
    turn_at(f, f->now_ms + LIMIT_REQUEST_TIMEOUT_MS);
    error_expected(f, 'A', 1, "TIMEOUT");
    error_expected(f, 'B', 2, "TIMEOUT");
    fake_post_clear(&f->post);
    waits_comes(f, 2, 30, false);
    waits_comes(f, 3, 31, true);
    waits_comes(f, 1, 29, false); /* told again, but it waits here */
    turn(f);
    command_expected(f, 4, 3, 1, 0, "[\"cancel\", [30]]");
}

static void a_node_that_stops_answers_them(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    lock_waits(f, 'A', LOCK(1, ""), 1, 30, false);
    gateway_actor_ops.stop(f->gateway, f->now_ms);
    error_expected(f, 'A', 1, "TIMEOUT");
    turn(f);
    command_expected(f, 2, 1, 1, 0, "[\"cancel\", [30]]");
    assert_true(gateway_actor_ops.stopped(f->gateway));
}

static void many_wait_at_once(void **state) {
    fixture_t *f = *state;
    const size_t count = 40;
    status_comes(f, 5, 1);
    for (uint64_t i = 1; i <= count; i++)
        lock_waits(f, (char) ('A' + i), LOCK(1, ", \"wait_ms\": 100000"), i, 100 + i, false);
    turn_at(f, f->now_ms + GATEWAY_WAITS_CHECK_MS);
    propose_expected(f, count + 1, count, 1);
    for (uint64_t i = 1; i <= count; i += 2)
        settled_comes(f, 100 + i, GRANTED);
    for (uint64_t i = 1; i <= count; i += 2)
        answer_expected(f, (char) ('A' + i),
                        "[1, 1, nil, {\"token\": 4, \"lease\": 4, \"revision\": 9}]");
    no_answer_expected(f);
}

/* The connection of client A is open, that of B is silent for a second, and that of C is closed. */
static uint64_t line_of(void *hint, const envelope_t *envelope) {
    (void) hint;
    return envelope->bytes[2];
}

static bool line_stands(uint64_t line) {
    return line != 'C';
}

static uint64_t line_silence_ms(uint64_t line) {
    return line == 'B' ? 1000 : 0;
}

static void only_waiters_whose_clients_are_there_are_confirmed(void **state) {
    fixture_t *f = *state;
    gateway_node_t *node = &f->gateway->node;
    node->options.line = line_of;
    node->options.line_stands = line_stands;
    node->options.line_silence_ms = line_silence_ms;
    status_comes(f, 5, 1);
    node->level = CLUSTER_VERSION_6;
    lock_waits(f, 'A', LOCK(1, ", \"heartbeat_ms\": 100"), 1, 30, false);
    lock_waits(f, 'B', LOCK(1, ", \"heartbeat_ms\": 249"), 2, 31, false);
    lock_waits(f, 'B', LOCK(2, ", \"heartbeat_ms\": 250"), 3, 32, false);
    lock_waits(f, 'B', LOCK(3, ""), 4, 33, false);
    lock_waits(f, 'C', LOCK(1, ""), 5, 34, false);
    turn_at(f, f->now_ms + GATEWAY_WAITS_CHECK_MS);
    command_expected(f, 6, 5, 1, 0, "[\"resume\", [30, 32, 33]]");
}

int main(void) {
#define GATEWAY_TEST(name) cmocka_unit_test_setup_teardown(name, fixture_new, fixture_destroy)
    const struct CMUnitTest tests[] = {
        GATEWAY_TEST(it_waits_longer_than_any_other_request),
        GATEWAY_TEST(a_late_result_does_not_postpone_the_first_resume),
        GATEWAY_TEST(raft_is_told_while_a_request_waits),
        GATEWAY_TEST(granted_at_once_it_never_waits),
        GATEWAY_TEST(when_the_time_is_up_it_is_cancelled),
        GATEWAY_TEST(time_that_is_up_early),
        GATEWAY_TEST(lock_cancel_takes_it_out),
        GATEWAY_TEST(a_lost_cancel_is_repeated),
        GATEWAY_TEST(a_cancel_without_result_is_timeout),
        GATEWAY_TEST(a_cancel_before_it_waits_counts),
        GATEWAY_TEST(a_cancel_after_its_time_is_none),
        GATEWAY_TEST(storage_that_comes_anew_is_asked_at_once),
        GATEWAY_TEST(joined_requests_get_the_same_answer),
        GATEWAY_TEST(without_a_leader_it_is_timeout),
        GATEWAY_TEST(at_a_node_far_behind_it_is_timeout),
        GATEWAY_TEST(a_short_time_without_a_leader_is_nothing),
        GATEWAY_TEST(orphans_do_not_get_the_lock),
        GATEWAY_TEST(a_node_that_stops_answers_them),
        GATEWAY_TEST(many_wait_at_once),
        GATEWAY_TEST(only_waiters_whose_clients_are_there_are_confirmed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
