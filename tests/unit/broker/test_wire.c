/* test_wire.c: the worked examples of PROTOCOL.md (clients) and docs/internals/messages.md
 * (actors): the text and its bytes agree, and the decoders take what the pages say they take.
 * It also pins the bytes of the messages between nodes.
 *
 *   example = "```msgpack", one or more lines of text, "=>" and bytes in hex over some lines, "```"
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "broker/error.h"
#include "broker/message/block.h"
#include "broker/message/codec.h"
#include "broker/rpc/rpc.h"
#include "tests/support/message_random.h"
#include "tests/support/text_msgpack.h"

#define CLIENTS_PAGE DRAX_SOURCE_DIR "/docs/reference/PROTOCOL.md"
#define ACTORS_PAGE DRAX_SOURCE_DIR "/docs/internals/messages.md"
#define OPENING "```msgpack\n"

static slice_t content(const buffer_t *buffer) {
    return (slice_t){buffer->data, buffer->size};
}

static char *page_load(const char *path) {
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    char *text = calloc(1, 1 << 20);
    assert_non_null(text);
    size_t size = fread(text, 1, (1 << 20) - 1, file);
    assert_true(size > 0);
    assert_int_equal(fclose(file), 0);
    return text;
}

static void hex_parse(buffer_t *out, const char *at, const char *end) {
    for (; at < end; at++) {
        unsigned byte;
        if (*at == ' ' || *at == '\n')
            continue;
        assert_int_equal(sscanf(at, "%2x", &byte), 1);
        buffer_append(out, &(uint8_t){(uint8_t) byte}, 1);
        at++;
    }
}

/* Which of the page's languages is it? Each example must be one. */
static void example_check(const char *text, slice_t bytes) {
    request_t request;
    rpc_error_t error;
    message_t message;
    block_t block;
    expire_t expire;
    config_t config;
    int request_rc = request_decode(bytes, &request, &error);
    if (strstr(text, "\"ping\", [1]")) {
        assert_int_equal(request_rc, DRAX_EPROTO);
        assert_int_equal(request.msgid, 5);
        return;
    }
    if (request_rc == 0 || request_rc == DRAX_EAGAIN || block_open(&block, bytes) == 0 ||
        expire_open(&expire, bytes) == 0 || codec_config_decode(&config, bytes) == 0)
        return;
    assert_int_equal(codec_decode(&message, bytes, NULL, 0), 0);
    assert_int_equal(message.kind, MESSAGE_VOTE_RESULT);
    message_clear(&message);
}

static void examples_check(const char *path, size_t least) {
    char *page = page_load(path);
    size_t examples = 0;
    for (char *at = page; (at = strstr(at, OPENING)) != NULL; examples++) {
        at += strlen(OPENING);
        char *arrow = strstr(at, "=>"), *end = strstr(at, "```");
        assert_true(arrow && end && arrow < end);
        buffer_t want = {0}, given = {0};
        *arrow = 0;
        text_msgpack(&want, at);
        hex_parse(&given, arrow + 2, end);
        if (want.size != given.size || memcmp(want.data, given.data, want.size) != 0)
            fail_msg("the bytes of %s are wrong", at);
        example_check(at, content(&given));
        buffer_free(&want);
        buffer_free(&given);
        at = end;
    }
    assert_true(examples >= least);
    free(page);
}

static void examples_of_clients_are_true(void **unused) {
    (void) unused;
    examples_check(CLIENTS_PAGE, 6);
}

static void examples_of_actors_are_true(void **unused) {
    (void) unused;
    examples_check(ACTORS_PAGE, 4);
}

static void methods_and_codes_are_listed(void **unused) {
    (void) unused;
    char *page = page_load(CLIENTS_PAGE);
    for (int i = METHOD_PING; i < METHOD_EXPIRE; i++) {
        char row[64];
        snprintf(row, sizeof row, "\n| `%s` |", method_name((method_t) i));
        if (!strstr(page, row))
            fail_msg("%s is missing", method_name((method_t) i));
    }
    for (int i = RPC_OK + 1; i < RPC_CODE_END; i++)
        if (!strstr(page, rpc_code_name((rpc_code_t) i)))
            fail_msg("%s is missing", rpc_code_name((rpc_code_t) i));
    free(page);
}

static void kinds_are_listed(void **unused) {
    (void) unused;
    char *page = page_load(ACTORS_PAGE);
    for (int i = 1; i < MESSAGE_KIND_END; i++) {
        char name[64];
        snprintf(name, sizeof name, "%d %s", i, message_kind_name((message_kind_t) i));
        if (!strstr(name, "UNKNOWN") && !strstr(page, name))
            fail_msg("%s is missing", name);
    }
    free(page);
}

/* ---- the bytes between nodes, which earlier releases send and expect ---- */

#define MEMBERS "[6, [[7, 1, \"a:1\", \"a:2\"]]]"
#define INDEX_TOO_HIGH "4611686018427387905"

static void peer_header_pack(buffer_t *out, int number, int to_boot, const char *body) {
    char text[256];
    snprintf(text, sizeof text, "[1, %d, 0, 21, %d, 23, 24, 25, 26, %s]", number, to_boot, body);
    text_msgpack(out, text);
}

static void peer_bytes_check(int number, const char *body, size_t payloads, message_t message) {
    static config_t members = {
        .index = 6, .count = 1, .members = {{.id = 7, MEMBER_VOTER, "a:1", "a:2"}}};
    message.from_boot = 21;
    message.cluster = 23;
    message.from = 24;
    message.to = 25;
    message.term = 26;
    message.config = strstr(body, MEMBERS) ? &members : NULL;
    buffer_t want = {0};
    frames_t frames = {0};
    peer_header_pack(&want, number, (int) message.to_boot, body);
    assert_int_equal(codec_encode(&frames, &message), 0);
    if (frames.header.size != want.size || memcmp(frames.header.data, want.data, want.size) != 0)
        fail_msg("kind %d is not encoded as %s", number, body);
    assert_int_equal(frames.count, payloads);
    message_t decoded;
    assert_int_equal(codec_decode(&decoded, content(&want), frames.payloads, payloads), 0);
    message_clear(&decoded);
    frames_clear(&frames);
    buffer_free(&want);
}

#define PEER(number, id, body, payloads, ...)                                                      \
    peer_bytes_check(number, body, payloads, (message_t){.kind = MESSAGE_##id, __VA_ARGS__})

static void peer_messages_keep_their_bytes(void **unused) {
    (void) unused;
    payload_t *block = payload_copy("b", 1);
    entry_t entry = {.index = 2, .term = 5, .time_ms = 6, .kind = ENTRY_BLOCK, .payload = block};
    PEER(1, PRE_VOTE, "[1, 2, false]", 0, .vote = {.last_index = 1, .last_term = 2});
    PEER(2, PRE_VOTE_RESULT, "[false]", 0);
    PEER(3, VOTE, "[0, 0, true]", 0, .vote = {.transfer = true});
    PEER(4, VOTE_RESULT, "[true]", 0, .vote_result = {.granted = true});
    message_append_t append = {
        .prev_index = 1, .prev_term = 2, .commit = 3, .time_ms = 4, .entries = {&entry, 1, 1}};
    PEER(5, APPEND, "[1, 2, 3, 4, [[2, 5, 6, 1]]]", 1, .append = append);
    PEER(6, APPEND_RESULT, "[true, 1, 2, 3]", 0,
         .append_result = {.rejected = true, .index = 1, .hint_index = 2, .hint_term = 3});
    PEER(7, HEARTBEAT, "[1, 2, 3]", 0, .heartbeat = {.commit = 1, .round = 2, .time_ms = 3});
    PEER(7, HEARTBEAT, "[0, 0, 0, 4, 0, 5]", 0, .heartbeat = {.digest_of = 4, .agreed.digest = 5});
    PEER(8, HEARTBEAT_RESULT, "[1, true]", 0, .heartbeat_result = {.round = 1, .watched = true});
    PEER(8, HEARTBEAT_RESULT, "[0, false, 2]", 0, .heartbeat_result = {.rtt_ms = 2});
    PEER(8, HEARTBEAT_RESULT, "[0, false, 3, 0]", 0, .heartbeat_result = {.digest.index = 3});
    PEER(8, HEARTBEAT_RESULT, "[0, false, 2, 3, 4]", 0,
         .heartbeat_result = {.rtt_ms = 2, .digest = {.index = 3, .digest = 4}});
    PEER(9, TIMEOUT_NOW, "nil", 0);
    PEER(10, FORWARD, "[1, 2, 0]", 1, .propose = {.boot = 1, .seq = 2, .payload = block});
    PEER(11, READ_INDEX, "[1, 2, 0, 0]", 0, .read = {.boot = 1, .read_id = 2});
    PEER(12, READ_INDEX_RESULT, "[0, 0, 3, -4]", 0, .read = {.index = 3, .code = -4});
    PEER(13, SNAPSHOT_OFFER, "[0, 0, 0, false, 0, 5, 6, 7, [0, []]]", 1,
         .snapshot = {.index = 5, .snapshot_term = 6, .time_ms = 7});
    PEER(14, SNAPSHOT_FETCH, "[1, 2, 3, false, 0, 0, 0, 0, [0, []]]", 1,
         .snapshot = {.peer = 1, .session = 2, .chunk = 3});
    PEER(15, SNAPSHOT_CHUNK, "[0, 0, 0, true, -4, 0, 0, 0, " MEMBERS "]", 1,
         .snapshot = {.last = true, .code = -4, .payload = block});
    PEER(16, ADMIN, "[3, 1, 4, \"b:1\", \"b:2\", 0, 0, [0, []]]", 0,
         .admin = {.token = 3, .op = ADMIN_ADD, .id = 4, .addr = "b:1", .raft_addr = "b:2"});
    PEER(16, ADMIN, "[0, 2, 0, \"\", \"\", 0, 1, [0, []]]", 0,
         .admin = {.op = ADMIN_REMOVE, .force = 1});
    PEER(17, ADMIN_RESULT, "[0, 3, 0, \"\", \"\", -4, 5, " MEMBERS "]", 0,
         .admin = {.op = ADMIN_PROMOTE, .code = -4, .leader = 5});
    PEER(18, MEMBERS, MEMBERS, 0, .to_boot = 22);
    PEER(19, PING, "[1, true]", 0, .ping = {.number = 1, .back = true});
    payload_unref(&block);
}

static void hex_decode(message_t *out, const char *hex, const frames_t *frames) {
    buffer_t bytes = {0};
    hex_parse(&bytes, hex, hex + strlen(hex));
    assert_int_equal(codec_decode(out, content(&bytes), frames->payloads, frames->count), 0);
    buffer_free(&bytes);
}

static void header_fields_keep_their_bytes(void **unused) {
    (void) unused;
    static const struct {
        const char *hex;
        message_t message;
    } cases[] = {
        {"9a01020000 01 00000000 91c2", {MESSAGE_PRE_VOTE_RESULT, .vote_result.weak_vote = 1}},
        {"9a01040000 02 00000000 91c2", {MESSAGE_VOTE_RESULT, .vote_result.weak_vote = 2}},
        {"9a01030000 ce3ffffff0 00000000 930000c2",
         {MESSAGE_VOTE, .vote.member_mark = MESSAGE_MARK_END - 1}},
        {"9a01060000 ce40000000 00000000 94c2000000",
         {MESSAGE_APPEND_RESULT, .append_result.from_copy = true}},
        {"9a01070000 cf8000000000000050 00000000 93000000",
         {MESSAGE_HEARTBEAT, .heartbeat = {.member_mark = 5, .cluster_full = true}}},
        {"9a01080000 ce40000005 00000000 9200c2",
         {MESSAGE_HEARTBEAT_RESULT, .heartbeat_result = {.levels = 5, .from_copy = true}}},
        {"9a01070000 cf7fffff0000000000 00000000 93000000",
         {MESSAGE_HEARTBEAT, .heartbeat.refused_blocks = MESSAGE_REFUSED_END - 1}},
        {"9a01080000 cf8000008100000005 00000000 9200c2",
         {MESSAGE_HEARTBEAT_RESULT,
          .heartbeat_result = {.levels = 0x8100000005, .disk_full = true}}},
        {"9a01080000 ce80000005 00000000 9200c2",
         {MESSAGE_HEARTBEAT_RESULT, .heartbeat_result = {.levels = 5, .idle = true}}},
        {"9a01080000 cf7fffff0000000000 00000000 9200c2",
         {MESSAGE_HEARTBEAT_RESULT,
          .heartbeat_result.key_fingerprint = MESSAGE_FINGERPRINT_END - 1}},
        {"9a010f0000 cf000000123456789a 00000000 99000000c200000000920090",
         {MESSAGE_SNAPSHOT_CHUNK, .snapshot.may_free_bytes = 0x123456789a}},
        {"9a010f0300 16 00000000 9a000000c20000000092009007",
         {MESSAGE_SNAPSHOT_CHUNK, .actor = ACTOR_RAFT, .to_boot = 22, .snapshot.state_bytes = 7}},
        {"9a01130000 01 00000000 9200c2", {MESSAGE_PING, .ping.sound = true}},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *hex = cases[i].hex;
        buffer_t want = {0};
        frames_t frames = {0};
        message_t decoded;
        hex_parse(&want, hex, hex + strlen(hex));
        assert_int_equal(codec_encode(&frames, &cases[i].message), 0);
        assert_int_equal(frames.header.size, want.size);
        assert_memory_equal(frames.header.data, want.data, want.size);
        hex_decode(&decoded, hex, &frames);
        if (!message_equal(&decoded, &cases[i].message))
            fail_msg("%s is decoded as another message", hex);
        message_clear(&decoded);
        frames_clear(&frames);
        buffer_free(&want);
    }
}

/* Release 0.10.0 has its cluster versions in a heartbeat. They are not a mark. */
static void other_header_bits_are_ignored(void **unused) {
    (void) unused;
    const frames_t none = {0};
    message_t message;
    hex_decode(&message, "9a01070000 cf0000000500000006 00000000 93000000", &none);
    assert_int_equal(message.heartbeat.member_mark, 0);
    hex_decode(&message, "9a01130000 03 00000000 9200c2", &none);
    assert_false(message.ping.sound);
}

static void a_header_field_must_fit_its_bits(void **unused) {
    (void) unused;
    frames_t frames = {0};
    message_t message = {MESSAGE_HEARTBEAT, .heartbeat.refused_blocks = MESSAGE_REFUSED_END};
    assert_int_equal(codec_encode(&frames, &message), DRAX_EINVAL);
    frames_clear(&frames);
}

static void malformed_bodies_are_refused(void **unused) {
    (void) unused;
    static const struct {
        int kind;
        const char *body;
    } cases[] = {
        {MESSAGE_VOTE, "[1, 2]"},
        {MESSAGE_VOTE, "[1, 2, true, 0]"},
        {MESSAGE_VOTE, "[" INDEX_TOO_HIGH ", 2, true]"},
        {MESSAGE_HEARTBEAT, "[1, 2, 3, 4]"},
        {MESSAGE_HEARTBEAT, "[1, 2, 3, 0, 5, 6]"},
        {MESSAGE_HEARTBEAT_RESULT, "[1, true, 0]"},
        {MESSAGE_HEARTBEAT_RESULT, "[1, true, 0, 4]"},
        {MESSAGE_TIMEOUT_NOW, "[]"},
        {MESSAGE_READ_INDEX, "[1, 2, 3, 4]"},
        {MESSAGE_ADMIN, "[1, 0, 0, \"\", \"\", 0, 0, [0, []]]"},
        {MESSAGE_ADMIN, "[1, 99, 0, \"\", \"\", 0, 0, [0, []]]"},
        {MESSAGE_ADMIN, "[1, 1, 4294967296, \"\", \"\", 0, 0, [0, []]]"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        buffer_t header = {0};
        message_t message;
        peer_header_pack(&header, cases[i].kind, 22, cases[i].body);
        if (codec_decode(&message, content(&header), NULL, 0) != DRAX_EPROTO)
            fail_msg("kind %d accepts %s", cases[i].kind, cases[i].body);
        buffer_free(&header);
    }
}

/* Raft forwards storage's chunks, and a boot id would read as permission to delete the state. */
static void a_boot_id_does_not_become_a_header_field(void **unused) {
    message_t chunk = {.kind = MESSAGE_SNAPSHOT_CHUNK, .to_boot = 22}, got;
    frames_t frames = {0};
    (void) unused;
    assert_int_equal(codec_encode(&frames, &chunk), 0);
    assert_int_equal(codec_decode(&got, content(&frames.header), frames.payloads, frames.count), 0);
    assert_int_equal(got.snapshot.may_free_bytes, 0);
    message_clear(&got);
    frames_clear(&frames);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(examples_of_clients_are_true),
        cmocka_unit_test(examples_of_actors_are_true),
        cmocka_unit_test(methods_and_codes_are_listed),
        cmocka_unit_test(kinds_are_listed),
        cmocka_unit_test(peer_messages_keep_their_bytes),
        cmocka_unit_test(a_boot_id_does_not_become_a_header_field),
        cmocka_unit_test(header_fields_keep_their_bytes),
        cmocka_unit_test(other_header_bits_are_ignored),
        cmocka_unit_test(a_header_field_must_fit_its_bits),
        cmocka_unit_test(malformed_bodies_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
