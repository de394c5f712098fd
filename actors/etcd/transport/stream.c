/* stream.c: the buffers and the lifetime of a stream.
 *
 * Invariants
 *  1. A stream lives while its protocol (`connection`) or the services (`serving`) hold it.
 *  2. A stream that has ended while the services hold it is due, so they get `cancel`.
 *  3. A stream that has ended has no input, and gets no more output.
 */
#include <stdlib.h>

#include "actors/etcd/transport/internal.h"
#include "broker/base/clock.h"

#define WARNING_INTERVAL_MS 10000u
#define HTTP_OK 200u
#define HTTP_UNAVAILABLE 503u

/* ---- the server's lists ---- */

static void limit_warn(server_t *self, const char *what) {
    if (self->now_ms < self->warning_ms)
        return;
    self->warning_ms = self->now_ms + WARNING_INTERVAL_MS;
    log_warning(self->options.log, "%s connections=%zu/%zu calls=%zu/%zu memory_mib=%zu/%zu", what,
                self->connection_count, self->max_connections, self->stream_count,
                self->max_streams, (self->budget.fixed + self->budget.buffered) >> 20,
                self->budget.limit >> 20);
}

void server_refused(server_t *self, const char *what) {
    figure_add(&self->options.stats->refused, 1);
    limit_warn(self, what);
}

void server_evicted(server_t *self, const char *what) {
    figure_add(&self->options.stats->evictions, 1);
    limit_warn(self, what);
}

void connection_mark_changed(connection_t *self) {
    if (!self->changed)
        TAILQ_INSERT_TAIL(&self->server->changed, self, changed_link);
    self->changed = true;
}

void connection_mark_idle(connection_t *self) {
    if (self->idle)
        TAILQ_REMOVE(&self->server->idle, self, idle_link);
    self->idle = !self->serving_count && !self->dead && !self->surplus;
    self->idle_ms = self->server->now_ms;
    if (self->idle)
        TAILQ_INSERT_TAIL(&self->server->idle, self, idle_link);
}

static void unserved_set(stream_t *self, bool unserved) {
    if (self->unserved_ms != UINT64_MAX)
        TAILQ_REMOVE(&self->server->unserved, self, unserved_link);
    self->unserved_ms = unserved ? self->server->now_ms : UINT64_MAX;
    if (unserved)
        TAILQ_INSERT_TAIL(&self->server->unserved, self, unserved_link);
}

void stream_set_serving(stream_t *self, bool serving) {
    connection_t *connection = self->connection;
    if (connection && serving != self->serving) {
        connection->serving_count = connection->serving_count + serving - self->serving;
        connection_mark_idle(connection);
        unserved_set(self, !serving);
    }
    self->serving = serving;
}

void stream_wake(stream_t *self) {
    if (self->due)
        return;
    self->due = true;
    self->server->due_count++;
    TAILQ_INSERT_TAIL(&self->server->due, self, due_link);
}

static void due_leave(stream_t *self) {
    self->due = false;
    self->server->due_count--;
    TAILQ_REMOVE(&self->server->due, self, due_link);
}

stream_t *stream_next_due(server_t *server) {
    stream_t *stream = TAILQ_FIRST(&server->due);
    assert(stream);
    due_leave(stream);
    return stream;
}

/* ---- memory ---- */

static size_t stream_memory(const stream_t *self) {
    return self->in.size + self->arena.bytes + self->held + self->out_bytes;
}

void stream_account(stream_t *self) {
    size_t bytes = self->connection && !self->evicted ? stream_memory(self) : 0;
    bool waiting = self->in.size + self->out_bytes > 0;
    budget_set(&self->server->budget, &self->account, bytes > BOUND_SMALL_BYTES ? bytes : 0,
               waiting, self->server->now_ms);
}

bool stream_admit(stream_t *self, size_t more) {
    server_t *server = self->server;
    if ((more <= BOUND_SMALL_BYTES && stream_memory(self) + more <= BOUND_SMALL_BYTES) ||
        budget_admit(&server->budget, &self->account, more, server->now_ms))
        return true;
    server_refused(server, "refused a call for lack of memory");
    return false;
}

static void input_drop(stream_t *self) {
    buffer_free(&self->in);
    self->in_used = 0;
    self->backlogged = false;
}

static void output_drop(stream_t *self) {
    while (self->out_bytes)
        stream_consume(self, stream_peek(self).size);
}

static void stream_fail_no_memory(stream_t *self) {
    problem_t problem;
    problem_no_memory(&problem);
    stream_end(self, &problem);
}

static void stream_evict(void *owner) {
    stream_t *self = owner;
    server_evicted(self->server, "cancelled a slow call to free memory");
    self->evicted = true;
    self->broken |= self->responding;
    output_drop(self);
    /* A success that the client has not seen yet is replaced. */
    self->ended = false;
    self->http_status = 0;
    stream_fail_no_memory(self);
}

/* ---- lifetime ---- */

/* The texts are copied, because a call can outlive its connection. */
static void caller_set(call_t *call, const connection_t *connection) {
    memcpy(call->peer, connection->peer, sizeof call->peer);
    if (!connection->tls)
        return;
    const tls_identity_t *identity = tls_identity(connection->tls);
    call->certified = identity->certified;
    memcpy(call->common_name, identity->common_name, sizeof call->common_name);
}

stream_t *stream_new(connection_t *connection) {
    server_t *server = connection->server;
    stream_t *self = malloc(sizeof *self);
    if (!self)
        return NULL;
    *self = (stream_t){
        .call = {.connection = connection->id, .deadline_ms = UINT64_MAX},
        .server = server,
        .connection = connection,
        .account = {.client = &connection->client, .evict = stream_evict, .owner = self},
        .began_us = clock_now_us(),
        .unserved_ms = UINT64_MAX,
        .input_ms = server->now_ms,
        .outcome = {.code = GRPC_CANCELLED},
    };
    caller_set(&self->call, connection);
    STAILQ_INIT(&self->out);
    TAILQ_INSERT_TAIL(&connection->streams, self, sibling);
    connection_mark_idle(connection);
    unserved_set(self, true);
    server->budget.fixed += BOUND_CALL_BYTES;
    figure_set(&server->options.stats->streams, ++server->stream_count);
    return self;
}

void stream_free(stream_t *self) {
    server_t *server = self->server;
    assert(!self->connection && !self->serving && self->account.bytes == 0);
    if (self->due)
        due_leave(self);
    server->budget.fixed -= BOUND_CALL_BYTES;
    figure_set(&server->options.stats->streams, --server->stream_count);
    figure_add(&server->options.stats->answers[self->outcome.code], 1);
    arena_free(&self->arena);
    free(self);
}

void stream_release(stream_t *self) {
    connection_t *connection = self->connection;
    TAILQ_REMOVE(&connection->streams, self, sibling);
    connection->serving_count -= self->serving;
    connection_mark_idle(connection);
    unserved_set(self, false);
    self->connection = NULL;
    self->ended = true;
    input_drop(self);
    output_drop(self);
    stream_account(self);
    if (self->serving)
        stream_wake(self);
    else
        stream_free(self);
}

bool stream_displace(server_t *server) {
    static const problem_t displaced = {GRPC_UNAVAILABLE, "drax: too many calls are open"};
    stream_t *self = TAILQ_FIRST(&server->unserved);
    if (!self || server->now_ms < self->unserved_ms + BOUND_GRACE_MS)
        return false;
    connection_t *connection = self->connection;
    server_evicted(server,
                   "cancelled a call that waited for its client, because too many are open");
    unserved_set(self, false);
    /* Only a reset is sure to end it, and only if the client reads from its socket. */
    self->broken = true;
    stream_end(self, &displaced);
    stream_wake(self);
    connection->dead |=
        connection->out.size || (connection->tls && tls_output(connection->tls).size);
    connection_mark_changed(connection);
    return true;
}

/* ---- input ---- */

void stream_input(stream_t *self, slice_t bytes) {
    stream_wake(self);
    if (self->ended)
        return;
    bool fits = stream_admit(self, bytes.size);
    if (fits)
        buffer_append(&self->in, bytes.data, bytes.size);
    if (!fits || self->in.failed)
        stream_fail_no_memory(self);
    self->input_ms = self->server->now_ms;
    stream_account(self);
}

void stream_input_end(stream_t *self) {
    self->input_ended = true;
    stream_wake(self);
}

/* ---- output ---- */

static uint8_t *chunk_add(stream_t *self, size_t size) {
    assert(size > 0);
    chunk_t *chunk = malloc(sizeof *chunk + size);
    if (!chunk)
        return NULL;
    *chunk = (chunk_t){.size = size};
    STAILQ_INSERT_TAIL(&self->out, chunk, link);
    self->out_bytes += size;
    self->was_congested |= self->out_bytes >= CALL_CONGESTED_BYTES;
    return chunk->data;
}

uint8_t *stream_output(stream_t *self, size_t size) {
    assert(!self->ended);
    /* The response to a large write is small, and must not be lost after the write was applied. */
    bool fits = self->out_bytes + size <= BOUND_SMALL_BYTES || stream_admit(self, size);
    uint8_t *data = fits ? chunk_add(self, size) : NULL;
    if (!data) {
        stream_fail_no_memory(self);
        return NULL;
    }
    self->http_status = HTTP_OK;
    stream_account(self);
    stream_wake(self);
    return data;
}

slice_t stream_peek(const stream_t *self) {
    const chunk_t *chunk = STAILQ_FIRST(&self->out);
    return chunk ? (slice_t){chunk->data + chunk->sent, chunk->size - chunk->sent} : (slice_t){0};
}

void stream_consume(stream_t *self, size_t size) {
    chunk_t *chunk = STAILQ_FIRST(&self->out);
    assert(chunk && size <= chunk->size - chunk->sent);
    chunk->sent += size;
    if (chunk->sent < chunk->size)
        return;
    STAILQ_REMOVE_HEAD(&self->out, link);
    self->out_bytes -= chunk->size;
    free(chunk);
    stream_account(self);
    if (self->was_congested && self->out_bytes < CALL_CONGESTED_BYTES)
        stream_wake(self);
}

/* ---- the end ---- */

/* etcd has three forms of errors in JSON. */
static void error_put(jsonpb_writer_t *writer, const stream_t *stream) {
    const problem_t *problem = &stream->outcome;
    if (stream->format == FORMAT_HEALTH) {
        jsonpb_put(writer, "{\"health\":\"false\",\"reason\":");
    } else if (stream->shape == SHAPE_UNARY) {
        jsonpb_put(writer, "{\"error\":");
        jsonpb_put_string(writer, problem->text);
        jsonpb_put(writer, ",\"code\":");
        jsonpb_put_number(writer, problem->code);
        jsonpb_put(writer, ",\"message\":");
    } else {
        unsigned status = problem_http_status(problem->code);
        jsonpb_put(writer, "{\"error\":{\"grpc_code\":");
        jsonpb_put_number(writer, problem->code);
        jsonpb_put(writer, ",\"http_code\":");
        jsonpb_put_number(writer, status);
        jsonpb_put(writer, ",\"http_status\":");
        jsonpb_put_string(writer, problem_http_reason(status));
        jsonpb_put(writer, ",\"message\":");
    }
    jsonpb_put_string(writer, problem->text);
    jsonpb_put(writer, stream->shape == SHAPE_UNARY ? "}\n" : "}}\n");
}

static void error_queue(stream_t *self) {
    jsonpb_writer_t writer = {0};
    error_put(&writer, self);
    writer = (jsonpb_writer_t){.data = chunk_add(self, writer.size)};
    self->broken |= !writer.data;
    error_put(&writer, self);
}

void stream_end(stream_t *self, const problem_t *outcome) {
    if (self->ended)
        return;
    bool failed = outcome->code != GRPC_OK;
    self->ended = true;
    self->outcome = *outcome;
    if (!self->http_status)
        self->http_status = failed && self->format == FORMAT_HEALTH
                                ? HTTP_UNAVAILABLE
                                : problem_http_status(outcome->code);
    if (failed && self->format != FORMAT_GRPC)
        error_queue(self);
    input_drop(self);
    stream_account(self);
    stream_wake(self);
}
