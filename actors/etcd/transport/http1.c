/* http1.c: HTTP/1.0 and 1.1, parsed by llhttp (http1_parser.h).
 *
 * A connection has one stream at a time. The parser stops at the end of a request, and continues
 * when the response is complete. A method that streams sends one message in each chunk, because
 * some clients parse each chunk by itself.
 */
#include <stdio.h>
#include <stdlib.h>

#include "actors/etcd/transport/http1_parser.h"
#include "actors/etcd/transport/internal.h"
#include "broker/base/minmax.h"

#define LINE_BYTES 128u
#define HEAD_MOST_BYTES (80u << 10) /* as in http-parser; llhttp has no limit */
#define HTTP_METHOD_NOT_ALLOWED 405u

/* The state of one request. */
typedef struct http1 {
    parser_t parser;
    head_t head;
    buffer_t field;   /* the name and the value of the header that is arriving */
    size_t name_size; /* SIZE_MAX while the name is arriving */
    size_t head_size; /* so far, with the white space that the parser skips */
    bool after_cr;    /* the last byte of the head so far is a carriage return */
    stream_t *stream;
    bool parsed; /* the request has ended */
    bool keep_alive, chunked;
} http1_t;

static void text_write(connection_t *connection, const char *text) {
    buffer_append(&connection->out, text, strlen(text));
}

static http1_t *session_of(const parser_t *parser) {
    return ((connection_t *) parser->data)->session;
}

/* ---- the parser's callbacks, which return 0 to go on ---- */

static int field_append(http1_t *self, const char *data, size_t size) {
    if (self->head.bytes + self->field.size + size > BOUND_HEAD_BYTES) {
        self->head.bytes += self->field.size + size;
        return -1;
    }
    buffer_append(&self->field, data, size);
    return self->field.failed ? -1 : 0;
}

static void field_end(http1_t *self) {
    const buffer_t *field = &self->field;
    if (field->size && self->name_size <= field->size)
        head_add(&self->head, (slice_t){field->data, self->name_size},
                 (slice_t){field->data + self->name_size, field->size - self->name_size});
    buffer_reset(&self->field);
    self->name_size = SIZE_MAX;
}

static int on_begin(parser_t *parser) {
    static const char path[] = ":path"; /* the target arrives like the value of a first header */
    connection_t *connection = parser->data;
    http1_t *self = connection->session;
    if (!connection->surplus)
        connection->deadline_ms = connection->server->now_ms + BOUND_REQUEST_MS;
    self->name_size = strlen(path);
    return field_append(self, path, strlen(path));
}

static int on_name(parser_t *parser, const char *data, size_t size) {
    http1_t *self = session_of(parser);
    if (self->name_size != SIZE_MAX)
        field_end(self);
    return field_append(self, data, size);
}

static int on_value(parser_t *parser, const char *data, size_t size) {
    http1_t *self = session_of(parser);
    if (self->name_size == SIZE_MAX)
        self->name_size = self->field.size;
    return field_append(self, data, size);
}

static int on_head(parser_t *parser) {
    connection_t *connection = parser->data;
    http1_t *self = connection->session;
    field_end(self);
    head_add(&self->head, slice_of_text(":method"), slice_of_text(parser_method(parser)));
    if (!connection->surplus)
        connection->deadline_ms = UINT64_MAX;
    self->keep_alive = parser_keeps_alive(parser);
    self->stream = requests_begin(connection, &self->head);
    if (!self->stream)
        return -1;
    if (self->head.expects_continue && !stream_has_ended(self->stream) && parser->http_minor > 0)
        text_write(connection, "HTTP/1.1 100 Continue\r\n\r\n");
    return 0;
}

static int on_body(parser_t *parser, const char *data, size_t size) {
    stream_input(session_of(parser)->stream, (slice_t){(const uint8_t *) data, size});
    return 0;
}

static int on_end(parser_t *parser) {
    http1_t *self = session_of(parser);
    self->parsed = true;
    stream_input_end(self->stream);
    return parser_pause(parser);
}

static const parser_callbacks_t callbacks = {
    .on_message_begin = on_begin,
    .on_url = on_value,
    .on_header_field = on_name,
    .on_header_value = on_value,
    .on_headers_complete = on_head,
    .on_body = on_body,
    .on_message_complete = on_end,
};

/* ---- input ---- */

static void request_reset(connection_t *connection) {
    http1_t *self = connection->session;
    buffer_free(&self->field);
    *self = (http1_t){0};
    parser_init(&self->parser, &callbacks);
    self->parser.data = connection;
}

static void malformed_refuse(connection_t *connection) {
    http1_t *self = connection->session;
    problem_t problem;
    self->parsed = true;
    self->keep_alive = false;
    self->head.malformed = true;
    if (self->stream) {
        (void) head_check(&self->head, connection->protocols, &problem);
        stream_end(self->stream, &problem);
        return;
    }
    if (!parser_head_failed(&self->parser))
        self->stream = requests_begin(connection, &self->head);
    if (!self->stream)
        connection_advance(connection, PHASE_DEAD);
}

/* Parses the head up to its next line feed. Health checks that are made of echo and nc end their
 * lines without a carriage return. etcd accepts that, but llhttp 9.2 does not, even if it is told
 * to be lenient, so the carriage return is supplied here. */
static size_t line_parse(http1_t *self, const char *data, size_t size) {
    if (data[0] == '\n' && !self->after_cr)
        (void) parser_run(&self->parser, &callbacks, "\r", 1);
    if (parser_has_stopped(&self->parser))
        return 0;
    const char *end = memchr(data + 1, '\n', size - 1);
    size = end ? (size_t) (end - data) : size;
    self->after_cr = data[size - 1] == '\r';
    self->head_size += size;
    return parser_run(&self->parser, &callbacks, data, size);
}

static size_t http1_receive(connection_t *connection, slice_t bytes) {
    http1_t *self = connection->session;
    size_t used = 0;
    while (used < bytes.size && !self->parsed) {
        const char *rest = (const char *) bytes.data + used;
        size_t size = bytes.size - used;
        used += self->stream ? parser_run(&self->parser, &callbacks, rest, size)
                             : line_parse(self, rest, size);
        bool endless = !self->stream && self->head_size > HEAD_MOST_BYTES;
        if (!self->parsed && (endless || parser_has_stopped(&self->parser)))
            malformed_refuse(connection);
    }
    return used;
}

static bool http1_wants_input(const connection_t *connection) {
    const http1_t *self = connection->session;
    /* After a request, reading goes on in order to notice that the client has left. */
    return connection->in.size == 0 &&
           (self->parsed || !self->stream || stream_window(self->stream));
}

static size_t http1_read_limit(const connection_t *connection) {
    const http1_t *self = connection->session;
    size_t window = self->stream && !self->parsed ? stream_window(self->stream) : 0;
    return MAX_OF(window, BOUND_STREAM_WINDOW_BYTES);
}

/* ---- output ---- */

static void head_write(connection_t *connection, stream_t *stream) {
    http1_t *self = connection->session;
    bool sized = stream->shape == SHAPE_UNARY && stream->parts == PARTS_NONE;
    bool modern = self->parser.http_minor > 0;
    self->chunked = !sized && modern;
    /* The rest of a refused request may be huge, or may never come. */
    self->keep_alive &= (sized || modern) && (self->parsed || !stream_has_ended(stream));
    self->keep_alive &= connection->admission == ADMISSION_OPEN && !connection->surplus;
    char line[LINE_BYTES];
    (void) snprintf(line, sizeof line, "HTTP/1.1 %u %s\r\nContent-Type: %s\r\n",
                    stream->http_status, problem_http_reason(stream->http_status),
                    stream_content_type(stream));
    text_write(connection, line);
    if (stream->http_status == HTTP_METHOD_NOT_ALLOWED)
        text_write(connection, route_is_probe(self->head.route) ? "Allow: GET, HEAD, OPTIONS\r\n"
                                                                : "Allow: POST\r\n");
    if (!self->keep_alive)
        text_write(connection, "Connection: close\r\n");
    else if (!modern)
        text_write(connection, "Connection: keep-alive\r\n");
    (void) snprintf(line, sizeof line, "Content-Length: %zu\r\n\r\n", stream->out_bytes);
    text_write(connection, sized           ? line
                           : self->chunked ? "Transfer-Encoding: chunked\r\n\r\n"
                                           : "\r\n");
    stream->responding = true;
}

static void body_write(connection_t *connection, stream_t *stream) {
    const http1_t *self = connection->session;
    slice_t rest = stream_peek(stream);
    size_t room = BOUND_BATCH_BYTES - connection->out.size;
    size_t size = MIN_OF(rest.size, room);
    if (self->chunked && STAILQ_FIRST(&stream->out)->sent == 0) {
        char line[LINE_BYTES];
        (void) snprintf(line, sizeof line, "%zx\r\n", rest.size);
        text_write(connection, line);
    }
    if (!stream->bodiless)
        buffer_append(&connection->out, rest.data, size);
    if (self->chunked && size == rest.size)
        text_write(connection, "\r\n");
    stream_consume(stream, size);
}

/* Patroni 3.0 goes to another member if its connection fails, but not after a 503. Clients may
 * repeat a call that got no response, so a call that may have been applied still gets its error. */
static bool is_hung_up_on(const stream_t *stream) {
    return availability_is_aside(stream->server->availability) && !stream->responding &&
           stream->http_status == problem_http_status(GRPC_UNAVAILABLE) && stream->route &&
           stream->route->kind == ROUTE_METHOD && !stream->call.effects;
}

static void http1_produce(connection_t *connection) {
    http1_t *self = connection->session;
    stream_t *stream = self->stream;
    if (!stream || stream_is_broken(stream) || !stream_ready(stream))
        return;
    if (is_hung_up_on(stream)) {
        connection_advance(connection, PHASE_CLOSING);
        stream_release(stream);
        request_reset(connection);
        return;
    }
    if (!stream->responding)
        head_write(connection, stream);
    while (stream->out_bytes && connection->out.size < BOUND_BATCH_BYTES)
        body_write(connection, stream);
    if (stream->out_bytes || !stream_has_ended(stream))
        return;
    if (self->chunked)
        text_write(connection, "0\r\n\r\n");
    if (!self->keep_alive || !self->parsed)
        connection_advance(connection, PHASE_CLOSING);
    stream_release(stream);
    request_reset(connection);
}

static void http1_update(connection_t *connection, stream_t *stream) {
    if (stream_is_broken(stream))
        connection_advance(connection, PHASE_DEAD);
}

/* ---- the rest of the protocol ---- */

/* The only notice that HTTP/1 has is the header "Connection: close" of the next response. */
static void http1_stop(connection_t *connection) {
    http1_t *self = connection->session;
    if (connection->admission != ADMISSION_CLOSED)
        return;
    self->keep_alive = false;
    if (!self->stream)
        connection_advance(connection, PHASE_CLOSING);
}

static bool http1_open(connection_t *connection) {
    connection->session = calloc(1, sizeof(http1_t));
    if (connection->session)
        request_reset(connection);
    return connection->session != NULL;
}

static void http1_close(connection_t *connection) {
    request_reset(connection);
    free(connection->session);
}

const protocol_t protocol_http1 = {
    .open = http1_open,
    .close = http1_close,
    .receive = http1_receive,
    .update = http1_update,
    .produce = http1_produce,
    .stop = http1_stop,
    .wants_input = http1_wants_input,
    .read_limit = http1_read_limit,
};
