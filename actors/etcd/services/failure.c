/* failure.c: see failure.h. */
#include "actors/etcd/services/failure.h"

#include <assert.h>

#define ROW(name, code, text) const failure_t failure_##name = {GRPC_##code, text};
FAILURES(ROW)
#undef ROW

const failure_t *failure_of(const native_answer_t *answer, bool has_leader, bool has_token) {
    static const failure_t busy = {GRPC_UNAVAILABLE, NULL}, invalid = {GRPC_INVALID_ARGUMENT, NULL},
                           too_large = {GRPC_RESOURCE_EXHAUSTED, NULL},
                           locked = {GRPC_FAILED_PRECONDITION, NULL},
                           unexpected = {GRPC_INTERNAL, NULL};
    assert(answer->code != RPC_OK);
    switch (answer->code) {
    case RPC_UNAVAILABLE:
        if (answer->reason == REASON_NO_SPACE)
            return &failure_no_space;
        if (!has_leader && answer->reason != REASON_ASIDE)
            return &failure_no_leader;
        return answer->text.size ? &busy : &failure_timed_out;
    case RPC_TIMEOUT:
        return &failure_timed_out;
    case RPC_INVALID_ARGUMENT:
        return native_is_future(answer) ? &failure_future_revision : &invalid;
    case RPC_TOO_LARGE:
        return answer->reason == REASON_REQUEST_SIZE ? &failure_request_too_large : &too_large;
    case RPC_COMPACTED:
        return &failure_compacted;
    case RPC_KEY_NOT_FOUND:
        return &failure_key_not_found;
    case RPC_LEASE_NOT_FOUND:
        return &failure_lease_not_found;
    case RPC_PERMISSION_DENIED:
        if (answer->reason == REASON_NO_LOGIN)
            return &failure_no_login;
        return answer->reason == REASON_UNKNOWN_USER && has_token ? &failure_invalid_token
                                                                  : &failure_permission_denied;
    case RPC_CANNOT_LOCK:
        return &locked;
    default:
        return &unexpected;
    }
}

bool failure_is_refusal(const failure_t *self) {
    return self->code == GRPC_RESOURCE_EXHAUSTED || self == &failure_request_too_large ||
           self == &failure_too_many_operations || self == &failure_key_too_long;
}
