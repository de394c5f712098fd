/* grpc.h: unary gRPC calls to one server, with libcurl for HTTP/2 and TLS.
 *
 * libcurl is loaded at run time. It depends on about thirty other libraries, which would otherwise
 * slow down the start of every command of drax-cli.
 */
#ifndef DRAX_CLI_GRPC_H
#define DRAX_CLI_GRPC_H

#include "broker/base/protobuf.h"

#define GRPC_RESPONSE_BYTES (32u << 20)

/* A call's result is one of gRPC's status codes, or one of the negative codes. */
enum {
    GRPC_NO_SYSTEM = -4,     /* out of memory, or libcurl is missing */
    GRPC_TOO_LARGE = -3,     /* the response has more than GRPC_RESPONSE_BYTES */
    GRPC_MISCONFIGURED = -2, /* a wrong URL or file, a failed TLS handshake, or no gRPC server */
    GRPC_UNREACHABLE = -1,
    GRPC_OK = 0,
    GRPC_INVALID_ARGUMENT = 3,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_FAILED_PRECONDITION = 9,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_UNAVAILABLE = 14,
    GRPC_UNAUTHENTICATED = 16
};

/* The texts are borrowed for as long as the client exists. */
typedef struct grpc_settings {
    const char *url;             /* without a scheme, https if one of the files is given */
    const char *ca, *cert, *key; /* PEM files; NULL: none, or for `ca` those of the system */
    uint64_t timeout_ms;         /* of each call */
} grpc_settings_t;

typedef struct grpc grpc_t;

/* NULL if out of memory. It connects at the first call. */
grpc_t *grpc_new(const grpc_settings_t *settings);
void grpc_destroy(grpc_t **client);

/* Calls `method`, such as "etcdserverpb.KV/Range". A `token` that is not NULL is sent as the
 * metadata of that name. `response` is borrowed until the next call. The request may be sent
 * twice. */
int grpc_call(grpc_t *self, const char *method, const char *token, const protobuf_t *request,
              bytes_t *response);
/* Why the last call has failed. */
const char *grpc_problem(const grpc_t *self);

#endif
