/* test_zap.c: secured listeners, with and without a ZAP handler. */
#include <string.h>

#include "broker/link/zap.h"
#include "tests/support/test.h"

#define ENDS (ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_DISCONNECTED)

static void *socket_make(void *context, int type) {
    const int linger_ms = 0, timeout_ms = 20000;
    void *socket = zmq_socket(context, type);
    assert_int_equal(zmq_setsockopt(socket, ZMQ_LINGER, &linger_ms, sizeof linger_ms), 0);
    assert_int_equal(zmq_setsockopt(socket, ZMQ_RCVTIMEO, &timeout_ms, sizeof timeout_ms), 0);
    return socket;
}

/* Whether a connection is accepted. Both ends use `pair`, which is NULL for an unencrypted
 * listener. */
static bool is_accepted(void *context, const char *endpoint, const pair_t *pair) {
    void *dealer = socket_make(context, ZMQ_DEALER), *monitor = socket_make(context, ZMQ_PAIR);
    uint16_t event = 0;
    if (pair) {
        zmq_setsockopt(dealer, ZMQ_CURVE_SERVERKEY, pair->public_key.bytes, CURVE_KEY_BYTES);
        zmq_setsockopt(dealer, ZMQ_CURVE_PUBLICKEY, pair->public_key.bytes, CURVE_KEY_BYTES);
        zmq_setsockopt(dealer, ZMQ_CURVE_SECRETKEY, pair->secret_key.bytes, CURVE_KEY_BYTES);
    }
    assert_int_equal(zmq_socket_monitor(dealer, "inproc://ends", ENDS), 0);
    assert_int_equal(zmq_connect(monitor, "inproc://ends"), 0);
    assert_int_equal(zmq_connect(dealer, endpoint), 0);
    assert_true(zmq_recv(monitor, &event, sizeof event, 0) > 0);
    zmq_socket_monitor(dealer, NULL, 0);
    zmq_close(dealer);
    zmq_close(monitor);
    return event == ZMQ_EVENT_HANDSHAKE_SUCCEEDED;
}

static bool serves(bool local, bool handler) {
    void *context = zmq_ctx_new(), *listener = socket_make(context, ZMQ_ROUTER);
    zap_t *zap = NULL;
    pairs_t node = {.count = 1};
    char endpoint[256];
    size_t size = sizeof endpoint;
    assert_true(pair_generate(&node.items[0]));
    if (handler)
        assert_int_equal(zap_new(&zap, context), 0);
    else /* an unencrypted handshake hangs until it times out */
        zmq_setsockopt(listener, ZMQ_HANDSHAKE_IVL, &(int){500}, sizeof(int));
    assert_int_equal(local ? zap_local_secure(listener, 0) : zap_nodes_secure(listener, &node), 0);
    assert_int_equal(zmq_bind(listener, local ? "ipc://*" : "tcp://127.0.0.1:*"), 0);
    assert_int_equal(zmq_getsockopt(listener, ZMQ_LAST_ENDPOINT, endpoint, &size), 0);
    bool in = is_accepted(context, endpoint, local ? NULL : &node.items[0]);
    zmq_close(listener);
    zmq_ctx_term(context);
    zap_destroy(&zap);
    return in;
}

static void a_port_serves_nobody_without_the_handler(void **state) {
    (void) state;
    assert_true(serves(false, true));
    assert_false(serves(false, false));
}

static void the_local_socket_serves_nobody_without_the_handler(void **state) {
    (void) state;
    assert_true(serves(true, true));
    assert_false(serves(true, false));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_port_serves_nobody_without_the_handler),
        cmocka_unit_test(the_local_socket_serves_nobody_without_the_handler),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
