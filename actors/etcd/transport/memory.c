/* memory.c: makes calls wait for memory, and cuts off the clients that hold it and have stopped.
 *
 * A request waits because its client gets no window beyond the first one. A response waits because
 * the services do not fetch it until they have a reservation.
 *
 * Invariants
 *  1. A call that waits for more than it was granted gives that up, because two such calls could
 *     wait for each other. In return it is first in line.
 *  2. A call is cut off only while others need its memory, and only if its client has taken none of
 *     its response, or has sent none of the rest of its request, for at least BOUND_STALL_MS.
 */
#include <stddef.h>

#include "actors/etcd/transport/internal.h"
#include "broker/base/minmax.h"

/* A reservation ends if its response does not come. A single response takes at most 7 s, but a
 * stream may have cancelled the watch, or may get the events in other batches. */
#define RESERVATION_MS 10000u
#define STREAM_RESERVATION_MS 1000u

static budget_t *budget_of(const stream_t *self) {
    return &self->server->budget;
}

/* ---- waiting ---- */

bool memory_for_request(stream_t *self, size_t bytes) {
    const call_handler_t *handler = &self->server->options.handler;
    if (bytes <= self->request_bytes || bytes <= BOUND_SMALL_BYTES)
        return true;
    if (!self->identified && handler->owner)
        budget_assign(budget_of(self), &self->share, handler->owner(handler->self, &self->call));
    self->identified = true;
    bool granted =
        budget_ask(budget_of(self), &self->share, BUDGET_REQUESTS, bytes - self->request_bytes);
    if (!granted && self->request_bytes)
        budget_wait_first(budget_of(self), &self->share, BUDGET_REQUESTS, bytes);
    self->request_bytes = granted ? bytes : 0;
    stream_memory_record(self);
    return granted;
}

bool memory_for_response(stream_t *self, size_t bytes) {
    bool small = self->held + self->out_bytes + bytes <= BOUND_SMALL_BYTES;
    if (!small && bytes > self->reservation.bytes) {
        if (!budget_ask(budget_of(self), &self->share, BUDGET_RESPONSES,
                        bytes - self->reservation.bytes)) {
            if (self->reservation.bytes)
                budget_wait_first(budget_of(self), &self->share, BUDGET_RESPONSES, bytes);
            self->reservation.bytes = 0;
            self->was_congested = true;
            stream_memory_record(self);
            return false;
        }
        self->reservation.bytes = bytes;
        stream_memory_record(self);
    }
    self->reservation.claimed = bytes >= self->reservation.bytes / 2;
    if (self->reservation.claimed)
        self->reservation.since_ms = self->server->now_ms;
    return true;
}

static void wait_ended(budget_share_t *share, budget_pool_t pool, size_t more) {
    stream_t *self = (stream_t *) ((char *) share - offsetof(stream_t, share));
    if (pool == BUDGET_REQUESTS) {
        assert(self->request_bytes == 0);
        self->request_bytes = more;
        self->input_ms = self->server->now_ms;
    } else {
        assert(self->reservation.bytes == 0);
        self->reservation.bytes = more;
        self->reservation.since_ms = self->server->now_ms;
        self->reservation.claimed = false;
    }
    stream_memory_record(self);
    stream_wake(self);
}

void memory_turn_grant(server_t *server) {
    const holding_t *used = &server->budget.used;
    budget_grant(&server->budget, wait_ended);
    metric_set(&server->options.stats->waiting, server->budget.waiting);
    metric_set(&server->options.stats->buffered_bytes,
               used->bytes[BUDGET_REQUESTS] + used->bytes[BUDGET_RESPONSES] +
                   used->bytes[BUDGET_BUFFERS] + used->bytes[BUDGET_UPLOADS] +
                   used->bytes[BUDGET_KEPT]);
}

/* ---- clients that have stopped ---- */

bool memory_buffers_full(const server_t *server) {
    const budget_t *budget = &server->budget;
    return budget->used.bytes[BUDGET_BUFFERS] > budget_size(budget, BUDGET_BUFFERS);
}

/* Requests and responses have a pool each, and input that is not admitted yet shrinks both. */
static bool is_memory_needed(const stream_t *self) {
    const budget_t *budget = budget_of(self);
    const size_t *held = self->share.held.bytes;
    bool many_uploads =
        budget->used.bytes[BUDGET_UPLOADS] > budget_size(budget, BUDGET_UPLOADS) / 2;
    return (held[BUDGET_REQUESTS] && budget->wanting[BUDGET_REQUESTS]) ||
           (held[BUDGET_RESPONSES] && budget->wanting[BUDGET_RESPONSES]) ||
           (held[BUDGET_UPLOADS] && (budget->waiting || many_uploads)) ||
           memory_buffers_full(self->server);
}

static bool is_reading_stalled(const stream_t *self) {
    const connection_t *connection = self->connection;
    uint64_t now_ms = self->server->now_ms;
    uint64_t earned_ms = connection->read_bytes / BOUND_STALL_BYTES_PER_S * 1000;
    uint64_t pause_ms = MIN_OF(BOUND_STALL_MS + earned_ms, BOUND_STALL_MAX_MS);
    if (self->out_bytes <= BOUND_SMALL_BYTES || !stream_ready(self) ||
        now_ms < self->moved_ms + pause_ms)
        return false;
    /* The streams of a slow connection take turns, so one of them may not move for long. */
    return now_ms >= connection->read_ms + pause_ms ||
           (connection->protocol->blocks && connection->protocol->blocks(connection, self));
}

static bool is_sending_stalled(const stream_t *self) {
    uint64_t since_ms = MAX_OF(self->input_ms, self->connection->sent_ms);
    return stream_awaits_input(self) && self->server->now_ms >= since_ms + BOUND_STALL_MS &&
           (self->request_bytes || self->in.size > BOUND_SMALL_BYTES);
}

void memory_sweep(stream_t *self) {
    static const problem_t not_reading = {
        GRPC_UNAVAILABLE, "drax: the client has stopped reading, and others need the memory"};
    static const problem_t not_sending = {
        GRPC_UNAVAILABLE, "drax: the client has stopped sending, and others need the memory"};
    server_t *server = self->server;
    uint64_t lasts_ms = self->shape == SHAPE_UNARY ? RESERVATION_MS : STREAM_RESERVATION_MS;
    if (self->reservation.bytes && server->now_ms >= self->reservation.since_ms + lasts_ms) {
        self->reservation.bytes = 0;
        stream_memory_record(self);
    }
    if (self->input == INPUT_ARRIVING && !stream_awaits_input(self))
        self->input_ms = server->now_ms; /* it is not the client's turn */
    /* It takes two sweeps, because this process itself may have stood still before the first. */
    bool unread = is_reading_stalled(self), still = unread || is_sending_stalled(self);
    self->stalled = still && self->was_still;
    self->was_still = still;
    if (!self->stalled || !is_memory_needed(self))
        return;
    server_evicted(server, unread ? "cut off a call whose client has stopped reading"
                                  : "cut off a call whose client has stopped sending");
    stream_abort(self, unread ? &not_reading : &not_sending);
}
