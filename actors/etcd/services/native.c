/* native.c: see native.h.
 *
 *   IDLE --> QUEUED --> SENT --> IDLE, with the response
 *             ^  ^        | |
 *             |  PAUSED <-+ |    after UNAVAILABLE or TIMEOUT
 *             DEFERRED <----+    there was no room for the result
 *
 * FAILED is a request that cannot be sent, and whose timeout will report that.
 */
#include "actors/etcd/services/native.h"

#include <assert.h>
#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/limits.h"
#include "broker/rpc/client.h"

#define TURN_MESSAGES 1024u   /* received, or sent, at a time, or else ... */
#define TURN_BYTES (1u << 20) /* ... this many bytes */
#define FRAMING_BYTES 48u     /* added to a body: the msgid, `client` and `seq` */
#define MESSAGE_BYTES 256u    /* what a message in flight takes besides its body */
/* Beyond these limits, messages wait in the gateway, where connections take turns. The bytes of
 * small messages do not count, so a renewal overtakes the large responses that wait there. */
#define INBOX_MESSAGES 2048u
#define INBOX_BYTES (4u << 20)
#define SMALL_BYTES 4096u
#define RETRY_PAUSE_MS 50u
#define BUSY_DOUBLINGS 4u      /* of that pause, while the gateway has no room */
#define RETRY_REFUSED_MS 3000u /* later, the gateway's definite refusal is the better answer */
/* A write that may have been applied must not be repeated after its session has been forgotten. */
#define UNCERTAIN_MAX_MS (SESSION_IDLE_MS / 2)

TAILQ_HEAD(request_list, native_request);

/* The state keeps the last SESSION_ANSWERS responses of a session. So if one write is slow, later
 * writes move on to another session. Each user has its own sessions under these names. */
typedef struct native_session {
    uint64_t client[2]; /* random */
    uint64_t next_seq;
    struct request_list open; /* the writes that have a seq, oldest first */
    struct native_session *next;
} session_t;

/* A request in flight. Its msgid is its index + 1. */
typedef struct slot {
    native_request_t *request; /* NULL if it was cancelled */
    requester_t requester;     /* of a cancelled request */
    size_t bytes;              /* 0 if the slot is free */
    uint32_t next_free;        /* a msgid, or 0 */
} slot_t;

typedef struct delivery {
    STAILQ_ENTRY(delivery) link;
    slice_t message; /* in `holder`, or else in `copy` */
    payload_t *holder;
    uint8_t copy[];
} delivery_t;

struct native {
    native_options_t options;
    STAILQ_HEAD(, delivery) inbox;
    size_t inbox_count, inbox_bytes;
    bool sending; /* the gateway is being called */
    native_needs_t known;
    struct request_list queues[NEEDS_END];
    session_t *sessions;
    slot_t *slots;
    size_t slot_count, slot_capacity, in_flight_bytes;
    uint32_t first_free;
    buffer_t scratch;
};

static uint64_t now_ms(const native_t *self) {
    return self->options.timeouts->now_ms;
}

/* ---- sessions ---- */

static bool session_has_room(const session_t *self) {
    const native_request_t *oldest = TAILQ_FIRST(&self->open);
    return !oldest || self->next_seq - oldest->seq < SESSION_ANSWERS;
}

/* Returns false if there is no memory. */
static bool seq_take(native_request_t *request) {
    session_t **at = &request->native->sessions;
    while (*at && !session_has_room(*at))
        at = &(*at)->next;
    if (!*at) {
        *at = calloc(1, sizeof **at);
        if (!*at)
            return false;
        arc4random_buf((*at)->client, sizeof(*at)->client);
        (*at)->next_seq = 1;
        TAILQ_INIT(&(*at)->open);
    }
    assert(!request->session && session_has_room(*at)); /* invariant 1 */
    request->session = *at;
    request->seq = (*at)->next_seq++;
    TAILQ_INSERT_TAIL(&(*at)->open, request, in_session);
    return true;
}

static void seq_release(native_request_t *request) {
    if (request->session)
        TAILQ_REMOVE(&request->session->open, request, in_session);
    request->session = NULL;
}

/* ---- requests ---- */

static struct request_list *queue_of(const native_request_t *request) {
    return &request->native->queues[request->requester->needs];
}

void native_cancel(native_request_t *request) {
    if (request->state == REQUEST_QUEUED)
        TAILQ_REMOVE(queue_of(request), request, in_queue);
    if (request->state == REQUEST_SENT) {
        slot_t *slot = &request->native->slots[request->msgid - 1];
        slot->request = NULL;
        slot->requester = *request->requester;
    }
    seq_release(request);
    timeout_stop(&request->timeout);
    buffer_free(&request->body.bytes);
    *request = (native_request_t){0};
}

bool native_was_sent(const native_request_t *request) {
    return request->state == REQUEST_SENT || request->uncertain;
}

static bool may_be_applied(const native_request_t *request) {
    return request->uncertain && request->kind == NATIVE_WRITE;
}

static void request_finish(native_request_t *request, const native_answer_t *answer) {
    assert(request->state != REQUEST_IDLE);                              /* invariant 2 */
    assert(answer->code != RPC_UNAVAILABLE || !may_be_applied(request)); /* invariant 4 */
    native_answered_fn *answered = request->answered;
    void *hint = request->hint;
    native_cancel(request);
    answered(hint, answer);
}

static bool request_oversized(const native_request_t *request) {
    return request->body.bytes.size + FRAMING_BYTES > request->native->options.max_request_bytes;
}

static void request_give_up(void *hint) {
    native_request_t *request = hint;
    native_answer_t answer = {.code = native_was_sent(request) ? RPC_TIMEOUT : RPC_UNAVAILABLE,
                              .text = slice_of_text("")};
    if (request_oversized(request)) {
        answer.code = RPC_TOO_LARGE;
        answer.reason = REASON_REQUEST_SIZE;
    }
    request_finish(request, &answer);
}

static void request_wait(native_request_t *request, request_state_t state, uint64_t delay_ms,
                         void (*then)(void *hint)) {
    request->state = state;
    timeout_start(&request->timeout, request->native->options.timeouts, delay_ms, then, request);
}

static void request_fail_soon(native_request_t *request) {
    request_wait(request, REQUEST_FAILED, RETRY_PAUSE_MS, request_give_up);
}

static void request_enqueue(void *hint) {
    native_request_t *request = hint;
    uint64_t now = now_ms(request->native);
    if (now >= request->deadline_ms) {
        request_give_up(request);
        return;
    }
    TAILQ_INSERT_TAIL(queue_of(request), request, in_queue);
    request_wait(request, REQUEST_QUEUED, request->deadline_ms - now, request_give_up);
}

/* The time for which a request waits for memory does not count. Returns false if it is too old. */
static bool deadline_renew(native_request_t *request) {
    uint64_t now = now_ms(request->native);
    if (may_be_applied(request) && now >= request->started_ms + UNCERTAIN_MAX_MS)
        return false;
    request->deadline_ms = now + NATIVE_GIVE_UP_MS;
    if (!may_be_applied(request))
        request->started_ms = now;
    return true;
}

static void request_pause(native_request_t *request, rpc_reason_t reason) {
    uint64_t pause_ms = RETRY_PAUSE_MS;
    if (reason == REASON_BUSY && deadline_renew(request)) {
        pause_ms <<= request->busy_count;
        request->busy_count += request->busy_count < BUSY_DOUBLINGS;
    }
    request_wait(request, REQUEST_PAUSED, pause_ms, request_enqueue);
}

static void request_defer(native_request_t *request) {
    timeout_stop(&request->timeout);
    request->state = REQUEST_DEFERRED;
}

void native_resume(native_request_t *request) {
    if (request->state != REQUEST_DEFERRED)
        return;
    if (deadline_renew(request))
        request_enqueue(request);
    else
        request_fail_soon(request);
}

/* The attempt may or may not have been applied. */
static void request_lost(native_request_t *request, rpc_reason_t reason) {
    request->uncertain = true;
    if (request->untracked)
        request_fail_soon(request);
    else
        request_pause(request, reason);
}

/* The attempt was not applied. Returns false if the request is not worth another one. */
static bool request_refused(native_request_t *request, rpc_reason_t reason) {
    uint64_t waited_ms = now_ms(request->native) + NATIVE_GIVE_UP_MS - request->deadline_ms;
    if (may_be_applied(request)) {
        request_pause(request, reason); /* only a repetition can tell the earlier outcome */
        return true;
    }
    if (reason == REASON_NOT_STORABLE && !request->untracked) {
        /* Its response need not be stored if it gives up being retried. It then cannot be fetched
         * again either, so it needs room for the largest one. */
        request->untracked = true;
        (void) deadline_renew(request);
    } else if (reason == REASON_ASIDE) {
        if (waited_ms >= RETRY_PAUSE_MS) /* one pause, because some callers ask again at once */
            return false;
    } else if (reason != REASON_BUSY && (reason != REASON_NONE || waited_ms >= RETRY_REFUSED_MS)) {
        return false;
    }
    seq_release(request);
    if (request->untracked && request->reserve &&
        !request->reserve(request->hint, LIMIT_TXN_ANSWER_BYTES))
        request_defer(request);
    else
        request_pause(request, reason);
    return true;
}

void native_ask(native_t *self, const requester_t *requester, native_request_t *request,
                native_kind_t kind, native_answered_fn *answered, void *hint) {
    assert(request->state == REQUEST_IDLE);
    request->native = self;
    request->requester = requester;
    request->kind = kind;
    request->answered = answered;
    request->hint = hint;
    (void) deadline_renew(request);
    if (request->body.bytes.failed || request_oversized(request))
        request_fail_soon(request);
    else
        request_enqueue(request);
}

/* ---- sending ---- */

/* The request that can be sent now, or NULL. The transport admits fewer bytes of requests than may
 * be in flight, so only cancelled ones reach that limit. */
static native_request_t *request_next(const native_t *self) {
    if (self->in_flight_bytes >= self->options.memory_bytes / 2)
        return NULL;
    for (size_t needs = NEEDS_END; needs-- > self->known;)
        if (!TAILQ_EMPTY(&self->queues[needs]))
            return TAILQ_FIRST(&self->queues[needs]);
    return NULL;
}

/* Returns false if there is no memory. */
static bool slot_take(native_t *self, native_request_t *request) {
    if (self->first_free) {
        request->msgid = self->first_free;
        self->first_free = self->slots[request->msgid - 1].next_free;
    } else if (ARRAY_RESERVE(self->slots, self->slot_capacity, self->slot_count + 1)) {
        request->msgid = (uint32_t) ++self->slot_count;
    } else {
        return false;
    }
    size_t bytes = request->body.bytes.size + MESSAGE_BYTES;
    self->slots[request->msgid - 1] = (slot_t){.request = request, .bytes = bytes};
    self->in_flight_bytes += bytes;
    return true;
}

void native_post(native_t *self, const requester_t *requester, const buffer_t *message) {
    self->sending = true;
    self->options.gateway.send(self->options.gateway.self, requester, message);
    self->sending = false;
}

/* Sends [0, msgid, body ...], with `client` and `seq` added to the options at the body's end. */
static void message_send(native_t *self, const native_request_t *request) {
    buffer_t *out = &self->scratch;
    buffer_reset(out);
    pack_array(out, 4);
    pack_uint(out, RPC_REQUEST);
    pack_uint(out, request->msgid);
    size_t options_at = out->size + request->body.options.header_at;
    buffer_append(out, request->body.bytes.data, request->body.bytes.size);
    if (request->session && !out->failed) {
        out->data[options_at] += 2;
        pack_str(out, "client");
        pack_bin(out, request->session->client, sizeof request->session->client);
        pack_named(out, "seq", request->seq);
    }
    native_post(self, request->requester, out);
    if (out->size > TURN_BYTES)
        buffer_free(out);
}

static void request_send(native_t *self, native_request_t *request) {
    assert(request->state == REQUEST_QUEUED);
    assert(request->session || !may_be_applied(request)); /* invariant 1 */
    bool needs_seq = request->kind == NATIVE_WRITE && !request->untracked && !request->session;
    TAILQ_REMOVE(queue_of(request), request, in_queue);
    if ((needs_seq && !seq_take(request)) || !slot_take(self, request)) {
        request_fail_soon(request);
        return;
    }
    request->state = REQUEST_SENT;
    message_send(self, request);
}

void native_send(native_t *self) {
    for (size_t count = 0, bytes = 0; count < TURN_MESSAGES && bytes < TURN_BYTES; count++) {
        native_request_t *request = request_next(self);
        if (!request)
            return;
        bytes += request->body.bytes.size;
        request_send(self, request);
    }
}

/* ---- receiving ---- */

static size_t counted_bytes(slice_t message) {
    return message.size > SMALL_BYTES ? message.size : 0;
}

static bool inbox_has_room(const native_t *self, slice_t message) {
    uint64_t most = MIN_OF(self->options.memory_bytes / 4, INBOX_BYTES);
    return self->inbox_count < INBOX_MESSAGES &&
           (!counted_bytes(message) || self->inbox_bytes < most);
}

int native_deliver(native_t *self, slice_t message, payload_t *holder) {
    /* A gateway that refuses a request at once may have no room to keep the refusal either. */
    if (!self->sending && !inbox_has_room(self, message))
        return DRAX_EAGAIN;
    delivery_t *item = malloc(sizeof *item + (holder ? 0 : message.size));
    if (!item)
        return DRAX_EAGAIN;
    *item = (delivery_t){.message = message, .holder = payload_ref(holder)};
    if (!holder)
        item->message.data = memcpy(item->copy, message.data, message.size);
    STAILQ_INSERT_TAIL(&self->inbox, item, link);
    self->inbox_count++;
    self->inbox_bytes += counted_bytes(message);
    return 0;
}

static void inbox_drop_first(native_t *self) {
    delivery_t *item = STAILQ_FIRST(&self->inbox);
    STAILQ_REMOVE_HEAD(&self->inbox, link);
    self->inbox_count--;
    self->inbox_bytes -= counted_bytes(item->message);
    payload_unref(&item->holder);
    free(item);
}

static void answer_read(native_answer_t *out, const rpc_response_t *response) {
    out->code = response->code;
    out->text = response->text;
    (void) fields_open(&out->fields, response->map);
    out->reason = out->code ? (rpc_reason_t) field_number(&out->fields, "reason") : REASON_NONE;
}

static void answer_take(native_request_t *request, const native_answer_t *answer, size_t bytes) {
    request->applied |= answer->code == RPC_OK && request->kind == NATIVE_WRITE;
    if (answer->code == RPC_TIMEOUT) {
        request_lost(request, answer->reason);
    } else if (answer->code == RPC_PERMISSION_DENIED && may_be_applied(request)) {
        request_give_up(request); /* the earlier attempt may have come before the revocation */
    } else if (answer->code == RPC_OK && request->reserve && !request->untracked &&
               !request->reserve(request->hint, bytes)) {
        request->uncertain = true;
        request_defer(request);
    } else if (answer->code != RPC_UNAVAILABLE || !request_refused(request, answer->reason)) {
        request_finish(request, answer);
    }
}

static void response_take(native_t *self, const rpc_response_t *response, size_t bytes) {
    uint32_t msgid = response->msgid;
    if (!msgid || msgid > self->slot_count || !self->slots[msgid - 1].bytes)
        return; /* the response to a native_post */
    const slot_t slot = self->slots[msgid - 1];
    self->slots[msgid - 1] = (slot_t){.next_free = self->first_free};
    self->first_free = msgid;
    assert(self->in_flight_bytes >= slot.bytes);
    self->in_flight_bytes -= slot.bytes;
    native_answer_t answer;
    answer_read(&answer, response);
    if (!slot.request) {
        self->options.orphaned(self->options.hint, &slot.requester, &answer.fields);
        return;
    }
    assert(slot.request->state == REQUEST_SENT && slot.request->msgid == msgid);
    slot.request->state = REQUEST_PAUSED; /* it has no slot any more */
    answer_take(slot.request, &answer, bytes);
}

/* Returns the number of watches that it is for. */
static size_t notification_take(native_t *self, const fields_t *fields) {
    elements_t also = field_elements(fields, "also");
    size_t count = 1 + also.count;
    self->options.notified(self->options.hint, field_number(fields, "watch"), fields);
    while (also.count)
        self->options.notified(self->options.hint, elements_next_number(&also), fields);
    return count;
}

/* Returns how many times the message counts against the limits of a turn. */
static size_t message_take(native_t *self, slice_t bytes) {
    rpc_response_t response;
    if (rpc_response_read(&response, bytes)) {
        response_take(self, &response, bytes.size);
        return 1;
    }
    elements_t message = elements_open(bytes);
    uint64_t kind = elements_next_number(&message);
    (void) elements_next(&message); /* "event", the only notification */
    elements_t parameters = elements_open(elements_next(&message));
    fields_t fields;
    if (kind == RPC_NOTIFICATION && elements_next_map(&parameters, &fields))
        return notification_take(self, &fields);
    return 1;
}

void native_receive(native_t *self) {
    size_t count = 0, bytes = 0;
    while (count < TURN_MESSAGES && bytes < TURN_BYTES && self->inbox_count) {
        slice_t message = STAILQ_FIRST(&self->inbox)->message;
        size_t times = message_take(self, message);
        count += times;
        bytes += times * message.size;
        inbox_drop_first(self);
    }
}

bool native_busy(const native_t *self) {
    return self->inbox_count || request_next(self);
}

/* ---- the client as a whole ---- */

native_t *native_new(const native_options_t *options) {
    native_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->options = *options;
    self->known = NEEDS_NOTHING;
    for (size_t needs = 0; needs < NEEDS_END; needs++)
        TAILQ_INIT(&self->queues[needs]);
    STAILQ_INIT(&self->inbox);
    return self;
}

void native_destroy(native_t **self_p) {
    native_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    for (size_t needs = 0; needs < NEEDS_END; needs++)
        assert(TAILQ_EMPTY(&self->queues[needs]));
    for (session_t *session = self->sessions, *next; session; session = next) {
        assert(TAILQ_EMPTY(&session->open));
        next = session->next;
        free(session);
    }
    while (self->inbox_count)
        inbox_drop_first(self);
    buffer_free(&self->scratch);
    free(self->slots);
    free(self);
}

void native_admit(native_t *self, native_needs_t known) {
    self->known = known;
}
