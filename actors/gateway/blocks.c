/* blocks.c: writes. See gateway_actor.h for the way they go and block.h for the rule that
 * lets a block be proposed more than once. */
#include <stdlib.h>
#include <string.h>

#include "actors/gateway/limits/space.h"
#include "actors/gateway/writes.h"
#include "broker/base/array.h"
#include "broker/limits.h"

/* ---- building ---- */

static block_item_t *block_open_new(gateway_blocks_t *self, uint64_t now_ms) {
    block_item_t *block = calloc(1, sizeof *block);
    if (!block)
        return NULL;
    block->deadline_ms = now_ms + LIMIT_REQUEST_TIMEOUT_MS;
    block->late_ms = UINT64_MAX;
    block->number = ++self->block_count;
    block->taken_ms = self->node->taken_ms;
    block->wall_s = self->node->options.wall_s ? self->node->options.wall_s() : 0;
    *(self->first ? self->last : &self->first) = block;
    self->last = &block->next;
    self->open = block;
    return block;
}

static bool token_push(block_item_t *block, uint64_t token) {
    if (!ARRAY_RESERVE(block->tokens, block->capacity, block->count + 1))
        return false;
    block->tokens[block->count++] = token;
    return true;
}

static bool open_takes(const gateway_blocks_t *self, size_t size) {
    const block_item_t *block = self->open;
    return block && block->count < LIMIT_BLOCK_COMMANDS && block->bytes + size <= LIMIT_BLOCK_BYTES;
}

/* Does it have paced commands already, and room for another one? */
static bool open_takes_paced(const gateway_blocks_t *self, size_t size) {
    const block_item_t *block = self->open;
    return open_takes(self, size) && block->paced && block->paced < GATEWAY_PACED_COMMANDS &&
           block->paced_bytes + size <= GATEWAY_PACED_BYTES;
}

/* The block that the command went into. NULL: it was refused for want of memory. */
static block_item_t *command_add(gateway_blocks_t *self, uint64_t token, slice_t command,
                                 uint64_t now_ms) {
    block_item_t *block =
        open_takes(self, command.size) ? self->open : block_open_new(self, now_ms);
    if (!block || !token_push(block, token)) {
        gateway_fail(self->answers, token, RPC_UNAVAILABLE, "out of memory");
        return NULL;
    }
    block_add(&block->commands, command);
    self->block_bytes += block->commands.size - block->bytes;
    block->bytes = block->commands.size;
    return block;
}

void gateway_write(gateway_blocks_t *self, const buffer_t *command) {
    if (!command->failed)
        (void) command_add(self, GATEWAY_NO_TOKEN, (slice_t){command->data, command->size},
                           self->node->now_ms);
}

void gateway_client_write(gateway_blocks_t *self, pending_t *pending, slice_t command, bool paced,
                          bool bulk) {
    uint64_t token = pendings_token(self->pendings, pending);
    if (paced && self->open && self->open->paced && !open_takes_paced(self, command.size))
        self->open = NULL;
    block_item_t *block = command_add(self, token, command, self->node->now_ms);
    if (!block)
        return;
    pendings_stage_set(self->pendings, pending, STAGE_PROPOSED);
    pending->account->last_block = block->number;
    /* A request that has waited in order.c is older than the block. */
    if (pending->taken_ms && pending->taken_ms < block->taken_ms)
        block->taken_ms = pending->taken_ms;
    bool heavy = pending->wide && self->node->raft.rtt_ms < GATEWAY_FAR_MS;
    size_t weight = heavy ? GATEWAY_WIDE_BLOCK_WEIGHT : 1;
    if (paced && weight > block->weight) {
        self->paced_blocks += weight - block->weight;
        block->weight = weight;
    }
    block->paced += paced;
    block->paced_bytes += paced ? command.size : 0;
    block->bulk_bytes += bulk ? command.size : 0;
    self->bulk_bytes += bulk ? command.size : 0;
    if (pending->deadline_ms + GATEWAY_LATE_MS < block->deadline_ms &&
        pending->deadline_ms < block->late_ms)
        block->late_ms = pending->deadline_ms;
}

/* Raft holds the blocks of all gateways at once, and has less memory than a gateway. */
static size_t proposed_most_bytes(const gateway_blocks_t *self) {
    uint64_t share = self->node->options.memory_bytes / 24;
    return share && share < LIMIT_PROPOSED_BYTES ? (size_t) share : LIMIT_PROPOSED_BYTES;
}

bool gateway_blocks_take_paced(const gateway_blocks_t *self, size_t size) {
    return self->paced_blocks < GATEWAY_PACED_BLOCKS || open_takes_paced(self, size);
}

bool gateway_blocks_full(const gateway_blocks_t *self) {
    return self->block_bytes >= proposed_most_bytes(self) ||
           self->bulk_bytes >=
               window_size(&self->window, self->node->now_ms, self->node->raft.rtt_ms);
}

bool gateway_blocks_done(const gateway_blocks_t *self, uint64_t number) {
    return !self->first || self->first->number > number;
}

bool gateway_blocks_in_flight(const gateway_blocks_t *self) {
    return self->first != NULL;
}

bool gateway_blocks_ever_proposed(const gateway_blocks_t *self) {
    return self->seq != 0;
}

static void block_free(block_item_t *block) {
    buffer_free(&block->commands);
    payload_unref(&block->payload);
    free(block->tokens);
    free(block);
}

/* Takes `block`, which is in the list, out of it and frees it; its requests must have been
 * answered. */
static void block_remove(gateway_blocks_t *self, block_item_t *block) {
    block_item_t **at = &self->first;
    while (*at != block)
        at = &(*at)->next;
    *at = block->next;
    if (!*at)
        self->last = at;
    if (self->open == block)
        self->open = NULL;
    self->block_bytes -= block->bytes;
    self->bulk_bytes -= block->bulk_bytes;
    self->paced_blocks -= block->weight;
    block_free(block);
}

static void block_fail(gateway_blocks_t *self, block_item_t *block, rpc_code_t code,
                       const char *text) {
    for (size_t i = 0; i < block->count; i++)
        gateway_fail(self->answers, block->tokens[i], code, text);
    block_remove(self, block);
}

/* Does it hold a command of the gateway itself, for those that wait for a lock? */
static bool block_asks(const block_item_t *block) {
    for (size_t i = 0; i < block->count; i++)
        if (block->tokens[i] == GATEWAY_NO_TOKEN)
            return true;
    return false;
}

/* Answers the commands that had waited before they entered the block, and whose time is over. */
static void late_give_up(gateway_blocks_t *self, block_item_t *block, uint64_t now_ms) {
    block->late_ms = UINT64_MAX;
    for (size_t i = 0; i < block->count; i++) {
        const pending_t *pending = pendings_find(self->pendings, block->tokens[i]);
        if (pending && pending->envelope->irreplaceable)
            continue; /* it cannot be retried, so it waits until the block or its call gives up */
        if (pending && pending->deadline_ms <= now_ms)
            gateway_expire(self->answers, block->tokens[i], true, true);
        else if (pending && pending->deadline_ms < block->late_ms)
            block->late_ms = pending->deadline_ms;
    }
}

/* The answer to a block that cannot be waited for any longer (invariant 2). */
static void block_give_up(gateway_blocks_t *self, block_item_t *block) {
    if (block_asks(block))
        gateway_locks_unheard(self->locks);
    for (size_t i = 0; i < block->count; i++)
        gateway_expire(self->answers, block->tokens[i], block->exposed, !block->exposed);
    block_remove(self, block);
}

/* ---- proposing ---- */

static int block_build(gateway_blocks_t *self, block_item_t *block, uint64_t prev) {
    if (block->payload && block->prev == prev)
        return 0;
    slice_t commands = {block->commands.data, block->bytes}, old = payload_slice(block->payload);
    if (block->payload)
        commands.data = old.data + old.size - block->bytes;
    buffer_reset(&self->scratch);
    block_begin_dated(&self->scratch, self->node->raft.node, self->block_boot, block->seq, prev,
                      block->taken_ms, block->wall_s, block->count);
    buffer_append(&self->scratch, commands.data, commands.size);
    payload_t *payload = buffer_take(&self->scratch);
    if (!payload)
        return DRAX_ENOMEM;
    payload_unref(&block->payload);
    buffer_free(&block->commands);
    block->payload = payload;
    block->prev = prev;
    return 0;
}

static bool block_propose(gateway_blocks_t *self, block_item_t *block, uint64_t prev,
                          uint64_t now_ms) {
    if (block->commands.failed) {
        block_fail(self, block, RPC_UNAVAILABLE, "out of memory");
        return false;
    }
    if (!block->seq)
        block->seq = ++self->seq;
    if (block_build(self, block, prev) != 0)
        return false; /* tried again next turn */
    message_t message = {.kind = MESSAGE_PROPOSE,
                         .propose = {.boot = self->block_boot,
                                     .seq = block->seq,
                                     .payload = payload_ref(block->payload)}};
    gateway_post(self->node, ACTOR_RAFT, &message);
    block->proposed = true;
    block->proposed_ms = now_ms;
    block->exposed++;
    return true;
}

static bool leader_reachable(const gateway_blocks_t *self) {
    return self->node->raft_known && self->node->raft.node && self->node->raft.leader &&
           gateway_reaches(self->node, ACTOR_RAFT);
}

/* A block's boot is above any that this node's gateways are known to have used, whatever the clock
 * says. Where the clock went back, blocks of an earlier life may be on their way that nobody here
 * knows of: with a random step, no two lives take the same boot. */
static void block_boot_choose(gateway_blocks_t *self) {
    if (self->block_boot)
        return;
    uint64_t floor = self->boot_floor;
    if (self->node->raft.gateway_boot > floor)
        floor = self->node->raft.gateway_boot;
    self->block_node = self->node->raft.node;
    self->block_boot = self->node->options.boot;
    if (floor >= self->block_boot)
        self->block_boot = floor + 1 + self->node->options.seed % GATEWAY_BOOT_STEP;
}

/* Blocks of an earlier life came that have a greater boot, so none of this one counts any more: the
 * next ones take another. What was proposed may have counted before. */
static void block_boot_renew(gateway_blocks_t *self, uint64_t above) {
    self->boot_floor = above;
    self->block_boot = 0;
    self->confirmed = 0;
    for (block_item_t *block = self->first, *next; block; block = next) {
        next = block->next;
        block->prev = UINT64_MAX; /* so that it is built again */
        if (block->exposed)
            block_fail(self, block, RPC_TIMEOUT,
                       "the node restarted recently, and the outcome of the write is unknown");
    }
    gateway_blocks_again(self);
}

static void confirmed_raise(gateway_blocks_t *self, uint64_t seq, uint64_t index) {
    if (seq <= self->confirmed)
        return;
    self->confirmed = seq;
    self->confirmed_index = index;
}

/* Commands in blocks that have left and have no result yet. */
static size_t under_way(const gateway_blocks_t *self) {
    size_t count = 0;
    for (const block_item_t *block = self->first; block && block != self->open; block = block->next)
        count += block->count;
    return count;
}

/* Until when the open block waits for more commands; 0: it does not. One that is alone leaves at
 * once; others when they hold as many commands as all before them that have no result yet, which a
 * result may bring about. So the more is asked for, the more share what a block costs whatever is
 * in it, and what waits waits for less than a block is under way (Nagle's rule, RFC 896, with sizes
 * that grow). When results fail to come it leaves after GATEWAY_GATHER_MS, and at once where they
 * come from afar. Few commands among many reads would still make many small blocks, as a block is
 * over sooner than a read: so it also waits for a share of what is in hand, for GATEWAY_MIXED_MS. */
static uint64_t open_until(const gateway_blocks_t *self) {
    uint64_t opened_ms = self->open->deadline_ms - LIMIT_REQUEST_TIMEOUT_MS;
    size_t before = under_way(self);
    if (before && before < self->node->options.group_size)
        return 0; /* the leader may be waiting for it */
    if (self->node->raft.rtt_ms < GATEWAY_FAR_MS && self->open->count < before)
        return opened_ms + GATEWAY_GATHER_MS;
    if (self->open->count < pendings_count_queries(self->pendings) / GATEWAY_MIXED_SHARE)
        return opened_ms + GATEWAY_MIXED_MS;
    return 0;
}

static void blocks_expire(gateway_blocks_t *self, uint64_t now_ms) {
    for (block_item_t *block = self->first, *next; block; block = next) {
        next = block->next;
        bool late = now_ms >= block->late_ms, stuck = !block->exposed && !leader_reachable(self);
        if (now_ms >= block->deadline_ms || (late && stuck))
            block_give_up(self, block);
        else if (late)
            late_give_up(self, block, now_ms);
    }
}

static uint64_t first_due_ms(const gateway_blocks_t *self) {
    uint64_t at = self->first->deadline_ms;
    for (const block_item_t *block = self->first; block; block = block->next)
        at = block->late_ms < at ? block->late_ms : at;
    return at;
}

bool gateway_blocks_turn(gateway_blocks_t *self, uint64_t now_ms) {
    blocks_expire(self, now_ms);
    if (now_ms < self->propose_ms || !leader_reachable(self)) {
        self->open = NULL;
        return false;
    }
    if (self->block_boot && self->block_node != self->node->raft.node)
        block_boot_renew(self, self->block_boot); /* under another id a block would count again */
    if (self->first) /* not earlier, because catching up may still reveal a greater boot */
        block_boot_choose(self);
    uint64_t prev = self->confirmed;
    size_t under_way_bytes = 0; /* at most what a narrow line bears: then results come first */
    bool left = false;
    for (block_item_t *block = self->first, *next; block; block = next) {
        next = block->next;
        if (block == self->open) {
            if (now_ms < open_until(self))
                return left;
            self->open = NULL;
        }
        if (!block->proposed) {
            if (under_way_bytes >= proposed_most_bytes(self) ||
                !block_propose(self, block, prev, now_ms))
                return left;
            left = true;
        }
        under_way_bytes += block->bytes;
        prev = block->seq;
    }
    return left;
}

void gateway_blocks_again(gateway_blocks_t *self) {
    for (block_item_t *block = self->first; block; block = block->next)
        block->proposed = false;
}

/* A leader does not count an outage, so blocks from that period may be dated after its `time_ms`.
 * They would still be applied when the responses to their writes have been forgotten. */
static void gateway_blocks_backdate(gateway_blocks_t *self, uint64_t time_ms) {
    for (block_item_t *block = self->first; block; block = block->next)
        if (block->taken_ms > time_ms)
            block->taken_ms = time_ms;
}

void gateway_blocks_new_leader(gateway_blocks_t *self, uint64_t time_ms) {
    gateway_blocks_backdate(self, time_ms);
    gateway_blocks_again(self);
    self->propose_ms = 0;
}

/* ---- what comes back ---- */

void gateway_result(gateway_blocks_t *self, const message_result_t *result, uint64_t now_ms) {
    block_item_t *block = self->first;
    while (block && block->seq != result->seq)
        block = block->next;
    if (result->boot > self->boot_floor)
        self->boot_floor = result->boot; /* raft knows only what was flushed before the start */
    if (result->boot != self->block_boot)
        return; /* of an earlier life */
    confirmed_raise(self, result->seq, result->stamp.applied);
    batch_t batch;
    int rc = batch_open(&batch, payload_slice(result->payload));
    if (!block) { /* given up, or told for the second time */
        if (rc == 0)
            gateway_lock_orphans(self->locks, &batch);
        return;
    }
    if (rc || batch.count != block->count) {
        log_error(self->node->options.log,
                  "the results do not match the requests of a proposal batch seq=%llu",
                  (unsigned long long) block->seq);
        block_fail(self, block, RPC_TIMEOUT, "the result of the write was lost");
        return;
    }
    uint64_t waiter;
    slice_t outcome;
    for (size_t i = 0; batch_next(&batch, &waiter, &outcome) == 1; i++) {
        if (waiter)
            gateway_lock_waits(self->locks, block->tokens[i], waiter);
        else
            gateway_answer(self->answers, block->tokens[i], outcome);
    }
    uint64_t took_ms = now_ms + LIMIT_REQUEST_TIMEOUT_MS - block->deadline_ms;
    window_earn(&self->window, block->bulk_bytes, took_ms, now_ms, self->node->raft.rtt_ms);
    block_remove(self, block);
}

/* Block `seq` came out of the log before one that it follows, so that one is lost. All are repeated,
 * but only once: what was proposed behind the lost one comes out in vain as well, and is followed by
 * its repetition. Where that cannot be told, as a proposal was lost too, time must do. */
static void block_in_vain(gateway_blocks_t *self, uint64_t seq, uint64_t now_ms) {
    block_item_t *block = self->first;
    if (!block || !block->proposed)
        return;
    bool late = now_ms >= block->proposed_ms + GATEWAY_REPEAT_MS;
    while (block && block->seq != seq)
        block = block->next;
    if (late || (block && ++block->skipped >= block->exposed))
        gateway_blocks_again(self);
}

void gateway_skipped(gateway_blocks_t *self, const message_skipped_t *skipped, uint64_t now_ms) {
    if (self->block_boot && skipped->last_boot > self->block_boot)
        block_boot_renew(self, skipped->last_boot);
    /* A snapshot of another history lacks the block that the next one names as its predecessor. */
    if (self->confirmed && skipped->stamp.applied > self->confirmed_index &&
        (skipped->last_boot < self->block_boot || skipped->last_seq < self->confirmed))
        block_boot_renew(self, self->block_boot);
    if (skipped->last_boot != self->block_boot)
        return;
    confirmed_raise(self, skipped->last_seq, skipped->stamp.applied);
    /* It counted, but its result went with an earlier life of storage. */
    while (self->first && self->first->seq && self->first->seq <= skipped->last_seq)
        block_fail(self, self->first, RPC_TIMEOUT, "the write was applied but its result was lost");
    gateway_locks_again(self->locks); /* and so may be what it came to for those that wait */
    if (skipped->seq > skipped->last_seq)
        block_in_vain(self, skipped->seq, now_ms);
}

void gateway_refused(gateway_blocks_t *self, const message_refused_t *refused, uint64_t now_ms) {
    block_item_t *block = self->first;
    while (block && block->seq != refused->seq)
        block = block->next;
    if (!block || refused->boot != self->block_boot)
        return;
    if (block->exposed)
        block->exposed--;
    /* Those after it would be skipped: they follow it, or the one before it, again. */
    for (block_item_t *later = block; later; later = later->next)
        later->proposed = false;
    if (refused->code != DRAX_ENOSPC || block->exposed) {
        self->propose_ms = now_ms + GATEWAY_REFUSED_MS;
        return;
    }
    rpc_reason_t reason = gateway_space_reason(&self->node->raft, &self->node->members);
    for (size_t i = 0; i < block->count; i++)
        gateway_refuse(self->answers, block->tokens[i], reason, "no space left on disk");
    block_remove(self, block);
}

uint64_t gateway_blocks_deadline(const gateway_blocks_t *self) {
    const block_item_t *block = self->first;
    if (!block)
        return UINT64_MAX;
    uint64_t at = first_due_ms(self);
    size_t under_way_bytes = 0;
    for (; block && block->proposed; block = block->next)
        under_way_bytes += block->bytes;
    if (!block || !leader_reachable(self) || under_way_bytes >= proposed_most_bytes(self))
        return at;
    uint64_t propose_ms = self->propose_ms;
    uint64_t until_ms = block == self->open ? open_until(self) : 0;
    propose_ms = until_ms > propose_ms ? until_ms : propose_ms;
    return propose_ms < at ? propose_ms : at;
}

void gateway_blocks_free(gateway_blocks_t *self) {
    while (self->first)
        block_remove(self, self->first);
    buffer_free(&self->scratch);
}
