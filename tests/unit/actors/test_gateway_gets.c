/* test_gateway_gets.c: large values of which the gateway has a copy, and the table of those. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "actors/gateway/internal.h"
#include "tests/unit/actors/gateway_fixture.h"

#define GET "[0, 1, \"get\", [\"k\", {\"stale\": true}]]"
#define GOT(value, index, revision)                                                                \
    "{\"key\": \"k\", \"value\": " value ", \"index\": " #index ", \"revision\": " #revision "}"
#define LARGE_X "b\"x\"*70000"
#define LARGE_Y "b\"y\"*70000"
#define DENIED "[\"PERMISSION_DENIED\", \"no\"] nil"

/* ---- gets ---- */

/* The next message is the query of one get, which names the index `known`; its token. */
static uint64_t query_expected(fixture_t *f, uint64_t known) {
    slice_t bytes;
    request_t request;
    rpc_error_t error;
    uint64_t token = one_expected(f, MESSAGE_QUERY, &bytes);
    assert_int_equal(query_decode(bytes, &request, &error), 0);
    assert_int_equal(request.method, METHOD_GET);
    assert_int_equal(request.known, known);
    return token;
}

static uint64_t get_asked(fixture_t *f, uint64_t known) {
    client_sends(f, 'A', GET);
    turn(f);
    return query_expected(f, known);
}

/* Storage answers a get with `result`, and so does the gateway. */
static void get_passes(fixture_t *f, uint64_t known, const char *result) {
    char text[256];
    snprintf(text, sizeof text, "nil %s", result);
    answer_comes(f, get_asked(f, known), text);
    snprintf(text, sizeof text, "[1, 1, nil, %s]", result);
    answer_expected(f, 'A', text);
}

static void copy_made(fixture_t *f) {
    get_passes(f, 0, GOT(LARGE_X, 5, 6));
    get_passes(f, 0, GOT(LARGE_X, 5, 7));
}

static void the_third_get_has_the_value_from_the_copy(void **state) {
    fixture_t *f = *state;
    copy_made(f);
    answer_comes(f, get_asked(f, 5), "nil " GOT("nil", 5, 300));
    answer_expected(f, 'A', "[1, 1, nil, " GOT(LARGE_X, 5, 300) "]");
}

static void a_small_value_gets_no_copy(void **state) {
    for (int i = 0; i < 3; i++)
        get_passes(*state, 0, GOT("b\"x\"*60000", 5, 6));
}

static void a_new_value_takes_the_place_of_the_copy(void **state) {
    fixture_t *f = *state;
    copy_made(f);
    get_passes(f, 5, GOT(LARGE_Y, 8, 8));
    get_passes(f, 0, GOT(LARGE_Y, 8, 8));
    answer_comes(f, get_asked(f, 8), "nil " GOT("nil", 8, 9));
    answer_expected(f, 'A', "[1, 1, nil, " GOT(LARGE_Y, 8, 9) "]");
    get_passes(f, 8, GOT("b\"small\"", 10, 10));
    (void) get_asked(f, 0);
}

static void a_refusal_is_passed_on(void **state) {
    fixture_t *f = *state;
    copy_made(f);
    answer_comes(f, get_asked(f, 5), DENIED);
    error_expected(f, 'A', 1, "PERMISSION_DENIED");
    answer_comes(f, get_asked(f, 5), "[\"KEY_NOT_FOUND\", \"no\"] nil");
    error_expected(f, 'A', 1, "KEY_NOT_FOUND");
    (void) get_asked(f, 0);
}

static void a_get_whose_copy_has_gone_is_asked_again(void **state) {
    fixture_t *f = *state;
    copy_made(f);
    f->now_ms += HOT_IDLE_MS - 1;
    uint64_t token = get_asked(f, 5);
    turn_at(f, f->now_ms + 1);
    answer_comes(f, token, "nil " GOT("nil", 5, 8));
    no_answer_expected(f);
    turn(f);
    answer_comes(f, query_expected(f, 0), "nil " GOT(LARGE_X, 5, 8));
    answer_expected(f, 'A', "[1, 1, nil, " GOT(LARGE_X, 5, 8) "]");
}

static void a_copy_of_another_index_is_not_given(void **state) {
    fixture_t *f = *state;
    copy_made(f);
    uint64_t token = get_asked(f, 5);
    get_passes(f, 5, GOT(LARGE_Y, 8, 8));
    get_passes(f, 0, GOT(LARGE_Y, 8, 8));
    answer_comes(f, token, "nil " GOT("nil", 5, 7));
    no_answer_expected(f);
    turn(f);
    assert_int_equal(query_expected(f, 8), token);
}

static void a_new_storage_hears_of_no_copy(void **state) {
    fixture_t *f = *state;
    copy_made(f);
    uint64_t token = get_asked(f, 5);
    gateway_actor_ops.neighbour(f->gateway, ACTOR_STORAGE, f->now_ms);
    turn(f);
    assert_int_equal(query_expected(f, 0), token);
}

/* Connections that have read nothing yet would count for less. */
static void gets_from_copies_count_with_their_size(void **state) {
    fixture_t *f = *state;
    batch_t batch;
    get_passes(f, 0, GOT("b\"x\"*1000000", 5, 6));
    get_passes(f, 0, GOT("b\"x\"*1000000", 5, 6));
    for (int i = 0; i < 100; i++)
        client_sends(f, (char) ('B' + i % 20), GET);
    turn(f);
    const message_t *query = fake_post_expect(&f->post, MESSAGE_QUERY);
    assert_int_equal(batch_open(&batch, payload_slice(query->batch.payload)), 0);
    assert_int_equal(batch.count, ADMISSION_ALL_BYTES / 1000000 + 1);
}

/* ---- the table ---- */

static slice_t text_of(const char *text) {
    return (slice_t){(const uint8_t *) text, strlen(text)};
}

static void offer(hot_t *hot, const char *key, const char *value, uint64_t now_ms) {
    hot_offer(hot, text_of(key), 1, text_of(value), now_ms);
}

static bool copied(hot_t *hot, const char *key) {
    slice_t value;
    return hot_find(hot, text_of(key), &value) != 0;
}

static void the_least_recently_used_makes_room(void **unused) {
    (void) unused;
    hot_t *hot;
    assert_int_equal(hot_new(&hot, 10), 0);
    offer(hot, "a", "1234", 0);
    offer(hot, "b", "1234", 0);
    offer(hot, "b", "1234", 0);
    offer(hot, "a", "1234", 0);
    offer(hot, "c", "12", 0);
    assert_true(copied(hot, "a") && copied(hot, "b") && !copied(hot, "c"));
    offer(hot, "d", "1", 0);
    assert_true(copied(hot, "a") && !copied(hot, "b"));
    offer(hot, "too large", "12345678901", 0);
    offer(hot, "too large", "12345678901", 0);
    assert_true(copied(hot, "a") && !copied(hot, "too large"));
    hot_destroy(&hot);
}

static void what_is_in_use_stays(void **unused) {
    (void) unused;
    hot_t *hot;
    assert_int_equal(hot_new(&hot, 10), 0);
    for (int i = 0; i < 2; i++) {
        offer(hot, "a", "1", 0);
        offer(hot, "b", "1", 0);
    }
    offer(hot, "a", "1", 1);
    hot_expire(hot, HOT_IDLE_MS);
    assert_true(copied(hot, "a") && !copied(hot, "b"));
    hot_expire(hot, HOT_IDLE_MS + 1);
    assert_true(hot_empty(hot));
    hot_destroy(&hot);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, fixture_new, fixture_destroy)
    const struct CMUnitTest tests[] = {
        T(the_third_get_has_the_value_from_the_copy),
        T(a_small_value_gets_no_copy),
        T(a_new_value_takes_the_place_of_the_copy),
        T(a_refusal_is_passed_on),
        T(a_get_whose_copy_has_gone_is_asked_again),
        T(a_copy_of_another_index_is_not_given),
        T(a_new_storage_hears_of_no_copy),
        T(gets_from_copies_count_with_their_size),
        cmocka_unit_test(the_least_recently_used_makes_room),
        cmocka_unit_test(what_is_in_use_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
