/* test_host_callbacks.c: callbacks beside other threads, and callbacks that call the client. */
#include <poll.h>

#include "tests/embed/host_helper.h"

/* How long to wait for a fault to show. On a slow machine it may go unnoticed, but no test
 * fails. */
#define WINDOW_MS 300

typedef struct {
    drax_t *drax;
    drax_watch_t *watches[2];
    atomic_int begun, allowed, ended, error;
} scene_t;

static void *poll_until_ended(void *arg) {
    scene_t *self = arg;
    while (!self->ended)
        (void) drax_poll(self->drax, 50);
    return NULL;
}

static int put_submit(scene_t *self, drax_done_fn *done) {
    return drax_put_submit(self->drax, DRAX_TEXT("k"), DRAX_TEXT("v"), NULL, done, self);
}

static void done_slowly(void *arg, int error, const char *detail, const drax_result_t *result) {
    scene_t *self = arg;
    error_store(&self->error, error, detail, result);
    self->begun++;
    count_await(&self->allowed, 1);
    self->ended++;
}

static void a_running_callback_is_pending(void **state) {
    scene_t scene = {.drax = host_client(state)};
    assert_int_equal(put_submit(&scene, done_slowly), 0);
    pthread_t thread = host_thread(poll_until_ended, &scene);
    count_await(&scene.begun, 1);
    size_t pending = drax_pending(scene.drax);
    scene.allowed++;
    while (drax_pending(scene.drax) > 0)
        (void) drax_poll(scene.drax, DRAX_FOREVER);
    pthread_join(thread, NULL);
    drax_destroy(&scene.drax);
    assert_int_equal(pending, 1);
}

static void done_awaits_the_rest(void *arg, int error, const char *detail,
                                 const drax_result_t *result) {
    scene_t *self = arg;
    error_store(&self->error, error, detail, result);
    self->begun++;
    while (drax_pending(self->drax) > 0)
        (void) drax_poll(self->drax, DRAX_FOREVER);
    self->ended += self->begun == 3;
}

static void a_callback_waits_for_the_others(void **state) {
    scene_t scene = {.drax = host_client(state)};
    for (int i = 0; i < 3; i++)
        assert_int_equal(put_submit(&scene, done_awaits_the_rest), 0);
    value_put(scene.drax, "k", "behind them");
    assert_true(drax_poll(scene.drax, NODE_WAIT_MS) > 0);
    drax_destroy(&scene.drax);
    assert_int_equal(scene.ended, 3);
}

static void done_submits(void *arg, int error, const char *detail, const drax_result_t *result) {
    scene_t *self = arg;
    (void) error, (void) detail, (void) result;
    self->error = put_submit(self, done_submits);
}

static void nothing_is_submitted_during_destroy(void **state) {
    drax_t *drax = host_client(state);
    scene_t scene = {.drax = drax};
    assert_int_equal(put_submit(&scene, done_submits), 0);
    drax_destroy(&drax);
    assert_int_equal(scene.error, DRAX_ERR_CLOSED);
}

static void *fail_otherwise(void *drax) {
    (void) drax_lease_get(drax, 999999, NULL, NULL);
    return NULL;
}

static void a_detail_is_its_threads(void **state) {
    drax_t *drax = host_client(state);
    char before[256], after[256];
    assert_int_equal(drax_get(drax, DRAX_TEXT("missing"), NULL, NULL), DRAX_ERR_KEY_NOT_FOUND);
    drax_error_detail(drax, before, sizeof before);
    pthread_join(host_thread(fail_otherwise, drax), NULL);
    drax_error_detail(drax, after, sizeof after);
    drax_destroy(&drax);
    assert_string_equal(before, "there is no such key");
    assert_string_equal(after, before);
}

/* ---- watches ---- */

static void watch_begin(scene_t *self, size_t at, drax_event_fn *event) {
    assert_int_equal(drax_watch(self->drax, DRAX_TEXT("missing"), 0, &self->watches[at]), 0);
    assert_int_equal(drax_watch_event_set(self->watches[at], event, self), 0);
}

static void event_slowly(void *arg, drax_watch_t *watch, int error, const drax_event_t *event) {
    scene_t *self = arg;
    (void) watch, (void) error, (void) event;
    self->begun++;
    (void) poll(NULL, 0, WINDOW_MS);
    self->ended++;
}

static void close_waits_for_the_callback(void **state) {
    scene_t scene = {.drax = host_client(state)};
    watch_begin(&scene, 0, event_slowly);
    pthread_t thread = host_thread(poll_until_ended, &scene);
    count_await(&scene.begun, 1);
    drax_watch_close(&scene.watches[0]);
    int ended = scene.ended;
    pthread_join(thread, NULL);
    drax_destroy(&scene.drax);
    assert_int_equal(ended, 1);
}

static void event_closes_the_other(void *arg, drax_watch_t *watch, int error,
                                   const drax_event_t *event) {
    scene_t *self = arg;
    drax_watch_t *other = self->watches[watch == self->watches[0]];
    (void) error, (void) event;
    self->begun++;
    count_await(&self->begun, 2);
    drax_watch_close(&other);
    self->ended++;
}

static void callbacks_close_each_others_watches(void **state) {
    scene_t scene = {.drax = host_client(state)};
    watch_begin(&scene, 0, event_closes_the_other);
    watch_begin(&scene, 1, event_closes_the_other);
    pthread_t thread = host_thread(poll_until_ended, &scene);
    poll_until_ended(&scene);
    pthread_join(thread, NULL);
    drax_destroy(&scene.drax);
    assert_int_equal(scene.ended, 2);
}

/* ---- waiting costs nothing ---- */

static void an_idle_poll_sleeps(void **state) {
    drax_t *drax = host_client(state);
    unsigned rounds = 0;
    for (uint64_t until_ms = clock_ms() + WINDOW_MS; clock_ms() < until_ms; rounds++)
        assert_int_equal(drax_poll(drax, 100), 0);
    drax_destroy(&drax);
    assert_in_range(rounds, 0, 5);
}

static void *next_await(void *watch) {
    drax_event_t event;
    (void) drax_watch_next(watch, NODE_WAIT_MS, &event);
    return NULL;
}

static void the_descriptor_rests_while_a_thread_drives(void **state) {
    drax_t *drax = host_client(state);
    struct pollfd item = {.fd = drax_fd(drax), .events = POLLIN};
    drax_watch_t *watch;
    unsigned rounds = 0;
    assert_int_equal(drax_watch(drax, DRAX_TEXT("rest"), 0, &watch), 0);
    next_await(watch);
    pthread_t thread = host_thread(next_await, watch);
    /* Beyond the first of the client's timers. */
    for (uint64_t until_ms = clock_ms() + 1000 + WINDOW_MS; clock_ms() < until_ms; rounds++)
        if (poll(&item, 1, WINDOW_MS) > 0)
            assert_int_equal(drax_process(drax), 0);
    value_put(drax, "rest", "is over");
    pthread_join(thread, NULL);
    drax_destroy(&drax);
    assert_in_range(rounds, 0, 50);
}

/* ---- all at once ---- */

#define ROUNDS 10

static void done_calls(void *arg, int error, const char *detail, const drax_result_t *result) {
    scene_t *self = arg;
    (void) detail, (void) result;
    self->error |= error | drax_get(self->drax, DRAX_TEXT("k"), NULL, NULL);
    self->ended++;
}

static void event_calls(void *arg, drax_watch_t *watch, int error, const drax_event_t *event) {
    scene_t *self = arg;
    (void) watch, (void) event;
    self->error |= error | drax_ping(self->drax, NULL, NULL);
}

static void *everything_run(void *arg) {
    scene_t *self = arg;
    drax_lock_t *lock = host_lock(self->drax, "all", HOST_TTL_MS);
    for (int i = 0; i < ROUNDS; i++) {
        drax_watch_t *watch;
        self->error |= drax_watch(self->drax, DRAX_TEXT("k"), 0, &watch);
        self->error |= drax_watch_event_set(watch, event_calls, self);
        self->error |= put_submit(self, done_calls);
        self->error |= drax_lock_take(lock, DRAX_FOREVER);
        self->error |= ++self->begun != 1;
        self->error |= drax_ping(self->drax, NULL, NULL);
        self->begun--;
        self->error |= drax_lock_release(lock);
        self->error |= drax_process(self->drax) < 0;
        drax_watch_close(&watch);
    }
    drax_lock_destroy(&lock);
    return NULL;
}

static void sixteen_threads_and_the_clients_own(void **state) {
    scene_t scene = {.drax = host_client(state)};
    pthread_t threads[HOST_THREADS];
    assert_int_equal(drax_thread_start(scene.drax, DRAX_THREAD_CALLS_BACK), 0);
    for (size_t i = 0; i < HOST_THREADS; i++)
        threads[i] = host_thread(everything_run, &scene);
    for (size_t i = 0; i < HOST_THREADS; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(put_submit(&scene, done_calls), 0); /* nobody else is left to call back */
    count_await(&scene.ended, HOST_THREADS * ROUNDS + 1);
    drax_destroy(&scene.drax);
    assert_int_equal(scene.error, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_running_callback_is_pending),
        cmocka_unit_test(a_callback_waits_for_the_others),
        cmocka_unit_test(nothing_is_submitted_during_destroy),
        cmocka_unit_test(a_detail_is_its_threads),
        cmocka_unit_test(close_waits_for_the_callback),
        cmocka_unit_test(callbacks_close_each_others_watches),
        cmocka_unit_test(an_idle_poll_sleeps),
        cmocka_unit_test(the_descriptor_rests_while_a_thread_drives),
        cmocka_unit_test(sixteen_threads_and_the_clients_own),
    };
    return cmocka_run_group_tests(tests, host_setup, host_teardown);
}
