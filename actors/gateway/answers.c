/* answers.c: how a request ends: its answer goes to its client, and it is forgotten.
 *
 * Everything else of the gateway stands on this file, and it calls none of it: what the end of a
 * request means for watches and locks is left in their tables, for their next turn.
 */
#include <stdlib.h>

#include "actors/gateway/internal.h"
#include "broker/limits.h"

/* Gives the size of the outcome. */
static size_t response_make(gateway_actor_t *self, const envelope_t *envelope, uint32_t msgid,
                            const slice_t *parts, size_t count) {
    size_t size = parts[0].size;
    stats_answered(self->options.stats, envelope->method, parts[0], envelope->came_us);
    buffer_reset(&self->response);
    rpc_response(&self->response, msgid, parts[0]);
    for (size_t i = 1; i < count; i++) {
        buffer_append(&self->response, parts[i].data, parts[i].size);
        size += parts[i].size;
    }
    return size;
}

static void response_send(gateway_actor_t *self, account_t *account, envelope_t *envelope) {
    slice_t response = {self->response.data, self->response.failed ? 0 : self->response.size};
    payload_t *kept = NULL;
    if (response.size > GATEWAY_COPY_BYTES) {
        kept = buffer_take(&self->response);
        response = payload_slice(kept);
    }
    if (!response.size) { /* out of memory */
        free(envelope);
        return;
    }
    self->moved_bytes += response.size;
    /* Behind answers that wait already, so that they keep their order. */
    int rc = account && account->unsent
                 ? DRAX_EAGAIN
                 : self->options.respond(self->options.hint, envelope, response, kept);
    if (rc == DRAX_EAGAIN && account) {
        if (!kept)
            kept = payload_copy(response.data, response.size);
        bool told = account->overflowed;
        if (kept && account_keep(self->pendings, account, &envelope, &kept) != 0 && !told)
            log_warning(self->log, "a client does not read its answers: some are dropped");
    } else if (rc && account) {
        gateway_client_gone(self, account);
    }
    payload_unref(&kept);
    free(envelope);
}

void gateway_respond(gateway_actor_t *self, account_t *account, envelope_t *envelope,
                     uint32_t msgid, slice_t outcome) {
    (void) response_make(self, envelope, msgid, &outcome, 1);
    response_send(self, account, envelope);
}

void gateway_answer_parts(gateway_actor_t *self, uint64_t token, const slice_t *parts,
                          size_t count) {
    pending_t *pending = pendings_find(self->pendings, token);
    if (!pending)
        return;
    envelope_t *envelope;
    account_t *account;
    size_t size = response_make(self, pending->envelope, pending->msgid, parts, count);
    if (pending->reading)
        admission_answered(&self->admission, pending->account, size);
    if (pending->lock)
        waits_close(self->locks.waits, &pending->lock);
    pendings_close(self->pendings, pending, &envelope, &account);
    response_send(self, account, envelope);
    account_settle(self->pendings, account);
}

void gateway_answer(gateway_actor_t *self, uint64_t token, slice_t outcome) {
    gateway_answer_parts(self, token, &outcome, 1);
}

void gateway_forget(gateway_actor_t *self, uint64_t token) {
    pending_t *pending = pendings_find(self->pendings, token);
    envelope_t *envelope;
    account_t *account;
    if (pending->reading)
        admission_answered(&self->admission, pending->account, 0);
    pendings_close(self->pendings, pending, &envelope, &account);
    free(envelope);
}

void gateway_fail(gateway_actor_t *self, uint64_t token, rpc_code_t code, const char *text) {
    buffer_t outcome = {0};
    rpc_failure(&outcome, code, text);
    gateway_answer(self, token, (slice_t){outcome.data, outcome.size});
    buffer_free(&outcome);
}

const char *gateway_unreached(const gateway_actor_t *self) {
    const message_raft_status_t *raft = &self->raft;
    if (raft->leader)
        return "too busy: it was not served in time";
    return raft->problem[0] ? raft->problem : "no leader with a majority was reached in time";
}

void gateway_client_gone(gateway_actor_t *self, account_t *account) {
    if (account->gone || !account->watch_count)
        return;
    account->gone = true;
    account->gone_next = self->watch.gone;
    self->watch.gone = account;
}

/* Never early: part of the millisecond in which it came is over already. */
uint64_t gateway_wait_end(const request_t *request, uint64_t now_ms) {
    uint64_t end_ms = now_ms + (request->wait_ms != 0);
    return request->wait_ms > LIMIT_INTEGER - end_ms ? LIMIT_INTEGER : end_ms + request->wait_ms;
}
