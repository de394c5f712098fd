/* server.c: routes HTTP requests to their handlers, and sets the headers of every response.
 *
 * A malicious web page can make a browser send requests here, under a host name that the attacker
 * has pointed at this machine (DNS rebinding). So the web UI and its API are served only under
 * names that an attacker cannot control: an IP address, localhost, the node's own names, or a name
 * in --http-host.
 */
#include <stdlib.h>
#include <string.h>

#include "broker/base/clock.h"
#include "cli/drax-web/web.h"

#define CONNECTIONS 256u
#define CONNECTIONS_PER_ADDRESS 64u
#define IDLE_S 10u
/* Twice the size of a URL with three percent-encoded keys, plus headers. */
#define REQUEST_BYTES ((size_t) 96 << 10)
#define STACK_BYTES ((size_t) 1 << 20)
/* The gateway asks a quorum to confirm its state once a second. */
#define CURRENT_MS 2500U

typedef enum { SHOWS_MONITORING, SHOWS_CLUSTER, SHOWS_KEYS } shows_t;

static const struct route {
    const char *path; /* NULL matches any other path */
    void (*serve)(exchange_t *exchange);
    shows_t shows;
} routes[] = {
    {"/metrics", metrics_serve, SHOWS_MONITORING},
    {"/livez", livez_serve, SHOWS_MONITORING},
    {"/readyz", readyz_serve, SHOWS_MONITORING},
    {"/health", health_serve, SHOWS_MONITORING},
    {"/api/cluster", cluster_serve, SHOWS_CLUSTER},
    {"/api/keys", keys_serve, SHOWS_KEYS},
    {"/api/value", value_serve, SHOWS_KEYS},
    {"/api/history", history_serve, SHOWS_KEYS},
    {"/api/sizes", sizes_serve, SHOWS_KEYS},
    {"/api/locks", locks_serve, SHOWS_KEYS},
    {NULL, files_serve, SHOWS_CLUSTER},
};

static const char *const headers[][2] = {
    {"Allow", "GET, HEAD"},
    {"Cache-Control", "no-store"},
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
     "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
     "require-trusted-types-for 'script'"},
    {"Cross-Origin-Resource-Policy", "same-origin"},
    {"Referrer-Policy", "no-referrer"},
    {"X-Content-Type-Options", "nosniff"},
};

static bool host_allowed(const exchange_t *exchange) {
    return http_host_allowed(exchange_header(exchange, "Host"), &exchange->web->settings);
}

static bool reads(const char *method) {
    return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0;
}

static void dispatch(exchange_t *exchange, const server_t *server, const char *method) {
    const struct route *route = routes;
    while (route->path && strcmp(route->path, exchange->path) != 0)
        route++;
    if (!reads(method)) {
        exchange->status = MHD_HTTP_METHOD_NOT_ALLOWED;
        fputs("The HTTP interface is read-only. Use drax-cli to make changes.\n", exchange->body);
    } else if (route->shows != SHOWS_MONITORING && exchange->web->settings.as_etcd) {
        exchange->status = MHD_HTTP_NOT_FOUND;
        fputs("This port serves only /metrics, /health, /livez and /readyz.\n", exchange->body);
    } else if (route->shows != SHOWS_MONITORING && !host_allowed(exchange)) {
        exchange->status = MHD_HTTP_MISDIRECTED_REQUEST;
        fputs("The web UI is not served under this host name. Use the node's IP address, or name "
              "the host in the node's --http-host.\n",
              exchange->body);
    } else if (route->shows == SHOWS_KEYS && server->hides_keys) {
        exchange->status = MHD_HTTP_FORBIDDEN;
        exchange_json(exchange,
                      json_pack("{s:s, s:s}", "error", "PERMISSION_DENIED", "advice",
                                "This node has no authentication, so it shows keys only on a "
                                "loopback address. Start it with --key FILE, or with --open on."));
    } else {
        route->serve(exchange);
    }
}

/* The header Drax-Copy says whether this node's copy of the keys may be old, and when a quorum last
 * confirmed it. That time is 0 if none has since the node started. */
static enum MHD_Result copy_header_add(struct MHD_Response *response, const stats_t *stats) {
    const uint64_t confirmed_ms = metric_get(&stats->gateway.confirmed_ms);
    const uint64_t age_ms = clock_now_ms() - confirmed_ms;
    const bool old = !confirmed_ms || age_ms > CURRENT_MS || !stats_leader(stats);
    char text[96];
    (void) snprintf(text, sizeof text, "{\"old\":%s,\"time_ms\":%llu,\"age_ms\":%llu}",
                    old ? "true" : "false",
                    (unsigned long long) (confirmed_ms ? clock_wall_ms() - age_ms : 0),
                    (unsigned long long) (confirmed_ms ? age_ms : 0));
    return MHD_add_response_header(response, "Drax-Copy", text);
}

static enum MHD_Result respond(const exchange_t *exchange, void *body, size_t size) {
    struct MHD_Response *response =
        MHD_create_response_from_buffer(size, body, MHD_RESPMEM_MUST_COPY);
    if (!response)
        return MHD_NO;
    enum MHD_Result ok = MHD_add_response_header(response, "Content-Type", exchange->type);
    for (size_t i = 0; ok && i < sizeof headers / sizeof *headers; i++)
        ok = MHD_add_response_header(response, headers[i][0], headers[i][1]);
    if (ok)
        ok = copy_header_add(response, exchange->web->stats);
    if (ok)
        ok = MHD_queue_response(exchange->connection, exchange->status, response);
    MHD_destroy_response(response);
    return ok;
}

/* libmicrohttpd calls this after the headers, for each part of a body, and at the end of the
 * request. The connection stays open only if the response is queued at the end. MHD_NO closes it
 * without a response. */
static enum MHD_Result request_take(void *hint, struct MHD_Connection *connection, const char *path,
                                    const char *method, const char *version, const char *upload,
                                    size_t *upload_size, void **begun) {
    const server_t *server = hint;
    (void) version;
    (void) upload;
    if (*upload_size)
        return MHD_NO;
    if (!*begun && reads(method)) {
        *begun = hint;
        return MHD_YES;
    }
    char *body = NULL;
    size_t size = 0;
    exchange_t exchange = {.web = server->web,
                           .connection = connection,
                           .path = path,
                           .status = MHD_HTTP_OK,
                           .type = "text/plain; charset=utf-8",
                           .body = open_memstream(&body, &size)};
    if (!exchange.body)
        return MHD_NO;
    dispatch(&exchange, server, method);
    bool whole = !ferror(exchange.body);
    whole = fclose(exchange.body) == 0 && whole;
    enum MHD_Result ok = whole ? respond(&exchange, body, size) : MHD_NO;
    free(body);
    return ok;
}

bool server_start(server_t *self, int listener) {
    struct MHD_OptionItem options[] = {
        {MHD_OPTION_LISTEN_SOCKET, listener, NULL},
        {MHD_OPTION_CONNECTION_LIMIT, CONNECTIONS, NULL},
        {MHD_OPTION_PER_IP_CONNECTION_LIMIT, CONNECTIONS_PER_ADDRESS, NULL},
        {MHD_OPTION_CONNECTION_TIMEOUT, IDLE_S, NULL},
        {MHD_OPTION_CONNECTION_MEMORY_LIMIT, REQUEST_BYTES, NULL},
        {MHD_OPTION_THREAD_STACK_SIZE, STACK_BYTES, NULL},
        {MHD_OPTION_END, 0, NULL},
    };
    /* Without MHD_USE_ITC, a closed connection counts against the limits until the next accept. */
    unsigned flags = MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_ITC;
    self->daemon = MHD_start_daemon(flags, 0, NULL, NULL, request_take, self, MHD_OPTION_ARRAY,
                                    options, MHD_OPTION_END);
    return self->daemon;
}
