/* space.c: see space.h. */
#include "actors/gateway/space.h"

/* Only the writes that are named here may use the reserve, so a new method is refused until it is
 * added. Renewing a lease is among them, because otherwise a full disk would end every lease and
 * lock. So are the changes that take access away from a user. */
static bool method_adds_data(method_t method) {
    switch (method) {
    case METHOD_DELETE:
    case METHOD_ATOMIC_DELETE:
    case METHOD_DELETE_TREE:
    case METHOD_LEASE_KEEPALIVE:
    case METHOD_LEASE_REVOKE:
    case METHOD_UNLOCK:
    case METHOD_USER_REVOKE:
    case METHOD_USER_REKEY:
    case METHOD_USER_REMOVE:
        return false;
    default:
        return method_kind(method) == METHOD_KIND_WRITE;
    }
}

static bool branch_adds_data(slice_t branch) {
    txn_list_t list;
    request_t operation;
    if (txn_list_open(&list, branch) != 0)
        return false;
    while (txn_operation_next(&list, &operation) == 1)
        if (method_adds_data(operation.method))
            return true;
    return false;
}

bool request_adds_data(const request_t *request) {
    if (request->method == METHOD_TXN)
        return branch_adds_data(request->then) || branch_adds_data(request->otherwise);
    return method_adds_data(request->method);
}

const rpc_error_t *gateway_space_objection(const message_raft_status_t *raft,
                                           const request_t *request) {
    static const rpc_error_t full = {
        RPC_UNAVAILABLE, "no space left on disk, or the size quota is reached: writes that add "
                         "data are refused until keys are deleted or space is added"};
    return raft->cluster_full && request_adds_data(request) ? &full : NULL;
}
