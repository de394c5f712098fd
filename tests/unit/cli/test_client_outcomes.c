/* test_client_outcomes.c: libdrax never claims to know more than a late or a refused answer proves.
 */
#include <poll.h>
#include <stdatomic.h>

#include "broker/base/clock.h"
#include "drax.h"
#include "tests/support/gateway_fake.h"
#include "tests/support/test.h"

#define PATIENCE_MS 60000
#define TTL_MS 1000
#define DELAY_MS 300
#define LEASE 7

static _Atomic uint64_t renewed_ms; /* when the gateway last renewed the lease */

static drax_t *client_of(const gateway_t *gateway) {
    drax_t *drax;
    assert_int_equal(drax_new(&drax, gateway->address), 0);
    assert_int_equal(drax_timeout_set(drax, PATIENCE_MS), 0);
    return drax;
}

/* The user loses its rights while the outcome of its first request is unknown. */
static gateway_action_t timeout_then_denial(gateway_t *self, const request_t *request,
                                            buffer_t *out) {
    if (gateway_count(self) == 1)
        return gateway_timeout(self, request, out);
    answer_failure(out, request->msgid, "PERMISSION_DENIED", "no grant covers it");
    return GATEWAY_ANSWER;
}

static void a_denial_does_not_hide_that_a_write_may_have_been_applied(void **state) {
    (void) state;
    gateway_t *gateway = gateway_start(timeout_then_denial, 0);
    drax_t *drax = client_of(gateway);
    int uncertain = drax_put(drax, "k", 1, "v", 1, NULL, NULL);
    int denied = drax_put(drax, "k", 1, "v", 1, NULL, NULL);
    drax_destroy(&drax);
    gateway_stop(&gateway);
    assert_int_equal(uncertain, DRAX_ERR_TIMEOUT);
    assert_int_equal(denied, DRAX_ERR_PERMISSION_DENIED);
}

static gateway_action_t slow_renewal(gateway_t *self, const request_t *request, buffer_t *out) {
    if (request->method != METHOD_LEASE_KEEPALIVE)
        return gateway_serve(self, request, out);
    if (renewed_ms != 0)
        return GATEWAY_SILENT;
    renewed_ms = clock_now_ms();
    (void) poll(NULL, 0, DELAY_MS);
    answer_begin(out, request->msgid, 2);
    answer_number(out, "lease", LEASE);
    answer_number(out, "ttl_ms", TTL_MS);
    return GATEWAY_ANSWER;
}

static void a_slow_response_does_not_prolong_a_lease(void **state) {
    (void) state;
    gateway_t *gateway = gateway_start(slow_renewal, 0);
    drax_t *drax = client_of(gateway);
    drax_keeper_t *keeper;
    assert_int_equal(drax_keeper_new(drax, LEASE, &keeper), 0);
    assert_int_equal(drax_keeper_start(keeper, NULL, NULL), 0);
    while (clock_now_ms() < renewed_ms + TTL_MS) /* only the first renewal is answered */
        (void) poll(NULL, 0, 5);
    bool alive = drax_keeper_alive(keeper);
    drax_destroy(&drax);
    gateway_stop(&gateway);
    assert_false(alive);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_denial_does_not_hide_that_a_write_may_have_been_applied),
        cmocka_unit_test(a_slow_response_does_not_prolong_a_lease),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
