/* server.c: the turns of the transport. Everything else only marks a stream as due, and the turn
 * then calls the services for it. So the services are never called from inside a parser, or from
 * inside one of their own calls. */
#include <stdlib.h>

#include "actors/etcd/transport/internal.h"
#include "broker/base/minmax.h"

server_t *server_new(const server_options_t *options) {
    assert(!options->certificates == !options->settings->etcd_cert[0]);
    server_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    size_t memory = options->memory_bytes;
    self->options = *options;
    self->availability = AVAILABILITY_SERVING;
    self->connection_bytes = BOUND_CONNECTION_BYTES + (options->certificates ? BOUND_TLS_BYTES : 0);
    size_t with_calls = self->connection_bytes + BOUND_CALLS_ADDED * BOUND_CALL_BYTES;
    self->max_connections =
        MIN_OF(options->max_connections, options->connections_bytes / with_calls);
    self->max_streams = memory / 4 / BOUND_CALL_BYTES + BOUND_CALLS_ADDED * self->max_connections;
    budget_init(&self->budget, memory, self->max_streams * BOUND_CALL_BYTES);
    metrics_open(options->stats);
    TAILQ_INIT(&self->connections);
    TAILQ_INIT(&self->changed);
    TAILQ_INIT(&self->surplus);
    TAILQ_INIT(&self->idle);
    TAILQ_INIT(&self->due);
    TAILQ_INIT(&self->unserved);
    return self;
}

void server_destroy(server_t **pointer) {
    server_t *self = *pointer;
    if (!self)
        return;
    for (connection_t *connection; (connection = TAILQ_FIRST(&self->connections));)
        connection_close(&connection);
    server_turn(self, self->now_ms);
    assert(self->stream_count == 0 && self->budget.waiting == 0 && RB_EMPTY(&self->budget.users));
    for (budget_pool_t pool = 0; pool < BUDGET_POOLS; pool++)
        assert(self->budget.used.bytes[pool] == 0);
    free(self);
    *pointer = NULL;
}

void server_set_logins_required(server_t *self, bool required) {
    self->logins_required = required;
}

void server_set_crowded(server_t *self, bool crowded) {
    self->crowded = crowded;
}

/* ---- timeouts ---- */

static void stream_sweep(stream_t *stream, uint64_t now_ms) {
    static const problem_t late = {GRPC_DEADLINE_EXCEEDED, "context deadline exceeded"};
    static const problem_t stalled = {GRPC_CANCELLED,
                                      "drax: the rest of the request did not arrive"};
    stream_check(stream);
    if (now_ms >= stream->call.deadline_ms)
        stream_end(stream, &late);
    else if (stream->shape != SHAPE_STREAMS && stream_awaits_input(stream) &&
             now_ms >= stream->input_ms + BOUND_REQUEST_MS)
        stream_end(stream, &stalled);
    memory_sweep(stream);
}

/* When the first certificate of a connected client expires, or 0 if none has presented one. */
static uint64_t client_expiry_s(const server_t *self) {
    const connection_t *connection;
    uint64_t first_s = 0;
    TAILQ_FOREACH(connection, &self->connections, link) {
        uint64_t its_s = connection->tls ? tls_identity(connection->tls)->expiry_s : 0;
        if (its_s && (!first_s || its_s < first_s))
            first_s = its_s;
    }
    return first_s;
}

static void server_sweep(server_t *self) {
    connection_t *connection;
    stream_t *stream;
    self->sweep_ms = self->now_ms + BOUND_SWEEP_MS;
    TAILQ_FOREACH(connection, &self->connections, link) {
        if (self->now_ms >= connection->deadline_ms)
            connection_expire(connection);
        connection_sweep(connection);
        TAILQ_FOREACH(stream, &connection->streams, sibling) {
            stream_sweep(stream, self->now_ms);
        }
    }
    if (self->options.certificates)
        metric_set(&self->options.stats->client_expiry_s, client_expiry_s(self));
}

/* ---- turns ---- */

static void stream_turn(server_t *self, stream_t *stream) {
    const call_handler_t *handler = &self->options.handler;
    bool drained = stream->was_congested && !call_congested(&stream->call);
    if (drained && self->coded_bytes >= BOUND_CODED_BYTES) {
        stream_wake(stream); /* because the services may send its next page at once */
    } else if (drained) {
        stream->was_congested = false;
        if (stream->serving && !stream_has_ended(stream))
            handler->drained(handler->self, &stream->call, self->now_ms);
    }
    if (stream->serving && stream_has_ended(stream)) {
        stream_set_serving(stream, false);
        stream->held = stream->kept = 0;
        handler->cancel(handler->self, &stream->call, self->now_ms);
    }
    connection_t *connection = stream->connection;
    if (!connection) {
        stream_free(stream);
        return;
    }
    requests_deliver(stream);
    stream_check(stream);
    if (connection->phase != PHASE_OPEN)
        return;
    connection->protocol->update(connection, stream);
    connection_mark_changed(connection);
}

void server_turn(server_t *self, uint64_t now_ms) {
    self->now_ms = now_ms;
    self->coded_bytes = 0;
    self->scraped = false;
    if (now_ms >= self->sweep_ms)
        server_sweep(self);
    /* A stream that becomes due again waits for the next turn. */
    for (size_t count = self->due_count; count && self->due_count; count--)
        stream_turn(self, stream_next_due(self));
    memory_turn_grant(self);
}

uint64_t server_deadline(const server_t *self, uint64_t now_ms) {
    if (self->due_count || (self->budget.waiting && self->budget.changed))
        return now_ms;
    if (self->stop.phase != SERVER_RUNNING)
        return self->stop.step_ms;
    return self->connection_count ? self->sweep_ms : UINT64_MAX;
}

connection_t *server_next_changed(server_t *self) {
    connection_t *connection = TAILQ_FIRST(&self->changed);
    if (connection) {
        TAILQ_REMOVE(&self->changed, connection, changed_link);
        connection->changed = false;
    }
    return connection;
}
