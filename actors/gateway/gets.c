/* gets.c: gets of large values, of which the gateway may have a copy (hot.h).
 *
 * The query names the index of the copy. Storage judges the get as any other, and leaves the value
 * out if the key still has that index; here it is put in again. So a copy saves the way from the
 * disk and between the processes, and changes nothing of what is answered, or to whom.
 *
 * Invariant: an outcome without its value reaches no client. If the copy has gone meanwhile, the
 * get is asked again.
 */
#include "actors/gateway/internal.h"

/* The key of a read that is a get. False: it is none, or there is no copy of any key. */
static bool key_read(const gateway_actor_t *self, const pending_t *pending, slice_t *out) {
    request_t request;
    rpc_error_t error;
    if (pending->method != METHOD_GET || hot_empty(self->hot) ||
        command_decode(payload_slice(pending->request), &request, &error) != 0)
        return false;
    *out = request.key;
    return true;
}

void gateway_query_add(gateway_actor_t *self, pending_t *pending, buffer_t *queries) {
    uint64_t token = pendings_token(self->pendings, pending);
    slice_t command = payload_slice(pending->request), key, value;
    if (pending->unchecked) {
        gateway_check_query_add(pending, token, queries);
        return;
    }
    uint64_t index = key_read(self, pending, &key) ? hot_find(self->hot, key, &value) : 0;
    if (!index) {
        batch_add(queries, token, command);
        return;
    }
    size_t at = batch_add_begin(queries, token);
    query_write(queries, index, command);
    batch_add_end(queries, at);
    /* Storage will see a small answer, and hand nothing back for its size. */
    pendings_reading_end(self->pendings, pending);
    pendings_reading_begin(self->pendings, pending, (uint32_t) value.size);
}

bool gateway_get_answer(gateway_actor_t *self, const pending_t *pending, slice_t outcome) {
    rpc_got_t got;
    slice_t *value = &got.parts[RPC_GOT_VALUE], key;
    uint64_t token = pendings_token(self->pendings, pending);
    bool found = rpc_got_read(outcome, &got);
    if (found && got.left_out && hot_find(self->hot, got.key, value) != got.index)
        return false;
    if (found && value->size > self->options.hot_value_bytes) {
        gateway_answer_parts(self, token, got.parts, RPC_GOT_PARTS);
        hot_offer(self->hot, got.key, got.index, *value, self->now_ms);
        return true;
    }
    if ((found || rpc_outcome_code(outcome) == RPC_KEY_NOT_FOUND) && key_read(self, pending, &key))
        hot_forget(self->hot, key);
    gateway_answer(self, token, outcome);
    return true;
}
