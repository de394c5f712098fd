/* future.c: see future.h. */
#include "cli/libdrax/async/future.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/base/clock.h"
#include "cli/libdrax/client.h"
#include "cli/libdrax/options.h"
#include "cli/libdrax/result.h"

struct drax_future {
    drax_t *client;
    LIST_ENTRY(drax_future) of_client;
    TAILQ_ENTRY(drax_future) of_backlog;
    drax_request_t *request; /* not NULL exactly while it is in the backlog */
    drax_options_t *options;
    uint64_t deadline_ms;
    call_t *call; /* the pending call of drax_future_request, or NULL */
    bool done;
    int error;
    drax_result_t *result;
    drax_result_t *pages; /* that drax_future_wait has not given yet */
    drax_result_t *page;  /* that it gave last */
    bool restarted;       /* it has to say so before it gives `pages` */
    char detail[CLIENT_DETAIL_BYTES];
};

/* Only its address is used. */
static void marker(void *arg, int error, const char *detail, const drax_result_t *result) {
    (void) arg;
    (void) error;
    (void) detail;
    (void) result;
    assert(false); /* future_take receives the calls of futures */
}

static void backlog_leave(drax_future_t *self) {
    if (self->request)
        TAILQ_REMOVE(&self->client->futures.backlog, self, of_backlog);
    drax_request_destroy(&self->request);
    drax_options_destroy(&self->options);
}

static void future_finish(drax_future_t *self, int error, const char *detail) {
    backlog_leave(self);
    self->call = NULL;
    self->done = true;
    self->error = error;
    snprintf(self->detail, sizeof self->detail, "%s", detail);
    client_waiters_tell(self->client, self);
}

/* One submitted call fewer will be called back, which may end a drax_poll. */
static void submitted_drop(drax_t *client) {
    if (--client->submitted > 0)
        return;
    client->drains++;
    client_waiters_tell(client, NULL);
}

static bool future_take(drax_t *client, call_t *call) {
    if (call->done != marker)
        return false;
    drax_future_t *self = call->arg;
    drax_result_destroy(&self->result);
    self->result = call->result;
    call->result = NULL;
    future_finish(self, call->error, call->detail);
    call_destroy(&call);
    submitted_drop(client);
    return true;
}

void future_page_take(void *future, drax_result_t *page) {
    drax_future_t *self = future;
    if (page) {
        result_append(&self->pages, page);
    } else {
        drax_result_destroy(&self->pages);
        self->restarted = true;
    }
    self->client->outcomes++;
    client_waiters_tell(self->client, self);
}

/* ---- the backlog ---- */

static void backlog_expire(drax_future_t *self) {
    assert(self->request);
    future_finish(self, DRAX_ERR_UNAVAILABLE, "not sent: earlier calls got no answer in time");
}

/* Returns false if the request has to stay in the backlog. */
static bool backlog_submit(drax_future_t *self) {
    drax_t *client = self->client;
    assert(self == TAILQ_FIRST(&client->futures.backlog) && self->request);
    call_spec_t spec;
    int error = request_spec(self->request, self->options, &spec);
    if (error == 0)
        error = client_call_submit(client, &spec, self->deadline_ms, &self->call);
    if (error == DRAX_ERR_FULL)
        return false;
    if (error != 0) {
        future_finish(self, error, "");
        return true;
    }
    backlog_leave(self);
    self->call->done = marker;
    self->call->arg = self;
    client->submitted++;
    return true;
}

static void backlog_drain(drax_t *client) {
    for (drax_future_t *first; (first = TAILQ_FIRST(&client->futures.backlog)) != NULL;) {
        if (clock_now_ms() >= first->deadline_ms)
            backlog_expire(first);
        else if (!backlog_submit(first))
            return;
    }
}

static void futures_admit(drax_t *client) {
    size_t submitted = client->submitted;
    backlog_drain(client);
    if (client->submitted != submitted)
        client_nudge(client);
}

static void futures_disown(drax_t *client) {
    for (drax_future_t *each = LIST_FIRST(&client->futures.all); each;
         each = LIST_NEXT(each, of_client))
        if (!each->done)
            future_finish(each, DRAX_ERR_CLOSED, "the call was started by the parent process");
}

/* ---- the program's side ---- */

int drax_future_new(drax_t *self, drax_future_t **out) {
    static const future_hooks_t hooks = {future_take, futures_admit, futures_disown};
    *out = calloc(1, sizeof **out);
    if (!*out)
        return client_fail(self, DRAX_ERR_NO_MEMORY);
    (*out)->client = self;
    client_enter(self);
    self->futures.hooks = &hooks;
    LIST_INSERT_HEAD(&self->futures.all, *out, of_client);
    client_exit(self);
    return 0;
}

drax_done_fn *drax_future_callback(void) {
    return marker;
}

void future_request(drax_future_t *self, drax_request_t **request, drax_options_t **options,
                    bool awaited) {
    drax_t *client = self->client;
    client_enter(client);
    assert(*request && !self->request && !self->call);
    self->request = *request;
    self->options = *options;
    *request = NULL;
    *options = NULL;
    self->deadline_ms = client_deadline(options_timeout_ms(self->options, client->timeout_ms));
    if (TAILQ_EMPTY(&client->futures.backlog))
        TAILQ_INIT(&client->futures.backlog); /* it starts as zeros */
    TAILQ_INSERT_TAIL(&client->futures.backlog, self, of_backlog);
    if (awaited && !client->interrupted)
        backlog_drain(client);
    else
        futures_admit(client);
    client_exit(client);
}

void drax_future_request(drax_future_t *self, drax_request_t **request, drax_options_t **options) {
    future_request(self, request, options, false);
}

/* With the client's lock. */
static int future_outcome(drax_future_t *self) {
    drax_t *client = self->client;
    uint64_t now_ms = clock_now_ms();
    if (self->request && now_ms >= self->deadline_ms)
        backlog_expire(self);
    else if (self->call && now_ms >= self->call->deadline_ms)
        router_call_expire(client, self->call, now_ms);
    return self->done ? detail_set(client, self->error, self->detail) : DRAX_FUTURE_PENDING;
}

int drax_future_poll(drax_future_t *self, const drax_result_t **out) {
    client_enter(self->client);
    int outcome = future_outcome(self);
    if (outcome >= 0 && (self->pages || self->restarted))
        outcome = DRAX_FUTURE_PAGE; /* the result alone would look like the whole list */
    *out = outcome ? NULL : self->result;
    client_exit(self->client);
    return outcome;
}

const drax_result_t *future_result(const drax_future_t *self) {
    return self->result;
}

static bool future_has_news(const drax_t *client, const void *future) {
    const drax_future_t *self = future;
    (void) client;
    return self->done || self->pages || self->restarted;
}

/* Returns false if there is neither a page to give, nor a restart. */
static bool page_advance(drax_future_t *self) {
    drax_result_destroy(&self->page);
    const bool restarted = self->restarted;
    self->restarted = false;
    if (!restarted)
        self->page = result_shift(&self->pages);
    return restarted || self->page;
}

int drax_future_wait(drax_future_t *self, uint64_t wait_ms, drax_item_t *result, size_t capacity) {
    drax_t *client = self->client;
    client_enter(client);
    if (wait_ms > 0) {
        uint64_t until_ms = client_deadline(wait_ms);
        if (self->request && self->deadline_ms < until_ms)
            until_ms = self->deadline_ms; /* no turn ends a request in the backlog */
        if (!self->done)
            client_node_serve(client);
        (void) client_drive_until(client, future_has_news, self, until_ms);
    }
    int outcome = future_outcome(self);
    if (outcome >= 0 && page_advance(self))
        outcome = DRAX_FUTURE_PAGE;
    client_exit(client);
    if (outcome == 0 || outcome == DRAX_FUTURE_PAGE)
        drax_field_items(drax_result_map(outcome ? self->page : self->result), result, capacity);
    return outcome;
}

/* The release of a lock cannot be cancelled, so it goes on without its future. */
static void calls_detach(drax_future_t *self) {
    for (call_t *call = self->client->pending.first; call; call = call->next) {
        if (call->done != marker || call->arg != self)
            continue;
        call->done = NULL;
        call->arg = NULL;
        call->settled = client_call_discard;
        submitted_drop(self->client);
    }
}

void drax_future_destroy(drax_future_t **self_p) {
    drax_future_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    drax_t *client = self->client;
    client_enter(client);
    backlog_leave(self);
    if (!self->done) {
        client_exit(client);
        (void) drax_cancel(client, self);
        client_enter(client);
        calls_detach(self);
    }
    LIST_REMOVE(self, of_client);
    client_exit(client);
    drax_result_destroy(&self->result);
    drax_result_destroy(&self->pages);
    drax_result_destroy(&self->page);
    free(self);
}
