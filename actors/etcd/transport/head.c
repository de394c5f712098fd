/* head.c: reads the headers of a request, and decides whether it is served.
 *
 * A malicious web page can make a browser send requests here. Browsers add the header Origin to
 * every POST, and no page is served from this port, so each request with an Origin is refused. That
 * includes a page whose own host name leads to this port (DNS rebinding), so the header Host does
 * not matter. Without POST, a page can read only the version, the health and the metrics.
 */
#include "actors/etcd/transport/head.h"

#include <stdckdint.h>
#include <strings.h>

#include "actors/etcd/transport/bounds.h"

#define TIMEOUT_DIGITS 8u /* as gRPC specifies */
#define NS_PER_MS 1000000u

static inline bool is(slice_t text, const char *word) {
    return text.size == strlen(word) && strncasecmp((const char *) text.data, word, text.size) == 0;
}

/* The number that the digits at the start of `*text` make, or UINT64_MAX if it is larger. Removes
 * the digits. */
static uint64_t digits_take(slice_t *text) {
    uint64_t number = 0;
    for (; text->size && *text->data >= '0' && *text->data <= '9'; text->data++, text->size--)
        if (ckd_mul(&number, number, 10) || ckd_add(&number, number, *text->data - '0'))
            number = UINT64_MAX;
    return number;
}

static bool timeout_read(slice_t value, uint64_t *out_ms) {
    static const struct {
        uint8_t letter;
        uint64_t ms, per_ms;
    } units[] = {{'H', 3600000, 1}, {'M', 60000, 1}, {'S', 1000, 1},
                 {'m', 1, 1},       {'u', 1, 1000},  {'n', 1, NS_PER_MS}};
    if (value.size < 2 || value.size > TIMEOUT_DIGITS + 1)
        return false;
    uint64_t count = digits_take(&value);
    for (size_t i = 0; value.size == 1 && i < sizeof units / sizeof *units; i++) {
        if (units[i].letter == value.data[0]) {
            *out_ms = (count * units[i].ms + units[i].per_ms - 1) / units[i].per_ms;
            return true;
        }
    }
    return false;
}

static verb_t verb_read(slice_t value) {
    if (is(value, "POST"))
        return VERB_POST;
    if (is(value, "GET"))
        return VERB_GET;
    if (is(value, "OPTIONS"))
        return VERB_OPTIONS;
    return is(value, "HEAD") ? VERB_HEAD : VERB_OTHER;
}

static bool content_is_grpc(slice_t type) {
    const uint8_t *parameters = type.size ? memchr(type.data, ';', type.size) : NULL;
    if (parameters)
        type.size = (size_t) (parameters - type.data);
    return is(type, GRPC_CONTENT_TYPE) || is(type, "application/grpc+proto");
}

/* Stores "?" for a value that would be cut, because its start alone must not pass for it. */
static void text_read(char *out, size_t room, slice_t value) {
    bool fits = value.size < room;
    for (size_t i = 0; fits && i < value.size; i++)
        fits = value.data[i] >= ' ' && value.data[i] <= '~';
    if (!fits)
        value = (slice_t){(const uint8_t *) "?", 1};
    if (value.size)
        memcpy(out, value.data, value.size);
    out[value.size] = '\0';
}

static void token_read(head_t *self, slice_t value) {
    static const char scheme[] = "Bearer ";
    size_t size = strlen(scheme);
    if (value.size >= size && is((slice_t){value.data, size}, scheme))
        value = (slice_t){value.data + size, value.size - size};
    text_read(self->token, sizeof self->token, value);
}

/* As in etcd, OPTIONS succeeds for every path, because load balancers send it as a health check.
 * The method and the path may come in either order. */
static void options_route(head_t *self) {
    if (self->verb != VERB_OPTIONS || (self->route && route_is_probe(self->route)))
        return;
    self->route = &route_options;
    self->grpc_path = false;
}

void head_add(head_t *self, slice_t name, slice_t value) {
    self->bytes += name.size + value.size;
    if (is(name, ":method")) {
        self->verb = verb_read(value);
        options_route(self);
    } else if (is(name, ":path")) {
        self->route = route_find(value, &self->grpc_path);
        options_route(self);
    } else if (is(name, "token") || is(name, "grpc-metadata-token") ||
               (is(name, "authorization") && !self->token[0])) {
        token_read(self, value);
    } else if (is(name, "content-type")) {
        self->grpc_content = content_is_grpc(value);
    } else if (is(name, "grpc-timeout")) {
        self->has_timeout = true;
        self->malformed |= !timeout_read(value, &self->timeout_ms);
    } else if (is(name, "hasleader") || is(name, "grpc-metadata-hasleader")) {
        self->needs_leader = is(value, "true");
    } else if (is(name, "content-length")) {
        self->content_length = digits_take(&value);
    } else if (is(name, "content-encoding")) {
        self->compressed |= !is(value, "identity");
    } else if (is(name, "expect")) {
        self->expects_continue = is(value, "100-continue");
    } else if (is(name, "origin")) {
        self->has_origin = true;
    }
}

static unsigned refuse(problem_t *problem, unsigned status, grpc_code_t code, const char *text) {
    problem_set(problem, code, "drax: %s", text);
    return status;
}

static unsigned json_check(const head_t *self, problem_t *problem) {
    if (!self->route || self->grpc_path)
        return refuse(problem, 404, GRPC_NOT_FOUND,
                      "there is no such path; this port serves etcd's v3 API, "
                      "/version, /health and /metrics");
    if (route_is_probe(self->route))
        return self->verb == VERB_GET || self->verb == VERB_HEAD || self->verb == VERB_OPTIONS
                   ? 0
                   : refuse(problem, 405, GRPC_UNIMPLEMENTED, "this path needs the method GET");
    if (self->verb != VERB_POST)
        return refuse(problem, 405, GRPC_UNIMPLEMENTED, "this path needs the method POST");
    if (self->compressed)
        return refuse(problem, 415, GRPC_UNIMPLEMENTED, "a JSON request cannot be compressed");
    return 0;
}

unsigned head_check(const head_t *self, etcd_protocols_t protocols, problem_t *problem) {
    if (self->bytes > BOUND_HEAD_BYTES) {
        problem_set(problem, GRPC_INVALID_ARGUMENT, "drax: the headers are larger than %zu KiB",
                    BOUND_HEAD_BYTES >> 10);
        return 431;
    }
    if (self->malformed)
        return refuse(problem, 400, GRPC_INVALID_ARGUMENT, "the HTTP request is malformed");
    if (self->has_origin)
        return refuse(problem, 403, GRPC_PERMISSION_DENIED,
                      "requests from web pages (with the header Origin) are not allowed");
    if (!head_is_grpc(self) && !protocols.http)
        return refuse(problem, 404, GRPC_NOT_FOUND, "HTTP is served on --listen-client-http-urls");
    if (!head_is_grpc(self))
        return json_check(self, problem);
    if (!protocols.grpc)
        return refuse(problem, 501, GRPC_UNIMPLEMENTED, "gRPC is served on --listen-client-urls");
    if (!self->grpc_path || self->verb != VERB_POST)
        return refuse(problem, 501, GRPC_UNIMPLEMENTED, "there is no such gRPC method");
    return 0;
}
