/* handshake.c: decides what a client's TLS handshake must prove, and reports those that fail. */
#include <ctype.h>

#include "actors/etcd/transport/internal.h"

#define LOG_INTERVAL_MS 10000u
#define LOG_LINES 5u /* in each interval */
#define WHY_BYTES 200u
#define ZEROMQ_GREETING 0xffu /* the first byte that a native client sends */
#define ALPN_HTTP2 "\x02h2"
#define ALPN_HTTP1 "\x08http/1.1\x08http/1.0"

void handshake_report(connection_t *connection, const char *why) {
    server_t *server = connection->server;
    metric_add(&server->options.stats->handshakes_failed, 1);
    if (server->now_ms >= server->handshake_log.until_ms) {
        server->handshake_log.until_ms = server->now_ms + LOG_INTERVAL_MS;
        server->handshake_log.logged = 0;
    }
    if (server->handshake_log.logged == LOG_LINES) {
        server->handshake_log.suppressed++;
        return;
    }
    log_warning(server->options.log, "a TLS handshake failed: %s client=%s suppressed=%zu", why,
                connection->peer, server->handshake_log.suppressed);
    server->handshake_log.logged++;
    server->handshake_log.suppressed = 0;
}

/* The connection lingers, so that the client can read why it was refused. */
static void handshake_fail(connection_t *connection, const char *why) {
    if (!availability_is_aside(connection->server->availability)) /* all gRPC clients fail then */
        handshake_report(connection, why);
    connection_advance(connection, PHASE_CLOSING);
    connection->deadline_ms = connection->server->now_ms + BOUND_LINGER_MS;
}

static void plain_text_refuse(connection_t *connection) {
    static const char response[] =
        "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\n\r\n"
        "drax: this port needs TLS, so its URL must begin with https://\n";
    buffer_append(&connection->out, response, sizeof response - 1);
    handshake_fail(connection, "the client sent plain text, but its URL must begin with https://");
}

static tls_verify_t verify_choose(const server_t *server) {
    if (!server->options.settings->etcd_ca[0])
        return TLS_VERIFY_NONE;
    if (server->options.settings->etcd_client_cert_auth || server->options.settings->as_etcd)
        return TLS_VERIFY_REQUIRED;
    return server->logins_required ? TLS_VERIFY_OPTIONAL : TLS_VERIFY_REQUIRED;
}

bool handshake_check(const stream_t *stream, problem_t *problem) {
    return stream->call.certified || stream->call.plain ||
           verify_choose(stream->server) != TLS_VERIFY_REQUIRED ||
           problem_set(problem, GRPC_UNAUTHENTICATED,
                       "drax: logins are off, so this port needs a client certificate");
}

/* Probes and scrapers speak both versions of HTTP, and must not wait or be refused with gRPC. */
static const char *protocols_choose(const server_t *server) {
    if (availability_is_open(server->availability))
        return ALPN_HTTP2 ALPN_HTTP1;
    return availability_is_aside(server->availability) ? ALPN_HTTP1 : ALPN_HTTP1 ALPN_HTTP2;
}

void handshake_receive(connection_t *connection, slice_t *bytes) {
    server_t *server = connection->server;
    char why[WHY_BYTES];
    if (!connection->tls && isupper(bytes->data[0])) { /* HTTP/1 and HTTP/2 begin with a method */
        plain_text_refuse(connection);
        return;
    }
    if (!connection->tls && bytes->data[0] == ZEROMQ_GREETING) {
        handshake_fail(connection, "the client speaks Drax's own protocol, so it must use --addr");
        return;
    }
    if (!connection->tls)
        connection->tls = tls_new(certificates_context(server->options.certificates),
                                  verify_choose(server), protocols_choose(server));
    if (!connection->tls)
        connection_advance(connection, PHASE_DEAD);
    else if (!tls_handshake(connection->tls, bytes, why, sizeof why))
        handshake_fail(connection, why);
    else if (tls_state(connection->tls) == TLS_OPEN && !connection->surplus)
        connection->deadline_ms = server->now_ms + BOUND_REQUEST_MS;
}
