/* reply.h: a response of the client protocol as the checks compare it.
 *
 * Owns: nothing. Knows the protocol's result maps; not how the product writes them.
 *
 * What can be long (values, pairs) is kept as a digest, so that an answer of a mebibyte is compared
 * with what the model expects by a few numbers:
 *
 *   pair digest  = mix(mix(mix(before, hash(key)), index), hash(value) or 0)    in the order given
 *   full pair    = mix(mix(mix(pair digest, created), version), lease or 0)
 *   subdirectory = mix(before, hash(key)); likewise a key that is attached to a lease
 *   results      = mix of each result's numbers and digest
 */
#ifndef DRAX_TESTS_SIM_REPLY_H
#define DRAX_TESTS_SIM_REPLY_H

#include "broker/limits.h"
#include "broker/rpc/rpc.h"

/* Which members a result map had. */
enum {
    REPLY_KEY = 1u << 0,
    REPLY_VALUE = 1u << 1,
    REPLY_INDEX = 1u << 2,
    REPLY_REVISION = 1u << 3,
    REPLY_DELETED = 1u << 4,
    REPLY_COUNT = 1u << 5,
    REPLY_MORE = 1u << 6,
    REPLY_PAIRS = 1u << 7,
    REPLY_EXISTS = 1u << 8,
    REPLY_TTL_MS = 1u << 9,
    REPLY_LEASE = 1u << 10,
    REPLY_NODE = 1u << 11,
    REPLY_MEMBERS = 1u << 12,
    REPLY_LEADER = 1u << 13,
    REPLY_ID = 1u << 14,
    REPLY_SUCCEEDED = 1u << 15,
    REPLY_RESULTS = 1u << 16,
    REPLY_KEYS = 1u << 17,
    REPLY_GRANTED_MS = 1u << 18,
    REPLY_TOKEN = 1u << 19,
    REPLY_CREATED = 1u << 20,
    REPLY_VERSION = 1u << 21,
    REPLY_PREVIOUS = 1u << 22,
    REPLY_ATTACHED = 1u << 23,
    REPLY_PROGRESS = 1u << 24,
    REPLY_VIEW = 1u << 25
};

typedef struct reply {
    uint32_t msgid;
    rpc_code_t code;
    unsigned fields;
    uint64_t revision, index, deleted, count, ttl_ms, lease, node, id, keys, granted_ms, token;
    uint64_t created, version, progress, view;
    uint64_t previous; /* digest of the previous pairs; 0: there are none */
    uint64_t detail;   /* the number in an error's details; 0: it has none */
    bool exists, more, succeeded;
    bool removed; /* a transaction: one of its results says that keys were deleted */
    /* A transaction: how many nested ones ran, and a bit for each, in the order of their starts and
     * from the lowest on, that says whether it succeeded. */
    unsigned nested;
    uint64_t path;
    size_t pairs;
    size_t bytes;    /* keys and values in `pairs`, without what encodes them */
    uint64_t digest; /* of key and value, of the pairs, or of a transaction's results */
    slice_t last;    /* key of the last pair; borrows from the payload */
} reply_t;

/* A response [1, msgid, error, result]. DRAX_EPROTO: it is none, or not as the protocol says. */
int reply_parse(slice_t payload, reply_t *out);

/* What both sides of a comparison compute. `value` NULL: keys_only. */
uint64_t reply_hash(slice_t bytes);
uint64_t reply_mix(uint64_t hash, uint64_t value);
uint64_t reply_pair(uint64_t before, uint64_t key_hash, uint64_t index, uint64_t value_hash);
uint64_t reply_full(uint64_t pair, uint64_t created, uint64_t version, uint64_t lease);

/* The digest of a field `previous`: nil, a pair, or an array of pairs. */
int reply_previous(slice_t previous, uint64_t *digest);
/* Adds pairs, an array of them, to those in `out`. */
int reply_pairs(slice_t pairs, reply_t *out);
/* Adds the result of an operation to its transaction's, without the time that remains. */
void reply_result_add(reply_t *txn, const reply_t *result);

/* The name of the first thing in which two answers to one request differ; NULL: none. The time that
 * remains (ttl_ms) may be anything from 1 to what `expected` has; `msgid` and `last` are not
 * compared. */
const char *reply_differs(const reply_t *expected, const reply_t *got);

#endif
