/* outcome.c: encodes the outcome of a write as its response. */
#include <assert.h>

#include "broker/base/decimal.h"
#include "store/state/internal.h"

/* These texts must not change: a retry gets the same bytes as the first response, from any node. */
static const char *refusal_text(rpc_code_t code) {
    switch (code) {
    case RPC_KEY_NOT_FOUND:
        return "there is no such key";
    case RPC_KEY_EXISTS:
        return "the key exists already";
    case RPC_KEY_MODIFIED:
        return "the key's index is another one";
    case RPC_PREVIOUS_NOT_SPECIFIED:
        return "atomic_delete needs the index of the key";
    case RPC_CANNOT_LOCK:
        return "the lock is held";
    case RPC_INVALID_ARGUMENT:
        return "the key of a held lock lives as long as the lock";
    case RPC_LOCK_LOST:
        return "the lock is not held under this token";
    case RPC_LEASE_NOT_FOUND:
        return "there is no such lease";
    case RPC_TOO_LARGE:
        return "there are too many keys on this lease";
    case RPC_PERMISSION_DENIED:
        return "the user may not have this lock any more";
    default:
        return "refused";
    }
}

static const struct {
    rpc_code_t code;
    const char *text;
} causes[] = {
    [CAUSE_LOCK_WOULD_OVERWRITE] = {RPC_KEY_EXISTS,
                                    "the lock's value would overwrite this key's value: lock "
                                    "another key, or delete this one if it is a leftover"},
    [CAUSE_LOCK_ON_EXPIRING_KEY] = {RPC_KEY_EXISTS, "a key that has a TTL or a lease cannot be "
                                                    "locked: lock another key"},
    [CAUSE_ETCD_LOCK_EXISTS] = {RPC_KEY_EXISTS,
                                "an etcd client uses this name for a lock or an election: lock "
                                "another key, or use the same API in all clients"},
    [CAUSE_NATIVE_LOCK_EXISTS] = {RPC_CANNOT_LOCK,
                                  "a native Drax client holds the lock of this name: use another "
                                  "name, or the same API in all clients"},
    [CAUSE_NOT_A_NUMBER] = {RPC_INVALID_ARGUMENT, "the key's value is not a 64-bit integer"},
    [CAUSE_OVERFLOW] = {RPC_INVALID_ARGUMENT, "the sum would not fit in 64 bits"},
};

outcome_t outcome_refusal(refusal_cause_t cause) {
    assert(causes[cause].text);
    return (outcome_t){.code = causes[cause].code, .number = cause};
}

static const char *failure_text(const outcome_t *self) {
    if (self->text)
        return self->text;
    const bool has_cause =
        self->number < sizeof causes / sizeof *causes && causes[self->number].code == self->code;
    return has_cause ? causes[self->number].text : refusal_text(self->code);
}

static void sum_pack(buffer_t *out, int64_t sum) {
    char digits[DECIMAL_BYTES];
    const slice_t text = decimal_write(sum, digits);
    pack_bin(out, text.data, text.size);
}

void outcome_write(const outcome_t *self, const request_t *request, buffer_t *out) {
    if (self->code) {
        rpc_failure_because(out, self->code, self->reason, failure_text(self));
        return;
    }
    rpc_success(out);
    map_t map = map_begin(out);
    switch (method_result(request->method)) {
    case METHOD_RESULT_PAIR:
        pack_key(map_entry(&map, "key"), request->key.data, request->key.size);
        pack_bin(map_entry(&map, "value"), request->value.data, request->value.size);
        map_uint(&map, "index", self->index);
        break;
    case METHOD_RESULT_SUM:
        sum_pack(map_entry(&map, "value"), (int64_t) self->number);
        map_uint(&map, "index", self->index);
        break;
    case METHOD_RESULT_INDEX:
        map_uint(&map, "index", self->index);
        break;
    case METHOD_RESULT_LEASE:
        map_uint(&map, "lease", self->index);
        map_uint(&map, "ttl_ms", self->number);
        if (!request->full)
            return;
        break;
    case METHOD_RESULT_TOKEN:
        map_uint(&map, "token", self->index);
        map_uint(&map, "lease", self->index);
        break;
    case METHOD_RESULT_DELETED:
        map_uint(&map, "deleted", self->number);
        break;
    case METHOD_RESULT_REVISION:
    case METHOD_RESULT_CUSTOM: /* only if the handler wrote no result */
        break;
    }
    map_uint(&map, "revision", self->revision);
}
