/* call.c: what the services do with a call. Responses are serialized in the call's format. */
#include <stdarg.h>
#include <stdio.h>

#include "actors/etcd/transport/internal.h"
#include "broker/base/clock.h"

static stream_t *stream_of(call_t *call) {
    return (stream_t *) call;
}

static void grpc_send(stream_t *self, const ProtobufCMessage *response) {
    size_t size = protobuf_c_message_get_packed_size(response);
    uint8_t *data = stream_output(self, GRPC_PREFIX_BYTES + size);
    if (!data)
        return;
    assert(size <= UINT32_MAX); /* server_new limits the budget */
    data[0] = 0;
    for (unsigned i = 1; i < GRPC_PREFIX_BYTES; i++)
        data[i] = (uint8_t) (size >> 8 * (GRPC_PREFIX_BYTES - 1 - i));
    (void) protobuf_c_message_pack(response, data + GRPC_PREFIX_BYTES);
}

static void json_put(jsonpb_writer_t *writer, const stream_t *stream,
                     const ProtobufCMessage *response) {
    if (stream->format == FORMAT_HEALTH) {
        jsonpb_put(writer, "{\"health\":\"true\",\"reason\":\"\"}\n");
        return;
    }
    bool streams = stream->shape != SHAPE_UNARY;
    jsonpb_put(writer, streams ? "{\"result\":" : "");
    jsonpb_put_message(writer, response);
    jsonpb_put(writer, streams ? "}\n" : "\n");
}

static void json_send(stream_t *self, const ProtobufCMessage *response) {
    jsonpb_writer_t writer = {0};
    json_put(&writer, self, response);
    writer = (jsonpb_writer_t){.data = stream_output(self, writer.size)};
    if (writer.data)
        json_put(&writer, self, response);
}

void call_send(call_t *self, const ProtobufCMessage *response) {
    stream_t *stream = stream_of(self);
    if (stream->ended)
        return;
    if (stream->format == FORMAT_GRPC)
        grpc_send(stream, response);
    else
        json_send(stream, response);
}

/* Streams, and calls that wait for another client, would hide how fast the node is. */
static bool is_timed(const stream_t *self) {
    return self->shape == SHAPE_UNARY && self->call.method != ETCD_METHOD_LOCK &&
           self->call.method != ETCD_METHOD_CAMPAIGN;
}

static void call_end(stream_t *self, const problem_t *outcome) {
    assert(self->serving || self->ended);
    if (self->serving && is_timed(self))
        timing_add(&self->server->options.stats->took, clock_now_us() - self->began_us);
    stream_set_serving(self, false);
    self->held = 0;
    stream_end(self, outcome);
    stream_account(self);
}

void call_finish(call_t *self) {
    static const problem_t success = {.code = GRPC_OK};
    call_end(stream_of(self), &success);
}

void call_reply(call_t *self, const ProtobufCMessage *response) {
    call_send(self, response);
    call_finish(self);
}

void call_fail(call_t *self, grpc_code_t code, const char *format, ...) {
    assert(code != GRPC_OK && code < GRPC_CODE_END);
    problem_t problem = {.code = code};
    va_list arguments;
    va_start(arguments, format);
    (void) vsnprintf(problem.text, sizeof problem.text, format, arguments);
    va_end(arguments);
    call_end(stream_of(self), &problem);
}

bool call_congested(const call_t *self) {
    return ((const stream_t *) self)->out_bytes >= CALL_CONGESTED_BYTES;
}

void call_pause(call_t *self, bool paused) {
    stream_t *stream = stream_of(self);
    if (stream->paused && !paused)
        stream_wake(stream);
    stream->paused = paused;
}

bool call_hold(call_t *self, size_t bytes) {
    stream_t *stream = stream_of(self);
    if (bytes > stream->held && (stream->ended || !stream_admit(stream, bytes - stream->held)))
        return false;
    stream->held = bytes;
    stream_account(stream);
    return true;
}

void call_set_owner(call_t *self, uint64_t id) {
    stream_t *stream = stream_of(self);
    if (stream->connection)
        budget_assign(&stream->server->budget, &stream->connection->client, id);
}

call_limits_t call_limits(const call_t *self) {
    const server_t *server = ((const stream_t *) self)->server;
    return (call_limits_t){server->max_connections, server->max_streams, server->budget.limit};
}
