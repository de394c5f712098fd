/* internal.h: what each method takes, between method.c and decode.c. */
#ifndef DRAX_BROKER_RPC_INTERNAL_H
#define DRAX_BROKER_RPC_INTERNAL_H

#include <string.h>

#include "broker/rpc/arguments.h"

#define METHOD_POSITIONAL_MAX 3

#define OPTIONS_NONE 0
#define OPTIONS_WATCH                                                                              \
    (OPTION_FROM | OPTION_WAIT_MS | OPTION_FULL | OPTION_PREVIOUS | OPTION_PAIRS | OPTION_CREDIT | \
     OPTION_HEARTBEAT_MS)
#define OPTIONS_ONCE (OPTION_CLIENT | OPTION_SEQ)
#define OPTIONS_USER                                                                               \
    (OPTIONS_ONCE | OPTION_ADMIN | OPTION_KEYS | OPTION_READ | OPTION_WRITE | OPTION_READ_PREFIX | \
     OPTION_WRITE_PREFIX | OPTION_COMPACT | OPTION_BACKUP | OPTION_ROLES)
#define OPTIONS_WRITE (OPTIONS_ONCE | OPTION_FENCE)
#define OPTIONS_PUT (OPTIONS_WRITE | OPTION_TTL_MS | OPTION_LEASE)
/* The options of a range from the etcd port (message/etcd_request.h). */
#define OPTIONS_ETCD (OPTION_PIN | OPTION_PINNED | OPTION_MAX_BYTES)

typedef struct method_spec {
    const char *name;
    method_kind_t kind;
    param_t positional[METHOD_POSITIONAL_MAX]; /* in order, then PARAM_NONE */
    option_t options;
    unsigned version;
    method_right_t right;
    bool in_txn, scans;
    bool adds_data;         /* writes only */
    method_result_t result; /* writes only */
} method_spec_t;

const method_spec_t *
method_spec(method_t method); /* `method` must be one of the enum, not UNKNOWN */
/* Reads `method, params` at the front of `rest`. DRAX_EPROTO with `error`. */
int rpc_call_decode(slice_t *rest, request_t *out, rpc_error_t *error);
/* Reads a str or bin of `min` to `max` bytes. DRAX_EPROTO. */
int rpc_bytes_decode(slice_t *rest, size_t min, size_t max, slice_t *out);
/* Reads the end of a range, or else `false`, which makes the range a single key. DRAX_EPROTO. */
int rpc_end_decode(slice_t *rest, slice_t *end, bool *single);
/* Reads a lease's alias: a bin of 8 bytes, big-endian. It may be 0. DRAX_EPROTO. */
int rpc_alias_decode(slice_t *rest, uint64_t *out);
/* INVALID_ARGUMENT with `text`; returns DRAX_EPROTO. */
int rpc_invalid(rpc_error_t *error, const char *text);
/* The request uses a feature of this cluster version. */
void rpc_version_need(request_t *request, unsigned version);
/* Each reads a list and checks its elements: the compares into `txn`, the operations into `out`,
 * with the head of the list. `txn` also learns which cluster version they need, and whether the
 * operations write or nest. Nested transactions are checked too, and count as part of `txn`. */
int rpc_compares_decode(slice_t *rest, request_t *txn, rpc_error_t *error);
int rpc_operations_decode(slice_t *rest, const char *branch, slice_t *out, request_t *txn,
                          rpc_error_t *error);
/* Reads a list of public keys or directories; *out is the list without its head. DRAX_EPROTO. */
int rpc_public_keys_decode(slice_t *rest, slice_t *out);
int rpc_directories_decode(slice_t *rest, slice_t *out);
int rpc_roles_decode(slice_t *rest, slice_t *out);
/* Each reads one parameter or option into `out`. DRAX_EPROTO. */
int rpc_user_decode(slice_t *rest, request_t *out);
int rpc_right_decode(slice_t *rest, request_t *out);

static inline bool rpc_name_is(slice_t name, const char *text) {
    return name.size && name.data[0] == (uint8_t) text[0] && name.size == strlen(text) &&
           memcmp(name.data, text, name.size) == 0;
}

#endif
