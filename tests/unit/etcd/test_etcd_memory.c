/* test_etcd_memory.c: calls wait for memory, only those that have stopped are cut off, and a
 * response may be sent in parts. */
#include <stdlib.h>

#include "tests/unit/etcd/port_fixture.h"

#define PUT "/etcdserverpb.KV/Put"
#define KIB ((size_t) 1 << 10)
#define MIB ((size_t) 1 << 20)
#define UPLOAD_BYTES ((size_t) 170000) /* the pool holds two with their copies, or eight without */
#define SUCCESS "grpc-status: 0\n"
#define UNAVAILABLE "grpc-status: 14\n"

static uint64_t waiting(const port_t *port) {
    return metric_get(&port->stats.waiting);
}

/* ---- requests ---- */

/* Starts a Put of UPLOAD_BYTES, and sends all of it but `missing` bytes. */
static exchange_t *upload(client_t *client, const char *token, size_t missing) {
    Etcd__PutRequest request = ETCD__PUT_REQUEST__INIT;
    uint8_t *value = calloc(1, UPLOAD_BYTES), *bytes = calloc(2, UPLOAD_BYTES);
    request.value = (ProtobufCBinaryData){UPLOAD_BYTES, value};
    size_t size = protobuf_c_message_pack(&request.base, bytes + 5);
    for (unsigned i = 1; i < 5; i++)
        bytes[i] = (uint8_t) (size >> 8 * (4 - i));
    exchange_t *exchange = exchange_new(client, PUT, token ? "token" : NULL, token);
    exchange_write(exchange, bytes, 5 + size - missing, missing == 0);
    free(value);
    free(bytes);
    return exchange;
}

static void writers_are_held_back_and_all_served(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_t *puts[20];
    call_t *calls[20];
    unsigned served = 0;
    for (unsigned i = 0; i < 20; i++) {
        puts[i] = upload(client, NULL, 0);
        if (port->requests > served)
            calls[served++] = port->call;
    }
    assert_in_range(served, 1, 2);
    assert_in_range(puts[19]->uploaded, 1, BOUND_STREAM_WINDOW_BYTES);
    assert_int_equal(waiting(port), 20 - served);
    port_wait(port, 2 * (uint64_t) BOUND_REQUEST_MS); /* it is not their fault */

    exchange_t *small = exchange_put(client);
    port_reply(port, port->call, 1);
    assert_contains(small->headers, SUCCESS);
    for (unsigned i = 0; i < 20; i++) {
        port_reply(port, calls[i], 1);
        if (port->requests - 1 > served)
            calls[served++] = port->call;
    }
    for (unsigned i = 0; i < 20; i++)
        assert_contains(puts[i]->headers, SUCCESS);
    assert_int_equal(metric_get(&port->stats.buffered_bytes), 0);
    assert_int_equal(metric_get(&port->stats.refused) + metric_get(&port->stats.evictions), 0);
}

static void an_http1_writer_is_not_read_while_it_waits(void **state) {
    port_t *port = *state;
    upload(client_new(port), NULL, 0);
    upload(client_new(port), NULL, 0);
    call_t *second = port->call;
    exchange_t *third = upload(client_new(port), NULL, 0);
    client_t *client = client_new(port);
    char *spaces = calloc(1, UPLOAD_BYTES);
    memset(spaces, ' ', 20000);
    client_write(client, "POST /v3/kv/put HTTP/1.1\r\nContent-Length: 160002\r\n\r\n{");
    client_write(client, spaces);
    assert_int_equal(connection_state(client->connection), CONNECTION_WAITING);
    assert_int_equal(connection_read_limit(client->connection), BOUND_STREAM_WINDOW_BYTES);
    exchange_cancel(third);
    port_reply(port, second, 1);
    assert_true(connection_read_limit(client->connection) > 140000);
    for (unsigned i = 0; i < 7; i++) {
        assert_int_equal(connection_state(client->connection), CONNECTION_READING);
        client_write(client, spaces);
    }
    client_write(client, "}");
    assert_int_equal(port->requests, 3);
    free(spaces);
}

static void a_user_gains_no_memory_from_many_connections(void **state) {
    port_t *port = *state;
    upload(client_new(port), "a", 0);
    upload(client_new(port), "a", 0);
    assert_true(upload(client_new(port), "a", 0)->uploaded <= BOUND_STREAM_WINDOW_BYTES);
    assert_true(upload(client_new(port), "b", 0)->uploaded > UPLOAD_BYTES);

    exchange_put(client_new(port));
    assert_true(call_set_owner(port->call, 'a') && call_reserve(port->call, 3 * MIB / 2));
    exchange_put(client_new(port));
    assert_true(call_set_owner(port->call, 'a') && !call_reserve(port->call, 100 * KIB));
    exchange_put(client_new(port));
    assert_true(call_set_owner(port->call, 'b') && call_reserve(port->call, 100 * KIB));
}

static void a_writer_that_has_stopped_makes_room(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_t *stopped = upload(client, NULL, 2), *slow = upload(client_new(port), NULL, 2);
    for (unsigned i = 0; i < 2; i++) {
        upload(client, NULL, 2);
        upload(client_new(port), NULL, 2);
    }
    port_wait(port, BOUND_STALL_MS);
    assert_false(stopped->closed); /* nobody needs the memory */
    exchange_write(slow, "", 1, false);
    upload(client_new(port), NULL, 0);
    assert_int_equal(port->requests, 0);
    port_wait(port, BOUND_SWEEP_MS);
    assert_contains(stopped->headers, UNAVAILABLE);
    assert_true(port->requests == 1 && !slow->closed);
}

static void requests_that_wait_behind_responses_are_not_a_stall(void **state) {
    port_t *port = *state;
    static const uint8_t requests[5000]; /* a thousand empty ones */
    exchange_t *watch = exchange_watch(client_new(port));
    watch->stalled = true;
    port_send(port, port->call, 2 * MIB);
    exchange_write(watch, requests, sizeof requests, false);
    exchange_put(client_new(port));
    assert_false(call_reserve(port->call, MIB));
    for (unsigned ms = 0; ms < 2 * BOUND_STALL_MS; ms += BOUND_SWEEP_MS) {
        assert_int_equal(nghttp2_submit_window_update(watch->client->session, 0, watch->id, 9), 0);
        port_wait(port, BOUND_SWEEP_MS);
    }
    assert_false(watch->closed);
}

static void a_request_that_grows_when_it_is_decoded_waits_too(void **state) {
    port_t *port = *state;
    static uint8_t txn[5 + 2 * 4000] = {0, 0, 0, 8000 >> 8, 8000 & 255};
    for (size_t i = 5; i < sizeof txn; i += 2)
        txn[i] = 0x0a; /* an empty compare */
    client_t *client = client_new(port);
    for (unsigned i = 0; i < 3; i++)
        exchange_write(exchange_new(client, "/etcdserverpb.KV/Txn", NULL, NULL), txn, sizeof txn,
                       true);
    for (unsigned i = 1; i <= 3; i++) {
        assert_int_equal(port->requests, i);
        port_reply(port, port->call, 1);
    }
}

/* ---- responses ---- */

static exchange_t *stalled_reply(client_t *client, size_t size) {
    exchange_t *exchange = exchange_put(client);
    exchange->stalled = true;
    assert_true(call_reserve(client->port->call, size));
    port_reply(client->port, client->port->call, size);
    return exchange;
}

static void a_response_waits_until_there_is_room(void **state) {
    port_t *port = *state;
    exchange_t *slow = stalled_reply(client_new(port), 2 * MIB);
    exchange_t *large = exchange_put(client_new(port));
    call_t *first = port->call;
    assert_true(!call_reserve(first, MIB) && call_congested(first));
    exchange_put(client_new(port));
    assert_false(call_reserve(port->call, 100 * KIB)); /* it would fit, but must not overtake */
    exchange_put(client_new(port));
    assert_true(call_reserve(port->call, 8 * KIB));
    exchange_resume(slow);
    assert_true(port->drained == 2 && !call_congested(first) && call_reserve(first, MIB));
    port_reply(port, first, MIB);
    assert_contains(slow->headers, SUCCESS);
    assert_contains(large->headers, SUCCESS);
}

static void calls_that_need_more_than_they_reserved_do_not_block_each_other(void **state) {
    port_t *port = *state;
    call_t *calls[2];
    for (size_t i = 0; i < 2; i++) {
        exchange_put(client_new(port));
        calls[i] = port->call;
        assert_true(call_reserve(calls[i], MIB + MIB / 4));
    }
    assert_false(call_reserve(calls[0], 2 * MIB));
    assert_true(call_reserve(calls[1], 2 * MIB));
    port_reply(port, calls[1], 1);
    assert_int_equal(port->drained, 1);
}

static void a_slow_connection_leaves_room_for_others(void **state) {
    port_t *port = *state;
    client_t *slow = client_new(port);
    stalled_reply(slow, 3 * MIB / 2);
    exchange_put(slow);
    assert_false(call_reserve(port->call, 100 * KIB));
    exchange_put(client_new(port));
    assert_true(call_reserve(port->call, MIB));
}

static void a_response_that_is_larger_than_the_pool_gets_its_turn(void **state) {
    port_t *port = *state;
    exchange_put(client_new(port));
    assert_true(call_reserve(port->call, 2 * PORT_MEMORY_BYTES));
}

static void only_a_reader_that_has_stopped_is_cut_off(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    exchange_t *stopped = stalled_reply(client, MIB), *slow = stalled_reply(client, MIB);
    port_wait(port, 10 * (uint64_t) BOUND_STALL_MS);
    port_wait(port, BOUND_SWEEP_MS); /* a stall must be seen twice */
    assert_false(stopped->closed);   /* nobody needs the memory */
    assert_int_equal(nghttp2_submit_window_update(client->session, 0, slow->id, 1000), 0);
    exchange_put(client_new(port));
    assert_false(call_reserve(port->call, MIB));
    port_wait(port, BOUND_SWEEP_MS);
    assert_contains(stopped->headers, UNAVAILABLE);
    assert_true(stopped->closed && !slow->closed && port->drained == 1);
    assert_int_equal(metric_get(&port->stats.evictions), 1);
    assert_contains(port->logged, "stopped reading");
}

static void sweeps_run(port_t *port, unsigned ms) {
    for (unsigned passed_ms = 0; passed_ms < ms; passed_ms += BOUND_SWEEP_MS)
        port_wait(port, BOUND_SWEEP_MS);
}

static void a_reader_is_not_cut_off_for_writers_that_wait(void **state) {
    port_t *port = *state;
    exchange_t *paused = stalled_reply(client_new(port), MIB);
    client_t *writer = client_new(port);
    for (unsigned i = 0; i < 120; i++) /* whose first windows fill half of the pool of uploads */
        upload(writer, NULL, 0);
    sweeps_run(port, 2 * BOUND_STALL_MAX_MS);
    assert_true(waiting(port) > 0);
    exchange_resume(paused);
    assert_contains(paused->headers, SUCCESS);
}

static void a_client_that_has_read_much_may_pause_for_longer(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    for (unsigned i = 0; i < 100; i++) {
        exchange_t *read = stalled_reply(client, 2 * MIB);
        exchange_resume(read);
        assert_contains(read->headers, SUCCESS);
    }
    exchange_t *paused = stalled_reply(client, 2 * MIB);
    exchange_put(client_new(port));
    assert_false(call_reserve(port->call, MIB));
    sweeps_run(port, BOUND_STALL_MAX_MS);
    assert_false(paused->closed);
    port_wait(port, BOUND_SWEEP_MS);
    assert_contains(paused->headers, UNAVAILABLE);
}

static void a_write_whose_result_is_lost_is_not_to_be_repeated(void **state) {
    port_t *port = *state;
    exchange_t *exchange = exchange_put(client_new(port));
    port->call->irrevocable = true;
    server_end_calls(port->server, port->now_ms);
    port_run(port);
    assert_contains(exchange->headers, "15\ngrpc-message: drax: the write was applied");
}

static void a_reservation_that_is_never_used_ends(void **state) {
    port_t *port = *state;
    exchange_watch(client_new(port));
    call_t *watch = port->call;
    assert_true(call_reserve(watch, 2 * MIB) && call_reserve(watch, 100));
    port_send(port, watch, 100);
    exchange_put(client_new(port));
    assert_false(call_reserve(port->call, MIB));
    port_wait(port, BOUND_REQUEST_MS);
    assert_int_equal(port->drained, 1);
}

static void a_reservation_lasts_while_its_call_renews_it(void **state) {
    port_t *port = *state;
    exchange_put(client_new(port));
    call_t *retrying = port->call;
    assert_true(call_reserve(retrying, 2 * MIB));
    exchange_put(client_new(port));
    assert_false(call_reserve(port->call, MIB));
    for (unsigned i = 0; i < 5; i++) {
        sweeps_run(port, 4000);
        assert_int_equal(port->drained, 0);
        assert_true(call_reserve(retrying, 2 * MIB));
    }
}

static void a_pause_of_the_port_itself_is_no_stall(void **state) {
    port_t *port = *state;
    exchange_watch(client_new(port))->stalled = true;
    port_send(port, port->call, MIB);
    port_wait(port, 10 * (uint64_t) BOUND_STALL_MS);
    assert_false(call_stalled(port->call));
    port_wait(port, BOUND_SWEEP_MS);
    assert_true(call_stalled(port->call));
}

static void calls_that_collect_results_do_not_wait_for_each_other_forever(void **state) {
    port_t *port = *state;
    call_t *calls[2];
    for (size_t i = 0; i < 2; i++) {
        exchange_put(client_new(port));
        calls[i] = port->call;
        assert_true(call_hold(calls[i], 3 * MIB / 2));
    }
    assert_true(call_reserve(calls[0], MIB) && !call_reserve(calls[1], MIB));
    assert_false(call_hold(calls[0], PORT_MEMORY_BYTES));
    port_reply(port, calls[0], 1);
    assert_true(port->drained == 1 && call_reserve(calls[1], MIB));
}

static void what_is_kept_has_a_limit_and_shares(void **state) {
    port_t *port = *state;
    exchange_watch(client_new(port));
    assert_true(call_set_owner(port->call, 'a') && call_keep(port->call, MIB));
    assert_false(call_keep(port->call, MIB + 1));
    exchange_watch(client_new(port));
    assert_true(call_keep(port->call, MIB) && !call_keep(port->call, MIB + 1));
}

/* ---- a response in parts ---- */

static size_t part_send(call_t *call, const char *key, int64_t count) {
    Etcd__KeyValue pair = ETCD__KEY_VALUE__INIT, *pairs[] = {&pair};
    Etcd__RangeResponse part = ETCD__RANGE_RESPONSE__INIT;
    pair.key = (ProtobufCBinaryData){strlen(key), (uint8_t *) key};
    part.kvs = pairs;
    part.n_kvs = key[0] != '\0';
    part.count = count;
    call_send_part(call, &part.base);
    return protobuf_c_message_get_packed_size(&part.base);
}

static void grpc_parts_wait_for_their_size(void **state) {
    port_t *port = *state;
    exchange_t *exchange = exchange_put(client_new(port));
    size_t size = part_send(port->call, "a", 0);
    port_run(port);
    assert_true(call_needs_size(port->call) && !exchange->headers[0]);
    assert_false(call_set_size(port->call, INT32_MAX));
    assert_true(call_set_size(port->call, size + 2));
    part_send(port->call, "", 0);
    part_send(port->call, "b", 2);
    call_finish(port->call);
    port_run(port);
    assert_contains(exchange->headers, SUCCESS);
    assert_int_equal(exchange->body.size, 17);
    assert_memory_equal(exchange->body.data, "\0\0\0\0\14\22\3\12\1a\22\3\12\1b\40\2", 17);
}

static void a_failure_ends_a_response_in_parts(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    for (unsigned begun = 0; begun < 2; begun++) {
        exchange_t *exchange = exchange_put(client);
        part_send(port->call, "a", 0);
        assert_true(!begun || call_set_size(port->call, 100));
        port_run(port);
        call_fail(port->call, GRPC_DATA_LOSS, "lost");
        port_run(port);
        assert_contains(exchange->headers, "grpc-status: 15\n");
        assert_true(exchange->closed && exchange->body.size == (begun ? 10 : 0));
    }
    client_t *json = client_new(port);
    client_post(json, "/v3/kv/range", "", "{}");
    part_send(port->call, "a", 0);
    port_run(port);
    call_fail(port->call, GRPC_DATA_LOSS, "lost");
    port_run(port);
    assert_null(json->connection); /* so the client sees that the body is incomplete */
}

static void json_parts_form_one_object(void **state) {
    port_t *port = *state;
    exchange_t *exchange =
        exchange_new(client_new(port), "/v3/kv/range", "content-type", "application/json");
    exchange_write(exchange, "{}", 2, true);
    part_send(port->call, "", 0);
    part_send(port->call, "a", 0);
    part_send(port->call, "", 0);
    part_send(port->call, "b", 2);
    call_finish(port->call);
    port_run(port);
    buffer_append(&exchange->body, "", 1);
    assert_string_equal((const char *) exchange->body.data,
                        "{\"kvs\":[{\"key\":\"YQ==\"},{\"key\":\"Yg==\"}],\"count\":\"2\"}\n");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        PORT_TEST(writers_are_held_back_and_all_served),
        PORT_TEST(an_http1_writer_is_not_read_while_it_waits),
        PORT_TEST(a_user_gains_no_memory_from_many_connections),
        PORT_TEST(a_writer_that_has_stopped_makes_room),
        PORT_TEST(requests_that_wait_behind_responses_are_not_a_stall),
        PORT_TEST(a_request_that_grows_when_it_is_decoded_waits_too),
        PORT_TEST(a_response_waits_until_there_is_room),
        PORT_TEST(calls_that_need_more_than_they_reserved_do_not_block_each_other),
        PORT_TEST(a_slow_connection_leaves_room_for_others),
        PORT_TEST(a_response_that_is_larger_than_the_pool_gets_its_turn),
        PORT_TEST(only_a_reader_that_has_stopped_is_cut_off),
        PORT_TEST(a_reader_is_not_cut_off_for_writers_that_wait),
        PORT_TEST(a_client_that_has_read_much_may_pause_for_longer),
        PORT_TEST(a_write_whose_result_is_lost_is_not_to_be_repeated),
        PORT_TEST(a_reservation_that_is_never_used_ends),
        PORT_TEST(a_reservation_lasts_while_its_call_renews_it),
        PORT_TEST(a_pause_of_the_port_itself_is_no_stall),
        PORT_TEST(calls_that_collect_results_do_not_wait_for_each_other_forever),
        PORT_TEST(what_is_kept_has_a_limit_and_shares),
        PORT_TEST(grpc_parts_wait_for_their_size),
        PORT_TEST(a_failure_ends_a_response_in_parts),
        PORT_TEST(json_parts_form_one_object),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
