/* token_lease.c: see token_lease.h. */
#include "actors/etcd/services/auth/token_lease.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/base/clock.h"

#define TOKEN_RENEWALS_MAX                                                                         \
    1024u /* under way; a token that finds no room is shared at its next use */

static void alias_request_encode(encoder_t *out, method_t method, int64_t lease) {
    encode_method(out, method, 1);
    encode_alias(out, lease);
    encode_options(out);
}

/* ---- telling the cluster ---- */

typedef struct token_renewal {
    context_t *context;
    int64_t lease;
    requester_t requester;
    native_request_t request;
    LIST_ENTRY(token_renewal) link;
} token_renewal_t;

static void renewal_free(token_renewal_t *self) {
    native_cancel(&self->request);
    LIST_REMOVE(self, link);
    assert(self->context->token_renewal_count > 0);
    self->context->token_renewal_count--;
    free(self);
}

static void renewal_send(token_renewal_t *self, native_answered_fn *answered) {
    native_ask(self->context->native, &self->requester, &self->request, NATIVE_REPEATABLE, answered,
               self);
}

static void grant_answered(void *hint, const native_answer_t *answer) {
    (void) answer;
    renewal_free(hint);
}

static void keepalive_answered(void *hint, const native_answer_t *answer) {
    token_renewal_t *self = hint;
    encoder_t *body = &self->request.body;
    if (answer->code != RPC_LEASE_NOT_FOUND) {
        renewal_free(self);
        return;
    }
    encode_method(body, METHOD_LEASE_GRANT, 1);
    pack_uint(&body->bytes, logins_ttl_ms(&self->context->logins));
    encode_options(body);
    encode_option(body, "alias");
    encode_alias(body, self->lease);
    renewal_send(self, grant_answered);
}

bool token_lease_renew(void *hint, const token_t *token, int64_t lease) {
    context_t *context = hint;
    token_renewal_t *self =
        context->token_renewal_count < TOKEN_RENEWALS_MAX ? calloc(1, sizeof *self) : NULL;
    if (!self)
        return false;
    self->context = context;
    self->lease = lease;
    self->requester = context->node.requester;
    self->requester.sender = token_sender(token);
    LIST_INSERT_HEAD(&context->token_renewals, self, link);
    context->token_renewal_count++;
    alias_request_encode(&self->request.body, METHOD_LEASE_KEEPALIVE, lease);
    renewal_send(self, keepalive_answered);
    return true;
}

void token_leases_free(context_t *context) {
    for (token_renewal_t *renewal = LIST_FIRST(&context->token_renewals), *next; renewal;
         renewal = next) {
        next = LIST_NEXT(renewal, link);
        renewal_free(renewal);
    }
}

/* ---- asking the cluster ---- */

typedef struct lookup {
    task_t task;
    token_t token;
    token_resume_fn *resume;
    ProtobufCMessage *copy; /* of a stream's first request, which the transport does not keep */
    size_t copy_bytes;
} lookup_t;

static bool takes_many_requests(const call_t *call) {
    enum { UNARY, RESPONSE_STREAM, STREAMS };
#define ROW(id, name, shape, ...) [ETCD_METHOD_##id] = (shape) == STREAMS,
    static const bool many[ETCD_METHOD_END] = {ETCD_METHODS(ROW)};
#undef ROW
    return many[call->method];
}

/* Returns false if it has ended the task. */
static bool request_copy(lookup_t *self, const ProtobufCMessage *request) {
    size_t size = protobuf_c_message_get_packed_size(request);
    if (!task_keep(&self->task, &self->copy_bytes, size)) {
        task_fail(&self->task, &failure_too_many_waits);
        return false;
    }
    uint8_t *bytes = malloc(size + 1);
    if (bytes && protobuf_c_message_pack(request, bytes) == size)
        self->task.message = self->copy =
            protobuf_c_message_unpack(request->descriptor, NULL, size, bytes);
    free(bytes);
    if (self->copy)
        return true;
    task_fail(&self->task, &failure_no_memory);
    return false;
}

/* The token ends `ttl_ms` after the last renewal, even if its lease was granted for longer. */
static uint64_t token_left_ms(const fields_t *lease, uint64_t ttl_ms) {
    uint64_t left_ms = field_number(lease, "ttl_ms"),
             granted_ms = field_number(lease, "granted_ms");
    uint64_t excess_ms = granted_ms > ttl_ms ? granted_ms - ttl_ms : 0;
    return left_ms > excess_ms ? left_ms - excess_ms : 0;
}

static void lookup_answered(void *hint, const native_answer_t *answer) {
    lookup_t *self = hint;
    if (answer->code == RPC_UNAVAILABLE || answer->code == RPC_TIMEOUT) {
        task_fail_native(&self->task, answer);
        return;
    }
    logins_t *logins = &self->task.context->logins;
    uint64_t left_ms = answer->code ? 0 : token_left_ms(&answer->fields, logins_ttl_ms(logins));
    if (left_ms)
        token_uses_share(&logins->uses, &self->token, clock_wall_ms() + left_ms);
    const lookup_t ended = *self;
    self->copy = NULL;
    if (self->copy_bytes)
        (void) task_keep(&self->task, &self->copy_bytes, 0); /* less cannot fail */
    task_free(&self->task);
    call_t *call = ended.task.call;
    call->data = NULL;
    call_pause(call, false);
    ended.resume(ended.task.context, call, ended.task.message);
    protobuf_c_message_free_unpacked(ended.copy, NULL);
}

static void lookup_release(task_t *task) {
    protobuf_c_message_free_unpacked(((lookup_t *) task)->copy, NULL);
}

void token_lease_ask(context_t *context, call_t *call, const ProtobufCMessage *request,
                     token_resume_fn *resume) {
    /* It needs no `request`, because the call is paused. */
    static const service_t service = {.size = sizeof(lookup_t), .release = lookup_release};
    token_t token;
    int64_t lease = logins_lease(&context->logins, call, &token);
    if (!lease) {
        resume(context, call, request);
        return;
    }
    if (call->needs_leader && node_is_cut_off(&context->node)) {
        call_fail(call, failure_no_leader.code, "%s", failure_no_leader.text);
        return;
    }
    node_called(&context->node);
    const login_t login = {.sender = token_sender(&token), .required = true};
    lookup_t *self = (lookup_t *) task_new(context, &service, call, &login);
    if (!self)
        return;
    self->token = token;
    self->resume = resume;
    self->task.message = request;
    if (takes_many_requests(call) && !request_copy(self, request))
        return;
    call_pause(call, true);
    alias_request_encode(&self->task.request.body, METHOD_LEASE_GET, lease);
    task_ask(&self->task, NATIVE_REPEATABLE, lookup_answered);
}
