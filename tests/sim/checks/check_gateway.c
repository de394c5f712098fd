/* check_gateway.c: a gateway's totals equal a fresh count of its requests. A sum that drifts would
 * otherwise show only in a long run, as a limit that is reached without load. It does not recount
 * each user's share, the unsent responses or the queues of order.c. */
#include "actors/gateway/internal.h"
#include "tests/sim/checks/checks_internal.h"

typedef struct audit {
    world_t *world;
    unsigned slot;
    const gateway_actor_t *gateway;
    size_t stages[STAGE_COUNT], pools[POOL_COUNT]; /* as counted so far */
} audit_t;

static void sum_check(const audit_t *self, const char *name, size_t kept, size_t counted) {
    if (kept != counted)
        world_fail(self->world, "gateway sums", "slot %u, %s: %zu, but a count gives %zu",
                   self->slot, name, kept, counted);
}

static void requests_check(audit_t *self) {
    pendings_t *pendings = self->gateway->pendings;
    size_t queries = 0, linearizable = 0, ageing = 0, listed = 0;
    for (const pending_t *at = NULL; (at = pendings_next(pendings, at)) != NULL;) {
        self->stages[at->stage]++;
        self->pools[POOL_REQUESTS]++;
        self->pools[POOL_REQUEST_BYTES] += at->bytes;
        if (at->stage == STAGE_PROPOSED && at->bytes <= PENDING_LIGHT_BYTES)
            self->pools[POOL_LIGHT_BYTES] += at->bytes;
        self->pools[POOL_READ_BYTES] += stage_is_with_storage(at->stage) ? at->answer_bytes : 0;
        queries += stage_has_query(at->stage);
        linearizable += stage_has_query(at->stage) && !at->stale;
        ageing += pending_ages(at);
    }
    for (const pending_t *at = pendings_oldest(pendings); at; at = pendings_newer(at))
        listed++;
    for (stage_t stage = 0; stage < STAGE_COUNT; stage++)
        sum_check(self, "requests in a stage", pendings_count_stage(pendings, stage),
                  self->stages[stage]);
    sum_check(self, "requests that were not routed", 0, self->stages[STAGE_ARRIVED]);
    sum_check(self, "requests", pendings_count(pendings), self->pools[POOL_REQUESTS]);
    sum_check(self, "queries", pendings_count_queries(pendings), queries);
    sum_check(self, "linearizable queries", pendings_count_linearizable(pendings), linearizable);
    sum_check(self, "requests in the list by age", listed, ageing);
}

static void account_check(audit_t *self, const account_t *account) {
    pendings_t *pendings = self->gateway->pendings;
    size_t requests = 0, bytes = 0, reading = 0, unchecked = 0, txn_reads = 0, queued = 0;
    for (const pending_t *at = NULL; (at = pendings_next(pendings, at)) != NULL;) {
        if (at->account != account)
            continue;
        requests++;
        bytes += at->bytes;
        reading += stage_is_with_storage(at->stage);
        unchecked += pending_is_unchecked(at);
        txn_reads += at->method == METHOD_TXN &&
                     (at->stage == STAGE_READ_QUEUED || at->stage == STAGE_READING);
        queued += at->stage == STAGE_CHECK_QUEUED || at->stage == STAGE_READ_QUEUED;
    }
    size_t in_queue = 0, watches = 0;
    for (size_t i = account->queue_head; i < account->queue_count; i++)
        in_queue += pendings_find(pendings, account->queue[i]) != NULL;
    for (const watch_t *at = LIST_FIRST(&account->watches); at; at = LIST_NEXT(at, in_account)) {
        watches++;
        self->pools[POOL_WATCH_BYTES] += at->bytes;
        self->pools[POOL_VIEWS] += at->view != 0;
    }
    sum_check(self, "an account's requests", account->requests, requests);
    sum_check(self, "an account's bytes", account->bytes, bytes);
    sum_check(self, "an account's queries with storage", account->reading, reading);
    sum_check(self, "an account's unchecked writes", account->unchecked, unchecked);
    sum_check(self, "an account's txns that read", account->txn_reads, txn_reads);
    sum_check(self, "an account's queued queries", in_queue, queued);
    sum_check(self, "an account's watches", account->watch_count, watches);
    self->pools[POOL_ACCOUNTS]++;
    self->pools[POOL_WATCHES] += watches;
    self->pools[POOL_UNSENT_BYTES] += account->unsent_bytes;
}

static void blocks_check(const audit_t *self) {
    const gateway_blocks_t *blocks = &self->gateway->blocks;
    size_t bytes = 0, bulk_bytes = 0, weight = 0, requests = 0;
    for (const block_item_t *block = blocks->first; block; block = block->next) {
        bytes += block->bytes;
        bulk_bytes += block->bulk_bytes;
        weight += block->weight;
        for (size_t i = 0; i < block->count; i++)
            requests += pendings_find(self->gateway->pendings, block->tokens[i]) != NULL;
    }
    sum_check(self, "bytes of blocks", blocks->block_bytes, bytes);
    sum_check(self, "bytes of bulk writes", blocks->bulk_bytes, bulk_bytes);
    sum_check(self, "paced blocks", blocks->paced_blocks, weight);
    sum_check(self, "requests in blocks", requests, self->stages[STAGE_PROPOSED]);
}

static void locks_check(const audit_t *self) {
    size_t waiters = 0;
    for (lock_item_t *at = waits_first(self->gateway->locks.waits); at; at = waits_next(at))
        waiters++;
    sum_check(self, "lock waiters", waiters, self->stages[STAGE_LOCK_QUEUED]);
}

static void pools_check(audit_t *self) {
    shares_t *shares = self->gateway->shares;
    const share_t *any = shares_largest(shares, POOL_REQUESTS);
    self->pools[POOL_HISTORY_QUERIES] = self->gateway->watch.asked_count;
    for (pool_t pool = 0; pool < POOL_COUNT; pool++)
        sum_check(self, "the use of a pool", shares_use(shares, any, pool).used, self->pools[pool]);
}

void check_gateway_turn(checks_t *self, unsigned slot) {
    const gateway_actor_t *gateway = world_gateway(self->world, slot);
    if (!gateway)
        return;
    audit_t audit = {.world = self->world, .slot = slot, .gateway = gateway};
    requests_check(&audit);
    for (const account_t *at = NULL; (at = pendings_account_next(gateway->pendings, at)) != NULL;)
        account_check(&audit, at);
    blocks_check(&audit);
    locks_check(&audit);
    pools_check(&audit);
}
