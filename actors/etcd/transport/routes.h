/* routes.h: what each path of the etcd port means. */
#ifndef DRAX_ACTORS_ETCD_ROUTES_H
#define DRAX_ACTORS_ETCD_ROUTES_H

#include "actors/etcd/transport/call.h"
#include "broker/pack/payload.h"

typedef enum { SHAPE_UNARY, SHAPE_RESPONSE_STREAM, SHAPE_STREAMS } shape_t;

typedef enum {
    ROUTE_METHOD,  /* a row of methods.h */
    ROUTE_REFUSED, /* a method of etcd that always fails with `code` and `text` */
    ROUTE_GRPC_HEALTH,
    /* The rest are probes. */
    ROUTE_OPTIONS, /* always succeeds, with an empty body */
    ROUTE_VERSION,
    ROUTE_METRICS,
    ROUTE_READY, /* succeeds if a linearizable read does */
    ROUTE_ALIVE  /* succeeds if the gateway responds, and storage has not failed */
} route_kind_t;

typedef struct route {
    route_kind_t kind;
    etcd_method_t method;
    shape_t shape;
    grpc_code_t code;
    const char *grpc_path, *json_path; /* a path that ends with a slash stands for all below it */
    const ProtobufCMessageDescriptor *request;
    const char *text;
} route_t;

/* Finds the route of a request's target, which may have a query. `*grpc` tells whether the path is
 * that of gRPC. Returns static storage, or NULL. */
const route_t *route_find(slice_t target, bool *grpc);

/* The route of an OPTIONS request for any other path than a probe's. Its body is empty. */
extern const route_t route_options;

/* Whether the route is one of the plain HTTP paths for monitoring, which are read with GET, HEAD or
 * OPTIONS. */
static inline bool route_is_probe(const route_t *self) {
    return self->kind >= ROUTE_OPTIONS;
}

#endif
