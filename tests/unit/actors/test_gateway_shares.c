/* test_gateway_shares.c: how users share a gateway's pools, and what happens to the writes of keys
 * that no user has. */
#include <stdlib.h>

#include "actors/gateway/internal.h"
#include "broker/message/roster.h"
#include "tests/support/test.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/gateway_fixture.h"

#define POOL_SIZE 64U
#define BACKLOG 240U
#define SLOW_COMMIT_MS 1000U
#define PUT "[0, 1, \"put\", [\"k\", \"v\"]]"
#define DENIED "[\"PERMISSION_DENIED\", \"no user has the key\"] nil"

static const sender_t LOCAL = {.kind = SENDER_LOCAL};
static const sender_t ANYBODY = {.kind = SENDER_ANYBODY};

/* Users are named by a small letter. Each has that letter and its capital as keys. */
static sender_t user(char letter) {
    return (sender_t){.kind = SENDER_USER, .key = {{(uint8_t) letter}}};
}

static void roster_comes(fixture_t *fixture, const char *letters) {
    buffer_t roster = {0};
    batch_begin(&roster, strlen(letters));
    for (const char *letter = letters; *letter; letter++) {
        const curve_key_t keys[] = {user(*letter).key, user((char) (*letter - 'a' + 'A')).key};
        roster_add(&roster, &(roster_user_t){.id = (uint64_t) *letter,
                                             .name = {(const uint8_t *) letter, 1},
                                             .key_count = 2,
                                             .keys = keys});
    }
    message_t message = {.kind = MESSAGE_STORE_STATUS};
    message.store_status.roster = buffer_take(&roster);
    buffer_free(&roster);
    message_comes(fixture, ACTOR_STORAGE, &message);
}

static void sends(fixture_t *fixture, char client, sender_t sender, const char *request) {
    const uint8_t frame[] = {1, 0, (uint8_t) client};
    buffer_t bytes = {0};
    envelope_t *envelope = calloc(1, sizeof *envelope + sizeof frame);
    assert_non_null(envelope);
    envelope->sender = sender;
    envelope->size = sizeof frame;
    envelope->id_size = 1;
    memcpy(envelope->bytes, frame, sizeof frame);
    text_msgpack(&bytes, request);
    gateway_actor_request(fixture->gateway, &envelope, (slice_t){bytes.data, bytes.size},
                          fixture->now_ms);
    buffer_free(&bytes);
}

/* How many requests are taken before the first one is refused. */
static unsigned fill(fixture_t *fixture, char client, sender_t sender) {
    unsigned taken = 0;
    for (sends(fixture, client, sender, PUT); fixture->answer_at == fixture->answer_count; taken++)
        sends(fixture, client, sender, PUT);
    error_expected(fixture, client, 1, "UNAVAILABLE");
    return taken;
}

static int setup(void **state) {
    int rc = fixture_new(state);
    fixture_t *fixture = *state;
    if (rc)
        return rc;
    shares_resize(fixture->gateway->shares, POOL_REQUESTS, POOL_SIZE);
    status_comes(fixture, GATEWAY_NODE, 1);
    roster_comes(fixture, "abc");
    return 0;
}

/* ---- the rule ---- */

static void each_user_gets_half_of_what_is_left(void **state) {
    fixture_t *fixture = *state;
    assert_int_equal(fill(fixture, '1', user('a')), POOL_SIZE / 2);
    assert_int_equal(fill(fixture, '2', user('A')), 0); /* another key of the same user */
    assert_int_equal(fill(fixture, '3', user('b')), POOL_SIZE / 4);
    assert_int_equal(fill(fixture, '4', user('c')), POOL_SIZE / 8);
}

static void keys_without_a_user_have_one_share(void **state) {
    fixture_t *fixture = *state;
    assert_int_equal(fill(fixture, '1', user('x')), POOL_SIZE / 2);
    assert_int_equal(fill(fixture, '2', user('y')), 0);
}

static void the_local_administrator_gets_into_a_full_pool(void **state) {
    fixture_t *fixture = *state;
    assert_int_equal(fill(fixture, '1', ANYBODY), POOL_SIZE);
    assert_int_equal(fill(fixture, '2', LOCAL), SHARE_RESERVE(POOL_SIZE));
}

static void a_share_outlives_a_change_of_users(void **state) {
    fixture_t *fixture = *state;
    (void) fill(fixture, '1', user('a'));
    roster_comes(fixture, "ad");
    assert_int_equal(fill(fixture, '2', user('A')), 0);
    roster_comes(fixture, "d");
    roster_comes(fixture, "de");
    turn_at(fixture, fixture->now_ms + LIMIT_REQUEST_TIMEOUT_MS);
    fixture->answer_at = fixture->answer_count;
    assert_int_equal(fill(fixture, '3', user('d')), POOL_SIZE / 2);
}

static void limits_raise(fixture_t *fixture) {
    shares_resize(fixture->gateway->shares, POOL_REQUESTS, LIMIT_GATEWAY_PENDING);
    fixture->gateway->node.options.max_request_bytes = 1U << 20;
}

static size_t proposed_count(fixture_t *fixture, char client) {
    size_t count = 0;
    for (const pending_t *at = NULL; (at = pendings_next(fixture->gateway->pendings, at)) != NULL;)
        count += at->stage == STAGE_PROPOSED && at->account->id[0] == (uint8_t) client;
    return count;
}

/* A client that sends at a fixed rate has such a backlog after a stall of some seconds. */
static void backlog_passes(fixture_t *fixture, sender_t sender, sender_t rival,
                           const char *large_put) {
    limits_raise(fixture);
    fixture->refusing = '2'; /* with the code 0, so its responses count as sent and are not kept */
    for (unsigned i = 0; i < 60; i++)
        sends(fixture, '1', rival, large_put);
    for (unsigned i = 0; i < BACKLOG; i++)
        sends(fixture, '2', sender, "[0, 1, \"put\", [\"k\", \"v\"*1000]]");
    turn(fixture);
    size_t proposed = proposed_count(fixture, '2');
    for (unsigned round = 0; round < 3; round++) { /* a put that waits any longer is refused */
        (void) blocks_commit(fixture, SLOW_COMMIT_MS);
        proposed += proposed_count(fixture, '2');
        assert_true(proposed_count(fixture, '1') >= 2); /* the rival advances too */
    }
    assert_int_equal(proposed, BACKLOG);
}

static void a_backlog_of_puts_passes_the_bulk_writes_of_another_user(void **state) {
    backlog_passes(*state, user('a'), user('b'), "[0, 1, \"put\", [\"k\", \"v\"*60000]]");
}

static void a_backlog_of_puts_passes_large_writes_without_users(void **state) {
    backlog_passes(*state, ANYBODY, ANYBODY, "[0, 1, \"put\", [\"k\", \"v\"*100000]]");
}

/* The first write of each connection passes at once, so the test looks at the next round. */
static void a_fleet_with_backlogs_stays_within_the_window(void **state) {
    fixture_t *fixture = *state;
    limits_raise(fixture);
    for (unsigned i = 0; i < 100; i++)
        sends(fixture, (char) ('a' + i % 20), user('a'), "[0, 1, \"put\", [\"k\", \"v\"*60000]]");
    turn(fixture);
    assert_in_range(blocks_commit(fixture, SLOW_COMMIT_MS), WINDOW_LEAST_BYTES,
                    2 * WINDOW_LEAST_BYTES);
}

static void a_user_who_reads_much_leaves_room_in_storage(void **state) {
    fixture_t *fixture = *state;
    shares_resize(fixture->gateway->shares, POOL_READ_BYTES, (size_t) 4 * ADMISSION_SMALL_BYTES);
    for (const char *client = "12345678"; *client; client++)
        sends(fixture, *client, user('a'), "[0, 1, \"get\", [\"k\"]]");
    sends(fixture, '9', user('b'), "[0, 1, \"get\", [\"k\"]]");
    turn(fixture);
    const sender_t other = user('b');
    assert_int_equal(pendings_count_reading(fixture->gateway->pendings), 3);
    assert_true(shares_find(fixture->gateway->shares, &other)->held[POOL_READ_BYTES] > 0);
}

/* ---- keys that no user has ---- */

/* The token of the first query that leaves with the next turn, in which nothing is proposed. */
static uint64_t key_query_expected(fixture_t *fixture) {
    turn(fixture);
    (void) fake_post_expect(&fixture->post, MESSAGE_READ);
    uint64_t token = query_token(fake_post_expect(&fixture->post, MESSAGE_QUERY));
    nothing_expected(fixture);
    return token;
}

static void the_write_of_a_removed_user_is_not_proposed(void **state) {
    fixture_t *fixture = *state;
    roster_comes(fixture, "bc");
    sends(fixture, '1', user('a'), PUT);
    answer_comes(fixture, key_query_expected(fixture), DENIED);
    error_expected(fixture, '1', 1, "PERMISSION_DENIED");
    turn(fixture);
    nothing_expected(fixture);
}

static void the_writes_of_a_new_user_keep_their_order(void **state) {
    fixture_t *fixture = *state;
    sends(fixture, '1', user('n'), PUT);
    uint64_t token = key_query_expected(fixture);
    roster_comes(fixture, "n");
    sends(fixture, '1', user('n'), "[0, 2, \"delete\", [\"k\"]]");
    answer_comes(fixture, token, "\"n\"");
    turn(fixture);
    (void) propose_expected(fixture, 1, 0, 2);
    answer_comes(fixture, token, DENIED); /* a second answer to the check names nothing */
    no_answer_expected(fixture);
    result_comes(fixture, 1, 2, (const char *const[]){"nil {}", "nil {}"});
    answer_expected(fixture, '1', "[1, 1, nil, {}]");
    answer_expected(fixture, '1', "[1, 2, nil, {}]");
}

/* ---- views ---- */

static void a_view_that_nobody_waits_for_is_closed(void **state) {
    fixture_t *fixture = *state;
    past_question_t question;
    slice_t bytes;
    answer_comes(fixture, 1, "nil {\"index\": 5, \"revision\": 7}");
    answer_comes(fixture, 2, "nil {\"next\": 6, \"view\": 77, \"revision\": 5}");
    turn(fixture);
    (void) one_expected(fixture, MESSAGE_HISTORY, &bytes);
    assert_int_equal(past_question_read(&question, bytes), 0);
    assert_int_equal(question.kind, PAST_END);
    assert_int_equal(question.from, 77);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, fixture_destroy)
    const struct CMUnitTest tests[] = {
        T(each_user_gets_half_of_what_is_left),
        T(keys_without_a_user_have_one_share),
        T(the_local_administrator_gets_into_a_full_pool),
        T(a_share_outlives_a_change_of_users),
        T(a_backlog_of_puts_passes_the_bulk_writes_of_another_user),
        T(a_backlog_of_puts_passes_large_writes_without_users),
        T(a_fleet_with_backlogs_stays_within_the_window),
        T(a_user_who_reads_much_leaves_room_in_storage),
        T(the_write_of_a_removed_user_is_not_proposed),
        T(the_writes_of_a_new_user_keep_their_order),
        T(a_view_that_nobody_waits_for_is_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
