/* task.c: see task.h. */
#include "actors/etcd/services/task.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

/* These calls can be slow although each of their pages or attempts is quick. Others may wait by
 * design, so only their native requests are timed. */
static bool is_timed_as_a_whole(etcd_method_t method) {
    return method == ETCD_METHOD_RANGE || method == ETCD_METHOD_PUT || method == ETCD_METHOD_TXN ||
           method == ETCD_METHOD_DELETE_RANGE;
}

task_t *task_new(context_t *context, const service_t *service, call_t *call, const login_t *login) {
    assert(service->size >= sizeof(task_t) && !call->data);
    if (!call_set_owner(call, logins_owner(&context->logins, login, call))) {
        call_log_refusal(call, failure_share_used.text);
        call_fail(call, failure_share_used.code, "%s", failure_share_used.text);
        return NULL;
    }
    task_t *self = calloc(1, service->size);
    if (!self) {
        call_fail(call, failure_no_memory.code, "%s", failure_no_memory.text);
        return NULL;
    }
    self->context = context;
    self->service = service;
    self->call = call;
    self->requester = (requester_t){.sender = login->sender,
                                    .origin = call->connection,
                                    .needs = login->open ? NEEDS_CLUSTER : NEEDS_REVISION};
    memcpy(self->requester.caller.address, call->peer, sizeof call->peer);
    self->requester.caller.trusted = call->certified || call->guests;
    if (is_timed_as_a_whole(call->method))
        self->requester.caller.began_ms = context->timeouts.now_ms;
    self->denial = login->denial;
    LIST_INSERT_HEAD(&context->tasks, self, link);
    call->data = self;
    return self;
}

void task_free(task_t *self) {
    self->call = NULL;
    if (self->service->release)
        self->service->release(self);
    native_cancel(&self->request);
    LIST_REMOVE(self, link);
    free(self);
}

bool task_hold(task_t *self, size_t *part, size_t bytes) {
    assert(*part <= self->held_bytes);
    size_t total = self->held_bytes - *part + bytes;
    if (self->call && !call_hold(self->call, total)) {
        task_fail(self, &failure_result_too_large);
        return false;
    }
    self->held_bytes = total;
    *part = bytes;
    return true;
}

bool task_keep(task_t *self, size_t *part, size_t bytes) {
    assert(*part <= self->kept_bytes);
    size_t total = self->kept_bytes - *part + bytes;
    if (self->call && !call_keep(self->call, total))
        return false;
    self->kept_bytes = total;
    *part = bytes;
    return true;
}

/* Other reads need no mention, because a node that is aside refuses their first request. */
static bool only_reads(etcd_method_t method) {
    return method == ETCD_METHOD_RANGE || method == ETCD_METHOD_MEMBER_LIST;
}

void task_send(task_t *self, native_request_t *request, native_kind_t kind,
               native_answered_fn *answered, void *hint) {
    assert(!self->denial);
    if (self->call && !only_reads(self->call->method))
        self->call->effects++;
    native_ask(self->context->native, &self->requester, request, kind, answered, hint);
}

static bool result_reserve(void *hint, size_t bytes) {
    task_t *self = hint;
    if (!self->call)
        return true;
    bool reserved = call_reserve(self->call, bytes);
    if (self->request.applied) /* a Campaign goes on after its write, and may be repeated */
        self->call->irrevocable = !reserved;
    return reserved;
}

void task_ask(task_t *self, native_kind_t kind, native_answered_fn *answered) {
    self->request.reserve = result_reserve;
    self->writes = kind == NATIVE_WRITE;
    task_send(self, &self->request, kind, answered, self);
}

void task_status_ask(task_t *self, native_answered_fn *answered) {
    self->requester.needs = NEEDS_NOTHING;
    encode_method(&self->request.body, METHOD_STATUS, 0);
    encode_options(&self->request.body);
    task_ask(self, NATIVE_REPEATABLE, answered);
}

bool task_status_take(task_t *self, const native_answer_t *answer) {
    if (answer->code)
        task_fail_native(self, answer);
    return !answer->code;
}

void task_hash(task_t *self, const char *password, const char *hash, hashed_fn *hashed,
               hashing_t **job) {
    const hashing_spec_t spec = {.password = password,
                                 .hash = hash,
                                 .connection = self->call->connection,
                                 .address = logins_address(&self->context->logins, self->call),
                                 .hashed = hashed,
                                 .hint = self};
    if (!hasher_add(self->context->hasher, &spec, job))
        task_fail(self, &failure_no_memory);
}

Etcd__ResponseHeader task_header(task_t *self, const fields_t *result) {
    return node_header(&self->context->node, field_number(result, "revision"));
}

const failure_t *task_failure(task_t *self, const native_answer_t *answer) {
    logins_t *logins = &self->context->logins;
    uint64_t now_ms = self->context->timeouts.now_ms;
    bool has_token = !self->requester.sender.name_size;
    if (answer->reason == REASON_UNKNOWN_USER) {
        const char *why = has_token ? "the token's password was revoked" : LOGIN_UNKNOWN_NAME_TEXT;
        const char *name = has_token ? "" : self->call->common_name;
        logins_log_failure(logins, self->call, why, name, now_ms);
        call_login_rejected(self->call);
    }
    return failure_of(answer, node_has_leader(&self->context->node), has_token);
}

void task_reply(task_t *self, const ProtobufCMessage *response) {
    self->call->irrevocable |= self->writes; /* a large response can still be cut off */
    call_reply(self->call, response);
    task_free(self);
}

void task_finish(task_t *self) {
    call_finish(self->call);
    task_free(self);
}

void task_abandon(task_t *self) {
    self->call = NULL;
    self->message = NULL;
    native_resume(&self->request); /* its result needs no memory any more */
    if (!self->service->abandoned || !self->service->abandoned(self))
        task_free(self);
}

void task_fail(task_t *self, const failure_t *failure) {
    if (failure_is_refusal(failure))
        call_log_refusal(self->call, failure->text);
    call_fail(self->call, failure->code, "%s", failure->text);
    task_abandon(self);
}

void task_fail_native(task_t *self, const native_answer_t *answer) {
    const failure_t *failure = task_failure(self, answer);
    if (answer->code == RPC_UNAVAILABLE && self->call->effects == 1)
        self->call->effects = 0; /* its only request was refused */
    if (failure->text) {
        task_fail(self, failure);
        return;
    }
    char text[LIMIT_PROBLEM_BYTES];
    snprintf(text, sizeof text, "drax: %.*s", (int) answer->text.size,
             (const char *) answer->text.data);
    task_fail(self, &(failure_t){failure->code, text});
}

void task_acknowledge(void *hint, const native_answer_t *answer) {
    task_t *self = hint;
    if (answer->code) {
        task_fail_native(self, answer);
        return;
    }
    Etcd__ResponseHeader header = task_header(self, &answer->fields);
    Etcd__HeaderResponse response = ETCD__HEADER_RESPONSE__INIT;
    response.header = &header;
    task_reply(self, &response.base);
}
