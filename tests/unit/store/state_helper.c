#include "tests/unit/store/state_helper.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "broker/message/block.h"
#include "broker/pack/unpack.h"
#include "tests/support/old_block.h"
#include "tests/support/text_msgpack.h"

#define SHOWN_BYTES 40u

__attribute__((format(printf, 2, 3))) static void print(buffer_t *out, const char *format, ...) {
    char text[64];
    va_list args;
    va_start(args, format);
    int size = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    assert(size >= 0 && (size_t) size < sizeof text);
    buffer_append(out, text, (size_t) size);
}

static void bytes_text(buffer_t *out, slice_t bytes, char quote) {
    print(out, "%c", quote);
    for (size_t i = 0; i < bytes.size && i < SHOWN_BYTES; i++)
        print(out, bytes.data[i] >= ' ' && bytes.data[i] <= '~' ? "%c" : "\\x%02x", bytes.data[i]);
    print(out, "%s%c", bytes.size > SHOWN_BYTES ? "..." : "", quote);
}

static slice_t value_text(buffer_t *out, slice_t rest) {
    item_t item;
    int rc = unpack_item(&rest, &item);
    assert(rc == 0);
    switch (item.type) {
    case ITEM_NIL:
        print(out, "nil");
        break;
    case ITEM_BOOL:
        print(out, "%s", item.number ? "true" : "false");
        break;
    case ITEM_UINT:
        print(out, "%llu", (unsigned long long) item.number);
        break;
    case ITEM_STR:
        bytes_text(out, item.bytes, '"');
        break;
    case ITEM_BIN:
        bytes_text(out, item.bytes, '\'');
        break;
    case ITEM_ARRAY:
        print(out, "[");
        for (size_t i = 0; i < item.count; i++) {
            print(out, "%s", i ? ", " : "");
            rest = value_text(out, rest);
        }
        print(out, "]");
        break;
    case ITEM_MAP:
        print(out, "{");
        for (size_t i = 0; i < item.count; i++) {
            item_t name;
            rc = unpack_item(&rest, &name);
            assert(rc == 0 && name.type == ITEM_STR);
            print(out, "%s%.*s: ", i ? ", " : "", (int) name.bytes.size, name.bytes.data);
            rest = value_text(out, rest);
        }
        print(out, "}");
        break;
    default:
        assert(!"a type that no answer has");
    }
    return rest;
}

void outcome_text(buffer_t *out, slice_t outcome) {
    item_t error, code, text;
    buffer_reset(out);
    int rc = unpack_item(&outcome, &error);
    assert(rc == 0);
    if (error.type == ITEM_NIL) {
        slice_t rest = value_text(out, outcome);
        assert(rest.size == 0);
    } else {
        assert(error.type == ITEM_ARRAY && error.count >= 2);
        rc = unpack_item(&outcome, &code);
        assert(rc == 0 && code.type == ITEM_STR);
        buffer_append(out, code.bytes.data, code.bytes.size);
        if (error.count == 3 && unpack_item(&outcome, &text) == 0) {
            print(out, " ");
            value_text(out, outcome);
        }
    }
    buffer_append(out, "", 1);
}

/* What requests that waited came to: "7 {token: 3 ...}; 9 CANNOT_LOCK; ". */
static void settled_text(buffer_t *out, const state_applied_t *applied) {
    buffer_t batch = {0}, text = {0};
    batch_t at;
    uint64_t waiter;
    slice_t outcome;
    batch_begin(&batch, applied->settled_count);
    if (applied->settled)
        buffer_append(&batch, applied->settled->data, applied->settled->size);
    int rc = batch_open(&at, (slice_t){batch.data, batch.size});
    assert(rc == 0);
    buffer_reset(out);
    while ((rc = batch_next(&at, &waiter, &outcome)) == 1) {
        if (outcome.size)
            outcome_text(&text, outcome);
        print(out, "%llu ", (unsigned long long) waiter);
        if (outcome.size)
            buffer_append(out, text.data, text.size - 1);
        print(out, "; ");
    }
    assert(rc == 0);
    buffer_append(out, "", 1);
    buffer_free(&batch);
    buffer_free(&text);
}

void call_pack(buffer_t *out, const char *text) {
    char whole[2048];
    if (text[0] == '\'') {
        assert_in_range(snprintf(whole, sizeof whole, "[0, 1, %s]", text), 0, sizeof whole - 1);
        for (char *quote = whole; (quote = strchr(quote, '\'')) != NULL;)
            *quote = '"';
        text = whole;
    }
    text_msgpack(out, text);
}

const char *world_settled(const world_t *self) {
    return (const char *) self->settled.data;
}

void world_open(world_t *self, kv_t *kv) {
    memset(self, 0, sizeof *self);
    int rc = state_open(&self->state, &kv);
    assert(rc == 0);
    (void) rc;
}

void world_close(world_t *self) {
    state_close(&self->state);
    buffer_free(&self->bytes);
    buffer_free(&self->text);
    buffer_free(&self->settled);
    buffer_free(&self->commands);
    entries_clear(&self->own_log);
}

void world_past_open(world_t *self) {
    world_open(self, kv_in_memory());
    self->log = &self->own_log;
    state_history_previous_set(self->state, true);
}

static world_t of_the_case;

int world_setup(void **state) {
    *state = &of_the_case;
    world_open(*state, kv_in_memory());
    of_the_case.time_ms = 1000;
    return 0;
}

int world_bounded_setup(void **state) {
    *state = &of_the_case;
    world_open(*state, kv_in_memory());
    world_level(*state, LEVEL_BOUNDS, false);
    return 0;
}

int world_past_setup(void **state) {
    *state = &of_the_case;
    world_past_open(*state);
    world_level(*state, LEVEL_BOUNDS, false);
    return 0;
}

int world_teardown(void **state) {
    world_close(*state);
    return 0;
}

void world_flush(world_t *self) {
    int rc = state_freeze(self->state);
    if (rc == DRAX_EAGAIN)
        return;
    assert(rc == 0);
    rc = state_thaw(self->state, state_flush_write(self->state));
    assert(rc == 0);
}

/* Takes the payload over. */
static int payload_apply(world_t *self, payload_t *block, state_applied_t *out) {
    entry_t entry = {.index = state_applied(self->state) + 1,
                     .term = 1,
                     .time_ms = self->time_ms,
                     .kind = ENTRY_BLOCK,
                     .payload = block};
    int rc = state_apply(self->state, &entry, out);
    if (self->log && rc == 0)
        rc = entries_push(self->log, &entry);
    entry_clear(&entry);
    return rc;
}

int world_block(world_t *self, const buffer_t *block, state_applied_t *out) {
    return payload_apply(self, payload_copy(block->data, block->size), out);
}

int world_block_of(world_t *self, uint64_t node, uint64_t boot, uint64_t seq, uint64_t prev,
                   const char *command, state_applied_t *out) {
    return payload_apply(self, text_block(node, boot, seq, prev, command, 1), out);
}

const char *world_apply(world_t *self, const char *command) {
    buffer_t block = {0};
    state_applied_t applied;
    buffer_reset(&self->bytes);
    sender_write(&self->bytes, &self->sender);
    call_pack(&self->bytes, command);
    if (self->taken_ms)
        block_begin_dated(&block, WORLD_NODE, 1, self->seq + 1, self->seq, self->taken_ms, 0, 1);
    else
        block_begin(&block, WORLD_NODE, 1, self->seq + 1, self->seq, 1);
    block_add(&block, (slice_t){self->bytes.data, self->bytes.size});
    self->seq++;
    int rc = world_block(self, &block, &applied);
    assert(rc == 0 && !applied.skipped && applied.results);
    buffer_free(&block);
    batch_t batch;
    uint64_t token;
    slice_t outcome;
    rc = batch_open(&batch, (slice_t){applied.results->data, applied.results->size});
    assert(rc == 0 && batch.count == 1);
    rc = batch_next(&batch, &token, &outcome);
    assert(rc == 1);
    if (token) {
        buffer_reset(&self->text);
        print(&self->text, "waits %llu", (unsigned long long) token);
        buffer_append(&self->text, "", 1);
    } else {
        outcome_text(&self->text, outcome);
    }
    settled_text(&self->settled, &applied);
    return (const char *) self->text.data;
}

void world_level(world_t *self, unsigned level, bool keyed) {
    config_t config = {.level = level, .keyed = keyed, .count = 1};
    config.members[0] = (member_t){.id = WORLD_NODE, MEMBER_VOTER, "h:1", "h:2"};
    entry_t entry = {.index = state_applied(self->state) + 1, .term = 1, .kind = ENTRY_CONFIG};
    state_applied_t applied;
    entry.config = &config;
    int rc = state_apply(self->state, &entry, &applied);
    if (self->log && rc == 0)
        rc = entries_push(self->log, &entry);
    assert(rc == 0);
}

void world_add(world_t *self, const char *command, size_t count) {
    buffer_reset(&self->bytes);
    sender_write(&self->bytes, &self->sender);
    call_pack(&self->bytes, command);
    for (size_t i = 0; i < count; i++)
        block_add(&self->commands, (slice_t){self->bytes.data, self->bytes.size});
    self->command_count += count;
}

static void codes_text(buffer_t *out, const buffer_t *results) {
    batch_t batch;
    uint64_t token;
    slice_t outcome;
    const char *last = NULL;
    size_t run = 0;
    int rc = batch_open(&batch, (slice_t){results->data, results->size});
    assert(rc == 0);
    buffer_reset(out);
    for (; batch_next(&batch, &token, &outcome) == 1; run++) {
        rpc_code_t code = token ? RPC_OK : rpc_outcome_code(outcome);
        const char *name = token ? "waits" : code ? rpc_code_name(code) : "OK";
        if (last && strcmp(name, last) != 0) {
            print(out, "%s*%zu ", last, run);
            run = 0;
        }
        last = name;
    }
    print(out, "%s*%zu", last, run);
    buffer_append(out, "", 1);
}

const char *world_commit(world_t *self) {
    buffer_t block = {0};
    state_applied_t applied;
    block_begin(&block, WORLD_NODE, 1, self->seq + 1, self->seq, self->command_count);
    buffer_append(&block, self->commands.data, self->commands.size);
    self->seq++;
    int rc = world_block(self, &block, &applied);
    assert(rc == 0 && !applied.skipped && applied.results);
    buffer_free(&block);
    buffer_reset(&self->commands);
    self->command_count = 0;
    codes_text(&self->text, applied.results);
    settled_text(&self->settled, &applied);
    return (const char *) self->text.data;
}

void world_fill(world_t *self, const char *prefix, unsigned count, const char *rest) {
    char command[4400];
    for (unsigned i = 0; i < count; i++) {
        snprintf(command, sizeof command, "[0, 1, \"put\", [\"%s%06u\", %s]]", prefix, i, rest);
        world_add(self, command, 1);
        if (self->command_count == 200 || i + 1 == count)
            world_commit(self);
    }
}

const char *world_query(world_t *self, const char *request_text) {
    request_t request;
    rpc_error_t error;
    buffer_t out = {0};
    buffer_reset(&self->bytes);
    sender_write(&self->bytes, &self->sender);
    call_pack(&self->bytes, request_text);
    int rc = command_decode((slice_t){self->bytes.data, self->bytes.size}, &request, &error);
    assert(rc == 0);
    rc = state_query(self->state, &request, self->time_ms, &out);
    assert(rc == 0);
    outcome_text(&self->text, (slice_t){out.data, out.size});
    buffer_free(&out);
    return (const char *) self->text.data;
}

bool world_admits(world_t *self, const char *name, const char *request) {
    buffer_t bytes = {0};
    request_t decoded;
    rpc_error_t error;
    refusal_t refusal;
    call_pack(&bytes, request);
    if (request_decode((slice_t){bytes.data, bytes.size}, &decoded, &error) != 0)
        fail_msg("%s: %s", request, error.text);
    decoded.sender = sender_named(slice_of_text(name));
    int rc = state_admit(self->state, &decoded, &refusal);
    buffer_free(&bytes);
    assert_true(rc == 0 || rc == STATE_REFUSED);
    return rc == 0;
}

kv_t *snapshot_transfer(state_t *from, transfer_t how) {
    state_snapshot_t *snapshot;
    state_staging_t *staging;
    kv_t *kv = kv_in_memory();
    assert_int_equal(state_staging_open(&staging, &kv), 0);
    assert_int_equal(state_snapshot_open(from, &snapshot), 0);
    if (how.history)
        state_snapshot_history(snapshot, how.history);
    if (how.scrub)
        state_snapshot_check_derived(snapshot);
    bool last = false;
    for (uint64_t chunk = 0; !last; chunk++) {
        payload_t *payload;
        assert_int_equal(state_snapshot_read(snapshot, chunk, how.chunk_bytes, &payload, &last), 0);
        assert_int_equal(state_staging_add(staging, chunk, payload_slice(payload), last), 0);
        payload_unref(&payload);
    }
    if (how.scrub)
        assert_true(state_snapshot_sound(snapshot) && state_snapshot_derived_sound(snapshot));
    state_snapshot_close(&snapshot);
    assert_int_equal(state_staging_finish(&staging, &kv), 0);
    return kv;
}

void world_install(world_t *from, world_t *to, transfer_t how) {
    world_flush(from);
    world_open(to, snapshot_transfer(from->state, how));
    to->seq = from->seq;
    to->time_ms = from->time_ms;
}

int world_entry(void *hint, uint64_t index, slice_t *payload) {
    const world_t *world = hint;
    if (index == 0 || index > world->log->count)
        return DRAX_ENOTFOUND;
    *payload = payload_slice(world->log->items[index - 1].payload);
    return 0;
}

size_t world_expire(world_t *self, uint64_t time_ms) {
    buffer_t block = {0};
    size_t count;
    state_applied_t applied;
    int rc = state_expire_block(self->state, time_ms, 0, &block, &count);
    assert(rc == 0);
    self->time_ms = time_ms;
    rc = world_block(self, &block, &applied);
    assert(rc == 0 && !applied.skipped);
    settled_text(&self->settled, &applied);
    buffer_free(&block);
    return count;
}
