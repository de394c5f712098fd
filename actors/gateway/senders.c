/* senders.c: the gateway's part of authorization, and the checks of the cluster version.
 *
 * The gateway knows who sent a request, and the state knows that sender's permissions. Reads and
 * writes are passed on with their sender (sender.h), and the state checks them. For a method that
 * the gateway serves itself, it first asks storage whether the user may call it (requests.c):
 *
 *   ping, status     with a stale query, because they must work without a quorum. After a refusal
 *                    it asks again with a linearizable query, because the user may be new
 *   administration   with a linearizable query
 */
#include "actors/gateway/node.h"

#define EARLY_TEXT "this request is available only after drax-cli upgrade finish"

/* Refuses a request that needs a higher cluster version than the committed one. Only a read must
 * wait for the floor here, because raft holds back writes and changes until the log has it. */
static const rpc_error_t *version_refusal(const gateway_node_t *self, const request_t *request) {
    static const rpc_error_t starting = {.code = RPC_UNAVAILABLE, .text = "the node is starting"};
    /* These have the codes that the release before gives, so that clients need one fallback. */
    static const rpc_error_t early = {.code = RPC_INVALID_ARGUMENT, .text = EARLY_TEXT};
    static const rpc_error_t early_method = {.code = RPC_UNKNOWN_METHOD, .text = EARLY_TEXT};
    /* A read may have some options at any version, because it does not reach other nodes. */
    bool read = request_kind(request) == METHOD_KIND_READ;
    unsigned needed = read ? request->version : request->level;
    if (needed <= self->level || (!read && needed <= LEVEL_FLOOR))
        return NULL;
    bool comes = needed <= LEVEL_FLOOR || !self->members.count || self->members.level >= needed;
    if (comes)
        return &starting;
    return method_version(request->method) == needed ? &early_method : &early;
}

const rpc_error_t *gateway_refusal(const gateway_node_t *self, const request_t *request) {
    static const rpc_error_t keys_on = {.code = RPC_UNAVAILABLE, .text = RPC_KEYS_ON_TEXT};
    static const rpc_error_t no_key = {
        .code = RPC_INVALID_ARGUMENT,
        .text = "this node has no cluster secret file: create one with drax-cli key "
                "new FILE, and start all nodes with --key FILE, and with --open on until key on"};
    /* An empty name is most often a variable that was not set. etcd's clients cannot send one. */
    static const rpc_error_t deletes_all = {
        RPC_INVALID_ARGUMENT,
        "an empty name or \"/\" would delete every key. If you mean that, use drax-cli rmtree "
        "--all, or delete_range from \"\\0\" to \"\"",
        REASON_NONE};
    if (request_deletes_all(request))
        return &deletes_all;
    method_t method = request->method;
    bool needs_secret = method == METHOD_KEY_ON || method_changes_user(method);
    if (needs_secret && !self->options.keys->file)
        return &no_key;
    bool unauthenticated = self->members.keyed && request->sender.kind == SENDER_ANYBODY;
    if (unauthenticated && !needs_secret && method_kind(method) == METHOD_KIND_ADMIN)
        return &keys_on;
    return version_refusal(self, request);
}

slice_t gateway_command(const sender_t *sender, slice_t payload, buffer_t *command) {
    if (sender->kind == SENDER_ANYBODY)
        return payload;
    if (command->capacity > 2 * (size_t) LIMIT_BLOCK_BYTES)
        buffer_free(command);
    buffer_reset(command);
    sender_write(command, sender);
    buffer_append(command, payload.data, payload.size);
    return (slice_t){command->data, command->failed ? 0 : command->size};
}

void gateway_audit(const gateway_node_t *self, const request_t *request, slice_t name) {
    sender_kind_t kind = request->sender.kind;
    const char *method = method_name(request->method);
    unsigned long long id = request->id;
    /* A joining node repeats member_add, and raft logs when the node has been added. */
    if (kind == SENDER_ANYBODY || (kind == SENDER_NODE && request->method == METHOD_MEMBER_ADD))
        return;
    if (kind == SENDER_USER)
        log_info(self->options.log, "administration: %s by=%s id=%llu", method,
                 rpc_name_shown(name).text, id);
    else
        log_info(self->options.log, "administration: %s by=%s id=%llu", method,
                 kind == SENDER_LOCAL ? SENDER_NAME_LOCAL : SENDER_NAME_NODE, id);
}
