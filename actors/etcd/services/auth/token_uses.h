/* token_uses.h: remembers until when the tokens that are in use are valid, in constant memory.
 *
 * A token is valid until its signed expiry or one TTL after its last use, whichever is later.
 * The cluster is told of the uses (token_lease.h), so this table is only a cache. A token that is
 * displaced from it loses at most the tenth of a TTL by which the cluster may be behind.
 *
 * All times are in milliseconds since 1970.
 */
#ifndef DRAX_ACTORS_ETCD_TOKEN_USES_H
#define DRAX_ACTORS_ETCD_TOKEN_USES_H

#include "actors/etcd/services/auth/token.h"

#define TOKEN_USES_SETS 2048u
#define TOKEN_USES_WAYS 8u

/* All zeros is an empty table. */
typedef struct token_uses {
    struct token_use {
        uint64_t id;
        uint64_t until_ms;   /* as this node knows it */
        uint64_t cluster_ms; /* as the cluster knows it */
    } sets[TOKEN_USES_SETS][TOKEN_USES_WAYS];
} token_uses_t;

typedef enum {
    TOKEN_LAPSED,   /* it has expired, unless it was used at another node */
    TOKEN_EXTENDED, /* it is valid for `ttl_ms` from now */
    TOKEN_DUE       /* the same, and the cluster should be told */
} token_state_t;

/* Extends a token that is valid, and changes nothing for one that has lapsed. */
token_state_t token_uses_extend(token_uses_t *self, const token_t *token, uint64_t now_ms,
                                uint64_t ttl_ms);
/* Takes note that the cluster holds the token valid until `until_ms`, or is being told to. */
void token_uses_share(token_uses_t *self, const token_t *token, uint64_t until_ms);

#endif
