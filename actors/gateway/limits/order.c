/* order.c: decides when a write may enter a block.
 *
 * Most writes enter at once. A write waits here in these cases:
 *   - Its cost depends on the data (a txn, for example), and GATEWAY_PACED_BLOCKS blocks with such
 *     writes are in flight. The budget limits the work of one entry, and this rule limits how many
 *     expensive entries can be ahead of another client's put.
 *   - It is a bulk write (is_bulk), and the blocks in flight have reached their size limit
 *     (window.h).
 *   - It is a deletion whose keys are being counted (count_ahead.c).
 *   - An earlier request of its connection waits, because requests are applied in the order sent.
 *
 * A txn without writes is a read, but it keeps its position among the writes of its connection: it
 * starts when the earlier writes have their results, and the later writes wait for its response.
 *
 * The requests of an etcd connection have no order (message/etcd_request.h). They queue only with
 * others that wait for room.
 *
 * Each connection has its own write queue. The queues are served round-robin, and those of users
 * with few open requests go first.
 *
 * Invariants
 *  1. A request that waits here is in no log yet, so it may be refused with UNAVAILABLE.
 *  2. A connection has a queue if and only if one of its requests waits here.
 */
#include <assert.h>
#include <stdlib.h>

#include "actors/gateway/limits/space.h"
#include "actors/gateway/writes.h"
#include "broker/base/minmax.h"

/* A request is refused after this wait, because too little of its timeout would be left. */
#define WAIT_MS 3500u
/* The connections of a user with at most this many open requests go first. */
#define LIGHT_REQUESTS 64u

typedef struct waiting {
    uint64_t token, received_ms;
    payload_t *command;  /* NULL: it is a read */
    counting_t counting; /* in STAGE_COUNTING */
    STAILQ_ENTRY(waiting) link;
} waiting_t;

typedef struct write_queue {
    account_t *account;
    STAILQ_HEAD(, waiting) items;
    TAILQ_ENTRY(write_queue) link;
} write_queue_t;

/* Whether the write may be held back because of its size, or that of its connection's backlog. */
static bool is_bulk(const pending_t *pending) {
    const account_t *account = pending->account;
    if (account->bytes <= PENDING_LIGHT_BYTES)
        return false;
    if (account_is_etcd(account) && pending->bytes <= GATEWAY_SMALL_BYTES)
        return false; /* leases must be renewed in time */
    /* Without this allowance, the backlog of small puts that a stall leaves would advance by at
     * most one put for each large write of another client. It is per user, and not per connection,
     * because a fleet would otherwise bypass the window. */
    return pending->share->held[POOL_LIGHT_BYTES] + pending->bytes > PENDING_LIGHT_BYTES;
}

static bool needs_room(const pending_t *pending) {
    return pending->kind == METHOD_KIND_WRITE && (pending->scans || is_bulk(pending));
}

static bool has_room(const gateway_order_t *self, const pending_t *pending) {
    return (!pending->scans || gateway_blocks_take_paced(self->blocks, pending->bytes)) &&
           (!is_bulk(pending) || !gateway_blocks_full(self->blocks));
}

/* Have the earlier requests of its connection that it must wait for been answered? */
static bool in_order(const gateway_order_t *self, const pending_t *pending) {
    const account_t *account = pending->account;
    if (account_is_etcd(account))
        return true;
    return pending->kind == METHOD_KIND_WRITE
               ? account->txn_reads == 0
               : gateway_blocks_done(self->blocks, account->last_block);
}

static void request_release(gateway_order_t *self, pending_t *pending, slice_t command) {
    if (pending->stage == STAGE_BEHIND_WRITES)
        gateway_read(self->reads, pending, STAGE_READ_QUEUED);
    else
        gateway_client_write(self->blocks, pending, command, pending->scans, is_bulk(pending));
}

/* ---- arriving ---- */

static void item_free(waiting_t *item) {
    if (item)
        payload_unref(&item->command);
    free(item);
}

static write_queue_t *queue_of(gateway_order_t *self, account_t *account) {
    if (account->write_queue)
        return account->write_queue;
    write_queue_t *queue = malloc(sizeof *queue);
    if (!queue)
        return NULL;
    queue->account = account;
    STAILQ_INIT(&queue->items);
    TAILQ_INSERT_TAIL(&self->write_queues, queue, link);
    account->write_queue = queue;
    return queue;
}

static stage_t first_stage(const pending_t *pending) {
    if (pending->kind == METHOD_KIND_READ)
        return STAGE_BEHIND_WRITES;
    return pending->counts_ahead ? STAGE_COUNTING : STAGE_WRITE_QUEUED;
}

void gateway_order(gateway_order_t *self, pending_t *pending, slice_t command) {
    pendings_stage_set(self->pendings, pending, first_stage(pending));
    bool write = pending->kind == METHOD_KIND_WRITE;
    bool deletion = pending->stage == STAGE_COUNTING;
    bool lacks_room = needs_room(pending) && (self->crowded || !has_room(self, pending));
    bool behind = pending->account->write_queue && !account_is_etcd(pending->account);
    if (!behind && !deletion && !lacks_room && in_order(self, pending)) {
        request_release(self, pending, command);
        return;
    }
    uint64_t token = pendings_token(self->pendings, pending);
    uint64_t received_ms = pending_received_ms(pending);
    waiting_t *item = malloc(sizeof *item);
    if (item)
        *item = (waiting_t){.token = token,
                            .received_ms = received_ms,
                            .command = write ? payload_copy(command.data, command.size) : NULL};
    write_queue_t *queue =
        item && (item->command || !write) ? queue_of(self, pending->account) : NULL;
    if (!queue) {
        item_free(item);
        gateway_fail(self->answers, token, RPC_UNAVAILABLE, "out of memory");
        return;
    }
    STAILQ_INSERT_TAIL(&queue->items, item, link);
    if (deletion)
        gateway_count_ahead_begin(self, &item->counting, token, item->command, received_ms);
}

/* ---- leaving ---- */

/* The disks may have filled while it waited. */
static const rpc_error_t *space_refusal(const gateway_order_t *self, const waiting_t *item) {
    request_t request;
    rpc_error_t error;
    bool decoded = self->node->raft.cluster_full && item->command &&
                   command_decode(payload_slice(item->command), &request, &error) == 0;
    return decoded ? gateway_space_refusal(&self->node->raft, &self->node->members, &request)
                   : NULL;
}

/* Returns true if the request was passed on or has ended, and false if it must wait. */
static bool item_advance(gateway_order_t *self, waiting_t *item) {
    pending_t *pending = pendings_find(self->pendings, item->token);
    if (!pending)
        return true; /* it was cancelled or has timed out */
    if (self->node->now_ms >= item->received_ms + WAIT_MS) {
        gateway_expire(self->answers, item->token, false, true);
        return true;
    }
    if (pending->share->removed) {
        gateway_fail(self->answers, item->token, RPC_UNAVAILABLE,
                     "the user was removed while the request was waiting");
        return true;
    }
    if (pending->stage == STAGE_COUNTING) {
        if (gateway_count_ahead_waits(self, &item->counting, pending))
            return false;
        pendings_stage_set(self->pendings, pending, STAGE_WRITE_QUEUED);
    }
    if (!in_order(self, pending))
        return false;
    if (needs_room(pending) && !has_room(self, pending)) {
        self->crowded = true;
        return false;
    }
    const rpc_error_t *refusal = space_refusal(self, item);
    if (refusal)
        gateway_refuse(self->answers, item->token, refusal->reason, refusal->text);
    else
        request_release(self, pending, payload_slice(item->command));
    return true;
}

static bool is_counting(const gateway_order_t *self, const waiting_t *item) {
    const pending_t *pending = pendings_find(self->pendings, item->token);
    return pending && pending->stage == STAGE_COUNTING;
}

/* The item that may go although `item` waits, or NULL. */
static waiting_t *item_overtaking(const gateway_order_t *self, const write_queue_t *queue,
                                  const waiting_t *item) {
    return account_is_etcd(queue->account) && is_counting(self, item) ? STAILQ_NEXT(item, link)
                                                                      : NULL;
}

/* Returns an item that was passed on or has ended, or NULL if all must wait. */
static waiting_t *queue_advance(gateway_order_t *self, const write_queue_t *queue) {
    waiting_t *item = STAILQ_FIRST(&queue->items);
    while (item && !item_advance(self, item))
        item = item_overtaking(self, queue, item);
    return item;
}

/* Drops an item. False: that was the last one, and the queue is freed. */
static bool queue_drop(gateway_order_t *self, write_queue_t *queue, waiting_t *item) {
    assert(item); /* invariant 2 */
    STAILQ_REMOVE(&queue->items, item, waiting, link);
    item_free(item);
    if (!STAILQ_EMPTY(&queue->items))
        return true;
    account_t *account = queue->account;
    assert(account->write_queue == queue);
    account->write_queue = NULL;
    free(queue);
    account_settle(self->pendings, account);
    return false;
}

/* Serves the queues round-robin until each is empty or must wait. The queues that were served least
 * stay at the front. Skips users with more than `most_requests` open requests. */
static void queues_advance(gateway_order_t *self, size_t most_requests) {
    struct write_queues waiting = TAILQ_HEAD_INITIALIZER(waiting);
    for (write_queue_t *queue; (queue = TAILQ_FIRST(&self->write_queues)) != NULL;) {
        TAILQ_REMOVE(&self->write_queues, queue, link);
        assert(queue->account->write_queue == queue &&
               !STAILQ_EMPTY(&queue->items)); /* invariant 2 */
        bool skipped = queue->account->share->held[POOL_REQUESTS] > most_requests;
        waiting_t *item = skipped ? NULL : queue_advance(self, queue);
        if (!item)
            TAILQ_INSERT_TAIL(&waiting, queue, link);
        else if (queue_drop(self, queue, item))
            TAILQ_INSERT_TAIL(&self->write_queues, queue, link);
    }
    TAILQ_CONCAT(&self->write_queues, &waiting, link);
}

void gateway_order_turn(gateway_order_t *self) {
    self->crowded = false;
    queues_advance(self, LIGHT_REQUESTS);
    queues_advance(self, SIZE_MAX);
}

uint64_t gateway_order_deadline(const gateway_order_t *self) {
    uint64_t at = UINT64_MAX;
    const write_queue_t *queue;
    TAILQ_FOREACH(queue, &self->write_queues, link) {
        for (const waiting_t *item = STAILQ_FIRST(&queue->items); item;
             item = item_overtaking(self, queue, item)) {
            uint64_t next_ms = is_counting(self, item)
                                   ? gateway_count_ahead_deadline(&item->counting)
                                   : item->received_ms + WAIT_MS;
            at = MIN_OF(next_ms, at);
        }
    }
    return at;
}

void gateway_order_init(gateway_order_t *self) {
    TAILQ_INIT(&self->write_queues);
}

void gateway_order_free(gateway_order_t *self) {
    buffer_free(&self->scratch);
    for (write_queue_t *queue; (queue = TAILQ_FIRST(&self->write_queues)) != NULL;) {
        TAILQ_REMOVE(&self->write_queues, queue, link);
        while (queue_drop(self, queue, STAILQ_FIRST(&queue->items)))
            continue;
    }
}
