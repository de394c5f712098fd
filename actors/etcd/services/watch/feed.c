/* feed.c: see feed.h. */
#include "actors/etcd/services/watch/feed.h"

#include <assert.h>

static int feed_compare(const feed_t *left, const feed_t *right) {
    return (left->id > right->id) - (left->id < right->id);
}

RB_GENERATE_INTERNAL(feed_tree, feed, link, feed_compare, static __attribute__((unused)))

static void cancel_post(feeds_t *self, const requester_t *requester, uint64_t id) {
    buffer_t *out = &self->message;
    buffer_reset(out);
    pack_array(out, 4);
    pack_uint(out, RPC_REQUEST);
    pack_uint(out, 0);
    pack_str(out, method_name(METHOD_WATCH_CANCEL));
    pack_array(out, 1);
    pack_uint(out, id);
    native_post(self->native, requester, out);
}

static void credit_post(feed_t *self) {
    buffer_t *out = &self->feeds->message;
    buffer_reset(out);
    pack_array(out, 3);
    pack_uint(out, RPC_NOTIFICATION);
    pack_str(out, "credit");
    pack_array(out, 2);
    pack_uint(out, self->id);
    pack_uint(out, FEED_CREDIT - self->credit);
    native_post(self->feeds->native, self->requester, out);
    self->credit = FEED_CREDIT;
}

void feed_close(feed_t *self) {
    if (self->state == FEED_CLOSED)
        return;
    if (self->state == FEED_OPEN) {
        RB_REMOVE(feed_tree, &self->feeds->open, self);
        cancel_post(self->feeds, self->requester, self->id);
    }
    native_cancel(&self->request);
    self->state = FEED_CLOSED;
}

static void feed_end(feed_t *self, uint64_t compacted, const native_answer_t *refusal) {
    feed_close(self);
    self->handler->ended(self->hint, compacted, refusal);
}

static void feed_ask(feed_t *self);

static void feed_answered(void *hint, const native_answer_t *answer) {
    feed_t *self = hint;
    bool transient = answer->code == RPC_UNAVAILABLE || answer->code == RPC_TIMEOUT;
    if (transient && answer->reason != REASON_TOO_MANY_WATCHES) {
        feed_ask(self);
        return;
    }
    if (answer->code) {
        feed_end(self, field_number(&answer->fields, "compacted"), answer);
        return;
    }
    self->id = field_number(&answer->fields, "watch");
    self->next = field_number(&answer->fields, "next");
    self->compacted_start = field_number(&answer->fields, "at_compaction") ? self->next : 0;
    if (RB_INSERT(feed_tree, &self->feeds->open, self)) {
        slice_t text = slice_of_text("the gateway gave two watches the same id");
        feed_end(self, 0, &(native_answer_t){.code = RPC_UNAVAILABLE, .text = text});
        return;
    }
    self->state = FEED_OPEN;
    if (self->handler->opened)
        self->handler->opened(self->hint, field_number(&answer->fields, "revision"));
}

static void feed_ask(feed_t *self) {
    encoder_t *body = &self->request.body;
    self->state = FEED_OPENING;
    self->credit = 1;
    encode_method(body, METHOD_WATCH_RANGE, 2);
    encode_span(body, self->span);
    encode_options(body);
    encode_number(body, "from", (int64_t) self->next);
    encode_number(body, "credit", self->credit);
    encode_number(body, "heartbeat_ms", self->heartbeat_ms);
    encode_flag(body, self->previous ? "previous" : "full", true);
    encode_option(body, "pairs");
    pack_bool(&body->bytes, false);
    native_ask(self->feeds->native, self->requester, &self->request, NATIVE_REPEATABLE,
               feed_answered, self);
}

void feed_resume(feed_t *self) {
    if (self->state == FEED_CLOSED) {
        feed_ask(self);
    } else if (self->state == FEED_OPEN && self->credit <= FEED_CREDIT / 2) {
        credit_post(self);
    }
}

/* The gateway has ended the watch of an open feed. */
static void feed_reopen(feed_t *self) {
    RB_REMOVE(feed_tree, &self->feeds->open, self);
    feed_ask(self);
}

static void feed_notified(feed_t *self, const fields_t *fields) {
    uint64_t compacted = field_number(fields, "compacted"), from = self->next;
    if (field_bytes(fields, "denied").size) {
        feed_reopen(self);
        return;
    }
    if (compacted) {
        feed_end(self, compacted, NULL);
        return;
    }
    elements_t changes = field_elements(fields, "events");
    if (changes.count && self->credit)
        self->credit--;
    self->next = field_number(fields, "next");
    self->handler->changed(self->hint, changes, from);
}

void feeds_notified(void *hint, const fields_t *fields) {
    feeds_t *self = hint;
    feed_t wanted = {.id = field_number(fields, "watch")};
    feed_t *feed = RB_FIND(feed_tree, &self->open, &wanted);
    if (feed)
        feed_notified(feed, fields);
}

void feeds_orphaned(void *hint, const requester_t *requester, const fields_t *result) {
    uint64_t id = field_number(result, "watch");
    if (id)
        cancel_post(hint, requester, id);
}

void feeds_disconnected(void *hint) {
    feeds_t *self = hint;
    for (feed_t *feed; (feed = RB_MIN(feed_tree, &self->open)) != NULL;)
        feed_reopen(feed);
}

void feeds_free(feeds_t *self) {
    assert(RB_EMPTY(&self->open));
    buffer_free(&self->message);
}
