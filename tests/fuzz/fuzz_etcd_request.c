/* fuzz_etcd_request.c: arbitrary bytes as a request of an etcd method, in protobuf or in JSON.
 *
 *   input = choice:u8 byte*       the choice's lowest bit means JSON, and the rest is the method
 *
 * Protobuf that begins like gzip is unpacked first.
 *
 * Properties: a request that is accepted is the same after a round trip through JSON, except for
 * its unknown fields. Any input is the same after a round trip through gzip.
 */
#include <stdlib.h>

#define ZLIB_CONST
#include <zlib.h>

#include "actors/etcd/transport/bounds.h"
#include "actors/etcd/transport/encoding/gzip.h"
#include "actors/etcd/transport/encoding/jsonpb.h"
#include "actors/etcd/transport/encoding/proto.h"
#include "tests/fuzz/fuzz.h"

#define UNPACKED_MAX_BYTES ((size_t) 64 << 10)

static const ProtobufCMessageDescriptor *const types[] = {
#define ROW(id, name, shape, type, request, ...) &etcd__##request##__descriptor,
    ETCD_METHODS(ROW)
#undef ROW
};

static ProtobufCMessage *json_decode(const ProtobufCMessageDescriptor *type, slice_t text,
                                     arena_t *arena, problem_t *problem) {
    jsonpb_scan_t scan = {0};
    if (!jsonpb_scan(&scan, text, BOUND_FIELDS, problem) || !jsonpb_scan_done(&scan))
        return NULL;
    return jsonpb_decode(type, (slice_t){text.data, scan.size}, arena, problem);
}

static ProtobufCMessage *grpc_decode(const ProtobufCMessageDescriptor *type, slice_t bytes,
                                     arena_t *arena, problem_t *problem) {
    size_t size;
    if (!gzip_measure(bytes, &size, problem))
        return proto_decode(type, bytes, BOUND_FIELDS, arena, problem);
    uint8_t *data = size <= UNPACKED_MAX_BYTES ? gzip_unpack(bytes, size, problem) : NULL;
    ProtobufCMessage *request =
        data ? proto_decode(type, (slice_t){data, size}, BOUND_FIELDS, arena, problem) : NULL;
    free(data);
    return request;
}

/* The fuzzer cannot guess a checksum, so this is how it gets to the end of a message. */
static void gzip_round_trip(slice_t bytes, arena_t *arena) {
    enum { SMALLEST_GZIP = 16 + 9, LEAST_MEMORY = 1 };
    z_stream stream = {.next_in = bytes.data, .avail_in = (unsigned) bytes.size};
    int rc = deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, SMALLEST_GZIP, LEAST_MEMORY, 0);
    assert(rc == Z_OK);
    stream.avail_out = (unsigned) deflateBound(&stream, bytes.size);
    uint8_t *data = stream.next_out = arena_alloc(arena, stream.avail_out);
    rc = deflate(&stream, Z_FINISH);
    assert(rc == Z_STREAM_END);
    slice_t message = {data, stream.total_out};
    (void) deflateEnd(&stream);
    size_t size;
    problem_t problem;
    data = gzip_measure(message, &size, &problem) ? gzip_unpack(message, size, &problem) : NULL;
    assert(data && slice_compare((slice_t){data, size}, bytes) == 0);
    free(data);
    assert(!gzip_unpack(message, size ? size - 1 : 1, &problem));
}

static void unknown_fields_drop(ProtobufCMessage *message) {
    message->n_unknown_fields = 0;
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        const void *value = (char *) message + field->offset;
        const void *quantifier = (char *) message + field->quantifier_offset;
        bool repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
        if (field->type != PROTOBUF_C_TYPE_MESSAGE || (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF &&
                                                       *(const uint32_t *) quantifier != field->id))
            continue;
        ProtobufCMessage *const *items =
            repeated ? *(ProtobufCMessage * *const *) value : (ProtobufCMessage *const *) value;
        size_t count = repeated ? *(const size_t *) quantifier : items[0] != NULL;
        for (size_t at = 0; at < count; at++)
            unknown_fields_drop(items[at]);
    }
}

static slice_t packed(const ProtobufCMessage *message, arena_t *arena) {
    uint8_t *data = arena_alloc(arena, protobuf_c_message_get_packed_size(message));
    assert(data);
    return (slice_t){data, protobuf_c_message_pack(message, data)};
}

static void round_trip(const ProtobufCMessage *request, arena_t *arena) {
    jsonpb_writer_t counter = {0};
    jsonpb_put_message(&counter, request);
    jsonpb_writer_t writer = {.data = malloc(counter.size)};
    assert(writer.data);
    jsonpb_put_message(&writer, request);
    assert(writer.size == counter.size);
    problem_t problem = {0};
    ProtobufCMessage *again =
        json_decode(request->descriptor, (slice_t){writer.data, writer.size}, arena, &problem);
    /* In JSON, an array is one more level. */
    assert(again ? slice_compare(packed(request, arena), packed(again, arena)) == 0
                 : strstr(problem.text, "nested") != NULL);
    free(writer.data);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    fuzz_input_t in = {{data, size}};
    uint8_t choice = fuzz_byte(&in);
    arena_t arena = {0};
    problem_t problem;
    ProtobufCMessage *request = (choice & 1 ? json_decode : grpc_decode)(
        types[choice / 2 % ETCD_METHOD_END], in.rest, &arena, &problem);
    if (request) {
        unknown_fields_drop(request);
        round_trip(request, &arena);
    }
    gzip_round_trip(in.rest, &arena);
    arena_clear(&arena);
    return 0;
}
