/* internal.h: the state that the files of the transport share. Each calls only those below it:
 *
 *   stop.c            a planned stop, and stepping aside
 *   server.c          turns and timeouts
 *   connection.c      the bytes of a connection, and the choice of its protocol
 *   handshake.c       admits a client by its TLS handshake
 *   http1.c, http2.c  from bytes to streams, and back
 *   requests.c        from the head and the body of a stream to the services
 *   health.c          answers grpc.health.v1 without the services
 *   metrics.c         answers /metrics without the services
 *   call.c            from the services to the output of a stream
 *   places.c          decides which connection gives way when there are too many
 *   memory.c          makes streams wait for memory, and cuts off those that have stalled
 *   stream.c          the buffers and the lifetime of a stream
 *
 * A stream is one HTTP request with its response, and so at most one call.
 */
#ifndef DRAX_ACTORS_ETCD_TRANSPORT_INTERNAL_H
#define DRAX_ACTORS_ETCD_TRANSPORT_INTERNAL_H

#include "actors/etcd/transport/bounds.h"
#include "actors/etcd/transport/budget.h"
#include "actors/etcd/transport/encoding/jsonpb.h"
#include "actors/etcd/transport/head.h"
#include "actors/etcd/transport/server.h"
#include "actors/etcd/transport/tls/tls.h"
#include "broker/pack/pack.h"

#define HEALTHY_TEXT "{\"health\":\"true\",\"reason\":\"\"}\n"

/* One response message, or the body of an error. */
typedef struct chunk {
    STAILQ_ENTRY(chunk) link;
    size_t size, sent;
    uint8_t data[];
} chunk_t;

typedef enum { FORMAT_GRPC, FORMAT_JSON, FORMAT_HEALTH } format_t;

/* A single response may be sent in parts. gRPC needs its size first. */
typedef enum { PARTS_NONE, PARTS_UNSIZED, PARTS_FLOWING } parts_t;

/* The states of a stream's request and of its response, which proceed independently. Both only move
 * forward, in the order of their values, and the response may skip states. */
typedef enum {
    INPUT_ARRIVING,
    INPUT_COMPLETE, /* the client has sent everything */
    INPUT_DELIVERED /* the services have been told everything */
} input_state_t;

typedef enum {
    OUTPUT_OPEN,
    OUTPUT_ENDED,  /* `outcome` is final, and follows the queued output */
    OUTPUT_BROKEN, /* it has ended, but cannot be completed, so the protocol must abort it */
    OUTPUT_ABORTED /* the protocol has told the client so */
} output_state_t;

typedef struct stream {
    call_t call; /* first, so that a call can be cast to its stream */
    server_t *server;
    connection_t *connection; /* NULL once the protocol has released the stream */
    TAILQ_ENTRY(stream) sibling, due_link, unserved_link;
    bool due;             /* it is in the server's list for the next turn */
    bool serving;         /* the services hold the call */
    uint64_t unserved_ms; /* when it joined the server's list of that name; UINT64_MAX: not in it */
    const route_t *route;
    format_t format;
    shape_t shape;
    uint64_t began_us;            /* only for the metrics */
    stats_etcd_method_t *metrics; /* of its method; NULL if it has none */

    budget_share_t share;
    bool identified;      /* the services have said whose call it is */
    bool was_still;       /* its client had moved nothing for too long at the last sweep */
    bool stalled;         /* and at the sweep before */
    size_t request_bytes; /* granted for the request that is arriving or being served */
    size_t held, kept;    /* by the services: call_hold and call_keep */
    struct {
        size_t bytes;
        uint64_t since_ms;
        bool claimed; /* the next output is what it was made for */
    } reservation;    /* call_reserve */

    buffer_t in;
    size_t in_used;    /* the bytes before this offset have been delivered */
    size_t announced;  /* the size of the whole body, if the head has named it */
    size_t input_room; /* how much undelivered input the client may send */
    uint64_t input_ms; /* when input last arrived */
    jsonpb_scan_t scan;
    arena_t arena;
    input_state_t input;
    bool paused; /* by the services */

    STAILQ_HEAD(, chunk) out;
    size_t out_bytes;  /* the whole size of the chunks in `out` */
    uint64_t moved_ms; /* when the client last took some, or there was none */
    output_state_t output;
    parts_t parts;
    size_t parts_left; /* gRPC: the bytes of the response that are still to come */
    jsonpb_parts_t json_parts;
    bool was_congested;
    bool bodiless; /* the request's method is HEAD */
    problem_t outcome;
    unsigned http_status; /* 0 until it is known */

    /* For the protocol. */
    bool responding; /* the head of the response is on its way */
    int32_t id;
} stream_t;

/* A connection only moves forward, in the order of these values. */
typedef enum {
    PHASE_OPEN,
    PHASE_CLOSING, /* the protocol has produced its last output */
    PHASE_DEAD     /* its owner is to close it, even if output is left */
} connection_phase_t;

/* Whether a connection takes new calls. In a planned stop, its client is first given notice. */
typedef enum { ADMISSION_OPEN, ADMISSION_ENDING, ADMISSION_CLOSED } admission_t;

/* HTTP/1 or HTTP/2. None of these functions calls the services. */
typedef struct protocol {
    bool (*open)(connection_t *self); /* false: out of memory */
    void (*close)(connection_t *self);
    /* Returns how many bytes it has taken. The rest is offered again after more output. */
    size_t (*receive)(connection_t *self, slice_t bytes);
    /* A stream may have new output, or room for input. Must not release any stream. */
    void (*update)(connection_t *self, stream_t *stream);
    /* Appends to the connection's output, until that has about BOUND_BATCH_BYTES. */
    void (*produce)(connection_t *self);
    /* The connection's `admission` has changed. It must be closing after its last response. */
    void (*stop)(connection_t *self);
    /* Appends what tells the client that the connection is about to be closed. May be NULL. */
    void (*goodbye)(connection_t *self);
    bool (*wants_input)(const connection_t *self);
    /* See connection_read_limit. May be NULL. */
    size_t (*read_limit)(const connection_t *self);
    /* Whether the client holds this stream back, rather than all. May be NULL. */
    bool (*blocks)(const connection_t *self, const stream_t *stream);
    /* The memory that it uses beyond BOUND_CONNECTION_BYTES. May be NULL. */
    size_t (*memory)(const connection_t *self);
} protocol_t;

extern const protocol_t protocol_http1, protocol_http2;

struct connection {
    server_t *server;
    void *socket;
    uint64_t id;
    char peer[CALL_PEER_BYTES];
    etcd_protocols_t protocols; /* that its client may use */
    tls_t *tls;                 /* NULL without TLS, and until the client's first bytes */
    const protocol_t *protocol; /* NULL until the first bytes show which it is */
    void *session;              /* the protocol's state */
    TAILQ_HEAD(, stream) streams;
    size_t serving_count; /* of these, how many the services hold */
    TAILQ_ENTRY(connection) link, changed_link, idle_link, surplus_link;
    bool changed, idle; /* whether it is in these lists of the server */
    uint64_t opened_ms, idle_ms;
    uint64_t deadline_ms; /* it is closed at this time; UINT64_MAX: never */

    buffer_t in;  /* what the protocol has not taken yet */
    buffer_t out; /* before encryption */
    size_t out_sent;
    budget_share_t share; /* its user is that of its last call with a login */
    holding_t held;       /* with its streams */
    uint64_t buffered_ms; /* since when it has had input or output that has not moved */
    uint64_t read_bytes;  /* of all responses */
    uint64_t read_ms;     /* when its client last read a part of a response */
    uint64_t sent_ms;     /* when its client last sent a part of a request */

    connection_phase_t phase;
    admission_t admission;
    bool surplus;  /* it is beyond the limit, and in the server's list of that name */
    bool claimed;  /* it has made a call that needs a place, unlike a probe or a login */
    bool searched; /* for a place, in vain; that takes too long to repeat it for each call */
};

struct server {
    server_options_t options;
    uint64_t now_ms, sweep_ms, warning_ms;
    budget_t budget;
    size_t connection_bytes; /* the estimated cost of each */
    size_t max_connections, max_streams;
    bool crowded; /* see server_set_crowded */
    size_t connection_count, surplus_count, stream_count, due_count;
    size_t coded_bytes; /* of requests and responses, in this turn */
    bool scraped;       /* /metrics has been answered in this turn */
    uint64_t last_connection_id;
    TAILQ_HEAD(, connection) connections, changed, surplus;
    /* What the services do not hold waits for its client, and may belong to no user. So it makes
     * room for new clients, the oldest first. */
    TAILQ_HEAD(, connection) idle; /* only those without a user */
    TAILQ_HEAD(, stream) unserved;
    TAILQ_HEAD(, stream) due;
    bool logins_required;
    availability_t availability;
    struct {
        uint64_t until_ms;
        unsigned logged;
        size_t suppressed; /* since the last line */
    } handshake_log;
    struct {
        server_phase_t phase;
        uint64_t began_ms, step_ms;
        uint64_t last_id; /* of the connections that end; UINT64_MAX: the process stops */
    } stop;
};

/* ---- states ---- */

static inline stream_t *stream_of(call_t *call) {
    return (stream_t *) call;
}

static inline bool stream_has_ended(const stream_t *self) {
    return self->output >= OUTPUT_ENDED;
}

static inline bool stream_is_broken(const stream_t *self) {
    return self->output >= OUTPUT_BROKEN;
}

static inline bool server_has_room(const server_t *self) {
    return !self->crowded && self->connection_count - self->surplus_count < self->max_connections;
}

static inline bool connection_is_idle(const connection_t *self) {
    return !self->serving_count && self->server->now_ms >= self->idle_ms + BOUND_GRACE_MS;
}

/* It is new, waits for the check of its password, or has just got its token. */
static inline bool connection_may_log_in(const connection_t *self) {
    return !self->claimed && !connection_is_idle(self);
}

/* These two do nothing if that state, or a later one, has been reached. */
static inline void stream_advance(stream_t *self, output_state_t output) {
    if (self->output < output)
        self->output = output;
}

static inline void connection_advance(connection_t *self, connection_phase_t phase) {
    if (self->phase < phase)
        self->phase = phase;
}

/* ---- connection.c ---- */

/* Takes the connection out of the surplus ones, if it is among them. */
void connection_surplus_end(connection_t *self);
/* Says goodbye, and asks for the connection to be closed. */
void connection_dismiss(connection_t *self);
/* Dismisses a connection whose deadline has passed. */
void connection_expire(connection_t *self);
/* Starts a handshake that has waited for memory, or closes a connection with stalled buffers. */
void connection_sweep(connection_t *self);

/* ---- handshake.c ---- */

/* Takes the client's part of the handshake from the front of `*bytes`. If the handshake fails, the
 * connection is closing or dead. */
void handshake_receive(connection_t *connection, slice_t *bytes);
/* Refuses a call whose handshake would fail now, because logins have been turned off since. */
bool handshake_check(const stream_t *stream, problem_t *problem);
/* Counts a failed handshake, and logs it unless too many have been logged recently. */
void handshake_report(connection_t *connection, const char *why);

/* ---- requests.c ---- */

/* Starts a stream for a request, which may be refused already. NULL: not even a refusal fits. */
stream_t *requests_begin(connection_t *connection, const head_t *head);
/* Gives the services the requests that have arrived, as far as they can take them. */
void requests_deliver(stream_t *self);

/* ---- metrics.c ---- */

/* Names the methods, or after a restart, ends the calls that the previous process had open. */
void metrics_open(stats_etcd_t *stats);
/* Answers /metrics, which anybody may ask for. So that it cannot delay other clients, only one
 * stream is answered in a turn, and the others are woken again. False: out of memory. */
bool metrics_answer(stream_t *stream, problem_t *problem);

/* ---- memory.c ---- */

/* Each returns false if the stream has to wait. It is then woken when it has the memory. */
bool memory_for_request(stream_t *self, size_t bytes);
bool memory_for_response(stream_t *self, size_t bytes);
void memory_turn_grant(server_t *server);
/* Whether the memory that nobody can wait for has reached its limit. */
bool memory_buffers_full(const server_t *server);
/* Cuts the stream off if its client has stopped, and others need the memory. */
void memory_sweep(stream_t *self);

/* ---- stream.c ---- */

/* These count what happened at a limit, and log it unless something was logged recently. */
void server_refused(server_t *self, const char *what);
void server_refused_call(server_t *self, const char *why);
void server_evicted(server_t *self, const char *what);
void connection_mark_changed(connection_t *self);
/* Updates whether the connection is in the server's list of idle connections, and moves it last. */
void connection_mark_idle(connection_t *self);

stream_t *stream_new(connection_t *connection);
/* The protocol is done with the stream. It is freed now, or after its call has been cancelled. */
void stream_release(stream_t *self);
void stream_free(stream_t *self);
/* Asserts the invariants of stream.c. Not for use while the services are being called. */
void stream_check(const stream_t *self);
/* As call_set_owner. */
bool stream_set_user(stream_t *self, uint64_t id);
void stream_set_serving(stream_t *self, bool serving);
/* Aborts the oldest stream that has been unserved for BOUND_GRACE_MS. False if there is none. */
bool stream_displace(server_t *server);
/* Makes the next turn look at the stream. */
void stream_wake(stream_t *self);
/* Takes the first stream that is due. There must be one. */
stream_t *stream_next_due(server_t *server);

/* Records the stream's memory in the budget, after it has changed. */
void stream_memory_record(stream_t *self);
/* Ends the reservation for a response, if that response has come. */
void stream_reservation_use(stream_t *self);

void stream_input(stream_t *self, slice_t bytes);
void stream_input_end(stream_t *self);
/* How much more input the client may send now. */
size_t stream_window(const stream_t *self);
/* Whether a request has begun, and only its client keeps it from being complete. */
bool stream_awaits_input(const stream_t *self);

/* Queues `size` bytes of output, for the caller to fill. NULL: the stream has failed instead. */
uint8_t *stream_output(stream_t *self, size_t size);
/* The unsent part of the first chunk, which is empty if there is none. */
slice_t stream_peek(const stream_t *self);
/* Drops the first `size` bytes of what stream_peek has returned. */
void stream_consume(stream_t *self, size_t size);
/* Sets the outcome, unless there is one. Input is dropped from now on. */
void stream_end(stream_t *self, const problem_t *outcome);
/* The same for a call that is beyond a limit, which is counted and logged. */
void stream_refuse(stream_t *self, const problem_t *outcome);
/* Drops the output, and replaces the outcome by an error. */
void stream_abort(stream_t *self, const problem_t *outcome);

static inline bool stream_waits(const stream_t *self, budget_pool_t pool) {
    return self->share.wanted && self->share.pool == pool;
}

/* Queues a whole body, and ends the stream successfully unless that fails. */
void stream_reply(stream_t *self, const char *body, size_t size);
/* The content type of a response that is ready and is not gRPC. */
const char *stream_content_type(const stream_t *self);

/* Whether the head of the response can be sent. */
static inline bool stream_ready(const stream_t *self) {
    return stream_has_ended(self) ||
           (self->out_bytes && (self->shape != SHAPE_UNARY || self->parts == PARTS_FLOWING));
}

#endif
