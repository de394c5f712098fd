/* share.h: the one rule by which users share a pool of a node (work.md, "Fair shares").
 *
 * A user may take more only while it holds less than what is still free. So one user gets about
 * half of a pool, the next one half of the rest, and a user who holds little is served until the
 * pool is full. Nothing has to be configured, and users who are idle cost nothing.
 *
 * Without authentication clients cannot be told apart, so together they may fill the pool. The
 * local administrator may do so too, and also has a reserve beyond the size of the pool.
 */
#ifndef DRAX_BROKER_SHARE_H
#define DRAX_BROKER_SHARE_H

#include "broker/message/sender.h"

/* The local administrator's reserve in a pool of `size` units. */
#define SHARE_RESERVE(size) (((size) + 15) / 16)

/* A pool as one user sees it, in the pool's own unit. */
typedef struct pool_use {
    size_t size;
    size_t used; /* by all users together */
    size_t held; /* by this user */
} pool_use_t;

/* Whether a user whose sender is of this `kind` may take `amount` more. */
static inline bool share_allows(sender_kind_t kind, pool_use_t use, size_t amount) {
    size_t left = use.used < use.size ? use.size - use.used : 0;
    if (kind == SENDER_LOCAL)
        return amount <= left || use.held + amount <= SHARE_RESERVE(use.size);
    return amount <= left && (kind == SENDER_ANYBODY || use.held < left);
}

#endif
