/* stream.c: the buffers and the lifetime of a stream.
 *
 * Invariants
 *  1. A stream lives while its protocol (`connection`) or the services (`serving`) hold it. One
 *     that neither holds is freed at once, or else it is due and its turn frees it.
 *  2. A stream that has ended while the services hold it is due, so they get `cancel`.
 *  3. A stream that has ended has no input, gets no more output, and waits for no memory.
 */
#include <stdio.h>
#include <stdlib.h>

#include "actors/etcd/transport/internal.h"
#include "broker/base/clock.h"
#include "broker/stats/exposition.h"

#define WARNING_INTERVAL_MS 10000u
#define HTTP_OK 200u
#define HTTP_UNAVAILABLE 503u

/* ---- the server's lists ---- */

static void limit_warn(server_t *self, const char *what) {
    if (self->now_ms < self->warning_ms)
        return;
    self->warning_ms = self->now_ms + WARNING_INTERVAL_MS;
    const size_t *used = self->budget.used.bytes;
    size_t bytes = budget_fixed(&self->budget) + used[BUDGET_REQUESTS] + used[BUDGET_RESPONSES];
    log_warning(self->options.log, "%s connections=%zu/%zu calls=%zu/%zu memory_mib=%zu/%zu", what,
                self->connection_count, self->max_connections, self->stream_count,
                self->max_streams, bytes >> 20,
                (self->budget.limit + self->options.connections_bytes) >> 20);
}

void server_refused(server_t *self, const char *what) {
    metric_add(&self->options.stats->refused, 1);
    limit_warn(self, what);
}

void server_refused_call(server_t *self, const char *why) {
    char escaped[PROBLEM_TEXT_BYTES], line[2 * PROBLEM_TEXT_BYTES];
    (void) snprintf(line, sizeof line, "refused a call: %s",
                    log_escape(escaped, sizeof escaped, why, strlen(why)));
    server_refused(self, line);
}

void server_evicted(server_t *self, const char *what) {
    metric_add(&self->options.stats->evictions, 1);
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
    self->idle =
        !self->serving_count && self->phase != PHASE_DEAD && !self->surplus && !self->share.user;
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

bool stream_set_user(stream_t *self, uint64_t id) {
    budget_t *budget = &self->server->budget;
    budget_share_t *share = &self->share;
    self->identified = true;
    budget_set(budget, share, BUDGET_CALLS, 0);
    budget_assign(budget, share, id);
    bool logged_in = share->user == self->connection->share.user;
    size_t most = self->server->max_streams;
    bool ample = self->server->stream_count <= most - most / BOUND_CALLS_RESERVE_PARTS;
    bool within = (logged_in && ample) || budget_user_may_take(budget, share, BUDGET_CALLS);
    budget_set(budget, share, BUDGET_CALLS, BOUND_CALL_BYTES);
    return within;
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
    assert(self->server->due_count > 0);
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

static size_t unless_small(size_t bytes) {
    return bytes > BOUND_SMALL_BYTES ? bytes : 0;
}

void stream_memory_record(stream_t *self) {
    budget_t *budget = &self->server->budget;
    budget_share_t *share = &self->share;
    if (!self->connection)
        return;
    size_t unadmitted = self->in.size > self->request_bytes ? self->in.size : 0;
    share->collects = self->held > 0;
    budget_set(budget, share, BUDGET_REQUESTS, self->request_bytes);
    budget_set(budget, share, BUDGET_RESPONSES,
               unless_small(self->held + self->out_bytes) + self->reservation.bytes);
    budget_set(budget, share, BUDGET_UPLOADS, unless_small(unadmitted));
    budget_set(budget, share, BUDGET_KEPT, self->kept);
}

void stream_reservation_use(stream_t *self) {
    if (self->reservation.claimed)
        self->reservation.bytes = 0;
    self->reservation.claimed = false;
    stream_memory_record(self);
}

static void input_drop(stream_t *self) {
    buffer_free(&self->in);
    self->in_used = 0;
    self->input_room = BOUND_STREAM_WINDOW_BYTES;
}

static void output_drop(stream_t *self) {
    for (chunk_t *chunk; (chunk = STAILQ_FIRST(&self->out)) != NULL; free(chunk))
        STAILQ_REMOVE_HEAD(&self->out, link);
    self->out_bytes = 0;
}

static void stream_fail_no_memory(stream_t *self) {
    problem_t problem;
    problem_no_memory(&problem);
    stream_end(self, &problem);
}

/* ---- lifetime ---- */

/* The texts are copied, because a call can outlive its connection. */
static void caller_set(call_t *call, const connection_t *connection) {
    memcpy(call->peer, connection->peer, sizeof call->peer);
    call->plain = !connection->protocols.tls;
    call->guests = connection->protocols.guests;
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
        .share = {.connection = &connection->held},
        .input_room = BOUND_STREAM_WINDOW_BYTES,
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
    budget_set(&server->budget, &self->share, BUDGET_CALLS, BOUND_CALL_BYTES);
    metric_set(&server->options.stats->streams, ++server->stream_count);
    return self;
}

void stream_check(const stream_t *self) {
    assert(self->connection || self->serving || self->due);
    assert(!self->out_bytes == STAILQ_EMPTY(&self->out));
    assert(self->in_used <= self->in.size);
    if (!stream_has_ended(self))
        return;
    assert(!self->serving || self->due);
    assert(!self->in.size && !self->share.wanted);
}

void stream_free(stream_t *self) {
    server_t *server = self->server;
    assert(!self->connection && !self->serving);
    if (self->due)
        due_leave(self);
    metric_set(&server->options.stats->streams, --server->stream_count);
    metric_add(&server->options.stats->answers[self->outcome.code], 1);
    if (self->metrics)
        metric_add(&self->metrics->handled[self->outcome.code], 1);
    assert(!self->in.size && !self->out_bytes && !self->share.user);
    arena_clear(&self->arena);
    free(self);
}

void stream_release(stream_t *self) {
    connection_t *connection = self->connection;
    assert(connection && connection->serving_count >= self->serving);
    TAILQ_REMOVE(&connection->streams, self, sibling);
    connection->serving_count -= self->serving;
    connection_mark_idle(connection);
    unserved_set(self, false);
    budget_close(&self->server->budget, &self->share);
    self->connection = NULL;
    stream_advance(self, OUTPUT_ENDED);
    input_drop(self);
    output_drop(self);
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
    /* It is sure to end only if the client reads from its socket. */
    stream_advance(self, OUTPUT_BROKEN);
    stream_abort(self, &displaced);
    stream_wake(self);
    if (connection->out.size || (connection->tls && tls_output(connection->tls).size))
        connection_advance(connection, PHASE_DEAD);
    connection_mark_changed(connection);
    return true;
}

/* ---- input ---- */

/* The first window of each call cannot be held back, and thousands of them add up. */
static bool uploads_overflow(const stream_t *self) {
    const budget_t *budget = &self->server->budget;
    return self->share.held.bytes[BUDGET_UPLOADS] &&
           budget->used.bytes[BUDGET_UPLOADS] > budget_size(budget, BUDGET_UPLOADS);
}

void stream_input(stream_t *self, slice_t bytes) {
    static const problem_t overflow = {GRPC_UNAVAILABLE, "drax: too many requests are waiting"};
    stream_wake(self);
    if (stream_has_ended(self))
        return;
    if (self->metrics)
        metric_add(&self->server->options.stats->received_bytes, bytes.size);
    buffer_append(&self->in, bytes.data, bytes.size);
    self->input_ms = self->connection->sent_ms = self->server->now_ms;
    stream_memory_record(self);
    if (self->in.failed)
        stream_fail_no_memory(self);
    else if (uploads_overflow(self))
        stream_refuse(self, &overflow);
}

size_t stream_window(const stream_t *self) {
    size_t rest = self->in.size - self->in_used;
    return rest < self->input_room ? self->input_room - rest : 0;
}

bool stream_awaits_input(const stream_t *self) {
    return !stream_has_ended(self) && self->input == INPUT_ARRIVING && !self->share.wanted &&
           !self->paused && self->out_bytes < CALL_CONGESTED_BYTES && stream_window(self) &&
           (self->shape != SHAPE_STREAMS || self->in.size);
}

void stream_input_end(stream_t *self) {
    if (self->input == INPUT_ARRIVING)
        self->input = INPUT_COMPLETE;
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
    if (!self->out_bytes)
        self->moved_ms = self->server->now_ms;
    self->out_bytes += size;
    self->server->coded_bytes += size;
    if (self->metrics)
        metric_add(&self->server->options.stats->sent_bytes, size);
    self->was_congested |= self->out_bytes >= CALL_CONGESTED_BYTES;
    return chunk->data;
}

uint8_t *stream_output(stream_t *self, size_t size) {
    assert(!stream_has_ended(self));
    uint8_t *data = chunk_add(self, size);
    if (!data) {
        stream_fail_no_memory(self);
        return NULL;
    }
    self->http_status = HTTP_OK;
    stream_reservation_use(self);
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
    self->connection->read_bytes += size;
    self->moved_ms = self->connection->read_ms = self->server->now_ms;
    if (chunk->sent < chunk->size)
        return;
    STAILQ_REMOVE_HEAD(&self->out, link);
    self->out_bytes -= chunk->size;
    free(chunk);
    stream_memory_record(self);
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
    if (!writer.data)
        stream_advance(self, OUTPUT_BROKEN);
    error_put(&writer, self);
}

static void outcome_set(stream_t *self, const problem_t *outcome) {
    bool failed = outcome->code != GRPC_OK;
    stream_advance(self, OUTPUT_ENDED);
    self->reservation.bytes = 0;
    budget_withdraw(&self->server->budget, &self->share);
    self->outcome = *outcome;
    if (failed && self->call.irrevocable)
        problem_set(&self->outcome, GRPC_DATA_LOSS,
                    "drax: the write was applied, but its response is lost (%.180s)",
                    outcome->text);
    if (!self->http_status)
        self->http_status = failed && self->format == FORMAT_HEALTH
                                ? HTTP_UNAVAILABLE
                                : problem_http_status(self->outcome.code);
    if (failed && self->format != FORMAT_GRPC && !stream_is_broken(self))
        error_queue(self);
    input_drop(self);
    stream_memory_record(self);
    stream_wake(self);
}

void stream_abort(stream_t *self, const problem_t *outcome) {
    assert(outcome->code != GRPC_OK);
    output_drop(self);
    self->parts = PARTS_NONE;
    if (self->responding) /* a response that has begun cannot be replaced by an error */
        stream_advance(self, OUTPUT_BROKEN);
    self->http_status = 0;
    outcome_set(self, outcome);
}

void stream_end(stream_t *self, const problem_t *outcome) {
    if (stream_has_ended(self))
        return;
    if (self->parts != PARTS_NONE && outcome->code != GRPC_OK)
        stream_abort(self, outcome);
    else
        outcome_set(self, outcome);
}

void stream_refuse(stream_t *self, const problem_t *outcome) {
    server_refused_call(self->server, outcome->text);
    stream_end(self, outcome);
}

void stream_reply(stream_t *self, const char *body, size_t size) {
    uint8_t *data = size ? stream_output(self, size) : NULL;
    if (data)
        memcpy(data, body, size);
    stream_end(self, &(problem_t){.code = GRPC_OK});
}

const char *stream_content_type(const stream_t *self) {
    bool is_metrics = self->route && self->route->kind == ROUTE_METRICS;
    return is_metrics && self->outcome.code == GRPC_OK ? EXPOSITION_TEXT_TYPE : "application/json";
}
