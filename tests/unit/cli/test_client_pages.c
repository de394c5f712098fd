/* test_client_pages.c: what a call with the option all_pages does when its pages go wrong. */
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>

#include "broker/base/list_restart.h"
#include "broker/pack/map.h"
#include "tests/unit/cli/client_helper.h"

#define PATIENCE_MS 60000
#define KEYS "abcdef"

/* The node lists one key in each page. Its views are numbered from 1, and so are its revisions. */
static struct {
    atomic_uint losses;   /* so many requests for the page after "b" get COMPACTED */
    const char *refusal;  /* NULL, or the error of the page after "b" */
    bool silent;          /* that page never comes */
    bool viewless, empty; /* the node opens no view; its pages have no pairs */
    unsigned page_ms;     /* how long a page takes */
    bool stuck;           /* the pages of a history do not advance */
    atomic_uint views, closed, pages;
    atomic_bool stalled;
    drax_t *interrupted; /* NULL, or whom to interrupt when it is stalled */
} node;

static gateway_action_t refuse(const request_t *request, buffer_t *out, const char *code) {
    answer_failure(out, request->msgid, code, "refused");
    return GATEWAY_ANSWER;
}

static gateway_action_t list_answer(const request_t *request, buffer_t *out) {
    char key = (char) (request->has_after ? request->after.data[0] + 1 : 'a');
    if (request->method == METHOD_RANGE) { /* its start is a key, or the successor of one */
        if (request->end.data[0] != 'z')
            return refuse(request, out, "KEY_NOT_FOUND");
        key = (char) (request->key.data[0] + request->key.size - 1);
    }
    if (request->view && request->limit == 1) {
        node.closed = (unsigned) request->view;
        return refuse(request, out, "COMPACTED");
    }
    if (key == 'c' && node.silent) {
        node.stalled = true;
        if (node.interrupted)
            drax_interrupt(node.interrupted);
        return GATEWAY_SILENT;
    }
    if (key == 'c' && node.losses > 0) {
        node.losses--;
        return refuse(request, out, "COMPACTED");
    }
    if (key == 'c' && node.refusal)
        return refuse(request, out, node.refusal);
    nanosleep(&(struct timespec){.tv_nsec = node.page_ms * 1000000L}, NULL);
    node.pages++;
    const uint64_t view = request->view ? request->view : ++node.views;
    const bool has_view = key != 'f' && request->has_view && !node.viewless;
    answer_begin(out, request->msgid, 3 + has_view);
    if (has_view)
        answer_number(out, "view", view);
    pack_str(out, "pairs");
    pack_array(out, !node.empty);
    if (!node.empty) {
        map_t pair = map_begin(out);
        pack_key(map_entry(&pair, "key"), &key, 1);
        map_uint(&pair, "index", view);
    }
    pack_str(out, "more");
    pack_bool(out, key != 'f');
    answer_number(out, "revision", view);
    return GATEWAY_ANSWER;
}

/* The lock "b" changes hands between the two pages. */
static gateway_action_t locks_answer(const request_t *request, buffer_t *out) {
    const char *keys = request->from == 0 ? "cb" : request->from == 3 ? "ba" : "??";
    answer_begin(out, request->msgid, 2);
    pack_str(out, "locks");
    pack_array(out, 2);
    for (size_t i = 0; i < 2; i++) {
        map_t lock = map_begin(out);
        pack_key(map_entry(&lock, "key"), &keys[i], 1);
        map_uint(&lock, "token", (request->from ? request->from : 1) + i);
    }
    pack_str(out, "more");
    pack_bool(out, request->from == 0);
    return GATEWAY_ANSWER;
}

/* A page covers 10 revisions, and the store stays 35 ahead of the reader. The revisions below 15
 * are discarded after the first page, and those from 25 to 34 have no event. */
static gateway_action_t history_answer(const request_t *request, buffer_t *out) {
    const uint64_t first = request->from > 1 ? 15 : 1;
    const uint64_t from = request->from > first ? request->from : first;
    answer_begin(out, request->msgid, 4);
    pack_str(out, "events");
    pack_array(out, from != 25);
    if (from != 25) {
        map_t event = map_begin(out);
        map_uint(&event, "index", from);
    }
    answer_number(out, "first", first);
    answer_number(out, "next", node.stuck ? from : from + 10);
    answer_number(out, "revision", from + 35);
    return GATEWAY_ANSWER;
}

static gateway_action_t paging_node(gateway_t *self, const request_t *request, buffer_t *out) {
    if (request->method == METHOD_LIST || request->method == METHOD_RANGE)
        return list_answer(request, out);
    if (request->method == METHOD_LOCK_LIST)
        return locks_answer(request, out);
    if (request->method == METHOD_HISTORY)
        return history_answer(request, out);
    return gateway_serve(self, request, out);
}

typedef struct {
    gateway_t *gateway;
    drax_t *drax;
    drax_options_t *options;
    drax_result_t *result;
} fixture_t;

static int setup(void **state) {
    static fixture_t f;
    memset(&node, 0, sizeof node);
    f.gateway = gateway_start(paging_node, 0);
    f.drax = client(f.gateway->address, PATIENCE_MS);
    f.options = drax_options_new();
    drax_options_all_pages_set(f.options, true);
    *state = &f;
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    drax_result_destroy(&f->result);
    drax_options_destroy(&f->options);
    drax_destroy(&f->drax);
    size_t malformed = f->gateway->malformed;
    gateway_stop(&f->gateway);
    return malformed != 0;
}

static int listed(fixture_t *f) {
    drax_result_destroy(&f->result);
    return drax_list(f->drax, DRAX_TEXT(""), f->options, &f->result);
}

static void keys_expect(const fixture_t *f, const char *keys) {
    assert_int_equal(drax_result_pair_count(f->result), strlen(keys));
    for (size_t i = 0; keys[i]; i++)
        assert_memory_equal(drax_result_pair_key(f->result, i, NULL), &keys[i], 1);
    assert_false(drax_result_more(f->result));
    assert_int_equal(drax_result_view(f->result), 0);
}

/* It does not drive the client, because a program need not make another call. */
static void closing_expect(unsigned view) {
    for (const uint64_t until_ms = clock_now_ms() + PATIENCE_MS; node.closed != view;) {
        assert_true(clock_now_ms() < until_ms);
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
}

static uint64_t number_at(const drax_field_t *array, size_t at, const char *name) {
    return drax_field_uint(drax_field_find(drax_field_at(array, at), name));
}

static void a_list_that_loses_its_view_starts_again(void **state) {
    fixture_t *f = *state;
    node.losses = LIST_RESTARTS_MAX;
    assert_int_equal(listed(f), 0);
    keys_expect(f, KEYS);
    assert_int_equal(drax_result_revision(f->result), LIST_RESTARTS_MAX + 1);
    assert_int_equal(drax_result_pair_index(f->result, 0), LIST_RESTARTS_MAX + 1);
    assert_int_equal(node.closed, LIST_RESTARTS_MAX); /* in case another node has answered */
}

static void a_list_that_keeps_losing_its_view_ends(void **state) {
    fixture_t *f = *state;
    node.losses = LIST_RESTARTS_MAX + 1;
    assert_int_equal(listed(f), DRAX_ERR_COMPACTED);
    assert_null(f->result);
}

static void a_list_without_a_view_does_not_start_again(void **state) {
    fixture_t *f = *state;
    node.viewless = true;
    node.losses = 1;
    assert_int_equal(listed(f), DRAX_ERR_COMPACTED);
}

static void a_list_without_a_view_ends_where_the_rest_was_deleted(void **state) {
    fixture_t *f = *state;
    node.viewless = true;
    node.refusal = "KEY_NOT_FOUND";
    assert_int_equal(listed(f), 0);
    keys_expect(f, "ab");
    assert_int_equal(drax_result_revision(f->result), 1); /* so that a watch misses nothing */
}

static void an_empty_page_with_more_is_an_error(void **state) {
    node.empty = true;
    assert_int_equal(listed(*state), DRAX_ERR_PROTOCOL);
}

static void an_error_closes_the_view(void **state) {
    node.refusal = "PERMISSION_DENIED";
    assert_int_equal(listed(*state), DRAX_ERR_PERMISSION_DENIED);
    closing_expect(1);
}

static void a_timeout_closes_the_view(void **state) {
    fixture_t *f = *state;
    assert_int_equal(listed(f), 0); /* connects */
    node.silent = true;
    assert_int_equal(drax_timeout_set(f->drax, 500), 0);
    assert_int_equal(listed(f), DRAX_ERR_TIMEOUT);
    closing_expect(2);
}

static void an_interrupt_closes_the_view(void **state) {
    fixture_t *f = *state;
    node.silent = true;
    node.interrupted = f->drax;
    assert_int_equal(listed(f), DRAX_ERR_INTERRUPTED);
    closing_expect(1);
}

static drax_future_t *list_start(const fixture_t *f) {
    const drax_item_t params[] = {{.kind = DRAX_FIELD_ARRAY, .number = 1},
                                  {.kind = DRAX_FIELD_BYTES}};
    const drax_item_t options[] = {{.kind = DRAX_FIELD_MAP, .number = 1},
                                   {.kind = DRAX_FIELD_BYTES, .number = 9, .bytes = "all_pages"},
                                   {.kind = DRAX_FIELD_BOOL, .number = 1}};
    drax_future_t *future;
    assert_int_equal(
        drax_future_call(f->drax, "list", DRAX_READ, params, options, 0, &future, NULL, 0),
        DRAX_FUTURE_PENDING);
    return future;
}

static void a_cancellation_closes_the_view(void **state) {
    node.silent = true;
    drax_future_t *future = list_start(*state);
    while (!node.stalled)
        assert_true(drax_future_wait(future, 1, NULL, 0) > 0);
    drax_future_destroy(&future);
    closing_expect(1);
}

/* Adds the key of a page, or "!" for a restart. */
static void key_note(char *keys, const drax_field_t *page) {
    const drax_field_t *pair = drax_field_at(drax_field_find(page, "pairs"), 0);
    const char *key = drax_field_bytes(drax_field_find(pair, "key"), NULL);
    keys[strlen(keys)] = *(key ? key : "!");
}

static void page_take(void *keys, drax_result_t *page) {
    key_note(keys, drax_result_map(page));
    drax_result_destroy(&page);
}

static void a_callback_gets_all_pages_but_the_last(void **state) {
    fixture_t *f = *state;
    char keys[16] = "";
    node.losses = 1;
    drax_options_page_set(f->options, page_take, keys);
    assert_int_equal(listed(f), 0);
    assert_string_equal(keys, "a!abcde");
    keys_expect(f, "f");
}

static void a_future_gives_each_page(void **state) {
    char keys[16] = "";
    node.losses = 1;
    drax_future_t *future = list_start(*state);
    for (int outcome = DRAX_FUTURE_PAGE; outcome != 0;) {
        drax_item_t page;
        outcome = drax_future_wait(future, PATIENCE_MS, &page, 1);
        assert_true(outcome == 0 || outcome == DRAX_FUTURE_PAGE);
        key_note(keys, page.field);
    }
    assert_non_null(strchr(keys, '!'));
    assert_string_equal(strchr(keys, '!'), "!" KEYS);
    drax_future_destroy(&future);
}

static void a_poll_does_not_take_the_last_page_for_the_list(void **state) {
    fixture_t *f = *state;
    const drax_result_t *result;
    drax_future_t *future = list_start(f);
    while (node.pages < strlen(KEYS))
        (void) drax_poll(f->drax, 10);
    assert_int_equal(drax_exists(f->drax, DRAX_TEXT("k"), NULL, NULL), 0); /* comes after it */
    assert_int_equal(drax_future_poll(future, &result), DRAX_FUTURE_PAGE);
    assert_null(result);
    drax_future_destroy(&future);
}

static void a_range_with_reverse_false_goes_forwards(void **state) {
    fixture_t *f = *state;
    drax_request_t *request = drax_request_new("range", DRAX_READ);
    drax_request_key_add(request, DRAX_TEXT("a"));
    drax_request_key_add(request, DRAX_TEXT("z"));
    drax_request_map_add(request, 1);
    drax_request_text_add(request, "reverse");
    drax_request_bool_add(request, false);
    assert_int_equal(drax_request_call(f->drax, request, f->options, &f->result), 0);
    keys_expect(f, KEYS);
    drax_request_destroy(&request);
}

static void a_history_that_does_not_advance_is_an_error(void **state) {
    fixture_t *f = *state;
    node.stuck = true;
    drax_options_timeout_set(f->options, 10000);
    assert_int_equal(drax_history(f->drax, DRAX_TEXT("k"), f->options, NULL), DRAX_ERR_PROTOCOL);
}

static void only_the_timeout_of_a_call_covers_all_pages(void **state) {
    fixture_t *f = *state;
    node.page_ms = 250;
    assert_int_equal(drax_timeout_set(f->drax, 1200), 0);
    assert_int_equal(listed(f), 0);
    keys_expect(f, KEYS);
    drax_options_timeout_set(f->options, 1200);
    const int error = listed(f); /* the time may end between two pages */
    assert_true(error == DRAX_ERR_TIMEOUT || error == DRAX_ERR_UNAVAILABLE);
}

static void a_lock_that_changes_hands_is_listed_once(void **state) {
    fixture_t *f = *state;
    char keys[16] = "";
    drax_options_page_set(f->options, page_take, keys); /* which locks do not use */
    assert_int_equal(drax_lock_list(f->drax, "", 0, "", 0, f->options, &f->result), 0);
    const drax_field_t *locks = drax_field_find(drax_result_map(f->result), "locks");
    assert_int_equal(drax_field_count(locks), 3);
    assert_int_equal(number_at(locks, 0, "token"), 4);
    assert_int_equal(number_at(locks, 1, "token"), 3);
    assert_int_equal(number_at(locks, 2, "token"), 1);
}

static void a_history_has_no_gap_and_ends_at_its_first_revision(void **state) {
    fixture_t *f = *state;
    assert_int_equal(drax_history(f->drax, DRAX_TEXT("k"), f->options, &f->result), 0);
    const drax_field_t *history = drax_result_map(f->result);
    const drax_field_t *events = drax_field_find(history, "events");
    assert_int_equal(drax_field_uint(drax_field_find(history, "first")), 15);
    assert_int_equal(drax_field_uint(drax_field_find(history, "next")), 45);
    assert_int_equal(drax_field_count(events), 2);
    assert_int_equal(number_at(events, 0, "index"), 15);
    assert_int_equal(number_at(events, 1, "index"), 35);
}

static void a_method_without_pages_ignores_the_option(void **state) {
    fixture_t *f = *state;
    assert_int_equal(drax_get(f->drax, DRAX_TEXT("k"), f->options, NULL), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_list_that_loses_its_view_starts_again),
        TEST(a_list_that_keeps_losing_its_view_ends),
        TEST(a_list_without_a_view_does_not_start_again),
        TEST(a_list_without_a_view_ends_where_the_rest_was_deleted),
        TEST(an_empty_page_with_more_is_an_error),
        TEST(an_error_closes_the_view),
        TEST(a_timeout_closes_the_view),
        TEST(an_interrupt_closes_the_view),
        TEST(a_cancellation_closes_the_view),
        TEST(a_callback_gets_all_pages_but_the_last),
        TEST(a_future_gives_each_page),
        TEST(a_poll_does_not_take_the_last_page_for_the_list),
        TEST(a_range_with_reverse_false_goes_forwards),
        TEST(a_history_that_does_not_advance_is_an_error),
        TEST(only_the_timeout_of_a_call_covers_all_pages),
        TEST(a_lock_that_changes_hands_is_listed_once),
        TEST(a_history_has_no_gap_and_ends_at_its_first_revision),
        TEST(a_method_without_pages_ignores_the_option),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
