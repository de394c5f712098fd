/* stop.c: a planned stop. Clients repeat a write that gets UNAVAILABLE, so every call that was
 * accepted is answered first, and a client can tell which of its calls were never started.
 *
 *   notice --> refusal of new calls --> end of the calls that never end by themselves --> closing
 *
 * A call that still waits for memory or for its request after START_MS fails without being started,
 * because its write could otherwise be applied just before the time for answers is over.
 *
 * A step waits only while some connection needs it, so a port without clients stops at once.
 *
 * A node that steps aside ends the connections that it has in the same way, and then runs on. But
 * its watches and renewals end with the notice, because it cannot serve them while it waits.
 */
#include "actors/etcd/transport/internal.h"
#include "broker/limits.h"

#define STEP_MS 20u
/* For the calls that a client has sent before it has read the notice. */
#define NOTICE_MS 250u
/* For a Lock or a Campaign that need not wait, and for a client to take its last response. */
#define SETTLE_MS 500u
/* From the start of the stop: for starting calls, for their answers, and for the end of the last
 * connection. */
#define START_MS 1500u
#define DRAIN_MS 3000u
#define CLOSE_MS 4000u
_Static_assert(CLOSE_MS < SUPERVISOR_STOP_MS, "the supervisor would kill the process");

static const problem_t stopped = {GRPC_UNAVAILABLE, "etcdserver: server stopped"};

static bool is_watch_or_renewal(const stream_t *stream) {
    return stream->shape == SHAPE_STREAMS || stream->call.method == ETCD_METHOD_OBSERVE;
}

/* Whether only the client, or another client, decides when the call ends. */
static bool is_open_ended(const stream_t *stream) {
    etcd_method_t method = stream->call.method;
    bool health = stream->route && stream->route->kind == ROUTE_GRPC_HEALTH;
    return health || is_watch_or_renewal(stream) || method == ETCD_METHOD_LOCK ||
           method == ETCD_METHOD_CAMPAIGN;
}

static bool answer_is_awaited(const stream_t *stream, uint64_t now_ms) {
    if (stream_has_ended(stream))
        return false;
    return !is_open_ended(stream) ||
           (stream->input != INPUT_ARRIVING && now_ms < stream->input_ms + SETTLE_MS);
}

static void unstarted_end(stream_t *stream) {
    if (!stream->serving && stream->input != INPUT_DELIVERED)
        stream_end(stream, &stopped);
}

/* Takes the connection's next step. Returns whether it has, or may still get, a call to answer. */
static bool connection_stop(connection_t *self, admission_t admission) {
    uint64_t now_ms = self->server->now_ms;
    if (self->phase == PHASE_DEAD)
        return false;
    if (self->phase == PHASE_CLOSING) {
        /* If a client sends to a closed socket, the reset can discard what it has not read yet. */
        if (connection_state(self) == CONNECTION_FINISHED && now_ms >= self->idle_ms + SETTLE_MS)
            connection_dismiss(self);
        return false;
    }
    if (self->protocol && self->admission < admission) {
        self->admission = admission;
        self->protocol->stop(self);
        connection_mark_changed(self);
    } else if (!self->protocol && admission == ADMISSION_CLOSED) {
        connection_dismiss(self);
    }
    bool busy = admission != ADMISSION_CLOSED;
    stream_t *stream;
    TAILQ_FOREACH(stream, &self->streams, sibling) {
        if (now_ms >= self->server->stop.began_ms + START_MS)
            unstarted_end(stream);
        if (availability_is_aside(self->server->availability) && is_watch_or_renewal(stream))
            stream_end(stream, &stopped);
        busy = busy || answer_is_awaited(stream, now_ms);
    }
    return busy;
}

static void calls_end(server_t *self, uint64_t last_id, uint64_t now_ms) {
    connection_t *connection;
    stream_t *stream;
    TAILQ_FOREACH(connection, &self->connections, link) {
        if (connection->id > last_id)
            continue;
        TAILQ_FOREACH(stream, &connection->streams, sibling) {
            stream->call.dismissed = true;
            stream_end(stream, &stopped);
        }
    }
    server_turn(self, now_ms);
}

static void connections_end(server_t *self, uint64_t last_id) {
    connection_t *connection;
    TAILQ_FOREACH(connection, &self->connections, link) {
        if (connection->id <= last_id)
            connection_dismiss(connection);
    }
}

void server_end_calls(server_t *self, uint64_t now_ms) {
    calls_end(self, UINT64_MAX, now_ms);
}

void server_end_connections(server_t *self) {
    connections_end(self, UINT64_MAX);
}

static void stop_begin(server_t *self, uint64_t last_id, uint64_t now_ms) {
    self->stop.phase = SERVER_DRAINING;
    self->stop.began_ms = self->stop.step_ms = now_ms;
    self->stop.last_id = last_id;
}

static server_phase_t stop_continue(server_t *self, uint64_t now_ms) {
    self->now_ms = now_ms;
    if (self->connection_count && now_ms < self->stop.step_ms)
        return self->stop.phase;
    self->stop.step_ms = now_ms + STEP_MS;
    uint64_t elapsed_ms = now_ms - self->stop.began_ms;
    admission_t admission = elapsed_ms < NOTICE_MS ? ADMISSION_ENDING : ADMISSION_CLOSED;
    size_t busy = 0;
    connection_t *connection;
    TAILQ_FOREACH(connection, &self->connections, link) {
        if (connection->id <= self->stop.last_id)
            busy += connection_stop(connection, admission);
    }
    if (self->stop.phase == SERVER_DRAINING && (!busy || elapsed_ms >= DRAIN_MS)) {
        if (busy)
            log_warning(self->options.log,
                        "stopping with calls that are unanswered after %u ms; their writes may "
                        "have been applied connections=%zu",
                        DRAIN_MS, busy);
        self->stop.phase = SERVER_CLOSING;
        calls_end(self, self->stop.last_id, now_ms);
    }
    if (!self->connection_count || elapsed_ms >= CLOSE_MS)
        self->stop.phase = SERVER_STOPPED;
    return self->stop.phase;
}

server_phase_t server_stop(server_t *self, uint64_t now_ms) {
    if (self->stop.last_id != UINT64_MAX)
        stop_begin(self, UINT64_MAX, now_ms);
    return stop_continue(self, now_ms);
}

void server_set_availability(server_t *self, availability_t availability, uint64_t now_ms) {
    if (self->stop.last_id == UINT64_MAX)
        return;
    if (availability_is_aside(availability) && !availability_is_aside(self->availability))
        stop_begin(self, self->last_connection_id, now_ms);
    if (availability != self->availability)
        self->sweep_ms = now_ms; /* for the connections that wait */
    self->availability = availability;
    if (self->stop.phase != SERVER_RUNNING && stop_continue(self, now_ms) == SERVER_STOPPED) {
        connections_end(self, self->stop.last_id);
        self->stop.phase = SERVER_RUNNING;
    }
}
