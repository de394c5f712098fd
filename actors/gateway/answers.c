/* answers.c: see answers.h. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actors/gateway/answers.h"
#include "broker/base/minmax.h"
#include "broker/limits.h"

/* A change of leader normally takes less than this. */
#define LEADER_CHANGE_MS 2000U

static_assert(PENDING_OWED_BYTES >= GATEWAY_SMALL_BYTES, "a dropped response gets an error");

/* Other clients get their errors as earlier releases sent them. */
static void reason_remove(gateway_answers_t *self, const envelope_t *envelope, slice_t outcome) {
    if (envelope->connection != CONNECTION_ETCD && !self->response.failed)
        rpc_reason_remove(&self->response, self->response.size - outcome.size);
}

static void response_make(gateway_answers_t *self, const envelope_t *envelope, uint32_t msgid,
                          slice_t outcome) {
    stats_answered(self->node->options.stats, envelope->method, outcome, envelope->came_us);
    buffer_reset(&self->response);
    rpc_response(&self->response, msgid, outcome);
    reason_remove(self, envelope, outcome);
}

int gateway_send(gateway_answers_t *self, account_t *account, envelope_t *envelope,
                 buffer_t *message) {
    slice_t bytes = {message->data, message->failed ? 0 : message->size};
    payload_t *kept = NULL;
    if (bytes.size > GATEWAY_COPY_BYTES) {
        kept = buffer_take(message);
        bytes = payload_slice(kept);
    }
    if (!bytes.size)
        return DRAX_ENOMEM;
    if (account)
        envelope->user = account->share->id;
    /* If earlier responses are queued, this one is queued too, to keep their order. */
    int rc = account && account->unsent
                 ? DRAX_EAGAIN
                 : self->node->options.respond(self->node->options.hint, envelope, bytes, kept);
    if (rc == DRAX_EAGAIN && account) {
        if (!kept)
            kept = payload_copy(bytes.data, bytes.size);
        envelope_t *copy = kept ? envelope_copy(envelope) : NULL;
        rc = copy ? account_keep(self->pendings, account, &copy, &kept) : DRAX_ENOMEM;
    } else if (rc && account) {
        gateway_client_gone(self, account);
    }
    payload_unref(&kept);
    return rc == DRAX_EAGAIN ? DRAX_ETOOLARGE : rc;
}

/* Tries to send a small error in place of a large response that had to be dropped, so that the
 * client can retry without waiting for its own timeout. */
static void dropped_error_send(gateway_answers_t *self, account_t *account, envelope_t *envelope,
                               uint32_t msgid) {
    buffer_t outcome = {0};
    bool read = method_kind(envelope->method) == METHOD_KIND_READ;
    rpc_failure_because(
        &outcome, read ? RPC_UNAVAILABLE : RPC_TIMEOUT, REASON_BUSY,
        "the response was dropped, because too many responses are waiting to be read");
    buffer_reset(&self->response);
    rpc_response(&self->response, msgid, (slice_t){outcome.data, outcome.size});
    self->response.failed |= outcome.failed;
    reason_remove(self, envelope, (slice_t){outcome.data, outcome.size});
    /* Only the etcd port has a queue that is sure to take it. */
    (void) gateway_send(self, account && account_is_etcd(account) ? account : NULL, envelope,
                        &self->response);
    buffer_free(&outcome);
}

static bool response_send(gateway_answers_t *self, account_t *account, envelope_t *envelope,
                          uint32_t msgid) {
    size_t size = self->response.size;
    int rc = gateway_send(self, account, envelope, &self->response);
    bool from_etcd = envelope->connection == CONNECTION_ETCD; /* the port reads, and asks again */
    if (rc == DRAX_ETOOLARGE && !from_etcd && self->node->now_ms >= self->dropped_ms) {
        self->dropped_ms = self->node->now_ms + GATEWAY_WARN_MS;
        const char *user = shares_find(pendings_shares(self->pendings), &envelope->sender)->name;
        log_warning(self->node->options.log,
                    "a client is not reading its responses, so some are dropped user=%s",
                    rpc_name_shown((slice_t){(const uint8_t *) user, strlen(user)}).text);
    }
    if (rc == DRAX_ETOOLARGE && size > GATEWAY_SMALL_BYTES && envelope->method != METHOD_UNKNOWN)
        dropped_error_send(self, account, envelope, msgid);
    free(envelope);
    return rc == 0;
}

void gateway_respond(gateway_answers_t *self, account_t *account, envelope_t *envelope,
                     uint32_t msgid, slice_t outcome) {
    response_make(self, envelope, msgid, outcome);
    (void) response_send(self, account, envelope, msgid);
}

bool gateway_answer(gateway_answers_t *self, uint64_t token, slice_t outcome) {
    pending_t *pending = pendings_find(self->pendings, token);
    if (!pending)
        return false;
    uint32_t msgid = pending->msgid;
    envelope_t *envelope;
    account_t *account;
    slow_log_answered(&self->slow_log, self->node->options.log, pending, outcome,
                      self->node->now_ms);
    response_make(self, pending->envelope, msgid, outcome);
    self->ending(self->hint, pending, outcome.size);
    pendings_close(self->pendings, pending, &envelope, &account);
    bool lockstep = envelope->lockstep;
    bool sent = response_send(self, account, envelope, msgid);
    account_settle(self->pendings, account);
    return sent && !lockstep;
}

void gateway_forget(gateway_answers_t *self, uint64_t token) {
    pending_t *pending = pendings_find(self->pendings, token);
    envelope_t *envelope;
    account_t *account;
    assert(pending);
    self->ending(self->hint, pending, 0);
    pendings_close(self->pendings, pending, &envelope, &account);
    free(envelope);
}

static void failure_answer(gateway_answers_t *self, uint64_t token, rpc_code_t code,
                           rpc_reason_t reason, const char *text) {
    buffer_t outcome = {0};
    assert(code != RPC_OK);
    char reworded[LIMIT_LOG_LINE_BYTES];
    rpc_failure_because(&outcome, code, reason, gateway_advice(self->node, reworded, text));
    gateway_answer(self, token, (slice_t){outcome.data, outcome.size});
    buffer_free(&outcome);
}

void gateway_fail(gateway_answers_t *self, uint64_t token, rpc_code_t code, const char *text) {
    failure_answer(self, token, code, REASON_NONE, text);
}

void gateway_refuse(gateway_answers_t *self, uint64_t token, rpc_reason_t reason,
                    const char *text) {
    failure_answer(self, token, RPC_UNAVAILABLE, reason, text);
}

static const char *timeout_text(const message_raft_status_t *raft, bool exposed) {
    if (exposed)
        return "no result in time; the write may still be applied";
    if (raft->leader)
        return "the node is too busy and did not serve the request in time";
    return raft->problem[0] ? raft->problem : "no leader with a quorum was reached in time";
}

/* Heavy load makes requests wait, and may also make the leader hand over. A request that expires
 * just then is still worth repeating. */
static bool leader_expected(const gateway_node_t *node) {
    return node->raft.leader ||
           (node->leader_lost_ms && node->now_ms < node->leader_lost_ms + LEADER_CHANGE_MS);
}

void gateway_expire(gateway_answers_t *self, uint64_t token, bool exposed, bool waited) {
    failure_answer(self, token, exposed ? RPC_TIMEOUT : RPC_UNAVAILABLE,
                   waited && leader_expected(self->node) ? REASON_BUSY : REASON_NONE,
                   timeout_text(&self->node->raft, exposed));
}

void gateway_client_gone(gateway_answers_t *self, account_t *account) {
    if (account->gone || !account->watch_count)
        return;
    account->gone = true;
    account->gone_next = self->gone;
    self->gone = account;
}

account_t *gateway_gone_take(gateway_answers_t *self) {
    account_t *account = self->gone;
    if (account)
        self->gone = account->gone_next;
    return account;
}

void gateway_answers_free(gateway_answers_t *self) {
    buffer_free(&self->response);
}

/* Adds a millisecond so that the wait never ends early, because `now_ms` is rounded down. */
uint64_t gateway_wait_end(const request_t *request, uint64_t now_ms) {
    uint64_t end_ms = now_ms + (request->wait_ms != 0);
    return end_ms + MIN_OF(request->wait_ms, LIMIT_INTEGER - end_ms);
}
