/* test_client_grants.c: libdrax relies on a lock's grant without a renewal only if it is prompt,
 * and gives the lock up before the cluster does, however the grant has travelled.
 *
 * The test moves the clocks, so that it depends on no real delay. */
#include <stdatomic.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "drax.h"
#include "tests/support/gateway_fake.h"
#include "tests/support/test.h"

#define TTL_S 150L
#define LEASE 7

static atomic_long passed_s; /* as for a stopped process: both clocks advance */
static atomic_long slept_s;  /* as for a suspended machine: only CLOCK_BOOTTIME advances */

/* libdrax finds it before libc's. */
__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *out) {
    int rc = (int) syscall(SYS_clock_gettime, clock, out);
    out->tv_sec += passed_s + (clock == CLOCK_BOOTTIME ? slept_s : 0);
    return rc;
}

/* What happens to the lock's request. Both nodes share it, as they would share the log. */
typedef struct plan {
    long queued_s;                   /* before the grant */
    long answer_s, answer_sleep_s;   /* after the grant, awake and suspended */
    gateway_script_fn *first_answer; /* NULL, or what takes the place of the first response */
} plan_t;

static plan_t plan;
static _Atomic uint64_t expires_ms; /* by CLOCK_BOOTTIME; 0: the lock was not granted yet */
static atomic_uint requests, renewals;

static void lease_begin(void) {
    expires_ms = clock_boot_ms() + TTL_S * 1000;
}

static gateway_action_t renewal_answer(const request_t *request, buffer_t *out) {
    renewals++;
    if (clock_boot_ms() >= expires_ms) {
        answer_failure(out, request->msgid, "LEASE_NOT_FOUND", "it has expired");
        return GATEWAY_ANSWER;
    }
    lease_begin();
    answer_begin(out, request->msgid, 1);
    answer_number(out, "ttl_ms", TTL_S * 1000);
    return GATEWAY_ANSWER;
}

/* A repeated request gets the stored response, and does not renew the lease. */
static gateway_action_t cluster_play(gateway_t *self, const request_t *request, buffer_t *out) {
    if (request->method == METHOD_LEASE_KEEPALIVE)
        return renewal_answer(request, out);
    if (request->method != METHOD_LOCK)
        return gateway_serve(self, request, out);
    if (requests++ == 0) {
        passed_s += plan.queued_s;
        lease_begin();
        passed_s += plan.answer_s;
        slept_s += plan.answer_sleep_s;
        if (plan.first_answer)
            return plan.first_answer(self, request, out);
    }
    answer_begin(out, request->msgid, 2);
    answer_number(out, "token", LEASE);
    answer_number(out, "lease", LEASE);
    return GATEWAY_ANSWER;
}

typedef struct fixture {
    gateway_t *nodes[2];
    drax_t *drax;
    drax_lock_t *lock;
} fixture_t;

static int setup(void **state) {
    static fixture_t f;
    char endpoints[sizeof f.nodes[0]->address * 2];
    expires_ms = 0;
    requests = 0;
    renewals = 0;
    for (size_t i = 0; i < 2; i++)
        f.nodes[i] = gateway_start(cluster_play, 0);
    snprintf(endpoints, sizeof endpoints, "%s,%s", f.nodes[0]->address, f.nodes[1]->address);
    assert_int_equal(drax_new(&f.drax, endpoints), 0);
    assert_int_equal(drax_lock_new(f.drax, DRAX_TEXT("l"), TTL_S * 1000, NULL, 0, &f.lock), 0);
    *state = &f;
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    drax_destroy(&f->drax);
    for (size_t i = 0; i < 2; i++)
        gateway_stop(&f->nodes[i]);
    return 0;
}

static int take(fixture_t *f, plan_t planned) {
    plan = planned;
    return drax_lock_take(f->lock, DRAX_FOREVER);
}

/* Nobody drives the client from now on, so it cannot renew. `clock_s` is how the time passes. */
static void given_up_in_time(fixture_t *f, atomic_long *clock_s) {
    assert_int_equal(drax_lock_token(f->lock), LEASE);
    *clock_s += TTL_S / 3;
    assert_true(drax_lock_held(f->lock));
    *clock_s += (long) (expires_ms - clock_boot_ms()) / 1000 + 1;
    assert_false(drax_lock_held(f->lock));
}

static void a_free_lock_costs_one_request(void **state) {
    assert_int_equal(take(*state, (plan_t){0}), 0);
    assert_int_equal(renewals, 0);
    given_up_in_time(*state, &passed_s);
}

static void the_first_renewal_is_due_a_third_after_the_request(void **state) {
    fixture_t *f = *state;
    assert_int_equal(take(f, (plan_t){.answer_s = TTL_S / 5}), 0);
    passed_s += TTL_S / 5;
    assert_int_equal(drax_put(f->drax, DRAX_TEXT("k"), DRAX_TEXT("v"), NULL, NULL), 0);
    assert_int_equal(drax_put(f->drax, DRAX_TEXT("k"), DRAX_TEXT("v"), NULL, NULL), 0);
    assert_int_equal(renewals, 1);
}

static void a_slow_answer_does_not_prolong_the_lock(void **state) {
    assert_int_equal(take(*state, (plan_t){.answer_s = TTL_S / 5}), 0);
    assert_int_equal(renewals, 0);
    given_up_in_time(*state, &passed_s);
}

static void a_retry_at_another_node_does_not_prolong_the_lock(void **state) {
    fixture_t *f = *state;
    assert_int_equal(take(f, (plan_t){.answer_s = TTL_S / 5, .first_answer = gateway_die}), 0);
    assert_true(gateway_count(f->nodes[0]) > 0 && gateway_count(f->nodes[1]) > 0);
    assert_int_equal(renewals, 0);
    given_up_in_time(f, &passed_s);
}

static void a_short_sleep_does_not_prolong_the_lock(void **state) {
    assert_int_equal(take(*state, (plan_t){.answer_sleep_s = TTL_S / 5}), 0);
    assert_int_equal(renewals, 0);
    given_up_in_time(*state, &slept_s);
}

static void a_grant_after_a_third_of_the_ttl_is_renewed_first(void **state) {
    assert_int_equal(take(*state, (plan_t){.queued_s = TTL_S / 3}), 0);
    assert_int_equal(renewals, 1);
    given_up_in_time(*state, &passed_s);
}

static void a_long_wait_in_the_queue_ends_with_a_whole_ttl(void **state) {
    assert_int_equal(take(*state, (plan_t){.queued_s = 2 * TTL_S}), 0);
    assert_int_equal(renewals, 1);
    given_up_in_time(*state, &passed_s);
}

static void a_grant_that_expired_while_the_process_was_stopped_is_lost(void **state) {
    assert_int_equal(take(*state, (plan_t){.answer_s = TTL_S}), DRAX_ERR_LOCK_LOST);
}

static void a_grant_that_expired_while_the_machine_slept_is_lost(void **state) {
    assert_int_equal(take(*state, (plan_t){.answer_sleep_s = TTL_S}), DRAX_ERR_LOCK_LOST);
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(a_free_lock_costs_one_request),
        T(the_first_renewal_is_due_a_third_after_the_request),
        T(a_slow_answer_does_not_prolong_the_lock),
        T(a_retry_at_another_node_does_not_prolong_the_lock),
        T(a_short_sleep_does_not_prolong_the_lock),
        T(a_grant_after_a_third_of_the_ttl_is_renewed_first),
        T(a_long_wait_in_the_queue_ends_with_a_whole_ttl),
        T(a_grant_that_expired_while_the_process_was_stopped_is_lost),
        T(a_grant_that_expired_while_the_machine_slept_is_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
