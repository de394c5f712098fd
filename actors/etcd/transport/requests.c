/* requests.c: admits a request by its head, splits its body into messages, and delivers them.
 *
 * The body of a gRPC request is a sequence of messages with a size before each. The body of a JSON
 * request is a sequence of objects. A method that takes one request gets it when the body has
 * ended, so that a malformed rest cannot follow a write that has been applied.
 *
 * A client may send more than BOUND_STREAM_WINDOW_BYTES of a message only after the memory for the
 * whole message has been granted. The memory for its copies is asked for once it has arrived, so
 * that a client that stops sending holds little.
 */
#include <stdio.h>
#include <stdlib.h>

#include "actors/etcd/transport/encoding/gzip.h"
#include "actors/etcd/transport/encoding/proto.h"
#include "actors/etcd/transport/health.h"
#include "actors/etcd/transport/internal.h"
#include "broker/base/base64.h"
#include "broker/base/minmax.h"

/* A request is in memory as it was decoded, as a native request, and in ZeroMQ's queue. */
#define REQUEST_COPIES 3u

static size_t grpc_max_bytes(const stream_t *self) {
    return (size_t) self->server->options.settings->max_request_bytes;
}

static size_t json_max_bytes(const stream_t *self) {
    return base64_size(grpc_max_bytes(self)) + BOUND_JSON_EXTRA_BYTES;
}

static size_t max_fields(const stream_t *self) {
    size_t of_txn =
        (size_t) self->server->options.settings->max_txn_ops * BOUND_FIELDS_PER_OPERATION;
    return MAX_OF(of_txn, BOUND_FIELDS);
}

static bool too_large(const stream_t *self, problem_t *problem) {
    (void) problem_too_large(problem);
    server_refused_call(self->server, problem->text);
    return false;
}

/* ---- the head ---- */

static void version_reply(stream_t *self) {
    const char *version = self->server->options.settings->etcd_version, *minor = version + 2;
    char text[96];
    snprintf(text, sizeof text, "{\"etcdserver\":\"%s\",\"etcdcluster\":\"3.%.*s.0\"}\n", version,
             (int) strcspn(minor, "."), minor);
    stream_reply(self, text, strlen(text));
}

/* Counts a call of a method from now on, also if it is refused. */
static void counting_begin(stream_t *self, const route_t *route) {
    if (route->kind != ROUTE_METHOD)
        return;
    self->metrics = &self->server->options.stats->methods[route->method];
    metric_add(&self->metrics->started, 1);
}

static bool room_check(stream_t *self, bool fits, problem_t *problem) {
    server_t *server = self->server;
    if (fits)
        return true;
    server_refused(server, "refused a call, because too many are open");
    return problem_set(problem, GRPC_RESOURCE_EXHAUSTED,
                       "drax: too many open calls; this node allows %zu", server->max_streams);
}

static bool route_follow(stream_t *self, const head_t *head, problem_t *problem) {
    const route_t *route = self->route = head->route;
    availability_t availability = self->server->availability;
    switch (route->kind) {
    case ROUTE_REFUSED:
        return problem_set(problem, route->code, "%s", route->text);
    case ROUTE_OPTIONS:
        stream_reply(self, "", 0);
        break;
    case ROUTE_VERSION:
        version_reply(self);
        break;
    case ROUTE_METRICS:
        break;
    case ROUTE_READY:
        self->format = FORMAT_HEALTH;
        break;
    case ROUTE_ALIVE:
        self->format = FORMAT_HEALTH;
        if (!availability_is_open(availability)) /* a restart would not help, so nothing is asked */
            stream_reply(self, HEALTHY_TEXT, strlen(HEALTHY_TEXT));
        break;
    case ROUTE_GRPC_HEALTH:
    case ROUTE_METHOD:
        if (route->shape != SHAPE_STREAMS && head->content_length > json_max_bytes(self))
            return too_large(self, problem);
        break;
    }
    self->shape = route->shape;
    if (availability_is_aside(availability) &&
        (route->kind == ROUTE_READY || route->shape != SHAPE_UNARY))
        return problem_set(problem, GRPC_UNAVAILABLE, "drax: %s", availability_text(availability));
    self->announced = route->shape == SHAPE_STREAMS ? 0 : (size_t) head->content_length;
    self->call.method = route->method;
    self->call.needs_leader = head->needs_leader || route->kind == ROUTE_READY;
    self->call.probe = route_is_probe(route);
    memcpy(self->call.token, head->token, sizeof head->token);
    if (head->has_timeout)
        self->call.deadline_ms = self->server->now_ms + head->timeout_ms;
    return true;
}

stream_t *requests_begin(connection_t *connection, const head_t *head) {
    server_t *server = connection->server;
    bool fits = server->stream_count < server->max_streams || stream_displace(server);
    if (server->stream_count >= server->max_streams + BOUND_SURPLUS_CALLS) {
        server_refused(server, "refused a call, because too many are open");
        return NULL;
    }
    stream_t *self = stream_new(connection);
    if (!self)
        return NULL;
    problem_t problem;
    self->format = head_is_grpc(head) ? FORMAT_GRPC : FORMAT_JSON;
    self->bodiless = head->verb == VERB_HEAD;
    self->http_status = head_check(head, connection->protocols, &problem);
    if (!self->http_status)
        counting_begin(self, head->route);
    if (self->http_status || !handshake_check(self, &problem) ||
        !room_check(self, fits, &problem) || !route_follow(self, head, &problem))
        stream_end(self, &problem);
    return self;
}

/* ---- finding the next message ---- */

/* A message at the start of the input. */
typedef struct frame {
    bool begun;  /* there is more than white space */
    size_t size; /* in the input; 0 while the message is incomplete */
    size_t most; /* the size that it will have at most; 0 while that is not needed */
    slice_t message;
    bool compressed;
} frame_t;

static slice_t input_rest(const stream_t *self) {
    size_t size = self->in.size - self->in_used;
    return (slice_t){size ? self->in.data + self->in_used : NULL, size};
}

static bool grpc_frame(stream_t *self, frame_t *out, problem_t *problem) {
    slice_t rest = input_rest(self);
    *out = (frame_t){.begun = rest.size > 0};
    if (rest.size < GRPC_PREFIX_BYTES)
        return true;
    size_t size = grpc_prefix_size(rest.data);
    if (size > grpc_max_bytes(self))
        return too_large(self, problem);
    out->most = GRPC_PREFIX_BYTES + size;
    out->size = rest.size >= out->most ? out->most : 0;
    out->message = (slice_t){rest.data + GRPC_PREFIX_BYTES, size};
    out->compressed = grpc_prefix_compressed(rest.data);
    return true;
}

static bool json_frame(stream_t *self, frame_t *out, problem_t *problem) {
    slice_t rest = input_rest(self);
    if (!jsonpb_scan(&self->scan, rest, max_fields(self), problem))
        return false;
    size_t size = jsonpb_scan_done(&self->scan) ? self->scan.size : 0;
    *out = (frame_t){.begun = self->scan.begun, .size = size, .message = {rest.data, size}};
    if (rest.size >= BOUND_STREAM_WINDOW_BYTES)
        out->most = self->announced > rest.size ? self->announced : json_max_bytes(self);
    return self->scan.size <= json_max_bytes(self) || too_large(self, problem);
}

static bool frame_find(stream_t *self, frame_t *out, problem_t *problem) {
    if (!(self->format == FORMAT_GRPC ? grpc_frame : json_frame)(self, out, problem))
        return false;
    if (self->input != INPUT_ARRIVING && out->begun && !out->size)
        return problem_set(problem, GRPC_INVALID_ARGUMENT, "drax: the request is incomplete");
    return true;
}

/* Lets the client send the rest of a large message, now or when there is memory for it. */
static void frame_await(stream_t *self, const frame_t *frame) {
    if (frame->most >= BOUND_STREAM_WINDOW_BYTES && self->input_room < frame->most + 1 &&
        memory_for_request(self, frame->most))
        self->input_room = frame->most + BOUND_STREAM_WINDOW_BYTES;
}

static void input_consume(stream_t *self, size_t size) {
    self->input_room = BOUND_STREAM_WINDOW_BYTES;
    self->scan = (jsonpb_scan_t){0};
    self->in_used += size;
    slice_t rest = input_rest(self);
    if (rest.size > self->in_used)
        return; /* not yet worth the copy */
    buffer_t kept = {0};
    buffer_append(&kept, rest.data, rest.size);
    if (kept.failed)
        return;
    buffer_free(&self->in);
    self->in = kept;
    self->in_used = 0;
}

/* ---- decoding and delivering ---- */

static ProtobufCMessage *health_request(stream_t *self, problem_t *problem) {
    static Etcd__Empty empty = ETCD__EMPTY__INIT; /* never changed */
    static const char key[] = "health";
    if (self->route->kind == ROUTE_ALIVE)
        return &empty.base;
    Etcd__RangeRequest *request = arena_alloc(&self->arena, sizeof *request);
    if (!request) {
        problem_no_memory(problem);
        return NULL;
    }
    etcd__range_request__init(request);
    request->key = (ProtobufCBinaryData){strlen(key), (uint8_t *) key};
    request->count_only = true;
    return &request->base;
}

static ProtobufCMessage *message_decode(stream_t *self, slice_t bytes, problem_t *problem) {
    const ProtobufCMessageDescriptor *type = self->route->request;
    if (self->format == FORMAT_HEALTH)
        return health_request(self, problem);
    if (self->format == FORMAT_GRPC)
        return proto_decode(type, bytes, max_fields(self), &self->arena, problem);
    if (!bytes.size) /* as in etcd, an empty body is an empty request */
        bytes = (slice_t){(const uint8_t *) "{}", 2};
    ProtobufCMessage *request = jsonpb_decode(type, bytes, &self->arena, problem);
    if (!request || protobuf_c_message_get_packed_size(request) <= grpc_max_bytes(self))
        return request;
    too_large(self, problem);
    return NULL;
}

static ProtobufCMessage *compressed_decode(stream_t *self, slice_t packed, problem_t *problem) {
    size_t size;
    if (!gzip_measure(packed, &size, problem))
        return NULL;
    if (size > grpc_max_bytes(self)) {
        too_large(self, problem);
        return NULL;
    }
    self->server->coded_bytes += size;
    uint8_t *data = gzip_unpack(packed, size, problem);
    ProtobufCMessage *request = data ? message_decode(self, (slice_t){data, size}, problem) : NULL;
    free(data);
    return request;
}

/* The bytes that a turn reads do not bound its work, because a few can complete a large message, or
 * unpack to one. Returns true if the frame has to wait for the next turn. */
static bool frame_postpone(stream_t *self, const frame_t *frame) {
    bool small = !frame->compressed && frame->size <= BOUND_SMALL_BYTES;
    if (small || self->server->coded_bytes < BOUND_CODED_BYTES)
        return false;
    stream_wake(self);
    return true;
}

static void request_free(stream_t *self) {
    arena_clear(&self->arena);
    self->request_bytes = 0;
}

typedef enum { DELIVERY_DONE, DELIVERY_WAITS, DELIVERY_FAILED } delivery_t;

static delivery_t frame_deliver(stream_t *self, const frame_t *frame, problem_t *problem) {
    const call_handler_t *handler = &self->server->options.handler;
    if (frame_postpone(self, frame) || !memory_for_request(self, REQUEST_COPIES * frame->size))
        return DELIVERY_WAITS;
    self->server->coded_bytes += frame->size;
    const ProtobufCMessage *request =
        (frame->compressed ? compressed_decode : message_decode)(self, frame->message, problem);
    if (!request)
        return DELIVERY_FAILED;
    /* A compressed request, or one with many small fields, takes more than its bytes suggest. */
    size_t bytes = REQUEST_COPIES * self->arena.bytes;
    if (self->arena.bytes > 2 * frame->size + BOUND_SMALL_BYTES &&
        !memory_for_request(self, bytes)) {
        arena_clear(&self->arena);
        return DELIVERY_WAITS;
    }
    self->request_bytes = self->arena.bytes > BOUND_SMALL_BYTES ? bytes : 0;
    input_consume(self, frame->size);
    stream_memory_record(self);
    if (self->route->kind == ROUTE_GRPC_HEALTH) {
        health_answer(self, request);
        request_free(self);
        return DELIVERY_DONE;
    }
    assert(!stream_has_ended(self) && self->input != INPUT_DELIVERED);
    stream_set_serving(self, true);
    handler->request(handler->self, &self->call, request, self->server->now_ms);
    return DELIVERY_DONE;
}

static bool nothing_follows(const stream_t *self, const frame_t *frame) {
    slice_t rest = input_rest(self);
    for (size_t i = frame->size; i < rest.size; i++)
        if (self->format == FORMAT_GRPC || !rest.data[i] || !strchr(" \t\r\n", rest.data[i]))
            return false;
    return true;
}

static bool single_deliver(stream_t *self, problem_t *problem) {
    frame_t frame;
    if (!frame_find(self, &frame, problem))
        return false;
    if (input_rest(self).size > json_max_bytes(self))
        return too_large(self, problem);
    bool missing = self->format == FORMAT_GRPC && !frame.size && self->input != INPUT_ARRIVING;
    if (missing || (frame.size && !nothing_follows(self, &frame)))
        return problem_set(problem, GRPC_INVALID_ARGUMENT,
                           "drax: this method takes exactly one request");
    if (self->input == INPUT_ARRIVING) {
        frame_await(self, &frame);
        return true;
    }
    if (self->route->kind == ROUTE_METRICS)
        return metrics_answer(self, problem);
    frame.size = input_rest(self).size;
    delivery_t delivery = frame_deliver(self, &frame, problem);
    if (delivery == DELIVERY_DONE)
        self->input = INPUT_DELIVERED;
    return delivery != DELIVERY_FAILED;
}

static void many_end(stream_t *self) {
    const call_handler_t *handler = &self->server->options.handler;
    assert(!stream_has_ended(self) && self->input == INPUT_COMPLETE);
    self->input = INPUT_DELIVERED;
    if (self->serving)
        handler->requests_ended(handler->self, &self->call, self->server->now_ms);
    else
        stream_end(self, &(problem_t){.code = GRPC_OK});
}

static bool many_deliver(stream_t *self, problem_t *problem) {
    for (unsigned count = 0; count < BOUND_REQUESTS_PER_TURN; count++) {
        frame_t frame;
        if (stream_has_ended(self) || self->paused || call_congested(&self->call))
            return true;
        if (!frame_find(self, &frame, problem))
            return false;
        if (!frame.size) {
            if (self->input != INPUT_ARRIVING)
                many_end(self);
            else
                frame_await(self, &frame);
            return true;
        }
        delivery_t delivery = frame_deliver(self, &frame, problem);
        if (delivery != DELIVERY_DONE)
            return delivery == DELIVERY_WAITS;
        request_free(self);
    }
    stream_wake(self);
    return true;
}

void requests_deliver(stream_t *self) {
    problem_t problem;
    if (!stream_has_ended(self) && self->input != INPUT_DELIVERED && !self->share.wanted &&
        !(self->shape == SHAPE_STREAMS ? many_deliver : single_deliver)(self, &problem))
        stream_end(self, &problem);
    if (stream_has_ended(self) && !self->serving)
        request_free(self);
    stream_memory_record(self);
}
