/* test_client_work.c: the work of a call does not depend on what else the client keeps.
 *
 * This program has its own copy of libdrax, compiled with -fsanitize-coverage=trace-pc, which calls
 * a function in every basic block. So it counts work instead of measuring time.
 */
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "drax.h"
#include "tests/support/gateway_fake.h"
#include "tests/support/test.h"

#define MANY 1000u
#define ROUNDS 30u
#define HOUR_MS UINT64_C(3600000)
/* A walk over MANY objects takes at least two blocks for each. */
#define BLOCKS_MORE_MAX (MANY / 5)

static uint64_t blocks;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the compiler's name */
void __sanitizer_cov_trace_pc(void);
void __sanitizer_cov_trace_pc(void) {
    blocks++;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

typedef struct {
    gateway_t *gateway;
    drax_t *drax;
    uint64_t blocks_alone;
} fixture_t;

/* Requests for the key "never" get no response. */
static gateway_action_t serve(gateway_t *self, const request_t *request, buffer_t *out) {
    if (request->key.size == strlen("never") && memcmp(request->key.data, DRAX_TEXT("never")) == 0)
        return GATEWAY_SILENT;
    answer_begin(out, request->msgid, 4);
    answer_number(out, "ttl_ms", HOUR_MS);
    answer_number(out, "token", self->count);
    answer_number(out, "watch", self->count);
    answer_number(out, "next", 1);
    return GATEWAY_ANSWER;
}

static void ignore(void *arg, int error, const char *detail, const drax_result_t *result) {
    (void) arg, (void) error, (void) detail, (void) result;
}

/* A blocking read and a submitted write. Returns the cheapest round, because some rounds take more
 * turns or meet a timer. */
static uint64_t calls_blocks(drax_t *drax) {
    uint64_t least = UINT64_MAX;
    for (unsigned round = 0; round < ROUNDS; round++) {
        uint64_t before = blocks;
        assert_int_equal(drax_get(drax, DRAX_TEXT("k"), NULL, NULL), 0);
        assert_int_equal(drax_put_submit(drax, DRAX_TEXT("k"), DRAX_TEXT("v"), NULL, ignore, NULL),
                         0);
        assert_int_equal(drax_poll(drax, HOUR_MS), 1);
        least = blocks - before < least ? blocks - before : least;
    }
    return least;
}

static int setup(void **state) {
    static fixture_t f;
    f.gateway = gateway_start(serve, 0);
    gateway_members_set(f.gateway, 1, 1,
                        "127.0.0.1:1"); /* with two endpoints, failover is possible */
    assert_int_equal(drax_new(&f.drax, f.gateway->address), 0);
    assert_int_equal(drax_timeout_set(f.drax, HOUR_MS), 0);
    f.blocks_alone = calls_blocks(f.drax);
    assert_true(f.blocks_alone > 0);
    *state = &f;
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    drax_destroy(&f->drax);
    gateway_stop(&f->gateway);
    return 0;
}

/* Twice the work is allowed, because the number of turns in a call depends on timing. */
static void same_work_expect(const fixture_t *f) {
    assert_in_range(calls_blocks(f->drax), 1, 2 * f->blocks_alone + BLOCKS_MORE_MAX);
}

static void test_kept_leases(void **state) {
    fixture_t *f = *state;
    for (uint64_t lease = 1; lease <= MANY; lease++) {
        drax_keeper_t *keeper;
        assert_int_equal(drax_keeper_new(f->drax, lease, &keeper), 0);
        assert_int_equal(drax_keeper_start(keeper, NULL, NULL), 0);
    }
    same_work_expect(f);
    uint64_t before = blocks;
    assert_false(drax_cancel(f->drax, f));
    assert_in_range(blocks - before, 1, BLOCKS_MORE_MAX);
}

static void test_held_locks(void **state) {
    fixture_t *f = *state;
    for (unsigned i = 0; i < MANY; i++) {
        drax_lock_t *lock;
        assert_int_equal(drax_lock_new(f->drax, DRAX_TEXT("k"), HOUR_MS, NULL, 0, &lock), 0);
        assert_int_equal(drax_lock_take(lock, 0), 0);
    }
    same_work_expect(f);
}

static void test_awaited_locks(void **state) {
    fixture_t *f = *state;
    for (unsigned i = 0; i < MANY; i++) {
        drax_lock_t *lock;
        assert_int_equal(drax_lock_new(f->drax, DRAX_TEXT("never"), HOUR_MS, NULL, 0, &lock), 0);
        assert_int_equal(drax_lock_submit(lock, DRAX_FOREVER, ignore, NULL), 0);
    }
    same_work_expect(f);
}

static void test_watches(void **state) {
    fixture_t *f = *state;
    for (unsigned i = 0; i < MANY; i++) {
        drax_watch_t *watch;
        drax_event_t event;
        assert_int_equal(drax_watch(f->drax, DRAX_TEXT("k"), 0, &watch), 0);
        assert_int_equal(drax_watch_next(watch, HOUR_MS, &event), 0);
    }
    same_work_expect(f);
}

static void test_pending_futures(void **state) {
    fixture_t *f = *state;
    drax_future_t *futures[MANY];
    for (unsigned i = 0; i < MANY; i++) {
        assert_int_equal(drax_future_new(f->drax, &futures[i]), 0);
        assert_int_equal(drax_lock_holder_submit(f->drax, DRAX_TEXT("never"), NULL,
                                                 drax_future_callback(), futures[i]),
                         0);
    }
    same_work_expect(f);
    for (unsigned i = 0; i < MANY; i++)
        drax_future_destroy(&futures[i]);
}

static void test_objects_of_a_notifier(void **state) {
    static uint64_t objects[100 * MANY];
    fixture_t *f = *state;
    drax_notifier_t *notifier;
    int fd = eventfd(0, EFD_NONBLOCK);
    assert_int_equal(drax_notifier_new(f->drax, fd, &notifier), 0);
    for (size_t i = 0; i < sizeof objects / sizeof *objects; i++)
        assert_int_equal(drax_notifier_add(notifier, &objects[i]), 0);
    same_work_expect(f);
    drax_notify(f->drax, &objects[0]);
    assert_ptr_equal(drax_notifier_next(notifier), &objects[0]);
    assert_null(drax_notifier_next(notifier));
    drax_notifier_destroy(&notifier);
    (void) close(fd);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_kept_leases), T(test_held_locks),      T(test_awaited_locks),
        T(test_watches),     T(test_pending_futures), T(test_objects_of_a_notifier),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
