/* port_fixture.h: drax-etcd's transport between scripted clients and services that only record
 * what they are told. A call's owner is the first byte of its token. There are no sockets, and
 * time passes only in port_wait. */
#ifndef DRAX_TESTS_PORT_FIXTURE_H
#define DRAX_TESTS_PORT_FIXTURE_H

#include <nghttp2/nghttp2.h>

#include "actors/etcd/transport/bounds.h"
#include "actors/etcd/transport/server.h"
#include "broker/pack/pack.h"
#include "tests/support/test.h"
#include "tests/support/tls_client.h"

#define PORT_MEMORY_BYTES ((size_t) 4 << 20)
#define PORT_MAX_CONNECTIONS 8u
#define PORT_MAX_CALLS 272u /* follows from the memory and the connections */
#define PORT_CONNECTION_CALLS 128u
#define PORT_REQUEST_BYTES ((size_t) 200000)

typedef struct port {
    server_t *server;
    size_t memory_bytes; /* for port_start */
    settings_t settings;
    stats_etcd_t stats;
    log_t log;
    char logged[4096]; /* the lines of the log; a test may empty it */
    uint64_t now_ms;
    struct client *clients;

    /* Only with TLS. `authority` has issued the port's certificate, and is its --etcd-ca. */
    certificates_t *certificates;
    pem_files_t files;
    credential_t authority, own;

    /* What the services have been told. */
    call_t *call; /* of the last request */
    unsigned requests, requests_ended, drained, cancelled;
} port_t;

typedef struct client {
    struct client *next;
    port_t *port;
    connection_t *connection; /* NULL once it is closed */
    bool stalled;             /* it reads nothing from its socket */
    bool finished;            /* the server has shut down its writing */
    buffer_t received;        /* only in HTTP/1 */
    nghttp2_session *session; /* only in HTTP/2 */
    struct exchange *exchanges;
    bool goaway;
    SSL *ssl;      /* only with TLS */
    int tls_error; /* the first result of tls_client_receive that was not 0 */
} client_t;

/* An HTTP/2 stream, from the client's side. */
typedef struct exchange {
    struct exchange *next;
    client_t *client;
    int32_t id;
    buffer_t upload;
    size_t uploaded;
    bool upload_ends;
    bool stalled; /* it gives no credit for the response */
    size_t unread;
    buffer_t body;
    char headers[1024]; /* and trailers, as lines "name: value" */
    bool closed;
    uint32_t reset_code;
} exchange_t;

int port_setup(void **state);
int port_teardown(void **state);
#define PORT_TEST(name) cmocka_unit_test_setup_teardown(name, port_setup, port_teardown)
int port_setup_tls(void **state);
#define TLS_TEST(name) cmocka_unit_test_setup_teardown(name, port_setup_tls, port_teardown)
/* The two halves of port_setup, for a test that has other services. */
port_t *port_new(void);
int port_start(port_t *self, call_handler_t handler);

/* Takes turns and moves bytes until nothing more happens. The functions below end with this. */
void port_run(port_t *self);
void port_wait(port_t *self, uint64_t ms);
/* Sends a response that has a value of `size` bytes. */
void port_send(port_t *self, call_t *call, size_t size);
/* port_send and call_finish. */
void port_reply(port_t *self, call_t *call, size_t size);

/* The fixture frees its clients and their exchanges. */
client_t *client_new(port_t *port);
/* A client that speaks through `ssl`, which it then owns. Its handshake is over, or has failed. */
client_t *client_new_tls(port_t *port, SSL *ssl);
void client_vanish(client_t *self);

void client_write(client_t *self, const char *text);
void client_post(client_t *self, const char *path, const char *headers, const char *body);
/* What has been received since the last call, as text. Valid until the next turn. */
const char *client_read(client_t *self);

/* Starts a gRPC call, with one more header unless `name` is NULL. */
exchange_t *exchange_new(client_t *client, const char *path, const char *name, const char *value);
void exchange_write(exchange_t *self, const void *bytes, size_t size, bool ends);
/* Starts a Put with an empty request. */
exchange_t *exchange_put(client_t *client);
/* Starts a Watch, and sends one empty request. */
exchange_t *exchange_watch(client_t *client);
void exchange_resume(exchange_t *self);
void exchange_cancel(exchange_t *self);

void text_check(const char *text, const char *part, const char *file, int line);
#define assert_contains(text, part) text_check((text), (part), __FILE__, __LINE__)

#endif
