/* watch_read.c: watches as programs have them: opened, read by a thread that waits or by callbacks,
 * closed.
 *
 * What an event points to lies in the first batch, which stays until the next event is asked for.
 */
#include <stdlib.h>
#include <string.h>

#include "cli/libdrax/options.h"
#include "cli/libdrax/watch.h"

static int watch_open(drax_t *client, const char *method, const param_t *params, size_t count,
                      const drax_options_t *options, drax_watch_t **out) {
    *out = NULL;
    for (size_t i = 0; i < count; i++)
        if (!params[i].bytes.data && params[i].bytes.size > 0)
            return client_fail(client, DRAX_ERR_USAGE);
    drax_watch_t *self = calloc(1, sizeof *self);
    if (!self)
        return client_fail(client, DRAX_ERR_NO_MEMORY);
    for (size_t i = 0; i < count; i++)
        call_param_pack(&self->params, &params[i]);
    if (self->params.failed) {
        watch_free(self);
        return client_fail(client, DRAX_ERR_NO_MEMORY);
    }
    self->method = method;
    self->param_count = count;
    self->full = options->full;
    self->with_previous = options->previous;
    self->no_pairs = options->no_pairs;
    self->of_holder = options->of_holder;
    self->resume = self->given = options->from;
    client_enter(client);
    watch_add(client, self);
    client_nudge(client);
    client_exit(client);
    *out = self;
    return 0;
}

int drax_watch(drax_t *self, const void *key, size_t key_size, uint64_t from, drax_watch_t **out) {
    const param_t param = {PARAM_KEY, {key, key_size}, 0};
    return watch_open(self, "watch", &param, 1, &(drax_options_t){.from = from}, out);
}

int drax_watch_holder(drax_t *self, const void *key, size_t key_size, drax_watch_t **out) {
    const param_t param = {PARAM_KEY, {key, key_size}, 0};
    return watch_open(self, "watch", &param, 1, &(drax_options_t){.of_holder = true}, out);
}

int drax_watch_tree(drax_t *self, const void *directory, size_t directory_size, uint64_t from,
                    drax_watch_t **out) {
    const param_t param = {PARAM_KEY, {directory, directory_size}, 0};
    return watch_open(self, "watch_tree", &param, 1, &(drax_options_t){.from = from}, out);
}

int drax_watch_range(drax_t *self, const void *start, size_t start_size, const void *end,
                     size_t end_size, const drax_options_t *options, drax_watch_t **out) {
    const param_t params[] = {{PARAM_KEY, {start, start_size}, 0}, call_end_param(end, end_size)};
    const drax_options_t none = {0};
    return watch_open(self, "watch_range", params, 2, options ? options : &none, out);
}

/* Takes it out of those with something for their callback. */
static void ready_remove(drax_watch_t *self) {
    if (self->in_ready)
        TAILQ_REMOVE(&self->client->watches.ready, self, ready_link);
    self->in_ready = false;
}

void drax_watch_close(drax_watch_t **self_p) {
    drax_watch_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    drax_t *client = self->client;
    client_enter(client);
    watch_remove(self);
    ready_remove(self);
    client->watches.with_callback -= self->event != NULL;
    self->end_told = true; /* no further callback begins */
    bool free_now = callbacks_await(&client->callbacks, self, &client->lock);
    /* Closed by its own callback: the event that this was given is still read. */
    self->closed = !free_now;
    client_exit(client);
    if (free_now)
        watch_free(self);
}

void drax_watch_cancel(drax_watch_t *self) {
    drax_t *client = self->client;
    client_enter(client);
    watch_end(self, DRAX_ERR_INTERRUPTED, "the watch was cancelled", 0);
    client_nudge(client);
    client_exit(client);
}

void drax_watch_restart_set(drax_watch_t *self, drax_restart_t restart) {
    client_enter(self->client);
    self->restart = restart;
    client_exit(self->client);
}

uint64_t drax_watch_from(drax_watch_t *self) {
    client_enter(self->client);
    uint64_t from = self->given;
    const batch_t *batch = self->batches;
    if (batch && !batch->pairs && batch->at > 0 && batch->at < batch->count)
        from = drax_field_uint(drax_field_find(drax_field_at(batch->items, batch->at), "index"));
    else if (batch && batch->resume > 0 && batch->at == batch->count &&
             (!batch->completes || batch->told))
        from = batch->resume;
    client_exit(self->client);
    return from;
}

uint64_t drax_watch_compacted(drax_watch_t *self) {
    client_enter(self->client);
    uint64_t compacted = self->compacted;
    client_exit(self->client);
    return compacted;
}

bool drax_watch_revision_ends(const drax_watch_t *self) {
    return self->revision_ends;
}

const char *drax_watch_by(const drax_watch_t *self, size_t *size) {
    return drax_field_bytes(drax_field_find(self->fields, "by"), size);
}

const drax_field_t *drax_watch_fields(const drax_watch_t *self) {
    return self->fields;
}

/* ---- events ---- */

static drax_event_type_t event_type(const drax_field_t *event) {
    size_t size;
    const char *type = drax_field_bytes(drax_field_find(event, "type"), &size);
    if (type && size == 6 && memcmp(type, "delete", 6) == 0)
        return DRAX_EVENT_DELETE;
    if (type && size == 6 && memcmp(type, "expire", 6) == 0)
        return DRAX_EVENT_EXPIRE;
    return DRAX_EVENT_PUT;
}

static uint64_t item_index(const drax_field_t *item) {
    return drax_field_uint(drax_field_find(item, "index"));
}

static void event_read(drax_event_t *out, const drax_field_t *item, const batch_t *batch) {
    *out = (drax_event_t){.type = batch->pairs ? DRAX_EVENT_CURRENT : event_type(item),
                          .index = item_index(item)};
    out->key = drax_field_bytes(drax_field_find(item, "key"), &out->key_size);
    if (batch->of_holder && out->type == DRAX_EVENT_PUT && !drax_field_find(item, "lease"))
        out->type = DRAX_EVENT_DELETE;
    else
        out->value = drax_field_bytes(drax_field_find(item, "value"), &out->value_size);
}

static bool restart_give(drax_watch_t *self, drax_event_t *out) {
    self->restart_due = self->state_begun = false;
    *out = (drax_event_t){.type = DRAX_EVENT_RESTART, .key = ""};
    return true;
}

/* All has been read. True: its history was gone, and it goes on with what is there. */
static bool compacted_restart(drax_watch_t *self, drax_event_t *out) {
    if (self->state != WATCH_ENDED || self->error != DRAX_ERR_COMPACTED ||
        self->restart != DRAX_RESTART_ALWAYS)
        return false;
    watch_revive(self);
    return restart_give(self, out);
}

bool watch_event_take(drax_watch_t *self, drax_event_t *out) {
    self->fields = NULL;
    self->revision_ends = false;
    if (self->restart_due && self->restart != DRAX_RESTART_UNTOLD)
        return restart_give(self, out);
    self->restart_due = false;
    for (;;) {
        batch_t *batch = self->batches;
        if (!batch)
            return compacted_restart(self, out);
        if (batch->at < batch->count) {
            const drax_field_t *item = drax_field_at(batch->items, batch->at++);
            event_read(out, item, batch);
            self->revision_ends = /* a revision is never split over messages */
                !batch->pairs && item_index(drax_field_at(batch->items, batch->at)) != out->index;
            self->state_begun = batch->pairs;
            self->fields = item;
            return true;
        }
        if (batch->completes && !batch->told) {
            batch->told = self->revision_ends = true;
            *out = (drax_event_t){.type = DRAX_EVENT_SYNCED};
            return true;
        }
        watch_batch_drop(self);
    }
}

static bool watch_has(const drax_watch_t *self) {
    if (self->state == WATCH_ENDED)
        return true;
    const batch_t *batch = self->batches;
    for (; batch; batch = batch->next)
        if (batch->at < batch->count || (batch->completes && !batch->told))
            return true;
    return false;
}

void watch_ready(drax_watch_t *self) {
    drax_t *client = self->client;
    client->outcomes++;
    if (self->consume) {
        self->consume(self->arg);
        return;
    }
    if (!self->event) {
        client_waiters_tell(client, self);
        return;
    }
    if (self->in_ready || self->paused || self->end_told ||
        callbacks_count(&client->callbacks, self) > 0)
        return;
    TAILQ_INSERT_TAIL(&client->watches.ready, self, ready_link);
    self->in_ready = true;
    wakeup_done_set(&client->wakeup, true);
    client_waiters_tell(client, NULL);
}

static bool has_event(const drax_t *client, const void *hint) {
    (void) client;
    return watch_has(hint);
}

int drax_watch_next(drax_watch_t *self, uint64_t timeout_ms, drax_event_t *out) {
    drax_t *client = self->client;
    client_enter(client);
    int error = self->event ? DRAX_ERR_USAGE : client->interrupted ? DRAX_ERR_INTERRUPTED : 0;
    if (error == 0)
        error = client_drive_until(client, has_event, self, client_deadline(timeout_ms));
    if (error != 0 && error != DRAX_ERR_TIMEOUT)
        (void) detail_set(client, error, NULL);
    else if (watch_event_take(self, out))
        error = 0;
    else if (self->state == WATCH_ENDED)
        error = detail_set(client, self->error, self->detail);
    else
        error = detail_set(client, DRAX_ERR_TIMEOUT, client->trouble);
    client_exit(client);
    return error;
}

/* ---- callbacks ---- */

/* By another thread than the driver, which may be the one that waits to call back. */
static void callback_offer(drax_watch_t *self) {
    if (watch_has(self))
        watch_ready(self);
    if (self->in_ready && self->client->driven)
        wakeup_send(&self->client->wakeup);
}

void drax_watch_pause_set(drax_watch_t *self, bool paused) {
    drax_t *client = self->client;
    client_enter(client);
    self->paused = paused;
    if (paused)
        ready_remove(self);
    else
        callback_offer(self);
    client_exit(client);
}

int drax_watch_event_set(drax_watch_t *self, drax_event_fn *event, void *arg) {
    if (!event)
        return DRAX_ERR_USAGE;
    drax_t *client = self->client;
    client_enter(client);
    client->watches.with_callback += self->event == NULL;
    self->event = event;
    self->arg = arg;
    callback_offer(self);
    client_exit(client);
    return 0;
}

bool watches_ready(const drax_t *self) {
    return !TAILQ_EMPTY(&self->watches.ready);
}

/* One callback for the first watch that is not in one. With the lock held, which is free meanwhile;
 * false: there was none to make. */
static bool deliver_one(drax_t *client) {
    drax_watch_t *self = TAILQ_FIRST(&client->watches.ready);
    if (!self || client->closing)
        return false;
    ready_remove(self); /* those behind it come first, then it again */
    drax_event_t event;
    bool has = watch_event_take(self, &event);
    if (!has && (self->state != WATCH_ENDED || self->end_told))
        return true;
    self->end_told = !has;
    int error = has ? 0 : detail_set(client, self->error, self->detail);
    drax_event_fn *tell = self->event;
    void *arg = self->arg;
    callback_t callback;
    callback_begin(&client->callbacks, &callback, self);
    client_exit(client);
    tell(arg, self, error, has ? &event : NULL);
    client_enter(client);
    callback_end(&client->callbacks, &callback);
    if (self->closed)
        watch_free(self);
    else
        callback_offer(self);
    return true;
}

int watches_deliver(drax_t *self) {
    unsigned count = 0;
    while (count < CLIENT_TURN_MESSAGES && deliver_one(self))
        count++;
    return (int) count;
}

void watches_close(drax_t *self) {
    while (self->watches.first) {
        drax_watch_t *watch = self->watches.first;
        drax_watch_close(&watch);
    }
    for (size_t i = 0; i < self->connection_count; i++)
        watches_lost(self, &self->connections[i]);
}
