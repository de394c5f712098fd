/* test_host_waits.c: waits that another thread cancels, and locks that need no waiting thread. */
#include <poll.h>
#include <signal.h>

#include "tests/embed/host_helper.h"

static void callbacks_await(drax_t *drax) {
    while (drax_pending(drax) > 0)
        assert_true(drax_poll(drax, NODE_WAIT_MS) >= 0);
}

static void a_lost_lock_fences_everything_out(void **state) {
    drax_t *drax = host_client(state);
    drax_lock_t *lock = host_lock(drax, "fence", HOST_TTL_MS);
    drax_options_t *options = drax_options_new();
    assert_int_equal(drax_lock_take(lock, 0), 0);
    assert_int_equal(drax_lock_fence(lock, options), 0);
    drax_options_lease_set(options, drax_lock_token(lock));
    assert_int_equal(drax_put(drax, DRAX_TEXT("mine"), NULL, 0, options, NULL), 0);
    assert_int_equal(drax_lock_release(lock), 0);
    assert_int_equal(drax_get(drax, DRAX_TEXT("mine"), NULL, NULL), DRAX_ERR_KEY_NOT_FOUND);
    drax_options_destroy(&options);
    options = drax_options_new();
    assert_int_equal(drax_lock_fence(lock, options), DRAX_ERR_LOCK_LOST);
    assert_int_equal(drax_put(drax, DRAX_TEXT("mine"), NULL, 0, options, NULL), DRAX_ERR_LOCK_LOST);
    drax_options_destroy(&options);
    drax_destroy(&drax);
}

/* Cancels a lock request before it is sent, while it is queued, and while its grant is in
 * flight. */
static void a_cancelled_lock_is_nobodys(void **state) {
    drax_t *drax = host_client(state), *other = host_client(state);
    drax_lock_t *held = host_lock(other, "cancel", HOST_TTL_MS);
    drax_lock_t *wanted = host_lock(drax, "cancel", HOST_TTL_MS);
    atomic_int error = 1;
    assert_int_equal(drax_lock_take(held, 0), 0);
    for (int stage = 0; stage < 3; stage++) {
        assert_int_equal(drax_lock_submit(wanted, DRAX_FOREVER, error_store, &error), 0);
        if (stage > 0)
            value_put(drax, "k", "behind it");
        if (stage == 2)
            assert_int_equal(drax_lock_release(held), 0);
        assert_true(drax_lock_cancel(wanted));
        callbacks_await(drax);
        assert_int_equal(error, DRAX_ERR_INTERRUPTED);
    }
    assert_int_equal(drax_lock_submit(wanted, NODE_WAIT_MS, error_store, &error), 0);
    callbacks_await(drax);
    assert_int_equal(error, 0);
    assert_false(drax_lock_cancel(wanted));
    assert_int_equal(drax_lock_release_submit(wanted, error_store, &error), 0);
    drax_destroy(&drax);
    assert_int_equal(drax_lock_take(held, NODE_WAIT_MS), 0);
    drax_destroy(&other);
}

static void waiting_locks_leave_room_for_the_holder(void **state) {
    drax_t *drax = host_client(state);
    drax_lock_t *held = host_lock(drax, "crowd", HOST_TTL_MS);
    atomic_int error = 0;
    int count = 0;
    assert_int_equal(drax_lock_take(held, 0), 0);
    while (drax_lock_submit(host_lock(drax, "crowd", HOST_TTL_MS), DRAX_FOREVER, error_store,
                            &error) == 0)
        count++;
    assert_int_equal(count, 2048);
    value_put(drax, "k", "v");
    assert_int_equal(drax_lock_release(held), 0);
    drax_destroy(&drax);
    assert_int_equal(error, DRAX_ERR_CLOSED);
}

static void a_lock_lives_while_the_program_computes(void **state) {
    const int ttl_ms = 6000;
    drax_t *drax = host_client(state);
    drax_lock_t *lock = host_lock(drax, "compute", ttl_ms);
    assert_int_equal(drax_thread_start(drax, DRAX_THREAD_DRIVES), 0);
    assert_int_equal(drax_lock_take(lock, 0), 0);
    (void) poll(NULL, 0, ttl_ms + 1000);
    assert_true(drax_lock_held(lock));
    assert_int_equal(drax_lock_release(lock), 0);
    drax_destroy(&drax);
}

/* ---- from other threads, and signal handlers ---- */

static drax_t *signalled;
static atomic_int begun, interrupted;

static void on_signal(int number) {
    (void) number;
    drax_interrupt(signalled);
}

static void *watch_read(void *watch) {
    drax_event_t event;
    int error = 0;
    while (error == 0)
        error = drax_watch_next(watch, DRAX_FOREVER, &event);
    interrupted += error == DRAX_ERR_INTERRUPTED;
    return NULL;
}

static void *wait_somehow(void *drax) {
    int kind = begun++ % 4, error = 0;
    drax_watch_t *watch;
    if (kind == 0 && drax_watch(drax, DRAX_TEXT("quiet"), 0, &watch) == 0)
        return watch_read(watch);
    while (error == 0)
        error = kind == 1   ? drax_lock_take(host_lock(drax, "signal", HOST_TTL_MS), DRAX_FOREVER)
                : kind == 2 ? drax_poll(drax, DRAX_FOREVER)
                            : drax_ping(drax, NULL, NULL);
    interrupted += error == DRAX_ERR_INTERRUPTED;
    return NULL;
}

static void a_signal_ends_every_wait(void **state) {
    const struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    pthread_t threads[HOST_THREADS];
    signalled = host_client(state);
    drax_lock_t *held = host_lock(signalled, "signal", HOST_TTL_MS);
    assert_int_equal(sigaction(SIGUSR1, &action, NULL), 0);
    assert_int_equal(drax_lock_take(held, 0), 0);
    for (size_t i = 0; i < HOST_THREADS; i++)
        threads[i] = host_thread(wait_somehow, signalled);
    count_await(&begun, HOST_THREADS);
    value_put(signalled, "k", "behind them");
    assert_int_equal(raise(SIGUSR1), 0);
    for (size_t i = 0; i < HOST_THREADS; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(interrupted, HOST_THREADS);
    assert_int_equal(drax_ping(signalled, NULL, NULL), DRAX_ERR_INTERRUPTED);
    drax_resume(signalled);
    assert_int_equal(drax_lock_release(held), 0);
    assert_int_equal(drax_lock_take(held, NODE_WAIT_MS), 0); /* nobody is left in the queue */
    drax_destroy(&signalled);
}

static void one_watch_is_cancelled(void **state) {
    drax_t *drax = host_client(state);
    drax_watch_t *watch;
    interrupted = 0;
    assert_int_equal(drax_watch(drax, DRAX_TEXT("quiet"), 0, &watch), 0);
    pthread_t thread = host_thread(watch_read, watch);
    value_put(drax, "k", "v");
    drax_watch_cancel(watch);
    pthread_join(thread, NULL);
    assert_int_equal(interrupted, 1);
    value_expect(drax, "k", "v");
    drax_destroy(&drax);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lost_lock_fences_everything_out),
        cmocka_unit_test(a_cancelled_lock_is_nobodys),
        cmocka_unit_test(a_lock_lives_while_the_program_computes),
        cmocka_unit_test(a_signal_ends_every_wait),
        cmocka_unit_test(one_watch_is_cancelled),
        cmocka_unit_test(waiting_locks_leave_room_for_the_holder),
    };
    return cmocka_run_group_tests(tests, host_setup, host_teardown);
}
