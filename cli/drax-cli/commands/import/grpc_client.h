/* grpc_client.h: unary gRPC calls to one server, with libcurl for HTTP/2 and TLS.
 *
 * libcurl is loaded at run time. It depends on about thirty other libraries, which would otherwise
 * slow down the start of every command of drax-cli.
 */
#ifndef DRAX_CLI_GRPC_CLIENT_H
#define DRAX_CLI_GRPC_CLIENT_H

#include <protobuf-c/protobuf-c.h>

#include "broker/base/grpc.h"
#include "broker/base/slice.h"

#define GRPC_RESPONSE_BYTES (32u << 20)
/* What decoding one response may allocate. A field of two bytes can take a hundred in memory. */
#define GRPC_DECODED_BYTES (512u << 20)

/* A call's result is a grpc_code_t from the server, or one of these codes. */
enum {
    GRPC_NO_SYSTEM = -4,     /* out of memory, or libcurl is missing */
    GRPC_TOO_LARGE = -3,     /* the response exceeds GRPC_RESPONSE_BYTES or GRPC_DECODED_BYTES */
    GRPC_MISCONFIGURED = -2, /* a wrong URL or file, a failed TLS handshake, or no gRPC server */
    GRPC_UNREACHABLE = -1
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

typedef struct grpc_request {
    const char *path; /* such as "/etcdserverpb.KV/Range" */
    const ProtobufCMessage *message;
    const ProtobufCMessageDescriptor *response_type;
} grpc_request_t;

/* Sets `*status`, and returns the response if that is GRPC_OK, or else NULL. The caller frees the
 * response with grpc_response_free. A `token` that is not NULL is sent as the metadata of that
 * name. The request may be sent twice. */
void *grpc_call(grpc_t *self, const grpc_request_t *request, const char *token, int *status);
/* Accepts NULL. */
void grpc_response_free(void *response);
/* Why the last call has failed. */
const char *grpc_problem(const grpc_t *self);

/* A field of a response. The data is never NULL, not even if the field is empty. */
static inline slice_t grpc_bytes(ProtobufCBinaryData field) {
    return field.len ? (slice_t) {field.data, field.len} : slice_of_text("");
}

#endif
