/* upstream_watch.c: see upstream_watch.h. */
#include "actors/etcd/services/watch/upstream_watch.h"

#include <assert.h>

#include "broker/rpc/client.h"

static int watch_compare(const upstream_watch_t *left, const upstream_watch_t *right) {
    return (left->id > right->id) - (left->id < right->id);
}

RB_GENERATE_INTERNAL(upstream_watch_tree, upstream_watch, link, watch_compare,
                     static __attribute__((unused)))

static void cancel_post(upstream_watches_t *self, const requester_t *requester, uint64_t id) {
    buffer_t *out = &self->message;
    buffer_reset(out);
    rpc_request_begin(out, 0, METHOD_WATCH_CANCEL, 1);
    pack_uint(out, id);
    native_post(self->native, requester, out);
}

static void credit_post(upstream_watch_t *self) {
    buffer_t *out = &self->watches->message;
    buffer_reset(out);
    assert(self->state == UPSTREAM_WATCH_OPEN && self->credit < UPSTREAM_WATCH_CREDIT);
    pack_array(out, 3);
    pack_uint(out, RPC_NOTIFICATION);
    pack_str(out, "credit");
    pack_array(out, 2);
    pack_uint(out, self->id);
    pack_uint(out, UPSTREAM_WATCH_CREDIT - self->credit);
    native_post(self->watches->native, self->requester, out);
    self->credit = UPSTREAM_WATCH_CREDIT;
}

void upstream_watch_close(upstream_watch_t *self) {
    if (self->state == UPSTREAM_WATCH_CLOSED)
        return;
    if (self->state == UPSTREAM_WATCH_OPEN) {
        RB_REMOVE(upstream_watch_tree, &self->watches->open, self);
        cancel_post(self->watches, self->requester, self->id);
    }
    native_cancel(&self->request);
    self->state = UPSTREAM_WATCH_CLOSED;
}

void upstream_watch_rewind(upstream_watch_t *self, elements_t changes) {
    fields_t first;
    upstream_watch_close(self);
    if (elements_next_map(&changes, &first))
        self->next = field_number(&first, "index");
}

static void watch_end(upstream_watch_t *self, uint64_t compacted, const native_answer_t *refusal) {
    upstream_watch_close(self);
    self->handler->ended(self->hint, compacted, refusal);
}

static void watch_ask(upstream_watch_t *self);

static void watch_answered(void *hint, const native_answer_t *answer) {
    upstream_watch_t *self = hint;
    assert(self->state == UPSTREAM_WATCH_OPENING);
    bool transient = answer->code == RPC_UNAVAILABLE || answer->code == RPC_TIMEOUT;
    if (transient && answer->reason != REASON_TOO_MANY_WATCHES) {
        watch_ask(self);
        return;
    }
    if (answer->code) {
        watch_end(self, field_number(&answer->fields, "compacted"), answer);
        return;
    }
    self->id = field_number(&answer->fields, "watch");
    self->next = field_number(&answer->fields, "next");
    self->compacted_start = field_number(&answer->fields, "at_compaction") ? self->next : 0;
    if (RB_INSERT(upstream_watch_tree, &self->watches->open, self)) {
        slice_t text = slice_of_text("the gateway gave two watches the same id");
        watch_end(self, 0, &(native_answer_t){.code = RPC_UNAVAILABLE, .text = text});
        return;
    }
    self->state = UPSTREAM_WATCH_OPEN;
    if (self->handler->opened)
        self->handler->opened(self->hint, field_number(&answer->fields, "revision"));
}

static void watch_ask(upstream_watch_t *self) {
    encoder_t *body = &self->request.body;
    self->state = UPSTREAM_WATCH_OPENING;
    self->credit = self->next ? 1 : UPSTREAM_WATCH_CREDIT;
    encode_method(body, METHOD_WATCH_RANGE, 2);
    encode_span(body, self->span);
    encode_options(body);
    encode_number(body, "from", (int64_t) self->next);
    encode_number(body, "credit", self->credit);
    encode_number(body, "heartbeat_ms", self->heartbeat_ms);
    encode_flag(body, self->previous ? "previous" : "full", true);
    encode_option(body, "pairs");
    pack_bool(&body->bytes, false);
    native_ask(self->watches->native, self->requester, &self->request, NATIVE_REPEATABLE,
               watch_answered, self);
}

void upstream_watch_resume(upstream_watch_t *self) {
    if (self->state == UPSTREAM_WATCH_CLOSED) {
        watch_ask(self);
    } else if (self->state == UPSTREAM_WATCH_OPEN && self->credit <= UPSTREAM_WATCH_CREDIT / 2) {
        credit_post(self);
    }
}

/* The gateway has ended a watch that was open. */
static void watch_reopen(upstream_watch_t *self) {
    assert(self->state == UPSTREAM_WATCH_OPEN);
    RB_REMOVE(upstream_watch_tree, &self->watches->open, self);
    watch_ask(self);
}

static void watch_notified(upstream_watch_t *self, const fields_t *fields) {
    uint64_t compacted = field_number(fields, "compacted");
    if (field_bytes(fields, "denied").size) {
        self->next = compacted; /* here, the first revision that the gateway has not sent */
        watch_reopen(self);
        return;
    }
    if (compacted) {
        watch_end(self, compacted, NULL);
        return;
    }
    elements_t changes = field_elements(fields, "events");
    if (changes.count && self->credit)
        self->credit--;
    self->next = field_number(fields, "next");
    self->handler->changed(self->hint, changes);
}

void upstream_watches_notified(void *hint, uint64_t id, const fields_t *fields) {
    upstream_watches_t *self = hint;
    upstream_watch_t wanted = {.id = id};
    upstream_watch_t *watch = RB_FIND(upstream_watch_tree, &self->open, &wanted);
    if (watch)
        watch_notified(watch, fields);
}

void upstream_watches_orphaned(void *hint, const requester_t *requester, const fields_t *result) {
    uint64_t id = field_number(result, "watch");
    if (id)
        cancel_post(hint, requester, id);
}

void upstream_watches_free(upstream_watches_t *self) {
    assert(RB_EMPTY(&self->open));
    buffer_free(&self->message);
}
