/* test_client_fallback.c: what libdrax sends to a node that does not know cluster version 6. */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "broker/base/decimal.h"
#include "cli/libdrax/limits.h"
#include "tests/unit/cli/client_helper.h"

#define PATIENCE_MS 60000

/* What the old node has and does. */
static struct {
    const char *value;     /* of every key; NULL: there is none */
    atomic_uint timeouts;  /* so many adds get TIMEOUT */
    atomic_uint conflicts; /* so many swaps find the key changed */
    bool seq_taken;        /* a swap finds that an add was applied with its seq */
    char written[DECIMAL_BYTES];
    bool kept_lease, fenced;
    uint64_t ttl_ms;
} node;

static bool has_text(const gateway_t *self, const char *text) {
    return memmem(self->payload.data, self->payload.size, text, strlen(text)) != NULL;
}

static gateway_action_t refuse(const request_t *request, buffer_t *out, const char *code) {
    answer_failure(out, request->msgid, code, "refused");
    return GATEWAY_ANSWER;
}

static void pair_fields(buffer_t *out, const char *value) {
    pack_str(out, "value");
    pack_bin(out, value, strlen(value));
    answer_number(out, "index", 9);
}

static gateway_action_t get_answer(const request_t *request, buffer_t *out) {
    if (!node.value)
        return refuse(request, out, "KEY_NOT_FOUND");
    answer_begin(out, request->msgid, 2);
    pair_fields(out, node.value);
    return GATEWAY_ANSWER;
}

static gateway_action_t swap_answer(const request_t *request, buffer_t *out) {
    if (node.seq_taken)
        return refuse(request, out, "INVALID_ARGUMENT");
    txn_list_t list;
    compare_t compare;
    request_t put;
    txn_list_open(&list, request->compares);
    bool succeeds = txn_compare_next(&list, &compare) == 1 &&
                    compare.number == (node.value ? 9 : 0) && node.conflicts == 0;
    node.conflicts -= node.conflicts > 0;
    txn_list_open(&list, request->then);
    if (succeeds && txn_operation_next(&list, &put) == 1) {
        snprintf(node.written, sizeof node.written, "%.*s", (int) put.value.size, put.value.data);
        node.kept_lease = put.keep_lease;
        node.ttl_ms = put.ttl_ms;
        node.fenced = request->has_fence;
    }
    answer_begin(out, request->msgid, 2);
    pack_str(out, "succeeded");
    pack_bool(out, succeeds);
    pack_str(out, "results");
    pack_array(out, 2);
    pack_map(out, 0);
    pack_map(out, 2);
    pair_fields(out, node.written);
    return GATEWAY_ANSWER;
}

static gateway_action_t old_node(gateway_t *self, const request_t *request, buffer_t *out) {
    if (has_text(self, "add") && node.timeouts > 0) {
        node.timeouts--;
        return gateway_timeout(self, request, out);
    }
    if (request->method == METHOD_ADD)
        return refuse(request, out, "UNKNOWN_METHOD");
    if (has_text(self, "heartbeat_ms") || has_text(self, "host") || has_text(self, "add") ||
        has_text(self, "invalid"))
        return refuse(request, out, "INVALID_ARGUMENT");
    if (request->method == METHOD_GET)
        return get_answer(request, out);
    if (request->method == METHOD_TXN)
        return swap_answer(request, out);
    if (request->method == METHOD_DELETE)
        return GATEWAY_SILENT;
    if (request->method != METHOD_LOCK)
        return gateway_serve(self, request, out);
    answer_begin(out, request->msgid, 1);
    answer_number(out, "token", request->ttl_ms);
    return GATEWAY_ANSWER;
}

typedef struct {
    gateway_t *gateway;
    drax_t *drax;
    drax_options_t *options;
} fixture_t;

static int setup(void **state) {
    static fixture_t f;
    memset(&node, 0, sizeof node);
    f.gateway = gateway_start(old_node, 0);
    f.drax = client(f.gateway->address, PATIENCE_MS);
    f.options = drax_options_new();
    *state = &f;
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    drax_options_destroy(&f->options);
    drax_destroy(&f->drax);
    size_t malformed = f->gateway->malformed;
    gateway_stop(&f->gateway);
    return malformed != 0;
}

/* Compares the requests with a text such as "add:1 get txn:1", in which a number is a seq. */
static void requests_expect(const fixture_t *f, const char *wanted) {
    char text[256] = "";
    int size = 0;
    assert_in_range(gateway_count(f->gateway), 1, 12);
    for (size_t i = 0; i < gateway_count(f->gateway); i++) {
        const gateway_entry_t entry = gateway_entry(f->gateway, i);
        size += sprintf(text + size, i ? " %s" : "%s", method_name(entry.method));
        if (entry.seq)
            size += sprintf(text + size, ":%u", (unsigned) entry.seq);
    }
    assert_string_equal(text, wanted);
}

static void a_lock_is_repeated_with_its_seq_and_its_other_options(void **state) {
    const fixture_t *f = *state;
    drax_lock_t *lock;
    assert_int_equal(drax_lock_new(f->drax, DRAX_TEXT("k"), 600000, NULL, 0, &lock), 0);
    assert_int_equal(drax_lock_take(lock, 0), 0);
    assert_int_equal(drax_lock_token(lock), 600000);
    assert_int_equal(drax_lock_new(f->drax, DRAX_TEXT("invalid"), 600000, NULL, 0, &lock), 0);
    assert_int_equal(drax_lock_take(lock, 0), DRAX_ERR_INVALID_ARGUMENT);
    requests_expect(f, "lock:1 lock:1 lock:1 lock:1");
}

static int64_t added(const fixture_t *f, int64_t amount) {
    int64_t sum;
    assert_int_equal(drax_add(f->drax, DRAX_TEXT("n"), amount, f->options, &sum, NULL), 0);
    return sum;
}

static void an_add_becomes_a_swap(void **state) {
    const fixture_t *f = *state;
    drax_options_ttl_set(f->options, 500);
    assert_int_equal(added(f, -3), -3);
    assert_true(node.ttl_ms == 500 && !node.kept_lease && !node.fenced);
    node.value = "41\n";
    assert_int_equal(added(f, 1), 42);
    assert_true(node.ttl_ms == 0 && node.kept_lease);
    assert_int_equal(drax_options_fence_set(f->options, DRAX_TEXT("k"), 7), 0);
    assert_int_equal(added(f, 2), 43);
    assert_true(node.ttl_ms == 0 && node.kept_lease && node.fenced);
}

static void an_add_refuses_what_is_no_number(void **state) {
    const fixture_t *f = *state;
    const char *const values[] = {"", "1.5", "9223372036854775807"};
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        node.value = values[i];
        assert_int_equal(drax_add(f->drax, DRAX_TEXT("n"), 1, NULL, NULL, NULL),
                         DRAX_ERR_INVALID_ARGUMENT);
    }
    requests_expect(f, "add:1 get add:2 get add:3 get");
}

static void the_first_swap_has_the_seq_of_an_unanswered_add(void **state) {
    const fixture_t *f = *state;
    node.timeouts = 1;
    node.conflicts = 2;
    assert_int_equal(added(f, 1), 1);
    requests_expect(f, "add:1 add:1 get txn:1 get txn:2 get txn:3");
}

static void endless_conflicts_end_at_the_timeout(void **state) {
    const fixture_t *f = *state;
    const unsigned endless = 1000000000;
    node.conflicts = endless;
    drax_options_timeout_set(f->options, 3000);
    const int error = drax_add(f->drax, DRAX_TEXT("n"), 1, f->options, NULL, NULL);
    /* On a busy machine, the deadline can come while a swap has no answer yet. */
    assert_true(error == DRAX_ERR_UNAVAILABLE || error == DRAX_ERR_TIMEOUT);
    assert_in_range(endless - node.conflicts, 1, 300); /* the pauses between attempts grow */
    assert_string_equal(node.written, "");
}

static void an_unanswered_add_that_may_have_counted_is_a_timeout(void **state) {
    const fixture_t *f = *state;
    node.timeouts = 1;
    node.seq_taken = true;
    assert_int_equal(drax_add(f->drax, DRAX_TEXT("n"), 1, NULL, NULL, NULL), DRAX_ERR_TIMEOUT);
    requests_expect(f, "add:1 add:1 get txn:1");
}

static void a_refused_txn_with_an_unanswered_add_is_a_timeout(void **state) {
    const fixture_t *f = *state;
    drax_txn_t *txn = drax_txn_new();
    drax_txn_add(txn, DRAX_THEN, DRAX_TEXT("n"), 1, NULL);
    assert_int_equal(drax_txn_call(f->drax, txn, NULL, NULL), DRAX_ERR_INVALID_ARGUMENT);
    node.timeouts = 1;
    assert_int_equal(drax_txn_call(f->drax, txn, NULL, NULL), DRAX_ERR_TIMEOUT);
    drax_txn_destroy(&txn);
    requests_expect(f, "txn:1 txn:2 txn:2");
}

static void an_add_counts_in_a_nested_txn_but_not_in_a_value(void **state) {
    const fixture_t *f = *state;
    drax_txn_t *txn = drax_txn_new();
    drax_txn_put(txn, DRAX_THEN, DRAX_TEXT("k"),
                 DRAX_TEXT("\x92\xa3"
                           "add"),
                 NULL);
    node.timeouts = 1;
    assert_int_equal(drax_txn_call(f->drax, txn, NULL, NULL), DRAX_ERR_INVALID_ARGUMENT);
    drax_txn_add(txn, DRAX_ELSE, DRAX_TEXT("n"), 1, NULL);
    for (size_t depth = 0; depth < 4; depth++) {
        drax_txn_t *outer = drax_txn_new();
        drax_txn_get(outer, DRAX_THEN, DRAX_TEXT("k"));
        drax_txn_nest(outer, DRAX_THEN, txn);
        drax_txn_destroy(&txn);
        txn = outer;
    }
    node.timeouts = 1;
    assert_int_equal(drax_txn_call(f->drax, txn, NULL, NULL), DRAX_ERR_TIMEOUT);
    drax_txn_destroy(&txn);
    requests_expect(f, "txn:1 txn:1 txn:2 txn:2");
}

static void outcome_ignore(void *arg, int error, const char *detail, const drax_result_t *result) {
    (void) arg, (void) error, (void) detail, (void) result;
}

/* Otherwise the node could forget the answer to that write, which may be sent again. */
static void conflicts_do_not_run_ahead_of_an_unanswered_write(void **state) {
    const fixture_t *f = *state;
    drax_request_t *stuck = drax_request_new("delete", DRAX_WRITE);
    drax_request_key_add(stuck, DRAX_TEXT("k"));
    assert_int_equal(drax_request_submit(f->drax, stuck, NULL, outcome_ignore, NULL), 0);
    drax_request_destroy(&stuck);
    for (unsigned seq = 2; seq < CLIENT_WRITES_AHEAD; seq++)
        assert_int_equal(drax_put(f->drax, "k", 1, "v", 1, NULL, NULL), 0);
    node.conflicts = 1;
    drax_options_timeout_set(f->options, 1000);
    int error = drax_add(f->drax, DRAX_TEXT("n"), 1, f->options, NULL, NULL);
    assert_true(error == DRAX_ERR_UNAVAILABLE || error == DRAX_ERR_TIMEOUT);
    for (size_t i = 0; i < gateway_count(f->gateway); i++)
        assert_in_range(gateway_entry(f->gateway, i).seq, 0, CLIENT_WRITES_AHEAD);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_lock_is_repeated_with_its_seq_and_its_other_options),
        TEST(an_add_becomes_a_swap),
        TEST(an_add_refuses_what_is_no_number),
        TEST(the_first_swap_has_the_seq_of_an_unanswered_add),
        TEST(endless_conflicts_end_at_the_timeout),
        TEST(an_unanswered_add_that_may_have_counted_is_a_timeout),
        TEST(a_refused_txn_with_an_unanswered_add_is_a_timeout),
        TEST(an_add_counts_in_a_nested_txn_but_not_in_a_value),
        TEST(conflicts_do_not_run_ahead_of_an_unanswered_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
