/* pending.h: requests that are not answered yet, and what each connection has open.
 *
 * Owns: a table of requests, found by token in constant time, and the connections' accounts: how
 * many requests and bytes each has open, and answers it has not taken. A connection's account lasts
 * as long as it has anything open. Everything is bounded for a connection (limits.h), and counts
 * against the share of the connection's user (shares.h). A connection to the etcd port has one
 * account for each sender.
 */
#ifndef DRAX_ACTORS_PENDING_H
#define DRAX_ACTORS_PENDING_H

#include <bsd/sys/queue.h>

#include "actors/gateway/envelope.h"
#include "actors/gateway/limits/shares.h"
#include "actors/gateway/stage.h"

/* For the etcd port, a response of up to this size is never dropped. */
#define PENDING_OWED_BYTES 512u
/* A write or a group of requests is light up to this size. See is_bulk in order.c. */
#define PENDING_LIGHT_BYTES (64u << 10)

typedef struct unsent {
    envelope_t *envelope;
    payload_t *response;
    share_t *share; /* that it counts against */
    struct unsent *next;
} unsent_t;

typedef struct account {
    sender_t sender;
    share_t *share; /* of the sender's user; it changes when the key is given or taken away */
    uint32_t requests;
    size_t bytes;
    unsent_t *unsent, **unsent_last;
    size_t unsent_bytes;
    TAILQ_ENTRY(account) in_unsent; /* the list of accounts with unsent answers */
    bool overflowed; /* answers were dropped since the list was last empty */
    /* Reads that wait for their turn (admission.h): tokens queue[queue_head .. queue_count). */
    uint64_t *queue;
    size_t queue_head, queue_count, queue_capacity;
    struct account *waiting_next;
    bool waits;                 /* in admission's list */
    uint32_t reading;           /* reads that are with storage */
    uint32_t window;            /* how many may be; 0: none answered yet */
    size_t answer_bytes;        /* their answers' average size */
    LIST_HEAD(, watch) watches; /* watches.h */
    uint32_t watch_count;
    struct write_queue *write_queue;   /* its requests that wait in order.c; NULL: none does */
    uint64_t last_block; /* the number of the block that holds its latest write */
    uint32_t txn_reads;  /* its txns without writes that have started and have no answer yet */
    uint32_t unchecked; /* writes that wait for a check of their key (unknown_users.c) */
    bool admitted;      /* storage has confirmed the key for those */
    bool gone; /* the client is: its watches are to be forgotten */
    struct account *gone_next;
    uint64_t connection; /* as in its envelopes, and so the next two */
    uint32_t id_size;
    uint8_t id[];
} account_t;

static inline bool account_is_etcd(const account_t *self) {
    return self->connection == CONNECTION_ETCD;
}

/* What storage last said of a deletion: that it holds nobody up, or is to be counted first. */
typedef enum { DELETION_UNKNOWN, DELETION_READY, DELETION_LARGE } deletion_state_t;

typedef struct pending {
    stage_t stage;
    method_kind_t kind;        /* as request_kind */
    deletion_state_t deletion; /* in STAGE_COUNTING */
    bool wide;                /* it is a write that may touch many keys */
    bool scans, counts_ahead; /* as request_scans and request_deletion */
    bool stale;               /* its query needs no read index; see pendings_index_require */
    uint32_t answer_bytes;    /* while it is with storage: about so much comes back */
    bool delayed; /* a read that lost some of its time by waiting for room */
    bool returned; /* storage has handed its query back, so the answer is not held again */
    uint32_t generation;
    uint32_t msgid;
    method_t method;
    uint64_t from; /* watches: the start revision; 0: none */
    uint64_t view; /* lists and ranges: the view that the request names; 0: none */
    uint64_t connection_id; /* locks, and requests with the option view: as options.line gives it */
    envelope_t *envelope;
    account_t *account;
    share_t *share;         /* that it counts against: the account's when it was opened */
    struct lock_item *lock; /* locks.c; NULL: it is no lock request */
    payload_t *request;     /* queries: to ask again when storage comes anew */
    payload_t *key;         /* from slow_log_key */
    size_t bytes;
    uint64_t deadline_ms;
    uint64_t taken_ms;     /* writes: the gateway's taken_ms when the request arrived */
    TAILQ_ENTRY(pending) by_age; /* if pending_ages */
} pending_t;

/* When the gateway received the request. */
static inline uint64_t pending_received_ms(const pending_t *self) {
    return self->deadline_ms - LIMIT_REQUEST_TIMEOUT_MS;
}

/* Whether it keeps its position among the writes of its connection (order.c). */
static inline bool pending_is_ordered(const pending_t *self) {
    return self->kind == METHOD_KIND_WRITE || self->method == METHOD_TXN;
}

/* Whether it waits until its key is known to be a user's (unknown_users.c). */
static inline bool pending_is_unchecked(const pending_t *self) {
    return stage_checks_user(self->stage) && pending_is_ordered(self);
}

/* Whether it is in the list by age. A checked write expires with its queue or its block. */
static inline bool pending_ages(const pending_t *self) {
    return self->kind == METHOD_KIND_WRITE ? stage_checks_user(self->stage)
                                           : self->stage != STAGE_FREE;
}

typedef struct pendings pendings_t;

/* `seed` makes tokens of another life of the gateway unlikely to be taken for ours. DRAX_ENOMEM. */
int pendings_new(pendings_t **out, uint64_t seed);
void pendings_destroy(pendings_t **self);
/* Requests may have so many bytes in all, and answers that are not taken as many, instead of
 * LIMIT_GATEWAY_PENDING_BYTES. */
void pendings_bound(pendings_t *self, size_t bytes);
/* The pools, which it owns. POOL_REQUESTS must not be made larger than LIMIT_GATEWAY_PENDING. */
shares_t *pendings_shares(pendings_t *self);
/* As shares_users_set; each account then draws on the share of the user who has its key now. */
int pendings_users_set(pendings_t *self, payload_t *roster);

/* Opens a request in STAGE_ARRIVED, taking `*envelope` over and sharing `bytes` (may be NULL).
 * DRAX_EAGAIN: over a limit, DRAX_ENOMEM; the envelope then stays the caller's. */
int pendings_open(pendings_t *self, envelope_t **envelope, const request_t *request,
                  payload_t *bytes, size_t size, uint64_t deadline_ms, pending_t **out);
/* Moves it along an arrow of stage.h, and updates every sum that depends on its stage. */
void pendings_stage_set(pendings_t *self, pending_t *pending, stage_t stage);
/* Its stale query needs a read index from now on. It gets a new token, because a stale answer may
 * arrive again. */
void pendings_index_require(pendings_t *self, pending_t *pending);
/* Gives it a new token, so that answers to its earlier queries no longer find it. */
uint64_t pendings_token_renew(const pendings_t *self, pending_t *pending);
/* Does the envelope's connection have a request that is pending_is_unchecked? */
bool pendings_has_unchecked(pendings_t *self, const envelope_t *envelope);
/* NULL: no such request (answered already). */
pending_t *pendings_find(pendings_t *self, uint64_t token);
uint64_t pendings_token(const pendings_t *self, const pending_t *pending);
/* Forgets it, but gives its envelope and account to the caller, who must end with account_settle.
 */
void pendings_close(pendings_t *self, pending_t *pending, envelope_t **envelope,
                    account_t **account);

/* For audits: the request or account after `previous` (NULL: the first), or NULL at the end.
 * Only one walk over the accounts can be under way. */
const pending_t *pendings_next(const pendings_t *self, const pending_t *previous);
const account_t *pendings_account_next(pendings_t *self, const account_t *previous);
/* The oldest request in the list by age, and the next newer one; NULL: none. */
pending_t *pendings_oldest(pendings_t *self);
pending_t *pendings_newer(const pending_t *pending);
size_t pendings_count(const pendings_t *self);
/* It is with storage from now on, and its answer will have about so many bytes; and how many are. */
void pendings_reading_begin(pendings_t *self, pending_t *pending, uint32_t answer_bytes);
size_t pendings_count_reading(const pendings_t *self);
size_t pendings_count_stage(const pendings_t *self, stage_t stage);
/* The requests that have a query (stage_has_query), and those of them that need a read index. */
size_t pendings_count_queries(const pendings_t *self);
size_t pendings_count_linearizable(const pendings_t *self);

/* The account of an envelope's connection, made if need be; NULL: too many, or no memory. For
 * answers to messages that were never opened; end with account_settle. */
account_t *pendings_account(pendings_t *self, const envelope_t *envelope);

/* Keeps an answer that the client did not take (both taken over). DRAX_ETOOLARGE: too much waits
 * for it, or for all; the answer is dropped, and `overflowed` set. */
int account_keep(pendings_t *self, account_t *account, envelope_t **envelope, payload_t **response);
/* Frees an account with nothing open. */
void account_settle(pendings_t *self, account_t *account);
/* Accounts with unsent answers: a list linked by in_unsent, the longest waiting first. */
account_t *pendings_unsent(pendings_t *self);
/* Moves an account to the end of that list. */
void account_requeue(pendings_t *self, account_t *account);
/* Drops the first unsent answer of an account; takes the account off the list when it was the last.
 */
void account_sent(pendings_t *self, account_t *account);

#endif
