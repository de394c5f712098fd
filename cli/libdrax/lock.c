#include "cli/libdrax/lock.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "broker/base/clock.h"
#include "cli/libdrax/options.h"

static void asked(drax_t *client, call_t *call);
static void renewed(drax_t *client, call_t *call);
static void renew(drax_lock_t *self);
static void call_forget(drax_lock_t *self);
static bool withdraw(drax_lock_t *self, int error);

/* The lease goes on while this machine sleeps, and CLOCK_MONOTONIC does not. */
static bool lock_valid(const drax_lock_t *self, uint64_t now_ms) {
    return now_ms < self->valid_ms && clock_boot_ms() < self->awake_ms;
}

static void lock_free(drax_lock_t *self) {
    buffer_free(&self->key);
    buffer_free(&self->value);
    free(self);
}

/* ---- the program's side ---- */

int drax_lock_new(drax_t *self, const void *key, size_t key_size, uint64_t ttl_ms,
                  const void *value, size_t value_size, drax_lock_t **out) {
    *out = NULL;
    if (ttl_ms == 0 || (!key && key_size > 0) || (!value && value_size > 0))
        return client_fail(self, DRAX_ERR_USAGE);
    drax_lock_t *lock = calloc(1, sizeof *lock);
    if (!lock)
        return client_fail(self, DRAX_ERR_NO_MEMORY);
    buffer_append(&lock->key, key, key_size);
    buffer_append(&lock->value, value, value_size);
    if (lock->key.failed || lock->value.failed) {
        lock_free(lock);
        return client_fail(self, DRAX_ERR_NO_MEMORY);
    }
    lock->client = self;
    lock->has_value = value != NULL;
    lock->ttl_ms = ttl_ms;
    client_enter(self);
    lock->next = self->locks;
    if (lock->next)
        lock->next->previous = lock;
    self->locks = lock;
    client_exit(self);
    *out = lock;
    return 0;
}

static bool settled(const drax_t *client, const void *lock) {
    (void) client;
    lock_state_t state = ((const drax_lock_t *) lock)->state;
    return state != LOCK_ASKING && state != LOCK_CONFIRMING;
}

/* Sends the request; a server that cannot be reached is waited for as long as for the lock. */
static int lock_ask(drax_lock_t *self, uint64_t wait_ms) {
    bool forever = wait_ms == DRAX_FOREVER;
    drax_options_t options = {.ttl_ms = self->ttl_ms,
                              .has_wait = !forever,
                              .wait_ms = wait_ms,
                              .has_value = self->has_value,
                              .value = {self->value.data, self->value.size}};
    const call_spec_t spec = {.method = "lock",
                              .kind = CALL_WRITE,
                              .options = &options,
                              .param_count = 1,
                              .params = {{PARAM_KEY, {self->key.data, self->key.size}, 0}},
                              .session = &self->id,
                              .session_seq = self->seq + 1,
                              .patience_ms = wait_ms,
                              .of_lock = true};
    uint64_t spare_ms = self->client->timeout_ms;
    uint64_t until_ms = client_deadline(forever ? UINT64_MAX : wait_ms) + (forever ? 0 : spare_ms);
    int error = client_call_submit(self->client, &spec, until_ms, &self->call);
    if (error != 0)
        return error;
    self->seq++;
    self->call->settled = asked;
    self->call->arg = self;
    self->until_ms = forever ? DRAX_FOREVER : until_ms - spare_ms;
    if (!forever && wait_ms > 0) /* a node that is asked again would count from the start */
        self->call->cancel_ms = self->until_ms + CLIENT_ATTEMPT_MIN_MS;
    self->state = LOCK_ASKING;
    return 0;
}

static int take_begin(drax_lock_t *self, uint64_t wait_ms) {
    if (self->state != LOCK_FREE && self->state != LOCK_GONE)
        return detail_set(self->client, DRAX_ERR_USAGE, "the lock is already held or requested");
    int error = client_refusal(self->client);
    if (error == 0 && self->seq == 0 && getrandom(&self->id, sizeof self->id, 0) != sizeof self->id)
        error = DRAX_ERR_SYSTEM;
    if (error == 0)
        error = lock_ask(self, wait_ms);
    if (error == 0)
        self->lost_due = false;
    return detail_set(self->client, error, NULL);
}

int drax_lock_take(drax_lock_t *self, uint64_t wait_ms) {
    drax_t *client = self->client;
    client_enter(client);
    int error = take_begin(self, wait_ms);
    if (error == 0) {
        error = client_drive_until(client, settled, self, UINT64_MAX);
        if (error != 0)
            (void) withdraw(self, error);
        error = detail_set(client, self->error, self->detail);
    }
    if (error == DRAX_ERR_INTERRUPTED)
        client_flush(client); /* this thread may have been the last to drive */
    client_exit(client);
    return error;
}

int drax_lock_submit(drax_lock_t *self, uint64_t wait_ms, drax_done_fn *done, void *arg) {
    drax_t *client = self->client;
    call_t *taking = done ? calloc(1, sizeof *taking) : NULL;
    if (!taking)
        return client_fail(client, done ? DRAX_ERR_NO_MEMORY : DRAX_ERR_USAGE);
    taking->done = done;
    taking->arg = arg;
    client_enter(client);
    int error = take_begin(self, wait_ms);
    if (error == 0) {
        self->taking = taking;
        client->submitted++;
        client_nudge(client);
    } else {
        call_destroy(&taking);
    }
    client_exit(client);
    return error;
}

bool drax_lock_cancel(drax_lock_t *self) {
    drax_t *client = self->client;
    client_enter(client);
    bool waited = withdraw(self, DRAX_ERR_INTERRUPTED);
    if (waited)
        client_flush(client);
    client_exit(client);
    return waited;
}

static int release_begin(drax_lock_t *self, call_t **out) {
    drax_t *client = self->client;
    lock_state_t state = self->state;
    if (state != LOCK_HELD && state != LOCK_GONE)
        return detail_set(client, DRAX_ERR_USAGE, "the lock is not held");
    self->state = LOCK_FREE; /* not to be renewed any more */
    self->lost_due = false;
    call_forget(self);
    if (state == LOCK_GONE)
        return detail_set(client, DRAX_ERR_LOCK_LOST, self->detail);
    const call_spec_t spec = {.method = "unlock",
                              .kind = CALL_WRITE,
                              .param_count = 2,
                              .params = {{PARAM_KEY, {self->key.data, self->key.size}, 0},
                                         {PARAM_NUMBER, {NULL, 0}, self->token}},
                              .session = &self->id,
                              .session_seq = ++self->seq,
                              .of_lock = true};
    int error = client_call_submit(client, &spec, client_deadline(client->timeout_ms), out);
    if (error == 0)
        (*out)->parting = true;
    return detail_set(client, error, NULL);
}

int drax_lock_release(drax_lock_t *self) {
    drax_t *client = self->client;
    call_t *call = NULL;
    client_enter(client);
    int error = release_begin(self, &call);
    if (call)
        error = client_call_await(client, call, NULL);
    client_exit(client);
    return error;
}

int drax_lock_release_submit(drax_lock_t *self, drax_done_fn *done, void *arg) {
    drax_t *client = self->client;
    call_t *call = NULL;
    if (!done)
        return client_fail(client, DRAX_ERR_USAGE);
    client_enter(client);
    int error = release_begin(self, &call);
    if (call) {
        call->done = done;
        call->arg = arg;
        client->submitted++;
        client_nudge(client);
    }
    client_exit(client);
    return error;
}

int drax_lock_fence(drax_lock_t *self, drax_options_t *options) {
    uint64_t token = drax_lock_token(self);
    /* No lock ever has the highest token: who overlooks the error still writes nothing. */
    int error = drax_options_fence_set(options, self->key.data, self->key.size,
                                       token != 0 ? token : LIMIT_INTEGER);
    return client_fail(self->client, error == 0 && token == 0 ? DRAX_ERR_LOCK_LOST : error);
}

bool drax_lock_held(drax_lock_t *self) {
    client_enter(self->client);
    bool held = self->state == LOCK_HELD && lock_valid(self, clock_now_ms());
    client_exit(self->client);
    return held;
}

uint64_t drax_lock_token(drax_lock_t *self) {
    client_enter(self->client);
    uint64_t token = self->state == LOCK_HELD ? self->token : 0;
    client_exit(self->client);
    return token;
}

static void lost_tell(drax_lock_t *self) {
    self->lost_due = self->lost && self->state == LOCK_GONE;
    if (!self->lost_due)
        return;
    wakeup_done_set(&self->client->wakeup, true);
    client_waiters_tell(self->client, NULL);
    client_nudge(self->client);
}

void drax_lock_lost_set(drax_lock_t *self, drax_lock_lost_fn *lost, void *arg) {
    client_enter(self->client);
    self->lost = lost;
    self->arg = arg;
    lost_tell(self);
    client_exit(self->client);
}

void drax_lock_destroy(drax_lock_t **self_p) {
    drax_lock_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    drax_t *client = self->client;
    client_enter(client);
    self->lost = NULL;
    self->lost_due = false;
    /* First, for the callback may ask for the lock again. */
    self->destroyed = !callbacks_await(&client->callbacks, self, &client->lock);
    if (withdraw(self, DRAX_ERR_INTERRUPTED))
        client_flush(client);
    call_forget(self);
    if (self->previous)
        self->previous->next = self->next;
    else
        client->locks = self->next;
    if (self->next)
        self->next->previous = self->previous;
    if (!self->destroyed)
        lock_free(self);
    client_exit(client);
}

/* ---- granted, renewed, lost ---- */

/* What is under way for it is of no interest any more. */
static void call_forget(drax_lock_t *self) {
    if (self->call)
        self->call->arg = NULL;
    self->call = NULL;
}

/* Tells who is taking it, if anybody is. */
static void take_end(drax_lock_t *self, int error) {
    self->error = error;
    client_waiters_tell(self->client, self);
    if (!self->taking)
        return;
    call_finish(self->taking, error, self->detail, NULL);
    client_call_complete(self->client, self->taking);
    self->taking = NULL;
}

/* Not had, or not any more; while it was being taken, with the reason. */
static void lock_gone(drax_lock_t *self, int error, const char *detail) {
    bool held = self->state == LOCK_HELD;
    self->client->outcomes++;
    call_forget(self);
    self->state = held ? LOCK_GONE : LOCK_FREE;
    snprintf(self->detail, sizeof self->detail, "%s",
             detail && detail[0] ? detail : drax_error_text(error));
    lost_tell(self);
    take_end(self, error);
}

/* Ends a grant that nobody wants. Should that fail, it ends after its ttl_ms. */
static void grant_return(drax_t *client, uint64_t token) {
    const call_spec_t spec = {.method = "lease_revoke",
                              .kind = CALL_READ, /* again at will: a lease ends once */
                              .param_count = 1,
                              .params = {{PARAM_NUMBER, {NULL, 0}, token}},
                              .of_lock = true};
    call_t *call;
    if (client_call_submit(client, &spec, client_deadline(client->timeout_ms), &call) != 0)
        return;
    call->settled = client_call_discard;
    call->parting = true;
}

static void request_withdraw(drax_t *client, call_t *call) {
    if (call->first_sent_ms == 0) {
        call_finish(call, DRAX_ERR_INTERRUPTED, NULL, NULL);
        client_call_settle(client, call);
        return;
    }
    call->parting = true;
    call->cancel_ms = call->first_sent_ms;
    call->deadline_ms = client_deadline(client->timeout_ms);
}

/* Ends the taking with `error`. False: nobody was taking it. */
static bool withdraw(drax_lock_t *self, int error) {
    if (settled(self->client, self))
        return false;
    call_t *request = self->state == LOCK_ASKING ? self->call : NULL;
    lock_gone(self, error, NULL);
    if (request)
        request_withdraw(self->client, request);
    else
        grant_return(self->client, self->token);
    return true;
}

/* CANNOT_LOCK before the time is up: a node took this client for gone. It queues anew. */
static void refused(drax_lock_t *self, const call_t *call) {
    uint64_t now_ms = clock_now_ms();
    bool early = call->error == DRAX_ERR_CANNOT_LOCK && call->unknown && now_ms < self->until_ms;
    uint64_t left_ms = self->until_ms == DRAX_FOREVER ? DRAX_FOREVER : self->until_ms - now_ms;
    if (!early || lock_ask(self, left_ms) != 0)
        lock_gone(self, call->error, call->detail);
}

static void asked(drax_t *client, call_t *call) {
    drax_lock_t *self = call->arg;
    uint64_t token = drax_field_uint(drax_field_find(drax_result_map(call->result), "token"));
    if (self) {
        self->call = NULL;
        if (call->error != 0) {
            refused(self, call);
        } else {
            self->token = token;
            self->state = LOCK_CONFIRMING;
            self->valid_ms = clock_now_ms() + self->ttl_ms;
            self->awake_ms = clock_boot_ms() + self->ttl_ms;
            renew(self);
        }
    } else if (token != 0) {
        grant_return(client, token);
    }
    call_destroy(&call);
}

static void renew(drax_lock_t *self) {
    const call_spec_t spec = {.method = "lease_keepalive",
                              .kind = CALL_READ, /* again at will: it only ever prolongs */
                              .param_count = 1,
                              .params = {{PARAM_NUMBER, {NULL, 0}, self->token}},
                              .of_lock = true};
    uint64_t now_ms = clock_now_ms();
    self->renew_ms = now_ms + self->ttl_ms / 3;
    self->asked_ms = clock_boot_ms();
    if (client_call_submit(self->client, &spec, self->valid_ms, &self->call) != 0) {
        self->call = NULL;
        self->renew_ms = now_ms + CLIENT_RETRY_MAX_MS; /* no memory or slot just now */
        return;
    }
    self->call->settled = renewed;
    self->call->arg = self;
}

static void renewed(drax_t *client, call_t *call) {
    drax_lock_t *self = call->arg;
    (void) client;
    if (self) {
        self->call = NULL;
        bool counts = self->state == LOCK_CONFIRMING || self->state == LOCK_HELD;
        if (counts && call->error == 0) {
            /* Counted from the first sending: the server may have renewed it then. */
            self->valid_ms = call->first_sent_ms + self->ttl_ms;
            self->awake_ms = self->asked_ms + self->ttl_ms;
            self->state = LOCK_HELD;
            take_end(self, 0);
        } else if (counts &&
                   (call->error == DRAX_ERR_LEASE_NOT_FOUND || self->state == LOCK_CONFIRMING)) {
            bool over = call->error == DRAX_ERR_LEASE_NOT_FOUND;
            lock_gone(self, DRAX_ERR_LOCK_LOST, over ? NULL : call->detail);
        }
    }
    call_destroy(&call);
}

void locks_turn(drax_t *self, uint64_t now_ms) {
    for (drax_lock_t *lock = self->locks; lock; lock = lock->next) {
        if (lock->state != LOCK_HELD && lock->state != LOCK_CONFIRMING)
            continue;
        if (!lock_valid(lock, now_ms))
            lock_gone(lock, DRAX_ERR_LOCK_LOST, "the lock could not be renewed in time");
        else if (!lock->call && now_ms >= lock->renew_ms && !self->closing)
            renew(lock);
    }
}

void locks_send(drax_t *self, uint64_t now_ms) {
    for (call_t *call = self->pending.first; call && self->lock_call_count > 0; call = call->next) {
        if (call->state != CALL_SENT || call->cancel_sent || call->cancel_ms == 0 ||
            now_ms < call->cancel_ms)
            continue;
        buffer_t cancel = {0};
        call_head_pack(&cancel, CALL_MSGID_NONE, "lock_cancel", 1);
        pack_uint(&cancel, call->msgid);
        call->cancel_sent =
            !cancel.failed && connection_send(call->on, (slice_t){cancel.data, cancel.size}) == 0;
        buffer_free(&cancel);
    }
}

uint64_t locks_next_ms(const drax_t *self) {
    uint64_t next_ms = UINT64_MAX;
    for (const drax_lock_t *lock = self->locks; lock; lock = lock->next) {
        if (lock->state != LOCK_HELD && lock->state != LOCK_CONFIRMING)
            continue;
        uint64_t at_ms =
            lock->call || lock->valid_ms < lock->renew_ms ? lock->valid_ms : lock->renew_ms;
        next_ms = at_ms < next_ms ? at_ms : next_ms;
    }
    return next_ms;
}

/* ---- callbacks ---- */

bool locks_alive(const drax_t *self) {
    const drax_lock_t *lock = self->locks;
    while (lock && lock->state != LOCK_HELD)
        lock = lock->next;
    return lock != NULL;
}

static drax_lock_t *lost_first(const drax_t *self) {
    drax_lock_t *lock = self->locks;
    while (lock && !(lock->lost_due && callbacks_count(&self->callbacks, lock) == 0))
        lock = lock->next;
    return lock;
}

bool locks_ready(const drax_t *self) {
    return lost_first(self) != NULL;
}

int locks_deliver(drax_t *self) {
    int count = 0;
    for (drax_lock_t *lock; (lock = lost_first(self)) != NULL; count++) {
        drax_lock_lost_fn *lost = lock->lost;
        void *arg = lock->arg;
        callback_t callback;
        lock->lost_due = false;
        callback_begin(&self->callbacks, &callback, lock);
        client_exit(self);
        lost(arg, lock);
        client_enter(self);
        callback_end(&self->callbacks, &callback);
        if (lock->destroyed)
            lock_free(lock);
    }
    return count;
}

/* ---- the end ---- */

void locks_withdraw(drax_t *self) {
    for (drax_lock_t *lock = self->locks; lock; lock = lock->next)
        (void) withdraw(lock, DRAX_ERR_CLOSED);
}

void locks_disown(drax_t *self) {
    for (drax_lock_t *lock = self->locks; lock; lock = lock->next) {
        bool had = lock->state == LOCK_HELD || lock->state == LOCK_GONE;
        lock->state = had ? LOCK_GONE : LOCK_FREE;
        lock->lost_due = false;
        lock->seq = 0;
        snprintf(lock->detail, sizeof lock->detail, "the lock belongs to the parent process");
        call_forget(lock);
        call_destroy(&lock->taking);
    }
}

void locks_close(drax_t *self) {
    while (self->locks) {
        drax_lock_t *lock = self->locks;
        drax_lock_destroy(&lock);
    }
}
