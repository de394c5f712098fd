/* gateway_fixture.c: see gateway_fixture.h. */
#include "tests/unit/actors/gateway_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/gateway/internal.h"
#include "broker/error.h"
#include "broker/message/block.h"
#include "tests/support/test.h"
#include "tests/support/text_msgpack.h"

static int respond(void *hint, const envelope_t *envelope, slice_t response, payload_t *holder) {
    (void) holder;
    fixture_t *f = hint;
    assert_int_equal(envelope->id_size, 1);
    char client = (char) envelope->bytes[2];
    if (client == f->refusing)
        return f->refusing_code;
    if (f->max_answer_bytes && response.size > f->max_answer_bytes)
        return DRAX_EAGAIN;
    assert_true(f->answer_count < sizeof f->answers / sizeof f->answers[0]);
    given_answer_t *answer = &f->answers[f->answer_count++];
    answer->client = client;
    f->proxied = envelope->connection == CONNECTION_ETCD;
    buffer_append(&answer->bytes, response.data, response.size);
    return 0;
}

static void log_count(void *hint, log_level_t level, const char *actor, const char *text) {
    fixture_t *f = hint;
    (void) level;
    (void) actor;
    snprintf(f->log_line, sizeof f->log_line, "%s", text);
    f->log_lines++;
}

int fixture_new(void **state) {
    fixture_t *f = calloc(1, sizeof *f);
    if (!f)
        return -1;
    f->log = (log_t){LOG_LEVEL_WARNING, "gateway", log_count, f};
    f->now_ms = 10000;
    fake_post_init(&f->post, ACTOR_GATEWAY);
    gateway_options_t options = {.post = &f->post.post,
                                 .addr = "h:1",
                                 .raft_addr = "h:2",
                                 .log = &f->log,
                                 .boot = GATEWAY_BOOT,
                                 .max_request_bytes = GATEWAY_MAX_REQUEST,
                                 .ready_as_learner = true, /* most tests send no membership */
                                 .respond = respond,
                                 .hint = f};
    *state = f;
    return gateway_actor_new(&f->gateway, &options);
}

int fixture_destroy(void **state) {
    fixture_t *f = *state;
    gateway_actor_destroy(&f->gateway);
    fake_post_clear(&f->post);
    for (size_t i = 0; i < f->answer_count; i++)
        buffer_free(&f->answers[i].bytes);
    free(f);
    return 0;
}

/* ---- in ---- */

void client_sends_bytes(fixture_t *f, char client, slice_t payload) {
    envelope_t *envelope = calloc(1, sizeof *envelope + 5);
    assert_non_null(envelope);
    static const uint8_t frames[] = {1, 0, '?', 0, 0}; /* the routing id and REQ's empty frame */
    envelope->size = sizeof frames;
    envelope->id_size = 1;
    memcpy(envelope->bytes, frames, sizeof frames);
    envelope->bytes[2] = (uint8_t) client;
    envelope->sender.kind = f->sender;
    gateway_actor_request(f->gateway, &envelope, payload, f->now_ms);
    assert_null(envelope);
}

void client_sends(fixture_t *f, char client, const char *request) {
    buffer_t bytes = {0};
    text_msgpack(&bytes, request);
    client_sends_bytes(f, client, (slice_t){bytes.data, bytes.size});
    buffer_free(&bytes);
}

void message_comes(fixture_t *f, actor_t from, message_t *message) {
    fake_post_deliver(&f->post, &gateway_actor_ops, f->gateway, from, message, f->now_ms);
}

void status_comes(fixture_t *f, uint64_t leader, uint64_t term) {
    message_t message = {.kind = MESSAGE_RAFT_STATUS};
    message.raft_status.cluster = 99;
    message.raft_status.node = GATEWAY_NODE;
    message.raft_status.leader = leader;
    message.raft_status.role = leader == GATEWAY_NODE ? RAFT_LEADER : RAFT_FOLLOWER;
    message.raft_status.term = term;
    message_comes(f, ACTOR_RAFT, &message);
}

void result_comes(fixture_t *f, uint64_t seq, size_t count, const char *const *outcomes) {
    buffer_t batch = {0}, outcome = {0};
    batch_begin(&batch, count);
    for (size_t i = 0; i < count; i++) {
        buffer_reset(&outcome);
        text_msgpack(&outcome, outcomes[i]);
        batch_add(&batch, 0, (slice_t){outcome.data, outcome.size});
    }
    message_t message = {.kind = MESSAGE_RESULT};
    message.result.boot = GATEWAY_BOOT;
    message.result.seq = seq;
    message.result.payload = buffer_take(&batch);
    buffer_free(&batch);
    buffer_free(&outcome);
    message_comes(f, ACTOR_STORAGE, &message);
}

void result_comes_simple(fixture_t *f, uint64_t seq) {
    char outcome[64];
    const char *outcomes[] = {outcome};
    snprintf(outcome, sizeof outcome, "nil {\"revision\": %u}", (unsigned) seq);
    result_comes(f, seq, 1, outcomes);
}

size_t blocks_commit(fixture_t *f, uint64_t took_ms) {
    const char *outcomes[LIMIT_BLOCK_COMMANDS];
    for (size_t i = 0; i < LIMIT_BLOCK_COMMANDS; i++)
        outcomes[i] = "nil {}";
    turn_at(f, f->now_ms + took_ms);
    while (f->gateway->blocks.first)
        result_comes(f, f->gateway->blocks.first->seq, f->gateway->blocks.first->count, outcomes);
    turn(f);
    fake_post_skip(&f->post);
    return f->gateway->blocks.block_bytes;
}

void skipped_comes(fixture_t *f, uint64_t last_seq, uint64_t seq) {
    message_t message = {.kind = MESSAGE_SKIPPED};
    message.skipped.last_boot = GATEWAY_BOOT;
    message.skipped.last_seq = last_seq;
    message.skipped.seq = seq;
    message_comes(f, ACTOR_STORAGE, &message);
}

void refused_comes(fixture_t *f, uint64_t seq, int code) {
    message_t message = {.kind = MESSAGE_PROPOSE_REFUSED,
                         .refused = {.boot = GATEWAY_BOOT, .seq = seq, .code = code}};
    message_comes(f, ACTOR_RAFT, &message);
}

void answer_comes(fixture_t *f, uint64_t token, const char *outcome) {
    answer_comes_held(f, 0, 0, token, outcome);
}

void answer_comes_held(fixture_t *f, uint64_t read_id, uint64_t applied, uint64_t token,
                       const char *outcome) {
    message_t message = {.kind = MESSAGE_ANSWER,
                         .answer = {.held_id = read_id, .stamp.applied = applied}};
    message.answer.payload = text_batch(token, outcome);
    message_comes(f, ACTOR_STORAGE, &message);
}

void turn(fixture_t *f) {
    assert_int_equal(gateway_actor_ops.turn(f->gateway, f->now_ms), 0);
    fake_post_t *post = &f->post;
    message_t *last = post->count > post->at ? post->sent[post->count - 1] : NULL;
    if (!last || last->kind != MESSAGE_SUBSCRIBE || post->to[post->count - 1] != ACTOR_RAFT)
        return;
    f->raft_subscribed = last->subscribe.on;
    post->count--;
    free(last);
}

void turn_at(fixture_t *f, uint64_t now_ms) {
    f->now_ms = now_ms;
    turn(f);
}

/* ---- out ---- */

message_t *propose_expected(fixture_t *f, uint64_t seq, uint64_t prev, size_t count) {
    message_t *message = fake_post_expect(&f->post, MESSAGE_PROPOSE);
    assert_int_equal(message->propose.seq, seq);
    block_t block;
    assert_int_equal(block_open(&block, payload_slice(message->propose.payload)), 0);
    assert_int_equal(block.node, GATEWAY_NODE);
    assert_int_equal(block.boot, message->propose.boot);
    assert_int_equal(block.seq, seq);
    assert_int_equal(block.prev, prev);
    assert_int_equal(block.count, count);
    slice_t command;
    int more = 1;
    for (size_t i = 0; i <= count; i++) {
        more = block_next(&block, &command);
        assert_int_equal(more, i < count);
    }
    return message;
}

void nothing_expected(fixture_t *f) {
    message_t *message = fake_post_next(&f->post);
    assert_string_equal(message ? message_kind_name(message->kind) : "", "");
}

static given_answer_t *answer_next(fixture_t *f, char client) {
    assert_true(f->answer_at < f->answer_count);
    given_answer_t *answer = &f->answers[f->answer_at++];
    assert_int_equal(answer->client, client);
    return answer;
}

void answer_expected(fixture_t *f, char client, const char *response) {
    given_answer_t *answer = answer_next(f, client);
    buffer_t wanted = {0};
    text_msgpack(&wanted, response);
    assert_int_equal(answer->bytes.size, wanted.size);
    assert_memory_equal(answer->bytes.data, wanted.data, wanted.size);
    buffer_free(&wanted);
}

void error_expected(fixture_t *f, char client, uint32_t msgid, const char *code) {
    given_answer_t *answer = answer_next(f, client);
    buffer_t wanted = {0};
    pack_array(&wanted, 4);
    pack_uint(&wanted, 1);
    pack_uint(&wanted, msgid);
    assert_true(answer->bytes.size > wanted.size);
    pack_array(&wanted, answer->bytes.data[wanted.size] == 0x93 && f->proxied ? 3 : 2);
    pack_str(&wanted, code);
    assert_true(answer->bytes.size > wanted.size);
    assert_memory_equal(answer->bytes.data, wanted.data, wanted.size);
    buffer_free(&wanted);
}

void no_answer_expected(fixture_t *f) {
    assert_int_equal(f->answer_at, f->answer_count);
}

uint64_t one_expected(fixture_t *f, message_kind_t kind, slice_t *bytes) {
    const message_t *message = fake_post_expect(&f->post, kind);
    batch_t batch;
    uint64_t token = 0;
    payload_t *payload = kind == MESSAGE_QUERY ? message->query.payload : message->history.payload;
    assert_int_equal(batch_open(&batch, payload_slice(payload)), 0);
    assert_int_equal(batch.count, 1);
    assert_int_equal(batch_next(&batch, &token, bytes), 1);
    return token;
}

uint64_t query_token(const message_t *query) {
    batch_t batch;
    uint64_t token = 0;
    slice_t bytes;
    assert_int_equal(batch_open(&batch, payload_slice(query->query.payload)), 0);
    assert_int_equal(batch_next(&batch, &token, &bytes), 1);
    return token;
}
