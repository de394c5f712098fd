/* internal.h: what each method takes, between method.c and decode.c. */
#ifndef DRAX_BROKER_RPC_INTERNAL_H
#define DRAX_BROKER_RPC_INTERNAL_H

#include <string.h>

#include "broker/rpc/rpc.h"

#define METHOD_POSITIONAL_MAX 3

typedef enum {
    PARAM_NONE = 0,
    PARAM_KEY,       /* 1 to LIMIT_KEY_BYTES bytes */
    PARAM_DIRECTORY, /* up to LIMIT_KEY_BYTES bytes, may be empty; so may the next two */
    PARAM_START,
    PARAM_END, /* or false, which makes the range the single key `start` */
    PARAM_VALUE,
    PARAM_PREVIOUS, /* nil, or an index of 1 or more */
    PARAM_ID,
    PARAM_ID_OR_NIL, /* may also be left out */
    PARAM_ADDR,
    PARAM_RAFT_ADDR,
    PARAM_LEASE,
    PARAM_TTL_MS,
    PARAM_TOKEN,
    PARAM_MSGID,
    PARAM_COMPARES,
    PARAM_THEN,
    PARAM_ELSE,
    PARAM_SNAPSHOT,
    PARAM_CHUNK,
    PARAM_CHECK,
    PARAM_LOG_INDEX,
    PARAM_WATCH,
    PARAM_NAME,
    PARAM_ROLE,
    PARAM_REVISION,
    PARAM_WATCHES
} param_t;

/* A set of options. The options are macros, because an enum has too few bits. */
typedef uint64_t option_t;

#define OPTION_STALE (UINT64_C(1) << 0)
#define OPTION_KEYS_ONLY (UINT64_C(1) << 1)
#define OPTION_COUNT_ONLY (UINT64_C(1) << 2)
#define OPTION_REVERSE (UINT64_C(1) << 3)
#define OPTION_LIMIT (UINT64_C(1) << 4)
#define OPTION_AFTER (UINT64_C(1) << 5)
#define OPTION_TTL_MS (UINT64_C(1) << 6)
#define OPTION_LEASE (UINT64_C(1) << 7)
#define OPTION_CLIENT (UINT64_C(1) << 8)
#define OPTION_SEQ (UINT64_C(1) << 9)
#define OPTION_FENCE (UINT64_C(1) << 10)
#define OPTION_ID (UINT64_C(1) << 11)
#define OPTION_FROM (UINT64_C(1) << 12)
#define OPTION_WAIT_MS (UINT64_C(1) << 13)
#define OPTION_VALUE (UINT64_C(1) << 14)
#define OPTION_ADMIN (UINT64_C(1) << 15)
#define OPTION_KEYS (UINT64_C(1) << 16)
#define OPTION_READ (UINT64_C(1) << 17)
#define OPTION_WRITE (UINT64_C(1) << 18)
#define OPTION_AS (UINT64_C(1) << 19)
#define OPTION_LIVES (UINT64_C(1) << 20)
#define OPTION_COUNT (UINT64_C(1) << 21)
#define OPTION_FORCE (UINT64_C(1) << 22)
#define OPTION_FULL (UINT64_C(1) << 23)
#define OPTION_WHOLE (UINT64_C(1) << 24)
#define OPTION_SHALLOW (UINT64_C(1) << 25)
#define OPTION_PREVIOUS (UINT64_C(1) << 26)
#define OPTION_KEEP_VALUE (UINT64_C(1) << 27)
#define OPTION_KEEP_LEASE (UINT64_C(1) << 28)
#define OPTION_WITH_KEYS (UINT64_C(1) << 29)
#define OPTION_REVISION (UINT64_C(1) << 30)
#define OPTION_PAIRS (UINT64_C(1) << 31)
#define OPTION_CREDIT (UINT64_C(1) << 32)
#define OPTION_READ_PREFIX (UINT64_C(1) << 33)
#define OPTION_WRITE_PREFIX (UINT64_C(1) << 34)
#define OPTION_COMPACT (UINT64_C(1) << 35)
#define OPTION_ALIAS (UINT64_C(1) << 36)
#define OPTION_BACKUP (UINT64_C(1) << 37)
#define OPTION_HEARTBEAT_MS (UINT64_C(1) << 38)
#define OPTION_PIN (UINT64_C(1) << 39)
#define OPTION_PINNED (UINT64_C(1) << 40)
#define OPTION_SIZES (UINT64_C(1) << 41)
#define OPTION_ROLES (UINT64_C(1) << 42)
#define OPTION_PASSWORD_HASH (UINT64_C(1) << 43)
#define OPTION_RIGHT (UINT64_C(1) << 44)
#define OPTION_SHARED (UINT64_C(1) << 45)
#define OPTION_MAX_BYTES (UINT64_C(1) << 46)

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
/* The options of a range on the proxy socket (message/proxy.h). */
#define OPTIONS_PROXY (OPTION_PIN | OPTION_PINNED | OPTION_MAX_BYTES)
/* The options that need cluster version 2. */
#define OPTIONS_VERSION_2                                                                          \
    (OPTION_FULL | OPTION_WHOLE | OPTION_SHALLOW | OPTION_PREVIOUS | OPTION_KEEP_VALUE |           \
     OPTION_KEEP_LEASE | OPTION_WITH_KEYS | OPTION_REVISION | OPTION_PAIRS | OPTION_CREDIT |       \
     OPTION_READ_PREFIX | OPTION_WRITE_PREFIX | OPTION_COMPACT | OPTION_ALIAS | OPTION_BACKUP)
#define OPTIONS_VERSION_3 (OPTION_ROLES | OPTION_PASSWORD_HASH | OPTION_SHARED)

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

/* The bit of the option called `name`; 0 when there is none. */
option_t option_find(slice_t name);

#endif
