/* test_node_ranges.c: the functions of libdrax that need cluster version 2, on an embedded node. */
#include <stdlib.h>
#include <string.h>

#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

typedef struct {
    node_folder_t *folder;
    drax_node_options_t *settings;
    drax_node_t *node;
    drax_t *store;
    drax_options_t *options;
    drax_result_t *result;
} fixture_t;

/* The keys a, b and c have the value "old", and the indexes 1, 2 and 3. */
static int setup(void **state) {
    fixture_t *f = calloc(1, sizeof *f);
    assert_non_null(f);
    node_folder_setup((void **) &f->folder);
    f->settings = node_options(f->folder, "a", NULL, NULL);
    assert_int_equal(drax_node_options_set(f->settings, "history-previous", "on"), 0);
    f->node = node_up(f->folder, f->settings);
    f->store = node_store(f->node);
    assert_int_equal(drax_timeout_set(f->store, NODE_WAIT_MS), 0);
    f->options = drax_options_new();
    value_put(f->store, "a", "old");
    value_put(f->store, "b", "old");
    value_put(f->store, "c", "old");
    *state = f;
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    drax_result_destroy(&f->result);
    drax_options_destroy(&f->options);
    drax_destroy(&f->store);
    drax_node_stop(&f->node);
    drax_node_options_destroy(&f->settings);
    node_folder_teardown((void **) &f->folder);
    free(f);
    return 0;
}

static uint64_t number_of(const drax_field_t *map, const char *name) {
    return drax_field_uint(drax_field_find(map, name));
}

static void one_key_is_not_an_open_range(void **state) {
    fixture_t *f = *state;
    assert_int_equal(drax_delete_range(f->store, DRAX_TEXT("a"), DRAX_ONE_KEY, NULL, NULL), 0);
    assert_int_equal(drax_range(f->store, DRAX_TEXT("b"), DRAX_ONE_KEY, NULL, &f->result), 0);
    assert_int_equal(drax_result_count(f->result), 1);
    drax_result_destroy(&f->result);
    assert_int_equal(drax_delete_range(f->store, DRAX_TEXT("a"), NULL, 0, NULL, &f->result), 0);
    assert_int_equal(drax_result_deleted(f->result), 2);
    assert_int_equal(drax_delete_range(f->store, DRAX_ONE_KEY, NULL, 0, NULL, NULL),
                     DRAX_ERR_USAGE);
}

static void a_transaction_compares_and_deletes_ranges(void **state) {
    fixture_t *f = *state;
    drax_txn_t *txn = drax_txn_new();
    value_put(f->store, "b", "new");
    drax_txn_compare_created(txn, DRAX_TEXT("b"), DRAX_EQUAL, 2);
    drax_txn_compare_lease(txn, DRAX_TEXT("b"), DRAX_LESS, 1);
    drax_txn_delete_range(txn, DRAX_THEN, DRAX_TEXT("missing"), DRAX_ONE_KEY, NULL);
    drax_txn_delete_range(txn, DRAX_THEN, DRAX_TEXT("a"), DRAX_TEXT("c"), NULL);
    drax_options_whole_set(f->options, true);
    drax_txn_range(txn, DRAX_THEN, NULL, 0, NULL, 0, f->options);
    assert_int_equal(drax_txn_call(f->store, txn, NULL, &f->result), 0);
    assert_true(drax_result_succeeded(f->result));
    const drax_field_t *results = drax_field_find(drax_result_map(f->result), "results");
    assert_int_equal(number_of(drax_field_at(results, 1), "deleted"), 2);
    assert_int_equal(number_of(drax_field_at(results, 2), "count"), 1);
    drax_txn_destroy(&txn);
}

static void transactions_nest_and_compare_ranges(void **state) {
    fixture_t *f = *state;
    drax_txn_t *txn = drax_txn_new();
    drax_txn_compare_until(txn, DRAX_TEXT("b"));
    assert_int_equal(drax_txn_call(f->store, txn, NULL, NULL), DRAX_ERR_USAGE);
    drax_txn_compare_exists(txn, NULL, 0, true);
    drax_txn_compare_index(txn, DRAX_TEXT("b"), DRAX_EQUAL, 2); /* one key again */
    drax_txn_range(txn, DRAX_THEN, NULL, 0, NULL, 0, NULL);     /* the deepest result */
    for (int level = 1; level < 14; level++) {
        drax_txn_t *outer = drax_txn_new();
        drax_txn_nest(outer, DRAX_THEN, txn);
        drax_txn_destroy(&txn);
        txn = outer;
    }
    assert_int_equal(drax_txn_call(f->store, txn, NULL, &f->result), 0);
    const drax_field_t *result = drax_result_map(f->result);
    for (int level = 0; level < 14; level++)
        result = drax_field_at(drax_field_find(result, "results"), 0);
    assert_int_equal(number_of(result, "count"), 3);
    drax_txn_nest(txn, DRAX_ELSE, txn);
    assert_int_equal(drax_txn_call(f->store, txn, NULL, NULL), DRAX_ERR_INVALID_ARGUMENT);
    drax_txn_destroy(&txn);
}

static void event_expect(drax_watch_t *watch, uint64_t wait_ms, drax_event_type_t type) {
    drax_event_t event;
    assert_int_equal(drax_watch_next(watch, wait_ms, &event), 0);
    assert_int_equal(event.type, type);
}

static void progress_await(drax_watch_t *watch, uint64_t revision) {
    uint64_t deadline_ms = clock_ms() + NODE_WAIT_MS;
    for (uint64_t progress = 0; progress < revision;) {
        drax_result_t *result;
        assert_true(clock_ms() < deadline_ms);
        assert_int_equal(drax_watch_progress(watch, NULL, &result), 0);
        progress = number_of(drax_result_map(result), "progress");
        drax_result_destroy(&result);
    }
}

static void events_up_to_the_progress_have_arrived(void **state) {
    fixture_t *f = *state;
    drax_watch_t *watch;
    drax_options_pairs_set(f->options, false);
    drax_options_previous_set(f->options, true);
    assert_int_equal(drax_watch_range(f->store, DRAX_TEXT("a"), DRAX_TEXT("c"), f->options, &watch),
                     0);
    progress_await(watch, 3);
    value_put(f->store, "b", "new");
    value_put(f->store, "c", "beside");
    progress_await(watch, 5);
    event_expect(watch, 0, DRAX_EVENT_SYNCED);
    assert_null(drax_watch_fields(watch));
    event_expect(watch, 0, DRAX_EVENT_PUT);
    assert_int_equal(number_of(drax_watch_fields(watch), "version"), 2);
    assert_int_equal(number_of(drax_field_find(drax_watch_fields(watch), "previous"), "index"), 2);
    drax_watch_cancel(watch);
    assert_int_equal(drax_watch_progress(watch, NULL, &f->result), DRAX_ERR_INTERRUPTED);
    assert_null(f->result);
    drax_watch_close(&watch);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(one_key_is_not_an_open_range),
        TEST(a_transaction_compares_and_deletes_ranges),
        TEST(transactions_nest_and_compare_ranges),
        TEST(events_up_to_the_progress_have_arrived),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
