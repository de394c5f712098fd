/* test_etcd_stop.c: a planned stop answers every call that it has accepted, and accepts no call
 * that it has declared as not started. */
#include "tests/unit/etcd/port_fixture.h"

#define PUT "/v3/kv/put"
#define NOTICE_MS 250u
#define SETTLE_MS 500u
#define START_MS 1500u
#define DRAIN_MS 3000u
#define CLOSE_MS 4000u

/* Lets time pass, and continues the stop. */
static server_phase_t stop_after(port_t *port, uint64_t ms) {
    port->now_ms += ms;
    server_phase_t phase = server_stop(port->server, port->now_ms);
    port_run(port);
    return phase;
}

static exchange_t *exchange_lock(client_t *client) {
    exchange_t *self = exchange_new(client, "/v3lockpb.Lock/Lock", NULL, NULL);
    exchange_write(self, "\0\0\0\0\0", 5, true);
    return self;
}

static void a_port_without_connections_stops_at_once(void **state) {
    assert_int_equal(stop_after(*state, 0), SERVER_STOPPED);
}

static void accepted_calls_are_answered_before_streams_end(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_t *watch = exchange_watch(client), *lock = exchange_lock(client);
    exchange_t *put = exchange_put(client);
    assert_int_equal(stop_after(port, 0), SERVER_DRAINING);
    assert_true(client->goaway);
    assert_int_equal(stop_after(port, DRAIN_MS - 100), SERVER_DRAINING);
    assert_int_equal(port->cancelled, 0);
    port_reply(port, port->call, 1);
    assert_contains(put->headers, "grpc-status: 0\n");
    assert_int_equal(stop_after(port, 50), SERVER_CLOSING);
    assert_contains(watch->headers, "grpc-status: 14\n");
    assert_contains(lock->headers, "grpc-status: 14\n");
    assert_true(port->cancelled == 2 && client->finished);
    client_vanish(client);
    assert_int_equal(stop_after(port, 0), SERVER_STOPPED);
    assert_string_equal(port->logged, "");
}

static void a_call_in_transit_is_served_or_never_started(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_watch(client);
    client->stalled = true; /* so the first GOAWAY is not read, and the second is not written */
    stop_after(port, 0);
    exchange_t *early = exchange_put(client);
    stop_after(port, NOTICE_MS);
    exchange_t *late = exchange_put(client);
    assert_int_equal(port->requests, 2);
    client->stalled = false;
    port_reply(port, port->call, 1);
    assert_contains(early->headers, "grpc-status: 0\n");
    assert_true(late->closed && late->reset_code == NGHTTP2_REFUSED_STREAM);
}

static void no_call_starts_too_late_to_be_answered(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_t *early = exchange_new(client, "/etcdserverpb.KV/Put", NULL, NULL);
    exchange_t *late = exchange_new(client, "/etcdserverpb.KV/Put", NULL, NULL);
    stop_after(port, 0);
    stop_after(port, START_MS - 100);
    exchange_write(early, "\0\0\0\0\0", 5, true);
    assert_int_equal(stop_after(port, 100), SERVER_DRAINING);
    assert_contains(late->headers, "grpc-status: 14\n");
    assert_true(late->closed && port->requests == 1);
    port_reply(port, port->call, 1);
    assert_contains(early->headers, "grpc-status: 0\n");
    assert_int_equal(stop_after(port, 50), SERVER_CLOSING);
    assert_string_equal(port->logged, "");
}

static void a_new_lock_has_time_to_succeed(void **state) {
    port_t *port = *state;
    exchange_lock(client_new(port));
    stop_after(port, 0);
    assert_int_equal(stop_after(port, NOTICE_MS), SERVER_DRAINING);
    assert_int_equal(stop_after(port, SETTLE_MS - NOTICE_MS), SERVER_CLOSING);
}

static void http1_closes_after_its_response(void **state) {
    port_t *port = *state;
    client_t *busy = client_new(port), *idle = client_new(port), *silent = client_new(port);
    client_write(idle, "GET /version HTTP/1.1\r\n\r\n");
    port_wait(port, SETTLE_MS);
    stop_after(port, 0);
    client_write(busy, "POST " PUT " HTTP/1.1\r\n\r\nPOST " PUT " HTTP/1.1\r\n\r\n");
    assert_int_equal(stop_after(port, NOTICE_MS), SERVER_DRAINING);
    assert_true(idle->finished && !silent->connection);
    port_reply(port, port->call, 0);
    assert_contains(client_read(busy), "Connection: close\r\nContent-Length: 3\r\n\r\n{}\n");
    assert_true(busy->finished && port->requests == 1);
    assert_int_equal(stop_after(port, 50), SERVER_CLOSING);
    assert_true(busy->connection && !idle->connection);
    stop_after(port, SETTLE_MS);
    assert_int_equal(stop_after(port, 0), SERVER_STOPPED);
}

static void an_http1_stream_ends_with_its_connection(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    client_post(client, "/v3/watch", "", "{}");
    port_send(port, port->call, 0);
    stop_after(port, 0);
    assert_int_equal(stop_after(port, SETTLE_MS), SERVER_CLOSING);
    assert_contains(client_read(client), "\"grpc_code\":14");
    assert_true(client->finished);
}

static void a_slow_reader_gets_all_of_its_response(void **state) {
    port_t *port = *state;
    exchange_t *put = exchange_put(client_new(port));
    put->stalled = true;
    port_reply(port, port->call, 300000);
    stop_after(port, 0);
    assert_int_equal(stop_after(port, CLOSE_MS - 1), SERVER_CLOSING);
    exchange_resume(put);
    assert_contains(put->headers, "grpc-status: 0\n");
    assert_true(put->body.size > 300000);
}

static void no_call_and_no_client_holds_up_a_stop(void **state) {
    port_t *port = *state;
    client_t *deaf = client_new(port);
    exchange_watch(deaf);
    deaf->stalled = true;
    exchange_t *put = exchange_put(client_new(port));
    stop_after(port, 0);
    assert_int_equal(stop_after(port, DRAIN_MS), SERVER_CLOSING);
    assert_contains(put->headers, "grpc-status: 14\n");
    assert_contains(port->logged, "stopping with calls that are unanswered");
    assert_int_equal(stop_after(port, CLOSE_MS - DRAIN_MS), SERVER_STOPPED);
    assert_non_null(deaf->connection);
}

/* ---- a node that does not serve ---- */

static void stay(port_t *port, availability_t availability, uint64_t ms) {
    for (uint64_t end_ms = port->now_ms + ms; port->now_ms < end_ms; port_run(port)) {
        port->now_ms += 50;
        server_set_availability(port->server, availability, port->now_ms);
    }
}

static void grpc_waits_while_the_node_starts(void **state) {
    port_t *port = *state;
    stay(port, AVAILABILITY_STARTING, 50);
    client_t *client = client_new(port);
    exchange_put(client);
    stay(port, AVAILABILITY_STARTING, 1000);
    assert_true(client->connection && port->requests == 0);
    stay(port, AVAILABILITY_SERVING, 50);
    assert_int_equal(port->requests, 1);
}

static void stepping_aside_ends_only_the_earlier_connections(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_t *watch = exchange_watch(client), *put = exchange_put(client);
    call_t *put_call = port->call;
    stay(port, AVAILABILITY_LEFT_BEHIND, 1000);
    assert_true(client->goaway);
    client_t *later = client_new(port);
    client_post(later, "/v3/kv/range", "", "{}");
    port_reply(port, put_call, 1);
    assert_contains(put->headers, "grpc-status: 0\n");
    stay(port, AVAILABILITY_LEFT_BEHIND, CLOSE_MS);
    assert_contains(watch->headers, "grpc-status: 14\n");
    assert_true(!client->connection && later->connection && port->cancelled == 1);
    stay(port, AVAILABILITY_SERVING, 50);
    exchange_put(client_new(port));
    assert_int_equal(port->requests, 4);
}

static void a_node_that_is_aside_takes_no_grpc_and_no_streams(void **state) {
    port_t *port = *state;
    stay(port, AVAILABILITY_NOT_MEMBER, 50);
    client_t *grpc = client_new(port), *json = client_new(port);
    exchange_put(grpc);
    client_post(json, "/v3/watch", "", "{}");
    assert_string_equal(client_read(json), "");
    assert_true(json->finished);
    client_t *probe = client_new(port);
    client_write(probe, "GET /readyz HTTP/1.1\r\n\r\n");
    assert_contains(client_read(probe), "it was removed");
    assert_true(!grpc->connection && port->requests == 0);
}

static void a_stop_may_begin_while_the_node_steps_aside(void **state) {
    port_t *port = *state;
    exchange_put(client_new(port));
    stay(port, AVAILABILITY_LEFT_BEHIND, 1000);
    client_post(client_new(port), PUT, "", "{}");
    assert_int_equal(stop_after(port, 0), SERVER_DRAINING);
    server_set_availability(port->server, AVAILABILITY_SERVING, port->now_ms + CLOSE_MS);
    assert_int_equal(stop_after(port, CLOSE_MS), SERVER_STOPPED);
    assert_int_equal(port->cancelled, 2);
}

static void watches_and_renewals_end_with_the_notice(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_t *watch = exchange_watch(client), *lock = exchange_lock(client);
    exchange_t *renewal = exchange_new(client, "/etcdserverpb.Lease/LeaseKeepAlive", NULL, NULL);
    exchange_write(renewal, "\0\0\0\0\0", 5, false);
    exchange_t *put = exchange_put(client);
    stay(port, AVAILABILITY_LEFT_BEHIND, 50);
    assert_true(client->goaway);
    assert_contains(watch->headers, "grpc-status: 14\n");
    assert_contains(renewal->headers, "grpc-status: 14\n");
    stay(port, AVAILABILITY_LEFT_BEHIND, DRAIN_MS - 100);
    assert_false(lock->closed || put->closed);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        PORT_TEST(a_port_without_connections_stops_at_once),
        PORT_TEST(accepted_calls_are_answered_before_streams_end),
        PORT_TEST(a_call_in_transit_is_served_or_never_started),
        PORT_TEST(no_call_starts_too_late_to_be_answered),
        PORT_TEST(a_new_lock_has_time_to_succeed),
        PORT_TEST(http1_closes_after_its_response),
        PORT_TEST(an_http1_stream_ends_with_its_connection),
        PORT_TEST(a_slow_reader_gets_all_of_its_response),
        PORT_TEST(no_call_and_no_client_holds_up_a_stop),
        PORT_TEST(grpc_waits_while_the_node_starts),
        PORT_TEST(stepping_aside_ends_only_the_earlier_connections),
        PORT_TEST(a_node_that_is_aside_takes_no_grpc_and_no_streams),
        PORT_TEST(a_stop_may_begin_while_the_node_steps_aside),
        PORT_TEST(watches_and_renewals_end_with_the_notice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
