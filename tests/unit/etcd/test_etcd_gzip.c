/* test_etcd_gzip.c: gRPC requests that are compressed. */
#include <stdlib.h>

#define ZLIB_CONST
#include <zlib.h>

#include "tests/unit/etcd/port_fixture.h"

#define PUT "/etcdserverpb.KV/Put"
#define WATCH "/etcdserverpb.Watch/Watch"
#define PREFIX_BYTES 5u
#define TRAILER_BYTES 8u

typedef struct packed {
    uint8_t data[1024];
    size_t size;
} packed_t;

static void size_set(packed_t *self, size_t size) {
    self->size = size;
    self->data[3] = (uint8_t) ((size - PREFIX_BYTES) >> 8);
    self->data[4] = (uint8_t) (size - PREFIX_BYTES);
}

/* A request that unpacks to `size` bytes: one unknown field that is all zeros. */
static packed_t packed_of(size_t size) {
    size_t rest = size - 4;
    const uint8_t head[] = {0x7a, (uint8_t) (rest | 0x80), (uint8_t) (rest >> 7 | 0x80),
                            (uint8_t) (rest >> 14)};
    uint8_t *plain = calloc(1, size);
    memcpy(plain, head, sizeof head);
    packed_t message = {.data = {1}};
    z_stream stream = {.next_in = plain,
                       .avail_in = (unsigned) size,
                       .next_out = message.data + PREFIX_BYTES,
                       .avail_out = sizeof message.data - PREFIX_BYTES};
    assert_int_equal(deflateInit2(&stream, 6, Z_DEFLATED, 16 + MAX_WBITS, 8, 0), Z_OK);
    assert_int_equal(deflate(&stream, Z_FINISH), Z_STREAM_END);
    size_set(&message, PREFIX_BYTES + stream.total_out);
    assert_int_equal(deflateEnd(&stream), Z_OK);
    free(plain);
    return message;
}

static exchange_t *put_send(client_t *client, const packed_t *message) {
    exchange_t *exchange = exchange_new(client, PUT, "grpc-encoding", "gzip");
    exchange_write(exchange, message->data, message->size, true);
    return exchange;
}

static void the_unpacked_size_is_limited(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    packed_t largest = packed_of(PORT_REQUEST_BYTES), more = packed_of(PORT_REQUEST_BYTES + 1);
    assert_false(put_send(client, &largest)->closed);
    assert_contains(put_send(client, &more)->headers, "request is too large");
    assert_int_equal(port->requests, 1);
}

static void a_damaged_message_is_refused(void **state) {
    port_t *port = *state;
    client_t *client = client_new(port);
    packed_t good = packed_of(1000), bad[] = {good, good, good, good, packed_of(500000)};
    bad[0].data[good.size - TRAILER_BYTES] ^= 1; /* the checksum */
    bad[1].data[good.size - 4]++;                /* the size */
    bad[2].data[good.size - 4]--;
    memcpy(bad[3].data + good.size, good.data + good.size - 4, 4); /* more after the end */
    size_set(&bad[3], good.size + 4);
    bad[4].data[bad[4].size - 2] = 0; /* too large, but it claims to fit */
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_contains(put_send(client, &bad[i])->headers, "not valid gzip");
    assert_int_equal(port->requests, 0);
}

static void a_stream_may_compress_some_messages(void **state) {
    port_t *port = *state;
    packed_t message = packed_of(1000);
    exchange_t *exchange = exchange_new(client_new(port), WATCH, "grpc-encoding", "gzip");
    exchange_write(exchange, message.data, message.size, false);
    exchange_write(exchange, "\0\0\0\0\0", PREFIX_BYTES, false);
    exchange_write(exchange, message.data, message.size, false);
    assert_int_equal(port->requests, 3);
}

static void a_turn_unpacks_a_bounded_amount(void **state) {
    enum { FIRST_TURN = BOUND_CODED_BYTES / PORT_REQUEST_BYTES + 1, COUNT = 2 * FIRST_TURN };
    port_t *port = *state;
    packed_t message = packed_of(PORT_REQUEST_BYTES);
    exchange_t *exchange = exchange_watch(client_new(port));
    call_pause(port->call, true);
    for (unsigned i = 0; i < COUNT; i++)
        exchange_write(exchange, message.data, message.size, false);
    call_pause(port->call, false);
    server_turn(port->server, port->now_ms);
    assert_int_equal(port->requests, 1 + FIRST_TURN);
    port_run(port);
    assert_int_equal(port->requests, 1 + COUNT);
}

static void only_small_messages_overtake_in_a_turn_that_is_used_up(void **state) {
    static const uint8_t large[PREFIX_BYTES + 4099] = {0, 0, 0, 0x10, 3, 0x7a, 0x80, 0x20};
    port_t *port = *state;
    packed_t message = packed_of(PORT_REQUEST_BYTES);
    exchange_t *exchanges[3];
    call_t *calls[3];
    for (size_t i = 0; i < 3; i++) {
        exchanges[i] = exchange_watch(client_new(port));
        calls[i] = port->call;
        call_pause(calls[i], true);
    }
    for (size_t bytes = 0; bytes < BOUND_CODED_BYTES; bytes += PORT_REQUEST_BYTES)
        exchange_write(exchanges[0], message.data, message.size, false);
    exchange_write(exchanges[1], large, sizeof large, false);
    exchange_write(exchanges[2], "\0\0\0\0\0", PREFIX_BYTES, false);
    for (size_t i = 0; i < 3; i++)
        call_pause(calls[i], false);
    server_turn(port->server, port->now_ms);
    assert_ptr_equal(port->call, calls[2]);
    server_turn(port->server, port->now_ms);
    assert_ptr_equal(port->call, calls[1]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        PORT_TEST(the_unpacked_size_is_limited),
        PORT_TEST(a_damaged_message_is_refused),
        PORT_TEST(a_stream_may_compress_some_messages),
        PORT_TEST(a_turn_unpacks_a_bounded_amount),
        PORT_TEST(only_small_messages_overtake_in_a_turn_that_is_used_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
