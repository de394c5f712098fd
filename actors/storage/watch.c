/* watch.c: changes of keys for the gateway's watches: as they come about, while it has
 * subscribed, and past ones when it asks (past.h).
 *
 * Invariant: CHANGES of one subscription follow each other without a gap; where one would be (a
 * snapshot was installed), an empty one says where storage is now. So it does when users changed or
 * authentication was enabled, and when the gateway has no room for the changes: its watches then
 * ask at their own pace.
 */
#include <stdlib.h>
#include <string.h>

#include "actors/storage/internal.h"
#include "broker/base/minmax.h"
#include "broker/pack/map.h"
#include "store/state/access/users.h"

/* CHANGES that the gateway has not worked through take this part of storage's memory at most. The
 * gateway has about a third as much memory. */
#define CHANGES_PARTS 32u
/* Changes are left out for no longer than this at a time. */
#define SKIP_MS 1000u

static size_t unheard_most_bytes(const storage_actor_t *self) {
    uint64_t memory_bytes = self->options.memory_advisory ? 0 : self->options.memory_bytes;
    return (memory_bytes ? memory_bytes : LIMIT_STORAGE_BYTES) / CHANGES_PARTS;
}

/* ---- as they come about ---- */

static int changes_send(storage_actor_t *self) {
    storage_watch_t *watch = &self->watch;
    buffer_t batch = {0};
    batch_begin(&batch, watch->count);
    buffer_append(&batch, watch->changes.data, watch->changes.size);
    message_t message = {.kind = MESSAGE_CHANGES};
    message.changes.stamp = storage_stamp(self);
    message.changes.after = watch->count ? watch->sent : message.changes.stamp.revision;
    message.changes.payload = buffer_take(&batch);
    buffer_free(&batch);
    buffer_reset(&watch->changes);
    watch->count = 0;
    watch->sent = message.changes.stamp.revision;
    watch->skipping = false;
    watch->unheard_bytes += payload_size(message.changes.payload);
    if (!message.changes.payload)
        return DRAX_ENOMEM;
    self->post->local(self->post->self, ACTOR_GATEWAY, &message);
    return 0;
}

void storage_subscribe(storage_actor_t *self, bool on) {
    self->watch.subscribed = on;
    self->watch.skipping = false;
    self->watch.count = 0;
    buffer_reset(&self->watch.changes);
    if (on && changes_send(self))
        self->fatal = DRAX_ENOMEM;
}

void storage_changes_gap(storage_actor_t *self) {
    storage_subscribe(self, self->watch.subscribed);
}

#define CHANGES_SKIPPED 1

/* Adds what is in self->outcome to the changes. */
static int outcome_add(storage_actor_t *self, uint64_t revision) {
    storage_watch_t *watch = &self->watch;
    batch_add(&watch->changes, revision, (slice_t){self->outcome.data, self->outcome.size});
    watch->count++;
    if (self->outcome.failed || watch->changes.failed)
        return DRAX_ENOMEM;
    return watch->unheard_bytes + watch->changes.size > unheard_most_bytes(self) ? CHANGES_SKIPPED
                                                                                 : 0;
}

static int change_add(void *hint, const history_change_t *change) {
    storage_actor_t *self = hint;
    buffer_reset(&self->outcome);
    history_change_pack(&self->outcome, change, history_change_form(change));
    return outcome_add(self, change->revision);
}

/* Sends only the key of a change that nobody watches. If that fails, change_add fails likewise. */
static bool unwatched_add(void *hint, uint64_t revision, slice_t key) {
    storage_actor_t *self = hint;
    if (watched_keys_has(&self->watch.watched, key))
        return false;
    buffer_reset(&self->outcome);
    pack_bin(&self->outcome, key.data, key.size);
    return outcome_add(self, revision) == 0;
}

int storage_changed(storage_actor_t *self, const entry_t *entry) {
    storage_watch_t *watch = &self->watch;
    if (!watch->subscribed || watch->skipping)
        return 0;
    int rc = state_changes(self->state, entry, unwatched_add, change_add, self);
    if (rc == CHANGES_SKIPPED) {
        watch->skipping = true;
        watch->skip_ms = self->now_ms;
        watch->count = 0;
        buffer_free(&watch->changes);
    } else if (rc && rc != DRAX_ENOMEM) {
        storage_subscribe(self, true); /* a gap: watches ask for what is in it */
    }
    return rc == DRAX_ENOMEM ? rc : 0;
}

/* Not while the log is replayed after a start, because the gateway would be told of old users. */
static int users_tell(storage_actor_t *self) {
    if (!apply_settled(&self->apply) || state_users_digest(self->state) == self->watch.users_sent)
        return 0;
    buffer_t roster = {0};
    state_users_pack(self->state, &roster);
    message_t message = {.kind = MESSAGE_STORE_STATUS};
    message.store_status.stamp = storage_stamp(self);
    message.store_status.history_first = state_history_first(self->state);
    message.store_status.roster = buffer_take(&roster);
    buffer_free(&roster);
    if (!message.store_status.roster)
        return DRAX_ENOMEM;
    self->watch.users_sent = state_users_digest(self->state);
    self->post->local(self->post->self, ACTOR_GATEWAY, &message);
    return 0;
}

int storage_changes_turn(storage_actor_t *self) {
    if (self->watch.skipping && self->now_ms >= self->watch.skip_ms + SKIP_MS)
        self->watch.unheard_bytes = 0; /* an acknowledgement may have been lost */
    bool gap = self->watch.skipping && self->watch.unheard_bytes < PAST_HEARD_BYTES;
    int rc = self->watch.count || gap ? changes_send(self) : 0;
    return rc ? rc : users_tell(self);
}

/* ---- past ones ---- */

void storage_history_receive(storage_actor_t *self, message_t *message) {
    question_item_t *item = calloc(1, sizeof *item);
    if (!item || batch_open(&item->cursor, payload_slice(message->history.payload)) != 0) {
        free(item);
        self->fatal = DRAX_ENOMEM; /* an answer that never came would leave watches waiting */
        return;
    }
    item->payload = payload_ref(message->history.payload);
    *self->watch.questions_last = item;
    self->watch.questions_last = &item->next;
}

static int changes_find(storage_actor_t *self, const past_question_t *question,
                        past_answer_t *out) {
    history_page_t page = {0};
    history_source_t source = {self, storage_entry_find};
    history_query_t query = {.filter = question->filter,
                             .from = question->from,
                             .bytes = LIMIT_EVENTS_BYTES,
                             .scan_bytes = STORAGE_SCAN_BYTES};
    buffer_t *events = &self->events;
    int rc = state_history(self->state, &query, &source, events, &page);
    if (rc == DRAX_ECOMPACTED) {
        out->compacted = page.next;
        return 0;
    }
    if (rc) {
        out->compacted = state_revision(self->state) + 1;
        out->unreadable = true;
        return storage_read_failed(self, rc, NULL);
    }
    out->next = page.next;
    out->count = page.count;
    out->events = (slice_t){events->data, events->size};
    return 0;
}

int storage_history_answer(storage_actor_t *self, const request_t *request, buffer_t *out) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    uint64_t first = state_history_first(self->state);
    history_source_t source = {self, storage_entry_find};
    history_query_t query = {.filter = request_filter(request, scratch),
                             .dated = true,
                             .from = request->from > first ? request->from : first,
                             .bytes = LIMIT_EVENTS_BYTES,
                             .scan_bytes = STORAGE_SCAN_BYTES};
    buffer_t *events = &self->events;
    history_page_t page;
    buffer_reset(events);
    int rc = state_history(self->state, &query, &source, events, &page);
    if (rc == DRAX_ECOMPACTED)
        rpc_compacted(out, page.next);
    if (rc)
        return rc == DRAX_ECOMPACTED ? 0 : rc;
    rpc_success(out);
    map_t map = map_begin(out);
    pack_array(map_entry(&map, "events"), page.count);
    buffer_append(out, events->data, events->size);
    map_uint(&map, "first", first);
    map_uint(&map, "next", page.next);
    map_uint(&map, "revision", state_revision(self->state));
    return 0;
}

/* `refusal` is what the answer may borrow from. */
static int question_serve(storage_actor_t *self, const past_question_t *question,
                          refusal_t *refusal, past_answer_t *out, uint64_t now_ms) {
    const request_t request = filter_request(&question->filter, &question->sender);
    int rc = storage_admit(self, &request, refusal);
    if (rc == STATE_REFUSED)
        out->denied = (slice_t){(const uint8_t *) refusal->text, strlen(refusal->text)};
    if (rc)
        return rc < 0 ? rc : 0;
    return question->kind == PAST_PAGE ? storage_view_page(self, question->from, out, now_ms)
                                       : changes_find(self, question, out);
}

/* Carries out a notice. Returns false for a question, which needs an answer instead. */
static bool notice_take(storage_actor_t *self, const past_question_t *notice) {
    storage_watch_t *watch = &self->watch;
    switch (notice->kind) {
    case PAST_CHANGES:
    case PAST_PAGE:
        return false;
    case PAST_END:
        storage_view_close(self, notice->from);
        break;
    case PAST_HEARD:
        watch->unheard_bytes -= MIN_OF(notice->from, watch->unheard_bytes);
        self->busy = self->busy || watch->skipping; /* the gap can be told now */
        break;
    case PAST_LIST_BEGIN:
        watched_keys_begin(&watch->watched);
        break;
    case PAST_LIST_ADD:
        watched_keys_add(&watch->watched, &notice->filter);
        break;
    case PAST_LIST_END:
        watched_keys_end(&watch->watched);
        break;
    }
    return true;
}

/* 1: it wants no answer. */
static int question_answer(storage_actor_t *self, uint64_t token, slice_t bytes, uint64_t now_ms) {
    past_question_t question;
    past_answer_t answer = {0};
    int rc = past_question_read(&question, bytes);
    if (rc)
        return rc;
    if (notice_take(self, &question))
        return 1;
    buffer_reset(&self->events);
    refusal_t refusal;
    rc = question_serve(self, &question, &refusal, &answer, now_ms);
    if (rc)
        return rc;
    buffer_reset(&self->outcome);
    past_answer_write(&self->outcome, &answer);
    batch_add(&self->scratch, token, (slice_t){self->outcome.data, self->outcome.size});
    return self->outcome.failed || self->scratch.failed ? DRAX_ENOMEM : 0;
}

static void question_drop(storage_actor_t *self) {
    question_item_t *item = self->watch.questions;
    self->watch.questions = item->next;
    if (!item->next)
        self->watch.questions_last = &self->watch.questions;
    payload_unref(&item->payload);
    free(item);
}

int storage_history_turn(storage_actor_t *self, uint64_t now_ms) {
    storage_watch_t *watch = &self->watch;
    size_t count = 0;
    int rc = 0;
    buffer_reset(&self->scratch);
    uint64_t until = state_effort(self->state) + STORAGE_QUERY_EFFORT_BYTES;
    /* As many as fit into a turn; each costs up to STORAGE_SCAN_BYTES of reading. */
    while (watch->questions && count < STORAGE_QUESTIONS &&
           self->scratch.size < STORAGE_SCAN_BYTES && state_effort(self->state) < until) {
        uint64_t token;
        slice_t bytes;
        if (batch_next(&watch->questions->cursor, &token, &bytes) != 1) {
            question_drop(self);
            continue;
        }
        rc = question_answer(self, token, bytes, now_ms);
        if (rc < 0) {
            log_error(self->log, "cannot read the history: %s", error_text(rc));
            return rc;
        }
        count += rc == 0;
    }
    storage_entries_release(self);
    if (watch->questions)
        self->busy = true;
    return count ? storage_batch_send(self, MESSAGE_PAST, &self->scratch, count) : 0;
}

void storage_watch_init(storage_actor_t *self) {
    self->watch.questions_last = &self->watch.questions;
    storage_views_init(self);
}

void storage_watch_clear(storage_actor_t *self) {
    self->watch.subscribed = false;
    self->watch.skipping = false;
    self->watch.unheard_bytes = 0;
    self->watch.users_sent = 0;
    self->watch.watched.state = WATCHED_ALL;
    self->watch.count = 0;
    buffer_free(&self->watch.changes);
    buffer_free(&self->events);
    storage_entries_release(self);
    while (self->watch.questions)
        question_drop(self);
    storage_views_clear(self);
}
