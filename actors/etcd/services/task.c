/* task.c: see task.h. */
#include "actors/etcd/services/task.h"

#include <assert.h>
#include <stdlib.h>

/* Leaves the seat if there is no memory. */
static task_t *task_allocate(const service_t *service, call_t *call, seat_t *seat) {
    task_t *self = call_hold(call, service->size) ? calloc(1, service->size) : NULL;
    if (!self)
        seat_leave(seat);
    return self;
}

task_t *task_new(context_t *context, const service_t *service, call_t *call, const login_t *login) {
    assert(service->size >= sizeof(task_t) && !call->data);
    seat_t *seat = NULL;
    const failure_t *failure = seat_take(&seat, &context->tenants, login, call);
    task_t *self = failure ? NULL : task_allocate(service, call, seat);
    if (!self) {
        failure = failure ? failure : &failure_no_memory;
        call_fail(call, failure->code, "%s", failure->text);
        return NULL;
    }
    self->seat = seat;
    self->context = context;
    self->service = service;
    self->call = call;
    self->requester = (requester_t){login->sender, seat_user(self->seat)};
    self->denial = login->denial;
    /* The gateway serves its connections in turn, so this keeps busy clients apart from others. */
    self->lane = login->open ? LANE_OPEN : LANE_REQUESTS + call->connection % LANE_REQUESTS_COUNT;
    LIST_INSERT_HEAD(&context->tasks, self, link);
    call->data = self;
    return self;
}

void task_free(task_t *self) {
    self->call = NULL;
    if (self->service->release)
        self->service->release(self);
    native_cancel(&self->request);
    seat_hold(self->seat, self->held_bytes, 0);
    seat_leave(self->seat);
    LIST_REMOVE(self, link);
    free(self);
}

bool task_hold(task_t *self, size_t *part, size_t bytes) {
    assert(*part <= self->held_bytes);
    size_t total = self->held_bytes - *part + bytes;
    if (self->call && bytes > *part && !seat_may_hold(self->seat, self->call, bytes - *part)) {
        task_fail(self, &failure_share_used);
        return false;
    }
    if (self->call && !call_hold(self->call, self->service->size + total) && bytes > *part) {
        task_fail(self, &failure_no_memory);
        return false;
    }
    seat_hold(self->seat, self->held_bytes, total);
    self->held_bytes = total;
    *part = bytes;
    return true;
}

void task_send(task_t *self, native_request_t *request, size_t lane, native_kind_t kind,
               native_answered_fn *answered, void *hint) {
    assert(!self->denial);
    native_ask(self->context->native, &self->requester, request, lane, kind, answered, hint);
}

void task_ask(task_t *self, native_kind_t kind, native_answered_fn *answered) {
    if (task_hold(self, &self->body_bytes, self->request.body.bytes.size))
        task_send(self, &self->request, self->lane, kind, answered, self);
}

void task_status_ask(task_t *self, native_answered_fn *answered) {
    self->lane = LANE_STATUS;
    encode_method(&self->request.body, METHOD_STATUS, 0);
    encode_options(&self->request.body);
    task_ask(self, NATIVE_REPEATABLE, answered);
}

bool task_status_take(task_t *self, const native_answer_t *answer) {
    if (answer->code)
        task_fail_native(self, answer);
    else
        node_update(&self->context->node, &answer->fields);
    return !answer->code;
}

Etcd__ResponseHeader task_header(task_t *self, const fields_t *result) {
    return node_header(&self->context->node, field_number(result, "revision"));
}

const failure_t *task_failure(task_t *self, const native_answer_t *answer) {
    logins_t *logins = &self->context->logins;
    uint64_t now_ms = self->context->timeouts.now_ms;
    if (answer->cause == CAUSE_UNKNOWN_KEY)
        logins_log_failure(logins, self->call, "the token's password was revoked", "", now_ms);
    if (answer->cause == CAUSE_UNKNOWN_NAME)
        logins_log_failure(logins, self->call, LOGIN_UNKNOWN_NAME_TEXT, self->call->common_name,
                           now_ms);
    return failure_of(answer, node_has_leader(&self->context->node));
}

void task_reply(task_t *self, const ProtobufCMessage *response) {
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
    if (!self->service->abandoned || !self->service->abandoned(self))
        task_free(self);
}

void task_fail(task_t *self, const failure_t *failure) {
    call_fail(self->call, failure->code, "%s", failure->text);
    task_abandon(self);
}

void task_fail_native(task_t *self, const native_answer_t *answer) {
    const failure_t *failure = task_failure(self, answer);
    if (failure->text) {
        task_fail(self, failure);
        return;
    }
    call_fail(self->call, failure->code, "drax: %.*s", (int) answer->text.size,
              (const char *) answer->text.data);
    task_abandon(self);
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
