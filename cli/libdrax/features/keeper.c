/* keeper.c: see keeper.h. */
#include "cli/libdrax/features/keeper.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "cli/libdrax/options.h"

/* A smaller change of the difference between the two clocks is not taken for a sleep. */
#define SLEEP_MIN_MS 10

static void renewed(drax_t *client, call_t *call);

/* ---- the local deadline ---- */

/* The lease runs out while this machine sleeps, but CLOCK_MONOTONIC stands still. */
static bool in_time(const drax_keeper_t *self, uint64_t now_ms) {
    return now_ms < self->valid_ms && clock_boot_ms() < self->awake_ms;
}

static bool running(const drax_keeper_t *self) {
    return self->state == KEEPER_CONFIRMING || self->state == KEEPER_ALIVE;
}

bool keeper_alive(const drax_keeper_t *self) {
    return self->state == KEEPER_ALIVE && in_time(self, clock_now_ms());
}

/* Sets or clears the timer, after a change of the state, the renewal or one of the times. */
static void schedule(drax_keeper_t *self) {
    timers_t *timers = &self->client->keepers.timers;
    if (!running(self)) {
        timers_clear(timers, &self->timer);
        return;
    }
    uint64_t boot_ms = clock_boot_ms();
    uint64_t at_ms = client_deadline(self->awake_ms > boot_ms ? self->awake_ms - boot_ms : 0);
    at_ms = MIN_OF(at_ms, self->valid_ms);
    if (!self->renewal && !self->client->closing)
        at_ms = MIN_OF(at_ms, self->renew_ms);
    timers_set(timers, &self->timer, self, at_ms);
}

static void state_set(drax_keeper_t *self, keeper_state_t state) {
    assert(self->state != KEEPER_ALIVE || self->client->keepers.alive > 0);
    self->client->keepers.alive -= self->state == KEEPER_ALIVE;
    self->client->keepers.alive += state == KEEPER_ALIVE;
    self->state = state;
    schedule(self);
}

static void lost_due_set(drax_keeper_t *self, bool due) {
    if (due && !self->lost_due)
        TAILQ_INSERT_TAIL(&self->client->keepers.lost, self, of_lost);
    else if (!due && self->lost_due)
        TAILQ_REMOVE(&self->client->keepers.lost, self, of_lost);
    self->lost_due = due;
}

static int lost_error(const drax_keeper_t *self) {
    return self->lock ? DRAX_ERR_LOCK_LOST : DRAX_ERR_LEASE_NOT_FOUND;
}

static void expire(drax_keeper_t *self) {
    char detail[CLIENT_DETAIL_BYTES];
    snprintf(detail, sizeof detail, "the %s could not be renewed in time%s%.200s",
             self->lock ? "lock" : "lease", self->detail[0] ? ": " : "", self->detail);
    bool unconfirmed = self->state == KEEPER_CONFIRMING && !self->lock;
    keeper_fail(self, unconfirmed ? DRAX_ERR_TIMEOUT : lost_error(self), detail);
}

/* ---- attempts ---- */

int keeper_attempt_begin(drax_keeper_t *self, drax_done_fn *done, void *arg) {
    drax_t *client = self->client;
    if (self->attempt || keeper_alive(self))
        return detail_set(client, DRAX_ERR_USAGE,
                          self->lock ? "the lock is already held or requested"
                                     : "the keeper is already running");
    if (self->state == KEEPER_ALIVE) /* no turn has been taken since the deadline */
        expire(self);
    int error = detail_set(client, client_refusal(client), NULL);
    if (error == 0)
        error = client_threads_start(client, 1);
    if (error != 0)
        return error;
    if (!(self->attempt = calloc(1, sizeof *self->attempt)))
        return detail_set(client, DRAX_ERR_NO_MEMORY, NULL);
    self->attempt->done = done;
    self->attempt->arg = arg;
    client->submitted += done != NULL;
    LIST_INSERT_HEAD(&client->keepers.attempting, self, of_attempting);
    lost_due_set(self, false);
    if (done) /* otherwise the caller drives next */
        client_nudge(client);
    return 0;
}

static call_t *attempt_take(drax_keeper_t *self) {
    call_t *attempt = self->attempt;
    if (attempt)
        LIST_REMOVE(self, of_attempting);
    self->attempt = NULL;
    return attempt;
}

void keeper_attempt_undo(drax_keeper_t *self) {
    assert(self->attempt);
    call_t *attempt = attempt_take(self);
    self->client->submitted -= attempt->done != NULL;
    call_destroy(&attempt);
}

/* Takes `result` over. */
static void attempt_end(drax_keeper_t *self, int error, drax_result_t *result) {
    assert(self->attempt);
    call_t *attempt = attempt_take(self);
    attempt->lease = error == 0 ? self->lease : 0;
    call_finish(attempt, error, self->detail, result);
    if (attempt->done)
        client_call_complete(self->client, attempt);
    else
        client_waiters_tell(self->client, attempt);
}

typedef struct awaited {
    drax_keeper_t *keeper;
    call_t *attempt;
} awaited_t;

static void caller_cancelled(void *hint) {
    awaited_t *self = hint;
    client_lock(self->keeper->client);
    if (self->attempt->state != CALL_DONE)
        self->keeper->abandon(self->keeper, DRAX_ERR_INTERRUPTED);
    call_destroy(&self->attempt);
    client_flush(self->keeper->client);
    client_exit(self->keeper->client);
}

int keeper_attempt_await(drax_keeper_t *self, drax_result_t **out, uint64_t *lease) {
    drax_t *client = self->client;
    call_t *attempt = self->attempt; /* after its end, another thread may begin the next one */
    awaited_t awaited = {self, attempt};
    int error;
    client_node_serve(client);
    pthread_cleanup_push(caller_cancelled, &awaited);
    error = client_drive_until(client, client_call_done, attempt, UINT64_MAX);
    pthread_cleanup_pop(0);
    if (error != 0)
        self->abandon(self, error);
    assert(attempt->state == CALL_DONE);
    if (lease)
        *lease = attempt->lease;
    return client_call_end(client, attempt, out);
}

/* ---- renewals ---- */

static void renew(drax_keeper_t *self) {
    assert(!self->renewal);
    const call_spec_t spec = {.method = "lease_keepalive",
                              .kind = CALL_READ, /* safe to repeat, because it only prolongs */
                              .param_count = 1,
                              .params = {{PARAM_NUMBER, {NULL, 0}, self->lease}},
                              .of_lock = true};
    self->asked_ms = clock_boot_ms();
    self->renew_ms = clock_now_ms() + CLIENT_RETRY_MAX_MS; /* unless this one succeeds */
    if (client_call_submit(self->client, &spec, self->valid_ms, &self->renewal) != 0) {
        self->renewal = NULL;
        return;
    }
    self->renewal->settled = renewed;
    self->renewal->arg = self;
    self->client->keepers.renewing++;
}

/* Renews the lease for the first time. The attempt fails if that takes longer than `within_ms`. */
static void keeper_confirm(drax_keeper_t *self, uint64_t lease, uint64_t within_ms) {
    assert(self->attempt && !self->renewal);
    self->lease = lease;
    self->detail[0] = '\0';
    self->valid_ms = client_deadline(within_ms);
    self->awake_ms = UINT64_MAX;
    renew(self);
    state_set(self, KEEPER_CONFIRMING);
}

static uint64_t pause_ms(const drax_keeper_t *self) {
    return MIN_OF(self->ttl_ms / 3, CLIENT_RENEW_MAX_MS);
}

/* The times count from the first sending, because the cluster may have renewed the lease then. */
static void renewal_count(drax_keeper_t *self, call_t *call) {
    if (self->ttl_ms == 0)
        self->ttl_ms = drax_result_ttl_ms(call->result);
    uint64_t valid_ms = call->first_sent_ms + self->ttl_ms;
    if (self->state == KEEPER_CONFIRMING && valid_ms <= clock_now_ms())
        return; /* it took so long that it proves nothing, so another one follows */
    self->valid_ms = valid_ms;
    self->awake_ms = self->asked_ms + self->ttl_ms;
    self->renew_ms = call->first_sent_ms + pause_ms(self);
    self->detail[0] = '\0';
    state_set(self, KEEPER_ALIVE);
    if (!self->attempt)
        return;
    attempt_end(self, 0, self->lock ? NULL : call->result);
    if (!self->lock)
        call->result = NULL;
    client_waiters_tell(self->client, self);
}

void keeper_granted(drax_keeper_t *self, uint64_t lease, call_t *grant, uint64_t asked_ms) {
    assert(self->attempt && self->lock);
    if (clock_boot_ms() >= asked_ms + pause_ms(self)) {
        keeper_confirm(self, lease, self->ttl_ms);
        return;
    }
    self->lease = lease;
    self->asked_ms = asked_ms;
    renewal_count(self, grant);
}

static void renewal_fail(drax_keeper_t *self, const call_t *call) {
    if (call->error == DRAX_ERR_PERMISSION_DENIED) /* that is unlikely to change soon */
        self->renew_ms = clock_now_ms() + pause_ms(self);
    if (call->error == DRAX_ERR_LEASE_NOT_FOUND)
        keeper_fail(self, lost_error(self), self->lock ? NULL : call->detail);
    else if (self->state == KEEPER_CONFIRMING)
        keeper_fail(self, self->lock ? DRAX_ERR_LOCK_LOST : call->error, call->detail);
    else
        snprintf(self->detail, sizeof self->detail, "%s", call->detail);
}

static void renewed(drax_t *client, call_t *call) {
    drax_keeper_t *self = call->arg;
    assert(client->keepers.renewing > 0);
    client->keepers.renewing--;
    if (self) {
        assert(running(self));
        self->renewal = NULL;
        if (call->error == 0)
            renewal_count(self, call);
        else
            renewal_fail(self, call);
        schedule(self);
    }
    call_destroy(&call);
}

void keeper_stop(drax_keeper_t *self) {
    if (self->renewal)
        self->renewal->arg = NULL;
    self->renewal = NULL;
    state_set(self, KEEPER_IDLE);
    lost_due_set(self, false);
}

void keeper_fail(drax_keeper_t *self, int error, const char *detail) {
    bool alive = self->state == KEEPER_ALIVE;
    keeper_stop(self);
    state_set(self, alive ? KEEPER_LOST : KEEPER_IDLE);
    snprintf(self->detail, sizeof self->detail, "%s",
             detail && detail[0] ? detail : drax_error_text(error));
    self->client->outcomes++;
    keeper_lost_schedule(self);
    if (self->attempt)
        attempt_end(self, error, NULL);
    client_waiters_tell(self->client, self);
}

/* The timers run on CLOCK_MONOTONIC, so all of them are too late after the machine has slept. */
static void sleep_notice(keepers_t *self) {
    int64_t slept_ms = (int64_t) clock_boot_ms() - (int64_t) clock_now_ms();
    if (llabs(slept_ms - self->slept_ms) < SLEEP_MIN_MS)
        return;
    self->slept_ms = slept_ms;
    for (drax_keeper_t *at = LIST_FIRST(&self->all); at; at = LIST_NEXT(at, of_client))
        schedule(at);
}

void keepers_turn(drax_t *self) {
    if (!self->keepers.timers.earliest)
        return;
    sleep_notice(&self->keepers);
    uint64_t now_ms = clock_now_ms();
    for (drax_keeper_t *at; (at = timers_due(&self->keepers.timers, now_ms)) != NULL;) {
        if (!in_time(at, now_ms))
            expire(at);
        else if (!at->renewal && now_ms >= at->renew_ms && !self->closing)
            renew(at);
        schedule(at);
    }
}

void keepers_lose(drax_t *self, const char *detail) {
    for (drax_keeper_t *at = LIST_FIRST(&self->keepers.all); at; at = LIST_NEXT(at, of_client)) {
        if (running(at))
            keeper_fail(at, lost_error(at), detail);
        if (at->lock)
            at->lease = 0; /* there is no grant to give back */
    }
}

/* ---- callbacks ---- */

void keeper_lost_schedule(drax_keeper_t *self) {
    lost_due_set(self, (self->lost || self->lock_lost) && self->state == KEEPER_LOST);
    if (!self->lost_due)
        return;
    wakeup_done_set(&self->client->wakeup, true);
    client_waiters_tell(self->client, NULL);
    client_nudge(self->client);
}

bool keepers_alive(const drax_t *self) {
    return self->keepers.alive > 0;
}

static drax_keeper_t *lost_first(const drax_t *self) {
    drax_keeper_t *at = TAILQ_FIRST(&self->keepers.lost);
    while (at && callbacks_count(&self->callbacks, at) > 0)
        at = TAILQ_NEXT(at, of_lost);
    return at;
}

bool keepers_ready(const drax_t *self) {
    return lost_first(self) != NULL;
}

static void lost_deliver(drax_t *client, drax_keeper_t *self) {
    drax_keeper_lost_fn *lost = self->lost;
    drax_lock_lost_fn *lock_lost = self->lock_lost;
    void *arg = self->arg;
    assert(self->lost_due && (lost || lock_lost));
    callback_t callback;
    lost_due_set(self, false);
    (void) detail_set(client, lost_error(self), self->detail);
    callback_begin(&client->callbacks, &callback, self);
    client_exit(client);
    if (lock_lost)
        lock_lost(arg, self->lock);
    else
        lost(arg, self);
    client_enter(client);
    callback_end(&client->callbacks, &callback);
    if (self->destroyed)
        free(self);
}

int keepers_deliver(drax_t *self) {
    int count = 0;
    for (drax_keeper_t *keeper; (keeper = lost_first(self)) != NULL; count++)
        lost_deliver(self, keeper);
    return count;
}

/* ---- beginning and end ---- */

void keeper_add(drax_t *client, drax_keeper_t *self, keeper_abandon_fn *abandon) {
    self->client = client;
    self->abandon = abandon;
    LIST_INSERT_HEAD(&client->keepers.all, self, of_client);
}

void keeper_silence(drax_keeper_t *self) {
    self->lost = NULL;
    self->lock_lost = NULL;
    lost_due_set(self, false);
    self->destroyed = !callbacks_await(&self->client->callbacks, self, &self->client->lock);
}

void keeper_free(drax_keeper_t *self) {
    assert(!self->attempt);
    keeper_stop(self);
    LIST_REMOVE(self, of_client);
    if (!self->destroyed)
        free(self);
}

void keepers_disown(drax_t *self) {
    self->keepers.renewing = 0;
    for (drax_keeper_t *at = LIST_FIRST(&self->keepers.all); at; at = LIST_NEXT(at, of_client)) {
        bool had = at->state == KEEPER_ALIVE || at->state == KEEPER_LOST;
        keeper_stop(at);
        state_set(at, had ? KEEPER_LOST : KEEPER_IDLE);
        snprintf(at->detail, sizeof at->detail, "the %s belongs to the parent process",
                 at->lock ? "lock" : "lease");
        at->inherited = true;
        call_t *attempt = attempt_take(at);
        call_destroy(&attempt);
    }
}

void keepers_close(drax_t *self) {
    for (drax_keeper_t *keeper = LIST_FIRST(&self->keepers.all), *next; keeper; keeper = next) {
        next = LIST_NEXT(keeper, of_client);
        drax_keeper_destroy(&keeper);
    }
}

/* ---- the functions of drax.h ---- */

static void start_abandon(drax_keeper_t *self, int error) {
    keeper_fail(self, error, NULL);
}

int drax_keeper_new(drax_t *self, uint64_t lease, drax_keeper_t **out) {
    *out = lease != 0 ? calloc(1, sizeof **out) : NULL;
    if (!*out)
        return client_fail(self, lease != 0 ? DRAX_ERR_NO_MEMORY : DRAX_ERR_USAGE);
    (*out)->lease = lease;
    client_enter(self);
    keeper_add(self, *out, start_abandon);
    client_exit(self);
    return 0;
}

void drax_keeper_destroy(drax_keeper_t **self_p) {
    drax_keeper_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    drax_t *client = self->client;
    client_enter(client);
    keeper_silence(self); /* first, because the callback may start it again */
    if (self->attempt)
        self->abandon(self, DRAX_ERR_INTERRUPTED);
    keeper_free(self);
    client_exit(client);
}

static int start_begin(drax_keeper_t *self, const drax_options_t *options, drax_done_fn *done,
                       void *arg) {
    int error = keeper_attempt_begin(self, done, arg);
    if (error == 0)
        keeper_confirm(self, self->lease, options_timeout_ms(options, self->client->timeout_ms));
    return error;
}

int drax_keeper_start(drax_keeper_t *self, const drax_options_t *options, drax_result_t **out) {
    if (out)
        *out = NULL;
    client_enter(self->client);
    int error = start_begin(self, options, NULL, NULL);
    if (error == 0)
        error = keeper_attempt_await(self, out, NULL);
    client_exit(self->client);
    return error;
}

int drax_keeper_submit(drax_keeper_t *self, const drax_options_t *options, drax_done_fn *done,
                       void *arg) {
    if (!done)
        return client_fail(self->client, DRAX_ERR_USAGE);
    client_enter(self->client);
    int error = start_begin(self, options, done, arg);
    client_exit(self->client);
    return error;
}

bool drax_keeper_alive(drax_keeper_t *self) {
    client_enter(self->client);
    bool alive = keeper_alive(self);
    client_exit(self->client);
    return alive;
}

void drax_keeper_lost_set(drax_keeper_t *self, drax_keeper_lost_fn *lost, void *arg) {
    client_enter(self->client);
    self->lost = lost;
    self->arg = arg;
    keeper_lost_schedule(self);
    client_exit(self->client);
}
