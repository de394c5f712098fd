/* test_etcd_native.c: the retries of drax-etcd's native client, against a scripted gateway. The
 * sockets are real, but time passes only when a test says so. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>
#include <zmq.h>

#include "actors/etcd/services/native.h"
#include "broker/limits.h"

#define PAUSE_MS 100u /* longer than the client's pauses */
#define WAIT_STEPS 60000

typedef struct fixture {
    void *context, *gateway;
    char endpoint[64];
    timeouts_t timeouts;
    native_t *native;
    unsigned answers, disconnections;
    rpc_code_t code; /* of the last answer */
    native_request_t first, second;
    sender_t orphan_sender;
    native_user_t users[2];
    requester_t alice, bob;
} fixture_t;

/* A request as the gateway has received it. */
typedef struct received {
    uint8_t peer[16];
    size_t peer_size;
    uint32_t msgid;
    uint64_t seq;
    sender_t sender;
    uint8_t client[16];
} received_t;

static void answered(void *hint, const native_answer_t *answer) {
    fixture_t *self = hint;
    self->answers++;
    self->code = answer->code;
}

static void disconnected(void *hint, size_t lane) {
    ((fixture_t *) hint)->disconnections += lane == LANE_REQUESTS;
}

static void orphaned(void *hint, size_t lane, const sender_t *sender, const fields_t *result) {
    (void) lane;
    (void) result;
    ((fixture_t *) hint)->orphan_sender = *sender;
}

static int fixture_open(void **state) {
    fixture_t *self = *state = calloc(1, sizeof *self);
    size_t size = sizeof self->endpoint;
    int linger = 0;
    self->context = zmq_ctx_new();
    self->gateway = zmq_socket(self->context, ZMQ_ROUTER);
    assert_int_equal(zmq_setsockopt(self->gateway, ZMQ_LINGER, &linger, sizeof linger), 0);
    assert_int_equal(zmq_bind(self->gateway, "tcp://127.0.0.1:*"), 0);
    assert_int_equal(zmq_getsockopt(self->gateway, ZMQ_LAST_ENDPOINT, self->endpoint, &size), 0);
    self->native = native_new(&(native_options_t){.endpoint = self->endpoint,
                                                  .max_request_bytes = LIMIT_REQUEST_MIN_BYTES,
                                                  .memory_bytes = 256u << 20,
                                                  .timeouts = &self->timeouts,
                                                  .hint = self,
                                                  .proxy = true,
                                                  .orphaned = orphaned,
                                                  .disconnected = disconnected});
    assert_non_null(self->native);
    native_admit(self->native, LANE_COUNT - 1);
    native_user_init(&self->users[0], 1, true);
    native_user_init(&self->users[1], 2, true);
    self->alice = (requester_t){sender_named(slice_of_text("alice")), &self->users[0]};
    self->bob = (requester_t){sender_named(slice_of_text("bob")), &self->users[1]};
    return 0;
}

static int fixture_close(void **state) {
    fixture_t *self = *state;
    native_cancel(&self->first);
    native_cancel(&self->second);
    native_destroy(&self->native);
    zmq_close(self->gateway);
    zmq_ctx_term(self->context);
    free(self);
    return 0;
}

static void turn(fixture_t *self, uint64_t elapsed_ms) {
    self->timeouts.now_ms += elapsed_ms;
    native_receive(self->native);
    timeouts_run(&self->timeouts);
    native_send(self->native);
}

/* Waits a moment for either side, and returns whether the gateway has a request. */
static bool step(fixture_t *self, int *steps) {
    zmq_pollitem_t items[] = {{.socket = self->gateway, .events = ZMQ_POLLIN},
                              {.fd = native_fd(self->native), .events = ZMQ_POLLIN}};
    assert_true(++*steps < WAIT_STEPS);
    turn(self, 0);
    zmq_poll(items, 2, 1);
    return items[0].revents != 0;
}

static void put_as(fixture_t *self, const requester_t *requester, native_request_t *request,
                   native_kind_t kind) {
    encode_method(&request->body, METHOD_PUT, 2);
    pack_str(&request->body.bytes, "key");
    pack_str(&request->body.bytes, "value");
    encode_options(&request->body);
    native_ask(self->native, requester, request, LANE_REQUESTS, kind, answered, self);
}

static void put(fixture_t *self, native_request_t *request, native_kind_t kind) {
    put_as(self, &self->alice, request, kind);
}

static received_t receive(fixture_t *self) {
    received_t out = {0};
    uint8_t bytes[LIMIT_REQUEST_MIN_BYTES];
    request_t request;
    rpc_error_t error;
    for (int steps = 0; !step(self, &steps);)
        continue;
    out.peer_size = (size_t) zmq_recv(self->gateway, out.peer, sizeof out.peer, 0);
    size_t size = (size_t) zmq_recv(self->gateway, bytes, sizeof bytes, 0);
    slice_t message = {bytes, size};
    out.sender = sender_take(&message);
    assert_int_equal(request_decode(message, &request, &error), 0);
    if (request.client.size == sizeof out.client)
        memcpy(out.client, request.client.data, sizeof out.client);
    out.msgid = request.msgid;
    out.seq = request.seq;
    return out;
}

/* Responds, and waits until the client has seen the response to `request`. */
static void respond(fixture_t *self, const native_request_t *request, received_t to,
                    rpc_code_t code) {
    buffer_t outcome = {0}, response = {0};
    if (code) {
        rpc_failure(&outcome, code, "scripted");
    } else {
        rpc_success(&outcome);
        pack_map(&outcome, 0);
    }
    rpc_response(&response, to.msgid, (slice_t){outcome.data, outcome.size});
    zmq_send(self->gateway, to.peer, to.peer_size, ZMQ_SNDMORE);
    zmq_send(self->gateway, response.data, response.size, 0);
    buffer_free(&outcome);
    buffer_free(&response);
    for (int steps = 0; request->state == REQUEST_SENT;)
        step(self, &steps);
}

/* Fails the first request's attempt, and returns its next one. */
static received_t retried(fixture_t *self, received_t attempt, rpc_code_t code) {
    respond(self, &self->first, attempt, code);
    turn(self, PAUSE_MS);
    return receive(self);
}

static void a_write_keeps_its_seq_once_it_may_have_been_applied(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_READING_WRITE);
    received_t attempt = receive(self);
    attempt = retried(self, attempt, RPC_TIMEOUT);
    attempt = retried(self, attempt, RPC_UNAVAILABLE);
    assert_int_equal(attempt.seq, 1);
    respond(self, &self->first, attempt, RPC_UNAVAILABLE);
    turn(self, NATIVE_GIVE_UP_MS);
    assert_int_equal(self->answers, 1);
    assert_int_equal(self->code, RPC_TIMEOUT); /* not UNAVAILABLE, which means "not applied" */
}

static void a_refused_write_is_retried_for_a_while(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_WRITE);
    received_t attempt = retried(self, receive(self), RPC_UNAVAILABLE);
    assert_int_equal(attempt.seq, 2);
    turn(self, LIMIT_REQUEST_TIMEOUT_MS);
    respond(self, &self->first, attempt, RPC_UNAVAILABLE);
    assert_int_equal(self->answers, 1);
    assert_int_equal(self->code, RPC_UNAVAILABLE);
}

static void a_write_without_a_seq_is_never_repeated(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_READING_WRITE);
    received_t attempt = retried(self, receive(self), RPC_UNAVAILABLE);
    assert_int_equal(attempt.seq, 0);
    respond(self, &self->first, attempt, RPC_TIMEOUT);
    turn(self, PAUSE_MS);
    assert_int_equal(self->answers, 1);
    assert_int_equal(self->code, RPC_TIMEOUT);
}

static void later_writes_do_not_push_an_open_one_out_of_the_session(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_WRITE);
    received_t open = receive(self);
    for (unsigned i = 1; i < SESSION_ANSWERS; i++) {
        put(self, &self->second, NATIVE_WRITE);
        respond(self, &self->second, receive(self), RPC_OK);
    }
    put(self, &self->second, NATIVE_WRITE);
    open = retried(self, open, RPC_TIMEOUT);
    assert_int_equal(open.seq, 1);
    assert_int_equal(self->second.state, REQUEST_QUEUED);
    respond(self, &self->first, open, RPC_OK);
    assert_int_equal(receive(self).seq, SESSION_ANSWERS + 1);
}

static void a_silent_connection_is_replaced(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_WRITE);
    (void) receive(self);
    turn(self, NATIVE_GIVE_UP_MS);
    assert_int_equal(self->code, RPC_TIMEOUT);
    assert_int_equal(self->disconnections, 0);
    turn(self, NATIVE_GIVE_UP_MS);
    assert_int_equal(self->disconnections, 1);
    put(self, &self->first, NATIVE_WRITE);
    turn(self, PAUSE_MS);
    respond(self, &self->first, receive(self), RPC_OK);
    assert_int_equal(self->code, RPC_OK);
}

static void a_denial_does_not_hide_that_a_write_may_have_been_applied(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_WRITE);
    received_t attempt = retried(self, receive(self), RPC_TIMEOUT);
    assert_int_equal(sender_compare(&attempt.sender, &self->alice.sender), 0);
    respond(self, &self->first, attempt, RPC_PERMISSION_DENIED);
    assert_int_equal(self->answers, 1);
    assert_int_equal(self->code, RPC_TIMEOUT);
}

static void an_open_write_does_not_hold_up_another_user(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_WRITE);
    received_t open = receive(self);
    for (unsigned i = 0; i <= SESSION_ANSWERS; i++) {
        put_as(self, &self->bob, &self->second, NATIVE_WRITE);
        received_t other = receive(self);
        assert_memory_not_equal(other.client, open.client, sizeof open.client);
        respond(self, &self->second, other, RPC_OK);
    }
}

static void cancelled_requests_count_against_their_users_share(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_REPEATABLE);
    received_t oldest = receive(self);
    while (self->first.state == REQUEST_SENT) {
        native_cancel(&self->first);
        put(self, &self->first, NATIVE_REPEATABLE);
        turn(self, 0);
        if (self->first.state == REQUEST_SENT)
            (void) receive(self);
    }
    put_as(self, &self->bob, &self->second, NATIVE_REPEATABLE);
    received_t other = receive(self);
    assert_int_equal(sender_compare(&other.sender, &self->bob.sender), 0);
    assert_int_equal(self->first.state, REQUEST_QUEUED);
    assert_true(native_user_busy(self->alice.user));

    respond(self, &self->first, oldest, RPC_OK);
    respond(self, &self->second, other, RPC_OK);
    assert_int_equal(sender_compare(&self->orphan_sender, &self->alice.sender), 0);
    assert_int_equal(self->first.state, REQUEST_SENT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_open, fixture_close)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_write_keeps_its_seq_once_it_may_have_been_applied),
        TEST(a_refused_write_is_retried_for_a_while),
        TEST(a_write_without_a_seq_is_never_repeated),
        TEST(later_writes_do_not_push_an_open_one_out_of_the_session),
        TEST(a_silent_connection_is_replaced),
        TEST(a_denial_does_not_hide_that_a_write_may_have_been_applied),
        TEST(an_open_write_does_not_hold_up_another_user),
        TEST(cancelled_requests_count_against_their_users_share),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
