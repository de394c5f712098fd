/* test_etcd_http.c: JSON over HTTP/1, and the limits on connections. */
#include "tests/unit/etcd/port_fixture.h"

#define PUT "/v3/kv/put"
#define JSON "Content-Type: application/json\r\n"

static void a_request_may_arrive_byte_by_byte(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    const char *text = "POST /v3beta/kv/lease/revoke?x=1 HTTP/1.1\r\nEmpty:\r\nHost: [::1]:1\r\n"
                       "Grpc-Metadata-hasleader: true\r\nTransfer-Encoding: chunked\r\n\r\n"
                       "1\r\n{\r\n7\r\n\"ID\":1}\r\n0\r\n\r\n";
    for (; *text; text++) {
        assert_int_equal(port->requests, 0);
        client_write(client, (char[]){*text, '\0'});
    }
    assert_true(port->call->method == ETCD_METHOD_LEASE_REVOKE && port->call->needs_leader);
    port_reply(port, port->call, 0);
    assert_string_equal(client_read(client),
                        "HTTP/1.1 200 OK\r\n" JSON "Content-Length: 3\r\n\r\n{}\n");
    assert_false(client->finished);
}

static void pipelined_requests_wait_for_their_turn(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    client_write(client, "POST " PUT " HTTP/1.1\r\n\r\nGET /version HTTP/1.1\r\n\r\n"
                         "POST " PUT " HTTP/1.0\r\n\r\n");
    assert_int_equal(port->requests, 1);
    assert_int_equal(connection_state(client->connection), CONNECTION_WAITING);
    call_fail(port->call, GRPC_NOT_FOUND, "no");
    port_run(port);
    const char *text = client_read(client);
    assert_contains(text, "{\"error\":\"no\",\"code\":5,\"message\":\"no\"}\nHTTP/1.1 200");
    assert_contains(text, "\"etcdcluster\":\"3.5.0\"");
    assert_int_equal(port->requests, 2);
    port_reply(port, port->call, 0);
    assert_true(client->finished);
    port_wait(port, BOUND_LINGER_MS);
    assert_null(client->connection);
}

static void a_turn_answers_one_scrape(void **state) {
    static const char request[] = "GET /metrics HTTP/1.1\r\n\r\n";
    port_t *port = *state;
    client_t *clients[] = {client_new(port), client_new(port)};
    for (size_t i = 0; i < 2; i++)
        connection_receive(clients[i]->connection,
                           (slice_t){(const uint8_t *) request, strlen(request)}, port->now_ms);
    server_turn(port->server, port->now_ms);
    assert_true(connection_output(clients[0]->connection).size > 0);
    assert_int_equal(connection_output(clients[1]->connection).size, 0);
    port_run(port);
    assert_contains(client_read(clients[1]), "Content-Type: text/plain");
    assert_int_equal(port->requests, 0);
}

static void a_stream_sends_one_message_in_each_chunk(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    client_post(client, "/v3/watch", "", "{} {\"progress_request\":{}}\n");
    assert_true(port->requests == 2 && port->requests_ended == 1);
    port_send(port, port->call, 0);
    assert_contains(client_read(client), "chunked\r\n\r\ne\r\n{\"result\":{}}\n\r\n");
    port_send(port, port->call, 300000); /* 400,000 digits and 24 other characters */
    assert_contains(client_read(client), "61a98\r\n{\"result\":{\"value\":\"AAAA");
    call_fail(port->call, GRPC_UNAVAILABLE, "gone");
    port_run(port);
    assert_contains(client_read(client),
                    "{\"error\":{\"grpc_code\":14,\"http_code\":503,\"http_status\":\"Service "
                    "Unavailable\",\"message\":\"gone\"}}\n\r\n0\r\n\r\n");
}

static void health_is_a_read(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    client_write(client, "GET /health HTTP/1.1\r\nHost: any.example\r\n\r\n");
    assert_true(port->call->method == ETCD_METHOD_RANGE && port->call->probe);
    port_reply(port, port->call, 0);
    assert_contains(client_read(client), "{\"health\":\"true\"");
    client_write(client, "HEAD /readyz HTTP/1.1\r\n\r\n");
    call_fail(port->call, GRPC_INTERNAL, "why");
    port_run(port);
    assert_string_equal(client_read(client),
                        "HTTP/1.1 503 Service Unavailable\r\n" JSON "Content-Length: 34\r\n\r\n");
}

/* llhttp is stricter than http-parser, and must not refuse what ordinary clients send. */
static void both_parsers_accept_the_same_requests(void **state) {
    static const char *const requests[] = {
        "GET /version HTTP/1.0\n\n",
        "GET /version HTTP/1.1\nHost: a\nEmpty:\nBlank:  \n\n",
        "\r\nGET /version?a=%20|{} HTTP/1.1\r\nName:\t\xc3\xa4 \r\n\r\n",
        "GET /version HTTP/1.1\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n\r\n",
        "GET /version HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0;a=b\r\nLate: 1\r\n\r\n",
    };
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        client_t *client = client_new(*state);
        client_write(client, requests[i]);
        assert_contains(client_read(client), "HTTP/1.1 200 OK");
    }
}

static void a_token_belongs_to_one_request(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    client_post(client, PUT, "Authorization: Bearer a.1\r\n", "{}");
    assert_string_equal(port->call->token, "a.1");
    port_reply(port, port->call, 0);
    client_post(client, PUT, "", "{}");
    assert_string_equal(port->call->token, "");
}

static void bad_requests_never_reach_the_services(void **state) {
    static const char *const cases[][4] = {
        {PUT, "Origin: http://localhost\r\n", "{}", "403 Forbidden"},
        {PUT, "Host: page.example\r\nOrigin: http://page.example\r\n", "{}", "403 Forbidden"},
        {PUT, "Content-Encoding: gzip\r\n", "{}", "415 Unsupported"},
        {PUT, "", "{} {}", "exactly one request"},
        {PUT, "", "{\"key\":", "the request is incomplete"},
        {PUT, "", "key=1", "must be a JSON object"},
        {"/v2/keys", "", "", "404 Not Found"},
        {"/etcdserverpb.KV/Put", "Content-Type: application/grpc\r\n", "", "404 Not Found"},
        {"/version", "", "", "Allow: GET, HEAD"},
        {"/v3/maintenance/downgrade", "", "{}", "501 Not Implemented"},
    };
    port_t *port = *state;
    client_t *client = client_new(port);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        client_post(client, cases[i][0], cases[i][1], cases[i][2]);
        assert_contains(client_read(client), cases[i][3]);
    }
    client_write(client, "GET " PUT " HTTP/1.1\r\n\r\n");
    assert_contains(client_read(client), "Allow: POST");
    assert_int_equal(port->requests, 0);
    client_post(client, PUT, "Host: any.example:2379\r\nUpgrade: h2c\r\nConnection: upgrade\r\n",
                "{}");
    assert_int_equal(port->requests, 1);
}

static void refused_check(port_t *port, const char *request, const char *wanted) {
    client_t *client = client_new(port);
    client_write(client, request);
    const char *text = client_read(client);
    assert_contains(text, wanted);
    assert_contains(text, "Connection: close");
    assert_null(strstr(text, "Continue"));
    assert_true(client->finished && port->requests == 0);
}

static void a_refusal_does_not_wait_for_the_rest(void **state) {
    port_t *port = *state;
    static char long_header[2 * BOUND_HEAD_BYTES] = "GET /version HTTP/1.1\r\nName: ";
    memset(long_header + strlen(long_header), 'x', BOUND_HEAD_BYTES);
    refused_check(port, long_header, "431 Request Header");
    static char endless[100000] = "GET /version HTTP/1.1\r\nName:";
    memset(endless + strlen(endless), ' ', sizeof endless - strlen(endless) - 1);
    refused_check(port, endless, "400 Bad Request");
    refused_check(port, "\x16\x03\x01", "400 Bad Request");
    assert_contains(port->logged, "this address has no TLS");
    refused_check(port, "POST " PUT " HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nx",
                  "malformed");
    refused_check(
        port, "POST " PUT " HTTP/1.1\r\nContent-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n",
        "malformed");
    refused_check(port,
                  "POST " PUT " HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 999999\r\n\r\n",
                  "request is too large");
    client_t *client = client_new(port);
    client_write(client,
                 "POST " PUT " HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
    assert_string_equal(client_read(client), "HTTP/1.1 100 Continue\r\n\r\n");
}

static void unfinished_requests_time_out(void **state) {
    port_t *port = *state;
    client_t *silent = client_new(port), *in_head = client_new(port), *in_body = client_new(port);
    client_t *idle = client_new(port), *waiting = client_new(port);
    client_write(in_head, "GET /version HTTP/1.1\r\n\r\nGET /ver");
    client_write(in_body, "POST " PUT " HTTP/1.1\r\nContent-Length: 2\r\n\r\n{");
    client_write(idle, "GET /version HTTP/1.1\r\n\r\n");
    client_post(waiting, "/v3/lock/lock", "", "{}");
    port_wait(port, BOUND_REQUEST_MS - BOUND_SWEEP_MS);
    assert_true(silent->connection && in_head->connection && !in_body->finished);
    port_wait(port, BOUND_SWEEP_MS);
    assert_true(!silent->connection && !in_head->connection && in_body->finished);
    assert_contains(client_read(in_body), "408 Request Timeout");
    assert_true(idle->connection && waiting->connection && port->cancelled == 0);
}

static void connections_are_limited(void **state) {
    port_t *port = *state;
    client_t *idle = client_new(port);
    for (unsigned i = 1; i < PORT_MAX_CONNECTIONS; i++)
        client_post(client_new(port), "/v3/watch", "", "{}");
    client_t *refused = client_new(port);
    client_post(refused, PUT, "", "{}");
    assert_contains(client_read(refused), "too many connections; this node allows 8");
    assert_contains(exchange_put(client_new(port))->headers, "grpc-status: 14\n");
    for (unsigned i = 2; i < BOUND_SURPLUS_CONNECTIONS; i++)
        assert_non_null(client_new(port)->connection);
    assert_null(client_new(port)->connection);
    port_wait(port, BOUND_LINGER_MS);
    assert_int_equal(metric_get(&port->stats.connections), PORT_MAX_CONNECTIONS);
    client_post(client_new(port), PUT, "", "{}");
    assert_true(!idle->connection && port->requests == PORT_MAX_CONNECTIONS);
}

/* A new connection with a watch of the user, which is one letter, or empty for no login. */
static client_t *watcher_new(port_t *port, const char *user) {
    char header[32];
    client_t *client = client_new(port);
    (void) snprintf(header, sizeof header, "Authorization: %s\r\n", user);
    client_post(client, "/v3/watch", user[0] ? header : "", "{}");
    return client;
}

static bool is_admitted(port_t *port, const char *user) {
    unsigned before = port->requests;
    watcher_new(port, user);
    return port->requests > before;
}

static void a_user_gives_way_only_to_a_user_who_holds_fewer(void **state) {
    port_t *port = *state;
    client_t *modest = watcher_new(port, "c");
    port_reply(port, port->call, 1);
    client_t *busy = watcher_new(port, "a"), *idle = watcher_new(port, "a");
    port_reply(port, port->call, 1);
    client_t *anonymous = watcher_new(port, "");
    for (unsigned i = 4; i < PORT_MAX_CONNECTIONS; i++)
        assert_true(is_admitted(port, "a"));
    port_wait(port, BOUND_GRACE_MS);
    assert_false(is_admitted(port, ""));
    assert_true(is_admitted(port, "b") && !anonymous->connection && idle->connection);
    assert_true(is_admitted(port, "b") && !idle->connection && busy->connection);
    assert_true(is_admitted(port, "b") && !busy->connection);
    assert_false(is_admitted(port, "b") || is_admitted(port, "a")); /* they hold three and four */
    port_wait(port, BOUND_REQUEST_MS);
    assert_int_equal(metric_get(&port->stats.connections), PORT_MAX_CONNECTIONS);
    assert_true(modest->connection && metric_get(&port->stats.evictions) == 3);
}

static void a_user_who_leaks_connections_replaces_its_own(void **state) {
    port_t *port = *state;
    for (unsigned i = 0; i < 2 * PORT_MAX_CONNECTIONS; i++) {
        assert_true(is_admitted(port, "a"));
        port_reply(port, port->call, 1);
        port_wait(port, BOUND_GRACE_MS);
    }
    assert_int_equal(metric_get(&port->stats.evictions), PORT_MAX_CONNECTIONS);
}

static void refused_connections_do_not_keep_another_user_out(void **state) {
    port_t *port = *state;
    for (unsigned i = 0; i < PORT_MAX_CONNECTIONS + BOUND_SURPLUS_CONNECTIONS; i++)
        assert_int_equal(is_admitted(port, "a"), i < PORT_MAX_CONNECTIONS);
    port_wait(port, BOUND_GRACE_MS);
    assert_true(is_admitted(port, "b"));
}

static client_t *login_begin(port_t *port) {
    client_t *client = client_new(port);
    client_post(client, "/v3/auth/authenticate", "", "{}");
    return client;
}

static void an_idle_connection_gives_way_before_a_login(void **state) {
    port_t *port = *state;
    client_t *login = login_begin(port), *idle = watcher_new(port, "a");
    port_reply(port, port->call, 1);
    for (unsigned i = 2; i < PORT_MAX_CONNECTIONS; i++)
        watcher_new(port, "a");
    port_wait(port, BOUND_GRACE_MS);
    assert_true(is_admitted(port, "b") && !idle->connection && login->connection);
    assert_true(is_admitted(port, "b") && !login->connection);
}

static void logins_do_not_push_each_other_out(void **state) {
    port_t *port = *state;
    for (unsigned i = 1; i < PORT_MAX_CONNECTIONS + BOUND_SURPLUS_CONNECTIONS; i++)
        login_begin(port);
    client_t *silent = client_new(port);
    port_wait(port, BOUND_GRACE_MS);
    assert_true(login_begin(port)->connection && !silent->connection);
    assert_true(!client_new(port)->connection && port->cancelled == 0);
}

static void a_connection_that_gives_way_gets_goaway(void **state) {
    port_t *port = *state;
    client_t *oldest = client_new(port);
    exchange_watch(oldest);
    for (unsigned i = 1; i < PORT_MAX_CONNECTIONS; i++)
        watcher_new(port, "a");
    port_wait(port, BOUND_GRACE_MS);
    assert_true(is_admitted(port, "b") && !oldest->connection && oldest->goaway);
}

static void a_client_that_does_not_read_is_dropped_for_others(void **state) {
    port_t *port = *state;
    client_t *slow = client_new(port), *other = client_new(port);
    client_post(slow, "/v3/watch", "", "{}");
    slow->stalled = true;
    port_send(port, port->call, PORT_MEMORY_BYTES / 2);
    assert_true(call_congested(port->call));
    client_post(other, PUT, "", "{}");
    assert_false(call_reserve(port->call, PORT_MEMORY_BYTES / 3));
    port_wait(port, BOUND_STALL_MS);
    assert_non_null(slow->connection); /* it may be the port that has stood still */
    port_wait(port, BOUND_SWEEP_MS);
    assert_int_equal(port->drained, 1);
    port_reply(port, port->call, PORT_MEMORY_BYTES / 3);
    assert_contains(client_read(other), "200 OK");
    assert_true(!slow->connection && port->cancelled == 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        PORT_TEST(a_request_may_arrive_byte_by_byte),
        PORT_TEST(pipelined_requests_wait_for_their_turn),
        PORT_TEST(a_turn_answers_one_scrape),
        PORT_TEST(a_stream_sends_one_message_in_each_chunk),
        PORT_TEST(health_is_a_read),
        PORT_TEST(both_parsers_accept_the_same_requests),
        PORT_TEST(a_token_belongs_to_one_request),
        PORT_TEST(bad_requests_never_reach_the_services),
        PORT_TEST(a_refusal_does_not_wait_for_the_rest),
        PORT_TEST(unfinished_requests_time_out),
        PORT_TEST(connections_are_limited),
        PORT_TEST(a_user_gives_way_only_to_a_user_who_holds_fewer),
        PORT_TEST(a_user_who_leaks_connections_replaces_its_own),
        PORT_TEST(refused_connections_do_not_keep_another_user_out),
        PORT_TEST(an_idle_connection_gives_way_before_a_login),
        PORT_TEST(logins_do_not_push_each_other_out),
        PORT_TEST(a_connection_that_gives_way_gets_goaway),
        PORT_TEST(a_client_that_does_not_read_is_dropped_for_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
