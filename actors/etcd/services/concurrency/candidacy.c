/* candidacy.c: see candidacy.h. */
#include "actors/etcd/services/concurrency/candidacy.h"

#include "actors/etcd/services/kv/kv.h"

#define SUFFIX_BYTES 18u /* a slash, and a lease id with its sign */

bool candidates_open(candidates_t *self, ProtobufCBinaryData name,
                     const upstream_watch_handler_t *handler) {
    task_t *task = &self->reader.task;
    if (name.len > LIMIT_KEY_BYTES - SUFFIX_BYTES) {
        task_fail(task, &failure_key_too_long);
        return false;
    }
    buffer_append(&self->bounds, name.data, name.len);
    buffer_append(&self->bounds, "/", 1);
    buffer_append(&self->bounds, name.data, name.len);
    buffer_append(&self->bounds, "0", 1); /* the byte after the slash */
    if (self->bounds.failed) {
        task_fail(task, &failure_no_memory);
        return false;
    }
    etcd__range_request__init(&self->range);
    self->range.key = (ProtobufCBinaryData){name.len + 1, self->bounds.data};
    self->range.range_end = (ProtobufCBinaryData){name.len + 1, self->bounds.data + name.len + 1};
    self->range.sort_target = ETCD__SORT_TARGET__CREATE;
    self->range.limit = 1;
    self->upstream = (upstream_watch_t){.watches = &task->context->upstream_watches,
                                        .requester = &task->requester,
                                        .handler = handler,
                                        .hint = self};
    if (task_keep(task, &self->kept_bytes, 2 * self->bounds.capacity))
        return true;
    task_fail(task, &failure_too_many_waits);
    return false;
}

void candidates_watch(candidates_t *self, span_t span) {
    upstream_watch_close(&self->upstream);
    (void) task_hold(&self->reader.task, &self->reader.held_bytes, 0); /* only one key is left */
    self->upstream.span = span;
    self->upstream.next = self->reader.revision + 1;
    upstream_watch_resume(&self->upstream);
}

void candidates_release(task_t *task) {
    candidates_t *self = (candidates_t *) task;
    upstream_watch_close(&self->upstream);
    buffer_free(&self->bounds);
    range_release(task);
}

void candidacy_change_encode(encoder_t *out, slice_t key, int64_t created,
                             const Etcd__PutRequest *put) {
    encode_method(out, METHOD_TXN, 3);
    pack_array(&out->bytes, 1);
    encode_compare(out, key, "created", created < 0 ? "<" : "=", created);
    pack_array(&out->bytes, 1);
    pack_array(&out->bytes, 2);
    if (put) {
        put_request_encode(put, out);
    } else {
        Etcd__DeleteRangeRequest deletion = ETCD__DELETE_RANGE_REQUEST__INIT;
        deletion.key = binary_of(key);
        delete_request_encode(&deletion, out);
    }
    pack_array(&out->bytes, 0);
    encode_options(out);
}
