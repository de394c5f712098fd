/* test_node_pages.c: one call reads all pages from a real node, over TCP. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/limits.h"
#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

#define VALUE_BYTES 500000

typedef struct {
    node_folder_t *folder;
    drax_node_options_t *settings;
    drax_node_t *node;
    drax_t *store, *client;
    drax_options_t *options;
    drax_result_t *result;
    atomic_bool stop;
} fixture_t;

static int setup(void **state) {
    char addr[32];
    fixture_t *f = calloc(1, sizeof *f);
    assert_non_null(f);
    node_folder_setup((void **) &f->folder);
    f->settings = node_options(f->folder, "a", NULL, addr);
    f->node = node_up(f->folder, f->settings);
    f->store = node_store(f->node);
    assert_int_equal(drax_new(&f->client, addr), 0);
    assert_int_equal(drax_timeout_set(f->store, NODE_WAIT_MS), 0);
    assert_int_equal(drax_timeout_set(f->client, NODE_WAIT_MS), 0);
    f->options = drax_options_new();
    drax_options_all_pages_set(f->options, true);
    *state = f;
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    drax_result_destroy(&f->result);
    drax_options_destroy(&f->options);
    drax_destroy(&f->client);
    drax_destroy(&f->store);
    drax_node_stop(&f->node);
    drax_node_options_destroy(&f->settings);
    node_folder_teardown((void **) &f->folder);
    free(f);
    return 0;
}

static drax_result_t **result_of(fixture_t *f) {
    drax_result_destroy(&f->result);
    return &f->result;
}

static const drax_field_t *field_of(const fixture_t *f, const char *name) {
    return drax_field_find(drax_result_map(f->result), name);
}

/* Each byte of the value is `mark`. */
static void large_put(const fixture_t *f, const void *key, size_t size, size_t mark) {
    static uint8_t value[VALUE_BYTES];
    memset(value, (int) mark, sizeof value);
    assert_int_equal(drax_put(f->store, key, size, value, sizeof value, NULL, NULL), 0);
}

/* Writes d/000, d/001 and so on. */
static void directory_fill(const fixture_t *f, size_t count) {
    for (size_t i = 0; i < count; i++) {
        char key[32];
        snprintf(key, sizeof key, "d/%03zu", i);
        large_put(f, DRAX_TEXT(key), i);
    }
}

static void mark_expect(const fixture_t *f, size_t at, size_t mark) {
    size_t size;
    const uint8_t *value = drax_result_pair_value(f->result, at, &size);
    assert_int_equal(size, VALUE_BYTES);
    assert_true(value[0] == mark && memcmp(value, value + 1, size - 1) == 0);
}

/* Writes the first and the last key of the directory in one revision. */
static int ends_write(drax_t *store) {
    drax_txn_t *txn = drax_txn_new();
    drax_txn_put(txn, DRAX_THEN, DRAX_TEXT("d/!"), DRAX_TEXT(""), NULL);
    drax_txn_put(txn, DRAX_THEN, DRAX_TEXT("d/~"), DRAX_TEXT(""), NULL);
    int error = drax_txn_call(store, txn, NULL, NULL);
    drax_txn_destroy(&txn);
    return error;
}

static void *writer_run(void *fixture) {
    fixture_t *f = fixture;
    while (!f->stop)
        if (ends_write(f->store) != 0)
            return f;
    return NULL;
}

static void one_call_reads_100_mb_from_one_revision(void **state) {
    fixture_t *f = *state;
    const size_t count = 100000000 / VALUE_BYTES;
    directory_fill(f, count);
    assert_int_equal(ends_write(f->store), 0);
    pthread_t writer;
    void *failed;
    drax_result_t *newest = NULL;
    assert_int_equal(pthread_create(&writer, NULL, writer_run, f), 0);
    int error;
    do { /* until the writer has certainly run between the first page and the last */
        drax_result_destroy(&newest);
        error = drax_list(f->client, DRAX_TEXT("d"), f->options, result_of(f));
        if (error == 0)
            error = drax_get(f->client, DRAX_TEXT("d/~"), NULL, &newest);
    } while (error == 0 && drax_result_index(newest) < drax_result_revision(f->result) + 5);
    drax_result_destroy(&newest);
    f->stop = true;
    assert_int_equal(pthread_join(writer, &failed), 0);
    assert_null(failed);
    assert_int_equal(error, 0);
    assert_int_equal(drax_result_pair_count(f->result), count + 2);
    assert_false(drax_result_more(f->result));
    assert_int_equal(drax_result_pair_index(f->result, 0), drax_result_revision(f->result));
    assert_int_equal(drax_result_pair_index(f->result, count + 1), drax_result_revision(f->result));
    for (size_t i = 0; i < count; i++)
        mark_expect(f, i + 1, i);
}

static void a_call_without_the_option_reads_one_page(void **state) {
    fixture_t *f = *state;
    directory_fill(f, 8);
    assert_int_equal(drax_list(f->client, DRAX_TEXT("d"), NULL, result_of(f)), 0);
    assert_in_range(drax_result_pair_count(f->result), 1, 3);
    assert_true(drax_result_more(f->result));
}

static void the_other_options_apply_to_all_pages_together(void **state) {
    fixture_t *f = *state;
    directory_fill(f, 10);
    drax_options_limit_set(f->options, 7);
    assert_int_equal(drax_options_after_set(f->options, DRAX_TEXT("d/000")), 0);
    assert_int_equal(drax_list(f->client, DRAX_TEXT("d"), f->options, result_of(f)), 0);
    assert_int_equal(drax_result_pair_count(f->result), 7);
    assert_true(drax_result_more(f->result));
    for (size_t i = 0; i < 7; i++)
        mark_expect(f, i, i + 1);
    assert_int_equal(drax_options_after_set(f->options, NULL, 0), 0);
    drax_options_reverse_set(f->options, true);
    assert_int_equal(drax_range(f->client, "d/", 2, "d0", 2, f->options, result_of(f)), 0);
    assert_int_equal(drax_result_pair_count(f->result), 7);
    assert_int_equal(drax_result_count(f->result), 10);
    for (size_t i = 0; i < 7; i++)
        mark_expect(f, i, 9 - i);
}

static void a_range_continues_after_the_longest_keys(void **state) {
    fixture_t *f = *state;
    uint8_t key[LIMIT_KEY_BYTES];
    memset(key, 0xff, sizeof key);
    for (size_t i = 0; i < 8; i++) { /* each short key is the successor of a long one */
        key[0] = (uint8_t) ('a' + i);
        large_put(f, key, sizeof key, i);
        key[0]++;
        assert_int_equal(drax_put(f->store, key, 1, "", 0, NULL, NULL), 0);
    }
    assert_int_equal(drax_range(f->client, "", 0, "", 0, f->options, result_of(f)), 0);
    assert_int_equal(drax_result_pair_count(f->result), 16);
    for (size_t i = 0; i < 8; i++)
        mark_expect(f, 2 * i, i);
}

static void a_history_has_all_changes(void **state) {
    fixture_t *f = *state;
    directory_fill(f, 8);
    assert_int_equal(drax_history_tree(f->client, DRAX_TEXT("d"), NULL, result_of(f)), 0);
    assert_true(drax_field_count(field_of(f, "events")) < 8);
    assert_int_equal(drax_history_tree(f->client, DRAX_TEXT("d"), f->options, result_of(f)), 0);
    assert_int_equal(drax_field_count(field_of(f, "events")), 8);
}

static void a_lease_has_all_its_keys(void **state) {
    fixture_t *f = *state;
    const size_t count = 300;
    char key[LIMIT_KEY_BYTES] = {};
    assert_int_equal(drax_lease_grant(f->store, 600000, NULL, result_of(f)), 0);
    const uint64_t lease = drax_result_lease(f->result);
    drax_options_lease_set(f->options, lease);
    for (size_t i = 0; i < count; i++) {
        snprintf(key, sizeof key, "%03zu", i);
        assert_int_equal(drax_put(f->store, key, sizeof key, "", 0, f->options, NULL), 0);
    }
    drax_options_lease_set(f->options, 0);
    drax_options_with_keys_set(f->options, true);
    assert_int_equal(drax_lease_get(f->client, lease, f->options, result_of(f)), 0);
    assert_int_equal(drax_field_count(field_of(f, "attached")), count);
    drax_options_all_pages_set(f->options, false);
    assert_int_equal(drax_lease_get(f->client, lease, f->options, result_of(f)), 0);
    assert_true(drax_result_more(f->result));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(one_call_reads_100_mb_from_one_revision),
        TEST(a_call_without_the_option_reads_one_page),
        TEST(the_other_options_apply_to_all_pages_together),
        TEST(a_range_continues_after_the_longest_keys),
        TEST(a_history_has_all_changes),
        TEST(a_lease_has_all_its_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
