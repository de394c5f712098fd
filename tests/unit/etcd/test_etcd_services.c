/* test_etcd_services.c: the real transport and services with a scripted gateway, which claims
 * that its values reach gRPC's limit of 2 GiB, or leaves some requests unanswered. */
#include <stdlib.h>

#include "actors/etcd/services/services.h"
#include "broker/message/etcd_request.h"
#include "broker/message/sender.h"
#include "broker/pack/map.h"
#include "broker/rpc/rpc.h"
#include "tests/unit/etcd/port_fixture.h"

#define WAIT_STEPS 60000
#define REFUSAL "grpc-status: 8\ngrpc-message: drax: the response would have more than 2 GiB"

typedef struct fixture {
    port_t *port;
    services_t *services;
    gateway_facts_t facts;
    /* The script, for one call. Its first page has one empty value. */
    uint64_t value_bytes; /* of the one pair of each measured page */
    bool endless;         /* each measured page says that more follow */
    bool large_pages;     /* instead, each page congests the call, and the client does not read */
    unsigned last_page;   /* if not 0, the range ends with this one */
    unsigned read_pages, measured_pages;
    unsigned held_pages; /* the pages that were read before the measuring */
    int renewals_to_ignore;
    unsigned renewals;
    const char *storage; /* if set, the node has a leader, but is stalled */
    rpc_code_t failure;  /* of all requests but `status` */
    const char *full;    /* if set, this field of the status is true */
    bool freeing;
} fixture_t;

static void gateway_serve(void *hint, const requester_t *requester, const buffer_t *message);

static int fixture_open(void **state) {
    fixture_t *self = calloc(1, sizeof *self);
    assert(self);
    self->facts =
        (gateway_facts_t){.cluster = 1, .revision = 5, .availability = AVAILABILITY_SERVING};
    port_t *port = self->port = port_new();
    self->services = services_new(&port->settings, (native_gateway_t){self, gateway_serve},
                                  &port->stats, &port->log, PORT_MEMORY_BYTES, port->now_ms);
    assert_non_null(self->services);
    *state = self;
    return port_start(port, services_handler(self->services));
}

static int fixture_close(void **state) {
    fixture_t *self = *state;
    server_destroy(&self->port->server); /* cancels the calls, so it needs the services */
    services_destroy(&self->services);
    port_teardown((void **) &self->port);
    free(self);
    return 0;
}

static map_t page_write(map_t *result, const char *key, uint64_t value_bytes, bool more) {
    map_bool(result, "more", more);
    pack_array(map_entry(result, "pairs"), 1);
    map_t pair = map_begin(result->out);
    map_str(&pair, "key", key);
    map_uint(&pair, "size", value_bytes);
    return pair;
}

/* Returns false to send no response. The page after the measuring would have to be large. */
static bool outcome_write(fixture_t *self, const request_t *request, buffer_t *out) {
    if (self->failure && request->method != METHOD_STATUS) {
        rpc_failure_because(out, self->failure, REASON_ASIDE, "scripted");
        return true;
    }
    rpc_success(out);
    map_t result = map_begin(out);
    map_uint(&result, "revision", 5);
    if (request->method == METHOD_LEASE_KEEPALIVE) {
        map_uint(&result, "ttl_ms", 10000);
        self->renewals++;
        return self->renewals_to_ignore-- <= 0;
    }
    if (request->method != METHOD_RANGE) { /* the status */
        map_uint(&result, "cluster", 1);
        if (self->full) {
            map_bool(&result, self->full, true);
            map_t vitals = map_begin(map_entry(&result, "vitals"));
            map_uint(&vitals, "freeing", self->freeing);
        }
        if (self->storage) {
            map_uint(&result, "leader", 1);
            map_str(&result, "availability", "stalled");
            map_str(&result, "storage", self->storage);
        }
        return true;
    }
    if (request->keys_only) {
        self->measured_pages++;
        self->held_pages = self->read_pages;
        page_write(&result, "b", self->value_bytes, self->endless);
        return true;
    }
    static const uint8_t value[CALL_CONGESTED_BYTES];
    map_t pair = page_write(&result, "a", 0, self->read_pages + 1 != self->last_page);
    pack_bin(map_entry(&pair, "value"), value, self->large_pages ? sizeof value : 0);
    return self->read_pages++ == 0 || self->large_pages;
}

static void gateway_serve(void *hint, const requester_t *requester, const buffer_t *message) {
    fixture_t *self = hint;
    (void) requester;
    request_t request;
    rpc_error_t error;
    assert_int_equal(request_decode((slice_t){message->data, message->size}, &request, &error), 0);
    buffer_t outcome = {0}, response = {0};
    if (outcome_write(self, &request, &outcome)) {
        rpc_response(&response, request.msgid, (slice_t){outcome.data, outcome.size});
        assert_int_equal(
            services_deliver(self->services, (slice_t){response.data, response.size}, NULL), 0);
    }
    buffer_free(&outcome);
    buffer_free(&response);
}

static void step(fixture_t *self) {
    services_receive(self->services, &self->facts, self->port->now_ms);
    services_turn(self->services, self->port->now_ms);
    port_run(self->port);
}

/* Makes a Range call, and runs until it has failed or asks the gateway for its second page. */
static exchange_t *range_run(fixture_t *self, uint64_t value_bytes) {
    static const char from_a_to_z[] = "\0\0\0\0\x06"
                                      "\x0a\x01"
                                      "a"
                                      "\x12\x01"
                                      "z";
    self->value_bytes = value_bytes;
    self->read_pages = self->measured_pages = 0;
    exchange_t *call = exchange_new(client_new(self->port), "/etcdserverpb.KV/Range", NULL, NULL);
    call->stalled = self->large_pages;
    exchange_write(call, from_a_to_z, sizeof from_a_to_z - 1, true);
    for (int steps = 0; !call->closed && self->read_pages < 2; steps++) {
        assert_true(steps < WAIT_STEPS && self->measured_pages < 10);
        step(self);
    }
    return call;
}

/* The size with which the response begins. The call is cancelled, to free its memory. */
static uint64_t announced_bytes(exchange_t *call) {
    assert_true(!call->closed && call->body.size > GRPC_PREFIX_BYTES);
    size_t size = grpc_prefix_size(call->body.data);
    exchange_cancel(call);
    return size;
}

static void the_largest_response_is_sent_and_one_byte_more_is_refused(void **state) {
    fixture_t *self = *state;
    const uint64_t gib = 1u << 30;
    uint64_t largest = INT32_MAX - (announced_bytes(range_run(self, gib)) - gib);
    assert_int_equal(announced_bytes(range_run(self, largest)), INT32_MAX);
    const exchange_t *call = range_run(self, largest + 1);
    assert_contains(call->headers, REFUSAL);
    assert_int_equal(call->body.size, 0);
}

static void measuring_stops_at_the_limit(void **state) {
    fixture_t *self = *state;
    self->endless = true;
    const exchange_t *call = range_run(self, 600u << 20);
    assert_contains(call->headers, REFUSAL);
    assert_int_equal(call->body.size, 0);
    assert_int_equal(self->measured_pages, 4);
}

static void renewal_send(exchange_t *call, uint8_t lease) {
    const uint8_t request[] = {0, 0, 0, 0, 2, 0x08, lease};
    exchange_write(call, request, sizeof request, false);
}

/* Waits for the responses of one turn, which must renew exactly these leases. */
static void renewed_expect(fixture_t *self, exchange_t *call, const char *leases) {
    for (int steps = 0; !call->body.size; steps++) {
        assert_true(steps < WAIT_STEPS);
        step(self);
    }
    size_t at = 0;
    for (; *leases; leases++) {
        assert_true(at < call->body.size);
        size_t size = grpc_prefix_size(call->body.data + at);
        Etcd__LeaseResponse *response =
            etcd__lease_response__unpack(NULL, size, call->body.data + at + GRPC_PREFIX_BYTES);
        assert_int_equal(response->id, *leases);
        assert_int_equal(response->ttl, 10);
        etcd__lease_response__free_unpacked(response, NULL);
        at += GRPC_PREFIX_BYTES + size;
    }
    assert_int_equal(at, call->body.size);
    buffer_reset(&call->body);
}

static void a_renewal_answers_the_earlier_ones_of_its_own_lease(void **state) {
    fixture_t *self = *state;
    exchange_t *call =
        exchange_new(client_new(self->port), "/etcdserverpb.Lease/LeaseKeepAlive", NULL, NULL);
    self->renewals_to_ignore = 2;
    renewal_send(call, 'a');
    renewal_send(call, 'b');
    renewal_send(call, 'a');
    renewed_expect(self, call, "a");
    renewal_send(call, 'b');
    renewed_expect(self, call, "bab");
}

static void time_pass(fixture_t *self, unsigned ms) {
    while (ms--) {
        self->port->now_ms++;
        step(self);
    }
}

static void memory_set(fixture_t *self, size_t bytes) {
    server_destroy(&self->port->server);
    self->port->memory_bytes = bytes;
    assert_int_equal(port_start(self->port, services_handler(self->services)), 0);
}

static void a_range_reads_one_page_ahead_of_its_client(void **state) {
    fixture_t *self = *state;
    memory_set(self, 2 * PORT_MEMORY_BYTES); /* enough to read ahead, but not to hold pages back */
    self->large_pages = true;
    const exchange_t *call = range_run(self, 1u << 30);
    time_pass(self, 100);
    assert_false(call->closed);
    assert_int_equal(self->read_pages, 2);
}

static void a_range_that_can_be_held_back_is_not_measured(void **state) {
    fixture_t *self = *state;
    memory_set(self, 8 * PORT_MEMORY_BYTES);
    self->large_pages = true;
    self->last_page = 4;
    exchange_t *call = range_run(self, 0);
    time_pass(self, 100);
    exchange_resume(call);
    assert_contains(call->headers, "grpc-status: 0\n");
    assert_int_equal(call->body.size / CALL_CONGESTED_BYTES, 4);
    assert_int_equal(grpc_prefix_size(call->body.data), call->body.size - GRPC_PREFIX_BYTES);
    assert_int_equal(self->measured_pages, 0);
}

/* Makes a Range call whose pages never end, and returns what it holds when it starts to measure. */
static size_t held_back_bytes(fixture_t *self) {
    self->large_pages = true;
    const exchange_t *call = range_run(self, 1u << 30);
    time_pass(self, 1000);
    assert_true(!call->closed && self->measured_pages == 1);
    return self->held_pages * CALL_CONGESTED_BYTES;
}

static void holding_back_is_limited_for_one_range(void **state) {
    fixture_t *self = *state;
    memory_set(self, 64 * PORT_MEMORY_BYTES);
    assert_in_range(held_back_bytes(self), BOUND_HELD_BACK_BYTES - LIMIT_PAGE_BYTES,
                    BOUND_HELD_BACK_BYTES);
}

static void holding_back_is_limited_for_all_ranges(void **state) {
    fixture_t *self = *state;
    memory_set(self, 8 * PORT_MEMORY_BYTES);
    assert_in_range(held_back_bytes(self), LIMIT_PAGE_BYTES,
                    8 * PORT_MEMORY_BYTES / BOUND_HELD_BACK_PARTS);
    assert_int_equal(held_back_bytes(self), CALL_CONGESTED_BYTES); /* beside the previous one */
}

/* Sends renewals on a new stream. Returns how many of them reach the gateway. */
static unsigned renewals_flood(fixture_t *self, client_t *client, unsigned count) {
    exchange_t *call = exchange_new(client, "/etcdserverpb.Lease/LeaseKeepAlive", NULL, NULL);
    self->renewals = 0;
    for (unsigned i = 0; i < count; i++)
        renewal_send(call, 'a');
    time_pass(self, count / 2);
    assert_false(call->closed);
    return self->renewals;
}

static void renewals_leave_memory_for_watches(void **state) {
    fixture_t *self = *state;
    memory_set(self, 2 * PORT_MEMORY_BYTES);
    client_t *client = client_new(self->port);
    self->renewals_to_ignore = INT32_MAX;
    assert_int_equal(renewals_flood(self, client, 2000), 1024);
    assert_in_range(renewals_flood(self, client, 2000), 65, 512);
    assert_int_equal(renewals_flood(self, client, 2000), 64);
}

static void renewals_overlap_as_far_as_the_memory_allows(void **state) {
    fixture_t *self = *state;
    client_t *client = client_new(self->port);
    self->renewals_to_ignore = INT32_MAX;
    for (unsigned streams = 0; renewals_flood(self, client, 100) > 8; streams++)
        assert_in_range(streams, 0, 45);
    self->renewals_to_ignore = 0; /* a stream without memory is slower, but is served */
    assert_int_equal(renewals_flood(self, client, 2000), 2000);
}

static void streams_end_after_three_seconds_without_a_leader(void **state) {
    fixture_t *self = *state;
    exchange_t *call = exchange_new(client_new(self->port), "/etcdserverpb.Lease/LeaseKeepAlive",
                                    "hasleader", "true");
    renewal_send(call, 'a');
    renewed_expect(self, call, "a");
    self->port->now_ms += 20000; /* a pause of the process counts as one second */
    time_pass(self, 1900);
    assert_false(call->closed);
    time_pass(self, 200);
    assert_contains(call->headers, "no leader");
}

/* The response to an HTTP/1.0 request, or "" if the connection ends without one. */
static const char *response_to(fixture_t *self, const char *request) {
    client_t *client = client_new(self->port);
    client_write(client, request);
    for (int steps = 0; !client->finished; steps++) {
        assert_true(steps < WAIT_STEPS);
        self->port->now_ms += self->failure ? 2 : 0; /* for the pauses between attempts */
        step(self);
    }
    return client_read(client);
}

#define JSON_CALL(path) "POST /v3/" path " HTTP/1.0\r\nContent-Length: 14\r\n\r\n{\"key\":\"aw==\"}"

static void only_a_call_that_was_not_applied_gets_no_response(void **state) {
    fixture_t *self = *state;
    server_set_availability(self->port->server, AVAILABILITY_LEFT_BEHIND, self->port->now_ms);
    self->failure = RPC_UNAVAILABLE;
    assert_string_equal(response_to(self, JSON_CALL("kv/put")), "");
    assert_string_equal(response_to(self, JSON_CALL("cluster/member/list")), "");
    self->failure = RPC_TIMEOUT;
    assert_contains(response_to(self, JSON_CALL("kv/put")), " 503 ");
    server_set_availability(self->port->server, AVAILABILITY_SERVING, self->port->now_ms);
    self->failure = RPC_UNAVAILABLE;
    assert_contains(response_to(self, JSON_CALL("kv/put")), " 503 ");
}

static void livez_passes_unless_storage_has_failed(void **state) {
    fixture_t *self = *state;
    self->storage = "waiting";
    assert_contains(response_to(self, "GET /livez HTTP/1.0\r\n\r\n"), " 200 ");
    assert_int_equal(self->read_pages + self->measured_pages, 0);
    self->storage = "down";
    assert_contains(response_to(self, "GET /livez HTTP/1.0\r\n\r\n"), " 503 ");
}

static void stall(fixture_t *self, bool disk_awaited) {
    self->facts.leader = 1;
    self->facts.availability = AVAILABILITY_STALLED;
    self->facts.disk_awaited = disk_awaited;
    time_pass(self, 500);
}

static void a_stalled_node_ends_its_streams_unless_it_waits_for_its_disk(void **state) {
    fixture_t *self = *state;
    exchange_t *call = exchange_new(client_new(self->port), "/etcdserverpb.Lease/LeaseKeepAlive",
                                    "hasleader", "true");
    renewal_send(call, 'a');
    stall(self, true);
    assert_false(call->closed);
    stall(self, false);
    assert_contains(call->headers, "no leader");
}

/* Returns after how many seconds Defragment succeeds, if the node has room after `room_s`. */
static unsigned defragment_seconds(fixture_t *self, const char *timeout, unsigned room_s) {
    const uint64_t began_ms = self->port->now_ms;
    exchange_t *call = exchange_new(client_new(self->port), "/etcdserverpb.Maintenance/Defragment",
                                    "grpc-timeout", timeout);
    exchange_write(call, "\0\0\0\0\0", GRPC_PREFIX_BYTES, true);
    for (; !call->closed; self->port->now_ms += 10) {
        if (self->port->now_ms >= began_ms + room_s * UINT64_C(1000))
            self->full = NULL;
        step(self);
    }
    assert_contains(call->headers, "grpc-status: 0");
    return (unsigned) ((self->port->now_ms - began_ms) / 1000);
}

static void defragment_waits_while_space_is_being_freed(void **state) {
    fixture_t *self = *state;
    self->freeing = true;
    assert_int_equal(defragment_seconds(self, "60S", 60), 0);
    self->full = "no_space";
    assert_int_equal(defragment_seconds(self, "60S", 7), 7);
    self->full = "no_space";
    assert_int_equal(defragment_seconds(self, "5S", 60), 4);
    self->freeing = false;
    assert_int_equal(defragment_seconds(self, "60S", 60), 2);
    self->full = "cluster_full"; /* the other members may still be freeing space */
    assert_int_equal(defragment_seconds(self, "60S", 60), 30);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_open, fixture_close)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(the_largest_response_is_sent_and_one_byte_more_is_refused),
        TEST(measuring_stops_at_the_limit),
        TEST(a_renewal_answers_the_earlier_ones_of_its_own_lease),
        TEST(a_range_reads_one_page_ahead_of_its_client),
        TEST(a_range_that_can_be_held_back_is_not_measured),
        TEST(holding_back_is_limited_for_one_range),
        TEST(holding_back_is_limited_for_all_ranges),
        TEST(renewals_leave_memory_for_watches),
        TEST(renewals_overlap_as_far_as_the_memory_allows),
        TEST(streams_end_after_three_seconds_without_a_leader),
        TEST(only_a_call_that_was_not_applied_gets_no_response),
        TEST(livez_passes_unless_storage_has_failed),
        TEST(a_stalled_node_ends_its_streams_unless_it_waits_for_its_disk),
        TEST(defragment_waits_while_space_is_being_freed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
