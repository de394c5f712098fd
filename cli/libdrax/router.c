/* router.c: opens and closes connections, sends calls, and takes what comes back.
 *
 * All calls go to `current`. A connection that fails, or whose node answers UNAVAILABLE or TIMEOUT,
 * moves `current` on to the next endpoint; answers to what was sent before are still taken from the
 * old one while it stands. One that stands and does not serve is left for one that does:
 * failover.h.
 * Learned endpoints take part only while the given ones fail: discovery.h. Nodes of other clusters
 * take no part: identity.h.
 * This file acts. selection.h chooses the endpoints, schedule.h the times, and trouble.h the texts.
 *
 * Invariants
 *  1. A call is SENT on a connection that is READY; when that goes, the call is WAITING or DONE.
 *  2. A turn in which nothing fails visits only the calls that are new, answered or due.
 *  3. Every wait ends by the earliest deadline, retry, attempt or connection timer.
 */
#include <stdio.h>

#include "broker/base/clock.h"
#include "broker/error.h"
#include "cli/libdrax/async/schedule.h"
#include "cli/libdrax/client.h"
#include "cli/libdrax/endpoints/discovery.h"
#include "cli/libdrax/endpoints/failover.h"
#include "cli/libdrax/endpoints/identity.h"
#include "cli/libdrax/endpoints/selection.h"
#include "cli/libdrax/endpoints/trouble.h"
#include "cli/libdrax/features/keeper.h"
#include "cli/libdrax/result.h"
#include "cli/libdrax/runtime/context.h"
#include "cli/libdrax/watch.h"

static const char CLIENT_INSTANCE_TEXT[] = "the node is a client instance, which has no data";

static void network_read(drax_t *self, uint64_t now_ms);
static void answers_take(drax_t *self, connection_t *connection, uint64_t now_ms);
static const char *answer_take(drax_t *self, connection_t *connection, zmq_msg_t *message,
                               uint64_t now_ms);
static void connection_lost(drax_t *self, connection_t *connection, const char *trouble,
                            uint64_t now_ms);
static void timers_run(drax_t *self, uint64_t now_ms);
static void connections_keep(drax_t *self, uint64_t now_ms);
static void connections_compare(drax_t *self, uint64_t now_ms);
static void connections_follow(drax_t *self, uint64_t now_ms);
static void connections_retire(drax_t *self, uint64_t now_ms);
static void calls_end(drax_t *self);
static void cancel_send(call_t *call, uint64_t now_ms);
static bool network_readable(drax_t *self);

/* A signal handler can wake the driver alone, which tells the others. */
static void interrupts_tell(drax_t *self) {
    unsigned interrupts = self->interrupts;
    if (interrupts == self->interrupts_told)
        return;
    self->interrupts_told = interrupts;
    self->outcomes++;
    client_waiters_tell_all(self);
}

uint64_t router_turn(drax_t *self, uint64_t until_ms, bool look) {
    uint64_t now_ms = clock_now_ms();
    uint64_t outcomes = self->outcomes;
    self->turned_ms = now_ms;
    if (look)
        wakeup_wait(&self->wakeup, 0);
    wakeup_take(&self->wakeup);
    interrupts_tell(self);
    network_read(self, now_ms);
    timers_run(self, now_ms);
    connections_compare(self, now_ms);
    connections_retire(self, now_ms);
    keepers_turn(self);
    watches_ask(self);
    connections_keep(self, now_ms);
    connections_follow(self, now_ms);
    discovery_turn(self, now_ms);
    router_send(self, now_ms);
    watches_send(self);
    connection_flush(&self->connections[0], self->released_hint);
    if (self->outcomes != outcomes || network_readable(self))
        return 0;
    uint64_t next_ms = schedule_next_ms(self, now_ms);
    if (next_ms > until_ms)
        next_ms = until_ms;
    return next_ms > now_ms ? next_ms - now_ms : 0;
}

uint64_t router_next_ms(drax_t *self) {
    return network_readable(self) ? 0 : schedule_next_ms(self, self->turned_ms);
}

static bool network_readable(drax_t *self) {
    bool readable = false;
    for (size_t i = 0; i < self->connection_count && !readable; i++)
        readable = connection_readable(&self->connections[i]);
    return readable;
}

/* ---- keys that do not fit ---- */

static void calls_deny(drax_t *self, const char *detail) {
    while (self->pending.first) {
        call_t *call = self->pending.first;
        call_deny(call, detail);
        client_call_settle(self, call);
    }
}

/* True: the credentials file has another key by now. */
static bool key_outdated(drax_t *self, const connection_t *connection) {
    discovery_reload(self);
    return curve_compare(&connection->own_key, &connection->ticket->own.public_key) != 0;
}

static void connection_down(drax_t *self, connection_t *connection, uint64_t now_ms) {
    bool ready = connection->state == CONNECTION_READY;
    size_t current = self->current;
    if (!ready && !connection->promising)
        identity_found(connection, FOUND_NOTHING, now_ms);
    connection_lost(self, connection, trouble_down(self, connection), now_ms);
    if (connection->promising)
        self->current = current;
    else if (trouble_refusals_note(self))
        calls_deny(self, self->trouble); /* nobody needs to wait for a deadline */
}

/* ---- which cluster a node is in ---- */

/* Gives up the connections that became READY before the client was bound to its present cluster,
 * unless their nodes have reported that cluster. */
static void untrusted_drop(drax_t *self, uint64_t now_ms) {
    for (size_t i = 0; i < self->connection_count; i++) {
        connection_t *connection = &self->connections[i];
        if (connection->state == CONNECTION_READY && !identity_trusts(self, connection))
            connection_lost(self, connection, NULL, now_ms);
    }
}

/* The client has moved to another cluster, where revisions and lease ids may mean something else,
 * and a write could be applied a second time. A request for a lock simply queues there. */
static void old_cluster_end(drax_t *self, const drax_field_t *status) {
    static const char why[] = "the cluster was restored or rebuilt";
    keepers_lose(self, why);
    watches_compacted(self, why, drax_field_uint(drax_field_find(status, "revision")) + 1);
    for (call_t *call = self->pending.first, *next; call; call = next) {
        next = call->next;
        if (call->of_lock && (call->kind != CALL_WRITE || call->parting))
            call_finish(call, DRAX_ERR_LOCK_LOST, why, NULL);
        else if ((!call->of_lock && call->kind != CALL_READ && call->unknown) || call->continued)
            call_expire(call, why);
        if (call->state == CALL_DONE)
            client_call_settle(self, call);
    }
}

/* A node that denies `status` would deny every call. But it may be another cluster's, so the calls
 * are not sent to it, and fail only if no other node can serve them. */
static const char *status_refused(drax_t *self, connection_t *connection, const answer_t *answer,
                                  uint64_t now_ms) {
    identity_found(connection, FOUND_REFUSAL, now_ms);
    if (answer->error != DRAX_ERR_PERMISSION_DENIED)
        return "the node refused to report its status";
    if (key_outdated(self, connection))
        return "the credentials have changed";
    if (!selection_others_may_serve(self, connection, now_ms))
        calls_deny(self, answer->detail);
    return "permission denied";
}

/* NULL, or why the connection must be given up. */
static const char *status_take(drax_t *self, connection_t *connection, const answer_t *answer,
                               uint64_t now_ms) {
    bool ready = connection->state == CONNECTION_READY;
    connection->asking = false;
    if (answer->error != 0)
        return ready ? NULL : status_refused(self, connection, answer, now_ms);
    const drax_field_t *whole = drax_result_map(answer->result);
    const drax_field_t *status = discovery_status(self, connection, whole);
    if (!status)
        return NULL;
    if (status != whole && connection->origin != ORIGIN_GIVEN)
        return CLIENT_INSTANCE_TEXT;
    identity_verdict_t verdict = identity_judge(self, connection, status, now_ms);
    if (verdict == IDENTITY_OTHER)
        return "the node is not in this client's cluster";
    if (verdict == IDENTITY_OPEN)
        return NULL;
    untrusted_drop(self, now_ms);
    if (verdict == IDENTITY_MOVED)
        old_cluster_end(self, status);
    if (!ready)
        connection_admit(connection);
    discovery_answered(self, connection, status, verdict != IDENTITY_SAME, now_ms);
    return status != whole && discovery_moves_on(self, connection) ? CLIENT_INSTANCE_TEXT : nullptr;
}

/* The errors from DRAX_ERR_KEY_NOT_FOUND to DRAX_ERR_COMPACTED are answers of the store too. */
static void served_note(drax_t *self, connection_t *connection, const call_t *call, int error,
                        uint64_t now_ms) {
    bool of_store = error == 0 || (error <= DRAX_ERR_KEY_NOT_FOUND && error >= DRAX_ERR_COMPACTED);
    if (self->identity.bound || !of_store || call->describes_node)
        return;
    if (identity_served(self, connection))
        discovery_ask(self, connection, now_ms);
    untrusted_drop(self, now_ms);
}

/* ---- what has come ---- */

static void network_read(drax_t *self, uint64_t now_ms) {
    for (size_t i = 0; i < self->connection_count; i++) {
        connection_t *connection = &self->connections[i];
        if (connection->state == CONNECTION_IDLE)
            continue;
        answers_take(self, connection, now_ms);
        if (connection->state == CONNECTION_IDLE)
            continue;
        switch (connection_event(connection, now_ms)) {
        case CONNECTION_QUIET:
            break;
        case CONNECTION_UP:
            discovery_ask(self, connection, now_ms);
            break;
        case CONNECTION_DOWN:
            connection_down(self, connection, now_ms);
            break;
        }
    }
}

static void answers_take(drax_t *self, connection_t *connection, uint64_t now_ms) {
    zmq_msg_t message;
    for (size_t i = 0; i < CLIENT_TURN_MESSAGES; i++) {
        if (!connection_receive(connection, &message))
            return;
        const char *trouble = answer_take(self, connection, &message, now_ms);
        if (trouble) {
            connection_lost(self, connection, trouble, now_ms);
            return;
        }
    }
}

/* The client returns to a preferred endpoint as soon as that serves again. */
static void probe_answered(drax_t *self, connection_t *connection, int error, uint64_t now_ms) {
    failover_probe_answered(self, connection, error, now_ms);
    bool served = error != DRAX_ERR_UNAVAILABLE && error != DRAX_ERR_TIMEOUT;
    if (served && discovery_prefers(self, connection) && discovery_in_use(self))
        self->current = (size_t) (connection - self->connections);
}

static void connection_refused(drax_t *self, connection_t *connection, uint64_t now_ms) {
    discovery_refused(self, connection, now_ms);
    connection->failed = true;
    selection_leave(self, connection);
}

/* For a call that is WAITING again. It keeps its place among the others. */
static void call_requeue(drax_t *self, call_t *call) {
    self->unsent = self->pending.first;
    schedule_call(self, call);
}

/* NULL, or why the connection is of no use any more. */
static const char *answer_take(drax_t *self, connection_t *connection, zmq_msg_t *message,
                               uint64_t now_ms) {
    answer_t answer;
    answer_kind_t kind = answer_decode(&answer, message);
    if (kind == ANSWER_IGNORED)
        return NULL;
    /* It may have been an answer that its call waits for, or an event that its watch would miss: on
     * a new connection both are asked for again. */
    if (kind == ANSWER_NO_MEMORY)
        return "out of memory while reading the response";
    if (kind == ANSWER_MALFORMED)
        return "the response is not in the Drax protocol";
    if (kind == ANSWER_OK && answer.msgid == CALL_MSGID_MEMBERS) {
        const char *trouble = status_take(self, connection, &answer, now_ms);
        drax_result_destroy(&answer.result);
        return trouble;
    }
    self->trouble[0] = '\0';
    connection->heard = true;
    if (kind == ANSWER_EVENT) {
        watches_receive(self, connection, &answer, now_ms);
        return NULL;
    }
    if (answer.msgid == CALL_MSGID_PROBE)
        probe_answered(self, connection, answer.error, now_ms);
    call_t *call = self->slots[answer.msgid % CLIENT_TABLE];
    if (!call || call->msgid != answer.msgid || call->on != connection) {
        drax_result_destroy(&answer.result); /* of a call that has ended */
        return NULL;
    }
    if (answer.error == DRAX_ERR_UNAVAILABLE || answer.error == DRAX_ERR_TIMEOUT) {
        connection_refused(self, connection, now_ms);
        if (self->failover.better == &self->connections[self->current])
            call->sent_ms = now_ms; /* the next attempt will not take as long as this one */
        const bool lacks_secret = discovery_lacks_secret(self);
        call_refused(call, answer.error, lacks_secret ? self->discovery.trouble : answer.detail,
                     now_ms);
    } else if (answer.error == DRAX_ERR_PERMISSION_DENIED) {
        if (key_outdated(self, connection))
            return "the credentials have changed";
        call_deny(call, answer.detail);
    } else {
        if (answer.error == 0 && call->needs_majority)
            failover_served(self, connection, now_ms);
        served_note(self, connection, call, answer.error, now_ms);
        if (!call->describes_node || !self->discovery.forwards) /* its node only answers those */
            connection->failed = false;
        call->answered_by = connection;
        call->compacted = answer.compacted;
        call_finish(call, answer.error, answer.detail, answer.result);
    }
    if (call->state == CALL_DONE)
        client_call_settle(self, call);
    else
        call_requeue(self, call);
    return NULL;
}

static void connection_lost(drax_t *self, connection_t *connection, const char *trouble,
                            uint64_t now_ms) {
    /* Messages are about the addresses that the user knows, or those that were in use. */
    if (trouble && (connection->origin == ORIGIN_GIVEN || connection->state == CONNECTION_READY))
        snprintf(self->trouble, sizeof self->trouble, "%.200s: %s",
                 self->target.local ? self->target.path : connection->address, trouble);
    identity_lost(self, connection, now_ms);
    connection_fail(connection, now_ms);
    if (trouble)
        identity_explain(self);
    failover_lost(self, connection);
    selection_leave(self, connection);
    watches_lost(self, connection);
    for (call_t *call = self->pending.first, *next; call; call = next) {
        next = call->next;
        if (call->on != connection)
            continue;
        call_lost(call, now_ms);
        if (call->state == CALL_DONE)
            client_call_settle(self, call);
        else
            call_requeue(self, call);
    }
}

void router_call_expire(drax_t *self, call_t *call, uint64_t now_ms) {
    trouble_call_expire(self, call, now_ms);
    client_call_settle(self, call);
}

static void call_timer_run(drax_t *self, call_t *call, uint64_t now_ms) {
    if (now_ms >= call->deadline_ms) {
        router_call_expire(self, call, now_ms);
    } else if (call->state == CALL_SENT && now_ms >= schedule_attempt_end(call)) {
        connection_lost(self, call->on, trouble_silence(call, now_ms), now_ms);
    } else {
        cancel_send(call, now_ms);
        schedule_call_again(self, call, now_ms);
    }
}

/* Deadlines of calls, and connections that have been silent or opening for too long. */
static void timers_run(drax_t *self, uint64_t now_ms) {
    for (size_t i = 0; i < self->connection_count; i++) {
        connection_t *connection = &self->connections[i];
        uint64_t moved_ms = connection->liveness.progress_ms;
        if (connection->state == CONNECTION_READY && !liveness_check(&connection->liveness, now_ms))
            connection_lost(self, connection, "the node stopped responding", now_ms);
        else if (connection->liveness.progress_ms != moved_ms)
            schedule_deadlines_extend(self, connection);
    }
    for (call_t *call; (call = timers_due(&self->call_timers, now_ms)) != NULL;)
        call_timer_run(self, call, now_ms);
    connection_t *mute = watches_mute(self, now_ms);
    if (mute)
        connection_lost(self, mute, "a watch stopped responding", now_ms);
    for (size_t i = 0; i < self->connection_count; i++) {
        connection_t *connection = &self->connections[i];
        if (connection->state == CONNECTION_OPENING &&
            now_ms >= connection->opened_ms + CLIENT_CONNECT_MS) {
            identity_found(connection, FOUND_NOTHING, now_ms);
            connection_lost(self, connection, trouble_opening(connection), now_ms);
        }
    }
}

/* False: the context was shut down. */
static bool connection_begin(drax_t *self, connection_t *connection, uint64_t now_ms) {
    discovery_reload(self); /* a key or an address that has left the file is used no more */
    if (connection->origin == ORIGIN_NONE)
        return true;
    if (connection->origin == ORIGIN_LEARNED && discovery_lacks_secret(self)) {
        connection_lost(self, connection, nullptr, now_ms);
        return true;
    }
    /* ZeroMQ would report this shortage as if the node were down. */
    if (!context_descriptors_free(CLIENT_CONNECTION_DESCRIPTORS)) {
        connection_lost(self, connection, "out of file descriptors", now_ms);
        return true;
    }
    connection->checked = self->identity.bound || connection->origin != ORIGIN_GIVEN;
    int rc = connection_open(connection, self->context, self->wakeup.network_fd, now_ms);
    if (rc == 0 && self->node && connection == &self->connections[0])
        rc = connection_line_open(connection, self->node, self->released_hint, self->wakeup.wake_fd);
    if (rc == DRAX_EAGAIN)
        identity_found(connection, FOUND_NOTHING, now_ms);
    if (rc == DRAX_ENOTFOUND)
        calls_end(self);
    else if (rc != 0)
        connection_lost(self, connection,
                        rc == DRAX_EAGAIN ? "cannot connect" : "cannot create a socket", now_ms);
    return rc != DRAX_ENOTFOUND;
}

/* Is all that it has of the kind that cannot be sent again? Then its answer is worth the wait. */
static bool connection_irreplaceable(const drax_t *self, const connection_t *connection) {
    bool any = false;
    for (const call_t *call = self->pending.first; call; call = call->next) {
        if (call->on == connection && call->kind != CALL_ADMIN)
            return false;
        any = any || call->on == connection;
    }
    return any;
}

static void connections_compare(drax_t *self, uint64_t now_ms) {
    const connection_t *better = failover_turn(self, now_ms);
    for (size_t i = 0; i < self->connection_count; i++) {
        connection_t *connection = &self->connections[i];
        if (better && connection == self->failover.suspect &&
            !connection_irreplaceable(self, connection))
            connection_lost(self, connection, "the node is not serving requests", now_ms);
        if (selection_may_open(connection, now_ms) && failover_searches(self, now_ms))
            (void) connection_begin(self, connection, now_ms);
    }
    if (better)
        self->current = (size_t) (better - self->connections);
}

/* Sees to it that `current` is READY, or will be, as long as there is something to do. */
static void connections_keep(drax_t *self, uint64_t now_ms) {
    if (!selection_busy(self, now_ms))
        return;
    for (size_t tries = 0; tries <= self->connection_count; tries++) { /* one may only reload */
        connection_t *closed = selection_advance(self, now_ms);
        if (!closed || !connection_begin(self, closed, now_ms))
            return;
    }
}

/* Opens the other endpoints when the preferred ones fail, and those again from time to time while
 * another is in use. A client that forwards also needs its own node, which names the members. */
static void connections_follow(drax_t *self, uint64_t now_ms) {
    const bool forwards = self->discovery.forwards, due = discovery_due(self, now_ms);
    const bool stranded = selection_stranded(self, now_ms);
    const bool returns = discovery_in_use(self) && (due || (forwards && self->pending.first));
    for (size_t i = 0; (stranded || returns || due) && i < self->connection_count; i++) {
        connection_t *connection = &self->connections[i];
        const bool wanted = discovery_prefers(self, connection)  ? returns
                            : connection->origin == ORIGIN_GIVEN ? due
                                                                 : stranded;
        if (wanted && selection_may_open(connection, now_ms))
            (void) connection_begin(self, connection, now_ms);
    }
}

static bool carries_calls(const drax_t *self, const connection_t *connection) {
    const call_t *call = self->pending.first;
    while (call && call->on != connection)
        call = call->next;
    return call != NULL;
}

/* Closes the connections to addresses that are no longer listed, and the learned ones that a
 * settled client does not use. Their watches move. */
static void connections_retire(drax_t *self, uint64_t now_ms) {
    const bool settled = selection_is_settled(self);
    for (size_t i = 0; i < self->connection_count; i++) {
        connection_t *connection = &self->connections[i];
        bool needed = connection->origin == ORIGIN_GIVEN || discovery_prefers(self, connection) ||
                      (connection->origin == ORIGIN_LEARNED && (!settled || i == self->current));
        if (!needed && connection->state != CONNECTION_IDLE && !carries_calls(self, connection))
            connection_lost(self, connection, NULL, now_ms);
    }
}

/* The context was shut down: nothing can be sent or received any more. */
static void calls_end(drax_t *self) {
    while (self->pending.first) {
        call_t *call = self->pending.first;
        call_expire(call, "the ZeroMQ context was shut down");
        client_call_settle(self, call);
    }
}

/* Sends every call that is due, in the order of submission, until the connection takes no more: it
 * tells when it does. */
void router_send(drax_t *self, uint64_t now_ms) {
    if (self->connections[self->current].state != CONNECTION_READY)
        return;
    for (call_t *call = self->unsent; call; call = call->next) {
        if (call->state != CALL_WAITING || now_ms < call->due_ms)
            continue;
        connection_t *to = selection_destination(self, call);
        if (!to)
            continue;
        if (connection_send(to, (slice_t){call->request.data, call->request.size}) != 0)
            break;
        call->state = CALL_SENT;
        call->on = to;
        call->cancel_sent = false;
        call->sent_ms = now_ms;
        if (call->first_sent_ms == 0)
            call->first_sent_ms = now_ms;
        cancel_send(call, now_ms);
        schedule_call(self, call);
    }
    while (self->unsent && self->unsent->state != CALL_WAITING)
        self->unsent = self->unsent->next;
}

/* Sends lock_cancel if the request is to wait no longer. */
static void cancel_send(call_t *call, uint64_t now_ms) {
    if (!schedule_cancel_planned(call) || now_ms < call->cancel_ms)
        return;
    buffer_t cancel = {0};
    call_head_pack(&cancel, CALL_MSGID_NONE, "lock_cancel", 1);
    pack_uint(&cancel, call->msgid);
    call->cancel_sent =
        !cancel.failed && connection_send(call->on, (slice_t){cancel.data, cancel.size}) == 0;
    buffer_free(&cancel);
}
