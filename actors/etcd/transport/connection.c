/* connection.c: admits a connection, chooses its protocol, and buffers and encrypts its bytes.
 *
 * Invariants
 *  1. New output is produced only when the previous output has been written. So the responses for a
 *     slow client wait in their streams, where the services see them as congestion.
 *  2. A connection that is closing or dead gives its protocol no input, and asks for no output.
 */
#include <stdio.h>
#include <stdlib.h>

#include "actors/etcd/transport/internal.h"
#include "broker/base/minmax.h"

#define HTTP2_START "PRI"
/* An output buffer up to this size is kept for the next output. */
#define KEPT_BYTES ((size_t) 4 << 10)

static void connection_memory_record(connection_t *self) {
    size_t bytes = 0;
    if (self->phase != PHASE_DEAD) {
        bytes = self->in.size + self->out.size + (self->tls ? tls_memory(self->tls) : 0);
        if (self->protocol && self->protocol->memory)
            bytes += self->protocol->memory(self);
    }
    if (!self->share.held.bytes[BUDGET_BUFFERS])
        self->buffered_ms = self->server->now_ms;
    budget_set(&self->server->budget, &self->share, BUDGET_BUFFERS, bytes > KEPT_BYTES ? bytes : 0);
}

void connection_surplus_end(connection_t *self) {
    if (!self->surplus)
        return;
    self->surplus = false;
    self->server->surplus_count--;
    TAILQ_REMOVE(&self->server->surplus, self, surplus_link);
}

static void connection_kill(connection_t *self) {
    connection_advance(self, PHASE_DEAD);
    connection_surplus_end(self);
    connection_memory_record(self);
    connection_mark_idle(self);
    connection_mark_changed(self);
}

void connection_dismiss(connection_t *self) {
    if (self->protocol && self->protocol->goodbye && self->phase == PHASE_OPEN)
        self->protocol->goodbye(self);
    connection_kill(self);
}

void connection_expire(connection_t *self) {
    if (self->tls && connection_is_handshaking(self))
        handshake_report(self, "the client did not finish it in time");
    connection_dismiss(self);
}

/* ---- opening and closing ---- */

/* Whether another connection fits, if necessary in place of an idle one without a user. */
static bool place_find(server_t *server) {
    if (server_has_room(server))
        return true;
    connection_t *idle = TAILQ_FIRST(&server->idle);
    if (idle && connection_is_idle(idle)) {
        server_evicted(server, "closed an idle connection, because too many are open");
        connection_dismiss(idle);
        return true;
    }
    return false;
}

/* The same for a surplus connection. Those that have had time to log in must not keep
 * others out. */
static bool surplus_place_find(server_t *server) {
    if (server->surplus_count < BOUND_SURPLUS_CONNECTIONS)
        return true;
    connection_t *oldest = TAILQ_FIRST(&server->surplus);
    while (oldest && connection_may_log_in(oldest))
        oldest = TAILQ_NEXT(oldest, surplus_link);
    if (oldest && server->now_ms >= oldest->opened_ms + BOUND_GRACE_MS) {
        connection_dismiss(oldest);
        return true;
    }
    server_refused(server, "refused a connection, because too many are open");
    return false;
}

connection_t *connection_open(server_t *server, void *socket, const char *peer,
                              etcd_protocols_t protocols, uint64_t now_ms) {
    server->now_ms = now_ms;
    assert(!protocols.tls || server->options.certificates);
    bool surplus = !place_find(server);
    if (surplus && !surplus_place_find(server))
        return NULL;
    connection_t *self = malloc(sizeof *self);
    if (!self)
        return NULL;
    uint64_t greeting_ms = protocols.tls ? BOUND_HANDSHAKE_MS : BOUND_REQUEST_MS;
    *self = (connection_t){
        .server = server,
        .socket = socket,
        .protocols = protocols,
        .id = ++server->last_connection_id,
        .opened_ms = now_ms,
        .deadline_ms = now_ms + (surplus ? BOUND_LINGER_MS : greeting_ms),
        .share = {.connection = &self->held},
        .surplus = surplus,
    };
    (void) snprintf(self->peer, sizeof self->peer, "%s", peer);
    TAILQ_INIT(&self->streams);
    TAILQ_INSERT_TAIL(&server->connections, self, link);
    connection_mark_idle(self);
    if (surplus)
        TAILQ_INSERT_TAIL(&server->surplus, self, surplus_link);
    server->surplus_count += surplus;
    budget_set(&server->budget, &self->share, BUDGET_CONNECTIONS, server->connection_bytes);
    metric_set(&server->options.stats->connections, ++server->connection_count);
    return self;
}

void connection_close(connection_t **pointer) {
    connection_t *self = *pointer;
    server_t *server = self->server;
    /* This is no failure: kube-apiserver, for example, closes the connections that it no longer
     * needs in mid-handshake. A client that rejects the certificate says so with an alert. */
    if (self->tls && connection_is_handshaking(self))
        log_debug(server->options.log, "a client left during its TLS handshake client=%s",
                  self->peer);
    connection_kill(self);
    if (self->protocol)
        self->protocol->close(self);
    for (stream_t *stream = TAILQ_FIRST(&self->streams), *next; stream; stream = next) {
        next = TAILQ_NEXT(stream, sibling);
        stream_release(stream);
    }
    assert(!self->idle);
    assert(self->serving_count == 0);
    budget_close(&server->budget, &self->share);
    TAILQ_REMOVE(&server->changed, self, changed_link);
    TAILQ_REMOVE(&server->connections, self, link);
    metric_set(&server->options.stats->connections, --server->connection_count);
    buffer_free(&self->in);
    buffer_free(&self->out);
    tls_destroy(&self->tls);
    free(self);
    *pointer = NULL;
}

void *connection_socket(const connection_t *self) {
    return self->socket;
}

/* Its first bytes are kept until there is memory for a handshake. */
static bool handshake_waits(const connection_t *self) {
    return connection_is_handshaking(self) && !self->tls && self->in.size;
}

/* The start of HTTP/2 is kept until the node has caught up. As with etcd, a gRPC client counts the
 * node as connecting meanwhile, so it uses other nodes, or waits if it knows none. */
static bool http2_waits(const connection_t *self) {
    return self->phase == PHASE_OPEN && !self->protocol && !connection_is_handshaking(self) &&
           self->in.size >= strlen(HTTP2_START);
}

connection_state_t connection_state(const connection_t *self) {
    if (self->phase == PHASE_DEAD)
        return CONNECTION_DEAD;
    size_t encrypted = self->tls ? tls_output(self->tls).size : 0;
    if (self->phase == PHASE_CLOSING)
        return self->out.size || encrypted ? CONNECTION_READING : CONNECTION_FINISHED;
    if (encrypted >= BOUND_TLS_OUTPUT_BYTES || handshake_waits(self) || http2_waits(self))
        return CONNECTION_WAITING;
    return !self->protocol || self->protocol->wants_input(self) ? CONNECTION_READING
                                                                : CONNECTION_WAITING;
}

size_t connection_read_limit(const connection_t *self) {
    if (!self->protocol)
        return BOUND_STREAM_WINDOW_BYTES;
    return self->protocol->read_limit ? self->protocol->read_limit(self) : SIZE_MAX;
}

bool connection_is_handshaking(const connection_t *self) {
    return self->protocols.tls && self->phase == PHASE_OPEN &&
           (!self->tls || tls_state(self->tls) == TLS_HANDSHAKING);
}

/* ---- input ---- */

/* Chooses the protocol if `first`, the first bytes of the connection, suffice for that. */
static void protocol_choose(connection_t *self, slice_t first) {
    size_t needed = strlen(HTTP2_START), size = MIN_OF(first.size, needed);
    bool http2 = memcmp(first.data, HTTP2_START, size) == 0;
    availability_t availability = self->server->availability;
    if (http2 && (size < needed || availability == AVAILABILITY_STARTING))
        return;
    if (!self->tls && first.data[0] == TLS_HANDSHAKE_RECORD)
        handshake_report(self, "this address has no TLS, so its URL must begin with http://");
    const protocol_t *protocol = http2 ? &protocol_http2 : &protocol_http1;
    bool refused = http2 && availability_is_aside(availability);
    if (!refused && protocol->open(self))
        self->protocol = protocol;
    else
        connection_advance(self, PHASE_DEAD);
}

/* Offers input to the protocol, and keeps what is left. `bytes` may be the connection's buffer. */
static void input_offer(connection_t *self, slice_t bytes) {
    assert(self->phase == PHASE_OPEN);
    if (!self->protocol)
        protocol_choose(self, bytes);
    size_t used = self->protocol ? self->protocol->receive(self, bytes) : 0;
    if (used == 0 && bytes.data == self->in.data)
        return;
    buffer_t rest = {0};
    buffer_append(&rest, bytes.data + used, bytes.size - used);
    buffer_free(&self->in);
    self->in = rest;
    if (rest.failed)
        connection_advance(self, PHASE_DEAD);
}

static void plain_receive(connection_t *self, slice_t bytes) {
    if (self->in.size) {
        buffer_append(&self->in, bytes.data, bytes.size);
        bytes = (slice_t){self->in.data, self->in.size};
    }
    if (self->in.failed)
        connection_advance(self, PHASE_DEAD);
    else
        input_offer(self, bytes);
}

static void encrypted_receive(connection_t *self, slice_t bytes) {
    if (connection_is_handshaking(self))
        handshake_receive(self, &bytes);
    if (self->phase != PHASE_OPEN)
        return;
    uint8_t record[TLS_RECORD_BYTES];
    for (size_t size; self->phase != PHASE_DEAD && (size = tls_read(self->tls, &bytes, record));)
        plain_receive(self, (slice_t){record, size});
    if (tls_state(self->tls) == TLS_ENDED)
        connection_advance(self, PHASE_DEAD);
}

void connection_receive(connection_t *self, slice_t bytes, uint64_t now_ms) {
    server_t *server = self->server;
    server->now_ms = now_ms;
    if (self->phase != PHASE_OPEN || !bytes.size)
        return;
    bool full = memory_buffers_full(server);
    if (connection_is_handshaking(self) && !self->tls && (full || self->in.size))
        buffer_append(&self->in, bytes.data, bytes.size);
    else
        (self->protocols.tls ? encrypted_receive : plain_receive)(self, bytes);
    connection_memory_record(self);
    /* A few bytes can claim a ClientHello that is far larger than any real one. */
    if (full && connection_is_handshaking(self) &&
        (self->in.size > BOUND_HANDSHAKE_INPUT_BYTES ||
         self->share.held.bytes[BUDGET_BUFFERS] >= BOUND_HELLO_BYTES)) {
        server_refused(server, "refused a TLS handshake for lack of memory");
        connection_kill(self);
    }
    connection_mark_changed(self);
}

void connection_sweep(connection_t *self) {
    server_t *server = self->server;
    bool full = memory_buffers_full(server);
    if (handshake_waits(self) && !full) {
        buffer_t first = self->in;
        self->in = (buffer_t){0};
        self->buffered_ms = server->now_ms;
        connection_receive(self, (slice_t){first.data, first.size}, server->now_ms);
        buffer_free(&first);
    } else if (http2_waits(self) && server->availability != AVAILABILITY_STARTING) {
        input_offer(self, (slice_t){self->in.data, self->in.size});
        connection_mark_changed(self);
    } else if (full && self->share.held.bytes[BUDGET_BUFFERS] && !handshake_waits(self) &&
               server->now_ms >= self->buffered_ms + BOUND_STALL_MS) {
        server_evicted(server, "closed a connection whose client has stopped");
        connection_kill(self);
    }
}

/* ---- output ---- */

static void output_produce(connection_t *self) {
    assert(self->phase == PHASE_OPEN && self->out.size == 0);
    self->protocol->produce(self);
    if (self->phase == PHASE_CLOSING) {
        /* Closing a socket with unread input would discard the response on its way. */
        self->deadline_ms = self->server->now_ms + BOUND_LINGER_MS;
        buffer_free(&self->in);
    } else if (self->in.size && self->phase == PHASE_OPEN) {
        input_offer(self, (slice_t){self->in.data, self->in.size});
    }
    if (self->out.size == 0 && self->out.capacity > KEPT_BYTES)
        buffer_free(&self->out);
    connection_memory_record(self);
}

static slice_t plain_output(connection_t *self) {
    if (self->protocol && self->out.size == 0 && self->phase == PHASE_OPEN)
        output_produce(self);
    if (self->out.failed)
        connection_advance(self, PHASE_DEAD);
    if (self->out.failed || self->out.size == 0)
        return (slice_t){0};
    return (slice_t){self->out.data + self->out_sent, self->out.size - self->out_sent};
}

static void plain_sent(connection_t *self, size_t size) {
    assert(size <= self->out.size - self->out_sent);
    self->out_sent += size;
    if (self->out_sent < self->out.size)
        return;
    self->out_sent = 0;
    buffer_reset(&self->out);
}

static void output_encrypt(connection_t *self) {
    slice_t plain = plain_output(self);
    tls_write(self->tls, plain);
    plain_sent(self, plain.size);
    if (self->out.capacity > KEPT_BYTES)
        buffer_free(&self->out);
    if (self->phase != PHASE_OPEN)
        tls_end(self->tls);
    else if (tls_state(self->tls) == TLS_ENDED)
        connection_advance(self, PHASE_DEAD);
    connection_memory_record(self);
}

slice_t connection_output(connection_t *self) {
    if (!self->tls)
        return plain_output(self);
    if (!tls_output(self->tls).size)
        output_encrypt(self);
    return tls_output(self->tls);
}

void connection_sent(connection_t *self, size_t size) {
    self->buffered_ms = self->server->now_ms;
    if (self->tls)
        tls_sent(self->tls, size);
    else
        plain_sent(self, size);
    connection_memory_record(self);
}
