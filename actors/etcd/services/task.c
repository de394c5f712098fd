/* task.c: see task.h. */
#include "actors/etcd/services/task.h"

#include <assert.h>
#include <stdlib.h>

task_t *task_new(context_t *context, const service_t *service, call_t *call) {
    assert(service->size >= sizeof(task_t) && !call->data);
    task_t *self = call_hold(call, service->size) ? calloc(1, service->size) : NULL;
    if (!self) {
        call_fail(call, failure_no_memory.code, "%s", failure_no_memory.text);
        return NULL;
    }
    self->context = context;
    self->service = service;
    self->call = call;
    self->held_bytes = service->size;
    /* The gateway serves its connections in turn, so this keeps busy clients apart from others. */
    self->lane = LANE_REQUESTS + call->connection % LANE_REQUESTS_COUNT;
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
    if (self->call && !call_hold(self->call, total) && bytes > *part) {
        task_fail(self, &failure_no_memory);
        return false;
    }
    self->held_bytes = total;
    *part = bytes;
    return true;
}

void task_ask(task_t *self, native_kind_t kind, native_answered_fn *answered) {
    if (task_hold(self, &self->body_bytes, self->request.body.bytes.size))
        native_ask(self->context->native, &self->request, self->lane, kind, answered, self);
}

Etcd__ResponseHeader task_header(task_t *self, const fields_t *result) {
    return node_header(&self->context->node, field_number(result, "revision"));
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
    const failure_t *failure = failure_of(answer, node_has_leader(&self->context->node));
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
