/* port_fixture.c: the recording services, and clients for HTTP/1 and HTTP/2. */
#include "tests/unit/etcd/port_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define EMPTY_MESSAGE "\0\0\0\0\0"

void text_check(const char *text, const char *part, const char *file, int line) {
    if (strstr(text, part))
        return;
    print_error("'%s' is not in '%.600s'\n", part, text);
    _fail(file, line);
}

/* ---- the services ---- */

static void on_request(void *hint, call_t *call, const ProtobufCMessage *request, uint64_t now_ms) {
    port_t *self = hint;
    assert_true(protobuf_c_message_check(request) && now_ms == self->now_ms);
    if (call->method != ETCD_METHOD_AUTHENTICATE && !call_admit(call, (uint8_t) call->token[0]))
        return;
    self->call = call;
    self->requests++;
}

static void on_requests_ended(void *hint, call_t *call, uint64_t now_ms) {
    (void) call;
    (void) now_ms;
    ((port_t *) hint)->requests_ended++;
}

static void on_drained(void *hint, call_t *call, uint64_t now_ms) {
    (void) now_ms;
    assert_false(call_congested(call));
    ((port_t *) hint)->drained++;
}

static void on_cancel(void *hint, call_t *call, uint64_t now_ms) {
    (void) call;
    (void) now_ms;
    ((port_t *) hint)->cancelled++;
}

static uint64_t on_owner(void *hint, const call_t *call) {
    (void) hint;
    return (uint8_t) call->token[0];
}

static void response_send(call_t *call, size_t size) {
    Etcd__KeyValue pair = ETCD__KEY_VALUE__INIT;
    pair.value = (ProtobufCBinaryData){size, calloc(1, size + 1)};
    call_send(call, &pair.base);
    free(pair.value.data);
}

void port_send(port_t *self, call_t *call, size_t size) {
    response_send(call, size);
    port_run(self);
}

void port_reply(port_t *self, call_t *call, size_t size) {
    response_send(call, size);
    call_finish(call);
    port_run(self);
}

/* ---- the port ---- */

static void log_keep(void *hint, log_level_t level, const char *actor, const char *text) {
    (void) level;
    (void) actor;
    port_t *self = hint;
    size_t used = strlen(self->logged);
    (void) snprintf(self->logged + used, sizeof self->logged - used, "%s\n", text);
}

port_t *port_new(void) {
    port_t *self = calloc(1, sizeof *self);
    assert(self);
    self->now_ms = 1000;
    self->memory_bytes = PORT_MEMORY_BYTES;
    self->settings.max_request_bytes = PORT_REQUEST_BYTES;
    snprintf(self->settings.etcd_version, sizeof self->settings.etcd_version,
             SETTINGS_ETCD_VERSION_DEFAULT);
    snprintf(self->settings.http_host, sizeof self->settings.http_host, "db.example");
    self->log = (log_t){.level = LOG_LEVEL_INFO, .actor = "etcd", .sink = log_keep, .hint = self};
    return self;
}

int port_start(port_t *self, call_handler_t handler) {
    self->server = server_new(&(server_options_t){
        .handler = handler,
        .settings = &self->settings,
        .log = &self->log,
        .stats = &self->stats,
        .certificates = self->certificates,
        .memory_bytes = self->memory_bytes,
        .connections_bytes = PORT_MEMORY_BYTES,
        .max_connections = PORT_MAX_CONNECTIONS,
    });
    return self->server ? 0 : -1;
}

static int recording_start(port_t *self) {
    return port_start(self, (call_handler_t){self, on_request, on_requests_ended, on_drained,
                                             on_cancel, on_owner});
}

int port_setup(void **state) {
    return recording_start(*state = port_new());
}

int port_setup_tls(void **state) {
    port_t *self = *state = port_new();
    self->authority = credential_new((credential_options_t){.names = "ca,", .authority = true});
    self->own = credential_new((credential_options_t){.issuer = &self->authority, .names = "m1,"});
    self->files = pem_files_new(&self->settings);
    pem_chain_write(self->files.ca, &self->authority);
    pem_chain_write(self->files.cert, &self->own);
    pem_key_write(self->files.key, &self->own, NULL);
    self->certificates =
        certificates_new(&self->settings, &self->log, &self->stats, (uint64_t) time(NULL));
    return self->certificates ? recording_start(self) : -1;
}

static void client_free(client_t *self) {
    nghttp2_session_del(self->session);
    SSL_free(self->ssl);
    for (exchange_t *exchange = self->exchanges, *next; exchange; exchange = next) {
        next = exchange->next;
        buffer_free(&exchange->upload);
        buffer_free(&exchange->body);
        free(exchange);
    }
    buffer_free(&self->received);
    free(self);
}

int port_teardown(void **state) {
    port_t *self = *state;
    server_destroy(&self->server);
    for (client_t *client = self->clients, *next; client; client = next) {
        next = client->next;
        client_free(client);
    }
    if (self->certificates) {
        certificates_destroy(&self->certificates);
        pem_files_close(&self->files);
        credential_free(&self->own);
        credential_free(&self->authority);
    }
    free(self);
    return 0;
}

/* Each of these three returns whether any bytes have moved. */
static bool client_send(client_t *self, slice_t bytes) {
    buffer_t encrypted = {0};
    if (self->ssl) {
        assert_true(!bytes.size || SSL_write(self->ssl, bytes.data, (int) bytes.size) > 0);
        tls_client_take(self->ssl, &encrypted);
        bytes = (slice_t){encrypted.data, encrypted.size};
    }
    connection_receive(self->connection, bytes, self->port->now_ms);
    buffer_free(&encrypted);
    return bytes.size > 0;
}

static bool client_upload(client_t *self) {
    const uint8_t *data = NULL;
    if (connection_state(self->connection) != CONNECTION_READING)
        return false;
    ssize_t size = self->session ? nghttp2_session_mem_send(self->session, &data) : 0;
    assert_true(size >= 0);
    return client_send(self, (slice_t){data, (size_t) size});
}

static bool client_download(client_t *self) {
    slice_t output = connection_output(self->connection), plain = output;
    if (self->stalled || !output.size)
        return false;
    buffer_t decrypted = {0};
    if (self->ssl) {
        int error = tls_client_receive(self->ssl, output, &decrypted);
        self->tls_error = self->tls_error ? self->tls_error : error;
        plain = (slice_t){decrypted.data, decrypted.size};
    }
    if (self->session)
        assert_true(nghttp2_session_mem_recv(self->session, plain.data, plain.size) >= 0);
    else
        buffer_append(&self->received, plain.data, plain.size);
    buffer_free(&decrypted);
    connection_sent(self->connection, output.size);
    return true;
}

void port_run(port_t *self) {
    for (bool moved = true; moved || server_deadline(self->server, self->now_ms) <= self->now_ms;) {
        moved = false;
        server_turn(self->server, self->now_ms);
        for (client_t *client = self->clients; client; client = client->next) {
            if (!client->connection)
                continue;
            moved |= client_download(client);
            moved |= client_upload(client);
            client->finished = connection_state(client->connection) == CONNECTION_FINISHED;
            if (connection_state(client->connection) == CONNECTION_DEAD)
                connection_close(&client->connection);
        }
    }
}

void port_wait(port_t *self, uint64_t ms) {
    self->now_ms += ms;
    port_run(self);
}

/* ---- clients ---- */

client_t *client_new(port_t *port) {
    client_t *self = calloc(1, sizeof *self);
    assert(self);
    *self = (client_t){.next = port->clients, .port = port};
    port->clients = self;
    self->connection = connection_open(port->server, self, "192.0.2.7",
                                       settings_etcd_protocols(&port->settings, ""), port->now_ms);
    port_run(port);
    return self;
}

client_t *client_new_tls(port_t *port, SSL *ssl) {
    client_t *self = client_new(port);
    self->ssl = ssl;
    assert_int_equal(tls_client_receive(ssl, (slice_t){0}, &self->received), 0);
    port_run(port);
    return self;
}

void client_vanish(client_t *self) {
    connection_close(&self->connection);
    port_run(self->port);
}

void client_write(client_t *self, const char *text) {
    assert_non_null(self->connection);
    client_send(self, (slice_t){(const uint8_t *) text, strlen(text)});
    port_run(self->port);
}

void client_post(client_t *self, const char *path, const char *headers, const char *body) {
    char *text;
    assert_true(asprintf(&text, "POST %s HTTP/1.1\r\n%sContent-Length: %zu\r\n\r\n%s", path,
                         headers, strlen(body), body) > 0);
    client_write(self, text);
    free(text);
}

const char *client_read(client_t *self) {
    buffer_append(&self->received, "", 1);
    buffer_reset(&self->received);
    return (const char *) self->received.data;
}

/* ---- HTTP/2 ---- */

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *hint) {
    (void) flags;
    (void) hint;
    exchange_t *self = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    size_t used = strlen(self->headers);
    (void) snprintf(self->headers + used, sizeof self->headers - used, "%.*s: %.*s\n",
                    (int) name_size, name, (int) value_size, value);
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
                   size_t size, void *hint) {
    (void) flags;
    (void) hint;
    exchange_t *self = nghttp2_session_get_stream_user_data(session, id);
    buffer_append(&self->body, data, size);
    self->unread += self->stalled ? size : 0;
    return self->stalled ? nghttp2_session_consume_connection(session, size)
                         : nghttp2_session_consume(session, id, size);
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *hint) {
    (void) session;
    ((client_t *) hint)->goaway |= frame->hd.type == NGHTTP2_GOAWAY;
    return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t code, void *hint) {
    (void) hint;
    exchange_t *self = nghttp2_session_get_stream_user_data(session, id);
    self->closed = true;
    self->reset_code = code;
    return 0;
}

static void session_start(client_t *self) {
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *options;
    assert_int_equal(nghttp2_session_callbacks_new(&callbacks), 0);
    assert_int_equal(nghttp2_option_new(&options), 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_option_set_no_auto_window_update(options, 1);
    assert_int_equal(nghttp2_session_client_new2(&self->session, callbacks, self, options), 0);
    assert_int_equal(nghttp2_submit_settings(self->session, NGHTTP2_FLAG_NONE, NULL, 0), 0);
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
}

static ssize_t upload_read(nghttp2_session *session, int32_t id, uint8_t *out, size_t room,
                           uint32_t *flags, nghttp2_data_source *source, void *hint) {
    (void) source;
    (void) hint;
    exchange_t *self = nghttp2_session_get_stream_user_data(session, id);
    size_t left = self->upload.size - self->uploaded, size = left < room ? left : room;
    if (size)
        memcpy(out, self->upload.data + self->uploaded, size);
    self->uploaded += size;
    if (self->upload_ends && size == left)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return size || self->upload_ends ? (ssize_t) size : NGHTTP2_ERR_DEFERRED;
}

static nghttp2_nv header(const char *name, const char *value) {
    return (nghttp2_nv){(uint8_t *) name, (uint8_t *) value, strlen(name), strlen(value), 0};
}

exchange_t *exchange_new(client_t *client, const char *path, const char *name, const char *value) {
    if (!client->session)
        session_start(client);
    exchange_t *self = calloc(1, sizeof *self);
    assert(self);
    *self = (exchange_t){.next = client->exchanges, .client = client};
    client->exchanges = self;
    const nghttp2_nv headers[] = {
        header(":method", "POST"),
        header(":scheme", "http"),
        header(":path", path),
        header(":authority", path[1] == 'v' ? "localhost" : "#initially=[127.0.0.1:2379]"),
        header("content-type", "application/grpc"),
        header(name ? name : "te", name ? value : "trailers"),
    };
    self->id =
        nghttp2_submit_request(client->session, NULL, headers, sizeof headers / sizeof *headers,
                               &(nghttp2_data_provider){.read_callback = upload_read}, self);
    assert_true(self->id > 0);
    port_run(client->port);
    return self;
}

void exchange_write(exchange_t *self, const void *bytes, size_t size, bool ends) {
    buffer_append(&self->upload, bytes, size);
    self->upload_ends = ends;
    (void) nghttp2_session_resume_data(self->client->session, self->id);
    port_run(self->client->port);
}

exchange_t *exchange_put(client_t *client) {
    exchange_t *self = exchange_new(client, "/etcdserverpb.KV/Put", NULL, NULL);
    exchange_write(self, EMPTY_MESSAGE, sizeof EMPTY_MESSAGE - 1, true);
    return self;
}

exchange_t *exchange_watch(client_t *client) {
    exchange_t *self = exchange_new(client, "/etcdserverpb.Watch/Watch", NULL, NULL);
    exchange_write(self, EMPTY_MESSAGE, sizeof EMPTY_MESSAGE - 1, false);
    return self;
}

void exchange_resume(exchange_t *self) {
    self->stalled = false;
    assert_int_equal(nghttp2_session_consume_stream(self->client->session, self->id, self->unread),
                     0);
    self->unread = 0;
    port_run(self->client->port);
}

void exchange_cancel(exchange_t *self) {
    assert_int_equal(nghttp2_submit_rst_stream(self->client->session, NGHTTP2_FLAG_NONE, self->id,
                                               NGHTTP2_CANCEL),
                     0);
    port_run(self->client->port);
}
