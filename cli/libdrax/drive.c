/* drive.c: calls, from their callers to the router and back.
 *
 * A thread that needs an outcome becomes the driver when there is none, and takes turns until it
 * has it; else it waits for the driver, which sees to everybody's calls. A driver that leaves hands
 * over to one of those who wait. So threads share the connection, and each other's calls go out at
 * once.
 *
 * The client's own thread never waits as the driver. It sleeps as a host's event loop does, and
 * takes a turn when something is due and nobody else drives. So a caller drives its own call, which
 * saves waking two threads. Unless drax_thread_start has asked for more, the thread wakes only for
 * the renewal of leases.
 *
 * A caller whose node is in this process first takes that node's turns (client_node_serve). It is
 * not the driver meanwhile, so that a sync that hangs holds up no other thread.
 *
 * Invariants
 *  1. Callbacks run with the lock free, from drax_poll, drax_process, drax_destroy and the thread
 *     that was started for them alone.
 *  2. A write is never more than CLIENT_WRITES_AHEAD after the oldest write without an outcome, so
 * the server still knows the answer of each write that may be sent again.
 *  3. While anybody waits, there is a driver, or the first of them has been woken to become it.
 *  4. A thread can be cancelled only before a call and in a wait, which then gives up its part.
 *     It cannot be cancelled within a callback.
 */
#include <assert.h>
#include <time.h>

#include "broker/base/clock.h"
#include "broker/thread.h"
#include "cli/libdrax/async/schedule.h"
#include "cli/libdrax/client.h"
#include "cli/libdrax/features/keeper.h"
#include "cli/libdrax/features/listing.h"
#include "cli/libdrax/options.h"
#include "cli/libdrax/runtime/cancel.h"
#include "cli/libdrax/watch.h"

static void turn(drax_t *self, uint64_t until_ms, bool look);
static void leave(drax_t *self);
static void step(drax_t *self, const void *what, uint64_t until_ms, bool first);
static int completed_deliver(drax_t *self);
static bool has_room(const drax_t *self, const call_spec_t *spec);

static void list_append(call_list_t *list, call_t *call) {
    call->previous = list->last;
    call->next = NULL;
    if (list->last)
        list->last->next = call;
    else
        list->first = call;
    list->last = call;
}

static void list_remove(call_list_t *list, call_t *call) {
    if (call->previous)
        call->previous->next = call->next;
    else
        list->first = call->next;
    if (call->next)
        call->next->previous = call->previous;
    else
        list->last = call->previous;
    call->previous = call->next = NULL;
}

/* ---- callers ---- */

bool client_call_done(const drax_t *self, const void *call) {
    (void) self;
    return ((const call_t *) call)->state == CALL_DONE;
}

bool client_callbacks_ready(const drax_t *self) {
    return self->completed.first || watches_ready(self) || keepers_ready(self);
}

/* Or another thread has made the last one, since there were so many `drains`. */
static bool callback_due(const drax_t *self, const void *drains) {
    return client_callbacks_ready(self) || self->drains != *(const uint64_t *) drains;
}

static bool room_made(const drax_t *self, const void *spec) {
    return has_room(self, spec);
}

/* As client_drive_until, where `reached` needs a `hint` other than `what`. */
static int drive_until(drax_t *self, client_reached_fn *reached, const void *hint, const void *what,
                       uint64_t until_ms) {
    unsigned interrupts = self->interrupts;
    int error = 0;
    for (bool first = true; error == 0 && !reached(self, hint); first = false) {
        if (self->interrupted || self->interrupts != interrupts)
            error = DRAX_ERR_INTERRUPTED;
        else if (!first && clock_now_ms() >= until_ms)
            error = DRAX_ERR_TIMEOUT;
        else
            error = client_refusal(self);
        if (error == 0)
            step(self, what, until_ms, first);
    }
    if (!self->driven)
        leave(self);
    return error;
}

static int room_await(drax_t *self, const call_spec_t *spec, uint64_t deadline_ms) {
    int error = self->interrupted ? DRAX_ERR_INTERRUPTED : 0;
    if (error == 0 && !has_room(self, spec))
        error = drive_until(self, room_made, spec, &self->pending, deadline_ms);
    if (error == DRAX_ERR_TIMEOUT)
        return detail_set(self, DRAX_ERR_UNAVAILABLE,
                          "not sent: earlier calls got no answer in time");
    return detail_set(self, error, NULL);
}

/* 5 s are a guess at what the caller has time for. On a narrow line, a value may need longer. */
static uint64_t unhurried_ms(const drax_t *self, const call_spec_t *spec) {
    bool chosen = self->timeout_chosen || options_timeout_ms(spec->options, 0) != 0;
    return chosen ? 0 : self->timeout_ms;
}

int client_call(drax_t *self, const call_spec_t *spec, drax_result_t **out) {
    if (out)
        *out = NULL;
    pthread_testcancel(); /* because the call may need no wait */
    uint64_t deadline_ms = client_deadline(options_timeout_ms(spec->options, self->timeout_ms));
    client_enter(self);
    call_t *call;
    int error = room_await(self, spec, deadline_ms);
    if (error == 0)
        error = detail_set(self, client_call_submit(self, spec, deadline_ms, &call), NULL);
    if (error == 0) {
        call->unhurried_ms = unhurried_ms(self, spec);
        error = client_call_await(self, call, out);
    }
    client_exit(self);
    return error;
}

typedef struct awaited {
    drax_t *client;
    call_t *call;
} awaited_t;

/* The call goes on without its caller. */
static void caller_cancelled(void *hint) {
    awaited_t *self = hint;
    client_lock(self->client);
    self->call->listing.take = NULL; /* its argument may end with the thread */
    if (self->call->state == CALL_DONE)
        call_destroy(&self->call);
    else
        self->call->settled = client_call_discard;
    client_exit(self->client);
}

int client_call_await(drax_t *self, call_t *call, drax_result_t **out) {
    int error;
    awaited_t awaited = {self, call};
    client_node_serve(self);
    pthread_cleanup_push(caller_cancelled, &awaited);
    do
        error = client_drive_until(self, client_call_done, call, call->deadline_ms);
    while (error == DRAX_ERR_TIMEOUT && clock_now_ms() < call->deadline_ms);
    pthread_cleanup_pop(0);
    if (error == DRAX_ERR_TIMEOUT) { /* the driver has not come to it yet */
        router_call_expire(self, call, clock_now_ms());
    } else if (error != 0 && call->parting) {
        call->settled = client_call_discard;
        client_flush(self);
        return detail_set(self, error, NULL);
    } else if (error != 0) {
        call_finish(call, error, drax_error_text(error), NULL);
        client_call_settle(self, call);
    }
    if (error != 0 && call->listing.paging && client_refusal(self) == 0)
        client_flush(self); /* sends the request that closes its view */
    else if (error != 0)
        client_nudge(self); /* the driver may be waiting for room */
    return client_call_end(self, call, out);
}

int client_call_end(drax_t *self, call_t *call, drax_result_t **out) {
    int error = detail_set(self, call->error, call->detail);
    if (out) {
        *out = call->result;
        call->result = NULL;
    }
    call_destroy(&call);
    return error;
}

int client_submit(drax_t *self, const call_spec_t *spec, drax_done_fn *done, void *arg) {
    if (!done)
        return client_fail(self, DRAX_ERR_USAGE);
    uint64_t deadline_ms = client_deadline(options_timeout_ms(spec->options, self->timeout_ms));
    client_enter(self);
    call_t *call;
    int error = detail_set(self, client_call_submit(self, spec, deadline_ms, &call), NULL);
    if (error == 0) {
        call->unhurried_ms = unhurried_ms(self, spec);
        call->done = done;
        call->arg = arg;
        self->submitted++;
        client_nudge(self);
    }
    client_exit(self);
    return error;
}

static bool is_cancelled(const call_t *call, const void *arg) {
    return call && call->done && call->arg == arg && !call->parting;
}

bool drax_cancel(drax_t *self, const void *arg) {
    client_enter(self);
    uint64_t outcomes = self->outcomes;
    for (drax_keeper_t *at = LIST_FIRST(&self->keepers.attempting), *next; at; at = next) {
        next = LIST_NEXT(at, of_attempting);
        if (is_cancelled(at->attempt, arg))
            at->abandon(at, DRAX_ERR_INTERRUPTED);
    }
    for (call_t *call = self->pending.first, *next; call; call = next) {
        next = call->next;
        if (!is_cancelled(call, arg))
            continue;
        call_finish(call, DRAX_ERR_INTERRUPTED, "the call was cancelled", NULL);
        client_call_settle(self, call);
    }
    bool ended = self->outcomes != outcomes;
    if (ended)
        client_flush(self);
    client_exit(self);
    return ended;
}

static size_t pending_count(const drax_t *self) {
    bool inside = callbacks_inside(&self->callbacks);
    return self->submitted + (inside ? 0 : callbacks_count(&self->callbacks, self));
}

/* With nothing that could call back, a loop that polls until 0 is to end at once, and one that
 * polls for ever is to sleep. */
static uint64_t poll_wait_ms(drax_t *self, uint64_t timeout_ms) {
    if (pending_count(self) > 0 || self->watches.with_callback > 0 || keepers_alive(self))
        return timeout_ms;
    uint64_t most_ms = self->called_back ? 0 : CLIENT_IDLE_POLL_MS;
    self->called_back = false;
    return timeout_ms < most_ms ? timeout_ms : most_ms;
}

int drax_poll(drax_t *self, uint64_t timeout_ms) {
    client_enter(self);
    uint64_t drains = self->drains;
    uint64_t until_ms = client_deadline(poll_wait_ms(self, timeout_ms));
    if (client_callbacks_ready(self) && !LIST_EMPTY(&self->keepers.all) &&
        client_refusal(self) == 0)
        client_flush(self); /* leases are renewed also while there is always more to call back */
    int error = drive_until(self, callback_due, &drains, NULL, until_ms);
    bool failed = error != 0 && error != DRAX_ERR_TIMEOUT;
    int count = failed ? detail_set(self, error, NULL) : completed_deliver(self);
    client_exit(self);
    return count;
}

int drax_fd(drax_t *self) {
    client_enter(self);
    int error = client_refusal(self);
    if (error == 0 && self->wakeup.host.fd < 0 && (error = wakeup_host_open(&self->wakeup)) == 0) {
        wakeup_done_set(&self->wakeup, client_callbacks_ready(self));
        wakeup_send(&self->wakeup); /* the first drax_process sets the timer */
    }
    int fd = error == 0 ? self->wakeup.host.fd : detail_set(self, error, NULL);
    client_exit(self);
    return fd;
}

/* What callbacks have submitted leaves now, which saves the host a round of its loop. The network
 * was looked at just before them, unless they took long. */
static void submitted_send(drax_t *self) {
    if (!self->wakeup.woken || self->driven || client_refusal(self) != 0)
        return;
    turn(self, 0, clock_now_ms() != self->turned_ms);
    leave(self);
}

int drax_process(drax_t *self) {
    client_enter(self);
    int error = detail_set(self, client_refusal(self), NULL);
    if (self->driven) {
        standby_yield(&self->wakeup.host, &self->wakeup);
    } else if (error == 0) {
        self->wakeup.processing = true;
        client_flush(self);
        self->wakeup.processing = false;
    }
    int count = error != 0 ? error : completed_deliver(self);
    if (count > 0)
        submitted_send(self);
    client_exit(self);
    return count;
}

size_t drax_pending(drax_t *self) {
    client_enter(self);
    size_t pending = pending_count(self);
    client_exit(self);
    return pending;
}

/* Whether the client's own thread is to see to the network, and not only to the next renewal. */
static bool thread_follows(const drax_t *self) {
    return self->threads_wanted > 0 || self->keepers.renewing > 0;
}

/* Says what is to wake that thread. While callers wait, one of them drives next (invariant 3). */
static void thread_plan(drax_t *self, uint64_t now_ms) {
    standby_t *thread = &self->wakeup.thread;
    if (thread->fd < 0 || self->closing)
        return;
    bool follows = thread_follows(self) && !self->waiters;
    standby_rest(thread, &self->wakeup, !follows);
    standby_timer_set(
        thread, follows ? router_next_ms(self) : timers_next_ms(&self->keepers.timers), now_ms);
}

void *client_thread_drive(void *client) {
    drax_t *self = client;
    client_enter(self);
    while (!self->closing) {
        if (self->driven)
            standby_yield(&self->wakeup.thread, &self->wakeup);
        else if (thread_follows(self) || clock_now_ms() >= timers_next_ms(&self->keepers.timers))
            client_flush(self);
        else
            thread_plan(self, clock_now_ms());
        client_exit(self);
        standby_wait(&self->wakeup.thread);
        client_enter(self);
    }
    client_exit(self);
    return NULL;
}

void *client_thread_call_back(void *client) {
    drax_t *self = client;
    client_enter(self);
    while (!self->closing) {
        while (!self->closing && !client_callbacks_ready(self))
            step(self, NULL, client_deadline(DRAX_FOREVER), false);
        if (!self->driven)
            leave(self);
        (void) completed_deliver(self);
    }
    client_exit(self);
    return NULL;
}

/* ---- the driver, and who waits for it ---- */

static void waiter_remove(waiter_t *waiter) {
    if (waiter->previous)
        waiter->previous->next = waiter->next;
    else
        waiter->client->waiters = waiter->next;
    if (waiter->next)
        waiter->next->previous = waiter->previous;
    (void) pthread_cond_destroy(&waiter->changed);
}

static void waiter_cancelled(void *waiter) {
    drax_t *client = ((waiter_t *) waiter)->client;
    waiter_remove(waiter);
    if (!client->driven)
        leave(client);
    client_exit(client);
}

static void waiter_wait(drax_t *self, const void *what, uint64_t until_ms) {
    waiter_t waiter = {.client = self, .what = what, .next = self->waiters};
    condition_init(&waiter.changed);
    if (self->waiters)
        self->waiters->previous = &waiter;
    self->waiters = &waiter;
    wakeup_send(&self->wakeup); /* the driver has a call to send, or a deadline to know of */
    pthread_cleanup_push(waiter_cancelled, &waiter);
    cancel_restore();
    (void) condition_wait(&waiter.changed, &self->lock, until_ms);
    cancel_defer();
    pthread_cleanup_pop(0);
    waiter_remove(&waiter);
}

static void driver_cancelled(void *client) {
    drax_t *self = client;
    client_lock(self);
    self->driven = false;
    leave(self);
    client_exit(self);
}

static void network_wait(drax_t *self, uint64_t wait_ms) {
    pthread_cleanup_push(driver_cancelled, self);
    client_exit(self);
    wakeup_wait(&self->wakeup, wait_ms);
    client_lock(self);
    pthread_cleanup_pop(0);
}

static void turn(drax_t *self, uint64_t until_ms, bool look) {
    self->driven = true;
    if (until_ms != 0) { /* it may wait, and the network's news is to wake nobody else */
        standby_rest(&self->wakeup.host, &self->wakeup, true);
        standby_rest(&self->wakeup.thread, &self->wakeup, true);
    }
    const unsigned interrupts = self->interrupts_told;
    const uint64_t wait_ms = router_turn(self, until_ms, look);
    if (wait_ms)
        network_wait(self, wait_ms);
    if (self->interrupts_told != interrupts) /* this turn has taken the news from a host's loop */
        wakeup_done_set(&self->wakeup, true);
    self->driven = false;
}

/* After the `first`, the wait of the turn before has looked at the network. */
static void step(drax_t *self, const void *what, uint64_t until_ms, bool first) {
    if (!self->driven)
        turn(self, until_ms, first);
    else
        waiter_wait(self, what, until_ms);
}

int client_drive_until(drax_t *self, client_reached_fn *reached, const void *what,
                       uint64_t until_ms) {
    return drive_until(self, reached, what, what, until_ms);
}

/* Sending is safe beside a driver, because a line is no socket. A client instance has sockets too. */
void client_node_serve(drax_t *self) {
    connection_t *own = &self->connections[0];
    const call_t *call = self->unsent;
    if (!own->line || !call || call->next || self->connection_count > 1 || self->interrupted)
        return;
    if (self->pending_count > 1) /* the node's own threads make larger batches of them */
        return;
    /* A disk that hangs must hold up neither a call with a short timeout, nor `status`. */
    const uint64_t now_ms = clock_now_ms(), line = own->hooks->id(own->line);
    const bool patient = call->deadline_ms >= now_ms + CLIENT_PATIENT_MS && !call->describes_node;
    router_send(self, now_ms);
    own->line_used = false;
    (void) pthread_mutex_unlock(&self->lock);
    self->node->flush(self->released_hint, line, patient ? EFFORT_SYNC : EFFORT_QUICK);
    (void) pthread_mutex_lock(&self->lock);
    if (!own->line || !own->hooks->is_readable(own->line))
        return;
    if (self->driven)
        wakeup_send(&self->wakeup);
    else
        turn(self, 0, false);
}

void client_nudge(drax_t *self) {
    if (self->driven || self->wakeup.host.fd >= 0 || self->threads_wanted > 0)
        wakeup_send(&self->wakeup);
}

void client_flush(drax_t *self) {
    if (self->driven) {
        wakeup_send(&self->wakeup);
        return;
    }
    turn(self, 0, true);
    leave(self);
}

/* Nobody drives now: one of those who wait is to, the host's event loop, or the client's thread. */
static void leave(drax_t *self) {
    if (self->waiters)
        (void) pthread_cond_signal(&self->waiters->changed);
    standby_rest(&self->wakeup.host, &self->wakeup, false);
    if (self->wakeup.host.fd >= 0)
        standby_timer_set(&self->wakeup.host, router_next_ms(self), self->turned_ms);
    thread_plan(self, self->turned_ms);
}

void client_waiters_tell(drax_t *self, const void *what) {
    notifiers_fire(&self->notifiers, what);
    for (waiter_t *waiter = self->waiters; waiter; waiter = waiter->next)
        if (waiter->what == what)
            (void) pthread_cond_signal(&waiter->changed);
}

void client_waiters_tell_all(drax_t *self) {
    for (waiter_t *waiter = self->waiters; waiter; waiter = waiter->next)
        (void) pthread_cond_signal(&waiter->changed);
}

/* ---- calls ---- */

static bool is_counted(const call_spec_t *spec) {
    return spec->kind == CALL_WRITE && !spec->session;
}

static bool seq_free(const drax_t *self) {
    const call_t *oldest = self->oldest_write;
    return !(oldest && self->seq + 1 - oldest->seq >= CLIENT_WRITES_AHEAD);
}

static bool has_room(const drax_t *self, const call_spec_t *spec) {
    if (spec->of_lock)
        return self->lock_call_count < (spec->patience_ms ? CLIENT_LOCK_WAITS : CLIENT_LOCK_SLOTS);
    return self->pending_count < CLIENT_SLOTS && (!is_counted(spec) || seq_free(self));
}

static size_t *count_of(drax_t *self, const call_t *call) {
    return call->of_lock ? &self->lock_call_count : &self->pending_count;
}

static void pending_append(drax_t *self, call_t *call) {
    list_append(&self->pending, call);
    if (!self->unsent)
        self->unsent = call;
    if (!self->oldest_write && call->seq != 0)
        self->oldest_write = call;
    schedule_call(self, call);
}

static void pending_unlink(drax_t *self, call_t *call) {
    timers_clear(&self->call_timers, &call->timer);
    if (self->unsent == call)
        self->unsent = call->next;
    while (self->oldest_write && (self->oldest_write == call || self->oldest_write->seq == 0))
        self->oldest_write = self->oldest_write->next;
    list_remove(&self->pending, call);
}

static void unawaited_send(drax_t *self, const call_spec_t *spec, connection_t *to) {
    call_t *call;
    if (client_call_submit(self, spec, client_deadline(self->timeout_ms), &call) != 0)
        return;
    call->pinned = to;
    call->settled = client_call_discard;
    client_nudge(self);
}

/* Puts a call among the pending; its msgid gives it a slot that no other call has. */
int client_call_submit(drax_t *self, const call_spec_t *spec, uint64_t deadline_ms, call_t **out) {
    bool counted = is_counted(spec);
    if (!spec->of_lock && client_refusal(self) != 0) /* locks are given back to the last */
        return client_refusal(self);
    if (!has_room(self, spec))
        return DRAX_ERR_FULL;
    uint32_t msgid = self->msgid + 1;
    while (self->slots[msgid % CLIENT_TABLE] || msgid == CALL_MSGID_NONE ||
           msgid >= CALL_MSGID_MEMBERS)
        msgid++;
    uint64_t seq = spec->session ? spec->session_seq : counted ? self->seq + 1 : 0;
    int error = call_new(out, spec, msgid, spec->session ? spec->session : &self->id, seq);
    if (error != 0)
        return error;
    if (spec->options && spec->options->all_pages &&
        !listing_begin(*out, spec->options, self->timeout_ms, unawaited_send)) {
        call_destroy(out);
        return DRAX_ERR_NO_MEMORY;
    }
    self->msgid = msgid;
    self->identity.used = self->identity.used || !(*out)->describes_node;
    if (counted)
        self->seq = seq;
    (*out)->deadline_ms = deadline_ms;
    self->slots[msgid % CLIENT_TABLE] = *out;
    pending_append(self, *out);
    ++*count_of(self, *out);
    return 0;
}

bool client_call_renumber(drax_t *self, call_t *call) {
    pending_unlink(self, call); /* the writes are listed in the order of their seqs */
    call->seq = seq_free(self) ? ++self->seq : 0;
    pending_append(self, call);
    return call->seq != 0;
}

static void pending_remove(drax_t *self, call_t *call) {
    assert(self->slots[call->msgid % CLIENT_TABLE] == call);
    self->slots[call->msgid % CLIENT_TABLE] = NULL;
    pending_unlink(self, call);
    --*count_of(self, call);
}

void client_call_settle(drax_t *self, call_t *call) {
    assert(call->state == CALL_DONE);
    if (call->continues && call->continues(self, call)) {
        self->unsent = self->pending.first; /* it keeps its place */
        schedule_call(self, call);
        return;
    }
    pending_remove(self, call);
    self->outcomes++;
    client_waiters_tell(self, &self->pending);
    if (call->done)
        client_call_complete(self, call);
    else if (call->settled)
        call->settled(self, call);
    else
        client_waiters_tell(self, call);
    if (self->futures.hooks)
        self->futures.hooks->admit(self);
}

void client_call_complete(drax_t *self, call_t *call) {
    if (self->futures.hooks && self->futures.hooks->take(self, call))
        return;
    list_append(&self->completed, call);
    wakeup_done_set(&self->wakeup, true);
    client_waiters_tell(self, NULL);
}

void client_call_discard(drax_t *self, call_t *call) {
    (void) self;
    call_destroy(&call);
}

/* Calls back for the first that has completed. The others stay in the list meanwhile, for other
 * threads, and for a callback that polls. */
static void call_deliver(drax_t *self) {
    call_t *call = self->completed.first;
    callback_t callback;
    list_remove(&self->completed, call);
    self->submitted--;
    (void) detail_set(self, call->error, call->detail);
    callback_begin(&self->callbacks, &callback, self);
    client_exit(self);
    call->done(call->arg, call->error, call->detail, call->result);
    call_destroy(&call);
    client_enter(self);
    callback_end(&self->callbacks, &callback);
    if (self->submitted > 0)
        return;
    self->drains++;
    client_waiters_tell(self, NULL);
    if (self->driven)
        wakeup_send(&self->wakeup);
}

/* Calls back for all that has completed. */
static int completed_deliver(drax_t *self) {
    int count = 0;
    for (size_t most = self->submitted; most > 0 && self->completed.first; most--, count++)
        call_deliver(self);
    count += keepers_deliver(self);
    count += watches_deliver(self);
    self->called_back = self->called_back || count > 0;
    /* Of all kinds, at the end: meanwhile another thread may have received more of any. */
    wakeup_done_set(&self->wakeup, client_callbacks_ready(self));
    return count;
}

/* ---- the end ---- */

static void pending_close(drax_t *self, bool parting_too) {
    for (call_t *call = self->pending.first, *next; call; call = next) {
        next = call->next;
        if (call->parting && !parting_too)
            continue;
        call_finish(call, DRAX_ERR_CLOSED, NULL, NULL);
        client_call_settle(self, call);
    }
}

static void completed_close(drax_t *self) {
    while (self->completed.first)
        call_deliver(self);
}

void client_calls_close(drax_t *self) {
    for (drax_keeper_t *at; (at = LIST_FIRST(&self->keepers.attempting)) != NULL;)
        at->abandon(at, DRAX_ERR_CLOSED);
    pending_close(self, false);
    completed_close(self);
    uint64_t until_ms = client_deadline(CLIENT_PARTING_MS);
    while (self->pending.first && clock_now_ms() < until_ms)
        turn(self, until_ms, true);
    do {
        pending_close(self, true);
        completed_close(self);
    } while (self->pending.first); /* a callback has released a lock */
}

void client_calls_disown(drax_t *self) {
    for (call_t *call; (call = self->pending.first) != NULL; call_destroy(&call))
        pending_remove(self, call);
    for (call_t *call; (call = self->completed.first) != NULL; call_destroy(&call))
        list_remove(&self->completed, call);
    self->submitted = 0;
}
