/* budget.h: the memory of all clients together, and who has to wait for it.
 *
 * A share is the memory that one call holds, or a connection apart from its calls. It counts for
 * its connection and for its user. Requests and responses have a pool each, and a call that needs
 * more of one than there is waits in line:
 *
 *  1. A connection, and likewise a user, gets more only while it holds less than what is free
 *     (broker/message/share.h). Others go past it meanwhile.
 *  2. Otherwise the line is served in order. Small amounts may go past, and have a reserve.
 *  3. A call that waits for a response never holds up one that waits for its request, or the other
 *     way round. So neither can deadlock the other.
 *  4. Calls that collect a result could wait for each other forever. So one of them at a time may
 *     go beyond the size of the pool.
 *
 * Nobody can wait for the other pools. They are only counted here, and what they leave of the limit
 * is divided between requests and responses, which always get at least a quarter of it.
 *
 * Must not know: what the bytes are for, or the time.
 */
#ifndef DRAX_ACTORS_ETCD_BUDGET_H
#define DRAX_ACTORS_ETCD_BUDGET_H

#include <bsd/sys/queue.h>
#include <bsd/sys/tree.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef enum {
    BUDGET_REQUESTS,
    BUDGET_RESPONSES,
    BUDGET_CONNECTIONS, /* at their estimated cost */
    BUDGET_CALLS,       /* likewise */
    BUDGET_BUFFERS,     /* of connections and their handshakes */
    BUDGET_UPLOADS,     /* input that has not been admitted yet */
    BUDGET_KEPT,        /* for as long as a client likes: its watches, and its waits for locks */
    BUDGET_POOLS
} budget_pool_t;

/* The bytes that a call, a connection, a user or all together hold in each pool. */
typedef struct holding {
    size_t bytes[BUDGET_POOLS];
} holding_t;

typedef struct budget_user {
    uint64_t id;
    size_t shares;
    holding_t held;
    RB_ENTRY(budget_user) link;
} budget_user_t;

/* Set `connection`, and leave the rest zero. */
typedef struct budget_share {
    holding_t *connection;
    budget_user_t *user; /* NULL: it counts for no user */
    holding_t held;
    bool collects;      /* see rule 4 */
    budget_pool_t pool; /* for which it waits, */
    size_t wanted;      /* until it may hold this much more; 0: it does not wait */
    TAILQ_ENTRY(budget_share) link;
} budget_share_t;

typedef struct budget {
    size_t limit;
    size_t calls_bytes; /* the size of BUDGET_CALLS */
    holding_t used;
    TAILQ_HEAD(, budget_share) line;
    size_t waiting;                  /* shares in the line */
    size_t wanting[BUDGET_POOLS];    /* those of them that wait for each pool */
    bool blocked[BUDGET_POOLS];      /* a share in the line lacks only room */
    bool changed;                    /* since budget_grant has gone through the line */
    const budget_share_t *overdrawn; /* rule 4 */
    RB_HEAD(user_tree, budget_user) users;
} budget_t;

void budget_init(budget_t *self, size_t limit, size_t calls_bytes);
size_t budget_size(const budget_t *self, budget_pool_t pool);
/* The sum of the pools that nobody can wait for. */
size_t budget_fixed(const budget_t *self);

/* Moves a share to the user `id`, or to no user if `id` is 0 or memory has run out. */
void budget_assign(budget_t *self, budget_share_t *share, uint64_t id);
/* Records what a share holds now, whether or not that fits. */
void budget_set(budget_t *self, budget_share_t *share, budget_pool_t pool, size_t bytes);
/* Empties a share, and takes it out of the line and away from its user. */
void budget_close(budget_t *self, budget_share_t *share);

/* Whether rule 1 lets the share's user, if it has one, take more of a pool. */
bool budget_user_may_take(const budget_t *self, const budget_share_t *share, budget_pool_t pool);
/* Returns true if the share may take `more` bytes of requests or responses now. Otherwise it is
 * put in line, or keeps its place there. */
bool budget_ask(budget_t *self, budget_share_t *share, budget_pool_t pool, size_t more);
/* Puts the share at the front of the line. */
void budget_wait_first(budget_t *self, budget_share_t *share, budget_pool_t pool, size_t more);
/* Takes the share out of the line, if it is in it. */
void budget_withdraw(budget_t *self, budget_share_t *share);

/* Is called for a share whose wait is over. It must record the `more` bytes with budget_set. */
typedef void budget_granted_fn(budget_share_t *share, budget_pool_t pool, size_t more);
/* Serves the line as far as there is room. */
void budget_grant(budget_t *self, budget_granted_fn *granted);

#endif
