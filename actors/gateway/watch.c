/* watch.c: watches and long polls: how they begin, wait and end.
 *
 * A watch begins as a read: storage answers with what is there and the revision after it
 * (query_watch.c), or checks that history reaches back to `from`. From there on it hears changes
 * (events.c). A poll is a watch that ends with its first answer.
 *
 *   request -- read --> BEHIND <--> LIVE --> end: cancel, COMPACTED, a poll's answer, client gone
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actors/gateway/watch.h"
#include "broker/limits.h"
#include "broker/message/past.h"
#include "broker/pack/unpack.h"

/* ---- beginning ---- */

static bool is_poll(const request_t *request) {
    return request->has_wait;
}

/* With wait_ms and without from, the read is the whole answer. */
static bool is_read(const request_t *request) {
    return request->has_wait && !request->from;
}

static void subscribe(gateway_watches_t *self, bool on) {
    message_t message = {.kind = MESSAGE_SUBSCRIBE, .subscribe = {on}};
    self->subscribed = on;
    self->live_known = false;
    gateway_post(self->node, ACTOR_STORAGE, &message);
}

void gateway_watch_begin(gateway_watches_t *self, const request_t *request) {
    if (is_read(request) || self->subscribed)
        return;
    subscribe(self, true);
    self->unsubscribe_ms = self->node->now_ms + GATEWAY_LINGER_MS;
}

bool gateway_watches_active(const gateway_watches_t *self) {
    return self->subscribed;
}

/* What storage says of a watch's begin. */
typedef struct beginning {
    uint64_t next, view;
    size_t fields; /* of the map besides these two; they follow in `rest` */
    slice_t rest;
} beginning_t;

/* Reads `nil, {"next": N, "view": N, ...`. False: a refusal, or the answer to another method. */
static bool outcome_read(slice_t outcome, beginning_t *out) {
    static const slice_t names[] = {{(const uint8_t *) "next", 4}, {(const uint8_t *) "view", 4}};
    item_t item;
    uint64_t numbers[2];
    if (unpack_item(&outcome, &item) != 0 || item.type != ITEM_NIL ||
        unpack_item(&outcome, &item) != 0 || item.type != ITEM_MAP || item.count < 2)
        return false;
    out->fields = item.count - 2;
    for (int i = 0; i < 2; i++) {
        if (unpack_item(&outcome, &item) != 0 || item.type != ITEM_STR ||
            slice_compare(item.bytes, names[i]) != 0 || unpack_item(&outcome, &item) != 0 ||
            item.type != ITEM_UINT)
            return false;
        numbers[i] = item.number;
    }
    out->next = numbers[0];
    out->view = numbers[1];
    out->rest = outcome;
    return true;
}

void gateway_watch_orphan(gateway_watches_t *self, slice_t outcome) {
    beginning_t beginning;
    if (outcome_read(outcome, &beginning) && beginning.view)
        gateway_storage_notify(self, PAST_END, beginning.view);
}

/* The answer to a stream's request: what storage said, and which watch it is. */
static void stream_answer(buffer_t *out, const watch_t *watch, const beginning_t *beginning) {
    buffer_reset(out);
    rpc_success(out);
    pack_map(out, beginning->fields + 2);
    pack_named(out, "watch", watch->id);
    pack_named(out, "next", watch->next);
    buffer_append(out, beginning->rest.data, beginning->rest.size);
}

static watch_t *watch_open(gateway_watches_t *self, const pending_t *pending,
                           const request_t *request, const beginning_t *beginning) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    uint64_t credit = request->has_credit ? request->credit : LIMIT_WATCH_CREDIT;
    uint64_t heartbeat_ms = request->heartbeat_ms ? request->heartbeat_ms : LIMIT_WATCH_IDLE_MS;
    watch_spec_t spec = {.poll = is_poll(request),
                         .filter = request_filter(request, scratch),
                         .msgid = request->msgid,
                         .next = beginning->next,
                         .view = beginning->view,
                         .credit = is_poll(request) ? 1 : credit,
                         .heartbeat_ms = heartbeat_ms,
                         .due_ms = is_poll(request)
                                       ? gateway_wait_end(request, pending_received_ms(pending))
                                       : self->node->now_ms + heartbeat_ms};
    envelope_t *envelope = envelope_copy(pending->envelope);
    watch_t *watch =
        envelope ? watches_open(self->table, &spec, pending->account, &envelope) : NULL;
    free(envelope);
    if (watch)
        gateway_watch_list_opened(self, watch);
    return watch;
}

void gateway_watch_answer(gateway_watches_t *self, uint64_t token, slice_t outcome) {
    pending_t *pending = pendings_find(self->pendings, token);
    request_t request;
    rpc_error_t error;
    beginning_t beginning;
    if (command_decode(payload_slice(pending->request), &request, &error) != 0 ||
        is_read(&request) || !outcome_read(outcome, &beginning)) {
        gateway_answer(self->answers, token, outcome);
        return;
    }
    if (gateway_etcd_excludes(self->node, pending->envelope)) { /* the policy has changed since */
        gateway_watch_orphan(self, outcome);
        gateway_fail(self->answers, token, RPC_UNAVAILABLE, RPC_KEYS_ON_TEXT);
        return;
    }
    watch_t *watch = self->node->stopping ? NULL : watch_open(self, pending, &request, &beginning);
    if (!watch) {
        gateway_watch_orphan(self, outcome);
        if (self->node->stopping)
            gateway_refuse(self->answers, token, REASON_NONE, "the node is stopping");
        else
            gateway_refuse(self->answers, token, REASON_TOO_MANY_WATCHES, "too many watches");
        return;
    }
    if (watch->poll) {
        gateway_forget(self->answers, token);
    } else {
        stream_answer(&self->note, watch, &beginning);
        if (self->note.failed) {
            gateway_watch_end(self, watch, NULL);
            gateway_fail(self->answers, token, RPC_UNAVAILABLE, "out of memory");
            return;
        }
        if (!gateway_answer(self->answers, token, (slice_t){self->note.data, self->note.size})) {
            gateway_watch_end(self, watch, NULL); /* its client does not know of it */
            return;
        }
    }
    if (self->live_known && watch->next > self->live && !watch->view)
        watches_state_set(self->table, watch, WATCH_LIVE);
    else
        gateway_watch_ask(self, watch);
}

/* ---- asking for past changes ---- */

uint64_t gateway_watch_next(const gateway_watches_t *self, const watch_t *watch) {
    bool follows = watch->state == WATCH_LIVE && watch->next <= self->live;
    return follows ? self->live + 1 : watch->next;
}

static void queue_add(gateway_watches_t *self, watch_t *watch) {
    if (TAILQ_EMPTY(&watch->share->asking))
        TAILQ_INSERT_TAIL(&self->asking, watch->share, in_asking);
    TAILQ_INSERT_TAIL(&watch->share->asking, watch, in_queue);
    watch->queued = true;
}

/* Its user goes behind the other users, so that they take turns. */
static void queue_remove(gateway_watches_t *self, watch_t *watch) {
    TAILQ_REMOVE(&watch->share->asking, watch, in_queue);
    TAILQ_REMOVE(&self->asking, watch->share, in_asking);
    if (!TAILQ_EMPTY(&watch->share->asking))
        TAILQ_INSERT_TAIL(&self->asking, watch->share, in_asking);
    watch->queued = false;
}

/* The watch that may ask first, which may be later than now; NULL: none may. */
static watch_t *queue_first(const gateway_watches_t *self) {
    const share_t *share, *first = NULL;
    if (!self->live_known)
        return NULL;
    TAILQ_FOREACH(share, &self->asking, in_asking) {
        if (!shares_allow(self->shares, share, POOL_HISTORY_QUERIES, 1))
            continue;
        if (share->ask_ms <= self->node->now_ms)
            return TAILQ_FIRST(&share->asking);
        if (!first || share->ask_ms < first->ask_ms)
            first = share;
    }
    return first ? TAILQ_FIRST(&first->asking) : NULL;
}

void gateway_watch_ask(gateway_watches_t *self, watch_t *watch) {
    if (watch->state != WATCH_BEHIND || watch->asked || watch->queued || !watch->credit ||
        watch->account->unsent || watch->account->gone || !self->live_known)
        return;
    queue_add(self, watch);
}

/* False: there is no memory for that. */
static bool questions_send(gateway_watches_t *self, size_t count) {
    if (self->questions.failed)
        return false;
    buffer_reset(&self->scratch);
    batch_begin(&self->scratch, count);
    buffer_append(&self->scratch, self->questions.data, self->questions.size);
    message_t message = {.kind = MESSAGE_HISTORY};
    message.history.payload = buffer_take(&self->scratch);
    if (!message.history.payload)
        return false;
    gateway_post(self->node, ACTOR_STORAGE, &message);
    return true;
}

static void question_add(gateway_watches_t *self, const watch_t *watch, buffer_t *scratch) {
    past_question_t question = {.kind = PAST_CHANGES,
                                .filter = watch->group->filter,
                                .from = watch->next,
                                .sender = watch->envelope->sender};
    if (watch->view) {
        question.kind = PAST_PAGE;
        question.from = watch->view;
    }
    gateway_question_put(self, watch->id, &question, scratch);
}

static void question_begin(gateway_watches_t *self, watch_t *watch) {
    assert(self->asked_count < sizeof self->asked / sizeof self->asked[0]);
    queue_remove(self, watch);
    watch->asked = true;
    self->asked[self->asked_count++] = (asked_t){watch->id, watch->share};
    shares_take(self->shares, watch->share, POOL_HISTORY_QUERIES, 1);
}

void gateway_question_end(gateway_watches_t *self, uint64_t id) {
    for (size_t i = 0; i < self->asked_count; i++) {
        if (self->asked[i].watch != id)
            continue;
        shares_give(self->shares, self->asked[i].share, POOL_HISTORY_QUERIES, 1);
        self->asked[i] = self->asked[--self->asked_count];
        return;
    }
}

/* What could not be asked is asked again later. */
static void questions_take_back(gateway_watches_t *self, size_t first) {
    while (self->asked_count > first) {
        watch_t *watch = watches_find(self->table, self->asked[first].watch);
        gateway_question_end(self, watch->id);
        watch->asked = false;
        queue_add(self, watch);
    }
}

/* So many questions are with storage at a time that their answers stay small in all. */
static void questions_turn(gateway_watches_t *self) {
    size_t before = self->asked_count;
    buffer_t bytes = {0};
    for (watch_t *watch;
         (watch = queue_first(self)) && watch->share->ask_ms <= self->node->now_ms;) {
        question_add(self, watch, &bytes);
        question_begin(self, watch);
    }
    buffer_free(&bytes);
    size_t count = self->asked_count - before + self->notices;
    bool lost = count && !questions_send(self, count), notices = self->notices;
    if (lost)
        questions_take_back(self, before);
    buffer_reset(&self->questions);
    self->notices = 0;
    if (lost && notices) /* one of them may have withdrawn the list */
        gateway_watch_list_withdraw(self);
}

/* Storage came anew: what was asked is forgotten there, and where it is will be told. */
void gateway_watches_again(gateway_watches_t *self) {
    for (watch_t *watch = watches_first(self->table); watch;
         watch = watches_next(self->table, watch)) {
        watch->next = gateway_watch_next(self, watch);
        watches_state_set(self->table, watch, WATCH_BEHIND);
        watch->asked = false;
    }
    bool wanted = self->subscribed;
    while (self->asked_count)
        gateway_question_end(self, self->asked[0].watch);
    self->notices = self->heard_bytes = 0;
    self->list = WATCH_LIST_NONE;
    buffer_reset(&self->questions);
    self->subscribed = false;
    self->live_known = false;
    if (wanted)
        gateway_watch_begin(self, &(request_t){.method = METHOD_WATCH});
}

/* ---- what clients say of a watch ---- */

static watch_t *watch_of_client(gateway_watches_t *self, const envelope_t *envelope, uint64_t id) {
    watch_t *watch = watches_find(self->table, id);
    bool own = watch && !watch->poll && watch->envelope->connection == envelope->connection &&
               watch->envelope->id_size == envelope->id_size &&
               memcmp(watch->envelope->bytes + 2, envelope->bytes + 2, envelope->id_size) == 0 &&
               sender_compare(&watch->envelope->sender, &envelope->sender) == 0;
    return own ? watch : NULL;
}

void gateway_credit(gateway_watches_t *self, const envelope_t *envelope, const request_t *request) {
    watch_t *watch = watch_of_client(self, envelope, request->watch);
    if (!watch)
        return;
    uint64_t room = LIMIT_INTEGER - watch->credit;
    watch->credit += request->credit < room ? request->credit : room;
    gateway_watch_ask(self, watch);
}

void gateway_watch_cancel(gateway_watches_t *self, const envelope_t *envelope,
                          const request_t *request) {
    watch_t *watch = watch_of_client(self, envelope, request->watch);
    if (watch)
        gateway_watch_end(self, watch, NULL);
}

/* The revision up to which the stream has been sent all its events. */
static uint64_t watch_progress(const gateway_watches_t *self, const watch_t *watch) {
    uint64_t next = gateway_watch_next(self, watch);
    return watch->view || !next ? 0 : next - 1;
}

void gateway_watch_progress(gateway_watches_t *self, const envelope_t *envelope,
                            const request_t *request, buffer_t *outcome) {
    unpack_t in = unpack_begin(request->watches);
    size_t count = unpack_array(&in, LIMIT_CLIENT_WATCHES);
    uint64_t progress = self->node->revision;
    if (self->node->stopping) { /* its streams have ended, but their clients do not know that yet */
        rpc_failure(outcome, RPC_UNAVAILABLE, "the node is stopping");
        return;
    }
    if (!count && share_is_unknown_users(shares_find(self->shares, &envelope->sender))) {
        rpc_failure(outcome, RPC_PERMISSION_DENIED, "no user has the key of this connection");
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const watch_t *watch = watch_of_client(self, envelope, unpack_uint(&in, LIMIT_INTEGER));
        if (!watch) {
            rpc_failure(outcome, RPC_INVALID_ARGUMENT, "this connection has no such watch");
            return;
        }
        uint64_t reached = watch_progress(self, watch);
        progress = reached < progress ? reached : progress;
    }
    rpc_success(outcome);
    pack_map(outcome, 2);
    pack_named(outcome, "progress", progress);
    pack_named(outcome, "revision", self->node->revision);
}

/* ---- ending ---- */

void gateway_watch_end(gateway_watches_t *self, watch_t *watch, const buffer_t *outcome) {
    account_t *account = watch->account;
    if (watch->queued)
        queue_remove(self, watch);
    if (watch->view)
        gateway_storage_notify(self, PAST_END, watch->view);
    if (watch->poll && outcome && !outcome->failed && !account->gone) {
        envelope_t *envelope = watch->envelope;
        watch->envelope = NULL;
        gateway_respond(self->answers, account, envelope, watch->msgid,
                        (slice_t){outcome->data, outcome->size});
    }
    gateway_watch_list_closing(self, watch);
    watches_close(self->table, watch);
    account_settle(self->pendings, account);
    if (watches_count(self->table) == 0)
        self->unsubscribe_ms = self->node->now_ms + GATEWAY_LINGER_MS;
}

static void gone_turn(gateway_watches_t *self) {
    for (account_t *account; (account = gateway_gone_take(self->answers)) != NULL;) {
        watch_t *watch;
        while ((watch = LIST_FIRST(&account->watches)) != NULL)
            gateway_watch_end(self, watch, NULL);
        account->gone = false;
        account_settle(self->pendings, account);
    }
}

/* Its client takes again what is sent. */
void gateway_watches_resume(gateway_watches_t *self, account_t *account) {
    watch_t *watch;
    LIST_FOREACH(watch, &account->watches, in_account) {
        gateway_watch_ask(self, watch);
    }
}

void gateway_watches_stop(gateway_watches_t *self) {
    buffer_t outcome = {0};
    rpc_failure(&outcome, RPC_UNAVAILABLE, "the node is stopping");
    watch_t *watch;
    while ((watch = watches_first(self->table)) != NULL)
        gateway_watch_end(self, watch, &outcome);
    buffer_free(&outcome);
}

/* ---- turns ---- */

static bool watch_is_pending(const gateway_watches_t *self) {
    const pending_t *pending = pendings_next(self->pendings, NULL);
    while (pending && !method_watches(pending->method))
        pending = pendings_next(self->pendings, pending);
    return pending != NULL;
}

static void unsubscribe_turn(gateway_watches_t *self) {
    if (!self->subscribed || watches_count(self->table) ||
        self->node->now_ms < self->unsubscribe_ms)
        return;
    if (watch_is_pending(self)) {
        self->unsubscribe_ms = self->node->now_ms + GATEWAY_LINGER_MS;
        return;
    }
    subscribe(self, false);
}

void gateway_watches_turn(gateway_watches_t *self) {
    gone_turn(self);
    questions_turn(self);
    unsubscribe_turn(self);
}

uint64_t gateway_watches_deadline(const gateway_watches_t *self) {
    const watch_t *asking = queue_first(self), *watch = watches_first_due(self->table);
    if (asking && asking->share->ask_ms < watch->due_ms)
        return asking->share->ask_ms > self->node->now_ms ? asking->share->ask_ms
                                                          : self->node->now_ms;
    if (watch)
        return watch->due_ms;
    return self->subscribed ? self->unsubscribe_ms : UINT64_MAX;
}

size_t gateway_watches_count(const gateway_watches_t *self) {
    return watches_count(self->table);
}

int gateway_watches_init(gateway_watches_t *self) {
    TAILQ_INIT(&self->asking);
    SLIST_INIT(&self->touched);
    return watches_new(&self->table, self->shares, self->node->options.boot);
}

void gateway_watches_free(gateway_watches_t *self) {
    watches_destroy(&self->table);
    buffer_free(&self->questions);
    buffer_free(&self->note);
    buffer_free(&self->scratch);
}
