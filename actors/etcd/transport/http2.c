/* http2.c: HTTP/2 with prior knowledge, as gRPC uses it. nghttp2 does the framing.
 *
 * The connection's window is renewed at once, so a stream that is held back never blocks another.
 * A stream's window follows the room that it has for input.
 */
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>

#include "actors/etcd/transport/internal.h"
#include "broker/base/minmax.h"

/* Reading stops while this many frames wait for a client that does not read. */
#define QUEUED_FRAMES_MAX 256u
#define QUEUED_FRAME_BYTES 256u /* an estimate of nghttp2's memory for each */
#define NUMBER_BYTES 12u
#define HEADERS_MAX 5u

typedef struct http2 {
    nghttp2_session *session;
    head_t head;        /* of the request whose headers are arriving */
    size_t block_bytes; /* the size of their frames so far */
} http2_t;

static nghttp2_session *session_of(const connection_t *connection) {
    return ((const http2_t *) connection->session)->session;
}

/* After one of nghttp2's fatal errors, a session may only be deleted. */
static void result_check(connection_t *connection, int rc) {
    if (nghttp2_is_fatal(rc))
        connection_advance(connection, PHASE_DEAD);
}

static void stream_reset(connection_t *connection, int32_t id, uint32_t code) {
    result_check(connection,
                 nghttp2_submit_rst_stream(session_of(connection), NGHTTP2_FLAG_NONE, id, code));
}

/* ---- nghttp2's callbacks ---- */

static bool is_request(const nghttp2_frame *frame) {
    return frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
}

static bool ends_stream(const nghttp2_frame *frame) {
    return (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
           frame->hd.flags & NGHTTP2_FLAG_END_STREAM;
}

static int on_begin_frame(nghttp2_session *session, const nghttp2_frame_hd *frame, void *hint) {
    (void) session;
    http2_t *self = ((connection_t *) hint)->session;
    if (frame->type == NGHTTP2_CONTINUATION)
        self->block_bytes += frame->length;
    else
        self->block_bytes = frame->type == NGHTTP2_HEADERS ? frame->length : 0;
    return 0;
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *hint) {
    (void) session;
    (void) frame;
    http2_t *self = ((connection_t *) hint)->session;
    self->head = (head_t){.http2 = true};
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *hint) {
    (void) session;
    (void) flags;
    http2_t *self = ((connection_t *) hint)->session;
    if (is_request(frame) && self->head.bytes <= BOUND_HEAD_BYTES)
        head_add(&self->head, (slice_t){name, name_size}, (slice_t){value, value_size});
    return 0;
}

static void request_begin(connection_t *connection, int32_t id) {
    http2_t *self = connection->session;
    /* nghttp2 accepts streams until the last GOAWAY has been written, although it excludes them. */
    stream_t *stream =
        connection->admission == ADMISSION_CLOSED ? NULL : requests_begin(connection, &self->head);
    if (!stream) {
        stream_reset(connection, id, NGHTTP2_REFUSED_STREAM);
        return;
    }
    stream->id = id;
    if (nghttp2_session_set_stream_user_data(self->session, id, stream) != 0)
        stream_release(stream);
}

static void streams_wake(connection_t *connection) {
    stream_t *stream;
    TAILQ_FOREACH(stream, &connection->streams, sibling) {
        stream_wake(stream);
    }
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *hint) {
    connection_t *connection = hint;
    ((http2_t *) connection->session)->block_bytes = 0;
    if (frame->hd.type == NGHTTP2_SETTINGS && !connection->surplus)
        connection->deadline_ms = UINT64_MAX; /* the greeting is complete */
    if (frame->hd.type == NGHTTP2_SETTINGS && frame->hd.flags & NGHTTP2_FLAG_ACK)
        streams_wake(connection); /* their windows have just shrunk to our setting */
    if (is_request(frame))
        request_begin(connection, frame->hd.stream_id);
    stream_t *stream = ends_stream(frame)
                           ? nghttp2_session_get_stream_user_data(session, frame->hd.stream_id)
                           : NULL;
    if (stream)
        stream_input_end(stream);
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
                   size_t size, void *hint) {
    (void) flags;
    stream_t *stream = nghttp2_session_get_stream_user_data(session, id);
    result_check(hint, nghttp2_session_consume_connection(session, size));
    if (stream)
        stream_input(stream, (slice_t){data, size});
    return 0;
}

static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *hint) {
    /* The response is complete, so tell the client to stop sending (RFC 9113, section 8.1). */
    if (ends_stream(frame) &&
        nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) == 0)
        stream_reset(hint, frame->hd.stream_id, NGHTTP2_NO_ERROR);
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t code, void *hint) {
    (void) code;
    (void) hint;
    stream_t *stream = nghttp2_session_get_stream_user_data(session, id);
    if (stream) {
        (void) nghttp2_session_set_stream_user_data(session, id, NULL);
        stream_release(stream);
    }
    return 0;
}

/* ---- responses ---- */

typedef struct headers {
    nghttp2_nv list[HEADERS_MAX];
    size_t count;
    char number[NUMBER_BYTES], message[3 * PROBLEM_TEXT_BYTES]; /* values that the list points to */
} headers_t;

/* `name` is static. So is `value`, unless `copy` is set. */
static void header_add(headers_t *self, const char *name, const char *value, bool copy) {
    assert(self->count < HEADERS_MAX);
    self->list[self->count++] =
        (nghttp2_nv){(uint8_t *) name, (uint8_t *) value, strlen(name), strlen(value),
                     copy ? NGHTTP2_NV_FLAG_NO_COPY_NAME
                          : NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE};
}

static void number_add(headers_t *self, const char *name, unsigned number) {
    (void) snprintf(self->number, sizeof self->number, "%u", number);
    header_add(self, name, self->number, true);
}

static void outcome_add(headers_t *self, const problem_t *outcome) {
    if (outcome->code == GRPC_OK) {
        header_add(self, "grpc-status", "0", false);
        return;
    }
    char *at = self->message;
    for (const char *text = outcome->text; *text; text++) {
        if (*text >= ' ' && *text <= '~' && *text != '%')
            *at++ = *text;
        else
            at += snprintf(at, sizeof "%00", "%%%02X", (uint8_t) *text);
    }
    *at = '\0';
    number_add(self, "grpc-status", outcome->code);
    header_add(self, "grpc-message", self->message, true);
}

static void trailers_submit(connection_t *connection, const stream_t *stream) {
    headers_t trailers;
    trailers.count = 0;
    outcome_add(&trailers, &stream->outcome);
    result_check(connection, nghttp2_submit_trailer(session_of(connection), stream->id,
                                                    trailers.list, trailers.count));
}

static ssize_t body_read(nghttp2_session *session, int32_t id, uint8_t *out, size_t room,
                         uint32_t *flags, nghttp2_data_source *source, void *hint) {
    (void) source;
    stream_t *stream = nghttp2_session_get_stream_user_data(session, id);
    if (!stream || stream_is_broken(stream))
        return NGHTTP2_ERR_DEFERRED;
    size_t filled = 0;
    while (stream->out_bytes && filled < room) {
        slice_t rest = stream_peek(stream);
        size_t size = MIN_OF(rest.size, room - filled);
        memcpy(out + filled, rest.data, size);
        filled += size;
        stream_consume(stream, size);
    }
    if (stream->out_bytes || !stream_has_ended(stream))
        return filled ? (ssize_t) filled : NGHTTP2_ERR_DEFERRED;
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (stream->format == FORMAT_GRPC) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        trailers_submit(hint, stream);
    }
    return (ssize_t) filled;
}

static void response_begin(connection_t *connection, stream_t *stream) {
    const nghttp2_data_provider body = {.read_callback = body_read};
    bool empty = stream->bodiless || !stream->out_bytes;
    headers_t headers;
    headers.count = 0;
    if (stream->format == FORMAT_GRPC) {
        header_add(&headers, ":status", "200", false);
        header_add(&headers, "content-type", GRPC_CONTENT_TYPE, false);
        if (empty) {
            header_add(&headers, "grpc-accept-encoding", "identity,gzip", false);
            outcome_add(&headers, &stream->outcome);
        }
    } else {
        number_add(&headers, ":status", stream->http_status);
        header_add(&headers, "content-type", stream_content_type(stream), false);
    }
    stream->responding = true;
    result_check(connection,
                 nghttp2_submit_response(session_of(connection), stream->id, headers.list,
                                         headers.count, empty ? NULL : &body));
}

/* Trailers need no window, and they have a status. No code of a reset would mean UNAVAILABLE to a
 * client without also meaning that its call was never started. */
static void response_abort(connection_t *connection, stream_t *stream) {
    if (stream->output == OUTPUT_ABORTED)
        return;
    stream_advance(stream, OUTPUT_ABORTED);
    if (stream->format == FORMAT_GRPC && stream->responding)
        trailers_submit(connection, stream);
    else
        stream_reset(connection, stream->id, NGHTTP2_ENHANCE_YOUR_CALM);
}

static void window_update(connection_t *connection, const stream_t *stream) {
    nghttp2_session *session = session_of(connection);
    int64_t window = nghttp2_session_get_stream_local_window_size(session, stream->id);
    int64_t more = (int64_t) stream_window(stream) - window;
    if (more >= BOUND_STREAM_WINDOW_BYTES / 2 || (more > 0 && more > window))
        result_check(connection, nghttp2_submit_window_update(session, NGHTTP2_FLAG_NONE,
                                                              stream->id, (int32_t) more));
}

static void http2_update(connection_t *connection, stream_t *stream) {
    nghttp2_session *session = session_of(connection);
    if (stream_is_broken(stream)) {
        response_abort(connection, stream);
        return;
    }
    if (stream->input == INPUT_ARRIVING)
        window_update(connection, stream);
    if (!stream_ready(stream))
        return;
    if (stream->responding)
        result_check(connection, nghttp2_session_resume_data(session, stream->id));
    else
        response_begin(connection, stream);
}

/* ---- bytes ---- */

static size_t http2_receive(connection_t *connection, slice_t bytes) {
    /* For most faults of a client, nghttp2 returns no error here, and sends GOAWAY. */
    if (nghttp2_session_mem_recv(session_of(connection), bytes.data, bytes.size) < 0)
        connection_advance(connection, PHASE_DEAD);
    return bytes.size;
}

static void http2_produce(connection_t *connection) {
    nghttp2_session *session = session_of(connection);
    while (connection->out.size < BOUND_BATCH_BYTES && connection->phase != PHASE_DEAD) {
        const uint8_t *data;
        ssize_t size = nghttp2_session_mem_send(session, &data);
        if (size < 0) {
            connection_advance(connection, PHASE_DEAD);
        } else if (size == 0) {
            if (!nghttp2_session_want_read(session) && !nghttp2_session_want_write(session))
                connection_advance(connection, PHASE_CLOSING);
            return;
        } else {
            buffer_append(&connection->out, data, (size_t) size);
            if (connection->out.failed)
                connection_advance(connection, PHASE_DEAD);
        }
    }
}

/* The first GOAWAY asks for no more calls, and the second names the last call that is served. A
 * client may safely repeat all later calls (RFC 9113, section 6.8). */
static void http2_stop(connection_t *connection) {
    nghttp2_session *session = session_of(connection);
    int32_t last = nghttp2_session_get_last_proc_stream_id(session);
    if (connection->admission == ADMISSION_ENDING)
        result_check(connection, nghttp2_submit_shutdown_notice(session));
    else
        result_check(connection, nghttp2_submit_goaway(session, NGHTTP2_FLAG_NONE, last,
                                                       NGHTTP2_NO_ERROR, NULL, 0));
}

static void http2_goodbye(connection_t *connection) {
    if (nghttp2_session_terminate_session(session_of(connection), NGHTTP2_NO_ERROR) == 0)
        http2_produce(connection);
}

static bool http2_wants_input(const connection_t *connection) {
    return nghttp2_session_get_outbound_queue_size(session_of(connection)) < QUEUED_FRAMES_MAX;
}

static bool http2_blocks(const connection_t *connection, const stream_t *stream) {
    return nghttp2_session_get_stream_remote_window_size(session_of(connection), stream->id) <= 0;
}

static size_t http2_memory(const connection_t *connection) {
    const http2_t *self = connection->session;
    /* nghttp2 buffers an incomplete header, and Huffman decoding can double its size. */
    return nghttp2_session_get_outbound_queue_size(self->session) * QUEUED_FRAME_BYTES +
           2 * self->block_bytes;
}

/* ---- the session ---- */

static nghttp2_session *session_new(connection_t *connection) {
    nghttp2_session *session = NULL;
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *options = NULL;
    if (nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0) {
        nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, on_begin_frame);
        nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
        nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
        nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
        nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
        nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
        nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
        nghttp2_option_set_no_auto_window_update(options, 1);
        /* nghttp2's checks of headers would refuse the authority that etcd's 3.5.0 client sends,
         * "#initially=[...]". head.c checks the headers that matter. */
        nghttp2_option_set_no_http_messaging(options, 1);
        nghttp2_option_set_no_closed_streams(options, 1);
        nghttp2_option_set_stream_reset_rate_limit(options, BOUND_RESET_BURST,
                                                   BOUND_RESETS_PER_SECOND);
        if (nghttp2_session_server_new2(&session, callbacks, connection, options) != 0)
            session = NULL;
    }
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
    return session;
}

static bool settings_submit(nghttp2_session *session, const server_t *server) {
    /* One connection can never take all calls, and the first windows of its calls fit the
     * memory. */
    size_t fitting = server->budget.limit / 2 / BOUND_STREAM_WINDOW_BYTES;
    size_t max_calls = MIN_OF(fitting, BOUND_CALLS_PER_CONNECTION);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, (uint32_t) max_calls},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, BOUND_STREAM_WINDOW_BYTES},
    };
    return nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings,
                                   sizeof settings / sizeof *settings) == 0 &&
           nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, 0,
                                                 BOUND_CONNECTION_WINDOW_BYTES) == 0;
}

static void http2_close(connection_t *connection) {
    nghttp2_session_del(session_of(connection));
    free(connection->session);
}

static bool http2_open(connection_t *connection) {
    http2_t *self = connection->session = calloc(1, sizeof *self);
    if (!self)
        return false;
    self->session = session_new(connection);
    if (self->session && settings_submit(self->session, connection->server))
        return true;
    http2_close(connection);
    return false;
}

const protocol_t protocol_http2 = {
    .open = http2_open,
    .close = http2_close,
    .receive = http2_receive,
    .update = http2_update,
    .produce = http2_produce,
    .stop = http2_stop,
    .goodbye = http2_goodbye,
    .wants_input = http2_wants_input,
    .blocks = http2_blocks,
    .memory = http2_memory,
};
