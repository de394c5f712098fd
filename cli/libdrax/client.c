/* client.c: the client's life: its endpoints, its descriptors, what is set for all calls. */
#include "cli/libdrax/client.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "broker/base/clock.h"
#include "broker/thread.h"
#include "cli/libdrax/endpoints/discovery.h"
#include "cli/libdrax/features/keeper.h"
#include "cli/libdrax/runtime/cancel.h"
#include "cli/libdrax/runtime/context.h"
#include "cli/libdrax/runtime/fork.h"
#include "cli/libdrax/watch.h"

static void parent_forget(drax_t *self);
static void threads_join(drax_t *self);

int drax_new(drax_t **out, const char *endpoints) {
    return drax_new_in(out, NULL, endpoints, NULL, NULL);
}

static int client_open(drax_t *self, void *context, const char *endpoints) {
    int error = target_open(&self->target, endpoints, NULL, 0);
    if (error != 0) /* also a credentials file that cannot be opened for lack of a descriptor */
        return context_descriptors_free(1) ? error : DRAX_ERR_SYSTEM;
    discovery_open(self);
    if (getrandom(&self->id, sizeof self->id, 0) != sizeof self->id)
        return DRAX_ERR_SYSTEM;
    error = fork_prepare();
    return error != 0 ? error : context_open(self, context);
}

int drax_new_in(drax_t **out, void *context, const char *endpoints, void (*released)(void *hint),
                void *hint) {
    *out = NULL;
    drax_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ERR_NO_MEMORY;
    self->timeout_ms = CLIENT_TIMEOUT_MS;
    self->released = released;
    self->released_hint = hint;
    self->lock = (pthread_mutex_t) PTHREAD_MUTEX_INITIALIZER;
    self->callbacks.ended = (pthread_cond_t) PTHREAD_COND_INITIALIZER;
    TAILQ_INIT(&self->watches.ready);
    TAILQ_INIT(&self->watches.waiting);
    TAILQ_INIT(&self->keepers.lost);
    int error = client_open(self, context, endpoints);
    if (error != 0) {
        target_close(&self->target);
        free(self);
        return error;
    }
    fork_register(self);
    *out = self;
    return 0;
}

void drax_destroy(drax_t **self) {
    drax_t *client = *self;
    if (!client)
        return;
    int outer_state;
    (void) pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &outer_state);
    client_lock(client);
    client->closing = true;
    if (client->inherited)
        parent_forget(client);
    threads_join(client);
    client_calls_close(client);
    client_exit(client);
    *self = NULL; /* not before: the last callbacks may find the client there */
    watches_close(client);
    keepers_close(client);
    fork_unregister(client);
    for (size_t i = 0; i < client->connection_count; i++)
        connection_close(&client->connections[i]);
    while (client->own_context && zmq_ctx_term(client->context) != 0 && errno == EINTR)
        ;
    if (client->released)
        client->released(client->released_hint);
    wakeup_close(&client->wakeup);
    (void) pthread_cond_destroy(&client->callbacks.ended);
    (void) pthread_mutex_destroy(&client->lock);
    target_close(&client->target);
    explicit_bzero(&client->discovery.keys, sizeof client->discovery.keys);
    free(client->notifiers.buckets);
    free(client);
    (void) pthread_setcancelstate(outer_state, NULL);
}

/* ---- threads of its own ---- */

int client_threads_start(drax_t *self, size_t count) {
    if (self->wakeup.thread.fd < 0 && standby_open(&self->wakeup.thread, &self->wakeup) != 0)
        return detail_set(self, DRAX_ERR_SYSTEM, "out of file descriptors");
    for (; self->thread_count < count; self->thread_count++)
        if (!thread_start(&self->threads[self->thread_count],
                          self->thread_count == 0 ? client_thread_drive : client_thread_call_back,
                          self))
            return detail_set(self, DRAX_ERR_SYSTEM, "cannot create a thread");
    return 0;
}

int drax_thread_start(drax_t *self, drax_thread_t what) {
    if (what != DRAX_THREAD_DRIVES && what != DRAX_THREAD_CALLS_BACK)
        return client_fail(self, DRAX_ERR_USAGE);
    client_enter(self);
    int error = client_refusal(self);
    if (error == 0)
        error = client_threads_start(self, what);
    if (error == 0) {
        self->threads_wanted = self->thread_count;
        standby_timer_set(&self->wakeup.thread, 0, 0); /* it may sleep until a renewal */
    }
    client_exit(self);
    return error;
}

static void threads_join(drax_t *self) {
    client_waiters_tell_all(self);
    client_nudge(self);
    standby_timer_set(&self->wakeup.thread, 0, 0);
    client_exit(self);
    for (size_t i = 0; i < self->thread_count; i++)
        (void) pthread_join(self->threads[i], NULL);
    client_enter(self);
}

/* ---- in the child of a fork ---- */

static void parent_forget(drax_t *self) {
    notifiers_disown(&self->notifiers);
    if (self->futures.hooks)
        self->futures.hooks->disown(self);
    keepers_disown(self);
    watches_disown(self);
    client_calls_disown(self);
    for (size_t i = 0; i < self->connection_count; i++)
        connection_disown(&self->connections[i]);
    self->failover = (failover_t){0};
    self->context = NULL;
    self->released = NULL;
    self->node = NULL;
    self->own_context = self->inherited = false;
}

/* After a failure there is still no context, and the next use tries again. */
static void child_open(drax_t *self) {
    if (getrandom(&self->id, sizeof self->id, 0) != sizeof self->id ||
        context_open(self, NULL) != 0)
        return;
    self->seq = 0;
    if (self->target.given.count == 1 && strstr(self->target.addresses, CONNECTION_INPROC))
        (void) zmq_ctx_shutdown(self->context); /* its node stayed in the parent */
}

void client_lock(drax_t *self) {
    cancel_defer();
    (void) pthread_mutex_lock(&self->lock);
}

void client_enter(drax_t *self) {
    client_lock(self);
    if (self->inherited)
        parent_forget(self);
    if (!self->closing && !self->context)
        child_open(self);
    if (!self->closing && self->context && self->thread_count < self->threads_wanted)
        (void) client_threads_start(self, self->threads_wanted); /* else at the next use */
}

void client_exit(drax_t *self) {
    (void) pthread_mutex_unlock(&self->lock);
    cancel_restore();
}

int client_refusal(const drax_t *self) {
    return self->closing ? DRAX_ERR_CLOSED : !self->context ? DRAX_ERR_SYSTEM : 0;
}

/* ---- what is set and told ---- */

int client_fail(drax_t *self, int error) {
    client_enter(self);
    (void) detail_set(self, error, NULL);
    client_exit(self);
    return error;
}

void drax_interrupt(drax_t *self) {
    self->interrupted = true;
    self->interrupts++;
    wakeup_signal(&self->wakeup);
}

void drax_resume(drax_t *self) {
    self->interrupted = false;
}

const char *drax_version(void) {
    return DRAX_VERSION;
}

void drax_discovery_set(drax_t *self, bool enabled) {
    client_enter(self);
    discovery_enable(self, enabled);
    client_nudge(self);
    client_exit(self);
}

void drax_route_set(drax_t *self, drax_route_fn *route, void *hint) {
    client_enter(self);
    self->route = (route_t){route, hint};
    client_exit(self);
}

const char *drax_endpoints(const drax_t *self) {
    return self->target.local ? self->target.path : self->target.addresses;
}

const char *drax_credentials(const drax_t *self) {
    return self->target.local ? NULL : self->target.path;
}

int drax_timeout_set(drax_t *self, uint64_t timeout_ms) {
    if (timeout_ms == 0)
        return DRAX_ERR_USAGE;
    self->timeout_ms = timeout_ms;
    self->timeout_chosen = true;
    return 0;
}

void drax_error_detail(drax_t *self, char *out, size_t size) {
    if (size == 0)
        return;
    client_enter(self);
    snprintf(out, size, "%s", detail_get(self));
    client_exit(self);
}
