/* fuzz_etcd_request.c: arbitrary bytes as a request of an etcd method, in protobuf or in JSON.
 *
 *   input = choice:u8 byte*       the choice's lowest bit means JSON, and the rest is the method
 *
 * Property: a request that is accepted is the same after a round trip through JSON.
 */
#include <stdlib.h>

#include "actors/etcd/transport/jsonpb.h"
#include "actors/etcd/transport/proto.h"
#include "tests/fuzz/fuzz.h"

static const ProtobufCMessageDescriptor *const types[] = {
#define ROW(id, name, shape, type, request, ...) &etcd__##request##__descriptor,
    ETCD_METHODS(ROW)
#undef ROW
};

static ProtobufCMessage *json_decode(const ProtobufCMessageDescriptor *type, slice_t text,
                                     arena_t *arena, problem_t *problem) {
    jsonpb_scan_t scan = {0};
    if (!jsonpb_scan(&scan, text, problem) || !jsonpb_scan_done(&scan))
        return NULL;
    return jsonpb_decode(type, (slice_t){text.data, scan.size}, arena, problem);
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
    const ProtobufCMessage *request = (choice & 1 ? json_decode : proto_decode)(
        types[choice / 2 % ETCD_METHOD_END], in.rest, &arena, &problem);
    if (request)
        round_trip(request, &arena);
    arena_free(&arena);
    return 0;
}
