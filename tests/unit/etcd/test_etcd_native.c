/* test_etcd_native.c: the retries and the queues of the services' native client, against a scripted
 * gateway. Time passes only when a test says so. */
#include <stdlib.h>

#include "actors/etcd/services/native.h"
#include "actors/etcd/services/watch/upstream_watch.h"
#include "broker/error.h"
#include "broker/limits.h"
#include "tests/support/test.h"

#define PAUSE_MS 100u /* longer than the client's pauses */
#define MEMORY_BYTES (64u << 10)

/* A request as the gateway has received it. */
typedef struct received {
    uint32_t msgid;
    uint64_t seq;
    uint64_t origin;
    sender_t sender;
    uint8_t client[16];
    uint64_t from;
} received_t;

typedef struct fixture {
    received_t last;
    unsigned unread; /* requests since the last `receive` */
    bool refusing;   /* the gateway responds at once */
    timeouts_t timeouts;
    native_t *native;
    unsigned answers;
    rpc_code_t code; /* of the last answer */
    native_request_t first, second;
    sender_t orphan_sender;
    bool no_room;
    size_t reserved;
    requester_t alice, bob;
} fixture_t;

static void answered(void *hint, const native_answer_t *answer) {
    fixture_t *self = hint;
    self->answers++;
    self->code = answer->code;
}

static int deliver(fixture_t *self, uint32_t msgid, rpc_code_t code, rpc_reason_t reason,
                   size_t size) {
    static uint8_t zeros[LIMIT_PAGE_BYTES];
    buffer_t outcome = {0}, response = {0};
    if (code) {
        rpc_failure_because(&outcome, code, reason, "scripted");
    } else {
        rpc_success(&outcome);
        pack_bin(&outcome, zeros, size);
    }
    rpc_response(&response, msgid, (slice_t){outcome.data, outcome.size});
    int rc = native_deliver(self->native, (slice_t){response.data, response.size}, NULL);
    buffer_free(&outcome);
    buffer_free(&response);
    return rc;
}

static void gateway_take(void *hint, const requester_t *requester, const buffer_t *message) {
    fixture_t *self = hint;
    request_t request;
    rpc_error_t error;
    assert_int_equal(request_decode((slice_t){message->data, message->size}, &request, &error), 0);
    self->last = (received_t){request.msgid,     request.seq, requester->origin,
                              requester->sender, {0},         request.from};
    if (request.client.size == sizeof self->last.client)
        memcpy(self->last.client, request.client.data, request.client.size);
    self->unread++;
    if (self->refusing)
        assert_int_equal(deliver(self, request.msgid, RPC_TOO_LARGE, REASON_NONE, 0), 0);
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
    self->native = native_new(&(native_options_t){.gateway = {self, gateway_take},
                                                  .max_request_bytes = LIMIT_REQUEST_MIN_BYTES,
                                                  .memory_bytes = MEMORY_BYTES,
                                                  .timeouts = &self->timeouts,
                                                  .hint = self,
                                                  .orphaned = orphaned});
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
    free(self);
    return 0;
}

static void turn(fixture_t *self, uint64_t elapsed_ms) {
    self->timeouts.now_ms += elapsed_ms;
    native_receive(self->native);
    timeouts_run(&self->timeouts);
    native_send(self->native);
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
    turn(self, 0);
    assert_int_equal(self->unread, 1);
    self->unread = 0;
    return self->last;
}

static void respond_with(fixture_t *self, const native_request_t *request, received_t to,
                         rpc_code_t code, rpc_reason_t reason, size_t size) {
    assert_int_equal(deliver(self, to.msgid, code, reason, size), 0);
    turn(self, 0);
    assert_int_not_equal(request->state, REQUEST_SENT);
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

static void a_late_response_answers_no_other_request(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_WRITE);
    received_t late = receive(self);
    turn(self, NATIVE_GIVE_UP_MS);
    assert_int_equal(self->code, RPC_TIMEOUT);
    put(self, &self->first, NATIVE_WRITE);
    received_t next = receive(self);
    respond(self, &self->second, late, RPC_OK);
    assert_int_equal(self->answers, 1);
    respond(self, &self->first, next, RPC_OK);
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

static void a_large_response_ends_the_turn_and_keeps_only_large_ones_out(void **state) {
    fixture_t *self = *state;
    put(self, &self->first, NATIVE_REPEATABLE);
    uint32_t msgid = receive(self).msgid;
    assert_int_equal(deliver(self, 0, RPC_OK, REASON_NONE, LIMIT_PAGE_BYTES), 0);
    assert_int_equal(deliver(self, 0, RPC_OK, REASON_NONE, 5000), DRAX_EAGAIN);
    assert_int_equal(deliver(self, msgid, RPC_OK, REASON_NONE, 100), 0);
    turn(self, 0);
    assert_true(self->answers == 0 && native_busy(self->native));
    assert_int_equal(deliver(self, 0, RPC_OK, REASON_NONE, 5000), 0);
    turn(self, 0);
    assert_true(self->answers == 1 && !native_busy(self->native));
}

static void a_full_inbox_still_takes_an_immediate_refusal(void **state) {
    fixture_t *self = *state;
    for (unsigned count = 0; deliver(self, 0, RPC_OK, REASON_NONE, 0) == 0; count++)
        assert_true(count < 10000);
    self->refusing = true;
    put(self, &self->first, NATIVE_WRITE);
    native_send(self->native);
    turn(self, 0);
    assert_int_equal(self->answers, 0);
    while (native_busy(self->native))
        turn(self, 0);
    assert_true(self->answers == 1 && self->code == RPC_TOO_LARGE);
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
    assert_int_equal(sender_compare(&self->orphan_sender, &self->alice.sender), 0);
    assert_int_equal(self->first.state, REQUEST_SENT);
}

static void a_withdrawn_watch_continues_where_it_was(void **state) {
    static const upstream_watch_handler_t handler;
    fixture_t *self = *state;
    upstream_watches_t watches = {.native = self->native};
    upstream_watch_t watch = {.watches = &watches,
                              .requester = &self->alice,
                              .handler = &handler,
                              .span = {.start = slice_of_text("k"), .single = true}};
    upstream_watch_resume(&watch);
    respond(self, &watch.request, receive(self), RPC_OK);
    buffer_t note = {0};
    map_t map = map_begin(&note);
    map_str(&map, "denied", "the policy has changed");
    map_uint(&map, "compacted", 7);
    fields_t fields;
    assert_true(fields_open(&fields, (slice_t){note.data, note.size}));
    upstream_watches_notified(&watches, watch.id, &fields);
    uint64_t from = receive(self).from;
    upstream_watch_close(&watch);
    upstream_watches_free(&watches);
    buffer_free(&note);
    assert_int_equal(from, 7);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_open, fixture_close)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_write_keeps_its_seq_once_it_may_have_been_applied),
        TEST(a_refused_write_is_retried_for_a_while),
        TEST(a_write_without_a_seq_is_never_repeated),
        TEST(a_write_gives_up_its_seq_however_long_it_has_waited),
        TEST(later_writes_do_not_push_an_open_one_out_of_the_session),
        TEST(a_late_response_answers_no_other_request),
        TEST(a_denial_does_not_hide_that_a_write_may_have_been_applied),
        TEST(a_busy_gateway_is_asked_until_it_has_room),
        TEST(a_node_that_is_aside_fails_a_request_after_one_pause),
        TEST(a_result_without_room_is_fetched_again),
        TEST(a_write_is_not_repeated_after_its_session_may_have_ended),
        TEST(a_large_response_ends_the_turn_and_keeps_only_large_ones_out),
        TEST(a_full_inbox_still_takes_an_immediate_refusal),
        TEST(cancelled_requests_count_until_they_are_answered),
        TEST(a_withdrawn_watch_continues_where_it_was),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
