/* events.c: what watches hear: changes as storage tells them, and past ones asked for.
 *
 * A LIVE watch has heard all changes up to `live`, the revision of the last CHANGES; its `next`
 * only counts when it lies beyond (a watch from a revision to come). One that cannot be told
 * something (no credit, no room, or its client does not take what was sent) falls BEHIND there,
 * and nothing is kept for it: when it can be told again, the changes are asked for (HISTORY), and
 * it is LIVE again once an answer (PAST) reaches `live`. So a slow watch costs nothing, and nothing
 * is left out or said twice.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/gateway/watch.h"
#include "broker/limits.h"
#include "broker/message/past.h"

/* ---- saying it ---- */

static void events_add(buffer_t *out, slice_t events, size_t count) {
    pack_str(out, "events");
    pack_array(out, count);
    buffer_append(out, events.data, events.size);
}

/* Begins [2, "event", [{...}]] with `fields` besides `watch`. */
static void event_begin(buffer_t *out, const watch_t *watch, size_t fields) {
    buffer_reset(out);
    pack_array(out, 3);
    pack_uint(out, RPC_NOTIFICATION);
    pack_str(out, "event");
    pack_array(out, 1);
    pack_map(out, fields + 1);
    pack_named(out, "watch", watch->id);
}

/* Sends what stands in `note` to the client of `watch`. False: it cannot be taken now. */
static bool note_send(gateway_watches_t *self, watch_t *watch) {
    if (watch->account->gone)
        return false;
    int rc = gateway_send(self->answers, watch->account, watch->envelope, &self->note);
    if (rc == DRAX_ETOOLARGE || rc == DRAX_ENOMEM)
        watch->share->ask_ms = self->node->now_ms + GATEWAY_NO_ROOM_MS;
    return rc == 0;
}

/* False: the answer cannot be taken now, and the poll goes on. */
static bool poll_answer(gateway_watches_t *self, watch_t *watch, slice_t events, size_t count,
                        uint64_t next) {
    buffer_t *note = &self->note, success = {0};
    rpc_success(&success);
    slice_t head = {success.data, success.size};
    buffer_reset(note);
    rpc_response(note, watch->msgid, head);
    pack_map(note, 3);
    events_add(note, events, count);
    pack_named(note, "next", next);
    pack_named(note, "revision", self->node->revision);
    note->failed = note->failed || success.failed;
    bool sent = note_send(self, watch);
    if (sent) {
        stats_answered(self->node->options.stats, watch->envelope->method, head,
                       watch->envelope->came_us);
        gateway_watch_end(self, watch, NULL);
    }
    buffer_free(&success);
    return sent;
}

/* Many streams with short heartbeats must not keep the gateway busy. */
static void heartbeat_plan(gateway_watches_t *self, watch_t *watch) {
    uint64_t least_ms = watches_count(self->table) / LIMIT_HEARTBEATS_PER_MS;
    uint64_t delay_ms = watch->heartbeat_ms > least_ms ? watch->heartbeat_ms : least_ms;
    watches_due_set(self->table, watch, self->node->now_ms + delay_ms);
}

static void watch_advance(gateway_watches_t *self, watch_t *watch, uint64_t next) {
    watch->credit--;
    watch->next = next;
    heartbeat_plan(self, watch);
}

/* Tells `watch` of events, after which it goes on at `next`. A poll ends with that. False: it
 * cannot be told now, and nothing has changed. */
static bool events_tell(gateway_watches_t *self, watch_t *watch, slice_t events, size_t count,
                        uint64_t next) {
    if (watch->poll)
        return poll_answer(self, watch, events, count, next);
    if (!watch->credit || watch->account->unsent)
        return false;
    event_begin(&self->note, watch, 2);
    events_add(&self->note, events, count);
    pack_named(&self->note, "next", next);
    if (!note_send(self, watch))
        return false;
    watch_advance(self, watch, next);
    return true;
}

/* Nothing happened for it: a stream hears where it is, without need of credit; a poll's time is up.
 */
static void watch_idle(gateway_watches_t *self, watch_t *watch) {
    static const slice_t none = {NULL, 0};
    uint64_t next = gateway_watch_next(self, watch);
    if (watch->poll) {
        if (!poll_answer(self, watch, none, 0, next))
            gateway_watch_end(self, watch, NULL);
        return;
    }
    heartbeat_plan(self, watch);
    if (watch->account->unsent)
        return; /* it has something to read */
    if (probe_refuses(&self->node->probe) && watch->envelope->connection != CONNECTION_LOCAL)
        return; /* the silence makes its client watch elsewhere */
    event_begin(&self->note, watch, 2);
    events_add(&self->note, none, 0);
    pack_named(&self->note, "next", next);
    (void) note_send(self, watch);
}

static void compacted_tell(gateway_watches_t *self, watch_t *watch, uint64_t first) {
    buffer_t outcome = {0};
    if (watch->poll) {
        rpc_compacted(&outcome, first);
    } else {
        event_begin(&self->note, watch, 2);
        pack_named(&self->note, "compacted", first);
        events_add(&self->note, (slice_t){NULL, 0}, 0);
        if (!note_send(self, watch)) {
            gateway_watch_ask(self, watch); /* storage will say the same again */
            return;
        }
    }
    gateway_watch_end(self, watch, &outcome);
    buffer_free(&outcome);
}

/* With `compacted` as well: who does not know `denied` begins anew, and is refused then. */
static void denied_tell(gateway_watches_t *self, watch_t *watch, slice_t why) {
    char text[LIMIT_PROBLEM_BYTES];
    buffer_t outcome = {0}, *note = &self->note;
    snprintf(text, sizeof text, "%.*s", (int) why.size, (const char *) why.data);
    if (watch->poll) {
        rpc_failure(&outcome, RPC_PERMISSION_DENIED, text);
    } else {
        event_begin(note, watch, 3);
        pack_named(note, "compacted", watch->next);
        events_add(note, (slice_t){NULL, 0}, 0);
        pack_str(note, "denied");
        pack_str(note, text);
        (void) note_send(self, watch);
    }
    gateway_watch_end(self, watch, &outcome);
    buffer_free(&outcome);
}

/* Ends a watch without credentials, because authentication was enabled. The client port is about to
 * close its connections, so a stream there is not told: a client that has credentials reconnects
 * with them and resumes its watch. The etcd port keeps its connections. */
static void anonymous_watch_end(gateway_watches_t *self, watch_t *watch) {
    static const char why[] = SENDER_NO_LOGIN_TEXT;
    if (watch->envelope->connection == CONNECTION_ETCD) {
        denied_tell(self, watch, (slice_t){(const uint8_t *) why, sizeof why - 1});
        return;
    }
    buffer_t outcome = {0};
    rpc_failure(&outcome, RPC_UNAVAILABLE, RPC_KEYS_ON_TEXT);
    gateway_watch_end(self, watch, &outcome);
    buffer_free(&outcome);
}

/* Ends the watches of the etcd port that began under another policy, also those that ask storage
 * for nothing because they have no credit. The port opens them again, if their clients may. */
static void anonymous_watches_end(gateway_watches_t *self) {
    etcd_policy_t before = self->policy;
    self->policy = gateway_policy(self->node);
    if (before == self->policy)
        return;
    watch_t *next;
    for (watch_t *watch = watches_first(self->table); watch; watch = next) {
        next = watches_next(self->table, watch);
        if (!gateway_etcd_excludes(self->node, watch->envelope))
            continue;
        watch->next = gateway_watch_next(self, watch);
        anonymous_watch_end(self, watch);
    }
}

/* ---- as it comes about ---- */

struct visit {
    gateway_watches_t *self;
    uint64_t revision;
    slice_t event;
    bool watched;
};

static void watch_fall_behind(gateway_watches_t *self, watch_t *watch, uint64_t revision) {
    watches_state_set(self->table, watch, WATCH_BEHIND);
    watch->next = watch->next > revision ? watch->next : revision;
    gateway_watch_ask(self, watch);
}

/* Counts a copy of events that is about to be made. One change may concern thousands of watches, so
 * a turn copies no more than may wait for clients. False: the watch must fall behind instead, and
 * is served from history at the pace of its client. */
static bool copy_allowed(gateway_watches_t *self, size_t size) {
    if (size <= GATEWAY_SMALL_BYTES)
        return true;
    if (self->copied_bytes >= shares_size(self->shares, POOL_UNSENT_BYTES))
        return false;
    self->copied_bytes += size;
    return true;
}

/* Gives a live watch the events of its group, or lets it fall behind. */
static void live_tell(gateway_watches_t *self, watch_t *watch, uint64_t next) {
    const watch_group_t *group = watch->group;
    slice_t events = {group->events.data, group->events.size};
    if (!copy_allowed(self, events.size) ||
        !events_tell(self, watch, events, group->event_count, next))
        watch_fall_behind(self, watch, group->event_first);
}

/* Watches of one group that share a notification to the etcd port (message/etcd_request.h). */
typedef struct audience {
    watch_t *watches[ETCD_SHARED_WATCHES];
    size_t count;
} audience_t;

/* Not if something is queued for its origin, because the notification would overtake that. */
static bool may_share(const watch_t *watch) {
    return !watch->poll && watch->credit && !watch->account->unsent && !watch->account->gone &&
           account_is_etcd(watch->account);
}

/* Returns false if it cannot be sent at once. It is never queued, because later messages for its
 * other origins would overtake it. */
static bool shared_send(gateway_watches_t *self, const audience_t *audience, uint64_t next) {
    const watch_t *first = audience->watches[0];
    const watch_group_t *group = first->group;
    buffer_t *note = &self->note;
    if (!copy_allowed(self, group->events.size))
        return false;
    event_begin(note, first, 3);
    pack_str(note, "also");
    pack_array(note, audience->count - 1);
    for (size_t i = 1; i < audience->count; i++)
        pack_uint(note, audience->watches[i]->id);
    events_add(note, (slice_t){group->events.data, group->events.size}, group->event_count);
    pack_named(note, "next", next);
    first->envelope->user = first->account->share->id;
    return !note->failed &&
           self->node->options.respond(self->node->options.hint, first->envelope,
                                       (slice_t){note->data, note->size}, NULL) == 0;
}

static void audience_tell(gateway_watches_t *self, audience_t *audience, uint64_t next) {
    bool sent = audience->count > 1 && shared_send(self, audience, next);
    for (size_t i = 0; i < audience->count; i++) {
        if (sent)
            watch_advance(self, audience->watches[i], next);
        else
            live_tell(self, audience->watches[i], next);
    }
    audience->count = 0;
}

/* Gives a group's events to its live watches, which then go on at `next`. */
static void group_tell(gateway_watches_t *self, watch_group_t *group, uint64_t next) {
    audience_t audience = {0};
    watch_t *later;
    for (watch_t *watch = TAILQ_FIRST(&group->watches); watch && group->event_count;
         watch = later) {
        later = TAILQ_NEXT(watch, in_group);
        if (watch->state != WATCH_LIVE || watch->next > group->event_last)
            continue;
        if (watch->next > group->event_first || group->events.failed)
            watch_fall_behind(self, watch, group->event_first);
        else if (may_share(watch))
            audience.watches[audience.count++] = watch;
        else
            live_tell(self, watch, next);
        if (audience.count == ETCD_SHARED_WATCHES ||
            (audience.count + 1) * group->events.size > ETCD_SHARED_BYTES)
            audience_tell(self, &audience, next);
    }
    audience_tell(self, &audience, next);
    buffer_reset(&group->events);
    group->event_count = 0;
}

static void group_visit(void *hint, watch_group_t *group) {
    struct visit *visit = hint;
    gateway_watches_t *self = visit->self;
    visit->watched = true;
    if (!group->live)
        return;
    if (!group->is_touched) {
        group->is_touched = true;
        SLIST_INSERT_HEAD(&self->touched, group, touched);
    }
    if (group->event_count && group->events.size >= LIMIT_EVENTS_BYTES &&
        visit->revision != group->event_last)
        group_tell(self, group, visit->revision);
    if (!group->event_count++)
        group->event_first = visit->revision;
    group->event_last = visit->revision;
    /* If the event lacks fields, the watches fall behind. Storage then loads it, or ends them. */
    if (!copy_allowed(self, visit->event.size) ||
        !event_append(&group->events, visit->event, group->filter.form))
        group->events.failed = true;
}

/* A user's rights can be revoked, and a client without credentials loses all with `key on`. */
static bool may_lose_access(const gateway_watches_t *self, const watch_t *watch) {
    sender_kind_t kind = watch->envelope->sender.kind;
    return kind == SENDER_USER || (kind == SENDER_ANYBODY && self->node->options.keys->file);
}

/* Storage is at `revision`, and what lies between is not told: those that it may concern ask. So do
 * those whose rights may be others now, because storage checks them with each question. */
static void live_jump(gateway_watches_t *self, uint64_t revision) {
    for (watch_t *watch = watches_first(self->table); watch;
         watch = watches_next(self->table, watch)) {
        watch->next = gateway_watch_next(self, watch);
        bool ahead = watch->next > revision && !may_lose_access(self, watch);
        watches_state_set(self->table, watch,
                          ahead && !watch->asked && !watch->queued && !watch->view ? WATCH_LIVE
                                                                                   : WATCH_BEHIND);
    }
    self->live = revision;
    self->live_known = true;
    for (watch_t *watch = watches_first(self->table); watch;
         watch = watches_next(self->table, watch))
        gateway_watch_ask(self, watch);
}

void gateway_changes(gateway_watches_t *self, const message_changes_t *changes) {
    batch_t batch;
    struct visit visit = {.self = self};
    anonymous_watches_end(self);
    self->heard_bytes += payload_size(changes->payload);
    if (self->heard_bytes >= PAST_HEARD_BYTES) {
        gateway_storage_notify(self, PAST_HEARD, self->heard_bytes);
        self->heard_bytes = 0;
    }
    if (!self->subscribed || batch_open(&batch, payload_slice(changes->payload)) != 0)
        return;
    if (!self->live_known || changes->after != self->live || !batch.count)
        live_jump(self, changes->after);
    while (batch_next(&batch, &visit.revision, &visit.event) == 1) {
        slice_t key;
        visit.watched = false;
        if (event_key(visit.event, &key) == 0)
            watches_match(self->table, key, group_visit, &visit);
        if (!visit.watched)
            gateway_watch_list_unwatched(self);
    }
    watch_group_t *group;
    while ((group = SLIST_FIRST(&self->touched)) != NULL) {
        SLIST_REMOVE_HEAD(&self->touched, touched);
        group_tell(self, group, changes->stamp.revision + 1);
        watches_events_given(self->table, group);
    }
    self->live = changes->stamp.revision;
}

/* ---- what was asked for ---- */

/* A page of first pairs. It is this watch's alone, so it is kept if it cannot be sent at once. */
static void pairs_take(gateway_watches_t *self, watch_t *watch, const past_answer_t *answer) {
    event_begin(&self->note, watch, 2);
    pack_str(&self->note, "pairs");
    pack_array(&self->note, answer->count);
    buffer_append(&self->note, answer->events.data, answer->events.size);
    pack_str(&self->note, "more");
    pack_bool(&self->note, answer->more);
    if (!note_send(self, watch)) {
        gateway_storage_notify(self, PAST_END, watch->view); /* the page is lost */
        compacted_tell(self, watch, self->live + 1);         /* it has to begin anew */
        return;
    }
    watch->credit--;
    heartbeat_plan(self, watch);
    if (!answer->more)
        watches_view_end(self->table, watch);
    gateway_watch_ask(self, watch);
}

/* A read error may pass, and damage is repaired from the log or from a peer. So the watch asks
 * again. But a node that is alone may never recover, and then its client has to begin anew. The
 * time is the node's and not the watch's, because each long poll is a new watch. */
static bool unreadable_wait(gateway_watches_t *self, watch_t *watch) {
    if (!self->unreadable_last_ms ||
        self->node->now_ms >= self->unreadable_last_ms + GATEWAY_READABLE_MS)
        self->unreadable_first_ms = self->node->now_ms;
    self->unreadable_last_ms = self->node->now_ms;
    if (self->node->now_ms >= self->unreadable_first_ms + GATEWAY_UNREADABLE_MS)
        return false;
    watch->share->ask_ms = self->node->now_ms + GATEWAY_NO_ROOM_MS;
    gateway_watch_ask(self, watch);
    return true;
}

static void past_take(gateway_watches_t *self, watch_t *watch, const past_answer_t *answer) {
    watch->asked = false;
    if (answer->denied.size && watch->envelope->sender.kind == SENDER_ANYBODY) {
        anonymous_watch_end(self, watch);
        return;
    }
    if (answer->denied.size) {
        denied_tell(self, watch, answer->denied);
        return;
    }
    if (answer->unreadable && unreadable_wait(self, watch))
        return;
    if (answer->compacted) {
        compacted_tell(self, watch, answer->compacted);
        return;
    }
    if (watch->view) {
        pairs_take(self, watch, answer);
        return;
    }
    bool poll = watch->poll;
    if (answer->count) {
        bool told = events_tell(self, watch, answer->events, answer->count, answer->next);
        if (!told)
            gateway_watch_ask(self, watch); /* or, without credit, when it can hear it */
        if (poll || !told)
            return;
    } else if (answer->next > watch->next) {
        watch->next = answer->next;
    }
    if (watch->next <= self->live) {
        gateway_watch_ask(self, watch);
        return;
    }
    watches_state_set(self->table, watch, WATCH_LIVE);
    if (watch->late)
        watch_idle(self, watch);
}

/* History begins at `first` now: those that wait for credit and are not reached any more end. */
void gateway_history_first(gateway_watches_t *self, uint64_t first) {
    if (first == self->history_first)
        return;
    self->history_first = first;
    watch_t *next;
    for (watch_t *watch = watches_first(self->table); watch && watches_count_behind(self->table);
         watch = next) {
        next = watches_next(self->table, watch);
        if (watch->state == WATCH_BEHIND && watch->next < first)
            compacted_tell(self, watch, first);
    }
}

/* Those that ask are refused by storage. The others would stay until their client has read. */
void gateway_events_strangers_end(gateway_watches_t *self) {
    static const char no_key[] =
        "the credentials of this connection were revoked: no user has the key any more";
    static const char no_name[] = "the user of this connection was removed";
    watch_t *next;
    for (watch_t *watch = watches_first(self->table); watch; watch = next) {
        next = watches_next(self->table, watch);
        const char *why = watch->account->sender.name_size ? no_name : no_key;
        if (share_is_unknown_users(watch->account->share) && !watch->asked && !watch->queued)
            denied_tell(self, watch, (slice_t){(const uint8_t *) why, strlen(why)});
    }
}

void gateway_past(gateway_watches_t *self, const message_outcomes_t *answers) {
    batch_t batch;
    uint64_t token;
    slice_t bytes;
    anonymous_watches_end(self);
    if (batch_open(&batch, payload_slice(answers->payload)) != 0)
        return;
    while (batch_next(&batch, &token, &bytes) == 1) {
        past_answer_t answer;
        watch_t *watch = watches_find(self->table, token);
        gateway_question_end(self, token);
        if (watch && watch->asked && past_answer_read(&answer, bytes) == 0)
            past_take(self, watch, &answer);
    }
}

/* ---- when nothing comes about ---- */

/* A poll whose time is up while it is behind hears of what there is: its answer is on the way. It
 * waits for that no longer than other requests do. */
static bool due_wait(gateway_watches_t *self, watch_t *watch) {
    if (!watch->poll || watch->state == WATCH_LIVE || watch->late)
        return false;
    watch->late = true;
    watches_due_set(self->table, watch, watch->due_ms + LIMIT_REQUEST_TIMEOUT_MS);
    return true;
}

void gateway_events_turn(gateway_watches_t *self) {
    watch_t *watch;
    self->copied_bytes = 0;
    anonymous_watches_end(self);
    while ((watch = watches_first_due(self->table)) != NULL && watch->due_ms <= self->node->now_ms)
        if (!due_wait(self, watch))
            watch_idle(self, watch);
}

/* libdrax answers `denied` by asking again, and is then sent to a member. */
void gateway_events_leave(gateway_watches_t *self) {
    for (watch_t *watch = watches_first(self->table), *next; watch; watch = next) {
        next = watches_next(self->table, watch);
        if (!watch->poll)
            denied_tell(self, watch, slice_of_text("this node has become a client instance"));
    }
}

void gateway_events_stop(gateway_watches_t *self) {
    for (watch_t *watch = watches_first(self->table); watch;
         watch = watches_next(self->table, watch))
        if (!watch->poll)
            watch_idle(self, watch);
}
