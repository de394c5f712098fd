/* test_node_direct.c: gets that an embedded node answers on the caller's thread. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

#define KEYS "abcd"
#define KEY_COUNT 4U
#define READERS 3U

static uint64_t metric(drax_node_t *node, const char *series) {
    char *text, line[128];
    snprintf(line, sizeof line, "\n%s ", series);
    assert_int_equal(drax_node_metrics(node, &text), 0);
    const char *found = strstr(text, line);
    uint64_t value = found ? strtoull(found + strlen(line), NULL, 10) : 0;
    free(text);
    return value;
}

static uint64_t direct_gets(drax_node_t *node) {
    return metric(node, "drax_direct_gets_total");
}

/* Reads the key until a get is direct, and returns the number of gets. */
static uint64_t direct_wait(drax_t *store, const char *key) {
    const uint64_t until_ms = clock_ms() + NODE_WAIT_MS;
    uint64_t gets = 1;
    for (; drax_get_try(store, key, strlen(key), NULL, NULL) != 0; gets++) {
        assert_int_equal(drax_get(store, key, strlen(key), NULL, NULL), 0);
        assert_true(clock_ms() < until_ms);
    }
    return gets;
}

static void the_metrics_count_them(void **state) {
    node_single_t *f = *state;
    value_put(f->store, "k", "v");
    uint64_t gets = direct_wait(f->store, "k");
    assert_true(direct_gets(f->node) > 0);
    assert_int_equal(metric(f->node, "drax_requests_total{method=\"get\",code=\"OK\"}"), gets);
    assert_int_equal(metric(f->node, "drax_request_duration_seconds_count{method=\"get\"}"), gets);
}

static void exists_is_direct_too(void **state) {
    node_single_t *f = *state;
    const uint64_t until_ms = clock_ms() + NODE_WAIT_MS;
    drax_result_t *result;
    uint64_t calls = 0;
    while (direct_gets(f->node) == 0) {
        assert_int_equal(drax_exists(f->store, "absent", 6, NULL, &result), 0);
        assert_false(drax_result_exists(result));
        drax_result_destroy(&result);
        assert_true(clock_ms() < until_ms);
        calls++;
    }
    assert_int_equal(metric(f->node, "drax_requests_total{method=\"exists\",code=\"OK\"}"), calls);
}

static void an_interrupt_and_a_stop_end_them(void **state) {
    node_single_t *f = *state;
    value_put(f->store, "k", "v");
    (void) direct_wait(f->store, "k");
    drax_interrupt(f->store);
    assert_int_equal(drax_get(f->store, "k", 1, NULL, NULL), DRAX_ERR_INTERRUPTED);
    drax_resume(f->store);
    drax_node_stop(&f->node);
    assert_int_equal(drax_get(f->store, "k", 1, NULL, NULL), DRAX_ERR_UNAVAILABLE);
}

static void call_count(void *count, int error, const char *detail, const drax_result_t *result) {
    (void) error;
    (void) detail;
    (void) result;
    ++*(unsigned *) count;
}

static void they_drive_the_client_but_call_nothing_back(void **state) {
    node_single_t *f = *state;
    const uint64_t until_ms = clock_ms() + NODE_WAIT_MS;
    static unsigned callbacks; /* after a failure, the teardown still calls back */
    f->other = node_store(f->node);
    value_put(f->store, "k", "v");
    assert_int_equal(drax_put_submit(f->store, "new", 3, "v", 1, NULL, call_count, &callbacks), 0);
    while (drax_get(f->other, "new", 3, NULL, NULL) != 0) {
        (void) direct_wait(f->other, "k");
        (void) drax_get_try(f->store, "k", 1, NULL, NULL);
        assert_true(clock_ms() < until_ms);
    }
    (void) direct_wait(f->store, "k");
    assert_int_equal(callbacks, 0);
    assert_int_equal(drax_poll(f->store, NODE_WAIT_MS), 1);
}

/* ---- readers beside a writer ---- */

static _Atomic uint64_t acknowledged[KEY_COUNT], wrong_values;
static atomic_bool stopping;

/* No value goes back, and a linearizable get misses no acknowledged write. */
static void *reader_run(void *store) {
    drax_options_t *stale = drax_options_new();
    drax_options_stale_set(stale, true);
    uint64_t seen[KEY_COUNT] = {0};
    for (unsigned i = 0;; i++) {
        const unsigned key = i % KEY_COUNT;
        const bool linearizable = i % 3;
        uint64_t least = linearizable ? acknowledged[key] : 0, value;
        drax_result_t *result;
        if (drax_get(store, &KEYS[key], 1, linearizable ? NULL : stale, &result) != 0)
            break;
        memcpy(&value, drax_result_value(result, NULL), sizeof value);
        drax_result_destroy(&result);
        wrong_values += value < least || value < seen[key];
        seen[key] = value;
    }
    wrong_values += !stopping;
    drax_options_destroy(&stale);
    return NULL;
}

/* Some values go to the value log. Each snapshot forces a flush. */
static void writes_make(node_folder_t *folder, drax_t *store, unsigned count) {
    char file[128];
    snprintf(file, sizeof file, "%s/snapshot", folder->top);
    for (unsigned i = 0; i < count; i++) {
        const unsigned key = i % KEY_COUNT;
        const uint64_t value[400] = {acknowledged[key] + 1};
        size_t size = i % 3 ? sizeof *value : sizeof value;
        assert_int_equal(drax_put(store, &KEYS[key], 1, value, size, NULL, NULL), 0);
        acknowledged[key] = *value;
        if (i % 50 != 25)
            continue;
        (void) unlink(file);
        assert_int_equal(
            drax_node_snapshot_save(store, file, NULL, folder->detail, sizeof folder->detail), 0);
    }
}

/* Waits until a reader has made another direct get. */
static void direct_get_wait(drax_node_t *node) {
    const uint64_t before = direct_gets(node), until_ms = clock_ms() + NODE_WAIT_MS;
    while (direct_gets(node) == before)
        assert_true(clock_ms() < until_ms);
}

static void readers_beside_writes_a_join_and_a_stop(void **state) {
    node_folder_t *folder = *state;
    char addr[32];
    drax_node_options_t *options[2] = {node_options(folder, "a", NULL, addr)};
    drax_node_t *nodes[2] = {node_up(folder, options[0])};
    drax_t *stores[3] = {node_store(nodes[0]), node_store(nodes[0])};
    pthread_t readers[READERS];
    writes_make(folder, stores[0], KEY_COUNT);
    for (size_t i = 0; i < READERS; i++) /* one shares the writer's client */
        assert_int_equal(pthread_create(&readers[i], NULL, reader_run, stores[i > 0]), 0);
    writes_make(folder, stores[0], 200);
    direct_get_wait(nodes[0]);

    options[1] = node_options(folder, "b", addr, NULL);
    nodes[1] = node_up(folder, options[1]);
    stores[2] = node_store(nodes[1]);
    writes_make(folder, stores[2], 100);
    direct_get_wait(nodes[0]); /* a stale one */

    stopping = true;
    for (size_t i = 0; i < 2; i++) {
        drax_node_stop(&nodes[i]);
        drax_node_options_destroy(&options[i]);
    }
    for (size_t i = 0; i < READERS; i++)
        assert_int_equal(pthread_join(readers[i], NULL), 0);
    for (size_t i = 0; i < 3; i++)
        drax_destroy(&stores[i]);
    assert_int_equal(wrong_values, 0);
}

#define SINGLE(name) cmocka_unit_test_setup_teardown(name, node_single_setup, node_single_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        SINGLE(the_metrics_count_them),
        SINGLE(exists_is_direct_too),
        SINGLE(an_interrupt_and_a_stop_end_them),
        SINGLE(they_drive_the_client_but_call_nothing_back),
        cmocka_unit_test_setup_teardown(readers_beside_writes_a_join_and_a_stop, node_folder_setup,
                                        node_folder_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
