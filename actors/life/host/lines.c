/* lines.c: see lines.h. */
#include "actors/life/host/lines.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/queue.h>

#include "actors/life/host/borrow.h"
#include "actors/life/port/outgoing.h"
#include "broker/error.h"

/* In each direction. A client has fewer calls in flight. */
constexpr size_t LINE_MESSAGES = 8192;
/* A line's routing id is its id, after the zero byte with which ZeroMQ's own ids begin. */
constexpr uint16_t ROUTE_BYTES = 1 + sizeof(uint64_t);
constexpr size_t ID_OFFSET = sizeof ROUTE_BYTES + 1;

typedef struct item {
    payload_t *bytes;
    STAILQ_ENTRY(item) next;
} item_t;

typedef struct items {
    STAILQ_HEAD(, item) list;
    _Atomic size_t count; /* also read without the lock */
    size_t bytes;
} items_t;

struct line {
    lines_t *lines;
    uint64_t id;
    int wake_fd;
    items_t requests, responses;
    LIST_ENTRY(line) of_all;
    TAILQ_ENTRY(line) of_asking;
};

struct lines {
    pthread_mutex_t lock; /* for the fields below, and for every line */
    LIST_HEAD(, line) all;
    TAILQ_HEAD(, line) asking; /* those that have requests */
    bool ended;
};

/* The line for which this thread is taking turns, and the risk that it still accepts. It is named
 * by its id, because another thread of its client may close it meanwhile. */
static thread_local struct {
    uint64_t line;
    risk_t accepted;
} caller;

/* ---- queues ---- */

/* Takes `bytes` over, which may be NULL. Returns false if it is out of memory. */
static bool items_push(items_t *self, payload_t *bytes) {
    item_t *item = bytes ? malloc(sizeof *item) : nullptr;
    if (!item) {
        payload_unref(&bytes);
        return false;
    }
    item->bytes = bytes;
    STAILQ_INSERT_TAIL(&self->list, item, next);
    self->bytes += payload_size(bytes);
    self->count++;
    return true;
}

static payload_t *items_pop(items_t *self) {
    item_t *item = STAILQ_FIRST(&self->list);
    if (!item)
        return nullptr;
    payload_t *bytes = item->bytes;
    STAILQ_REMOVE_HEAD(&self->list, next);
    free(item);
    self->bytes -= payload_size(bytes);
    self->count--;
    return bytes;
}

static void items_clear(items_t *self) {
    for (payload_t *bytes; (bytes = items_pop(self)) != nullptr;)
        payload_unref(&bytes);
}

/* ---- the client's side ---- */

line_t *line_open(lines_t *lines, int wake_fd) {
    line_t *self = calloc(1, sizeof *self);
    if (!self)
        return nullptr;
    self->lines = lines;
    self->wake_fd = wake_fd;
    STAILQ_INIT(&self->requests.list);
    STAILQ_INIT(&self->responses.list);
    static _Atomic uint64_t last_id; /* of all nodes, because `caller` does not name the node */
    self->id = ++last_id;
    pthread_mutex_lock(&lines->lock);
    LIST_INSERT_HEAD(&lines->all, self, of_all);
    pthread_mutex_unlock(&lines->lock);
    return self;
}

void line_close(line_t *self) {
    lines_t *lines = self->lines;
    pthread_mutex_lock(&lines->lock);
    LIST_REMOVE(self, of_all);
    if (self->requests.count)
        TAILQ_REMOVE(&lines->asking, self, of_asking);
    pthread_mutex_unlock(&lines->lock);
    items_clear(&self->requests);
    items_clear(&self->responses);
    free(self);
}

uint64_t line_id(const line_t *self) {
    return self->id;
}

bool line_send(line_t *self, const void *request, size_t size) {
    lines_t *lines = self->lines;
    if (self->requests.count == LINE_MESSAGES)
        return false;
    payload_t *bytes = payload_copy(request, size);
    pthread_mutex_lock(&lines->lock);
    if (lines->ended)
        payload_unref(&bytes);
    const bool sent = items_push(&self->requests, bytes);
    if (sent && self->requests.count == 1)
        TAILQ_INSERT_TAIL(&lines->asking, self, of_asking);
    pthread_mutex_unlock(&lines->lock);
    return sent;
}

void lines_flush(scheduler_t *scheduler, uint64_t line, effort_t effort) {
    sigset_t mask;
    if (effort == EFFORT_NONE || !borrow_begin(&mask)) {
        scheduler_call(scheduler, &(risk_t){RISK_NO_TURN});
        return;
    }
    caller.line = line;
    caller.accepted = effort == EFFORT_SYNC ? RISK_SYNC : RISK_NONE;
    scheduler_call(scheduler, &caller.accepted);
    caller.line = 0;
    borrow_end(&mask, effort == EFFORT_SYNC);
}

bool line_is_readable(const line_t *self) {
    return self->responses.count > 0;
}

static void response_release(void *, void *bytes) {
    payload_t *response = bytes;
    payload_unref(&response);
}

bool line_receive(line_t *self, zmq_msg_t *out) {
    if (!line_is_readable(self))
        return false;
    pthread_mutex_lock(&self->lines->lock);
    payload_t *response = STAILQ_FIRST(&self->responses.list)->bytes;
    void *data = (void *) (uintptr_t) payload_data(response);
    /* Without memory, the response stays for the next attempt. */
    const bool made =
        zmq_msg_init_data(out, data, payload_size(response), response_release, response) == 0;
    if (made)
        (void) items_pop(&self->responses);
    pthread_mutex_unlock(&self->lines->lock);
    return made;
}

/* ---- the gateway's side ---- */

static envelope_t *envelope_new(uint64_t id) {
    envelope_t *self = calloc(1, sizeof *self + ID_OFFSET + sizeof id);
    if (!self)
        return nullptr;
    *self = (envelope_t){.of_line = true, .size = ID_OFFSET + sizeof id, .id_size = ROUTE_BYTES};
    memcpy(self->bytes, &ROUTE_BYTES, sizeof ROUTE_BYTES);
    memcpy(self->bytes + ID_OFFSET, &id, sizeof id);
    return self;
}

bool lines_take(lines_t *self, envelope_t **envelope, payload_t **request) {
    pthread_mutex_lock(&self->lock);
    line_t *line = TAILQ_FIRST(&self->asking);
    *envelope = line ? envelope_new(line->id) : nullptr;
    if (*envelope) {
        if (line->requests.count == LINE_MESSAGES) /* there is room again */
            (void) eventfd_write(line->wake_fd, 1);
        *request = items_pop(&line->requests);
        TAILQ_REMOVE(&self->asking, line, of_asking);
        if (line->requests.count)
            TAILQ_INSERT_TAIL(&self->asking, line, of_asking);
    }
    pthread_mutex_unlock(&self->lock);
    return *envelope != nullptr;
}

static int response_push(line_t *line, slice_t response, payload_t *holder) {
    items_t *queue = &line->responses;
    if (queue->count == LINE_MESSAGES || queue->bytes >= OUTGOING_CLIENT_BYTES ||
        !items_push(queue,
                    holder ? payload_ref(holder) : payload_copy(response.data, response.size)))
        return DRAX_EAGAIN;
    if (caller.line == line->id) /* invariant 2 */
        caller.accepted = RISK_NONE;
    else if (queue->count == 1)
        (void) eventfd_write(line->wake_fd, 1);
    return 0;
}

int lines_respond(lines_t *self, const envelope_t *envelope, slice_t response, payload_t *holder) {
    uint64_t id;
    memcpy(&id, envelope->bytes + ID_OFFSET, sizeof id);
    pthread_mutex_lock(&self->lock);
    line_t *line = LIST_FIRST(&self->all);
    while (line && line->id != id)
        line = LIST_NEXT(line, of_all);
    const int rc = line ? response_push(line, response, holder) : DRAX_ENOTFOUND;
    pthread_mutex_unlock(&self->lock);
    return rc;
}

void lines_end(lines_t *self) {
    pthread_mutex_lock(&self->lock);
    self->ended = true;
    pthread_mutex_unlock(&self->lock);
}

int lines_new(lines_t **out) {
    lines_t *self = *out = malloc(sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    *self = (lines_t){.lock = PTHREAD_MUTEX_INITIALIZER};
    TAILQ_INIT(&self->asking);
    return 0;
}

void lines_destroy(lines_t **self) {
    if (*self)
        (void) pthread_mutex_destroy(&(*self)->lock);
    free(*self);
    *self = nullptr;
}
