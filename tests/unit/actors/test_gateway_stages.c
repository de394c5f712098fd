/* test_gateway_stages.c: the stages that requests pass, and answers that come in the wrong one. */
#include "actors/gateway/internal.h"
#include "tests/support/test.h"
#include "tests/unit/actors/gateway_fixture.h"

#define PUT "[0, 1, \"put\", [\"k\", \"v\"]]"
#define PROMOTE "[0, 1, \"member_promote\", [3]]"

/* The token of the only request that is in `stage`. */
static uint64_t token_in(fixture_t *f, stage_t stage) {
    pendings_t *pendings = f->gateway->pendings;
    assert_int_equal(pendings_count_stage(pendings, stage), 1);
    const pending_t *pending = pendings_next(pendings, NULL);
    while (pending->stage != stage)
        pending = pendings_next(pendings, pending);
    return pendings_token(pendings, pending);
}

static void storage_is_ignored_in(fixture_t *f, stage_t stage) {
    uint64_t token = token_in(f, stage);
    answer_comes(f, token, "nil {}");
    answer_comes(f, token, "\"a user\"");
    answer_comes(f, token, "false");
    no_answer_expected(f);
    assert_int_equal(token_in(f, stage), token);
}

static void a_deletion_is_counted_and_then_proposed(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', "[0, 1, \"delete_tree\", [\"d\"]]");
    answer_comes(f, token_in(f, STAGE_COUNTING), "true");
    turn(f);
    storage_is_ignored_in(f, STAGE_PROPOSED);
}

static void a_txn_reads_between_two_writes(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', PUT);
    client_sends(f, 'A', "[0, 2, \"txn\", [[], [], []]]");
    client_sends(f, 'A', PUT);
    turn(f);
    storage_is_ignored_in(f, STAGE_BEHIND_WRITES);
    result_comes_simple(f, 1);
    answer_expected(f, 'A', "[1, 1, nil, {\"revision\": 1}]");
    turn(f);
    storage_is_ignored_in(f, STAGE_WRITE_QUEUED);
    answer_comes(f, token_in(f, STAGE_READING), "nil {}");
    answer_expected(f, 'A', "[1, 2, nil, {}]");
    turn(f);
    storage_is_ignored_in(f, STAGE_PROPOSED);
}

static void storage_does_not_answer_for_raft_or_the_gateway(void **state) {
    fixture_t *f = *state;
    client_sends(f, 'A', "[0, 2, \"ping\", []]");
    storage_is_ignored_in(f, STAGE_AWAITING_NODE);
    status_comes(f, 5, 1);
    client_sends(f, 'A', PROMOTE);
    storage_is_ignored_in(f, STAGE_WITH_RAFT);
}

/* The result may come from a peer. */
static void the_result_of_another_operation_is_ignored(void **state) {
    fixture_t *f = *state;
    status_comes(f, 5, 1);
    client_sends(f, 'A', PROMOTE);
    message_t result = {.kind = MESSAGE_ADMIN_RESULT,
                        .admin = {.token = token_in(f, STAGE_WITH_RAFT), .op = ADMIN_KEY_ON}};
    message_comes(f, ACTOR_RAFT, &result);
    turn_at(f, f->now_ms + LIMIT_REQUEST_TIMEOUT_MS);
    error_expected(f, 'A', 1, "TIMEOUT");
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, fixture_new, fixture_destroy)
    const struct CMUnitTest tests[] = {
        T(a_deletion_is_counted_and_then_proposed),
        T(a_txn_reads_between_two_writes),
        T(storage_does_not_answer_for_raft_or_the_gateway),
        T(the_result_of_another_operation_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
