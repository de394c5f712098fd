/* deletion.c: the method DeleteRange.
 *
 * A native deletion returns its previous pairs in one message of up to 16 MiB. So with `prev_kv`, a
 * range is measured first. If it is large, it is deleted without them, and they are then sent from
 * the history, like a Range at the revision before the deletion.
 *
 *   measure --> pin the revision, and check the history's room --> delete --> send the pairs
 *
 * Invariant: a large deletion begins only if the history has room for its pairs, beside those of
 * the other large deletions of this node.
 */
#include <assert.h>

#include "actors/etcd/services/kv/kv.h"
#include "actors/etcd/services/kv/pager.h"

#define NATIVE_MAX_BYTES LIMIT_REQUEST_MAX_BYTES
#define NATIVE_PAIR_BYTES 80u /* the most that a native pair has more than one of etcd */
/* Generously, what the history takes for a pair besides its bytes. */
#define HISTORY_PAIR_BYTES 256u
/* The history has each key three times, and other clients and nodes use it meanwhile. */
#define HISTORY_MARGIN 3u
#define ROOM_RETRY_MS 100u

typedef struct deleter {
    pager_t pager;
    Etcd__RangeRequest range;
    uint64_t promised_bytes;
    timeout_t retry;
} deleter_t;

static void deletion_reply(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    Etcd__ResponseHeader header = task_header(task, &answer->fields);
    Etcd__DeleteRangeResponse response;
    pair_list_t previous = {0};
    if (answer->code) {
        task_fail_native(task, answer);
    } else if (delete_response_read(&response, &answer->fields, &previous)) {
        response.header = &header;
        task_reply(task, &response.base);
    } else {
        task_fail(task, &failure_no_memory);
    }
    pair_list_free(&previous);
}

static void native_delete(task_t *task) {
    delete_request_encode(task->message, &task->request.body);
    task_ask(task, NATIVE_WRITE, deletion_reply);
}

/* ---- a large range ---- */

static void large_deleted(void *hint, const native_answer_t *answer) {
    deleter_t *self = hint;
    pager_t *pager = &self->pager;
    pager->deleted = field_number(&answer->fields, "deleted");
    if (!pager->deleted) {
        deletion_reply(self, answer);
        return;
    }
    pager->reader.task.call->irrevocable = true;
    pager->reader.revision = field_number(&answer->fields, "revision");
    self->range.revision = (int64_t) pager->reader.revision - 1;
    pager_send(pager, &self->range, PAGER_DELETION);
}

static void room_ask(void *hint);

static void large_delete(deleter_t *self, uint64_t history_bytes) {
    task_t *task = &self->pager.reader.task;
    Etcd__DeleteRangeRequest plain = *(const Etcd__DeleteRangeRequest *) task->message;
    assert(self->promised_bytes == 0);
    self->promised_bytes = history_bytes;
    task->context->promised_bytes += history_bytes;
    plain.prev_kv = false;
    delete_request_encode(&plain, &task->request.body);
    task_ask(task, NATIVE_WRITE, large_deleted);
}

static void room_answered(void *hint, const native_answer_t *answer) {
    static const failure_t no_room = {
        GRPC_RESOURCE_EXHAUSTED, "drax: the node has too little free space to return the pairs of "
                                 "this deletion; delete a smaller range, or omit prev_kv"};
    deleter_t *self = hint;
    task_t *task = hint;
    uint64_t room = field_number(&answer->fields, "room");
    uint64_t bytes = HISTORY_MARGIN * self->pager.measured_bytes +
                     HISTORY_PAIR_BYTES * self->pager.measure.passed;
    if (answer->code)
        task_fail_native(task, answer);
    else if (bytes > room)
        task_fail(task, &no_room);
    else if (task->context->promised_bytes + bytes > room)
        timeout_start(&self->retry, &task->context->timeouts, ROOM_RETRY_MS, room_ask, self);
    else
        large_delete(self, bytes);
}

static void room_ask(void *hint) {
    deleter_t *self = hint;
    task_t *task = hint;
    pager_pin_encode(&self->range, 0, &task->request.body);
    task_ask(task, NATIVE_REPEATABLE, room_answered);
}

static void range_measured(pager_t *pager) {
    task_t *task = &pager->reader.task;
    uint64_t bytes = pager->measured_bytes + NATIVE_PAIR_BYTES * pager->measure.passed;
    if (bytes <= NATIVE_MAX_BYTES && bytes <= call_max_held(task->call))
        native_delete(task);
    else
        room_ask(pager);
}

/* ---- the method ---- */

static void delete_release(task_t *task) {
    deleter_t *self = (deleter_t *) task;
    timeout_stop(&self->retry);
    assert(task->context->promised_bytes >= self->promised_bytes);
    task->context->promised_bytes -= self->promised_bytes;
    pager_release(task);
}

static void delete_begin(task_t *task) {
    deleter_t *self = (deleter_t *) task;
    const Etcd__DeleteRangeRequest *request = task->message;
    etcd__range_request__init(&self->range);
    self->range.key = request->key;
    self->range.range_end = request->range_end;
    if (!request->key.len)
        task_fail(task, &failure_empty_key);
    else if (request->prev_kv && request->range_end.len)
        pager_measure(&self->pager, &self->range, range_measured);
    else
        native_delete(task);
}

const service_t delete_range_service = {.size = sizeof(deleter_t),
                                        .request = delete_begin,
                                        .drained = pager_drained,
                                        .release = delete_release};
