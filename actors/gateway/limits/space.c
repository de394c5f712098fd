/* space.c: see space.h. */
#include "actors/gateway/limits/space.h"

static int part_adds_data(void *hint, const request_t *part, bool compare) {
    (void) hint;
    (void) compare;
    return method_adds_data(part->method);
}

bool request_adds_data(const request_t *request) {
    if (request->method == METHOD_TXN)
        return txn_visit(request, part_adds_data, NULL) != 0;
    return method_adds_data(request->method);
}

const rpc_error_t *gateway_space_refusal(const message_raft_status_t *raft,
                                         const request_t *request) {
    static const rpc_error_t full = {
        RPC_UNAVAILABLE,
        "no space left on disk, or the size quota is reached: writes that add data are refused "
        "until keys are deleted or space is added",
        REASON_NO_SPACE};
    return raft->cluster_full && request_adds_data(request) ? &full : NULL;
}
