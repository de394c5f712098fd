/* test_etcd_grpc.c: calls over HTTP/2: their course, flow control, and the limits on them. */
#include <stdlib.h>

#include "tests/unit/etcd/port_fixture.h"

#define PUT "/etcdserverpb.KV/Put"
#define MIB ((size_t) 1 << 20)

static void a_call_gets_its_response_or_its_error(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_t *good = exchange_put(client);
    call_t *first = port->call;
    exchange_t *bad = exchange_put(client);
    assert_int_equal(first->method, ETCD_METHOD_PUT);
    assert_int_equal(first->connection, port->call->connection);
    call_fail(port->call, GRPC_NOT_FOUND, "100%% \xc3\xa9\n");
    port_reply(port, first, 1);
    assert_contains(good->headers, "grpc-status: 0\n");
    assert_int_equal(good->body.size, 8);
    assert_memory_equal(good->body.data, "\0\0\0\0\x03\x2a\x01\0", 8);
    assert_contains(bad->headers, "grpc-status: 5\ngrpc-message: 100%25 %C3%A9%0A\n");
    assert_true(good->closed && bad->closed && port->cancelled == 0);
    assert_int_equal(metric_get(&port->stats.answers[GRPC_NOT_FOUND]), 1);
    assert_int_equal(metric_get(&port->stats.streams), 0);
}

static void bad_requests_never_reach_the_services(void **state) {
    static const struct {
        const char *path, *body;
        size_t size;
        bool ends;
        const char *wanted;
    } cases[] = {
        {PUT, "\0\0\x10\0\0", 5, false, "3\ngrpc-message: etcdserver: request is too large"},
        {PUT, "\1\0\0\0\0", 5, true, "12\ngrpc-message: drax: a request can be compressed only"},
        {PUT, "\0\0\0\0\2a", 6, true, "the request is incomplete"},
        {PUT, "", 0, true, "exactly one request"},
        {PUT, "\0\0\0\0\0\0\0\0\0\0", 10, true, "exactly one request"},
        {PUT, "\0\0\0\0\2\x3e\1", 7, true, "3\ngrpc-message: drax: the request is not valid"},
        {"/etcdserverpb.KV/Get", "", 0, false, "12\ngrpc-message: drax: there is no such"},
        {"/v3/kv/put", "", 0, false, "no such gRPC method"},
        {"/etcdserverpb.Maintenance/Hash", "", 0, false, "use HashKV"},
        {"/etcdserverpb.Maintenance/Downgrade", "", 0, false, "drax-cli upgrade"},
    };
    port_t *port = *state;
    client_t *client = client_new(port);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        exchange_t *exchange = exchange_new(client, cases[i].path, NULL, NULL);
        exchange_write(exchange, cases[i].body, cases[i].size, cases[i].ends);
        assert_contains(exchange->headers, cases[i].wanted);
        assert_true(exchange->closed);
    }
    assert_int_equal(port->requests, 0);
}

static void json_is_served_over_http2(void **state) {
    port_t *port = *state;
    exchange_t *exchange =
        exchange_new(client_new(port), "/v3/kv/put", "content-type", "application/json");
    exchange_write(exchange, "{}", 2, true);
    port_reply(port, port->call, 3);
    assert_contains(exchange->headers, ":status: 200\n");
    assert_int_equal(exchange->body.size, 17);
    assert_memory_equal(exchange->body.data, "{\"value\":\"AAAA\"}\n", 17);
}

static void metadata_is_followed(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_write(exchange_new(client, PUT, "hasleader", "true"), "\0\0\0\0\0", 5, true);
    assert_true(port->call->needs_leader);
    exchange_t *timed = exchange_new(client, PUT, "grpc-timeout", "1999999u");
    exchange_write(timed, "\0\0\0\0\0", 5, true);
    assert_false(port->call->needs_leader);
    assert_int_equal(port->call->deadline_ms, port->now_ms + 2000);
    port_wait(port, 1999);
    assert_int_equal(port->cancelled, 0);
    port_wait(port, BOUND_SWEEP_MS);
    assert_int_equal(port->cancelled, 1);
    assert_contains(timed->headers, "grpc-status: 4\n");
    assert_contains(exchange_new(client, PUT, "grpc-timeout", "5x")->headers, "malformed");
    assert_contains(exchange_new(client, PUT, "origin", "null")->headers, "grpc-status: 7\n");
}

static void a_stream_outlives_its_requests_but_not_its_client(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_t *watch = exchange_watch(client);
    exchange_write(watch, "\0\0", 2, false);
    exchange_write(watch, "\0\0\0", 3, true);
    assert_true(port->requests == 2 && port->requests_ended == 1);
    port_wait(port, 10 * (uint64_t) BOUND_REQUEST_MS);
    port_send(port, port->call, 1);
    assert_true(watch->body.size == 8 && !watch->closed);
    exchange_watch(client);
    exchange_cancel(watch);
    assert_int_equal(port->cancelled, 1);
    client_vanish(client);
    assert_int_equal(port->cancelled, 2);
    assert_int_equal(metric_get(&port->stats.streams), 0);
}

static void thousands_of_watches_may_be_cancelled(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    for (unsigned i = 0; i < 3000; i++)
        exchange_cancel(exchange_watch(client));
    assert_true(port->cancelled == 3000 && !client->goaway);
}

static void a_slow_stream_holds_back_only_itself(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_t *slow = exchange_watch(client);
    call_t *watch = port->call;
    slow->stalled = true;
    port_send(port, watch, CALL_CONGESTED_BYTES);
    assert_true(call_congested(watch));
    exchange_write(slow, "\0\0\0\0\0", 5, false);
    assert_int_equal(port->requests, 1);
    exchange_t *other = exchange_put(client);
    port_reply(port, port->call, MIB);
    assert_true(other->closed && other->body.size > MIB);
    assert_int_equal(port->drained, 0);
    exchange_resume(slow);
    assert_true(port->drained == 1 && port->requests == 3);
    assert_true(slow->body.size > CALL_CONGESTED_BYTES);
}

static void a_paused_stream_stops_its_sender(void **state) {
    port_t *port = *state;
    exchange_t *watch = exchange_watch(client_new(port));
    const size_t count = 300000; /* empty messages, more than a window holds */
    uint8_t *messages = calloc(count, 5);
    call_pause(port->call, true);
    exchange_write(watch, messages, count * 5, false);
    free(messages);
    assert_int_equal(port->requests, 1);
    assert_in_range(watch->uploaded, 1, BOUND_STREAM_WINDOW_BYTES + 5);
    call_pause(port->call, false);
    port_run(port);
    assert_int_equal(port->requests, count + 1);
}

static void calls_are_limited(void **state) {
    port_t *port = *state;
    client_t *clients[] = {client_new(port), client_new(port), client_new(port)};
    exchange_t *first = exchange_watch(clients[0]);
    for (unsigned i = 1; i < PORT_MAX_CALLS; i++)
        exchange_watch(clients[i % 3]);
    assert_int_equal(nghttp2_session_get_remote_settings(clients[0]->session,
                                                         NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS),
                     PORT_CONNECTION_CALLS);
    assert_contains(exchange_put(clients[2])->headers,
                    "8\ngrpc-message: drax: too many open calls; this node allows 272\n");
    exchange_cancel(first);
    exchange_put(clients[2]);
    assert_int_equal(port->requests, PORT_MAX_CALLS + 1);
}

/* Opens calls for the owner until one is beyond its share, and returns how many were within. */
static unsigned share_fill(port_t *port, uint64_t owner, bool logged_in) {
    client_t *clients[] = {client_new(port), client_new(port), client_new(port)};
    for (unsigned count = 0; count < PORT_MAX_CALLS; count++) {
        exchange_t *watch = exchange_watch(clients[count % 3]);
        assert_true(call_admit(port->call, logged_in ? owner : 0));
        if (!call_set_owner(port->call, owner)) {
            exchange_cancel(watch);
            return count;
        }
    }
    return PORT_MAX_CALLS;
}

static void one_login_gets_all_calls_but_a_reserve(void **state) {
    const unsigned reserve = PORT_MAX_CALLS / 16;
    assert_int_equal(share_fill(*state, 'a', true), PORT_MAX_CALLS - reserve);
    assert_int_equal(share_fill(*state, 'b', true), (reserve + 1) / 2);
}

static void a_client_without_a_login_gets_half_of_the_calls(void **state) {
    assert_int_equal(share_fill(*state, 'a', false), PORT_MAX_CALLS / 2);
}

static void a_call_that_sends_nothing_makes_room(void **state) {
    port_t *port = *state;
    client_t *clients[] = {client_new(port), client_new(port), client_new(port)};
    exchange_t *watch = exchange_watch(clients[0]);
    exchange_t *oldest = exchange_new(clients[1], "/etcdserverpb.Watch/Watch", NULL, NULL);
    for (unsigned i = 2; i < PORT_MAX_CALLS; i++)
        exchange_new(clients[i % 3], "/etcdserverpb.Watch/Watch", NULL, NULL);
    assert_contains(exchange_put(clients[2])->headers, "too many open calls");
    port_wait(port, BOUND_GRACE_MS);
    exchange_put(clients[2]);
    assert_true(port->requests == 2 && oldest->closed && !watch->closed);
    assert_int_equal(metric_get(&port->stats.streams), PORT_MAX_CALLS);
}

static void a_connection_whose_calls_send_nothing_is_idle(void **state) {
    port_t *port = *state;
    for (unsigned i = 1; i < PORT_MAX_CONNECTIONS; i++)
        exchange_watch(client_new(port));
    client_t *silent = client_new(port);
    exchange_new(silent, "/etcdserverpb.Watch/Watch", NULL, NULL);
    port_wait(port, BOUND_GRACE_MS);
    exchange_put(client_new(port));
    assert_true(!silent->connection && port->requests == PORT_MAX_CONNECTIONS && !port->cancelled);
}

static void the_token_stays_with_its_call(void **state) {
    static char too_long[CALL_TOKEN_BYTES + 1];
    memset(too_long, 'x', CALL_TOKEN_BYTES);
    const char *const cases[][3] = {
        {"token", "a.1", "a.1"},
        {"authorization", "b.2", "b.2"},
        {"authorization", "bearer c", "c"},
        {"grpc-metadata-token", "d", "d"},
        {"other", "e", ""},
        {"token", "f\tg", "?"},
        {"token", too_long + 1, too_long + 1},
        {"token", too_long, "?"},
    };
    port_t *port = *state;
    client_t *client = client_new(port);
    const call_t *calls[sizeof cases / sizeof *cases];
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        exchange_write(exchange_new(client, "/etcdserverpb.Watch/Watch", cases[i][0], cases[i][1]),
                       "\0\0\0\0", 5, false);
        calls[i] = port->call;
    }
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_string_equal(calls[i]->token, cases[i][2]);
        assert_string_equal(calls[i]->peer, "192.0.2.7");
        assert_false(calls[i]->certified || calls[i]->probe);
    }
}

static void headers_are_limited_and_counted(void **state) {
    port_t *port = *state;
    static char value[BOUND_HEAD_BYTES + 1];
    memset(value, 'x', BOUND_HEAD_BYTES);
    assert_contains(exchange_new(client_new(port), PUT, "name", value)->headers,
                    "the headers are larger than 16 KiB");
    assert_int_equal(metric_get(&port->stats.buffered_bytes), 0);
    /* A greeting, and the first byte of a HEADERS frame of 16 KiB. */
    static const char start[] = NGHTTP2_CLIENT_MAGIC "\0\0\0\4\0\0\0\0\0\0\x40\0\1\0\0\0\0\1\x83";
    connection_receive(client_new(port)->connection,
                       (slice_t){(const uint8_t *) start, sizeof start - 1}, port->now_ms);
    port_run(port);
    assert_true(metric_get(&port->stats.buffered_bytes) >= BOUND_HEAD_BYTES);
}

static void stopping_tells_clients_to_go_elsewhere(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_t *watch = exchange_watch(client);
    server_end_calls(port->server, port->now_ms);
    port_run(port);
    assert_contains(watch->headers, "grpc-status: 14\n");
    server_end_connections(port->server);
    port_run(port);
    assert_true(port->cancelled == 1 && client->goaway && !client->connection);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        PORT_TEST(a_call_gets_its_response_or_its_error),
        PORT_TEST(bad_requests_never_reach_the_services),
        PORT_TEST(json_is_served_over_http2),
        PORT_TEST(metadata_is_followed),
        PORT_TEST(a_stream_outlives_its_requests_but_not_its_client),
        PORT_TEST(thousands_of_watches_may_be_cancelled),
        PORT_TEST(a_slow_stream_holds_back_only_itself),
        PORT_TEST(a_paused_stream_stops_its_sender),
        PORT_TEST(calls_are_limited),
        PORT_TEST(one_login_gets_all_calls_but_a_reserve),
        PORT_TEST(a_client_without_a_login_gets_half_of_the_calls),
        PORT_TEST(a_call_that_sends_nothing_makes_room),
        PORT_TEST(a_connection_whose_calls_send_nothing_is_idle),
        PORT_TEST(the_token_stays_with_its_call),
        PORT_TEST(headers_are_limited_and_counted),
        PORT_TEST(stopping_tells_clients_to_go_elsewhere),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
