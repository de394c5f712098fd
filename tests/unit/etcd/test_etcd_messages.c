/* test_etcd_messages.c: etcd's messages in protobuf and in JSON, and what is refused in each. */
#include <stdlib.h>

#include "actors/etcd/transport/bounds.h"
#include "actors/etcd/transport/encoding/jsonpb.h"
#include "actors/etcd/transport/encoding/proto.h"
#include "broker/base/base64.h"
#include "broker/pack/pack.h"
#include "tests/support/test.h"

#define BYTES(text) ((slice_t){(const uint8_t *) (text), sizeof(text) - 1})
#define RANGE (&etcd__range_request__descriptor)
#define TXN (&etcd__txn_request__descriptor)
#define WATCH (&etcd__watch_create_request__descriptor)

/* Checks that the message is `wanted` in JSON, or that the problem's text contains `wanted`. */
static void outcome_check(const ProtobufCMessage *message, const problem_t *problem,
                          const char *wanted) {
    if (!message) {
        if (wanted[0] == '{' || !strstr(problem->text, wanted))
            fail_msg("wanted '%s', but got '%s'", wanted, problem->text);
        return;
    }
    jsonpb_writer_t counter = {0};
    jsonpb_put_message(&counter, message);
    jsonpb_writer_t writer = {.data = calloc(1, counter.size + 1)};
    jsonpb_put_message(&writer, message);
    assert_int_equal(writer.size, counter.size);
    assert_string_equal((const char *) writer.data, wanted);
    free(writer.data);
}

static void proto_check(const ProtobufCMessageDescriptor *type, slice_t bytes, const char *wanted) {
    arena_t arena = {0};
    problem_t problem;
    outcome_check(proto_decode(type, bytes, BOUND_FIELDS, &arena, &problem), &problem, wanted);
    arena_clear(&arena);
}

static void json_check(const ProtobufCMessageDescriptor *type, const char *json,
                       const char *wanted) {
    slice_t text = {(const uint8_t *) json, strlen(json)};
    arena_t arena = {0};
    problem_t problem;
    jsonpb_scan_t scan = {0};
    bool scanned = jsonpb_scan(&scan, text, BOUND_FIELDS, &problem);
    outcome_check(scanned ? jsonpb_decode(type, text, &arena, &problem) : NULL, &problem, wanted);
    arena_clear(&arena);
}

static void protobuf_is_decoded(void **state) {
    (void) state;
    proto_check(RANGE, BYTES(""), "{}");
    proto_check(RANGE, BYTES("\x0a\x01k\x18\x05\x28\x02\x40\x01"),
                "{\"key\":\"aw==\",\"limit\":\"5\",\"sort_order\":\"DESCEND\",\"keys_only\":true}");
    proto_check(RANGE, BYTES("\x20\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
                "{\"revision\":\"-1\"}");
    proto_check(WATCH, BYTES("\x2a\x02\x00\x01"), "{\"filters\":[\"NOPUT\",\"NODELETE\"]}");
    proto_check(WATCH, BYTES("\x28\x00\x28\x01"), "{\"filters\":[\"NOPUT\",\"NODELETE\"]}");
    proto_check(TXN, BYTES("\x0a\x02\x20\x00"), "{\"compare\":[{\"version\":\"0\"}]}");
}

static void unknown_fields_are_ignored(void **state) {
    (void) state;
    const slice_t whole[] = {BYTES("\x18\x05\x70\x81\x01"), BYTES("\x18\x05\x72\x02\xff\xff"),
                             BYTES("\x18\x05\x75tiny"), BYTES("\x18\x05\x71overlong")};
    for (size_t i = 0; i < sizeof whole / sizeof *whole; i++) {
        proto_check(RANGE, whole[i], "{\"limit\":\"5\"}");
        proto_check(RANGE, (slice_t){whole[i].data, whole[i].size - 1}, "not valid protobuf");
    }
    proto_check(TXN, BYTES("\x12\x06\x12\x04\x38\x01\x20\x01"),
                "{\"success\":[{\"request_put\":{\"prev_kv\":true}}]}");
    proto_check(RANGE, BYTES("\x76\x01"), "not valid protobuf");
}

static void unknown_enum_values_are_refused(void **state) {
    (void) state;
    proto_check(RANGE, BYTES("\x28\x03"), "3 is not a known value of the field sort_order");
    proto_check(RANGE, BYTES("\x28\x81\x80\x80\x80\x10"), "not a known value");
    proto_check(WATCH, BYTES("\x2a\x02\x00\x02"), "not a known value of the field filters");
}

static void malformed_protobuf_is_refused(void **state) {
    (void) state;
    const slice_t cases[] = {BYTES("\x0a\x02k"), BYTES("\x18"),         BYTES("\x18\x80"),
                             BYTES("\x08\x01"),  BYTES("\x3a\x01\x01"), BYTES("\x00\x00")};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        proto_check(RANGE, cases[i], "not valid protobuf");
}

static void txn_nested_check(unsigned levels, bool accepted) {
    size_t size = (size_t) levels * 8;
    uint8_t *bytes = malloc(size);
    /* From the outside in, `success` and `request_txn` alternate, with sizes of three bytes. */
    for (size_t at = 0; at < size; at += 4) {
        size_t rest = size - at - 4;
        const uint8_t field[] = {at % 8 ? 0x22 : 0x12, (uint8_t) (rest | 0x80),
                                 (uint8_t) (rest >> 7 | 0x80), (uint8_t) (rest >> 14)};
        memcpy(bytes + at, field, sizeof field);
    }
    arena_t arena = {0};
    problem_t problem;
    assert_int_equal(proto_decode(TXN, (slice_t){bytes, size}, BOUND_FIELDS, &arena, &problem) !=
                         NULL,
                     accepted);
    assert_true(accepted || strstr(problem.text, "nested more than 64 levels"));
    arena_clear(&arena);
    free(bytes);
}

static void depth_and_fields_are_limited(void **state) {
    (void) state;
    txn_nested_check(BOUND_DEPTH / 2 - 1, true);
    txn_nested_check(BOUND_DEPTH / 2, false);
    txn_nested_check(50000, false);
    buffer_t wide = {0}, deep = {0}, many = {0};
    buffer_append(&deep, "{\"a\":", 5);
    buffer_append(&many, "{\"a\":[", 6);
    for (unsigned i = 0; i <= BOUND_FIELDS; i++) {
        buffer_append(&wide, "\x0a\x00", 2);
        buffer_append(&deep, "[", 1);
        buffer_append(&many, "1,", 2);
    }
    buffer_append(&deep, "", 1);
    buffer_append(&many, "", 1);
    proto_check(TXN, (slice_t){wide.data, wide.size}, "more than 16384 fields");
    proto_check(&etcd__empty__descriptor, (slice_t){wide.data, wide.size},
                "more than 16384 fields");
    json_check(TXN, (char *) deep.data, "nested more than 64 levels");
    json_check(TXN, (char *) many.data, "more than 16384 fields");
    buffer_free(&wide);
    buffer_free(&deep);
    buffer_free(&many);
}

static void json_has_several_spellings(void **state) {
    (void) state;
    const char *range = "{\"range_end\":\"+/8=\",\"limit\":\"3\",\"sort_target\":\"MOD\"}";
    json_check(RANGE, range, range);
    json_check(RANGE, " {\"rangeEnd\":\"-_8\", \"limit\":3, \"sortTarget\":3, \"x\":[1]} ", range);
    json_check(RANGE, "{\"key\":null,\"limit\":3.0,\"count_only\":false}", "{\"limit\":\"3\"}");
    json_check(RANGE, "{\"limit\":\"-9223372036854775808\"}",
               "{\"limit\":\"-9223372036854775808\"}");
    const char *target = "{\"targetID\":\"18446744073709551615\"}";
    json_check(&etcd__move_leader_request__descriptor, target, target);
    json_check(TXN, "{\"compare\":[{\"createRevision\":0}],\"success\":[{\"requestPut\":{}}]}",
               "{\"compare\":[{\"create_revision\":\"0\"}],\"success\":[{\"request_put\":{}}]}");
}

static void wrong_json_is_refused_by_name(void **state) {
    (void) state;
    json_check(RANGE, "[]", "must be a JSON object");
    json_check(RANGE, "{\"key\" 1}", "not valid JSON");
    json_check(RANGE, "{\"key\":\"a key\"}", "key must be a string in base64");
    json_check(RANGE, "{\"key\":1}", "key must be a string in base64");
    json_check(RANGE, "{\"limit\":1.5}", "limit must be a 64-bit integer");
    json_check(RANGE, "{\"limit\":\"\"}", "limit must be a 64-bit integer");
    json_check(RANGE, "{\"limit\":\"9223372036854775808\"}", "limit must be a 64-bit integer");
    json_check(RANGE, "{\"keys_only\":1}", "keys_only must be true or false");
    json_check(RANGE, "{\"sort_order\":\"UP\"}", "sort_order must be the name or number");
    json_check(RANGE, "{\"sort_order\":7}", "sort_order must be the name or number");
    json_check(&etcd__move_leader_request__descriptor, "{\"targetID\":-1}", "64-bit integer");
    json_check(TXN, "{\"compare\":{}}", "compare must be an array");
    json_check(TXN, "{\"compare\":[null]}", "compare must be an object");
    json_check(TXN, "{\"compare\":[{\"version\":1,\"lease\":1}]}", "version and lease exclude");
}

static void the_end_of_an_object_is_found_in_parts(void **state) {
    (void) state;
    slice_t first = BYTES("\n{\"a\":[\"}\\\"]\\\\\",{}]}");
    jsonpb_scan_t scan = {0};
    problem_t problem;
    for (size_t size = 0; size <= first.size; size++) {
        assert_true(jsonpb_scan(&scan, (slice_t){first.data, size}, BOUND_FIELDS, &problem));
        assert_int_equal(jsonpb_scan_done(&scan), size == first.size);
    }
}

static void strings_are_escaped(void **state) {
    (void) state;
    Etcd__WatchResponse response = ETCD__WATCH_RESPONSE__INIT;
    response.cancel_reason = "\"\\\n\xc3\xa9\xff";
    outcome_check(&response.base, NULL,
                  "{\"cancel_reason\":\"\\u0022\\u005c\\u000a\xc3\xa9\\ufffd\"}");
}

static void a_string_is_taken_whole_or_refused(void **state) {
    (void) state;
    const ProtobufCMessageDescriptor *login = &etcd__authenticate_request__descriptor;
    const char *both = "{\"name\":\"a\",\"password\":\"b\"}";
    proto_check(login, BYTES("\x0a\1a\x12\1b"), both);
    proto_check(login, BYTES("\x0a\3a\0b"), "name must be UTF-8 without NUL");
    proto_check(login, BYTES("\x12\1\xff"), "password must be UTF-8 without NUL");
    json_check(login, both, both);
    json_check(login, "{\"name\":\"a\\u0000b\"}", "not valid JSON");
    json_check(login, "{\"password\":1}", "password must be a string");
}

static void base64_round_trips(void **state) {
    (void) state;
    uint8_t bytes[256], text[344], back[258];
    size_t size;
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t) (255 - i);
    for (size_t length = 0; length <= sizeof bytes; length++) {
        base64_encode((slice_t){bytes, length}, text);
        assert_true(base64_decode((slice_t){text, base64_size(length)}, back, &size));
        assert_int_equal(size, length);
        assert_memory_equal(back, bytes, length);
    }
    assert_true(base64_decode(BYTES("Zm9v\r\nYg"), back, &size));
    assert_memory_equal(back, "foob", size);
    const slice_t wrong[] = {BYTES("A"), BYTES("AA="), BYTES("AA==AA=="), BYTES("AAAA=")};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(base64_decode(wrong[i], back, &size));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(protobuf_is_decoded),
        cmocka_unit_test(unknown_fields_are_ignored),
        cmocka_unit_test(unknown_enum_values_are_refused),
        cmocka_unit_test(malformed_protobuf_is_refused),
        cmocka_unit_test(depth_and_fields_are_limited),
        cmocka_unit_test(json_has_several_spellings),
        cmocka_unit_test(wrong_json_is_refused_by_name),
        cmocka_unit_test(the_end_of_an_object_is_found_in_parts),
        cmocka_unit_test(strings_are_escaped),
        cmocka_unit_test(a_string_is_taken_whole_or_refused),
        cmocka_unit_test(base64_round_trips),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
