#include "actors/gateway/pending.h"

#include <assert.h>
#include <czmq.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "broker/limits.h"

#define SLOTS (LIMIT_GATEWAY_PENDING + SHARE_RESERVE(LIMIT_GATEWAY_PENDING))

struct pendings {
    shares_t *shares;
    pending_t *slots;
    uint32_t *free; /* stack of slots that are free again */
    uint32_t free_count;
    uint32_t touched;    /* slots from here on were never used, nor their memory */
    uint32_t generation; /* of a slot's first use */
    TAILQ_HEAD(, pending) by_age;
    uint32_t stages[STAGE_COUNT];
    uint32_t queries, linearizable;
    zhashx_t *accounts; /* by routing id */
    TAILQ_HEAD(, account) unsent;
};

/* ---- accounts ---- */

/* Accounts are their own keys: the hash reads the id in them. FNV-1a. */
static size_t account_hash(const void *key) {
    const account_t *account = key;
    slice_t user = sender_identity(&account->sender); /* a proxy's connection has many users */
    return routing_id_hash(account->id, account->id_size) ^
           (account->connection == CONNECTION_ETCD ? routing_id_hash(user.data, user.size) : 0);
}

static int account_compare(const void *a, const void *b) {
    const account_t *one = a, *other = b;
    if (one->connection != other->connection)
        return one->connection < other->connection ? -1 : 1;
    int order = routing_id_compare(one->id, one->id_size, other->id, other->id_size);
    if (order || one->connection != CONNECTION_ETCD)
        return order;
    return sender_compare(&one->sender, &other->sender);
}

/* Every request calls this. It avoids calloc, which bypasses the thread's cache in glibc. */
static account_t *account_new(const envelope_t *envelope) {
    account_t *account = malloc(sizeof *account + envelope->id_size);
    if (!account)
        return NULL;
    *account = (account_t){.unsent_last = &account->unsent,
                           .sender = envelope->sender,
                           .connection = envelope->connection,
                           .id_size = envelope->id_size};
    memcpy(account->id, envelope->bytes + 2, envelope->id_size);
    return account;
}

account_t *pendings_account(pendings_t *self, const envelope_t *envelope) {
    account_t *wanted = account_new(envelope);
    if (!wanted)
        return NULL;
    account_t *found = zhashx_lookup(self->accounts, wanted);
    if (found) {
        free(wanted);
        return found;
    }
    wanted->share = shares_find(self->shares, &wanted->sender);
    if (!shares_allow(self->shares, wanted->share, POOL_ACCOUNTS, 1) ||
        zhashx_insert(self->accounts, wanted, wanted) != 0) {
        free(wanted);
        return NULL;
    }
    shares_take(self->shares, wanted->share, POOL_ACCOUNTS, 1);
    return wanted;
}

int pendings_users_set(pendings_t *self, payload_t *roster) {
    int rc = shares_users_set(self->shares, roster);
    for (account_t *account = zhashx_first(self->accounts); account;
         account = zhashx_next(self->accounts)) {
        shares_give(self->shares, account->share, POOL_ACCOUNTS, 1);
        account->share = shares_find(self->shares, &account->sender);
        shares_take(self->shares, account->share, POOL_ACCOUNTS, 1);
    }
    return rc;
}

static void unsent_free(unsent_t *item) {
    free(item->envelope);
    payload_unref(&item->response);
    free(item);
}

void account_settle(pendings_t *self, account_t *account) {
    if (account->requests || account->unsent || account->waits || account->watch_count ||
        account->write_queue || account->gone)
        return;
    zhashx_delete(self->accounts, account);
    shares_give(self->shares, account->share, POOL_ACCOUNTS, 1);
    free(account->queue);
    free(account);
}

/* What an unsent answer costs, so that many small ones count as well. */
static size_t unsent_size(const envelope_t *envelope, const payload_t *response) {
    return payload_size(response) + envelope->size + sizeof(unsent_t) + 64;
}

int account_keep(pendings_t *self, account_t *account, envelope_t **envelope,
                 payload_t **response) {
    size_t size = unsent_size(*envelope, *response);
    unsent_t *item = NULL;
    /* The etcd port bounds its open requests, and must learn the outcome of each. It sends a write
     * without a session only if it has reserved memory for the response. */
    bool owed = account_is_etcd(account) &&
                (payload_size(*response) <= PENDING_OWED_BYTES || (*envelope)->irreplaceable);
    if (owed || (account->unsent_bytes + size <= LIMIT_CLIENT_UNSENT_BYTES &&
                 shares_allow(self->shares, account->share, POOL_UNSENT_BYTES, size)))
        item = malloc(sizeof *item);
    if (!item) {
        account->overflowed = true;
        free(*envelope);
        *envelope = NULL;
        payload_unref(response);
        return DRAX_ETOOLARGE;
    }
    *item = (unsent_t){*envelope, *response, account->share, NULL};
    *envelope = NULL;
    *response = NULL;
    if (!account->unsent)
        TAILQ_INSERT_TAIL(&self->unsent, account, in_unsent);
    *account->unsent_last = item;
    account->unsent_last = &item->next;
    account->unsent_bytes += size;
    shares_take(self->shares, item->share, POOL_UNSENT_BYTES, size);
    return 0;
}

account_t *pendings_unsent(pendings_t *self) {
    return TAILQ_FIRST(&self->unsent);
}

void account_requeue(pendings_t *self, account_t *account) {
    TAILQ_REMOVE(&self->unsent, account, in_unsent);
    TAILQ_INSERT_TAIL(&self->unsent, account, in_unsent);
}

void account_sent(pendings_t *self, account_t *account) {
    unsent_t *item = account->unsent;
    account->unsent = item->next;
    size_t size = unsent_size(item->envelope, item->response);
    account->unsent_bytes -= size;
    shares_give(self->shares, item->share, POOL_UNSENT_BYTES, size);
    unsent_free(item);
    if (account->unsent)
        return;
    account->overflowed = false;
    account->unsent_last = &account->unsent;
    TAILQ_REMOVE(&self->unsent, account, in_unsent);
}

/* ---- requests ---- */

typedef enum { LEAVE = -1, ENTER = 1 } direction_t;

static void pool_update(pendings_t *self, const pending_t *pending, pool_t pool, size_t amount,
                        direction_t direction) {
    if (direction == ENTER)
        shares_take(self->shares, pending->share, pool, amount);
    else
        shares_give(self->shares, pending->share, pool, amount);
}

/* Counts the request into or out of every sum that depends on its stage. */
static inline void sums_update(pendings_t *self, const pending_t *pending, direction_t direction) {
    account_t *account = pending->account;
    uint32_t step = (uint32_t) direction;
    if (pending->stage != STAGE_FREE)
        self->stages[pending->stage] += step;
    if (pending->stage == STAGE_PROPOSED && pending->bytes <= PENDING_LIGHT_BYTES)
        pool_update(self, pending, POOL_LIGHT_BYTES, pending->bytes, direction);
    if (!stage_has_query(pending->stage))
        return;
    self->queries += step;
    if (!pending->stale)
        self->linearizable += step;
    if (pending_is_unchecked(pending))
        account->unchecked += step;
    else if (pending->method == METHOD_TXN && pending->stage != STAGE_BEHIND_WRITES)
        account->txn_reads += step;
    if (!stage_is_with_storage(pending->stage))
        return;
    account->reading += step;
    pool_update(self, pending, POOL_READ_BYTES, pending->answer_bytes, direction);
}

void pendings_stage_set(pendings_t *self, pending_t *pending, stage_t stage) {
    assert(stage_may_change(pending->kind, pending->stage, stage));
    bool aged = pending_ages(pending);
    sums_update(self, pending, LEAVE);
    pending->stage = stage;
    sums_update(self, pending, ENTER);
    if (!aged && pending_ages(pending))
        TAILQ_INSERT_TAIL(&self->by_age, pending, by_age);
    else if (aged && !pending_ages(pending))
        TAILQ_REMOVE(&self->by_age, pending, by_age);
    if (!pending->account->unchecked)
        pending->account->admitted = false;
}

void pendings_index_require(pendings_t *self, pending_t *pending) {
    assert(pending->stale && stage_has_query(pending->stage));
    pending->stale = false;
    self->linearizable++;
    (void) pendings_token_renew(self, pending);
}

/* A conditional write of Kubernetes has three parts: a compare, a put or delete, and a get. */
#define NARROW_TXN_PARTS 8u

/* A txn_visit_fn that counts the parts in `hint`. */
static int part_widens(void *hint, const request_t *part, bool compare) {
    size_t *count = hint;
    (void) compare;
    return ++*count > NARROW_TXN_PARTS || (method_scans(part->method) && !part->single);
}

static bool is_wide(const request_t *request) {
    size_t count = 0;
    if (request->method == METHOD_TXN)
        return txn_visit(request, part_widens, &count) != 0;
    return part_widens(&count, request, false) != 0;
}

/* The calls of all client instances count for the nodes' share, and must not keep a node from
 * joining. So that request may use what the share leaves free. */
static bool pool_allows(const pendings_t *self, const share_t *share, const request_t *request,
                        pool_t pool, size_t amount) {
    const bool joins = request->method == METHOD_MEMBER_ADD && share->kind == SENDER_NODE;
    return share_allows(joins ? SENDER_ANYBODY : share->kind, shares_use(self->shares, share, pool),
                        amount);
}

int pendings_open(pendings_t *self, envelope_t **envelope, const request_t *request,
                  payload_t *bytes, size_t size, uint64_t deadline_ms, pending_t **out) {
    account_t *account = pendings_account(self, *envelope);
    if (!account)
        return DRAX_EAGAIN;
    if (account->requests >= LIMIT_CLIENT_PENDING ||
        account->bytes + size > LIMIT_CLIENT_PENDING_BYTES ||
        !pool_allows(self, account->share, request, POOL_REQUESTS, 1) ||
        !pool_allows(self, account->share, request, POOL_REQUEST_BYTES, size)) {
        account_settle(self, account);
        return DRAX_EAGAIN;
    }
    bool again = self->free_count > 0;
    uint32_t slot = again ? self->free[--self->free_count] : self->touched++;
    assert(slot < SLOTS);
    pending_t *pending = &self->slots[slot];
    uint32_t generation = again ? pending->generation : self->generation;
    method_kind_t kind = request_kind(request);
    deletion_t deletion;
    *pending = (pending_t){.kind = kind,
                           .scans = request_scans(request),
                           .wide = kind == METHOD_KIND_WRITE && is_wide(request),
                           .counts_ahead = request_deletion(request, &deletion),
                           .generation = generation,
                           .msgid = request->msgid,
                           .method = request->method,
                           .from = request->from,
                           .envelope = *envelope,
                           .account = account,
                           .share = account->share,
                           .request = payload_ref(bytes),
                           .bytes = size,
                           .deadline_ms = deadline_ms};
    *envelope = NULL;
    account->requests++;
    account->bytes += size;
    shares_take(self->shares, pending->share, POOL_REQUESTS, 1);
    shares_take(self->shares, pending->share, POOL_REQUEST_BYTES, size);
    pendings_stage_set(self, pending, STAGE_ARRIVED);
    *out = pending;
    return 0;
}

/* A token is below 2^53, as integers are in messages: 31 bits of generation, 22 of slot. */
uint64_t pendings_token(const pendings_t *self, const pending_t *pending) {
    return ((uint64_t) pending->generation << 22) | (uint64_t) (pending - self->slots);
}

pending_t *pendings_find(pendings_t *self, uint64_t token) {
    uint64_t slot = token & ((1u << 22) - 1);
    if (slot >= SLOTS)
        return NULL;
    pending_t *pending = &self->slots[slot];
    return pending->stage != STAGE_FREE && pending->generation == token >> 22 ? pending : NULL;
}

bool pendings_has_unchecked(pendings_t *self, const envelope_t *envelope) {
    bool checks = self->stages[STAGE_CHECK_QUEUED] || self->stages[STAGE_CHECKING];
    account_t *account = checks ? pendings_account(self, envelope) : NULL;
    bool has = account && account->unchecked;
    if (account)
        account_settle(self, account);
    return has;
}

uint64_t pendings_token_renew(const pendings_t *self, pending_t *pending) {
    pending->generation = (pending->generation + 1) & 0x7fffffffu;
    return pendings_token(self, pending);
}

void pendings_close(pendings_t *self, pending_t *pending, envelope_t **envelope,
                    account_t **account) {
    *envelope = pending->envelope;
    *account = pending->account;
    pendings_stage_set(self, pending, STAGE_FREE);
    shares_give(self->shares, pending->share, POOL_REQUESTS, 1);
    shares_give(self->shares, pending->share, POOL_REQUEST_BYTES, pending->bytes);
    pending->account->bytes -= pending->bytes;
    pending->account->requests--;
    payload_unref(&pending->request);
    payload_unref(&pending->key);
    pending->generation = (pending->generation + 1) & 0x7fffffffu;
    self->free[self->free_count++] = (uint32_t) (pending - self->slots);
}

const pending_t *pendings_next(const pendings_t *self, const pending_t *previous) {
    const pending_t *end = self->slots + self->touched;
    for (const pending_t *at = previous ? previous + 1 : self->slots; at < end; at++)
        if (at->stage != STAGE_FREE)
            return at;
    return NULL;
}

const account_t *pendings_account_next(pendings_t *self, const account_t *previous) {
    return previous ? zhashx_next(self->accounts) : zhashx_first(self->accounts);
}

pending_t *pendings_oldest(pendings_t *self) {
    return TAILQ_FIRST(&self->by_age);
}

pending_t *pendings_newer(const pending_t *pending) {
    return TAILQ_NEXT(pending, by_age);
}

size_t pendings_count(const pendings_t *self) {
    return self->touched - self->free_count;
}

void pendings_reading_begin(pendings_t *self, pending_t *pending, uint32_t answer_bytes) {
    /* One huge answer uses up its user's share, but leaves room for the other users. */
    pool_use_t use = shares_use(self->shares, pending->share, POOL_READ_BYTES);
    size_t half = use.used < use.size ? (use.size - use.used + 1) / 2 : 0;
    if (pending->share->kind != SENDER_ANYBODY && answer_bytes > half)
        answer_bytes = (uint32_t) half;
    pending->answer_bytes = answer_bytes;
    pendings_stage_set(self, pending,
                       stage_checks_user(pending->stage) ? STAGE_CHECKING : STAGE_READING);
}

size_t pendings_count_reading(const pendings_t *self) {
    return self->stages[STAGE_CHECKING] + self->stages[STAGE_READING];
}

size_t pendings_count_stage(const pendings_t *self, stage_t stage) {
    return self->stages[stage];
}

size_t pendings_count_queries(const pendings_t *self) {
    return self->queries;
}

size_t pendings_count_linearizable(const pendings_t *self) {
    return self->linearizable;
}

/* ---- life ---- */

int pendings_new(pendings_t **out, uint64_t seed) {
    *out = NULL;
    pendings_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    TAILQ_INIT(&self->by_age);
    TAILQ_INIT(&self->unsent);
    self->slots = calloc(SLOTS, sizeof *self->slots);
    self->free = malloc(SLOTS * sizeof *self->free);
    self->accounts = zhashx_new();
    if (!self->slots || !self->free || !self->accounts || shares_new(&self->shares) != 0) {
        pendings_destroy(&self);
        return DRAX_ENOMEM;
    }
    zhashx_set_key_hasher(self->accounts, account_hash);
    zhashx_set_key_comparator(self->accounts, account_compare);
    zhashx_set_key_duplicator(self->accounts, NULL);
    zhashx_set_key_destructor(self->accounts, NULL);
    self->generation = (uint32_t) seed & 0x7fffffffu;
    shares_resize(self->shares, POOL_ACCOUNTS, LIMIT_CLIENT_CONNECTIONS);
    shares_resize(self->shares, POOL_REQUESTS, LIMIT_GATEWAY_PENDING);
    shares_resize(self->shares, POOL_WATCHES, LIMIT_GATEWAY_WATCHES);
    shares_resize(self->shares, POOL_WATCH_BYTES, LIMIT_GATEWAY_WATCH_BYTES);
    pendings_bound(self, LIMIT_GATEWAY_PENDING_BYTES);
    *out = self;
    return 0;
}

void pendings_bound(pendings_t *self, size_t bytes) {
    shares_resize(self->shares, POOL_REQUEST_BYTES, bytes);
    shares_resize(self->shares, POOL_UNSENT_BYTES, bytes);
}

shares_t *pendings_shares(pendings_t *self) {
    return self->shares;
}

void pendings_destroy(pendings_t **self_p) {
    pendings_t *self = *self_p;
    if (!self)
        return;
    for (uint32_t i = 0; i < self->touched; i++) {
        if (self->slots[i].stage == STAGE_FREE)
            continue;
        free(self->slots[i].envelope);
        payload_unref(&self->slots[i].request);
        payload_unref(&self->slots[i].key);
    }
    account_t *account = self->accounts ? zhashx_first(self->accounts) : NULL;
    zlistx_t *all = account ? zlistx_new() : NULL;
    for (; account; account = zhashx_next(self->accounts))
        zlistx_add_end(all, account);
    if (self->accounts)
        zhashx_destroy(&self->accounts);
    for (account = all ? zlistx_first(all) : NULL; account; account = zlistx_next(all)) {
        while (account->unsent) {
            unsent_t *next = account->unsent->next;
            unsent_free(account->unsent);
            account->unsent = next;
        }
        free(account->queue);
        free(account);
    }
    if (all)
        zlistx_destroy(&all);
    shares_destroy(&self->shares);
    free(self->slots);
    free(self->free);
    free(self);
    *self_p = NULL;
}
