/* query.c: reads. A linearizable one waits until raft has named an index that is safe for
 * it (READ_READY) and the state has got there; or its gateway does that, compares the index with
 * where the state was at its answer, and if need be asks again with the index. A stale one is
 * answered at once. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/storage/internal.h"

#define EFFORT_PER_QUERY_BYTE 16u /* of decoding it, which is much for a txn of many operations */

message_stamp_t storage_stamp(const storage_actor_t *self) {
    message_stamp_t stamp = {.no_space = storage_no_space(self),
                             .lacks_data = storage_lacks_data(self)};
    if (storage_has_state(self)) {
        stamp.revision = state_revision(self->state);
        stamp.applied = state_applied(self->state);
        stamp.digest = state_digest(self->state);
    }
    return stamp;
}

int storage_batch_send(storage_actor_t *self, message_kind_t kind, const buffer_t *elements,
                       size_t count) {
    assert(kind == MESSAGE_PAST || kind == MESSAGE_SETTLED);
    buffer_t batch = {0};
    batch_begin(&batch, count);
    buffer_append(&batch, elements->data, elements->size);
    message_t message = {.kind = kind, .outcomes = {.payload = buffer_take(&batch)}};
    buffer_free(&batch);
    if (!message.outcomes.payload)
        return DRAX_ENOMEM;
    message.outcomes.stamp = storage_stamp(self);
    self->post->local(self->post->self, ACTOR_GATEWAY, &message);
    return 0;
}

static void query_drop(storage_actor_t *self, query_item_t *item) {
    TAILQ_REMOVE(&self->queries.items, item, link);
    message_clear(&item->message);
    free(item);
}

void storage_queries_init(storage_actor_t *self) {
    TAILQ_INIT(&self->queries.items);
}

void storage_queries_clear(storage_actor_t *self) {
    while (!TAILQ_EMPTY(&self->queries.items))
        query_drop(self, TAILQ_FIRST(&self->queries.items));
    self->queries.ready_id = 0;
    self->queries.ready_index = 0;
}

void storage_query_receive(storage_actor_t *self, message_t *message, uint64_t now_ms) {
    query_item_t *item = calloc(1, sizeof *item);
    if (!item)
        return; /* the gateway's deadline answers it */
    item->message = *message;
    item->received_ms = now_ms;
    memset(message, 0, sizeof *message);
    TAILQ_INSERT_TAIL(&self->queries.items, item, link);
}

void storage_read_ready(storage_actor_t *self, const message_t *message) {
    if (message->read.boot != self->post->boot(self->post->self, ACTOR_GATEWAY))
        return;
    /* An index that is safe for a later read is safe for the earlier ones too, also if it is lower:
     * a raft that died may have named one of writes that never came to the journal. */
    if (message->read.read_id < self->queries.ready_id)
        return;
    /* A read keeps the index that it has. On a node that lags, it would never reach the newest. */
    query_item_t *item;
    TAILQ_FOREACH(item, &self->queries.items, link)
        if (!item->index && item->message.query.read_id <= self->queries.ready_id)
            item->index = self->queries.ready_index;
    self->queries.ready_id = message->read.read_id;
    self->queries.ready_index = message->read.index;
}

static bool query_safe(const storage_actor_t *self, const query_item_t *item) {
    uint64_t read_id = item->message.query.read_id;
    if (item->message.query.index)
        return state_applied(self->state) >= item->message.query.index;
    if (read_id == 0)
        return item->message.query.held_id || apply_settled(&self->apply);
    if (item->message.query.alone && self->phase == STORAGE_SERVING &&
        storage_knows_all_writes(self))
        return true;
    if (item->index && state_applied(self->state) >= item->index)
        return true;
    return read_id <= self->queries.ready_id &&
           state_applied(self->state) >= self->queries.ready_index;
}

int storage_answer_send(storage_actor_t *self, uint64_t held_id, size_t count) {
    return storage_answer_send_as(self, held_id, (message_digest_t){0}, count);
}

int storage_answer_send_as(storage_actor_t *self, uint64_t held_id, message_digest_t as,
                           size_t count) {
    if (!count)
        return 0;
    buffer_t *batch = &self->scratch;
    batch_count_end(batch, count);
    message_t message = {.kind = MESSAGE_ANSWER, .answer = {.held_id = held_id}};
    message.answer.stamp = storage_stamp(self);
    if (as.index) {
        message.answer.stamp.applied = as.index;
        message.answer.stamp.digest = as.digest;
    }
    message.answer.payload = batch->failed || batch->size > STORAGE_COPY_BYTES
                                 ? buffer_take(batch)
                                 : payload_copy(batch->data, batch->size);
    if (!message.answer.payload)
        return DRAX_ENOMEM;
    self->post->local(self->post->self, ACTOR_GATEWAY, &message);
    return 0;
}

/* Would this deletion hold nobody up? */
static int deletion_count_ahead(storage_actor_t *self, const request_t *request,
                                const deletion_t *deletion, uint64_t effort, buffer_t *out) {
    refusal_t refusal;
    int rc = state_admit(self->state, request, &refusal);
    bool ready = rc == STATE_REFUSED; /* the log will say so */
    if (rc == 0)
        rc = state_count_ahead(self->state, deletion, effort, &ready);
    pack_bool(out, ready || rc < 0); /* damage is dealt with when the entry is applied */
    return rc < 0 ? storage_read_failed(self, rc, NULL) : 0;
}

static void backup_tell(storage_actor_t *self, const sender_t *sender) {
    char line[STATE_LINE_BYTES];
    slice_t by = state_sender_name(self->state, sender);
    if (!by.size)
        return;
    snprintf(line, sizeof line, "snapshot by=%s", rpc_name_shown(by).text);
    storage_audit(self, false, line);
}

/* Appends the outcome. DRAX_ETOOLARGE: it needs a view. */
typedef int storage_handler_t(storage_actor_t *self, const request_t *request, buffer_t *out);

static int snapshot_answer(storage_actor_t *self, const request_t *request, buffer_t *out) {
    if (request->snapshot || request->chunk)
        return storage_backup_answer(self, request, self->now_ms, out);
    backup_tell(self, &request->sender);
    return DRAX_ETOOLARGE;
}

#define HANDLER(number, id, name, handler, ...) METHOD_HANDLER(storage_handler_t, number, handler)

/* As a storage_handler_t, for any read. */
static int read_answer(storage_actor_t *self, const request_t *request, uint64_t effort,
                       buffer_t *out) {
    static storage_handler_t *const handlers[METHOD_END] = {METHODS_STORAGE_READ(HANDLER)};
    if (handlers[request->method])
        return handlers[request->method](self, request, out);
    if (method_watches(request->method) && request->with_previous && !self->options.keep_previous) {
        rpc_failure(out, RPC_INVALID_ARGUMENT,
                    "this node keeps no previous values: start it with --history-previous on");
        return 0;
    }
    if (request->view)
        return storage_view_list(self, request, effort, out);
    return state_query_slice(self->state, request, storage_time_ms(self, self->now_ms), effort,
                             out);
}

/* Likewise. Of what the gateway serves itself it asks whether the user may, and hears its name. */
static int request_answer(storage_actor_t *self, const request_t *request, uint64_t effort,
                          buffer_t *out) {
    deletion_t deletion;
    if (request_deletion(request, &deletion))
        return deletion_count_ahead(self, request, &deletion, effort, out);
    int rc = storage_admit_or_refuse(self, request, out);
    if (rc)
        return rc < 0 ? rc : 0;
    if (request_kind(request) == METHOD_KIND_READ || request->sender.kind != SENDER_USER)
        return read_answer(self, request, effort, out);
    slice_t name = state_sender_name(self->state, &request->sender);
    pack_key(out, name.data, name.size);
    return 0;
}

/* As storage_query_answer. `request` is NULL if the query could not be decoded. */
static int decoded_answer(storage_actor_t *self, const scan_t *query, const request_t *request,
                          uint64_t effort) {
    int rc = 0;
    buffer_t *out = &self->scratch;
    size_t before = out->size, at = batch_add_begin(out, query->token), begin = out->size;
    if (request)
        rc = request_answer(self, request, effort, out);
    else
        rpc_failure(out, RPC_INVALID_ARGUMENT, "not a read");
    if (rc == DRAX_ETOOLARGE) {
        out->size = before;
        rc = storage_view_wait(self, query);
        return rc ? rc : ANSWER_DEFERRED;
    }
    if (rc == DRAX_EAGAIN || rc == DRAX_EBUDGET) {
        out->size = before;
        return rc;
    }
    if (rc) {
        out->size = begin;
        rc = storage_read_failed(self, rc, out);
    }
    if (rc) {
        log_error(self->log, "query failed: %s", error_text(rc));
        return rc;
    }
    batch_add_end(out, at);
    return out->failed ? DRAX_ENOMEM : 0;
}

int storage_query_answer(storage_actor_t *self, const scan_t *query, uint64_t effort) {
    request_t request;
    rpc_error_t error;
    bool decoded = command_decode(query->query, &request, &error) == 0;
    if (storage_view_is_open(self, query->view)) /* otherwise a first page starts over */
        request.view = query->view;
    /* A view needs a flush. Pages of several revisions are better than no export of a full disk. */
    if (!request.view && request.has_view && !storage_can_flush(self))
        request.has_view = false;
    return decoded_answer(self, query, decoded ? &request : NULL, effort);
}

/* ANSWER_DEFERRED: it is a scan, or needs a view. */
static int query_answer(storage_actor_t *self, const query_item_t *item, uint64_t token,
                        slice_t bytes) {
    request_t request;
    rpc_error_t error;
    bool decoded = command_decode(bytes, &request, &error) == 0;
    const message_query_t *batch = &item->message.query;
    scan_t query = {.token = token,
                    .held_id = batch->held_id,
                    .small = batch->small,
                    .payload = batch->payload,
                    .query = bytes,
                    .deadline_ms = item->received_ms + LIMIT_REQUEST_TIMEOUT_MS};
    if (!decoded || !request_scans(&request))
        return decoded_answer(self, &query, decoded ? &request : NULL, UINT64_MAX);
    query.user = state_sender_id(self->state, &request.sender);
    scans_add(&self->scans, &query);
    return ANSWER_DEFERRED;
}

static bool item_open(query_item_t *item) {
    if (!item->begun)
        item->begun = batch_open(&item->cursor, payload_slice(item->message.query.payload)) == 0;
    return item->begun;
}

/* Answers what is left of one query message, as far as the budget goes. 1: there is more of it. */
static int item_answer(storage_actor_t *self, query_item_t *item, size_t *budget,
                       uint64_t *until_effort) {
    if (!item_open(item))
        return 0;
    uint64_t held_id = item->message.query.held_id;
    size_t count = 0;
    int rc = 0;
    batch_count_begin(&self->scratch);
    size_t head = self->scratch.size;
    while (rc >= 0 && self->scratch.size - head < *budget &&
           state_effort(self->state) < *until_effort) {
        uint64_t token;
        slice_t bytes;
        int more = batch_next(&item->cursor, &token, &bytes);
        if (more <= 0) {
            *budget -= self->scratch.size - head;
            return storage_answer_send(self, held_id, count);
        }
        rc = query_answer(self, item, token, bytes);
        count += rc == 0;
        uint64_t decoding = bytes.size * EFFORT_PER_QUERY_BYTE;
        *until_effort -= decoding < *until_effort ? decoding : *until_effort;
    }
    if (rc < 0)
        return rc;
    size_t bytes = self->scratch.size - head;
    *budget -= bytes < *budget ? bytes : *budget;
    item->answered_bytes += bytes;
    rc = storage_answer_send(self, held_id, count);
    return rc ? rc : 1;
}

static bool item_outgrew_room(const query_item_t *item) {
    const message_query_t *batch = &item->message.query;
    return batch->small || (batch->room_bytes && item->answered_bytes > batch->room_bytes);
}

/* Answers are larger than the gateway reckoned: it asks again, for as much as it has room for. */
static int outgrown_hand_back(storage_actor_t *self) {
    size_t count = 0;
    batch_count_begin(&self->scratch);
    query_item_t *item;
    TAILQ_FOREACH(item, &self->queries.items, link) {
        uint64_t token;
        slice_t bytes;
        if (!item_outgrew_room(item) || !item_open(item))
            continue;
        for (; batch_next(&item->cursor, &token, &bytes) == 1; count++)
            batch_add(&self->scratch, token, (slice_t){NULL, 0});
    }
    return self->scratch.failed ? DRAX_ENOMEM : storage_answer_send(self, 0, count);
}

int storage_query_turn(storage_actor_t *self) {
    size_t budget = STORAGE_ANSWER_BYTES;
    uint64_t until_effort = state_effort(self->state) + STORAGE_QUERY_EFFORT_BYTES;
    query_item_t *item, *next;
    TAILQ_FOREACH_SAFE(item, &self->queries.items, link, next) {
        if (!query_safe(self, item))
            continue;
        int more = item_answer(self, item, &budget, &until_effort);
        if (more < 0)
            return more;
        if (more) { /* those that came later are not to wait for all that it asks for */
            TAILQ_REMOVE(&self->queries.items, item, link);
            TAILQ_INSERT_TAIL(&self->queries.items, item, link);
        } else {
            query_drop(self, item);
        }
        if (more || !budget) {
            self->busy = true;
            break;
        }
    }
    return budget ? 0 : outgrown_hand_back(self);
}

void storage_queries_expire(storage_actor_t *self, uint64_t now_ms) {
    query_item_t *item, *next;
    TAILQ_FOREACH_SAFE(item, &self->queries.items, link, next) {
        bool answerable = storage_has_state(self) && query_safe(self, item);
        if (!answerable && now_ms >= item->received_ms + STORAGE_QUERY_MS)
            query_drop(self, item);
    }
}
