/* fuzz_users.c: blocks whose commands have senders, and change users, into a state with keys on.
 *
 *   input = { who:u8 command }        a block each
 *
 * Properties: only an administrator changes users; a key or name that no user has changes nothing,
 * and nor does a command without a sender.
 */
#include <stdlib.h>

#include "broker/message/block.h"
#include "store/state/state.h"
#include "tests/fuzz/fuzz_forge.h"
#include "tests/support/kv_helper.h"

#define STEPS_MAX 16u
#define KEYS 3u /* that users are given; one more sends as well */

static void list_build(fuzz_input_t *in, buffer_t *out, const char *name) {
    static const char *const directories[] = {"/", "a", "a/", "a/b", "b", "dir", "//", ""};
    uint8_t how = fuzz_byte(in);
    pack_str(out, name);
    pack_array(out, how & 3u);
    for (unsigned i = 0; i < (how & 3u); i++) {
        unsigned choice = (unsigned) how >> (2 + i) & 7u;
        curve_hex_t hex = curve_hex(&(curve_key_t){{(uint8_t) (choice % KEYS)}});
        pack_str(out, strcmp(name, "keys") == 0 ? hex.text : directories[choice]);
    }
}

static void change_build(fuzz_input_t *in, buffer_t *out) {
    static const char *const methods[] = {"user_add", "user_grant", "user_revoke", "user_rekey"};
    uint8_t how = fuzz_byte(in);
    pack_array(out, 4);
    pack_uint(out, RPC_REQUEST);
    pack_uint(out, 0);
    pack_str(out, methods[how & 3u]);
    pack_array(out, 2);
    pack_str(out, how & 4 ? "a" : "b");
    pack_map(out, how & 8 ? 1 : 5);
    list_build(in, out, "keys");
    if (how & 8)
        return;
    list_build(in, out, how & 16 ? "read_prefix" : "read");
    list_build(in, out, how & 32 ? "write_prefix" : "write");
    pack_str(out, "compact");
    pack_bool(out, how & 64);
    pack_str(out, "admin");
    pack_bool(out, how >= 0xe0);
}

static sender_t sender_choose(uint8_t who) {
    const uint8_t number = who >> 2 & 3, name = (uint8_t) ('a' + number);
    if ((who & 3) == SENDER_USER && (who & 32))
        return sender_named((slice_t){&name, 1});
    return (sender_t){.kind = (sender_kind_t) (who & 3), .key = {{number}}};
}

static void block_step(state_t *state, fuzz_input_t *in, uint64_t seq) {
    static buffer_t command, block;
    uint8_t who = fuzz_byte(in);
    const sender_t sender = sender_choose(who);
    buffer_reset(&command);
    buffer_reset(&block);
    sender_write(&command, &sender);
    who & 16 ? change_build(in, &command) : fuzz_request(in, &command);
    slice_t bytes = {command.data, command.size};
    block_begin_dated(&block, 1, 1, seq, seq - 1, 0, who, 1);
    block_add(&block, bytes);

    request_t question = {.method = METHOD_USER_LIST, .sender = sender_take(&bytes)};
    refusal_t refusal;
    bool admin = state_admit(state, &question, &refusal) == 0;
    bool stranger = question.sender.kind == SENDER_ANYBODY ||
                    (sender.kind == SENDER_USER && (who >> 2 & 3) == KEYS);
    uint64_t revision = state_revision(state);
    entry_t entry = {.index = state_applied(state) + 1,
                     .term = 1,
                     .kind = ENTRY_BLOCK,
                     .payload = payload_copy(block.data, block.size)};
    state_applied_t applied;
    int rc = state_apply(state, &entry, &applied);
    assert(rc == 0 && (admin || !applied.access_changed));
    assert(!stranger || (!admin && state_revision(state) == revision));
    entry_clear(&entry);
}

static void level_set(state_t *state, uint64_t level) {
    const config_t members = {.index = state_applied(state) + 1,
                              .level = level,
                              .keyed = true,
                              .count = 1,
                              .members = {{.id = 1, MEMBER_VOTER, "h:1", "h:2"}}};
    entry_t entry = {
        .index = members.index, .term = 1, .kind = ENTRY_CONFIG, .config = config_copy(&members)};
    state_applied_t applied;
    if (state_apply(state, &entry, &applied) != 0)
        abort();
    entry_clear(&entry);
}

static state_t *state_make(void) {
    kv_t *kv = NULL;
    state_t *state = NULL;
    if (kv_memory_open(&kv) != 0 || state_open(&state, &kv) != 0)
        abort();
    level_set(state, LEVEL_BOUNDS); /* inputs can guess its lease ids */
    return state;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    fuzz_input_t in = {{data, size}};
    state_t *state = state_make();
    for (uint64_t seq = 1; seq <= STEPS_MAX && in.rest.size; seq++) {
        block_step(state, &in, seq);
        /* The ids go on from the first lease, so the newest version can follow it. */
        if (state_has_expiries(state) && state_config(state)->level < LEVEL_LAST)
            level_set(state, LEVEL_LAST);
    }
    state_close(&state);
    return 0;
}
