/* lock.c: locks: asking for one, waiting for it, and giving it back.
 *
 * Taking a lock has two steps: `request` waits for the grant, and then the lock's keeper (keeper.h)
 * takes over the grant's lease. The lock is held as long as that keeper is alive.
 *
 * A lock asks under a client id of its own, so that one that waits for long does not hold up the
 * client's other writes (drive.c, invariant 2), and sent again keeps its place.
 *
 * A caller who stops waiting gets its error at once. Its request goes on alone, followed by
 * lock_cancel; should the grant have come first, its lease is revoked.
 */
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "cli/libdrax/async/schedule.h"
#include "cli/libdrax/fallback/fallback.h"
#include "cli/libdrax/features/keeper.h"
#include "cli/libdrax/options.h"

struct drax_lock {
    drax_keeper_t keeper; /* first, so that both have one address; its lease is the token */
    size_t key_size, value_size;
    bool has_value;
    uint64_t margin_ms; /* the lease is this much longer than the keeper assumes */
    client_id_t id; /* chosen while seq is 0 */
    uint64_t seq;
    call_t *request;   /* NULL, or the call that waits for the grant */
    uint64_t asked_ms; /* when that call was submitted, by CLOCK_BOOTTIME */
    uint64_t until_ms; /* when that wait is over, or DRAX_FOREVER */
    uint8_t bytes[];   /* the key, then the value */
};

static void asked(drax_t *client, call_t *call);
static void grant_return(drax_t *client, uint64_t token);
static void take_abandon(drax_keeper_t *keeper, int error);

static slice_t lock_key(const drax_lock_t *self) {
    return (slice_t){self->bytes, self->key_size};
}

/* ---- the program's side ---- */

int drax_lock_new(drax_t *self, const void *key, size_t key_size, uint64_t ttl_ms,
                  const void *value, size_t value_size, drax_lock_t **out) {
    *out = NULL;
    if (ttl_ms == 0 || (!key && key_size > 0) || (!value && value_size > 0))
        return client_fail(self, DRAX_ERR_USAGE);
    size_t bytes;
    bool fits = !ckd_add(&bytes, key_size, value_size) && !ckd_add(&bytes, bytes, sizeof **out);
    drax_lock_t *lock = fits ? calloc(1, bytes) : NULL;
    if (!lock)
        return client_fail(self, DRAX_ERR_NO_MEMORY);
    if (key)
        memcpy(lock->bytes, key, key_size);
    if (value)
        memcpy(lock->bytes + key_size, value, value_size);
    lock->key_size = key_size;
    lock->value_size = value_size;
    lock->has_value = value != NULL;
    lock->keeper.lock = lock;
    lock->keeper.ttl_ms = ttl_ms;
    client_enter(self);
    keeper_add(self, &lock->keeper, take_abandon);
    client_exit(self);
    *out = lock;
    return 0;
}

void drax_lock_margin_set(drax_lock_t *self, uint64_t margin_ms) {
    client_enter(self->keeper.client);
    self->margin_ms = margin_ms;
    client_exit(self->keeper.client);
}

/* Sends the request; a server that cannot be reached is waited for as long as for the lock. */
static int lock_ask(drax_lock_t *self, uint64_t wait_ms) {
    drax_t *client = self->keeper.client;
    bool forever = wait_ms == DRAX_FOREVER;
    char host[CLIENT_HOST_BYTES] = "";
    (void) gethostname(host, sizeof host - 1);
    uint64_t lease_ms;
    if (ckd_add(&lease_ms, self->keeper.ttl_ms, self->margin_ms))
        return DRAX_ERR_USAGE;
    drax_options_t options = {.ttl_ms = lease_ms,
                              .host = host,
                              .has_wait = !forever,
                              .wait_ms = wait_ms,
                              .has_value = self->has_value,
                              .value = {self->bytes + self->key_size, self->value_size}};
    const call_spec_t spec = {.method = "lock",
                              .kind = CALL_WRITE,
                              .options = &options,
                              .param_count = 1,
                              .params = {{PARAM_KEY, lock_key(self), 0}},
                              .session = &self->id,
                              .session_seq = self->seq + 1,
                              .patience_ms = wait_ms,
                              .of_lock = true,
                              .continues = fallback_continues};
    uint64_t spare_ms = client->timeout_ms;
    uint64_t until_ms = client_deadline(forever ? UINT64_MAX : wait_ms) + (forever ? 0 : spare_ms);
    self->asked_ms = clock_boot_ms();
    int error = client_call_submit(client, &spec, until_ms, &self->request);
    if (error != 0)
        return error;
    self->seq++;
    self->request->settled = asked;
    self->request->arg = self;
    self->until_ms = forever ? DRAX_FOREVER : until_ms - spare_ms;
    if (!forever && wait_ms > 0) /* a node that is asked again would count from the start */
        self->request->cancel_ms = self->until_ms + CLIENT_ATTEMPT_MIN_MS;
    return 0;
}

static int take_begin(drax_lock_t *self, uint64_t wait_ms, drax_done_fn *done, void *arg) {
    drax_keeper_t *keeper = &self->keeper;
    int error = keeper_attempt_begin(keeper, done, arg);
    if (error != 0)
        return error;
    if (keeper->inherited) { /* its id, request and grant are the parent's */
        self->seq = 0;
        self->request = NULL;
        keeper->inherited = false;
    } else if (keeper->state == KEEPER_LOST && keeper->lease != 0) {
        /* The cluster may not have ended that grant yet. */
        grant_return(keeper->client, keeper->lease);
    }
    keeper_stop(keeper);
    if (self->seq == 0 && getrandom(&self->id, sizeof self->id, 0) != sizeof self->id)
        error = DRAX_ERR_SYSTEM;
    if (error == 0)
        error = lock_ask(self, wait_ms);
    if (error != 0)
        keeper_attempt_undo(keeper);
    return detail_set(keeper->client, error, NULL);
}

int drax_lock_take_grant(drax_lock_t *self, uint64_t wait_ms, uint64_t *token) {
    drax_t *client = self->keeper.client;
    *token = 0;
    client_enter(client);
    int error = take_begin(self, wait_ms, NULL, NULL);
    if (error == 0)
        error = keeper_attempt_await(&self->keeper, NULL, token);
    if (error == DRAX_ERR_INTERRUPTED)
        client_flush(client); /* this thread may have been the last to drive */
    client_exit(client);
    return error;
}

int drax_lock_take(drax_lock_t *self, uint64_t wait_ms) {
    uint64_t token;
    return drax_lock_take_grant(self, wait_ms, &token);
}

int drax_lock_submit(drax_lock_t *self, uint64_t wait_ms, drax_done_fn *done, void *arg) {
    drax_t *client = self->keeper.client;
    if (!done)
        return client_fail(client, DRAX_ERR_USAGE);
    client_enter(client);
    int error = take_begin(self, wait_ms, done, arg);
    client_exit(client);
    return error;
}

/* False: nobody was taking it. */
static bool take_cancel(drax_lock_t *self) {
    if (!self->keeper.attempt)
        return false;
    take_abandon(&self->keeper, DRAX_ERR_INTERRUPTED);
    client_flush(self->keeper.client);
    return true;
}

bool drax_lock_cancel(drax_lock_t *self) {
    client_enter(self->keeper.client);
    bool waited = take_cancel(self);
    client_exit(self->keeper.client);
    return waited;
}

/* Whether it has a grant that was not released, be it held or lost. */
static bool granted(const drax_lock_t *self) {
    return self->keeper.state == KEEPER_ALIVE || self->keeper.state == KEEPER_LOST;
}

static int release_begin(drax_lock_t *self, call_t **out) {
    drax_t *client = self->keeper.client;
    if (!granted(self))
        return detail_set(client, DRAX_ERR_USAGE, "the lock is not held");
    bool lost = self->keeper.state == KEEPER_LOST;
    keeper_stop(&self->keeper);
    if (lost)
        return detail_set(client, DRAX_ERR_LOCK_LOST, self->keeper.detail);
    const call_spec_t spec = {
        .method = "unlock",
        .kind = CALL_WRITE,
        .param_count = 2,
        .params = {{PARAM_KEY, lock_key(self), 0}, {PARAM_NUMBER, {NULL, 0}, self->keeper.lease}},
        .session = &self->id,
        .session_seq = ++self->seq,
        .of_lock = true};
    int error = client_call_submit(client, &spec, client_deadline(client->timeout_ms), out);
    if (error == 0)
        (*out)->parting = true;
    return detail_set(client, error, NULL);
}

static int release_await(drax_lock_t *self) {
    call_t *call = NULL;
    int error = release_begin(self, &call);
    return call ? client_call_await(self->keeper.client, call, NULL) : error;
}

int drax_lock_release(drax_lock_t *self) {
    drax_t *client = self->keeper.client;
    client_enter(client);
    int error = release_await(self);
    client_exit(client);
    return error;
}

int drax_lock_release_grant(drax_lock_t *self, uint64_t token) {
    drax_t *client = self->keeper.client;
    client_enter(client);
    int error = granted(self) && self->keeper.lease == token
                    ? release_await(self)
                    : detail_set(client, DRAX_ERR_LOCK_LOST, "this grant of the lock has ended");
    client_exit(client);
    return error;
}

int drax_lock_release_submit(drax_lock_t *self, drax_done_fn *done, void *arg) {
    drax_t *client = self->keeper.client;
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
    int error = drax_options_fence_set(options, self->bytes, self->key_size, token);
    return client_fail(self->keeper.client, error == 0 && token == 0 ? DRAX_ERR_LOCK_LOST : error);
}

bool drax_lock_held(drax_lock_t *self) {
    return drax_keeper_alive(&self->keeper);
}

uint64_t drax_lock_token(drax_lock_t *self) {
    client_enter(self->keeper.client);
    uint64_t token = keeper_alive(&self->keeper) ? self->keeper.lease : 0;
    client_exit(self->keeper.client);
    return token;
}

void drax_lock_lost_set(drax_lock_t *self, drax_lock_lost_fn *lost, void *arg) {
    client_enter(self->keeper.client);
    self->keeper.lock_lost = lost;
    self->keeper.arg = arg;
    keeper_lost_schedule(&self->keeper);
    client_exit(self->keeper.client);
}

void drax_lock_destroy(drax_lock_t **self_p) {
    drax_lock_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    drax_t *client = self->keeper.client;
    client_enter(client);
    keeper_silence(&self->keeper); /* first, because the callback may ask for the lock again */
    (void) take_cancel(self);
    keeper_free(&self->keeper);
    client_exit(client);
}

/* ---- granted, refused, withdrawn ---- */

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
    schedule_call(client, call);
}

static void take_abandon(drax_keeper_t *keeper, int error) {
    call_t *request = keeper->lock->request;
    keeper->lock->request = NULL;
    keeper_fail(keeper, error, NULL);
    if (!request) {
        grant_return(keeper->client, keeper->lease);
        return;
    }
    request->arg = NULL;
    request_withdraw(keeper->client, request);
}

/* CANNOT_LOCK before the time is up: a node took this client for gone. It queues anew. */
static void refused(drax_lock_t *self, const call_t *call) {
    uint64_t now_ms = clock_now_ms();
    bool early = call->error == DRAX_ERR_CANNOT_LOCK && call->unknown && now_ms < self->until_ms;
    uint64_t left_ms = self->until_ms == DRAX_FOREVER ? DRAX_FOREVER : self->until_ms - now_ms;
    if (!early || lock_ask(self, left_ms) != 0)
        keeper_fail(&self->keeper, call->error, call->detail);
}

static void asked(drax_t *client, call_t *call) {
    drax_lock_t *self = call->arg;
    uint64_t token = drax_field_uint(drax_field_find(drax_result_map(call->result), "token"));
    if (self) {
        self->request = NULL;
        if (call->error != 0)
            refused(self, call);
        else
            keeper_granted(&self->keeper, token, call, self->asked_ms);
    } else if (token != 0) {
        grant_return(client, token);
    }
    call_destroy(&call);
}
