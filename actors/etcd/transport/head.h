/* head.h: what matters of a request's method, path and headers, in HTTP/1 and HTTP/2 alike. */
#ifndef DRAX_ACTORS_ETCD_HEAD_H
#define DRAX_ACTORS_ETCD_HEAD_H

#include "actors/etcd/transport/problem.h"
#include "actors/etcd/transport/routes.h"
#include "broker/config/config.h"

typedef enum { VERB_OTHER, VERB_POST, VERB_GET, VERB_HEAD, VERB_OPTIONS } verb_t;

/* It starts as all zeros. */
typedef struct head {
    bool http2;
    bool malformed; /* set by the HTTP parser, or because of a header's value */
    size_t bytes;   /* of all names and values */
    verb_t verb;
    const route_t *route;
    bool grpc_path, grpc_content;
    bool has_origin, compressed, expects_continue, needs_leader, has_timeout;
    uint64_t timeout_ms, content_length;
    char token[CALL_TOKEN_BYTES];
} head_t;

/* Takes one header. The method and the path are given as HTTP/2's `:method` and `:path`. */
void head_add(head_t *self, slice_t name, slice_t value);

/* Whether the response must be gRPC, and not JSON. */
static inline bool head_is_grpc(const head_t *self) {
    return self->http2 && self->grpc_content;
}

/* Returns 0 if the request may be served, and then it has a route. Otherwise sets `problem` and
 * returns the HTTP status that goes with it. */
unsigned head_check(const head_t *self, etcd_protocols_t protocols, problem_t *problem);

#endif
