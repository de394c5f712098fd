/* watch.c: the method Watch. A stream has any number of watchers, each with one upstream watch.
 *
 * Requests are served one at a time, because clients match the responses by their order.
 *
 * Back-pressure has two stages. While the stream is congested, its upstream watches get no more
 * credit. If the credit that they already have brings in more than EXCESS_BYTES, further
 * notifications are dropped and their upstream watches are closed. Such a watcher is suspended
 * until the stream has drained, and then continues from the history. So a slow client costs bounded
 * memory, however many watchers it has. The same happens to a notification for which the port has
 * no memory at the moment.
 *
 * As in etcd, a watch that is not allowed is refused in a response, and the stream goes on. But the
 * stream ends with the error if its login ceases to be valid, or if the client can send no more
 * requests and has no watcher left, because some clients ignore such a response and would wait.
 *
 * Invariants
 *  1. All upstream watches of a stream have one origin, so a response to watch_progress follows
 *     their events.
 *  2. A reported progress is a revision up to which every watcher has been sent everything, and is
 *     not below any event or progress that was sent. Clients resume from it.
 *  3. An upstream watch begins again after the last progress that its client was told. From an
 *     earlier revision, it would report a lower progress, and a compaction could end it.
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "actors/etcd/services/kv/pairs.h"
#include "actors/etcd/services/watch/events.h"
#include "broker/base/minmax.h"

#define EXCESS_BYTES (2u << 20)
#define REOPEN_BATCH 32u /* upstream watches that are reopened at a time */
#define REOPEN_PAUSE_MS 10u
#define PROGRESS_RETRY_MS 20u
#define FIRST_REVISION 1u
#define NO_WATCH_ID (-1)
#define TOO_MANY_TEXT "drax: too many watches"

typedef enum {
    WATCHER_CREATING, /* the client has not been told of it yet */
    WATCHER_ACTIVE,
    WATCHER_SUSPENDED /* it is in the stream's list of that name, and gets no credit */
} watcher_state_t;

typedef struct watcher {
    struct watch_stream *stream;
    upstream_watch_t upstream;
    event_options_t options;
    watcher_state_t state;
    bool progress_notify;
    uint64_t start_revision;   /* as requested */
    uint64_t created_revision; /* the store's, when the client was told of the watcher */
    uint64_t sent_ms;          /* the time of its last response */
    size_t kept_bytes;
    RB_ENTRY(watcher) by_id;
    TAILQ_ENTRY(watcher) in_suspended;
    uint8_t bounds[]; /* the start and the end of the upstream watch's span */
} watcher_t;

typedef enum {
    PROGRESS_NONE,
    PROGRESS_WANTED,
    PROGRESS_WANTED_AGAIN /* the client has asked again while it was waiting */
} progress_state_t;

typedef struct watch_stream {
    task_t task; /* its native request is for watch_progress */
    RB_HEAD(watcher_tree, watcher) watchers;
    TAILQ_HEAD(, watcher) suspended;
    size_t count;
    int64_t next_id;
    bool creating; /* a watcher has not been announced yet */
    bool admitted; /* the gateway has accepted the stream's login before */
    bool requests_ended;
    const failure_t *denial; /* why a watcher was last refused, if that was for lack of a right */
    size_t excess_bytes;     /* of the notifications that were sent on while it was congested */
    timeout_t reopen;
    uint64_t sent_revision; /* the highest from which the client may resume any watcher */
    struct {
        progress_state_t state;
        bool outdated;   /* an upstream watch has begun since watch_progress was sent */
        uint64_t target; /* the store's revision when the client asked; 0: not known yet */
        timeout_t retry;
    } progress;
} watch_stream_t;

static int watcher_compare(const watcher_t *left, const watcher_t *right) {
    return (left->options.watch_id > right->options.watch_id) -
           (left->options.watch_id < right->options.watch_id);
}

RB_GENERATE_INTERNAL(watcher_tree, watcher, by_id, watcher_compare, static __attribute__((unused)))

static watcher_t *watcher_find(watch_stream_t *self, int64_t id) {
    watcher_t wanted = {.options.watch_id = id};
    return RB_FIND(watcher_tree, &self->watchers, &wanted);
}

static void pause_update(watch_stream_t *self) {
    call_pause(self->task.call, self->creating || self->task.request.state != REQUEST_IDLE);
}

/* ---- responses without events ---- */

static Etcd__WatchResponse response_of(int64_t watch_id) {
    Etcd__WatchResponse response = ETCD__WATCH_RESPONSE__INIT;
    response.watch_id = watch_id;
    return response;
}

static void response_send(watch_stream_t *self, Etcd__WatchResponse response, uint64_t revision) {
    Etcd__ResponseHeader header = node_header(&self->task.context->node, revision);
    if (response.compact_revision)
        header.revision = 0; /* as in etcd, so that no client resumes from it */
    response.header = &header;
    call_send(self->task.call, &response.base);
}

static void refusal_send(watch_stream_t *self, int64_t watch_id, const char *reason) {
    Etcd__WatchResponse response = response_of(watch_id);
    response.created = watch_id == NO_WATCH_ID;
    response.canceled = true;
    response.cancel_reason = (char *) reason;
    response_send(self, response, 0);
}

/* May end the task. */
static void denied_end(watch_stream_t *self) {
    if (self->denial && self->requests_ended && !self->count)
        task_fail(&self->task, self->denial);
}

static const char *denial_code_name(const failure_t *denial) {
    if (denial->code == GRPC_PERMISSION_DENIED)
        return "PermissionDenied";
    return denial->code == GRPC_UNAUTHENTICATED ? "Unauthenticated" : "InvalidArgument";
}

/* clientv3 compares the whole reason with the text that Go makes of the error. */
static void denial_send(watch_stream_t *self, int64_t watch_id, const failure_t *denial) {
    char reason[LIMIT_PROBLEM_BYTES];
    snprintf(reason, sizeof reason, "rpc error: code = %s desc = %s", denial_code_name(denial),
             denial->text);
    self->denial = denial;
    refusal_send(self, watch_id, reason);
}

/* Ends the task. After `key on`, or after its password was set again, a client can log in and
 * resume. clientv3 does so only if it is told UNAVAILABLE. */
static void login_lost(watch_stream_t *self, const native_answer_t *answer) {
    const failure_t *failure = task_failure(&self->task, answer);
    if (failure == &failure_no_login || (failure == &failure_invalid_token && self->admitted))
        failure = &failure_login_outdated;
    task_fail(&self->task, failure);
}

/* ---- progress on request ---- */

static void progress_ask(void *hint);

static bool all_are_open(watch_stream_t *self) {
    watcher_t *watcher;
    RB_FOREACH(watcher, watcher_tree, &self->watchers) {
        if (watcher->upstream.state != UPSTREAM_WATCH_OPEN)
            return false;
    }
    return true;
}

static void progress_retry(watch_stream_t *self) {
    /* Asking takes time in proportion to the number of watchers. */
    timeout_start(&self->progress.retry, &self->task.context->timeouts,
                  PROGRESS_RETRY_MS + self->count / 32, progress_ask, self);
}

/* A client resumes after the last progress, so progress from before a watch's start would bring it
 * events that it did not ask for. As in etcd, such a request gets no answer. */
static void progress_send(watch_stream_t *self, uint64_t reached) {
    watcher_t *watcher;
    RB_FOREACH(watcher, watcher_tree, &self->watchers) {
        if (reached + 1 < watcher->start_revision)
            return;
    }
    RB_FOREACH(watcher, watcher_tree, &self->watchers) {
        watcher->upstream.next = MAX_OF(reached + 1, watcher->upstream.next);
    }
    self->sent_revision = reached;
    response_send(self, response_of(NO_WATCH_ID), reached);
}

static void progress_answered(void *hint, const native_answer_t *answer) {
    watch_stream_t *self = hint;
    uint64_t reached = field_number(&answer->fields, "progress");
    if (answer->code == RPC_PERMISSION_DENIED) {
        login_lost(self, answer);
        return;
    }
    if (!self->progress.target)
        self->progress.target = field_number(&answer->fields, "revision");
    pause_update(self);
    if (!reached || reached < self->progress.target || reached < self->sent_revision ||
        self->progress.outdated || !all_are_open(self)) {
        progress_retry(self);
        return;
    }
    assert(self->progress.state != PROGRESS_NONE);
    progress_send(self, reached);
    self->progress.target = 0;
    if (self->progress.state == PROGRESS_WANTED_AGAIN) {
        self->progress.state = PROGRESS_WANTED;
        progress_retry(self);
    } else {
        self->progress.state = PROGRESS_NONE;
    }
}

static void progress_ask(void *hint) {
    watch_stream_t *self = hint;
    encoder_t *body = &self->task.request.body;
    assert(self->progress.state != PROGRESS_NONE);
    timeout_stop(&self->progress.retry);
    if (call_congested(self->task.call))
        return; /* watch_drained asks again */
    if (!all_are_open(self)) {
        progress_retry(self);
        return;
    }
    watcher_t *watcher;
    encode_method(body, METHOD_WATCH_PROGRESS, 1);
    pack_array(&body->bytes, self->count);
    RB_FOREACH(watcher, watcher_tree, &self->watchers) {
        assert(watcher->upstream.requester == &self->task.requester);
        pack_uint(&body->bytes, watcher->upstream.id);
    }
    encode_options(body);
    self->progress.outdated = false;
    call_pause(self->task.call, true);
    task_send(&self->task, &self->task.request, NATIVE_REPEATABLE, progress_answered, self);
}

/* ---- watchers ---- */

static void watcher_free(watcher_t *self) {
    watch_stream_t *stream = self->stream;
    metric_t *watches = &stream->task.context->stats->watches;
    upstream_watch_close(&self->upstream);
    if (self->state == WATCHER_SUSPENDED)
        TAILQ_REMOVE(&stream->suspended, self, in_suspended);
    RB_REMOVE(watcher_tree, &stream->watchers, self);
    assert(stream->count > 0);
    stream->count--;
    metric_set(watches, metric_get(watches) - 1);
    (void) task_keep(&stream->task, &self->kept_bytes, 0); /* keeping less cannot fail */
    free(self);
}

static void watcher_announce(watcher_t *self, uint64_t revision) {
    Etcd__WatchResponse response = response_of(self->options.watch_id);
    response.created = true;
    response_send(self->stream, response, revision);
    self->state = WATCHER_ACTIVE;
    self->created_revision = revision;
    /* A client that resumes a watch has seen everything before its start on another stream. */
    uint64_t seen = self->start_revision ? self->start_revision - 1 : revision;
    if (seen <= revision)
        self->stream->sent_revision = MAX_OF(seen, self->stream->sent_revision);
    self->sent_ms = self->stream->task.context->timeouts.now_ms;
    self->stream->creating = false;
    self->stream->admitted = true;
    pause_update(self->stream);
}

/* Gives the watcher credit, now or when the stream has drained. */
static void watcher_continue(watcher_t *self) {
    assert(self->state != WATCHER_CREATING);
    if (self->state == WATCHER_SUSPENDED)
        return;
    if (call_congested(self->stream->task.call)) {
        self->state = WATCHER_SUSPENDED;
        TAILQ_INSERT_TAIL(&self->stream->suspended, self, in_suspended);
    } else {
        upstream_watch_resume(&self->upstream);
    }
}

static void watcher_opened(void *hint, uint64_t revision) {
    watcher_t *self = hint;
    self->stream->progress.outdated = true;
    self->options.compacted = self->upstream.compacted_start;
    if (self->state != WATCHER_CREATING)
        return;
    watcher_announce(self, revision);
    watcher_continue(self);
}

/* Progress notifications are sent on native heartbeats, so these must divide the interval. */
static uint32_t heartbeat_of(uint32_t interval_ms) {
    return interval_ms / ((interval_ms + LIMIT_WATCH_IDLE_MS - 1) / LIMIT_WATCH_IDLE_MS);
}

static void watcher_idle(watcher_t *self) {
    watch_stream_t *stream = self->stream;
    const context_t *context = stream->task.context;
    /* `next` is ahead of the store if the watch starts later. */
    uint64_t revision = MIN_OF(self->upstream.next - 1, context->node.revision);
    /* The heartbeat that is nearest to the end of the interval counts. */
    uint64_t idle_ms = context->settings->etcd_progress_ms - self->upstream.heartbeat_ms / 2;
    if (!self->progress_notify || context->timeouts.now_ms < self->sent_ms + idle_ms || !revision ||
        revision + 1 < self->start_revision || call_congested(stream->task.call))
        return;
    self->sent_ms = context->timeouts.now_ms;
    stream->sent_revision = MAX_OF(revision, stream->sent_revision);
    response_send(stream, response_of(self->options.watch_id), revision);
}

static void watcher_changed(void *hint, elements_t changes) {
    watcher_t *self = hint;
    watch_stream_t *stream = self->stream;
    if (!changes.count) {
        watcher_idle(self);
        return;
    }
    bool congested = call_congested(stream->task.call);
    if ((congested && stream->excess_bytes >= EXCESS_BYTES) ||
        !call_reserve(stream->task.call, events_bytes(changes))) {
        upstream_watch_rewind(&self->upstream, changes);
        watcher_continue(self);
        return;
    }
    stream->excess_bytes = congested ? stream->excess_bytes + changes.bytes.size : 0;
    uint64_t past = MIN_OF(self->upstream.next - 1, self->created_revision);
    self->sent_ms = stream->task.context->timeouts.now_ms;
    if (events_send(&stream->task, &self->options, changes, past, &stream->sent_revision))
        watcher_continue(self);
}

static void watcher_compacted(watcher_t *self, uint64_t compacted) {
    if (self->state == WATCHER_CREATING)
        watcher_announce(self, self->stream->task.context->node.revision);
    Etcd__WatchResponse response = response_of(self->options.watch_id);
    response.canceled = true;
    response.compact_revision = (int64_t) compacted;
    response_send(self->stream, response, 0);
}

static void watcher_refused(watcher_t *self, const native_answer_t *refusal) {
    watch_stream_t *stream = self->stream;
    int64_t id = self->state == WATCHER_CREATING ? NO_WATCH_ID : self->options.watch_id;
    if (refusal->code == RPC_PERMISSION_DENIED) {
        denial_send(stream, id, task_failure(&stream->task, refusal));
    } else {
        char reason[LIMIT_PROBLEM_BYTES];
        snprintf(reason, sizeof reason, "drax: %.*s", (int) refusal->text.size,
                 (const char *) refusal->text.data);
        if (refusal->reason == REASON_TOO_MANY_WATCHES)
            call_log_refusal(stream->task.call, reason);
        refusal_send(stream, id, reason);
    }
    if (self->state == WATCHER_CREATING)
        stream->creating = false;
    pause_update(stream);
}

static void watcher_ended(void *hint, uint64_t compacted, const native_answer_t *refusal) {
    watcher_t *self = hint;
    watch_stream_t *stream = self->stream;
    if (compacted) {
        watcher_compacted(self, compacted);
    } else if (stream->admitted && refusal->code == RPC_PERMISSION_DENIED &&
               refusal->reason != REASON_NONE) {
        login_lost(stream, refusal);
        return;
    } else {
        watcher_refused(self, refusal);
    }
    watcher_free(self);
    denied_end(stream);
}

/* Returns NULL if there is no memory. */
static watcher_t *watcher_new(watch_stream_t *stream, const Etcd__WatchCreateRequest *request,
                              span_t span) {
    static const upstream_watch_handler_t handler = {watcher_opened, watcher_changed,
                                                     watcher_ended};
    watcher_t *self = calloc(1, sizeof *self + span.start.size + span.end.size);
    if (!self)
        return NULL;
    span.start.data = memcpy(self->bounds, span.start.data, span.start.size);
    span.end.data = memcpy(self->bounds + span.start.size, span.end.data, span.end.size);
    self->stream = stream;
    self->progress_notify = request->progress_notify;
    self->start_revision =
        request->start_revision < 0 ? FIRST_REVISION : native_integer(request->start_revision);
    self->options.fragment = request->fragment;
    for (size_t i = 0; i < request->n_filters; i++) {
        self->options.no_put |= request->filters[i] == ETCD__FILTER__NOPUT;
        self->options.no_delete |= request->filters[i] == ETCD__FILTER__NODELETE;
    }
    self->upstream = (upstream_watch_t){.watches = &stream->task.context->upstream_watches,
                                        .requester = &stream->task.requester,
                                        .handler = &handler,
                                        .hint = self,
                                        .span = span,
                                        .previous = request->prev_kv,
                                        .next = self->start_revision};
    if (self->progress_notify)
        self->upstream.heartbeat_ms =
            heartbeat_of(stream->task.context->settings->etcd_progress_ms);
    return self;
}

/* ---- requests ---- */

static const char *create_refusal(watch_stream_t *self, const Etcd__WatchCreateRequest *request,
                                  span_t span) {
    if (span.end.size && slice_compare(span.start, span.end) >= 0)
        return "mvcc: watcher range is empty";
    if (request->watch_id && watcher_find(self, request->watch_id))
        return "mvcc: duplicate watch ID provided on the WatchStream";
    if (request->watch_id == NO_WATCH_ID)
        return "drax: the watch ID -1 is reserved";
    return NULL;
}

static int64_t id_choose(watch_stream_t *self) {
    while (watcher_find(self, self->next_id))
        self->next_id++;
    return self->next_id++;
}

static void create_serve(watch_stream_t *self, const Etcd__WatchCreateRequest *request) {
    context_t *context = self->task.context;
    span_t span = span_of(request->key, request->range_end);
    const char *refusal = create_refusal(self, request, span);
    if (refusal) {
        refusal_send(self, NO_WATCH_ID, refusal);
        return;
    }
    /* The bounds count twice, because the upstream request has a copy of them. */
    size_t kept_bytes = 0, bytes = sizeof(watcher_t) + 2 * (span.start.size + span.end.size);
    if (self->count == LIMIT_CLIENT_WATCHES || !task_keep(&self->task, &kept_bytes, bytes)) {
        call_log_refusal(self->task.call, TOO_MANY_TEXT);
        refusal_send(self, NO_WATCH_ID, TOO_MANY_TEXT);
        return;
    }
    if (!self->count)
        TAILQ_INIT(&self->suspended);
    watcher_t *watcher = watcher_new(self, request, span);
    if (!watcher) {
        task_fail(&self->task, &failure_no_memory);
        return;
    }
    watcher->kept_bytes = kept_bytes;
    watcher->options.watch_id = request->watch_id ? request->watch_id : id_choose(self);
    RB_INSERT(watcher_tree, &self->watchers, watcher);
    self->count++;
    metric_add(&context->stats->watches, 1);
    self->creating = true;
    pause_update(self);
    upstream_watch_resume(&watcher->upstream);
}

static void cancel_serve(watch_stream_t *self, int64_t id) {
    watcher_t *watcher = watcher_find(self, id);
    if (!watcher)
        return;
    watcher_free(watcher);
    Etcd__WatchResponse response = response_of(id);
    response.canceled = true;
    response_send(self, response, 0);
}

/* An earlier request keeps its target, which a lagging stream might never reach if it moved with
 * every request. */
static void progress_serve(watch_stream_t *self) {
    if (self->progress.state == PROGRESS_NONE) {
        self->progress.state = PROGRESS_WANTED;
        progress_ask(self);
    } else {
        self->progress.state = PROGRESS_WANTED_AGAIN;
    }
}

static void watch_request(task_t *task) {
    watch_stream_t *self = (watch_stream_t *) task;
    const Etcd__WatchRequest *request = task->message;
    assert(!self->creating && task->request.state == REQUEST_IDLE);
    bool creates = request->request_case == ETCD__WATCH_REQUEST__REQUEST_CREATE_REQUEST;
    if (task->denial && creates) {
        denial_send(self, NO_WATCH_ID, task->denial);
    } else if (task->denial) {
        task_fail(task, task->denial);
    } else if (creates) {
        create_serve(self, request->create_request);
    } else if (request->request_case == ETCD__WATCH_REQUEST__REQUEST_CANCEL_REQUEST) {
        cancel_serve(self, request->cancel_request->watch_id);
    } else if (request->request_case == ETCD__WATCH_REQUEST__REQUEST_PROGRESS_REQUEST) {
        progress_serve(self);
    }
}

static void watch_requests_ended(task_t *task) {
    watch_stream_t *self = (watch_stream_t *) task;
    self->requests_ended = true;
    denied_end(self);
}

/* Closed upstream watches are reopened in batches. Otherwise they would all deliver at once, and
 * most would be closed again. */
static void suspended_resume(void *hint) {
    watch_stream_t *self = hint;
    for (size_t reopened = 0; !TAILQ_EMPTY(&self->suspended) && !call_congested(self->task.call);) {
        watcher_t *watcher = TAILQ_FIRST(&self->suspended);
        if (watcher->upstream.state == UPSTREAM_WATCH_CLOSED && reopened++ == REOPEN_BATCH) {
            timeout_start(&self->reopen, &self->task.context->timeouts, REOPEN_PAUSE_MS,
                          suspended_resume, self);
            return;
        }
        TAILQ_REMOVE(&self->suspended, watcher, in_suspended);
        assert(watcher->state == WATCHER_SUSPENDED);
        watcher->state = WATCHER_ACTIVE;
        upstream_watch_resume(&watcher->upstream);
    }
}

static void watch_drained(task_t *task) {
    watch_stream_t *self = (watch_stream_t *) task;
    self->excess_bytes = 0;
    if (!self->reopen.running)
        suspended_resume(self);
    if (self->progress.state != PROGRESS_NONE && task->request.state == REQUEST_IDLE)
        progress_retry(self);
}

static void watch_release(task_t *task) {
    watch_stream_t *self = (watch_stream_t *) task;
    timeout_stop(&self->reopen);
    timeout_stop(&self->progress.retry);
    watcher_t *watcher, *next;
    RB_FOREACH_SAFE(watcher, watcher_tree, &self->watchers, next) {
        watcher_free(watcher);
    }
    assert(self->count == 0 && TAILQ_EMPTY(&self->suspended));
}

const service_t watch_service = {.size = sizeof(watch_stream_t),
                                 .stream = true,
                                 .access = ACCESS_WATCH,
                                 .request = watch_request,
                                 .requests_ended = watch_requests_ended,
                                 .drained = watch_drained,
                                 .release = watch_release};
