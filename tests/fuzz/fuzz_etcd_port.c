/* fuzz_etcd_port.c: drax-etcd's transport between arbitrary clients and arbitrary services, with
 * little memory.
 *
 *   input = [ "TLS" ] { step:u8 arguments }
 *
 * A step's two highest bits choose a client or a call. With TLS, the first two clients encrypt all
 * that they send, the third all but its STEP_BYTES, and the fourth makes no handshake.
 *
 * Properties: the services hear of a call only while they hold it, and get back every call that
 * they do not end themselves. server_destroy checks that no memory is still accounted for.
 * A client can decrypt all that it receives.
 */
#include <openssl/err.h>
#include <stdio.h>
#include <time.h>

#include "actors/etcd/transport/server.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/tls_client.h"

#define CLIENTS 4u
#define TLS_CLIENTS 3u
#define HANDSHAKES_MAX 4u /* of an input, because each takes milliseconds */
#define CALLS 64u
#define MEMORY_BYTES ((size_t) 512 << 10)
#define VALUE_UNIT_BYTES 1100u

enum {
    STEP_BYTES,
    STEP_POST,
    STEP_GRPC,
    STEP_FRAME,
    STEP_READ,
    STEP_CLOSE,
    STEP_WAIT,
    STEP_SEND,
    STEP_END,
    STEP_PAUSE,
    STEP_HOLD,
    STEPS
};

typedef struct client {
    connection_t *connection;
    uint8_t streams; /* that STEP_GRPC has opened */
    SSL *ssl;
    bool tls_ended;
} client_t;

typedef struct world {
    server_t *server;
    etcd_protocols_t protocols;
    uint64_t now_ms;
    unsigned handshakes_left;
    client_t clients[CLIENTS];
    call_t *calls[CALLS]; /* that the services hold; `data` points to the slot */
} world_t;

static const char *const paths[][2] = {
#define ROW(id, name, shape, type, request, grpc, json) {grpc, "/v3" json},
    ETCD_METHODS(ROW)
#undef ROW
        {"/grpc.health.v1.Health/Check"},
    {"/grpc.health.v1.Health/Watch"},
    {"/grpc.health.v1.Health/List"},
};

static const log_t quiet = {.level = LOG_LEVEL_ERROR, .actor = "etcd"};
static stats_etcd_t stats;
static settings_t tls_settings = {.max_request_bytes = 128};
static credential_t credential; /* of the port, of its CA and of its first client */

/* ---- the services ---- */

static void on_request(void *hint, call_t *call, const ProtobufCMessage *request, uint64_t now_ms) {
    world_t *self = hint;
    assert(protobuf_c_message_check(request) && now_ms == self->now_ms);
    for (size_t i = 0; !call->data && i < CALLS; i++) {
        if (!self->calls[i]) {
            self->calls[i] = call;
            call->data = &self->calls[i];
        }
    }
    assert(call->data && *(call_t **) call->data == call);
}

static void on_news(void *hint, call_t *call, uint64_t now_ms) {
    assert(call->data && *(call_t **) call->data == call && now_ms == ((world_t *) hint)->now_ms);
}

static void on_cancel(void *hint, call_t *call, uint64_t now_ms) {
    on_news(hint, call, now_ms);
    *(call_t **) call->data = NULL;
}

static void call_step(call_t **slot, unsigned step, uint8_t number) {
    static uint8_t value[UINT8_MAX * VALUE_UNIT_BYTES];
    call_t *call = *slot;
    Etcd__KeyValue pair = ETCD__KEY_VALUE__INIT;
    pair.value = (ProtobufCBinaryData){(size_t) number * VALUE_UNIT_BYTES, value};
    if (step == STEP_SEND) {
        call_send(call, &pair.base);
    } else if (step == STEP_PAUSE) {
        call_pause(call, number & 1);
    } else if (step == STEP_HOLD) {
        bool (*const declare[])(call_t *, size_t) = {call_hold, call_reserve, call_keep};
        if (!call_admit(call, number % 4u)) {
            *slot = NULL;
            return;
        }
        (void) call_set_owner(call, number % 4u);
        (void) declare[number % 3u](call, pair.value.len);
    } else {
        *slot = NULL;
        if (number % GRPC_CODE_END)
            call_fail(call, number % GRPC_CODE_END, "%c", number);
        else
            call_reply(call, &pair.base);
    }
}

/* ---- the clients ---- */

static void client_decrypt(client_t *client, slice_t bytes) {
    buffer_t plain = {0};
    int reason = client->tls_ended ? 0 : tls_client_receive(client->ssl, bytes, &plain);
    assert(!reason || reason >= SSL_AD_REASON_OFFSET); /* an alert from the server */
    client->tls_ended |= reason != 0;
    buffer_free(&plain);
}

static void client_read(client_t *client, unsigned batches) {
    for (slice_t output; batches-- && (output = connection_output(client->connection)).size;) {
        output.size = batches ? output.size : output.size / 2;
        if (client->ssl)
            client_decrypt(client, output);
        connection_sent(client->connection, output.size);
    }
}

static void encrypted_send(world_t *self, client_t *client) {
    buffer_t bytes = {0};
    tls_client_take(client->ssl, &bytes);
    connection_receive(client->connection, (slice_t){bytes.data, bytes.size}, self->now_ms);
    buffer_free(&bytes);
}

static void client_open(world_t *self, client_t *client) {
    SSL_free(client->ssl);
    *client = (client_t){
        .connection = connection_open(self->server, client, "::1", self->protocols, self->now_ms)};
    if (!client->connection || !self->handshakes_left || client >= self->clients + TLS_CLIENTS)
        return;
    self->handshakes_left--;
    client->ssl = tls_client_new(client == self->clients ? &credential : NULL);
    client_decrypt(client, (slice_t){0});
    encrypted_send(self, client);
    client_read(client, UINT8_MAX);
    encrypted_send(self, client);
}

static void raw_write(world_t *self, client_t *client, slice_t bytes) {
    if (!client->connection)
        client_open(self, client);
    if (client->connection)
        connection_receive(client->connection, bytes, self->now_ms);
}

static void client_write(world_t *self, client_t *client, const void *data, size_t size) {
    raw_write(self, client, (slice_t){0});
    if (!client->ssl)
        raw_write(self, client, (slice_t){data, size});
    else if (size && SSL_write(client->ssl, data, (int) size) > 0)
        encrypted_send(self, client);
    ERR_clear_error();
}

static void frame_write(world_t *self, client_t *client, uint8_t type, uint8_t flags, uint8_t id,
                        slice_t payload) {
    const uint8_t head[] = {0, 0, (uint8_t) payload.size, type, flags, 0, 0, 0, id};
    client_write(self, client, head, sizeof head);
    client_write(self, client, payload.data, payload.size);
}

static void post_write(world_t *self, client_t *client, fuzz_input_t *in) {
    char head[128];
    const char *path = paths[fuzz_byte(in) % ETCD_METHOD_END][1];
    slice_t body = fuzz_short(in);
    int size = snprintf(head, sizeof head, "POST %s HTTP/1.1\r\nContent-Length: %zu\r\n\r\n", path,
                        body.size);
    client_write(self, client, head, (size_t) size);
    client_write(self, client, body.data, body.size);
}

/* Opens a stream, and sends an empty message. The choice's highest bit means gzip. */
static void grpc_write(world_t *self, client_t *client, uint8_t choice) {
    static const char greeting[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0";
    enum { DATA = 0, HEADERS = 1, END_STREAM = 1, END_HEADERS = 4, GZIP = 0x80 };
    static const uint8_t plain[5], compressed[25] = {1, 0, 0, 0, 20, 0x1f, 0x8b, 8, [15] = 3};
    if (!client->connection)
        client_write(self, client, greeting, sizeof greeting - 1);
    char headers[128]; /* HPACK for :method, :path and content-type */
    const char *path = paths[choice % GZIP / 2 % (sizeof paths / sizeof *paths)][0];
    int size = snprintf(headers, sizeof headers, "\x83\x04%c%s\x0f\x10\x10%s", (int) strlen(path),
                        path, "application/grpc");
    uint8_t id = (uint8_t) (client->streams++ * 2 + 1);
    frame_write(self, client, HEADERS, END_HEADERS, id,
                (slice_t){(const uint8_t *) headers, (size_t) size});
    frame_write(self, client, DATA, choice & END_STREAM, id,
                choice & GZIP ? (slice_t){compressed, sizeof compressed}
                              : (slice_t){plain, sizeof plain});
}

static void client_step(world_t *self, client_t *client, unsigned step, fuzz_input_t *in) {
    if (step == STEP_BYTES && client == &self->clients[TLS_CLIENTS - 1]) {
        raw_write(self, client, fuzz_short(in));
    } else if (step == STEP_BYTES) {
        slice_t bytes = fuzz_short(in);
        client_write(self, client, bytes.data, bytes.size);
    } else if (step == STEP_POST) {
        post_write(self, client, in);
    } else if (step == STEP_GRPC) {
        grpc_write(self, client, fuzz_byte(in));
    } else if (step == STEP_FRAME) {
        uint8_t type = fuzz_byte(in), flags = fuzz_byte(in), id = fuzz_byte(in);
        frame_write(self, client, type, flags, id, fuzz_short(in));
    } else if (client->connection && step == STEP_READ) {
        client_read(client, fuzz_byte(in));
    } else if (client->connection) {
        connection_close(&client->connection);
    }
}

/* ---- the world ---- */

static void turn(world_t *self) {
    server_turn(self->server, self->now_ms);
    for (connection_t *connection; (connection = server_next_changed(self->server));) {
        client_t *client = connection_socket(connection);
        (void) connection_output(connection);
        if (connection_state(connection) == CONNECTION_DEAD)
            connection_close(&client->connection);
    }
}

static void step_take(world_t *self, fuzz_input_t *in) {
    enum { WAIT_UNIT_MS = 250, NO_TURN = 0x20 };
    uint8_t byte = fuzz_byte(in);
    unsigned step = (byte & 0x1fu) % STEPS, which = byte >> 6;
    if (step < STEP_WAIT) {
        client_step(self, &self->clients[which], step, in);
    } else if (step == STEP_WAIT) {
        self->now_ms += (uint64_t) fuzz_byte(in) * WAIT_UNIT_MS;
    } else if (self->calls[which]) {
        call_step(&self->calls[which], step, fuzz_byte(in));
    }
    if (!(byte & NO_TURN) || step == STEP_WAIT)
        turn(self);
}

static const certificates_t *certificates_get(void) {
    static certificates_t *certificates;
    if (certificates)
        return certificates;
    pem_files_t files = pem_files_new(&tls_settings);
    credential = credential_new((credential_options_t){.names = "fuzzer,", .authority = true});
    pem_chain_write(files.cert, &credential);
    pem_chain_write(files.ca, &credential);
    pem_key_write(files.key, &credential, NULL);
    certificates = certificates_new(&tls_settings, &quiet, &stats, (uint64_t) time(NULL));
    pem_files_close(&files);
    return certificates;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const settings_t settings = {.max_request_bytes = 128};
    fuzz_input_t in = {{data, size}};
    bool tls = size >= 3 && memcmp(data, "TLS", 3) == 0;
    (void) fuzz_bytes(&in, tls ? 3 : 0);
    world_t self = {.protocols = {.tls = tls, .grpc = true, .http = true},
                    .handshakes_left = tls ? HANDSHAKES_MAX : 0};
    self.server = server_new(&(server_options_t){
        .handler = {&self, on_request, on_news, on_news, on_cancel, NULL},
        .settings = tls ? &tls_settings : &settings,
        .log = &quiet,
        .stats = &stats,
        .certificates = tls ? certificates_get() : NULL,
        .memory_bytes = MEMORY_BYTES,
        .connections_bytes = MEMORY_BYTES,
        .max_connections = CLIENTS - 1,
    });
    assert(self.server);
    server_set_logins_required(self.server, true);
    while (in.rest.size)
        step_take(&self, &in);
    server_destroy(&self.server);
    for (size_t i = 0; i < CLIENTS; i++)
        SSL_free(self.clients[i].ssl);
    for (size_t i = 0; i < CALLS; i++)
        assert(!self.calls[i]);
    return 0;
}
