/* budget.h: the limit on the memory of all clients together, and who must make room.
 *
 * Each call and each connection has an account of the bytes that it holds. An account is `waiting`
 * if it holds bytes that its client has yet to read, or a request that is not complete. A client
 * that keeps up ends that within milliseconds. So when memory runs short, these are evicted:
 *
 *  1. Waiting accounts, the oldest first, if they are older than BOUND_GRACE_MS or if their client
 *     holds more than the client that needs the room would.
 *  2. Then the other accounts of the clients that hold more.
 *
 * A client is a connection. But between different users, all connections of each user count
 * together, so that a user gains nothing by opening many. Those without a login are one more user.
 */
#ifndef DRAX_ACTORS_ETCD_BUDGET_H
#define DRAX_ACTORS_ETCD_BUDGET_H

#include <bsd/sys/queue.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct budget_user {
    uint64_t id;
    size_t bytes, client_count;
    LIST_ENTRY(budget_user) link;
} budget_user_t;

/* It starts as all zeros. */
typedef struct budget_client {
    size_t bytes;        /* the sum of its accounts */
    budget_user_t *user; /* NULL: it has not logged in */
} budget_client_t;

typedef struct account {
    budget_client_t *client;
    /* Gives up the memory of `owner`. It must set this account to 0, and change no other. */
    void (*evict)(void *owner);
    void *owner;
    size_t bytes;
    bool waiting;
    uint64_t since_ms; /* when it joined its list */
    TAILQ_ENTRY(account) link;
} account_t;

TAILQ_HEAD(accounts, account);

typedef struct budget {
    size_t limit;
    size_t fixed;    /* the estimated cost of the connections and calls; kept by their owners */
    size_t buffered; /* the sum of all accounts */
    struct accounts waiting, working; /* the accounts above 0, oldest first */
    LIST_HEAD(, budget_user) users;   /* those that have a client */
    size_t anonymous_bytes;
} budget_t;

void budget_init(budget_t *self, size_t limit);

/* Moves a client to the user `id`, or to no user if `id` is 0 or memory has run out. A client must
 * belong to no user when it is freed. */
void budget_assign(budget_t *self, budget_client_t *client, uint64_t id);

/* Records what an account holds now, whether or not that fits. */
void budget_set(budget_t *self, account_t *account, size_t bytes, bool waiting, uint64_t now_ms);

/* Evicts other accounts until `more` bytes fit for `asker`. Returns whether they fit. */
bool budget_admit(budget_t *self, const account_t *asker, size_t more, uint64_t now_ms);

/* Evicts old accounts while the budget is exceeded, which new connections and calls can cause. */
void budget_trim(budget_t *self, uint64_t now_ms);

#endif
