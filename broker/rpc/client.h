/* client.h: the client's side of the native protocol, for the requests that a node itself makes:
 * when it joins a cluster, advertises its etcd URL, or serves etcd clients.
 *
 * Owns: the framing of a request and of a response. Must not know: sockets, time and retries.
 */
#ifndef DRAX_BROKER_RPC_CLIENT_H
#define DRAX_BROKER_RPC_CLIENT_H

#include "broker/rpc/rpc.h"

/* The slices borrow from the message. */
typedef struct rpc_response {
    uint32_t msgid;
    rpc_code_t code; /* an error that cannot be read counts as RPC_UNAVAILABLE */
    slice_t text;    /* of an error, or "" */
    slice_t map; /* the rest of the message, from the result or an error's details on; or empty */
} rpc_response_t;

/* Begins a request. The caller appends its `count` parameters. */
void rpc_request_begin(buffer_t *out, uint32_t msgid, method_t method, size_t count);
/* Returns false if the message is not a response. It takes any bytes, but does not check `map`. */
bool rpc_response_read(rpc_response_t *out, slice_t message);
/* Whether the same request may succeed later. */
bool rpc_response_is_transient(const rpc_response_t *self);

#endif
