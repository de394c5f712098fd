/* deletion.c: the method DeleteRange.
 *
 * A native deletion returns up to 16 MiB of previous pairs, which every node reads and stores for a
 * retry. So with `prev_kv`, a range is measured first. If it is large, it is deleted without them,
 * and they are then sent from the history, like a Range at the revision before the deletion.
 *
 *   measure --> pin the revision, and check the history's room --> delete --> send the pairs
 *
 * Invariant: if the history has no room for the pairs, the native deletion has to return them, and
 * changes nothing if it cannot.
 */
#include "actors/etcd/services/kv.h"
#include "actors/etcd/services/pager.h"

#define HISTORY_KEY_BYTES 256u /* generously, what the history takes for a pair besides its bytes */

typedef struct deletion_task {
    pager_t pager;
    Etcd__RangeRequest range;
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

static void room_answered(void *hint, const native_answer_t *answer) {
    pager_t *pager = hint;
    task_t *task = hint;
    if (answer->code) {
        task_fail_native(task, answer);
        return;
    }
    /* The history has each key three times, and other clients may write meanwhile. */
    uint64_t bytes = 3 * pager->measured_bytes + HISTORY_KEY_BYTES * pager->measure.passed;
    if (bytes > field_number(&answer->fields, "room")) {
        native_delete(task);
        return;
    }
    Etcd__DeleteRangeRequest plain = *(const Etcd__DeleteRangeRequest *) task->message;
    plain.prev_kv = false;
    delete_request_encode(&plain, &task->request.body);
    task_ask(task, NATIVE_WRITE, large_deleted);
}

static void range_measured(pager_t *pager) {
    task_t *task = &pager->reader.task;
    encoder_t *body = &task->request.body;
    if (pager->measured_bytes <= LIMIT_PAGE_BYTES) {
        native_delete(task);
        return;
    }
    const Etcd__RangeRequest *range = &((deleter_t *) pager)->range;
    encode_method(body, METHOD_RANGE, 2);
    encode_span(body, (span_t){.start = slice_of(range->key), .single = true});
    encode_options(body);
    encode_flag(body, "count_only", true);
    encode_flag(body, "pinned", true);
    task_ask(task, NATIVE_REPEATABLE, room_answered);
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
                                        .release = pager_release};
