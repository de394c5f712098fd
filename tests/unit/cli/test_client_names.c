/* test_client_names.c: libdrax with host names. An unresponsive name server does not delay other
 * endpoints, and a node that moves is found again. */
#include <stdio.h>
#include <string.h>

#include "cli/libdrax/limits.h"
#include "drax.h"
#include "tests/support/gateway_fake.h"
#include "tests/support/name_server.h"
#include "tests/support/test.h"

#define HERE "127.0.0.1"
#define NOBODY "127.0.0.9" /* nothing listens there */

/* A client whose endpoints are node.test, with the gateway's port, followed by `more`. */
static drax_t *client(const gateway_t *gateway, const char *more) {
    drax_t *drax;
    char endpoints[160];
    snprintf(endpoints, sizeof endpoints, "node.test%s%s", strrchr(gateway->address, ':'), more);
    assert_int_equal(drax_new(&drax, endpoints), 0);
    return drax;
}

static void test_silent_name_server(void **state) {
    (void) state;
    gateway_t *gateway = gateway_start(gateway_serve, 0);
    char more[80];
    snprintf(more, sizeof more, ",%s", gateway->address);
    name_server_silence(true);
    /* The server stays silent, so a call that waited for the lookup would never return. */
    drax_t *drax = client(gateway, more);
    drax_timeout_set(drax, CLIENT_CONNECT_MS - 1); /* before the first endpoint is given up */
    assert_int_equal(drax_get(drax, "k", 1, NULL, NULL), 0);
    drax_destroy(&drax);
    /* With only that endpoint, the call fails, and all its attempts share one lookup. */
    unsigned asked = name_server_asked();
    drax = client(gateway, "");
    drax_timeout_set(drax, 4500);
    assert_int_equal(drax_get(drax, "k", 1, NULL, NULL), DRAX_ERR_UNAVAILABLE);
    drax_destroy(&drax);
    assert_int_equal(name_server_asked(), asked + 1);
    name_server_silence(false);
    gateway_stop(&gateway);
}

static void test_name_that_moves(void **state) {
    (void) state;
    gateway_t *gateway = gateway_start(gateway_serve, 0);
    name_server_set("node.test", NOBODY);
    drax_t *drax = client(gateway, "");
    drax_timeout_set(drax, 300);
    assert_int_equal(drax_get(drax, "k", 1, NULL, NULL), DRAX_ERR_UNAVAILABLE);
    name_server_set("node.test", HERE);
    drax_timeout_set(drax, 5000);
    assert_int_equal(drax_get(drax, "k", 1, NULL, NULL), 0);
    drax_destroy(&drax);
    gateway_stop(&gateway);
}

static void test_name_of_several(void **state) {
    (void) state;
    gateway_t *gateway = gateway_start(gateway_serve, 0);
    name_server_set("node.test", NOBODY "," HERE);
    drax_t *drax = client(gateway, "");
    assert_int_equal(drax_get(drax, "k", 1, NULL, NULL), 0);
    drax_destroy(&drax);
    gateway_stop(&gateway);
}

static void test_no_such_name(void **state) {
    (void) state;
    gateway_t *gateway = gateway_start(gateway_serve, 0);
    name_server_set("node.test", NULL);
    drax_t *drax = client(gateway, "");
    drax_timeout_set(drax, 300);
    assert_int_equal(drax_put(drax, "k", 1, "v", 1, NULL, NULL), DRAX_ERR_UNAVAILABLE);
    char detail[256];
    drax_error_detail(drax, detail, sizeof detail);
    assert_non_null(strstr(detail, "no such host name"));
    drax_destroy(&drax);
    gateway_stop(&gateway);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_silent_name_server),
        cmocka_unit_test(test_name_that_moves),
        cmocka_unit_test(test_name_of_several),
        cmocka_unit_test(test_no_such_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
