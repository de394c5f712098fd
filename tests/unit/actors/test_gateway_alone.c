/* test_gateway_alone.c: when the reads of a sole member skip raft, or storage's thread too. */
#include "actors/gateway/internal.h"
#include "tests/support/test.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/actors/gateway_fixture.h"

#define GET "[0, 1, \"get\", [\"k\"]]"

static void only_member_becomes(fixture_t *f, uint64_t id) {
    f->gateway->node.members.count = 1;
    f->gateway->node.members.members[0].id = id;
}

/* The only member leads. */
static int setup(void **state) {
    int rc = fixture_new(state);
    fixture_t *f = *state;
    status_comes(f, GATEWAY_NODE, 2);
    message_comes(f, ACTOR_STORAGE, &(message_t){.kind = MESSAGE_STORE_STATUS}); /* it has data */
    only_member_becomes(f, GATEWAY_NODE);
    fake_post_skip(&f->post);
    return rc;
}

/* Sends a get, and returns whether raft is asked at once. */
static bool get_asks_raft(fixture_t *f, char client) {
    client_sends(f, client, GET);
    turn(f);
    return fake_post_find(&f->post, MESSAGE_READ) != NULL;
}

static void raft_is_asked_only_if_storage_is_late(void **state) {
    fixture_t *f = *state;
    client_sends(f, 'A', GET);
    turn(f);
    const message_t *query = fake_post_expect(&f->post, MESSAGE_QUERY);
    assert_true(query->query.alone && query->query.read_id);
    const uint64_t read_id = query->query.read_id, late_ms = f->now_ms + GATEWAY_ALONE_MS;
    assert_int_equal(gateway_reads_deadline(&f->gateway->reads), late_ms);
    turn_at(f, late_ms - 1);
    nothing_expected(f);
    turn_at(f, late_ms);
    assert_int_equal(fake_post_expect(&f->post, MESSAGE_READ)->read_request.read_id, read_id);
}

static void a_write_ends_the_wait(void **state) {
    fixture_t *f = *state;
    assert_false(get_asks_raft(f, 'A'));
    client_sends(f, 'B', "[0, 1, \"put\", [\"k\", \"v\"]]");
    turn(f);
    assert_non_null(fake_post_find(&f->post, MESSAGE_READ));
}

static void a_second_member_needs_raft(void **state) {
    fixture_t *f = *state;
    f->gateway->node.members.count = 2;
    assert_true(get_asks_raft(f, 'A'));
}

static void so_does_a_node_that_does_not_lead(void **state) {
    fixture_t *f = *state;
    status_comes(f, GATEWAY_NODE + 1, 3);
    only_member_becomes(f, GATEWAY_NODE); /* each status replaces the members */
    assert_true(get_asks_raft(f, 'A'));
}

static void so_does_a_leader_that_removes_itself(void **state) {
    only_member_becomes(*state, GATEWAY_NODE + 1);
    assert_true(get_asks_raft(*state, 'A'));
}

static void so_does_a_node_whose_probes_fail(void **state) {
    fixture_t *f = *state;
    f->gateway->node.probe.unserved_ms = 2000;
    assert_int_equal(gateway_actor_bypass(f->gateway).gets, GATEWAY_GETS_STALE);
    assert_true(get_asks_raft(f, 'A'));
}

static void a_probe_needs_raft(void **state) {
    fixture_t *f = *state;
    gateway_reads_probe(&f->gateway->reads);
    (void) fake_post_expect(&f->post, MESSAGE_READ);
    assert_false(fake_post_expect(&f->post, MESSAGE_QUERY)->query.alone);
}

static slice_t direct_hit(void *, gateway_bypass_t allowed, slice_t, buffer_t *out) {
    if (allowed.gets == GATEWAY_GETS_ALL)
        text_msgpack(out, "nil {\"direct\": true}");
    return (slice_t){out->data, out->size};
}

/* Sends a get, and returns whether it goes to storage's thread. */
static bool get_asks_storage(fixture_t *f, sender_kind_t sender) {
    f->gateway->node.options.direct = direct_hit;
    f->sender = sender;
    client_sends(f, (char) ('A' + sender), GET);
    turn(f);
    return fake_post_find(&f->post, MESSAGE_QUERY) != NULL;
}

static void only_a_local_client_gets_a_direct_answer(void **state) {
    fixture_t *f = *state;
    assert_false(get_asks_storage(f, SENDER_LOCAL));
    answer_expected(f, 'A' + SENDER_LOCAL, "[1, 1, nil, {\"direct\": true}]");
    assert_true(get_asks_storage(f, SENDER_ANYBODY));
    no_answer_expected(f);
}

static void direct_answers_end_with_the_leadership(void **state) {
    fixture_t *f = *state;
    status_comes(f, GATEWAY_NODE + 1, 3);
    assert_true(get_asks_storage(f, SENDER_LOCAL));
    no_answer_expected(f);
}

static void a_client_that_falls_behind_gets_no_more_direct_answers(void **state) {
    fixture_t *f = *state;
    f->refusing = 'A' + SENDER_LOCAL;
    f->refusing_code = DRAX_EAGAIN;
    for (int i = 0; i < 2; i++)
        assert_false(get_asks_storage(f, SENDER_LOCAL)); /* the second waits for admission */
    f->refusing = 0;
    turn_at(f, f->now_ms + 100);
    answer_expected(f, 'A' + SENDER_LOCAL, "[1, 1, nil, {\"direct\": true}]");
    no_answer_expected(f);
    turn(f);
    assert_non_null(fake_post_find(&f->post, MESSAGE_QUERY));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, fixture_destroy)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(raft_is_asked_only_if_storage_is_late),
        TEST(a_write_ends_the_wait),
        TEST(a_second_member_needs_raft),
        TEST(so_does_a_node_that_does_not_lead),
        TEST(so_does_a_leader_that_removes_itself),
        TEST(so_does_a_node_whose_probes_fail),
        TEST(a_probe_needs_raft),
        TEST(only_a_local_client_gets_a_direct_answer),
        TEST(direct_answers_end_with_the_leadership),
        TEST(a_client_that_falls_behind_gets_no_more_direct_answers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
