/* test_client_future.c: futures and notifiers, on a client whose endpoint does not answer. The
 * tests of the Python binding use them with real nodes. */
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "cli/libdrax/limits.h"
#include "drax.h"
#include "tests/support/test.h"

#define LONG_MS 3600000u
#define PATIENCE_MS 60000

typedef struct fixture {
    drax_t *drax;
    int fd;
    drax_notifier_t *notifier;
} fixture_t;

static int setup(void **state) {
    static fixture_t self;
    assert_int_equal(drax_new(&self.drax, "127.0.0.1:1"), 0);
    self.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    assert_int_equal(drax_notifier_new(self.drax, self.fd, &self.notifier), 0);
    *state = &self;
    return 0;
}

static int teardown(void **state) {
    fixture_t *self = *state;
    drax_notifier_destroy(&self->notifier);
    drax_destroy(&self->drax);
    return close(self->fd);
}

static bool readable(const fixture_t *self, int timeout_ms) {
    return poll(&(struct pollfd){.fd = self->fd, .events = POLLIN}, 1, timeout_ms) == 1;
}

static drax_future_t *write_start(const fixture_t *self, uint64_t timeout_ms) {
    drax_future_t *future;
    assert_int_equal(drax_future_new(self->drax, &future), 0);
    assert_int_equal(drax_notifier_add(self->notifier, future), 0);
    drax_request_t *request = drax_request_new("delete", DRAX_WRITE);
    drax_request_key_add(request, DRAX_TEXT("key"));
    drax_options_t *options = drax_options_new();
    drax_options_timeout_set(options, timeout_ms);
    drax_future_request(future, &request, &options);
    assert_true(!request && !options);
    return future;
}

static int outcome(drax_future_t *future) {
    const drax_result_t *result;
    return drax_future_poll(future, &result);
}

static void test_a_notifier_reports_each_object_once(void **state) {
    const fixture_t *self = *state;
    const char objects[2] = {0};
    assert_int_equal(drax_notifier_add(self->notifier, NULL), DRAX_ERR_USAGE);
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(drax_notifier_add(self->notifier, &objects[i % 2]), 0);
    assert_false(readable(self, 0));
    drax_notify(self->drax, &objects[1]);
    drax_notify(self->drax, NULL);
    assert_ptr_equal(drax_notifier_next(self->notifier), &objects[1]);
    assert_true(readable(self, 0));
    drax_notifier_remove(self->notifier, &objects[0]);
    assert_false(readable(self, 0));
    assert_null(drax_notifier_next(self->notifier));
}

static void test_an_outcome_needs_no_poll(void **state) {
    const fixture_t *self = *state;
    assert_int_equal(drax_thread_start(self->drax, DRAX_THREAD_DRIVES), 0);
    drax_future_t *future = write_start(self, 20);
    assert_true(readable(self, PATIENCE_MS));
    assert_ptr_equal(drax_notifier_next(self->notifier), future);
    assert_int_equal(outcome(future), DRAX_ERR_UNAVAILABLE);
    assert_int_equal(drax_pending(self->drax), 0);
    drax_future_destroy(&future);
}

static void test_requests_wait_for_room_within_their_timeouts(void **state) {
    const fixture_t *self = *state;
    const size_t count = CLIENT_WRITES_AHEAD + 2;
    drax_future_t *futures[CLIENT_WRITES_AHEAD + 2];
    for (size_t i = 0; i < count; i++)
        futures[i] = write_start(self, LONG_MS);
    const size_t room = drax_pending(self->drax);
    assert_in_range(room, 1, count - 2);

    drax_future_t *late = write_start(self, 1);
    while (outcome(late) == DRAX_FUTURE_PENDING)
        (void) readable(self, 1);
    assert_int_equal(outcome(late), DRAX_ERR_UNAVAILABLE);
    drax_future_destroy(&late);

    drax_future_destroy(&futures[0]); /* the first of the backlog takes its place */
    assert_int_equal(drax_pending(self->drax), room);
    for (size_t i = 0; i < count; i++)
        drax_future_destroy(&futures[i]);
    assert_int_equal(drax_pending(self->drax), 0);
}

static void test_a_future_ends_its_request_for_a_lock(void **state) {
    const fixture_t *self = *state;
    drax_lock_t *lock;
    drax_future_t *future;
    assert_int_equal(drax_lock_new(self->drax, DRAX_TEXT("lock"), LONG_MS, NULL, 0, &lock), 0);
    assert_int_equal(drax_future_new(self->drax, &future), 0);
    assert_int_equal(drax_lock_submit(lock, DRAX_FOREVER, drax_future_callback(), future), 0);
    assert_int_equal(outcome(future), DRAX_FUTURE_PENDING);
    drax_future_destroy(&future);
    assert_false(drax_lock_cancel(lock));
    assert_int_equal(drax_pending(self->drax), 0);
    drax_lock_destroy(&lock);
}

#define NAME(text) {DRAX_FIELD_BYTES, sizeof(text) - 1, text, true, NULL}
#define ITEM(what, count) {.kind = DRAX_FIELD_##what, .number = (count)}

static int call_start(const fixture_t *self, const drax_item_t *params, const drax_item_t *options,
                      uint64_t wait_ms, drax_future_t **out) {
    return drax_future_call(self->drax, "get", DRAX_READ, params, options, wait_ms, out, NULL, 0);
}

static void test_a_wait_ends_with_its_time_or_with_the_call(void **state) {
    const fixture_t *self = *state;
    const drax_item_t key[] = {ITEM(ARRAY, 1), NAME("key")};
    drax_item_t options[] = {ITEM(MAP, 1), NAME("timeout_ms"), ITEM(INTEGER, LONG_MS)};
    drax_future_t *futures[CLIENT_SLOTS], *late;
    assert_int_equal(call_start(self, key, options, 1, &futures[0]), DRAX_FUTURE_PENDING);
    drax_interrupt(self->drax);
    assert_int_equal(drax_future_wait(futures[0], DRAX_FOREVER, NULL, 0), DRAX_FUTURE_PENDING);
    drax_resume(self->drax);
    for (size_t i = 1; i < CLIENT_SLOTS; i++)
        assert_int_equal(call_start(self, key, options, 0, &futures[i]), DRAX_FUTURE_PENDING);

    options[2].number = 1;
    assert_int_equal(call_start(self, key, options, DRAX_FOREVER, &late), DRAX_ERR_UNAVAILABLE);
    drax_future_destroy(&late); /* that one was in the backlog, and the next is not */
    for (size_t i = 0; i < CLIENT_SLOTS; i++)
        drax_future_destroy(&futures[i]);
    assert_int_equal(call_start(self, key, options, DRAX_FOREVER, &late), DRAX_ERR_UNAVAILABLE);
    drax_future_destroy(&late);
}

static void test_invalid_items_are_refused(void **state) {
    const fixture_t *self = *state;
    const drax_item_t no_params = ITEM(ARRAY, 0), no_options = ITEM(MAP, 0);
    const drax_item_t params[][2] = {{ITEM(MAP, 0)}, {ITEM(ARRAY, 1), ITEM(OTHER, 0)}};
    const drax_item_t options[][4] = {
        {ITEM(ARRAY, 0)},
        {ITEM(MAP, 1), NAME("stal"), ITEM(BOOL, 1)},
        {ITEM(MAP, 1), NAME("stale"), ITEM(INTEGER, 1)},
        {ITEM(MAP, 1), NAME("limit"), ITEM(BOOL, 1)},
        {ITEM(MAP, 1), NAME("after"), ITEM(INTEGER, 1)},
        {ITEM(MAP, 1), NAME("fence"), ITEM(ARRAY, 1), NAME("key")},
    };
    drax_future_t *future;
    for (size_t i = 0; i < sizeof params / sizeof *params; i++) {
        assert_int_equal(call_start(self, params[i], &no_options, 0, &future), DRAX_ERR_USAGE);
        assert_null(future);
    }
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        assert_int_equal(call_start(self, &no_params, options[i], 0, &future), DRAX_ERR_USAGE);
        assert_null(future);
    }
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_a_notifier_reports_each_object_once),
        TEST(test_an_outcome_needs_no_poll),
        TEST(test_requests_wait_for_room_within_their_timeouts),
        TEST(test_a_future_ends_its_request_for_a_lock),
        TEST(test_a_wait_ends_with_its_time_or_with_the_call),
        TEST(test_invalid_items_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
