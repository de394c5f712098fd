/* test_host_calls.c: counters, views and the list of locks on a real node, and which thread drives
 * a call. */
#include <dirent.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tests/embed/host_helper.h"

static void test_counters(void **state) {
    drax_t *drax = host_client(state);
    drax_options_t *options = drax_options_new();
    drax_txn_t *txn = drax_txn_new();
    drax_result_t *result;
    int64_t sum;
    drax_options_ttl_set(options, HOST_TTL_MS);
    assert_int_equal(drax_add(drax, DRAX_TEXT("n"), INT64_MIN, options, &sum, &result), 0);
    assert_true(sum == INT64_MIN && drax_result_index(result) > 0);
    drax_result_destroy(&result);
    assert_int_equal(drax_add(drax, DRAX_TEXT("n"), -1, NULL, &sum, &result),
                     DRAX_ERR_INVALID_ARGUMENT);
    assert_true(sum == 0 && !result);
    drax_txn_add(txn, DRAX_THEN, DRAX_TEXT("n"), INT64_MAX, NULL);
    drax_txn_add(txn, DRAX_THEN, DRAX_TEXT("n"), 6, NULL);
    assert_int_equal(drax_txn_call(drax, txn, NULL, NULL), 0);
    value_expect(drax, "n", "5");
    assert_int_equal(drax_get(drax, DRAX_TEXT("n"), NULL, &result), 0);
    assert_true(drax_result_ttl_ms(result) > 0);
    drax_result_destroy(&result);
    drax_txn_destroy(&txn);
    drax_options_destroy(&options);
    drax_destroy(&drax);
}

static void test_later_pages_come_from_the_view(void **state) {
    static char large[1 << 20];
    drax_t *drax = host_client(state);
    drax_options_t *options = drax_options_new();
    drax_result_t *first, *second;
    assert_int_equal(drax_put(drax, DRAX_TEXT("d/a"), large, sizeof large, NULL, NULL), 0);
    value_put(drax, "d/b", "before");
    drax_options_view_set(options, 0);
    assert_int_equal(drax_list(drax, DRAX_TEXT("d"), options, &first), 0);
    assert_true(drax_result_more(first) && drax_result_view(first) != 0);
    value_put(drax, "d/b", "after!");
    drax_options_view_set(options, drax_result_view(first));
    assert_int_equal(drax_options_after_set(options, DRAX_TEXT("d/a")), 0);
    assert_int_equal(drax_list(drax, DRAX_TEXT("d"), options, &second), 0);
    assert_memory_equal(drax_result_pair_value(second, 0, NULL), "before", strlen("before"));
    assert_int_equal(drax_result_revision(second), drax_result_revision(first));
    assert_int_equal(drax_list(drax, DRAX_TEXT("d"), options, NULL), DRAX_ERR_COMPACTED);
    drax_result_destroy(&first);
    drax_result_destroy(&second);
    drax_options_destroy(&options);
    drax_destroy(&drax);
}

static void test_a_lock_names_its_process(void **state) {
    drax_t *drax = host_client(state);
    drax_lock_t *lock = host_lock(drax, "named", HOST_TTL_MS);
    drax_result_t *result;
    char host[256] = "";
    size_t size;
    assert_int_equal(gethostname(host, sizeof host - 1), 0);
    assert_int_equal(drax_lock_take(lock, 0), 0);
    assert_int_equal(drax_lock_list(drax, DRAX_TEXT("named"), DRAX_ONE_KEY, NULL, &result), 0);
    const drax_field_t *found = drax_field_at(drax_field_find(drax_result_map(result), "locks"), 0);
    const drax_field_t *holder = drax_field_find(found, "holder");
    assert_int_equal(drax_field_uint(drax_field_find(found, "token")), drax_lock_token(lock));
    assert_int_equal(drax_field_uint(drax_field_find(holder, "pid")), getpid());
    const void *name = drax_field_bytes(drax_field_find(holder, "host"), &size);
    assert_int_equal(size, strlen(host));
    assert_memory_equal(name, host, size);
    drax_result_destroy(&result);
    drax_destroy(&drax);
}

/* ---- who drives ---- */

static long newest_thread(void) {
    DIR *tasks = opendir("/proc/self/task");
    long newest = 0;
    if (!tasks)
        abort();
    for (const struct dirent *task; (task = readdir(tasks)) != NULL;) /* in the order of creation */
        newest = strtol(task->d_name, NULL, 10);
    (void) closedir(tasks);
    return newest;
}

static long sleeps_of(long thread) {
    static const char name[] = "voluntary_ctxt_switches:";
    char path[64], line[128];
    long sleeps = -1;
    snprintf(path, sizeof path, "/proc/self/task/%ld/status", thread);
    FILE *status = fopen(path, "r");
    if (!status)
        abort();
    while (fgets(line, sizeof line, status))
        if (strncmp(line, name, strlen(name)) == 0)
            sleeps = strtol(line + strlen(name), NULL, 10);
    (void) fclose(status);
    assert_true(sleeps >= 0);
    return sleeps;
}

static void test_a_waiting_caller_does_not_wake_the_library_thread(void **state) {
    const long calls = 200;
    const drax_item_t none = {.kind = DRAX_FIELD_MAP}, params = {.kind = DRAX_FIELD_ARRAY};
    drax_t *drax = host_client(state);
    assert_int_equal(drax_ping(drax, NULL, NULL), 0);
    assert_int_equal(drax_thread_start(drax, DRAX_THREAD_DRIVES), 0);
    const long thread = newest_thread(), before = sleeps_of(thread);
    for (long i = 0; i < calls; i += 2) {
        drax_future_t *future;
        drax_item_t result;
        assert_int_equal(drax_ping(drax, NULL, NULL), 0);
        assert_int_equal(drax_future_call(drax, "ping", DRAX_READ, &params, &none, NODE_WAIT_MS,
                                          &future, &result, 1),
                         0);
        drax_future_destroy(&future);
    }
    assert_in_range(sleeps_of(thread) - before, 0, calls / 4);

    /* A callback that nobody collects does not make it spin. */
    atomic_int error = 1;
    struct timespec began, ended;
    assert_true(drax_fd(drax) >= 0);
    assert_int_equal(drax_put_submit(drax, "k", 1, "v", 1, NULL, error_store, &error), 0);
    assert_int_equal(clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &began), 0);
    (void) usleep(500 * 1000);
    assert_int_equal(clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &ended), 0);
    const long used_ms =
        (ended.tv_sec - began.tv_sec) * 1000 + (ended.tv_nsec - began.tv_nsec) / 1000000;
    assert_in_range(used_ms, 0, 100);
    assert_int_equal(error, 1);
    drax_destroy(&drax);
}

static void test_an_interrupt_reaches_a_loop_although_another_thread_drives(void **state) {
    drax_t *drax = host_client(state);
    struct pollfd news = {.fd = drax_fd(drax), .events = POLLIN};
    assert_int_equal(drax_process(drax), 0);
    assert_int_equal(drax_thread_start(drax, DRAX_THREAD_DRIVES), 0);
    drax_interrupt(drax);
    (void) usleep(200 * 1000); /* so that the thread comes first */
    assert_int_equal(poll(&news, 1, NODE_WAIT_MS), 1);
    assert_int_equal(drax_process(drax), 0);
    drax_destroy(&drax);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_counters),
        cmocka_unit_test(test_later_pages_come_from_the_view),
        cmocka_unit_test(test_a_lock_names_its_process),
        cmocka_unit_test(test_a_waiting_caller_does_not_wake_the_library_thread),
        cmocka_unit_test(test_an_interrupt_reaches_a_loop_although_another_thread_drives),
    };
    return cmocka_run_group_tests(tests, host_setup, host_teardown);
}
