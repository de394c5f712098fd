/* test_handshake.c: a connection that was once encrypted never falls back to plain text. */
#include <zmq.h>

#include "broker/keys/handshake.h"
#include "tests/support/test.h"

static int mechanism_of(const handshake_t *handshake, const connect_keys_t *keys) {
    int mechanism = -1;
    size_t size = sizeof mechanism;
    void *context = zmq_ctx_new(), *socket = zmq_socket(context, ZMQ_DEALER);
    assert_int_equal(handshake_prepare(handshake, keys, socket), 0);
    assert_int_equal(zmq_getsockopt(socket, ZMQ_MECHANISM, &mechanism, &size), 0);
    zmq_close(socket);
    zmq_ctx_term(context);
    return mechanism;
}

static void changed_credentials_do_not_bring_plain_text_back(void **unused) {
    (void) unused;
    handshake_t handshake = {.plain = true}; /* it has met an unencrypted listener */
    connect_keys_t keys = {.server_count = 1, .plain = true};
    assert_int_equal(mechanism_of(&handshake, &keys), ZMQ_NULL);
    keys.plain = false;
    assert_int_equal(mechanism_of(&handshake, &keys), ZMQ_CURVE);
    handshake_admitted(&handshake, &keys);
    keys.plain = true;
    assert_int_equal(mechanism_of(&handshake, &keys), ZMQ_CURVE);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changed_credentials_do_not_bring_plain_text_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
