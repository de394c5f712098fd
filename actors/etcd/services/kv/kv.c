/* kv.c: the methods Put and Compact, and the parts of a DeleteRange. */
#include "actors/etcd/services/kv/kv.h"

#include "actors/etcd/services/task.h"

/* ---- Put ---- */

const failure_t *put_request_check(const Etcd__PutRequest *request) {
    if (!request->key.len)
        return &failure_empty_key;
    if (request->ignore_value && request->value.len)
        return &failure_value_provided;
    if (request->ignore_lease && request->lease)
        return &failure_lease_provided;
    return request->key.len > LIMIT_KEY_BYTES ? &failure_key_too_long : NULL;
}

void put_request_encode(const Etcd__PutRequest *request, encoder_t *out) {
    encode_method(out, METHOD_PUT, 2);
    pack_bin(&out->bytes, request->key.data, request->key.len);
    pack_bin(&out->bytes, request->value.data, request->value.len);
    encode_options(out);
    encode_flag(out, "previous", request->prev_kv);
    encode_flag(out, "keep_value", request->ignore_value);
    encode_flag(out, "keep_lease", request->ignore_lease);
    if (request->lease) {
        encode_option(out, "lease");
        encode_lease(out, request->lease);
    }
}

bool put_response_read(Etcd__PutResponse *out, const fields_t *result, pair_list_t *previous) {
    fields_t fields;
    etcd__put_response__init(out);
    if (!fields_open(&fields, field_value(result, "previous")))
        return true;
    Etcd__KeyValue pair = pair_of(&fields);
    previous->borrows = true;
    if (!pair_list_add(previous, &pair))
        return false;
    out->prev_kv = previous->items[0];
    return true;
}

static void put_answered(void *hint, const native_answer_t *answer) {
    task_t *task = hint;
    Etcd__ResponseHeader header = task_header(task, &answer->fields);
    Etcd__PutResponse response;
    pair_list_t previous = {0};
    if (answer->code) {
        task_fail_native(task, answer);
    } else if (put_response_read(&response, &answer->fields, &previous)) {
        response.header = &header;
        task_reply(task, &response.base);
    } else {
        task_fail(task, &failure_no_memory);
    }
    pair_list_free(&previous);
}

static void put_begin(task_t *task) {
    const Etcd__PutRequest *request = task->message;
    const failure_t *failure = put_request_check(request);
    if (failure) {
        task_fail(task, failure);
        return;
    }
    put_request_encode(request, &task->request.body);
    task_ask(task, NATIVE_WRITE, put_answered);
}

const service_t put_service = {.size = sizeof(task_t), .request = put_begin};

/* ---- DeleteRange ---- */

void delete_request_encode(const Etcd__DeleteRangeRequest *request, encoder_t *out) {
    encode_method(out, METHOD_DELETE_RANGE, 2);
    encode_span(out, span_of(request->key, request->range_end));
    encode_options(out);
    encode_flag(out, "previous", request->prev_kv);
}

bool delete_response_read(Etcd__DeleteRangeResponse *out, const fields_t *result,
                          pair_list_t *previous) {
    elements_t pairs = field_elements(result, "previous");
    previous->borrows = true;
    for (fields_t fields; elements_next_map(&pairs, &fields);) {
        Etcd__KeyValue pair = pair_of(&fields);
        if (!pair_list_add(previous, &pair))
            return false;
    }
    etcd__delete_range_response__init(out);
    out->deleted = (int64_t) field_number(result, "deleted");
    out->prev_kvs = previous->items;
    out->n_prev_kvs = previous->count;
    return true;
}

/* ---- Compact ---- */

/* `physical` needs nothing more, because the revisions are unreadable once the write is applied. */
static void compact_begin(task_t *task) {
    const Etcd__CompactionRequest *request = task->message;
    encoder_t *body = &task->request.body;
    if (request->revision <= 0) {
        task_fail(task, &failure_compacted);
        return;
    }
    encode_method(body, METHOD_COMPACT, 1);
    pack_uint(&body->bytes, native_integer(request->revision));
    encode_options(body);
    task_ask(task, NATIVE_WRITE, task_acknowledge);
}

const service_t compact_service = {.size = sizeof(task_t), .request = compact_begin};
