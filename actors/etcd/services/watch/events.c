/* events.c: see events.h. The events borrow their keys and values from the notification. */
#include "actors/etcd/services/watch/events.h"

#include <stdlib.h>

#include "actors/etcd/services/kv/pairs.h"
#include "broker/base/minmax.h"

#define EVENT_OVERHEAD_BYTES 64u /* about what an event takes besides its keys and values */

typedef struct change {
    Etcd__Event event;
    Etcd__KeyValue pair, previous;
} change_t;

/* The response that is being collected. */
typedef struct collector {
    task_t *task;
    const event_options_t *options;
    Etcd__Event **events;
    size_t count, bytes;
    uint64_t revision;
} collector_t;

static void change_read(change_t *out, const fields_t *fields) {
    fields_t previous;
    etcd__event__init(&out->event);
    out->event.type =
        field_is(fields, "type", "put") ? ETCD__EVENT__TYPE__PUT : ETCD__EVENT__TYPE__DELETE;
    out->pair = pair_of(fields);
    out->event.kv = &out->pair;
    if (fields_open(&previous, field_value(fields, "previous"))) {
        out->previous = pair_of(&previous);
        out->previous.key = out->pair.key;
        out->event.prev_kv = &out->previous;
    }
}

/* The first revision of an empty etcd has no events, so Drax's has none either (node.h). */
static bool is_wanted(const change_t *change, const event_options_t *options) {
    if (change->pair.mod_revision == 1 &&
        slice_compare(slice_of(change->pair.key), slice_of_text(NODE_FIRST_KEY)) == 0)
        return false;
    return change->event.type == ETCD__EVENT__TYPE__PUT ? !options->no_put : !options->no_delete;
}

static void collector_flush(collector_t *self, bool fragment) {
    if (!self->count)
        return;
    Etcd__ResponseHeader header = node_header(&self->task->context->node, self->revision);
    Etcd__WatchResponse response = ETCD__WATCH_RESPONSE__INIT;
    response.header = &header;
    response.watch_id = self->options->watch_id;
    response.fragment = fragment;
    response.events = self->events;
    response.n_events = self->count;
    call_send(self->task->call, &response.base);
    self->count = self->bytes = 0;
}

static void collector_add(collector_t *self, change_t *change, uint64_t revision) {
    size_t bytes = EVENT_OVERHEAD_BYTES + change->pair.key.len + change->pair.value.len;
    if (change->event.prev_kv)
        bytes += change->previous.key.len + change->previous.value.len;
    if (revision != self->revision)
        collector_flush(self, false);
    else if (self->options->fragment &&
             self->bytes + bytes > self->task->context->settings->max_request_bytes)
        collector_flush(self, true);
    self->revision = revision;
    self->events[self->count++] = &change->event;
    self->bytes += bytes;
}

static size_t decoded_bytes(elements_t changes) {
    return changes.count * (sizeof(change_t) + sizeof(Etcd__Event *));
}

size_t events_bytes(elements_t changes) {
    return changes.bytes.size + decoded_bytes(changes);
}

bool events_send(task_t *task, const event_options_t *options, elements_t changes, uint64_t past,
                 uint64_t *sent) {
    change_t *decoded = malloc(decoded_bytes(changes)), *change = decoded;
    if (!decoded) {
        task_fail(task, &failure_no_memory);
        return false;
    }
    collector_t collector = {
        .task = task, .options = options, .events = (Etcd__Event **) (decoded + changes.count)};
    for (fields_t fields; elements_next_map(&changes, &fields); change++) {
        change_read(change, &fields);
        uint64_t revision = (uint64_t) change->pair.mod_revision;
        if (revision == options->compacted)
            change->event.prev_kv = NULL;
        if (is_wanted(change, options))
            collector_add(&collector, change, MAX_OF(revision, past));
    }
    collector_flush(&collector, false);
    free(decoded);
    call_unreserve(task->call); /* the filters may have left nothing to send */
    *sent = MAX_OF(collector.revision, *sent);
    return true;
}
