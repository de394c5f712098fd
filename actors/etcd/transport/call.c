/* call.c: what the services do with a call. Responses are serialized in the call's format. */
#include <stdarg.h>
#include <stdio.h>

#include "actors/etcd/transport/internal.h"
#include "broker/base/clock.h"

static void grpc_send(stream_t *self, const ProtobufCMessage *response) {
    size_t size = protobuf_c_message_get_packed_size(response);
    uint8_t *data = stream_output(self, GRPC_PREFIX_BYTES + size);
    if (!data)
        return;
    grpc_prefix_write(data, size);
    (void) protobuf_c_message_pack(response, data + GRPC_PREFIX_BYTES);
}

static void json_put(jsonpb_writer_t *writer, const stream_t *stream,
                     const ProtobufCMessage *response) {
    if (stream->format == FORMAT_HEALTH) {
        jsonpb_put(writer, HEALTHY_TEXT);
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
    if (stream_has_ended(stream))
        return;
    if (stream->format == FORMAT_GRPC)
        grpc_send(stream, response);
    else
        json_send(stream, response);
}

/* ---- a response in parts ---- */

static const problem_t missized = {GRPC_INTERNAL, "drax: the response differs from its size"};

/* Protobuf messages that are put one after the other read as one. */
static void grpc_part_send(stream_t *self, const ProtobufCMessage *part) {
    if (self->parts == PARTS_NONE) {
        self->parts = PARTS_UNSIZED;
        grpc_send(self, part);
        return;
    }
    size_t size = protobuf_c_message_get_packed_size(part);
    if (self->parts == PARTS_FLOWING && size > self->parts_left) {
        stream_end(self, &missized);
        return;
    }
    if (self->parts == PARTS_FLOWING)
        self->parts_left -= size;
    uint8_t *data = size ? stream_output(self, size) : NULL;
    if (data)
        (void) protobuf_c_message_pack(part, data);
}

/* A NULL `part` ends the object. */
static void json_part_send(stream_t *self, const ProtobufCMessage *part) {
    jsonpb_parts_t parts = self->json_parts;
    jsonpb_writer_t writer = {0};
    self->parts = PARTS_FLOWING;
    jsonpb_put_part(&writer, &parts, part);
    jsonpb_put(&writer, part ? "" : "\n");
    writer = (jsonpb_writer_t){.data = writer.size ? stream_output(self, writer.size) : NULL};
    jsonpb_put_part(&writer, &self->json_parts, part);
    jsonpb_put(&writer, part ? "" : "\n");
}

void call_send_part(call_t *self, const ProtobufCMessage *part) {
    stream_t *stream = stream_of(self);
    assert(stream->shape == SHAPE_UNARY && stream->format != FORMAT_HEALTH);
    if (stream_has_ended(stream))
        return;
    (stream->format == FORMAT_GRPC ? grpc_part_send : json_part_send)(stream, part);
    stream_reservation_use(stream); /* even if the part was empty */
}

bool call_needs_size(const call_t *self) {
    return ((const stream_t *) self)->parts == PARTS_UNSIZED;
}

bool call_may_hold_back(const call_t *self, size_t bytes) {
    const stream_t *stream = (const stream_t *) self;
    const budget_t *budget = &stream->server->budget;
    return stream->out_bytes + bytes <= BOUND_HELD_BACK_BYTES &&
           budget->used.bytes[BUDGET_RESPONSES] + bytes <=
               budget_size(budget, BUDGET_RESPONSES) / BOUND_HELD_BACK_PARTS;
}

uint64_t call_max_response(const call_t *self) {
    return ((const stream_t *) self)->format == FORMAT_GRPC ? INT32_MAX : UINT64_MAX;
}

bool call_set_size(call_t *self, uint64_t rest_bytes) {
    stream_t *stream = stream_of(self);
    if (stream_has_ended(stream))
        return true;
    assert(stream->parts == PARTS_UNSIZED);
    uint64_t size = stream->out_bytes - GRPC_PREFIX_BYTES + rest_bytes;
    if (size > call_max_response(self))
        return false;
    grpc_prefix_write(STAILQ_FIRST(&stream->out)->data, (size_t) size);
    stream->parts = PARTS_FLOWING;
    stream->parts_left = (size_t) rest_bytes;
    stream->moved_ms = stream->server->now_ms;
    stream_wake(stream);
    return true;
}

static void parts_end(stream_t *self) {
    if (self->parts == PARTS_UNSIZED)
        (void) call_set_size(&self->call, 0); /* what is held back is far below gRPC's limit */
    assert(self->parts == PARTS_FLOWING);
    if (self->format != FORMAT_GRPC)
        json_part_send(self, NULL);
    else if (self->parts_left)
        stream_end(self, &missized);
}

/* ---- the end ---- */

/* Streams, and calls that wait for another client, would hide how fast the node is. */
static bool is_timed(const stream_t *self) {
    return self->shape == SHAPE_UNARY && self->call.method != ETCD_METHOD_LOCK &&
           self->call.method != ETCD_METHOD_CAMPAIGN;
}

static void duration_record(const stream_t *self) {
    uint64_t took_us = clock_now_us() - self->began_us;
    timing_add(&self->server->options.stats->took, took_us);
    if (self->metrics)
        timing_add(&self->metrics->took, took_us);
}

static void call_end(stream_t *self, const problem_t *outcome) {
    assert(self->serving || stream_has_ended(self));
    if (self->serving && is_timed(self))
        duration_record(self);
    stream_set_serving(self, false);
    self->held = self->kept = 0;
    stream_end(self, outcome);
    stream_memory_record(self);
}

void call_finish(call_t *self) {
    static const problem_t success = {.code = GRPC_OK};
    stream_t *stream = stream_of(self);
    if (stream->parts != PARTS_NONE && !stream_has_ended(stream))
        parts_end(stream);
    call_end(stream, &success);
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

void call_log_refusal(call_t *self, const char *why) {
    server_refused_call(stream_of(self)->server, why);
}

/* ---- flow control and memory ---- */

bool call_congested(const call_t *self) {
    const stream_t *stream = (const stream_t *) self;
    return stream->out_bytes >= CALL_CONGESTED_BYTES || stream_waits(stream, BUDGET_RESPONSES);
}

bool call_stalled(const call_t *self) {
    return ((const stream_t *) self)->stalled;
}

void call_pause(call_t *self, bool paused) {
    stream_t *stream = stream_of(self);
    if (stream->paused && !paused)
        stream_wake(stream);
    stream->paused = paused;
}

bool call_reserve(call_t *self, size_t bytes) {
    stream_t *stream = stream_of(self);
    return stream_has_ended(stream) ||
           memory_for_response(stream, stream->format == FORMAT_GRPC ? bytes : bytes / 2 * 3);
}

void call_unreserve(call_t *self) {
    stream_reservation_use(stream_of(self));
}

bool call_memory_is_short(const call_t *self) {
    const budget_t *budget = &((const stream_t *) self)->server->budget;
    return budget->used.bytes[BUDGET_RESPONSES] > budget_size(budget, BUDGET_RESPONSES) / 4;
}

size_t call_max_held(const call_t *self) {
    return ((const stream_t *) self)->server->budget.limit / 2;
}

bool call_hold(call_t *self, size_t bytes) {
    stream_t *stream = stream_of(self);
    if (bytes > call_max_held(self))
        return false;
    stream->held = bytes;
    stream_reservation_use(stream);
    return true;
}

bool call_kept_is_short(const call_t *self) {
    const budget_t *budget = &((const stream_t *) self)->server->budget;
    return budget->used.bytes[BUDGET_KEPT] > budget_size(budget, BUDGET_KEPT) / 4;
}

bool call_keep(call_t *self, size_t bytes) {
    stream_t *stream = stream_of(self);
    budget_t *budget = &stream->server->budget;
    bool single = stream->shape != SHAPE_STREAMS;
    bytes += single ? 2 * stream->arena.bytes : 0;
    if (bytes > stream->kept && bytes > BOUND_SMALL_BYTES && !stream_has_ended(stream) &&
        (budget->used.bytes[BUDGET_KEPT] + bytes - stream->kept >
             budget_size(budget, BUDGET_KEPT) ||
         !budget_user_may_take(budget, &stream->share, BUDGET_KEPT)))
        return false;
    stream->kept = bytes > BOUND_SMALL_BYTES ? bytes : 0;
    if (single)
        stream->request_bytes = 0;
    stream_memory_record(stream);
    return true;
}

bool call_set_owner(call_t *self, uint64_t id) {
    stream_t *stream = stream_of(self);
    return !stream->connection || stream_set_user(stream, id);
}
