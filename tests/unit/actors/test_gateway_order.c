/* test_gateway_order.c: when a write enters a block, and where a txn without writes goes. */
#include "actors/gateway/internal.h"
#include "tests/support/test.h"
#include "tests/unit/actors/gateway_fixture.h"

#define PUT "[0, 2, \"put\", [\"k\", \"v\"]]"
#define TXN "[0, 3, \"txn\", [[], [[\"delete\", [\"k\"]]], []]]"
#define READ_TXN "[0, 4, \"txn\", [[], [[\"get\", [\"k\"]]], []]]"
#define UNCOUNTED "[\"range\", [\"\", \"\", {\"count\": false}]]"

static void sent_alone(fixture_t *f, char client, const char *request) {
    client_sends(f, client, request);
    turn(f);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
}

/* Client A has the maximum number of blocks with transactions in flight. */
static void paced_blocks_fill(fixture_t *f) {
    status_comes(f, 5, 1);
    for (unsigned seq = 1; seq <= GATEWAY_PACED_BLOCKS; seq++) {
        sent_alone(f, 'A', TXN);
        propose_expected(f, seq, seq - 1, 1);
    }
}

static void a_put_passes_the_transactions_of_another_client(void **state) {
    fixture_t *f = *state;
    paced_blocks_fill(f);
    sent_alone(f, 'A', TXN);
    sent_alone(f, 'A', PUT); /* behind its own transaction */
    nothing_expected(f);
    sent_alone(f, 'B', PUT);
    propose_expected(f, GATEWAY_PACED_BLOCKS + 1, GATEWAY_PACED_BLOCKS, 1);
    result_comes_simple(f, 1);
    turn(f);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
    propose_expected(f, GATEWAY_PACED_BLOCKS + 2, GATEWAY_PACED_BLOCKS + 1, 2);
}

static void a_flood_of_transactions_goes_into_later_entries(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    for (unsigned i = 0; i < 9 * GATEWAY_PACED_COMMANDS; i++)
        client_sends(f, 'A', TXN);
    turn(f);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
    for (unsigned seq = 1; seq <= 8; seq++)
        propose_expected(f, seq, seq - 1, GATEWAY_PACED_COMMANDS);
    nothing_expected(f);
    no_answer_expected(f);
}

static void only_two_blocks_with_ranges_are_in_flight(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    for (unsigned i = 0; i < 3; i++)
        sent_alone(f, 'A',
                   "[0, 3, \"txn\", [[], [[\"delete\", [\"k\"]], [\"list\", [\"d\"]]], []]]");
    propose_expected(f, 1, 0, 1);
    propose_expected(f, 2, 1, 1);
    nothing_expected(f);
    result_comes_simple(f, 1);
    turn(f);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
    propose_expected(f, 3, 2, 1);
}

static void connections_take_turns(void **state) {
    fixture_t *f = *state;
    block_t block;
    slice_t command;
    paced_blocks_fill(f);
    for (unsigned i = 0; i < 5; i++)
        client_sends(f, 'A', TXN);
    client_sends(f, 'B', "[0, 9, \"unlock\", [\"k\", 1]]");
    result_comes_simple(f, 1);
    turn(f);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
    const message_t *proposal =
        propose_expected(f, GATEWAY_PACED_BLOCKS + 1, GATEWAY_PACED_BLOCKS, 6);
    assert_int_equal(block_open(&block, payload_slice(proposal->propose.payload)), 0);
    assert_int_equal(block_next(&block, &command) + block_next(&block, &command), 2);
    assert_int_equal(command.data[2], 9);
}

static void what_waits_too_long_is_refused(void **state) {
    fixture_t *f = *state;
    paced_blocks_fill(f);
    sent_alone(f, 'B', TXN);
    turn_at(f, f->now_ms + 3500);
    error_expected(f, 'B', 3, "UNAVAILABLE");
    no_answer_expected(f);
}

/* The state tells from this time whether the write's session may have expired meanwhile. */
static void a_write_that_waited_keeps_the_time_of_its_arrival(void **state) {
    fixture_t *f = *state;
    const uint64_t arrival_ms = 500000;
    paced_blocks_fill(f);
    message_t status = {.kind = MESSAGE_RAFT_STATUS,
                        .raft_status = {.cluster = 99,
                                        .node = GATEWAY_NODE,
                                        .leader = 5,
                                        .term = 1,
                                        .commit = 1,
                                        .time_ms = arrival_ms}};
    message_comes(f, ACTOR_RAFT, &status);
    sent_alone(f, 'B', TXN);
    nothing_expected(f);

    f->now_ms += 100;
    result_comes_simple(f, 1);
    turn(f);
    turn_at(f, f->now_ms + GATEWAY_GATHER_MS);
    const message_t *proposal =
        propose_expected(f, GATEWAY_PACED_BLOCKS + 1, GATEWAY_PACED_BLOCKS, 1);
    block_t block;
    assert_int_equal(block_open(&block, payload_slice(proposal->propose.payload)), 0);
    assert_int_equal(block.taken_ms, arrival_ms);
}

static void a_write_that_waited_does_not_shorten_the_time_of_others(void **state) {
    fixture_t *f = *state;
    paced_blocks_fill(f);
    uint64_t sent_ms = f->now_ms;
    sent_alone(f, 'B', TXN);
    f->now_ms += 2000;
    for (unsigned seq = 1; seq <= GATEWAY_PACED_BLOCKS; seq++)
        result_comes_simple(f, seq);
    f->answer_at = f->answer_count;
    sent_alone(f, 'C', PUT);
    propose_expected(f, GATEWAY_PACED_BLOCKS + 1, GATEWAY_PACED_BLOCKS, 2);
    turn_at(f, sent_ms + LIMIT_REQUEST_TIMEOUT_MS);
    error_expected(f, 'B', 3, "TIMEOUT");
    no_answer_expected(f);
}

static void large_writes_send(fixture_t *f) {
    for (size_t i = 0; i < LIMIT_PROPOSED_BYTES / 4000 + 1000; i++)
        client_sends(f, 'A', "[0, 1, \"put\", [\"k\", \"v\"*4000]]");
}

static void the_window_of_large_writes_follows_the_throughput(void **state) {
    fixture_t *f = *state;
    f->refusing = 'A'; /* with the code 0, so its responses count as sent and are not kept */
    status_comes(f, 5, 1);
    large_writes_send(f);
    assert_in_range(f->gateway->blocks.block_bytes, WINDOW_LEAST_BYTES,
                    WINDOW_LEAST_BYTES + 100000);
    assert_in_range(blocks_commit(f, GATEWAY_GATHER_MS), 2 * WINDOW_LEAST_BYTES, SIZE_MAX);
    assert_in_range(blocks_commit(f, GATEWAY_GATHER_MS), 3 * WINDOW_LEAST_BYTES, SIZE_MAX);
    assert_in_range(blocks_commit(f, 10ULL * WINDOW_MS), WINDOW_LEAST_BYTES,
                    2 * WINDOW_LEAST_BYTES);
}

static void a_put_passes_the_large_writes_of_another_client(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    window_earn(&f->gateway->blocks.window, 2ULL * LIMIT_PROPOSED_BYTES, 0, f->now_ms, 0);
    large_writes_send(f);
    sent_alone(f, 'B', PUT);
    assert_in_range(f->gateway->blocks.block_bytes, LIMIT_PROPOSED_BYTES,
                    LIMIT_PROPOSED_BYTES + 5000);
    const block_item_t *last = f->gateway->blocks.first;
    while (last->next)
        last = last->next;
    assert_int_equal(pendings_find(f->gateway->pendings, last->tokens[last->count - 1])->msgid, 2);
}

/* Skips the request for a read index. */
static uint64_t read_expected(fixture_t *f) {
    fake_post_expect(&f->post, MESSAGE_READ);
    return query_token(fake_post_expect(&f->post, MESSAGE_QUERY));
}

static void a_txn_without_writes_keeps_its_place_among_writes(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT);
    client_sends(f, 'A', READ_TXN);
    client_sends(f, 'A', PUT);
    turn(f);
    propose_expected(f, 1, 0, 1);
    assert_null(fake_post_find(&f->post, MESSAGE_QUERY));
    fake_post_skip(&f->post);
    result_comes_simple(f, 1);
    answer_expected(f, 'A', "[1, 2, nil, {\"revision\": 1}]");
    turn(f);
    uint64_t token = read_expected(f);
    nothing_expected(f);
    answer_comes(f, token, "nil {\"succeeded\": true}");
    answer_expected(f, 'A', "[1, 4, nil, {\"succeeded\": true}]");
    turn(f);
    propose_expected(f, 2, 1, 1);
}

static void level_comes(fixture_t *f, unsigned level, uint64_t commit) {
    message_t message = {.kind = MESSAGE_RAFT_STATUS,
                         .raft_status = {.cluster = 99, .node = GATEWAY_NODE, .leader = 5}};
    message.raft_status.commit = commit;
    message.raft_status.level = commit >= 7 ? level : level - 1;
    message.config = config_copy(&(config_t){.index = 7, .level = level, .count = 1});
    message_comes(f, ACTOR_RAFT, &message);
}

/* No request needs the next version yet, so this one is made up. */
static void a_write_of_the_next_version_waits_until_that_is_committed(void **state) {
    fixture_t *f = *state;
    const request_t write = {.method = METHOD_PUT, .level = LEVEL_LAST + 1};
    level_comes(f, LEVEL_LAST, 7);
    assert_int_equal(gateway_refusal(&f->gateway->node, &write)->code, RPC_INVALID_ARGUMENT);
    level_comes(f, LEVEL_LAST + 1, 6);
    assert_int_equal(gateway_refusal(&f->gateway->node, &write)->code, RPC_UNAVAILABLE);
    level_comes(f, LEVEL_LAST + 1, 7);
    assert_null(gateway_refusal(&f->gateway->node, &write));
}

/* A new leader appends the raise at once, so the gateway never sees a log without it. */
static void reads_of_the_floor_are_served_while_the_version_rises(void **state) {
    fixture_t *f = *state;
    level_comes(f, CLUSTER_VERSION_6, 6);
    sent_alone(f, 'B', "[0, 4, \"list\", [\"d\", {\"shallow\": true, \"stale\": true}]]");
    assert_non_null(fake_post_find(&f->post, MESSAGE_QUERY));
}

/* Raft holds the write back until the version has risen, but nothing would hold the read. */
static void below_the_floor_a_write_goes_on_and_a_newer_read_is_retried(void **state) {
    fixture_t *f = *state;
    level_comes(f, 0, 7);
    sent_alone(f, 'B', "[0, 4, \"list\", [\"d\", {\"shallow\": true, \"stale\": true}]]");
    error_expected(f, 'B', 4, "UNAVAILABLE");
    sent_alone(f, 'A', "[0, 3, \"txn\", [[], [[\"delete\", [\"k\"]]], [" UNCOUNTED "]]]");
    assert_non_null(fake_post_find(&f->post, MESSAGE_PROPOSE));
}

static void only_a_delete_range_of_many_keys_is_counted_ahead(void **state) {
    fixture_t *f = *state;
    level_comes(f, LEVEL_LAST, 7);
    sent_alone(f, 'A', "[0, 3, \"delete_range\", [\"a\", \"b\"]]");
    fake_post_expect(&f->post, MESSAGE_QUERY);
    nothing_expected(f);
    sent_alone(f, 'B', "[0, 3, \"delete_range\", [\"a\", false]]");
    propose_expected(f, 1, 0, 1);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_new, fixture_destroy)
    const struct CMUnitTest tests[] = {
        TEST(a_put_passes_the_transactions_of_another_client),
        TEST(a_flood_of_transactions_goes_into_later_entries),
        TEST(only_two_blocks_with_ranges_are_in_flight),
        TEST(connections_take_turns),
        TEST(what_waits_too_long_is_refused),
        TEST(a_write_that_waited_keeps_the_time_of_its_arrival),
        TEST(a_write_that_waited_does_not_shorten_the_time_of_others),
        TEST(the_window_of_large_writes_follows_the_throughput),
        TEST(a_put_passes_the_large_writes_of_another_client),
        TEST(a_txn_without_writes_keeps_its_place_among_writes),
        TEST(a_write_of_the_next_version_waits_until_that_is_committed),
        TEST(reads_of_the_floor_are_served_while_the_version_rises),
        TEST(below_the_floor_a_write_goes_on_and_a_newer_read_is_retried),
        TEST(only_a_delete_range_of_many_keys_is_counted_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
