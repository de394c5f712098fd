/* model_txn.c: transactions: compares that must all hold, then one of two lists, all or nothing. */
#include "tests/sim/model/model_internal.h"

static bool holds(compare_op_t op, bool less, bool greater) {
    switch (op) {
    case COMPARE_EQUAL:
        return !less && !greater;
    case COMPARE_UNEQUAL:
        return less || greater;
    case COMPARE_LESS:
        return less;
    default:
        return greater;
    }
}

static bool number_holds(const compare_t *compare, uint64_t is) {
    return holds(compare->op, is<compare->number, is> compare->number);
}

static const version_t *version_at(const model_t *self, slice_t name, uint64_t revision) {
    const model_key_t *key = model_key(self, name);
    return key ? model_at(key, revision) : NULL;
}

static bool version_holds(const compare_t *compare, const version_t *version) {
    switch (compare->target) {
    case COMPARE_EXISTS:
        return number_holds(compare, version != NULL);
    case COMPARE_INDEX:
        return number_holds(compare, version ? version->revision : 0);
    case COMPARE_VERSION:
        return number_holds(compare, version ? version->writes : 0);
    case COMPARE_CREATED:
        return number_holds(compare, version ? version->created : 0);
    case COMPARE_LEASE:
        return number_holds(compare, version ? version->lease : 0);
    case COMPARE_ALIAS:
        if (!version)
            return number_holds(compare, alias_rank(0));
        return number_holds(compare, alias_rank(version->alias ? version->alias : version->lease));
    default:
        break;
    }
    if (!version)
        return compare->op == COMPARE_UNEQUAL;
    int order = model_compare(version->value, compare->value);
    return holds(compare->op, order<0, order> 0);
}

static bool compare_holds(const model_t *self, const compare_t *compare, uint64_t revision) {
    request_t range = {.key = compare->key, .end = compare->end, .single = !compare->is_range};
    size_t low, high, found = 0, passed = 0;
    model_range(self, &range, &low, &high);
    for (size_t i = low; i < high; i++) {
        const version_t *version = model_at(self->keys[i], revision);
        found += version != NULL;
        passed += version && version_holds(compare, version);
    }
    return found ? passed == found : version_holds(compare, NULL);
}

static bool compares_hold(const model_t *self, slice_t compares, uint64_t revision) {
    txn_list_t list;
    compare_t compare;
    if (txn_list_open(&list, compares) != 0)
        return false;
    while (txn_compare_next(&list, &compare) == 1)
        if (!compare_holds(self, &compare, revision))
            return false;
    return true;
}

static rpc_code_t branch_do(model_t *self, const request_t *request, payload_t *owner,
                            reply_t *out);

static rpc_code_t operation_do(model_t *self, const request_t *operation, payload_t *owner,
                               reply_t *out) {
    *out = (reply_t){0};
    if (operation->method == METHOD_TXN)
        return branch_do(self, operation, owner, out);
    if (method_kind(operation->method) == METHOD_KIND_WRITE)
        return model_write_do(self, operation, owner, out);
    if (operation->revision) { /* the outcome of a log entry must not depend on the history */
        out->detail = operation->revision;
        return RPC_INVALID_ARGUMENT;
    }
    model_read_now(self, operation, out);
    return out->code;
}

/* The model's revision stays the one before the transaction, so nested compares see that state. */
static rpc_code_t branch_do(model_t *self, const request_t *request, payload_t *owner,
                            reply_t *out) {
    txn_list_t list;
    request_t operation;
    bool succeeded = compares_hold(self, request->compares, self->revision);
    if (txn_list_open(&list, succeeded ? request->then : request->otherwise) != 0)
        return RPC_INVALID_ARGUMENT;
    while (txn_operation_next(&list, &operation) == 1) {
        reply_t result;
        rpc_code_t code = operation_do(self, &operation, owner, &result);
        if (code) {
            out->detail = result.detail;
            return code;
        }
        reply_result_add(out, &result);
    }
    out->fields = REPLY_SUCCEEDED | REPLY_RESULTS | REPLY_REVISION;
    out->succeeded = succeeded;
    out->revision = self->revision + model_changed(self);
    return RPC_OK;
}

rpc_code_t model_txn(model_t *self, const request_t *request, payload_t *owner, reply_t *out) {
    self->fence_token = request->has_fence ? request->fence_token : 0;
    rpc_code_t code = branch_do(self, request, owner, out);
    if (code)
        model_command_drop(self);
    return code;
}

void model_txn_read(const model_t *self, const request_t *request, uint64_t revision,
                    reply_t *out) {
    const version_t *lock = version_at(self, request->fence_key, revision);
    const reply_t none = {0};
    txn_list_t list;
    request_t operation;
    *out = (reply_t){.msgid = request->msgid};
    if (request->has_fence && (!lock || !lock->locked || lock->lease != request->fence_token)) {
        out->code = RPC_LOCK_LOST;
        return;
    }
    out->succeeded = compares_hold(self, request->compares, revision);
    (void) txn_list_open(&list, out->succeeded ? request->then : request->otherwise);
    while (txn_operation_next(&list, &operation) == 1) {
        reply_t result;
        model_read(self, &operation, revision, &none, &result);
        if (result.code) {
            *out = (reply_t){.msgid = request->msgid, .code = result.code, .detail = result.detail};
            return;
        }
        reply_result_add(out, &result);
    }
    out->fields = REPLY_SUCCEEDED | REPLY_RESULTS | REPLY_REVISION;
    out->revision = revision;
}

static uint64_t older(uint64_t a, uint64_t b) {
    return a && (!b || a < b) ? a : b;
}

static uint64_t branch_past_revision(slice_t branch) {
    txn_list_t list;
    request_t operation;
    uint64_t oldest = 0;
    if (txn_list_open(&list, branch) != 0)
        return 0;
    while (txn_operation_next(&list, &operation) == 1)
        oldest = older(oldest, model_past_revision(&operation));
    return oldest;
}

uint64_t model_past_revision(const request_t *request) {
    if (request->method == METHOD_TXN)
        return older(branch_past_revision(request->then), branch_past_revision(request->otherwise));
    return request->method == METHOD_COMPACT ? 0 : request->revision;
}

/* A write that would change no key is refused, except for these. */
static bool always_changes(method_t method) {
    return method_kind(method) == METHOD_KIND_WRITE && method != METHOD_DELETE_RANGE &&
           method != METHOD_COMPACT && method != METHOD_LEASE_GRANT &&
           method != METHOD_LEASE_KEEPALIVE;
}

/* Does the branch that ran always change a key? Each nested transaction takes a bit off `path`. */
static bool branch_changes(const request_t *request, bool succeeded, uint64_t *path) {
    txn_list_t list;
    request_t operation;
    if (txn_list_open(&list, succeeded ? request->then : request->otherwise) != 0)
        return false;
    while (txn_operation_next(&list, &operation) == 1) {
        bool nested = operation.method == METHOD_TXN, held = *path & 1;
        *path >>= nested;
        if (nested ? branch_changes(&operation, held, path) : always_changes(operation.method))
            return true;
    }
    return false;
}

static bool txn_made_revision(const request_t *request, const reply_t *reply) {
    uint64_t path = reply->path;
    return reply->removed || branch_changes(request, reply->succeeded, &path);
}

bool model_made_revision(const request_t *request, const reply_t *reply) {
    if (reply->code != RPC_OK || !(reply->fields & REPLY_REVISION))
        return false;
    return request->method == METHOD_TXN ? txn_made_revision(request, reply)
                                         : always_changes(request->method) || reply->deleted;
}
