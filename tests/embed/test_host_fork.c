/* test_host_fork.c: a client that is made before fork() and used after it. */
#include <unistd.h>

#include "tests/embed/host_helper.h"

/* True in the child; the parent waits for its success. */
static bool in_child(void) {
    pid_t pid = fork();
    if (pid == 0)
        (void) alarm(NODE_WAIT_MS / 1000);
    else
        child_await(pid);
    return pid == 0;
}

static void workers_are_not_twins(void **state) {
    drax_t *drax = host_client(state);
    drax_lock_t *lock = host_lock(drax, "twins", HOST_TTL_MS);
    const char *const keys[] = {"twins/0", "twins/1"};
    for (int i = 0; i < 2; i++)
        if (in_child())
            _exit(drax_put(drax, DRAX_TEXT(keys[i]), DRAX_TEXT("x"), NULL, NULL) != 0 ||
                  drax_lock_take(lock, 0) != (i == 0 ? 0 : DRAX_ERR_CANNOT_LOCK));
    value_expect(drax, keys[0], "x");
    value_expect(drax, keys[1], "x");
    drax_destroy(&drax);
}

static void a_child_only_destroys(void **state) {
    drax_t *drax = host_client(state);
    atomic_int error = 1;
    value_put(drax, "k", "before");
    assert_int_equal(drax_put_submit(drax, DRAX_TEXT("j"), NULL, 0, NULL, error_store, &error), 0);
    if (in_child()) {
        drax_destroy(&drax);
        _exit(error != 1);
    }
    assert_int_equal(drax_poll(drax, NODE_WAIT_MS), 1);
    assert_int_equal(error, 0);
    drax_destroy(&drax);
}

static bool hears(drax_watch_t *watch, drax_event_type_t type) {
    drax_event_t event;
    return drax_watch_next(watch, NODE_WAIT_MS, &event) == 0 && event.type == type;
}

static void *put_await(void *watch) {
    return hears(watch, DRAX_EVENT_PUT) ? watch : NULL;
}

static bool child_works(drax_t *drax, drax_lock_t *lock, drax_watch_t *watch) {
    atomic_int error = -1;
    if (drax_lock_held(lock) || drax_lock_release(lock) != DRAX_ERR_LOCK_LOST ||
        drax_put_submit(drax, DRAX_TEXT("news"), NULL, 0, NULL, error_store, &error) != 0)
        return false;
    count_await(&error, 0); /* called back by a thread of its own */
    bool heard = hears(watch, DRAX_EVENT_PUT);
    drax_destroy(&drax);
    return heard;
}

static void while_sixteen_threads_wait(void **state) {
    drax_t *drax = host_client(state);
    drax_lock_t *lock = host_lock(drax, "parents", HOST_TTL_MS);
    drax_watch_t *watch;
    pthread_t threads[HOST_THREADS];
    assert_int_equal(drax_thread_start(drax, DRAX_THREAD_CALLS_BACK), 0);
    assert_int_equal(drax_lock_take(lock, 0), 0);
    for (size_t i = 0; i < HOST_THREADS; i++) {
        assert_int_equal(drax_watch(drax, DRAX_TEXT("news"), 0, &watch), 0);
        assert_true(hears(watch, DRAX_EVENT_SYNCED));
        threads[i] = host_thread(put_await, watch);
    }
    if (in_child())
        _exit(!child_works(drax, lock, watch));
    for (size_t i = 0; i < HOST_THREADS; i++) {
        void *heard;
        pthread_join(threads[i], &heard);
        assert_non_null(heard);
    }
    assert_int_equal(drax_lock_release(lock), 0);
    drax_destroy(&drax);
}

static void a_node_stays_the_parents(void **state) {
    drax_node_options_t *options = node_options(*state, "embedded", NULL, NULL);
    drax_node_t *node = node_up(*state, options);
    drax_t *store = node_store(node), *other;
    if (in_child()) {
        int error = drax_node_store(node, &other);
        drax_node_stop(&node);
        _exit(error != DRAX_ERR_CLOSED);
    }
    value_put(store, "k", "v");
    drax_destroy(&store);
    drax_node_stop(&node);
    drax_node_options_destroy(&options);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(workers_are_not_twins),
        cmocka_unit_test(a_child_only_destroys),
        cmocka_unit_test(while_sixteen_threads_wait),
        cmocka_unit_test_setup_teardown(a_node_stays_the_parents, node_folder_setup,
                                        node_folder_teardown),
    };
    return cmocka_run_group_tests(tests, host_setup, host_teardown);
}
