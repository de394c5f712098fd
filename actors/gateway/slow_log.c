/* slow_log.c: see slow_log.h. */
#include "actors/gateway/slow_log.h"

#include <inttypes.h>

#include "broker/base/minmax.h"

/* A txn_visit_fn that stops at the first part. */
static int key_take(void *hint, const request_t *part, bool compare) {
    (void) compare;
    *(slice_t *) hint = part->key;
    return 1;
}

/* Administration has a user's name in place of a key, and at a login that may be a password that
 * was typed into the wrong field. One byte more than is logged shows that the key was cut. */
payload_t *slow_log_key(const request_t *request) {
    slice_t key = request->key;
    if (request->method == METHOD_TXN)
        (void) txn_visit(request, key_take, &key);
    if (!key.size || method_right(request->method) == METHOD_RIGHT_ADMIN)
        return NULL;
    return payload_copy(key.data, MIN_OF(key.size, SLOW_KEY_BYTES + 1));
}

/* Locks, watches, verify, changes of the cluster, and ping and status at a starting node wait by
 * design. The etcd port's own requests would take the place of its clients' requests in the log. */
static bool is_exempt(const pending_t *pending) {
    return pending->method == METHOD_LOCK || method_watches(pending->method) ||
           pending->method == METHOD_VERIFY || pending->stage == STAGE_WITH_RAFT ||
           pending->stage == STAGE_AWAITING_NODE ||
           (account_is_etcd(pending->account) && !pending->envelope->caller.address[0]);
}

/* The key is escaped and comes last, so it cannot forge a line or hide a field. */
void slow_log_answered(slow_log_t *self, const log_t *log, const pending_t *pending,
                       slice_t outcome, uint64_t now_ms) {
    const call_info_t *caller = &pending->envelope->caller;
    uint64_t began_ms = caller->began_ms ? caller->began_ms : pending_received_ms(pending);
    if (now_ms < began_ms + SLOW_REQUEST_MS || is_exempt(pending))
        return;
    if (now_ms < self->next_ms) {
        self->unlogged++;
        return;
    }
    slice_t key = payload_slice(pending->key);
    char shown[4 * SLOW_KEY_BYTES + 1];
    log_escape(shown, sizeof shown, key.data, MIN_OF(key.size, SLOW_KEY_BYTES));
    log_warning(log,
                "slow request: method=%s api=%s took_ms=%" PRIu64 " result=%s user=%s address=%s "
                "unlogged=%" PRIu64 " key=%s%s",
                method_name(pending->method), account_is_etcd(pending->account) ? "etcd" : "native",
                now_ms - began_ms, rpc_code_name(rpc_outcome_code(outcome)),
                rpc_name_shown(slice_of_text(pending->account->share->name)).text,
                caller->address[0] ? caller->address : "local", self->unlogged, shown,
                key.size > SLOW_KEY_BYTES ? "..." : "");
    *self = (slow_log_t){.next_ms = now_ms + SLOW_LOG_INTERVAL_MS};
}
