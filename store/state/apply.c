/* apply.c: what an entry does to the state.
 *
 * Owns the rules of entries, blocks and commands; what a method does is in write.c and its
 * neighbours. Everything here depends on the entries alone: no clock, no randomness, no setting.
 *
 * Invariants
 *  1. A refusal changes nothing but the session that keeps it.
 *  2. The revision grows by one with each command that changed a key. Only revision_raise moves
 *     it otherwise.
 *  3. A block that does not count changes nothing but the applied index and the time.
 */
#include "store/state/write.h"

#include <assert.h>

#include "broker/error.h"
#include "broker/message/block.h"
#include "store/state/member_urls.h"

#define BUFFER_KEEP_BYTES (2u << 20) /* larger buffers are not kept for the next entry */

static int entry_apply(state_t *self, const entry_t *entry, state_applied_t *out);
static int block_apply(state_t *self, block_t *block);
static int command_apply(state_t *self, slice_t command, const block_t *block, uint64_t *waits);
static int sender_serve(state_t *self, request_t *request, outcome_t *out);

int state_apply(state_t *self, const entry_t *entry, state_applied_t *out) {
    *out = (state_applied_t){0};
    if (self->failed)
        return self->failed;
    if (entry->index != self->meta.applied + 1)
        return DRAX_EINVAL;
    meta_mark(&self->meta, entry->index);
    if (entry->time_ms > self->meta.time_ms)
        self->meta.time_ms = entry->time_ms;
    budget_begin(&self->budget, UINT64_MAX);
    self->entry_overlay_bytes = state_overlay_bytes(self);
    self->applying = true;
    int rc = entry_apply(self, entry, out);
    if (rc == 0)
        rc = session_sweep(self);
    self->applying = false;
    kv_iterator_destroy(&self->spare);
    if (rc) {
        self->failed = rc;
        return rc;
    }
    self->meta.applied = entry->index;
    self->meta.term = entry->term;
    state_heads_turn(self);
    return 0;
}

/* Does the block count? Then its origin is brought up to it. `out` gets origin, skipped, last_…
 */
static int block_admit(state_t *self, const block_t *block, state_applied_t *out) {
    out->node = block->node;
    out->boot = block->boot;
    out->seq = block->seq;
    if (!block->node && !block->boot && !block->seq && !block->prev)
        return 0;
    origin_t *origin = state_origin(self, block->node);
    origin_t was = origin ? *origin : (origin_t){.node = block->node};
    uint64_t last = block->boot == was.boot ? was.last : 0;
    if (!origin && self->meta.applied < self->origins_doubted)
        last = block->prev;
    out->last_seq = last;
    out->last_boot = block->boot > was.boot ? block->boot : was.boot;
    out->skipped = !block->node || !block->boot || block->boot < was.boot || block->prev > last ||
                   block->seq <= last;
    if (out->skipped)
        return 0;
    if (was.boot && was.boot < block->boot) {
        int rc = waiters_drop(self, block->node);
        if (rc)
            return rc;
    }
    if (!origin)
        origin = state_origin_add(self, &was);
    if (!origin)
        return DRAX_ENOMEM;
    record_key_t key;
    uint8_t bytes[ORIGIN_BYTES];
    record_key_origin(&key, block->node);
    slice_t record = {bytes, sizeof bytes};
    if (was.boot) {
        origin_write(&was, bytes);
        self->meta.digest -= record_hash_plain(record_key(&key), record);
    }
    origin->boot = block->boot;
    origin->last = block->seq;
    out->last_seq = block->seq;
    origin_write(origin, bytes);
    self->meta.digest += record_hash_plain(record_key(&key), record);
    return state_pair_set(self, record_key(&key), record);
}

static void buffer_recycle(buffer_t *self) {
    if (self->capacity > BUFFER_KEEP_BYTES)
        buffer_free(self);
    else
        buffer_reset(self);
}

static int entry_apply(state_t *self, const entry_t *entry, state_applied_t *out) {
    block_t block;
    int rc;
    switch (entry->kind) {
    case ENTRY_NOOP:
        return 0;
    case ENTRY_CONFIG:
        if (entry->config) {
            out->access_changed = entry->config->keyed != self->meta.config.keyed ||
                                  entry->config->etcd_open != self->meta.config.etcd_open;
            self->meta.config = *entry->config;
            self->meta.config.index = entry->index;
        }
        return 0;
    case ENTRY_BLOCK:
        if (block_open(&block, payload_slice(entry->payload))) {
            out->skipped = true;
            return 0;
        }
        buffer_recycle(&self->settled);
        self->settled_count = 0;
        self->access_changed = false;
        rc = block_admit(self, &block, out);
        if (rc || out->skipped)
            return rc;
        buffer_recycle(&self->outcome);
        buffer_recycle(&self->results);
        buffer_recycle(&self->pairs);
        buffer_recycle(&self->scratch);
        buffer_recycle(&self->kept);
        buffer_recycle(&self->history.record);
        history_block(self, payload_slice(entry->payload));
        rc = block_apply(self, &block);
        if (rc == 0)
            rc = history_store(self);
        out->changed = self->history.now.first != 0 || self->history_apart;
        out->access_changed = self->access_changed;
        out->results = &self->results;
        out->settled = &self->settled;
        out->settled_count = self->settled_count;
        return rc;
    }
    return 0; /* an unknown kind: as the others, it moves the applied index */
}

static int block_apply(state_t *self, block_t *block) {
    slice_t command;
    int rc;
    self->block_node = block->node;
    self->block_boot = block->boot;
    self->wall_s = block->wall_s;
    batch_begin(&self->results, block->count);
    while ((rc = block_next(block, &command)) == 1) {
        uint64_t waits;
        buffer_reset(&self->outcome);
        rc = command_apply(self, command, block, &waits);
        budget_command_end(&self->budget);
        if (rc == 0)
            rc = history_command(self);
        if (rc == 0 && self->outcome.failed)
            rc = DRAX_ENOMEM;
        if (rc)
            return rc;
        batch_add(&self->results, waits, (slice_t){self->outcome.data, self->outcome.size});
    }
    return rc == 0 && self->results.failed ? DRAX_ENOMEM : rc;
}

/* A command of storage itself. DRAX_EAGAIN: it is none. */
static int internal_apply(state_t *self, slice_t command, outcome_t *out) {
    expire_t expire;
    if (expire_open(&expire, command) == 0)
        return expiry_apply(self, &expire, out);
    return DRAX_EAGAIN;
}

/* What no client sends but a gateway does, or nonsense. */
static int other_apply(state_t *self, slice_t command, const rpc_error_t *error, outcome_t *out) {
    wait_list_t waits;
    deletion_t deletion;
    if (wait_open(&waits, command) == 0)
        return waits_apply(self, &waits, out);
    if (count_ahead_open(&deletion, command) == 0)
        return count_ahead_apply(self, &deletion);
    rpc_failure(&self->outcome, error->code, error->text);
    out->written = true;
    return 0;
}

static int late_refuse(state_t *self, outcome_t *out) {
    rpc_failure(&self->outcome, RPC_INVALID_ARGUMENT,
                "the request was delayed for too long to be retried safely");
    out->written = true;
    return 0;
}

/* May answers to what is in the block have been forgotten? Half of the time for which they are kept
 * is for the client, which may have asked elsewhere before. */
static bool block_late(const state_t *self, const block_t *block) {
    return block->taken_ms && self->meta.time_ms > block->taken_ms + SESSION_IDLE_MS / 2;
}

/* Its outcome goes to self->outcome; a request that waits has none yet, and `*waits` is its number.
 */
static int command_apply(state_t *self, slice_t command, const block_t *block, uint64_t *waits) {
    outcome_t outcome = {.code = RPC_OK};
    request_t request = {.method = METHOD_EXPIRE};
    rpc_error_t error = {.code = RPC_INVALID_ARGUMENT, .text = "not a command"};
    self->change_revision = self->meta.revision + 1;
    self->keys_left = UINT64_MAX;
    self->fence_token = 0;
    self->author = &principal_anybody;
    self->command_id = (self->meta.applied + 1) * LIMIT_BLOCK_COMMANDS + block->at;
    if (self->numbers == NUMBERS_DOUBTED) /* even an expiry may once have taken a revision */
        state_numbers_skip(self);
    int rc = block->node == 0 ? internal_apply(self, command, &outcome) : DRAX_EAGAIN;
    if (rc == DRAX_EAGAIN) {
        rc = command_decode(command, &request, &error);
        bool write = rc == 0 && method_kind(request.method) == METHOD_KIND_WRITE;
        if (write && block_late(self, block))
            rc = late_refuse(self, &outcome);
        else if (write)
            rc = sender_serve(self, &request, &outcome);
        else if (rc == 0 || rc == DRAX_EAGAIN || rc == DRAX_EPROTO)
            rc = other_apply(self, command, &error, &outcome);
        if (!write)
            request.method = METHOD_EXPIRE; /* all internal commands have the same result */
    }
    *waits = outcome.waits;
    if (rc == 0 && outcome.waits)
        pack_bool(&self->outcome, request.client.size != 0);
    else if (rc == 0 && !outcome.written)
        outcome_write(&outcome, &request, &self->outcome);
    return rc;
}

#define HANDLER(number, id, name, handler, ...) METHOD_HANDLER(write_handler_t, number, handler)

static int method_apply(state_t *self, const request_t *request, outcome_t *out) {
    static write_handler_t *const handlers[METHOD_END] = {METHODS_WRITE(HANDLER)};
    assert(handlers[request->method]);
    self->fence_token = request->has_fence ? request->fence_token : 0;
    if (request->with_previous)
        return previous_apply(self, handlers[request->method], request, out, &self->outcome);
    return handlers[request->method](self, request, out);
}

static int budget_refuse(state_t *self, rpc_code_t code, outcome_t *out) {
    buffer_reset(&self->outcome);
    *out = (outcome_t){.code = code,
                       .reason = REASON_BUSY,
                       .text = "too many expensive requests arrived at once; retry this one"};
    return 0;
}

/* A request that exceeds the budget is taken back. A transaction does that by itself, and a change
 * of users costs nothing. */
static int budgeted_apply(state_t *self, const request_t *request, outcome_t *out) {
    bool undoable = budget_limited(&self->budget) && request->method != METHOD_TXN &&
                    !method_changes_user(request->method);
    int rc = state_bounded(self) ? usage_prepare(self, request) : 0;
    if (rc == 0 && undoable) {
        savepoint_t before = changes_begin(self);
        rc = method_apply(self, request, out);
        if (rc == 0)
            changes_keep(self);
        else
            changes_undo(self, &before);
    } else if (rc == 0) {
        rc = method_apply(self, request, out);
    }
    return rc == DRAX_EBUDGET ? budget_refuse(self, RPC_UNAVAILABLE, out) : rc;
}

/* Once, when the request says who asks. */
static int request_serve(state_t *self, const request_t *request, outcome_t *out) {
    session_use_t use;
    if (!request->client.size)
        return budgeted_apply(self, request, out);
    int rc = session_begin(self, request, &use, out);
    if (rc == DRAX_EBUDGET) /* it was applied before, but its stored answer does not fit now */
        return budget_refuse(self, RPC_TIMEOUT, out);
    if (rc > 0 && out->waits)
        return waiter_confirm(self, out->waits);
    if (rc)
        return rc < 0 ? rc : 0;
    rc = budgeted_apply(self, request, out);
    if (rc || out->waits || out->code == RPC_UNAVAILABLE) /* not applied, or not yet */
        return rc;
    return session_end(self, &use, out);
}

/* A refusal is kept as any answer is, so that no copy is applied after a grant. But what was kept
 * before is not told to who may not have it now. */
static int request_refuse(state_t *self, const request_t *request, const refusal_t *refusal,
                          outcome_t *out) {
    session_use_t use;
    int rc = request->client.size ? session_begin(self, request, &use, out) : 1;
    *out = (outcome_t){.code = refusal->code, .written = true};
    buffer_reset(&self->outcome);
    rpc_failure_because(&self->outcome, refusal->code, refusal->reason, refusal->text);
    if (refusal->code == RPC_PERMISSION_DENIED)
        state_audit(self, true, refusal->text);
    if (rc)
        return rc < 0 && rc != DRAX_EBUDGET ? rc : 0;
    return session_end(self, &use, out);
}

/* TIMEOUT leaves the outcome open. An earlier copy may have been applied, and this one is if a crash
 * replays it after the operator has accepted the loss. */
static int lost_refuse(outcome_t *out) {
    *out = (outcome_t){.code = RPC_TIMEOUT,
                       .text = "the write depends on keys that were damaged on this node's disk, "
                               "and no other node has them; see drax-cli status"};
    return 0;
}

static int sender_serve(state_t *self, request_t *request, outcome_t *out) {
    const principal_t *who = principals_find(&self->principals, &request->sender);
    refusal_t refusal;
    int refused = rights_check(self, who, request, &refusal);
    if (refused < 0)
        return refused;
    int lost = self->lost ? self->lost(self->lost_hint, request, refused) : 0;
    if (lost)
        return lost < 0 ? lost : lost_refuse(out);
    if (refused && (!who || refusal.code == RPC_UNAVAILABLE))
        request->client.size = 0; /* nothing is kept for strangers */
    else
        self->author = who;
    int rc = request->client.size ? owned_name(self, request, self->client) : 0;
    if (rc)
        return rc;
    if (state_bounded(self))
        budget_command_begin(&self->budget);
    return refused ? request_refuse(self, request, &refusal, out)
                   : request_serve(self, request, out);
}
