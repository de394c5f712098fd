/* test_state_txn_nested.c: nested transactions and compares over a range, and their limits. */
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "store/state/internal.h"
#include "tests/support/text_msgpack.h"
#include "tests/unit/store/state_helper.h"

#define LISTS(compares, then, otherwise) "[" compares "], [" then "], [" otherwise "]"
#define TXN(compares, then, otherwise) CALL("txn", LISTS(compares, then, otherwise))
#define NESTED(compares, then, otherwise) "[\"txn\", [" LISTS(compares, then, otherwise) "]]"
#define PUT(key) "[\"put\", [\"" key "\", \"v\"]]"
#define GET(key) "[\"get\", [\"" key "\"]]"
#define MISSING(key) "[\"" key "\", \"exists\", \"=\", false]"
#define IN_D(rest) "[\"d/\", \"d0\", " rest "]"
#define WRITTEN IN_D("\"index\", \">\", 0")

/* Returns `before`, `count` times `item`, and `after`. The text is valid until the next call. */
static const char *repeated(const char *before, const char *item, size_t count, const char *after) {
    static char text[1U << 18];
    assert_true(strlen(before) + count * (strlen(item) + 1) + strlen(after) < sizeof text);
    char *end = stpcpy(text, before);
    for (size_t i = 0; i < count; i++)
        end = stpcpy(stpcpy(end, i ? "," : ""), item);
    stpcpy(end, after);
    return text;
}

static bool succeeded(const char *outcome) {
    assert_ptr_equal(strstr(outcome, "{succeeded: "), outcome);
    return strstr(outcome, "{succeeded: true") == outcome;
}

/* ---- compares over a range ---- */

static void a_compare_must_hold_for_every_key_of_its_range(void **state) {
    static const struct {
        const char *compare;
        bool holds;
    } cases[] = {
        {IN_D("\"index\", \">\", 1"), true},
        {IN_D("\"index\", \">\", 2"), false},
        {IN_D("\"index\", \"<\", 5"), true},
        {IN_D("\"index\", \"<\", 4"), false},
        {IN_D("\"created\", \"<\", 4"), true},
        {IN_D("\"version\", \"=\", 1"), false},
        {IN_D("\"version\", \"!=\", 1"), false},
        {IN_D("\"lease\", \"=\", 0"), true},
        {IN_D("\"value\", \"=\", \"m\"*5000"), true},
        {IN_D("\"value\", \">\", \"m\"*4999"), true},
        {IN_D("\"value\", \"!=\", \"m\"*5000"), false},
        {IN_D("\"exists\", \"=\", true"), true},
        {IN_D("\"exists\", \"=\", false"), false},
        {"[\"d/\", \"\", \"index\", \"<\", 5]", false},
        {"[\"\", \"d0\", \"index\", \">\", 1]", false},
        {"[\"d/a\", false, \"index\", \"=\", 2]", true},
        /* Ranges without keys. */
        {"[\"x\", \"y\", \"index\", \"=\", 0]", true},
        {"[\"x\", \"y\", \"index\", \">\", 0]", false},
        {"[\"x\", \"y\", \"value\", \"=\", \"\"]", false},
        {"[\"x\", \"y\", \"value\", \"!=\", \"\"]", true},
        {"[\"d0\", \"d/\", \"exists\", \"=\", false]", true},
    };
    world_t *world = *state;
    world_apply(world, CALL("put", "\"d\", \"before\""));
    world_apply(world, CALL("put", "\"d/a\", \"m\"*5000"));
    world_apply(world, CALL("put", "\"d/b\", \"old\""));
    world_flush(world);
    world_apply(world, CALL("put", "\"d/b\", \"m\"*5000"));
    world_apply(world, CALL("put", "\"d0\", \"after\""));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char text[256];
        snprintf(text, sizeof text, TXN("%s", "", ""), cases[i].compare);
        if (succeeded(world_apply(world, text)) != cases[i].holds ||
            succeeded(world_query(world, text)) != cases[i].holds)
            fail_msg("%s", cases[i].compare);
    }
}

static void keys_that_were_deleted_in_bulk_are_not_compared(void **state) {
    world_t *world = *state;
    state_bulk_delete_set(world->state, 3);
    world_fill(world, "d/", 10, "\"old\"");
    world_apply(world, CALL("delete_tree", "\"d\""));
    world_apply(world, CALL("put", "\"d/000005\", \"new\""));
    assert_true(succeeded(world_apply(world, TXN(IN_D("\"value\", \"=\", \"new\""), "", ""))));
}

static void compares_count_as_visited_keys(void **state) {
    world_t *world = *state;
    const char *before = "[0, 1, \"txn\", [[", *after = "], [" PUT("w") "], []]]";
    world_fill(world, "d/", 1000 - COST_SCAN_KEYS, "\"v\"");
    uint64_t revision = state_revision(world->state);
    APPLY(repeated(before, WRITTEN, LIMIT_TXN_KEYS / 1000 + 1, after), "TOO_LARGE");
    assert_int_equal(state_revision(world->state), revision);
    assert_true(succeeded(world_apply(world, repeated(before, WRITTEN, 100, after))));
    world_add(world, TXN(WRITTEN, PUT("w"), ""), 40); /* 256,000 bytes of the budget each */
    assert_string_equal(world_commit(world), "OK*33 UNAVAILABLE*7");
}

static void only_a_compare_of_the_value_pays_for_large_values(void **state) {
    world_t *world = *state;
    const char *before = "[0, 1, \"txn\", [[", *after = "], [], []]]";
    const char *valued = IN_D("\"value\", \"!=\", \"\"");
    world_fill(world, "d/", 2, "\"x\"*1048576");
    assert_true(succeeded(world_apply(world, repeated(before, WRITTEN, 1000, after))));
    assert_int_equal(world->state->budget.cost, 1000 * (COST_SCAN_BYTES + 512));
    assert_true(succeeded(world_apply(world, repeated(before, valued, 12, after))));
    APPLY(repeated(before, valued, 13, after), "TOO_LARGE");
}

/* ---- nested transactions ---- */

static void compares_see_the_state_before_and_operations_see_each_other(void **state) {
    world_t *world = *state;
    APPLY(TXN("", PUT("a") "," NESTED(MISSING("a"), GET("a"), ""), ""),
          "{succeeded: true, results: [{index: 1, revision: 1}, {succeeded: true, results: "
          "[{key: \"a\", value: 'v', index: 1, revision: 1}], revision: 1}], revision: 1}");
}

static void each_transaction_takes_its_own_branch(void **state) {
    world_t *world = *state;
    world_apply(world, CALL("put", "\"a\", \"v\""));
#define FIRST NESTED(MISSING("a"), NESTED("", PUT("no"), ""), NESTED(MISSING("b"), PUT("b"), ""))
#define SECOND NESTED(MISSING("a"), PUT("no"), PUT("c"))
    APPLY(TXN(MISSING("a"), NESTED("", PUT("no"), ""), FIRST "," SECOND),
          "{succeeded: false, results: [{succeeded: false, results: [{succeeded: true, results: "
          "[{index: 2, revision: 2}], revision: 2}], revision: 2}, {succeeded: false, results: "
          "[{index: 2, revision: 2}], revision: 2}], revision: 2}");
    assert_string_equal(world_query(world, CALL("get", "\"no\"")), "KEY_NOT_FOUND");
}

static void a_nested_refusal_undoes_everything(void **state) {
    world_t *world = *state;
    APPLY(TXN("", PUT("a") "," NESTED("", PUT("b") "," GET("none"), "") "," PUT("c"), ""),
          "KEY_NOT_FOUND");
    assert_int_equal(state_keys(world->state), 0);
    assert_int_equal(state_revision(world->state), 0);
}

static void a_retry_must_have_the_same_ranges_and_nested_operations(void **state) {
#define ONCE(compares, then)                                                                       \
    CALL("txn", LISTS(compares, then, "") ", {\"client\": \"c\", \"seq\": 1}")
    world_t *world = *state;
    for (int i = 0; i < 2; i++)
        assert_true(succeeded(world_apply(
            world, ONCE(IN_D("\"exists\", \"=\", false"), NESTED("", PUT("d/a"), "")))));
    APPLY(ONCE(IN_D("\"exists\", \"=\", false"), NESTED("", PUT("d/b"), "")), "INVALID_ARGUMENT");
    APPLY(ONCE(MISSING("d/"), NESTED("", PUT("d/a"), "")), "INVALID_ARGUMENT");
    assert_int_equal(state_revision(world->state), 1);
}

static void nested_scans_count_as_visited_keys(void **state) {
    world_t *world = *state;
    char inner[20000];
    snprintf(inner, sizeof inner, "%s",
             repeated("[\"txn\", [[], [", "[\"range\", [\"a\", \"b\"]]", 500, "], []]]"));
    assert_true(
        succeeded(world_apply(world, repeated("[0, 1, \"txn\", [[], [", inner, 3, "], []]]"))));
    APPLY(repeated("[0, 1, \"txn\", [[], [", inner, 4, "], []]]"), "TOO_LARGE");
}

static void a_request_can_be_full_of_transactions(void **state) {
    world_t *world = *state;
    char inner[20000];
    snprintf(inner, sizeof inner, "%s",
             repeated("[\"txn\", [[], [", "[\"txn\",[[],[],[]]]", 991, "], []]]"));
    const char *before = "[0, 1, \"txn\", [[], [", *after = "], []]]";
    assert_true(succeeded(world_apply(world, repeated(before, inner, 11, after))));
    APPLY(repeated(before, inner, 12, after), "INVALID_ARGUMENT");
}

/* ---- decoding ---- */

/* Decodes `levels` transactions inside each other, of which the innermost has these lists. */
static int nest_decode(unsigned levels, const char *lists, request_t *out) {
    buffer_t bytes = {0};
    rpc_error_t error;
    pack_array(&bytes, 4);
    text_msgpack(&bytes, "0 1");
    for (unsigned level = 1; level <= levels; level++) {
        pack_str(&bytes, "txn");
        pack_array(&bytes, 3);
        text_msgpack(&bytes, level < levels ? "[] []" : lists);
        if (level < levels) {
            pack_array(&bytes, 1);
            pack_array(&bytes, 2);
        }
    }
    int rc = request_decode((slice_t){bytes.data, bytes.size}, out, &error);
    buffer_free(&bytes);
    return rc;
}

static void nesting_is_limited(void **unused) {
    (void) unused;
    request_t request;
    const char *deepest = "[] [[\"delete\", [\"k\", {\"fence\": [\"l\", 1]}]]] []";
    assert_int_equal(nest_decode(LIMIT_TXN_LEVELS, deepest, &request), 0);
    assert_int_equal(nest_decode(LIMIT_TXN_LEVELS + 1, "[] [] []", &request), DRAX_EPROTO);
    assert_int_equal(nest_decode(5000, "[] [] []", &request), DRAX_EPROTO);
}

static void the_gateway_learns_of_nested_writes_and_of_the_version(void **unused) {
    (void) unused;
    request_t request;
    assert_int_equal(nest_decode(3, "[] [" GET("k") "] []", &request), 0);
    assert_int_equal(request_kind(&request), METHOD_KIND_READ);
    assert_int_equal(request.version, LEVEL_BOUNDS);
    assert_int_equal(nest_decode(3, "[] [] [" PUT("k") "]", &request), 0);
    assert_int_equal(request_kind(&request), METHOD_KIND_WRITE);
    assert_int_equal(request.level, LEVEL_BOUNDS);
    assert_int_equal(nest_decode(1, "[[\"k\", false, \"index\", \"=\", 0]] [] []", &request), 0);
    assert_int_equal(request.level, LEVEL_BOUNDS);
    assert_int_equal(nest_decode(1, "[" MISSING("k") "] [] []", &request), 0);
    assert_int_equal(request.level, 0);
}

static int key_append(void *hint, const request_t *part, bool compare) {
    char *keys = hint;
    (void) compare;
    keys[strlen(keys)] = (char) part->key.data[0];
    return 0;
}

/* Rights are checked by a visit, so it must miss nothing, also after a nested transaction. */
static void a_visit_reaches_every_key_once(void **unused) {
    (void) unused;
#define INNER NESTED(MISSING("d"), PUT("e"), PUT("f"))
#define MIDDLE NESTED(MISSING("c"), INNER ", " PUT("g"), NESTED("", "", "") ", " PUT("h"))
    buffer_t bytes = {0};
    request_t request;
    rpc_error_t error;
    char keys[32] = "";
    text_msgpack(&bytes, TXN(MISSING("a"), PUT("b") ", " MIDDLE ", " PUT("i"), PUT("j")));
    assert_int_equal(request_decode((slice_t){bytes.data, bytes.size}, &request, &error), 0);
    assert_int_equal(txn_visit(&request, key_append, keys), 0);
    assert_string_equal(keys, "abcdefghij");
    buffer_free(&bytes);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, world_bounded_setup, world_teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_compare_must_hold_for_every_key_of_its_range),
        TEST(keys_that_were_deleted_in_bulk_are_not_compared),
        TEST(compares_count_as_visited_keys),
        TEST(only_a_compare_of_the_value_pays_for_large_values),
        TEST(compares_see_the_state_before_and_operations_see_each_other),
        TEST(each_transaction_takes_its_own_branch),
        TEST(a_nested_refusal_undoes_everything),
        TEST(a_retry_must_have_the_same_ranges_and_nested_operations),
        TEST(nested_scans_count_as_visited_keys),
        TEST(a_request_can_be_full_of_transactions),
        cmocka_unit_test(nesting_is_limited),
        cmocka_unit_test(the_gateway_learns_of_nested_writes_and_of_the_version),
        cmocka_unit_test(a_visit_reaches_every_key_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
