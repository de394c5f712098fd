/* test_etcd_native.c: the retries of drax-etcd's native client, against a scripted gateway. The
 * sockets are real, but time passes only when a test says so. */
#include <stdlib.h>

#include <zmq.h>

#include "actors/etcd/services/native.h"
#include "broker/limits.h"
#include "broker/message/proxy.h"
#include "tests/support/test.h"

#define PAUSE_MS 100u /* longer than the client's pauses */
#define MEMORY_BYTES (64u << 10)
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
    bool no_room;
    size_t reserved;
    uint64_t window; /* the last limit that the gateway has received */
    requester_t alice, bob;
} fixture_t;

/* A request as the gateway has received it. */
typedef struct received {
    uint8_t peer[16];
    size_t peer_size;
    uint32_t msgid;
    uint64_t seq;
    uint64_t origin;
    sender_t sender;
    uint8_t client[16];
} received_t;

static void answered(void *hint, const native_answer_t *answer) {
    fixture_t *self = hint;
    self->answers++;
    self->code = answer->code;
}

static void disconnected(void *hint) {
    ((fixture_t *) hint)->disconnections++;
}

static void orphaned(void *hint, const requester_t *requester, const fields_t *result) {
    (void) result;
    ((fixture_t *) hint)->orphan_sender = requester->sender;
}

static bool reserve(void *hint, size_t bytes) {
    fixture_t *self = hint;
    self->reserved = bytes;
    return !self->no_room;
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
                                                  .memory_bytes = MEMORY_BYTES,
                                                  .timeouts = &self->timeouts,
                                                  .hint = self,
                                                  .orphaned = orphaned,
                                                  .disconnected = disconnected});
    assert_non_null(self->native);
    native_admit(self->native, NEEDS_REVISION);
    self->alice = (requester_t){.sender = sender_named(slice_of_text("alice")), .origin = 7};
    self->bob = (requester_t){.sender = sender_named(slice_of_text("bob")), .origin = 8};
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
    request->reserve = reserve;
    native_ask(self->native, requester, request, kind, answered, self);
}

static void put(fixture_t *self, native_request_t *request, native_kind_t kind) {
    put_as(self, &self->alice, request, kind);
}

static received_t receive(fixture_t *self) {
    received_t out = {0};
    uint8_t bytes[LIMIT_REQUEST_MIN_BYTES];
    request_t request;
    rpc_error_t error;
    size_t size;
    do {
        for (int steps = 0; !step(self, &steps);)
            continue;
        out.peer_size = (size_t) zmq_recv(self->gateway, out.peer, sizeof out.peer, 0);
        size = (size_t) zmq_recv(self->gateway, bytes, sizeof bytes, 0);
    } while (proxy_window_read((slice_t){bytes, size}, &self->window));
    assert_int_equal(size, sizeof out.origin);
    memcpy(&out.origin, bytes, size);
    size = (size_t) zmq_recv(self->gateway, bytes, sizeof bytes, 0);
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
static void respond_with(fixture_t *self, const native_request_t *request, received_t to,
                         rpc_code_t code, rpc_reason_t reason, size_t size) {
    static const uint8_t zeros[MEMORY_BYTES];
    buffer_t outcome = {0}, response = {0};
    if (code) {
        rpc_failure_because(&outcome, code, reason, "scripted");
    } else {
        rpc_success(&outcome);
        pack_bin(&outcome, zeros, size);
    }
    rpc_response(&response, to.msgid, (slice_t){outcome.data, outcome.size});
    zmq_send(self->gateway, to.peer, to.peer_size, ZMQ_SNDMORE);
    zmq_send(self->gateway, &to.origin, sizeof to.origin, ZMQ_SNDMORE);
    zmq_send(self->gateway, response.data, response.size, 0);
    buffer_free(&outcome);
    buffer_free(&response);
    for (int steps = 0; request->state == REQUEST_SENT;)
        step(self, &steps);
}

static void respond(fixture_t *self, const native_request_t *request, received_t to,
                    rpc_code_t code) {
    respond_with(self, request, to, code, REASON_NONE, 0);
}

/* Fails the first request's attempt, and returns its next one. */
static received_t retried(fixture_t *self, received_t attempt, rpc_code_t code) {
    respond(self, &self->first, attempt, code);
    turn(self, PAUSE_MS);
    return receive(self);
}

static void a_write_keeps_its_seq_once_it_may_have_been_applied(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_WRITE);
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
    put(self, &self->first, NATIVE_WRITE);
    self->no_room = true;
    respond_with(self, &self->first, receive(self), RPC_UNAVAILABLE, REASON_NOT_STORABLE, 0);
    assert_true(self->first.state == REQUEST_DEFERRED && self->reserved == LIMIT_TXN_ANSWER_BYTES);
    native_resume(&self->first);
    received_t attempt = receive(self);
    assert_int_equal(attempt.seq, 0);
    respond(self, &self->first, attempt, RPC_TIMEOUT);
    turn(self, PAUSE_MS);
    assert_int_equal(self->answers, 1);
    assert_int_equal(self->code, RPC_TIMEOUT);
}

static void a_write_gives_up_its_seq_however_long_it_has_waited(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_WRITE);
    received_t attempt = receive(self);
    turn(self, LIMIT_REQUEST_TIMEOUT_MS - 1);
    respond_with(self, &self->first, attempt, RPC_UNAVAILABLE, REASON_NOT_STORABLE, 0);
    assert_int_equal(self->answers, 0);
    turn(self, PAUSE_MS);
    attempt = receive(self);
    turn(self, LIMIT_REQUEST_TIMEOUT_MS - 1);
    respond(self, &self->first, attempt, RPC_OK);
    assert_true(self->answers == 1 && self->code == RPC_OK);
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
    received_t later = receive(self);
    assert_memory_not_equal(later.client, open.client, sizeof open.client);
    respond(self, &self->second, later, RPC_OK);
    received_t again = retried(self, open, RPC_TIMEOUT);
    assert_int_equal(again.seq, 1);
    assert_memory_equal(again.client, open.client, sizeof open.client);
    respond(self, &self->first, again, RPC_OK);
    put(self, &self->second, NATIVE_WRITE);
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

static void a_busy_gateway_is_asked_until_it_has_room(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_WRITE);
    for (unsigned seconds = 0; seconds < 3 * NATIVE_GIVE_UP_MS / 1000; seconds++) {
        respond_with(self, &self->first, receive(self), RPC_UNAVAILABLE, REASON_BUSY, 0);
        turn(self, 1000);
    }
    respond(self, &self->first, receive(self), RPC_OK);
    assert_true(self->answers == 1 && self->code == RPC_OK);
}

static received_t deferred_put(fixture_t *self) {
    put(self, &self->first, NATIVE_WRITE);
    received_t attempt = receive(self);
    self->no_room = true;
    respond_with(self, &self->first, attempt, RPC_OK, REASON_NONE, 3000);
    self->no_room = false;
    assert_in_range(self->reserved, 3000, 3100);
    return attempt;
}

static void a_node_that_is_aside_fails_a_request_after_one_pause(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_WRITE);
    respond_with(self, &self->first, receive(self), RPC_UNAVAILABLE, REASON_ASIDE, 0);
    assert_int_equal(self->answers, 0);
    turn(self, PAUSE_MS);
    respond_with(self, &self->first, receive(self), RPC_UNAVAILABLE, REASON_ASIDE, 0);
    assert_true(self->answers == 1 && self->code == RPC_UNAVAILABLE);
}

static void a_result_without_room_is_fetched_again(void **state) {
    fixture_t *self = *state;
    received_t attempt = deferred_put(self);
    turn(self, 10 * (uint64_t) NATIVE_GIVE_UP_MS);
    assert_int_equal(self->answers, 0);
    native_resume(&self->first);
    received_t again = receive(self);
    assert_true(again.seq == attempt.seq && again.origin == self->alice.origin);
    assert_memory_equal(again.client, attempt.client, sizeof again.client);
    respond(self, &self->first, again, RPC_OK);
    assert_true(self->answers == 1 && self->code == RPC_OK);
}

static void a_write_is_not_repeated_after_its_session_may_have_ended(void **state) {
    fixture_t *self = *state;
    (void) deferred_put(self);
    turn(self, SESSION_IDLE_MS);
    native_resume(&self->first);
    turn(self, PAUSE_MS);
    assert_true(self->answers == 1 && self->code == RPC_TIMEOUT);
}

static void the_window_follows_what_has_been_received(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_REPEATABLE);
    respond_with(self, &self->first, receive(self), RPC_OK, REASON_NONE, MEMORY_BYTES / 4);
    assert_int_equal(self->window, MEMORY_BYTES / 4);
    put(self, &self->first, NATIVE_REPEATABLE);
    (void) receive(self);
    assert_int_equal(self->window, MEMORY_BYTES / 4 + self->reserved);
}

static void cancelled_requests_count_until_they_are_answered(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_REPEATABLE);
    received_t oldest = receive(self);
    for (unsigned count = 0; self->first.state == REQUEST_SENT; count++) {
        assert_true(count < MEMORY_BYTES / 100);
        native_cancel(&self->first);
        put_as(self, &self->bob, &self->first, NATIVE_REPEATABLE);
        turn(self, 0);
    }
    respond(self, &self->second, oldest, RPC_OK);
    for (int steps = 0; self->first.state == REQUEST_QUEUED;)
        step(self, &steps);
    assert_int_equal(sender_compare(&self->orphan_sender, &self->alice.sender), 0);
    assert_int_equal(self->first.state, REQUEST_SENT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_open, fixture_close)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_write_keeps_its_seq_once_it_may_have_been_applied),
        TEST(a_refused_write_is_retried_for_a_while),
        TEST(a_write_without_a_seq_is_never_repeated),
        TEST(a_write_gives_up_its_seq_however_long_it_has_waited),
        TEST(later_writes_do_not_push_an_open_one_out_of_the_session),
        TEST(a_silent_connection_is_replaced),
        TEST(a_denial_does_not_hide_that_a_write_may_have_been_applied),
        TEST(a_busy_gateway_is_asked_until_it_has_room),
        TEST(a_node_that_is_aside_fails_a_request_after_one_pause),
        TEST(a_result_without_room_is_fetched_again),
        TEST(a_write_is_not_repeated_after_its_session_may_have_ended),
        TEST(the_window_follows_what_has_been_received),
        TEST(cancelled_requests_count_until_they_are_answered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
