/* space.c: see space.h. */
#include "actors/gateway/space.h"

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
    static const rpc_error_t full = {RPC_UNAVAILABLE, RPC_NO_SPACE_TEXT};
    return raft->cluster_full && request_adds_data(request) ? &full : NULL;
}
