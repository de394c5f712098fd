/* native.c: see native.h.
 *
 *   IDLE --> QUEUED --> SENT --> IDLE, with the response
 *              ^          |
 *              +- PAUSED <+      after UNAVAILABLE, TIMEOUT or the end of the connection
 *
 * FAILED is a request that cannot be sent, and whose timeout will report that.
 */
#include "actors/etcd/services/native.h"

#include <assert.h>
#include <stdlib.h>

#include "actors/etcd/services/channel.h"
#include "broker/limits.h"
#include "broker/message/share.h"

#define SLOTS 1024u                /* requests in flight on one lane */
#define IN_FLIGHT_BYTES (8u << 20) /* their size at most, but a user may always send one */
#define TURN_MESSAGES 256u         /* received from one lane in one turn, or else ... */
#define TURN_BYTES (4u << 20)      /* ... this many bytes */
#define FRAMING_BYTES 48u          /* added to a body: the msgid, `client` and `seq` */
#define RETRY_PAUSE_MS 50u
#define RETRY_REFUSED_MS 3000u /* later, the gateway's definite refusal is the better answer */
#define RECONNECT_MS 100u
#define SILENCE_MS 10000u /* the gateway responds within 5 s, so the connection is broken */

typedef struct native_queue queue_t;

typedef struct slot {
    native_request_t *request; /* NULL if it was cancelled */
    queue_t *queue;
    sender_t sender; /* of a cancelled request */
    uint32_t msgid;  /* 0 if the slot is free */
    uint32_t bytes;
    uint64_t sent_ms;
} slot_t;

typedef struct lane {
    native_t *native;
    channel_t channel;
    timeout_t timeout;                /* closed: to connect; open: to look for silence */
    bool broken;                      /* a message could not be sent */
    TAILQ_HEAD(, native_queue) turns; /* the queues in which requests wait */
    uint64_t client[2];               /* random; a session's name also has the user's id in it */
    uint64_t next_seq;
    uint32_t msgid;
    size_t in_flight, in_flight_bytes;
    slot_t slots[SLOTS]; /* indexed by msgid % SLOTS */
} lane_t;

struct native {
    native_options_t options;
    dialer_t dialer;
    size_t last_lane; /* that may send */
    size_t in_flight_bytes_max;
    buffer_t head;
    lane_t lanes[LANE_COUNT];
};

static size_t lane_index(const lane_t *lane) {
    return (size_t) (lane - lane->native->lanes);
}

static timeouts_t *lane_timeouts(const lane_t *lane) {
    return lane->native->options.timeouts;
}

/* ---- requests ---- */

static queue_t *queue_of(const native_request_t *request) {
    return &request->requester->user->queues[lane_index(request->lane)];
}

/* A write that has a seq goes first, because later writes may be waiting for it to end. */
static void queue_add(native_request_t *request) {
    queue_t *queue = queue_of(request);
    if (TAILQ_EMPTY(&queue->waiting))
        TAILQ_INSERT_TAIL(&request->lane->turns, queue, in_turns);
    if (request->seq)
        TAILQ_INSERT_HEAD(&queue->waiting, request, in_queue);
    else
        TAILQ_INSERT_TAIL(&queue->waiting, request, in_queue);
}

/* This also ends the queue's turn. */
static void queue_remove(native_request_t *request) {
    queue_t *queue = queue_of(request);
    TAILQ_REMOVE(&queue->waiting, request, in_queue);
    TAILQ_REMOVE(&request->lane->turns, queue, in_turns);
    if (!TAILQ_EMPTY(&queue->waiting))
        TAILQ_INSERT_TAIL(&request->lane->turns, queue, in_turns);
}

static void seq_release(native_request_t *request) {
    if (request->seq)
        TAILQ_REMOVE(&queue_of(request)->session, request, in_session);
    request->seq = 0;
}

void native_cancel(native_request_t *request) {
    if (request->state == REQUEST_QUEUED)
        queue_remove(request);
    if (request->state == REQUEST_SENT) {
        slot_t *slot = &request->lane->slots[request->msgid % SLOTS];
        slot->request = NULL;
        slot->sender = request->requester->sender;
    }
    seq_release(request);
    timeout_stop(&request->timeout);
    buffer_free(&request->body.bytes);
    *request = (native_request_t){0};
}

bool native_was_sent(const native_request_t *request) {
    return request->state == REQUEST_SENT || request->uncertain;
}

static void request_finish(native_request_t *request, const native_answer_t *answer) {
    native_answered_fn *answered = request->answered;
    void *hint = request->hint;
    native_cancel(request);
    answered(hint, answer);
}

static bool request_oversized(const native_request_t *request) {
    return request->body.bytes.size + FRAMING_BYTES >
           request->lane->native->options.max_request_bytes;
}

static void request_give_up(void *hint) {
    native_request_t *request = hint;
    native_answer_t answer = {.code = native_was_sent(request) ? RPC_TIMEOUT : RPC_UNAVAILABLE,
                              .text = slice_of_text("")};
    if (request_oversized(request)) {
        answer.code = RPC_TOO_LARGE;
        answer.cause = CAUSE_REQUEST_SIZE;
    }
    request_finish(request, &answer);
}

static void request_fail_soon(native_request_t *request) {
    request->state = REQUEST_FAILED;
    timeout_start(&request->timeout, lane_timeouts(request->lane), RETRY_PAUSE_MS, request_give_up,
                  request);
}

static uint64_t request_age_ms(const native_request_t *request) {
    return lane_timeouts(request->lane)->now_ms - request->started_ms;
}

static void request_enqueue(void *hint) {
    native_request_t *request = hint;
    lane_t *lane = request->lane;
    uint64_t age_ms = request_age_ms(request);
    if (age_ms >= NATIVE_GIVE_UP_MS) {
        request_give_up(request);
        return;
    }
    queue_add(request);
    request->state = REQUEST_QUEUED;
    timeout_start(&request->timeout, lane_timeouts(lane), NATIVE_GIVE_UP_MS - age_ms,
                  request_give_up, request);
}

static void request_pause(native_request_t *request) {
    request->state = REQUEST_PAUSED;
    timeout_start(&request->timeout, lane_timeouts(request->lane), RETRY_PAUSE_MS, request_enqueue,
                  request);
}

/* The attempt may or may not have been applied. */
static void request_lost(native_request_t *request) {
    request->uncertain = true;
    if (request->untracked)
        request_fail_soon(request);
    else
        request_pause(request);
}

/* The attempt was not applied. Returns false if the request is not worth another one. */
static bool request_refused(native_request_t *request, native_cause_t cause) {
    if (request->uncertain && request->kind != NATIVE_REPEATABLE) {
        request_pause(request); /* only a repetition can tell the earlier attempt's outcome */
        return true;
    }
    if (cause != CAUSE_OTHER || request_age_ms(request) >= RETRY_REFUSED_MS)
        return false;
    /* A write is also refused if there is no room to store its large response for retries. It does
     * not need that room if it gives up being retried. */
    request->untracked = request->kind == NATIVE_READING_WRITE;
    seq_release(request);
    request_pause(request);
    return true;
}

void native_ask(native_t *self, const requester_t *requester, native_request_t *request,
                size_t lane, native_kind_t kind, native_answered_fn *answered, void *hint) {
    assert(request->state == REQUEST_IDLE && lane < LANE_COUNT);
    request->requester = requester;
    request->lane = &self->lanes[lane];
    request->kind = kind;
    request->answered = answered;
    request->hint = hint;
    request->started_ms = self->options.timeouts->now_ms;
    if (request->body.bytes.failed || request_oversized(request))
        request_fail_soon(request);
    else
        request_enqueue(request);
}

/* ---- connections ---- */

static void lane_connect(void *hint);

static void slot_release(lane_t *lane, slot_t *slot) {
    lane->in_flight--;
    lane->in_flight_bytes -= slot->bytes;
    slot->queue->in_flight--;
    slot->queue->in_flight_bytes -= slot->bytes;
    slot->msgid = 0;
}

static void lane_disconnect(lane_t *lane) {
    native_t *self = lane->native;
    channel_close(&lane->channel, &self->dialer);
    for (slot_t *slot = lane->slots; lane->in_flight; slot++) {
        if (!slot->msgid)
            continue;
        if (slot->request)
            request_lost(slot->request);
        slot_release(lane, slot);
    }
    lane->broken = false;
    timeout_start(&lane->timeout, lane_timeouts(lane), RECONNECT_MS, lane_connect, lane);
    self->options.disconnected(self->options.hint, lane_index(lane));
}

/* A gateway that is short of memory may drop responses, whose slots would otherwise stay used. */
static void lane_check_silence(void *hint) {
    lane_t *lane = hint;
    timeouts_t *timeouts = lane_timeouts(lane);
    bool silent = !lane->channel.up;
    for (const slot_t *slot = lane->slots; lane->in_flight && slot < lane->slots + SLOTS; slot++)
        silent = silent || (slot->msgid && slot->sent_ms + SILENCE_MS <= timeouts->now_ms);
    if (silent)
        lane_disconnect(lane);
    else
        timeout_start(&lane->timeout, timeouts, SILENCE_MS / 2, lane_check_silence, lane);
}

static void lane_connect(void *hint) {
    lane_t *lane = hint;
    if (channel_open(&lane->channel, &lane->native->dialer) == 0)
        timeout_start(&lane->timeout, lane_timeouts(lane), SILENCE_MS / 2, lane_check_silence,
                      lane);
    else
        timeout_start(&lane->timeout, lane_timeouts(lane), RECONNECT_MS, lane_connect, lane);
}

/* ---- sending ---- */

static bool needs_seq(const native_request_t *request) {
    return request->kind != NATIVE_REPEATABLE && !request->untracked && !request->seq;
}

/* Whether the lane, which has a free slot, has room for the first request of a queue. */
static bool request_fits(const lane_t *lane, const native_request_t *request) {
    const queue_t *queue = queue_of(request);
    const native_request_t *oldest = TAILQ_FIRST(&queue->session);
    if (needs_seq(request) && oldest && queue->writes - oldest->ordinal >= SESSION_ANSWERS)
        return false;
    sender_kind_t kind = request->requester->user->limited ? SENDER_USER : SENDER_ANYBODY;
    const pool_use_t slots = {SLOTS, lane->in_flight, queue->in_flight};
    const pool_use_t bytes = {lane->native->in_flight_bytes_max, lane->in_flight_bytes,
                              queue->in_flight_bytes};
    return !queue->in_flight ||
           (share_allows(kind, slots, 1) && share_allows(kind, bytes, request->body.bytes.size));
}

/* The request that the lane can send now, or NULL. */
static native_request_t *lane_next(const lane_t *lane) {
    if (!lane->channel.up || lane->broken || lane->in_flight == SLOTS ||
        lane_index(lane) > lane->native->last_lane)
        return NULL;
    const queue_t *queue;
    TAILQ_FOREACH(queue, &lane->turns, in_turns) {
        if (request_fits(lane, TAILQ_FIRST(&queue->waiting)))
            return TAILQ_FIRST(&queue->waiting);
    }
    return NULL;
}

static slot_t *slot_take(lane_t *lane, native_request_t *request) {
    do
        lane->msgid++;
    while (!lane->msgid || lane->slots[lane->msgid % SLOTS].msgid);
    slot_t *slot = &lane->slots[lane->msgid % SLOTS];
    *slot = (slot_t){.request = request,
                     .queue = queue_of(request),
                     .msgid = lane->msgid,
                     .bytes = (uint32_t) request->body.bytes.size,
                     .sent_ms = lane_timeouts(lane)->now_ms};
    lane->in_flight++;
    lane->in_flight_bytes += slot->bytes;
    slot->queue->in_flight++;
    slot->queue->in_flight_bytes += slot->bytes;
    return slot;
}

/* Begins a message in the scratch buffer. */
static buffer_t *head_begin(native_t *self, const sender_t *sender) {
    buffer_reset(&self->head);
    if (self->options.proxy)
        sender_write(&self->head, sender);
    return &self->head;
}

/* Sends [0, msgid, body ...], with `client` and `seq` added to the options at the body's end. */
static bool message_send(lane_t *lane, const native_request_t *request) {
    buffer_t *head = head_begin(lane->native, &request->requester->sender);
    const uint8_t *body = request->body.bytes.data;
    size_t options_at = request->body.options_at;
    const uint8_t options = (uint8_t) (body[options_at] + (request->seq ? 2 : 0));
    pack_array(head, 4);
    pack_uint(head, RPC_REQUEST);
    pack_uint(head, request->msgid);
    size_t front = head->size;
    if (request->seq) {
        const uint64_t client[] = {lane->client[0], lane->client[1] ^ request->requester->user->id};
        pack_str(head, "client");
        pack_bin(head, client, sizeof client);
        pack_str(head, "seq");
        pack_uint(head, request->seq);
    }
    if (head->failed)
        return false;
    const slice_t parts[] = {{head->data, front},
                             {body, options_at},
                             {&options, 1},
                             {body + options_at + 1, request->body.bytes.size - options_at - 1},
                             {head->data + front, head->size - front}};
    return channel_send(&lane->channel, parts, sizeof parts / sizeof *parts);
}

static void request_send(lane_t *lane, native_request_t *request) {
    queue_t *queue = queue_of(request);
    queue_remove(request);
    if (needs_seq(request)) {
        request->seq = lane->next_seq++;
        request->ordinal = queue->writes++;
        TAILQ_INSERT_TAIL(&queue->session, request, in_session);
    }
    request->state = REQUEST_SENT;
    request->msgid = slot_take(lane, request)->msgid;
    lane->broken = !message_send(lane, request);
}

void native_post(native_t *self, size_t lane, const sender_t *sender, const buffer_t *message) {
    buffer_t *head = head_begin(self, sender);
    buffer_append(head, message->data, message->size);
    const slice_t bytes = {head->data, head->size};
    if (message->failed || head->failed || !channel_send(&self->lanes[lane].channel, &bytes, 1))
        self->lanes[lane].broken = true;
}

void native_send(native_t *self) {
    for (lane_t *lane = self->lanes; lane < self->lanes + LANE_COUNT; lane++) {
        for (native_request_t *request; (request = lane_next(lane)) != NULL;)
            request_send(lane, request);
        channel_flush(&lane->channel);
    }
}

/* ---- receiving ---- */

static bool text_begins(slice_t text, const char *prefix) {
    return text.size >= strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

static native_cause_t denial_cause(slice_t text) {
    if (text_begins(text, SENDER_NO_LOGIN_TEXT))
        return CAUSE_NO_LOGIN;
    if (text_begins(text, SENDER_UNKNOWN_KEY_START))
        return CAUSE_UNKNOWN_KEY;
    return text_begins(text, SENDER_UNKNOWN_NAME_START) ? CAUSE_UNKNOWN_NAME : CAUSE_OTHER;
}

static native_cause_t cause_of(const native_answer_t *answer) {
    if (answer->code == RPC_PERMISSION_DENIED)
        return denial_cause(answer->text);
    if (answer->code == RPC_INVALID_ARGUMENT && field_value(&answer->fields, "revision").size)
        return CAUSE_FUTURE_REVISION;
    if (answer->code != RPC_UNAVAILABLE)
        return CAUSE_OTHER;
    if (text_begins(answer->text, RPC_NO_SPACE_START))
        return CAUSE_NO_SPACE;
    return text_begins(answer->text, RPC_TOO_MANY_WATCHES_TEXT) ? CAUSE_TOO_MANY_WATCHES
                                                                : CAUSE_OTHER;
}

/* Reads the error and the result of a response. */
static void answer_read(native_answer_t *out, elements_t *response) {
    slice_t error = elements_next(response);
    elements_t parts = elements_open(error);
    out->code = rpc_outcome_code(error);
    (void) elements_next(&parts);
    out->text = elements_next_bytes(&parts);
    (void) fields_open(&out->fields, elements_next(out->code ? &parts : response));
    out->cause = cause_of(out);
}

static void response_take(lane_t *lane, elements_t *response) {
    const native_options_t *options = &lane->native->options;
    uint64_t msgid = elements_next_number(response);
    slot_t *slot = &lane->slots[msgid % SLOTS];
    if (!msgid || slot->msgid != msgid)
        return; /* the response to a native_post */
    native_request_t *request = slot->request;
    slot_release(lane, slot);
    native_answer_t answer;
    answer_read(&answer, response);
    if (!request)
        options->orphaned(options->hint, lane_index(lane), &slot->sender, &answer.fields);
    else if (answer.code == RPC_TIMEOUT)
        request_lost(request);
    else if (answer.code == RPC_PERMISSION_DENIED && request->uncertain &&
             request->kind != NATIVE_REPEATABLE)
        request_give_up(request); /* the earlier attempt may have come before the revocation */
    else if (answer.code != RPC_UNAVAILABLE || !request_refused(request, answer.cause))
        request_finish(request, &answer);
}

static void message_take(lane_t *lane, slice_t bytes) {
    const native_options_t *options = &lane->native->options;
    elements_t message = elements_open(bytes);
    uint64_t kind = elements_next_number(&message);
    if (kind == RPC_RESPONSE) {
        response_take(lane, &message);
        return;
    }
    (void) elements_next(&message); /* "event", the only notification */
    elements_t parameters = elements_open(elements_next(&message));
    fields_t fields;
    if (kind == RPC_NOTIFICATION && elements_next_map(&parameters, &fields))
        options->notified(options->hint, lane_index(lane), &fields);
}

static void lane_receive(lane_t *lane) {
    zmq_msg_t message;
    size_t count = 0, bytes = 0;
    while (count++ < TURN_MESSAGES && bytes < TURN_BYTES &&
           channel_receive(&lane->channel, &message)) {
        bytes += zmq_msg_size(&message);
        message_take(lane, (slice_t){zmq_msg_data(&message), zmq_msg_size(&message)});
        (void) zmq_msg_close(&message);
    }
    if (!channel_check(&lane->channel) || lane->broken)
        lane_disconnect(lane);
}

void native_receive(native_t *self) {
    dialer_poll(&self->dialer);
    for (size_t i = 0; i < LANE_COUNT; i++)
        lane_receive(&self->lanes[i]);
}

bool native_busy(const native_t *self) {
    for (const lane_t *lane = self->lanes; lane < self->lanes + LANE_COUNT; lane++)
        if (channel_has_input(&lane->channel) || lane->channel.sent || lane->broken ||
            lane_next(lane))
            return true;
    return false;
}

/* ---- the client as a whole ---- */

native_t *native_new(const native_options_t *options) {
    native_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    /* A lane's share is for its responses, which rarely exceed a page, and its requests. */
    uint64_t share = options->memory_bytes / LANE_COUNT, pages = share * 3 / 4 / LIMIT_PAGE_BYTES;
    self->options = *options;
    self->in_flight_bytes_max = share / 4 < IN_FLIGHT_BYTES ? share / 4 : IN_FLIGHT_BYTES;
    self->dialer = (dialer_t){.endpoint = options->endpoint,
                              .ipv6 = options->ipv6,
                              .queue_messages = pages < 2 ? 2 : (int) pages};
    if (dialer_open(&self->dialer) != 0) {
        native_destroy(&self);
        return NULL;
    }
    for (lane_t *lane = self->lanes; lane < self->lanes + LANE_COUNT; lane++) {
        lane->native = self;
        lane->next_seq = 1;
        arc4random_buf(lane->client, sizeof lane->client);
        TAILQ_INIT(&lane->turns);
        lane_connect(lane);
    }
    return self;
}

void native_destroy(native_t **self_p) {
    native_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    for (lane_t *lane = self->lanes; lane < self->lanes + LANE_COUNT; lane++) {
        assert(TAILQ_EMPTY(&lane->turns));
        timeout_stop(&lane->timeout);
        channel_close(&lane->channel, &self->dialer);
    }
    dialer_close(&self->dialer);
    buffer_free(&self->head);
    free(self);
}

void native_admit(native_t *self, size_t last_lane) {
    self->last_lane = last_lane;
}

void native_user_init(native_user_t *self, uint64_t id, bool limited) {
    *self = (native_user_t){.id = id, .limited = limited};
    for (queue_t *queue = self->queues; queue < self->queues + LANE_COUNT; queue++) {
        TAILQ_INIT(&queue->waiting);
        TAILQ_INIT(&queue->session);
    }
}

bool native_user_busy(const native_user_t *self) {
    for (size_t lane = 0; lane < LANE_COUNT; lane++)
        if (self->queues[lane].in_flight)
            return true;
    return false;
}

int native_fd(const native_t *self) {
    return self->dialer.epoll_fd;
}
