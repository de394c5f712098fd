/* test_rpc_client.c: the requests that a node makes, and how it reads the responses. */
#include "broker/error.h"
#include "broker/rpc/members.h"
#include "tests/support/test.h"
#include "tests/support/text_msgpack.h"

static buffer_t message;

static int teardown(void **state) {
    (void) state;
    buffer_free(&message);
    return 0;
}

/* Valid until the next call. */
static slice_t packed(const char *text) {
    buffer_reset(&message);
    text_msgpack(&message, text);
    return (slice_t){message.data, message.size};
}

static void a_request_decodes(void **state) {
    (void) state;
    request_t request;
    rpc_error_t error;
    rpc_member_add(&message, 70000, 5, "a:1", "a:2", 0);
    assert_int_equal(request_decode((slice_t){message.data, message.size}, &request, &error), 0);
    assert_true(request.msgid == 70000 && request.method == METHOD_MEMBER_ADD && request.id == 5);
}

static void errors_are_data(void **state) {
    (void) state;
    static const struct {
        const char *message, *text;
        rpc_code_t code;
        bool has_map, transient;
    } cases[] = {
        {"[1, 7, nil, {\"a\": 1}]", "", RPC_OK, true, false},
        {"[1, 7, [\"KEY_EXISTS\", \"why\"], nil]", "why", RPC_KEY_EXISTS, false, false},
        {"[1, 7, [\"TIMEOUT\", \"why\", {\"a\": 1}], nil]", "why", RPC_TIMEOUT, true, true},
        {"[1, 7, [\"UNAVAILABLE\", 3, {\"a\": 1}], nil]", "", RPC_UNAVAILABLE, false, true},
        {"[1, 7, [], {\"a\": 1}]", "", RPC_UNAVAILABLE, false, true},
        {"[1, 7, 9, {\"a\": 1}]", "", RPC_UNAVAILABLE, false, true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        rpc_response_t response;
        assert_true(rpc_response_read(&response, packed(cases[i].message)));
        assert_int_equal(response.msgid, 7);
        assert_int_equal(response.code, cases[i].code);
        assert_int_equal(slice_compare(response.text, slice_of_text(cases[i].text)), 0);
        assert_int_equal(response.map.size != 0, cases[i].has_map);
        assert_true(!cases[i].has_map || response.map.data[0] == 0x81);
        assert_int_equal(rpc_response_is_transient(&response), cases[i].transient);
    }
}

static int node_read(rpc_node_t *out, slice_t bytes) {
    rpc_response_t response;
    return rpc_node_read(out, &response, bytes, 7);
}

static void a_node_is_read_only_from_its_response(void **state) {
    (void) state;
    static rpc_node_t node;
    assert_int_equal(node_read(&node, packed("[1, 8, nil, {}]")), DRAX_EAGAIN);
    assert_int_equal(node_read(&node, packed("[0, 7, \"ping\", []]")), DRAX_EAGAIN);
    assert_int_equal(node_read(&node, packed("[2, \"event\", []]")), DRAX_EAGAIN);
    assert_int_equal(node_read(&node, packed("[1, 7, [\"TIMEOUT\", \"\"], nil]")), DRAX_EINVAL);
    assert_int_equal(node_read(&node, packed("[1, 7, nil, {\"node\": \"x\"}]")), DRAX_EPROTO);
    slice_t whole = packed("[1, 7, nil, {\"later\": [1], \"cluster\": 77}]");
    for (size_t size = 0; size < whole.size; size++)
        assert_int_equal(node_read(&node, (slice_t){whole.data, size}), DRAX_EPROTO);
    assert_int_equal(node_read(&node, whole), 0);
    assert_int_equal(node.cluster, 77);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_request_decodes, teardown),
        cmocka_unit_test_teardown(errors_are_data, teardown),
        cmocka_unit_test_teardown(a_node_is_read_only_from_its_response, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
