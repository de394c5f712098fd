/* shares.h: the gateway's pools, and how much of each pool every user holds.
 *
 * Owns: the sizes of the pools, one share for each user, and which public key or name belongs to
 * which share. Must not know: what the units of a pool stand for. The rule is in
 * broker/message/share.h.
 *
 * Each kind of sender that is not a user also has one share. All public keys and names that belong
 * to no user have one share together.
 *
 * Invariant: a share is not freed while it holds anything, even if its user was removed.
 */
#ifndef DRAX_ACTORS_GATEWAY_LIMITS_SHARES_H
#define DRAX_ACTORS_GATEWAY_LIMITS_SHARES_H

#include <bsd/sys/queue.h>

#include "broker/limits.h"
#include "broker/message/share.h"

#define SHARE_NAME_ANYBODY "@anybody"
#define SHARE_NAME_UNKNOWN "@unknown"

typedef enum {
    POOL_ACCOUNTS, /* connections with open requests, watches or unsent responses */
    POOL_REQUESTS,
    POOL_REQUEST_BYTES,
    POOL_LIGHT_BYTES, /* of light writes in flight; only counted here: order.c has the rule */
    POOL_READ_BYTES,  /* the expected size of the responses to reads in flight */
    POOL_UNSENT_BYTES,
    POOL_WATCHES,
    POOL_WATCH_BYTES,
    POOL_HISTORY_QUERIES, /* history queries in flight */
    POOL_VIEWS,           /* only counted here: storage applies the rule (storage/view.c) */
    POOL_COUNT
} pool_t;

TAILQ_HEAD(watch_queue, watch);

typedef struct share {
    sender_kind_t kind;
    uint64_t id; /* of the user; 0 for the other shares */
    bool admin;
    bool removed; /* the last roster did not list the user */
    char name[LIMIT_USER_NAME_BYTES + 1];
    size_t held[POOL_COUNT];
    /* For watch.c: the watches that wait to query the history, and the link in the list of shares
     * that have such watches. */
    struct watch_queue asking;
    TAILQ_ENTRY(share) in_asking;
    uint64_t ask_ms; /* the earliest time of the next history query */
} share_t;

typedef struct shares shares_t;

/* All pools have the size 0 until shares_resize. DRAX_ENOMEM. */
int shares_new(shares_t **out);
void shares_destroy(shares_t **self);
void shares_resize(shares_t *self, pool_t pool, size_t size);

/* Replaces the users by those of `roster` (roster.h), which is shared. DRAX_EPROTO, DRAX_ENOMEM:
 * the users stay as they were. */
int shares_users_set(shares_t *self, payload_t *roster);
/* The share that `sender` is charged to; never NULL. Unless it holds something, it is valid only
 * until the next shares_users_set. */
share_t *shares_find(shares_t *self, const sender_t *sender);
bool share_is_unknown_users(const share_t *share);

/* May `share` take `amount` more of `pool`? */
bool shares_allow(const shares_t *self, const share_t *share, pool_t pool, size_t amount);
/* Counts `amount` as held, whether it is allowed or not. */
void shares_take(shares_t *self, share_t *share, pool_t pool, size_t amount);
/* Releases `amount`, which the share must hold. */
void shares_give(shares_t *self, share_t *share, pool_t pool, size_t amount);

size_t shares_size(const shares_t *self, pool_t pool);
pool_use_t shares_use(const shares_t *self, const share_t *share, pool_t pool);
/* The share that holds the most of `pool`. */
const share_t *shares_largest(const shares_t *self, pool_t pool);

#endif
