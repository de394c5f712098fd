/* waiter.c: requests that wait for a lock, first come, first served.
 *
 * A waiter has a number that counts up, so the numbers under a key are its queue. Its record stays
 * while it holds the lock: then a gateway that missed the grant can still be told of it. What a
 * waiter came to is told to the gateways of all nodes (`settled`); those that have it answer it.
 *
 * Invariants
 *  1. meta.waiters is the number of records with lease 0; each has its record in the queue (kind n)
 *     and, if its request says who asks, one for the client (kind p).
 *  2. There are at most LIMIT_WAITERS of them.
 *  3. Only those have a confirmation (kind q). It is a record of its own, because it changes every
 *     few seconds, and the waiter's record may have a large value.
 */
#include "store/state/internal.h"

#include "broker/error.h"
#include "broker/message/block.h"

#define WAITING_BYTES 16u

/* ---- records ---- */

int waiter_load(state_t *self, uint64_t number, waiter_t *out) {
    record_key_t key;
    found_t at;
    record_key_waiter(&key, number);
    int rc = state_lookup(self, record_key(&key), &at);
    if (rc)
        return rc;
    buffer_reset(&self->waiter);
    buffer_append(&self->waiter, at.value.data, at.value.size);
    if (self->waiter.failed)
        return DRAX_ENOMEM;
    return waiter_parse((slice_t){self->waiter.data, self->waiter.size}, out);
}

static void waiting_write(const waiter_t *waiter, uint64_t number, uint8_t out[WAITING_BYTES]) {
    be64_write(out, number);
    be64_write(out + 8, waiter->arguments);
}

static int derived_add(state_t *self, uint64_t number, const waiter_t *waiter) {
    record_key_t key;
    uint8_t waiting[WAITING_BYTES];
    record_key_next(&key, waiter->key, number);
    int rc = state_pair_set(self, record_key(&key), (slice_t){NULL, 0});
    if (rc == 0)
        rc = usage_waiter_change(self, waiter, USAGE_TAKE);
    if (rc || !waiter->client.size)
        return rc;
    waiting_write(waiter, number, waiting);
    record_key_waiting(&key, waiter->client, waiter->seq);
    return state_pair_set(self, record_key(&key), (slice_t){waiting, sizeof waiting});
}

static int derived_remove(state_t *self, uint64_t number, const waiter_t *waiter) {
    record_key_t key;
    record_key_next(&key, waiter->key, number);
    int rc = state_pair_clear(self, record_key(&key));
    if (rc == 0)
        rc = usage_waiter_change(self, waiter, USAGE_RELEASE);
    if (rc || !waiter->client.size)
        return rc;
    record_key_waiting(&key, waiter->client, waiter->seq);
    return state_pair_clear(self, record_key(&key));
}

/* The record that stands in self->waiter becomes `is`; NULL: it goes. */
static int record_change(state_t *self, uint64_t number, const waiter_t *is) {
    record_key_t key;
    record_key_waiter(&key, number);
    slice_t was = {self->waiter.data, self->waiter.size};
    if (is) {
        buffer_reset(&self->record);
        waiter_write(is, &self->record);
        state_digest_swap(self, record_key(&key), was, (slice_t){NULL, 0});
        return state_record_put(self, &key, &self->record);
    }
    state_digest_swap(self, record_key(&key), was, (slice_t){NULL, 0});
    return state_pair_clear(self, record_key(&key));
}

/* ---- confirmations ---- */

/* Replaces the waiter's confirmation, if it has one, by `is`. A size of 0 removes it. */
static int confirmation_change(state_t *self, uint64_t number, slice_t is) {
    record_key_t key;
    found_t at;
    record_key_confirmation(&key, number);
    int rc = state_lookup(self, record_key(&key), &at);
    if (rc && rc != DRAX_ENOTFOUND)
        return rc;
    const slice_t was = rc == 0 ? at.value : (slice_t){NULL, 0};
    state_digest_swap(self, record_key(&key), was, is);
    if (is.size)
        return state_pair_put(self, &at, record_key(&key), is);
    return was.size ? state_pair_delete(self, &at, record_key(&key)) : 0;
}

static int confirmation_renew(state_t *self, uint64_t number, const waiter_t *waiter) {
    uint8_t now[CONFIRMATION_BYTES];
    be64_write(now, self->meta.time_ms);
    return waiter->party.known ? confirmation_change(self, number, (slice_t){now, sizeof now}) : 0;
}

int waiter_confirm(state_t *self, uint64_t number) {
    waiter_t waiter;
    int rc = waiter_load(self, number, &waiter);
    if (rc)
        return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    return confirmation_renew(self, number, &waiter);
}

static bool is_expired(const state_t *self, const waiter_t *waiter, uint64_t confirmed_ms) {
    return self->meta.time_ms > confirmed_ms + waiter->ttl_ms + LIMIT_WAITER_GRACE_MS;
}

int waiter_is_overdue(state_t *self, uint64_t number, const waiter_t *waiter, bool *out) {
    record_key_t key;
    found_t at;
    uint64_t confirmed_ms = waiter->party.since_ms; /* the request is the first confirmation */
    *out = waiter->party.known && is_expired(self, waiter, confirmed_ms);
    if (!*out)
        return 0;
    record_key_confirmation(&key, number);
    int rc = state_lookup(self, record_key(&key), &at);
    if (rc == 0)
        rc = confirmation_parse(record_key(&key), at.value, &number, &confirmed_ms);
    *out = is_expired(self, waiter, confirmed_ms);
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

/* ---- the queue ---- */

int waiter_add(state_t *self, const request_t *request, party_t party, outcome_t *out) {
    if (self->meta.waiters >= LIMIT_WAITERS) {
        *out = (outcome_t){.code = RPC_UNAVAILABLE, .text = "too many requests wait for locks"};
        return 0;
    }
    if (state_bounded(self) && !usage_waiter_fits(self, &request->sender)) {
        *out = (outcome_t){.code = RPC_UNAVAILABLE,
                           .text = "too many requests of this user wait for locks"};
        return 0;
    }
    waiter_t waiter = {.node = self->block_node,
                       .ttl_ms = request->ttl_ms,
                       .arguments = request->client.size ? session_arguments(request) : 0,
                       .seq = request->seq,
                       .has_value = request->has_value,
                       .sender = request->sender,
                       .party = party,
                       .client = request->client,
                       .key = request->key,
                       .value = request->value};
    record_key_t key;
    record_key_waiter(&key, self->meta.queued + 1);
    buffer_reset(&self->record);
    waiter_write(&waiter, &self->record);
    int rc = state_record_put(self, &key, &self->record);
    if (rc)
        return rc;
    out->waits = ++self->meta.queued;
    self->meta.waiters++;
    return derived_add(self, out->waits, &waiter);
}

int waiter_first(state_t *self, slice_t key, uint64_t *number) {
    record_key_t from;
    merge_t walk;
    record_key_next(&from, key, *number);
    *number = 0;
    if (!self->meta.waiters)
        return 0;
    state_walk_prefix(self, &walk, (slice_t){from.bytes, from.size - sizeof *number});
    int rc = merge_seek(&walk, record_key(&from));
    slice_t name;
    uint64_t found;
    if (rc == 0 && walk.valid && record_key_next_parse(walk.key, &name, &found) == 0 &&
        kv_key_compare(name, key) == 0)
        *number = found;
    merge_close(&walk);
    return rc;
}

/* Tells the gateways; no outcome: it is not known any more. */
static int settled_add(state_t *self, uint64_t number, const outcome_t *outcome) {
    static const request_t lock = {.method = METHOD_LOCK};
    buffer_reset(&self->told);
    if (outcome)
        outcome_write(outcome, &lock, &self->told);
    batch_add(&self->settled, number, (slice_t){self->told.data, self->told.size});
    self->settled_count++;
    return self->told.failed || self->settled.failed ? DRAX_ENOMEM : 0;
}

int waiter_settle(state_t *self, uint64_t number, const waiter_t *waiter,
                  const outcome_t *outcome) {
    waiter_t granted = *waiter;
    granted.lease = outcome->index;
    granted.revision = outcome->revision;
    granted.has_value = false;
    granted.value.size = 0;
    self->meta.waiters--;
    int rc = derived_remove(self, number, waiter);
    if (rc == 0 && waiter->party.known)
        rc = confirmation_change(self, number, (slice_t){NULL, 0});
    if (rc == 0)
        rc = record_change(self, number, outcome->code ? NULL : &granted);
    if (rc == 0)
        rc = settled_add(self, number, outcome);
    if (rc == 0 && waiter->client.size && outcome->code != RPC_TIMEOUT)
        rc = session_settle(self, waiter, outcome);
    return rc;
}

int waiter_forget(state_t *self, uint64_t number) {
    waiter_t waiter;
    int rc = waiter_load(self, number, &waiter);
    if (rc)
        return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    return record_change(self, number, NULL);
}

int waiter_find(state_t *self, slice_t client, uint64_t seq, uint64_t *number,
                uint64_t *arguments) {
    record_key_t key;
    found_t at;
    if (!self->meta.waiters)
        return DRAX_ENOTFOUND;
    record_key_waiting(&key, client, seq);
    int rc = state_lookup(self, record_key(&key), &at);
    if (rc)
        return rc;
    if (at.value.size != WAITING_BYTES)
        return DRAX_ECORRUPT;
    *number = be64_read(at.value.data);
    *arguments = be64_read(at.value.data + 8);
    return 0;
}

/* ---- waiting no longer ---- */

static const outcome_t given_up = {.code = RPC_CANNOT_LOCK};

typedef bool waiter_test_fn(state_t *self, const waiter_t *waiter, uint64_t node);

/* Gathers the numbers of those that wait and pass the test. */
static int waiters_gather(state_t *self, waiter_test_fn *test, uint64_t node) {
    static const uint8_t first[] = {PREFIX_WAITER};
    merge_t walk;
    buffer_reset(&self->pairs);
    state_walk_prefix(self, &walk, (slice_t){first, sizeof first});
    int rc = merge_seek(&walk, (slice_t){first, sizeof first});
    for (; rc == 0 && walk.valid; rc = merge_next(&walk)) {
        uint64_t number;
        waiter_t waiter;
        uint8_t bytes[8];
        if (record_key_waiter_parse(walk.key, &number))
            break;
        (void) budget_effort(&self->budget, LIMIT_KEY_COST_BYTES + walk.size);
        rc = merge_whole(&walk);
        if (rc == 0)
            rc = waiter_parse(walk.value, &waiter);
        if (rc)
            break;
        if (waiter.lease || !test(self, &waiter, node))
            continue;
        be64_write(bytes, number);
        buffer_append(&self->pairs, bytes, sizeof bytes);
    }
    merge_close(&walk);
    return rc == 0 && self->pairs.failed ? DRAX_ENOMEM : rc;
}

static int waiters_end(state_t *self, waiter_test_fn *test, uint64_t node,
                       const outcome_t *outcome) {
    int rc = self->meta.waiters ? waiters_gather(self, test, node) : 0;
    size_t size = self->meta.waiters ? self->pairs.size : 0;
    for (size_t at = 0; rc == 0 && at < size; at += 8) {
        waiter_t waiter;
        uint64_t number = be64_read(self->pairs.data + at);
        rc = waiter_load(self, number, &waiter);
        if (rc == 0)
            rc = waiter_settle(self, number, &waiter, outcome);
    }
    return rc;
}

/* It waits in a gateway of `node`, and nobody can ask for it again. */
static bool waiter_dead(state_t *self, const waiter_t *waiter, uint64_t node) {
    (void) self;
    return waiter->node == node && !waiter->client.size;
}

int waiters_drop(state_t *self, uint64_t node) {
    return waiters_end(self, waiter_dead, node, &given_up);
}

static bool waiter_unowned(state_t *self, const waiter_t *waiter, uint64_t node) {
    (void) node;
    return !principals_find(&self->principals, &waiter->sender);
}

int waiters_deny(state_t *self) {
    static const outcome_t denied = {.code = RPC_PERMISSION_DENIED};
    return waiters_end(self, waiter_unowned, 0, &denied);
}

static int waiter_resume(state_t *self, uint64_t number, const waiter_t *waiter) {
    outcome_t outcome = {.index = waiter->lease, .revision = waiter->revision};
    return settled_add(self, number, &outcome);
}

/* Whatever the command, what became of each is told; of one that still waits there is nothing to
 * tell, and a resume confirms it. */
int waits_apply(state_t *self, wait_list_t *command, outcome_t *out) {
    uint64_t number;
    while (wait_next(command, &number) == 1) {
        waiter_t waiter;
        int rc = waiter_load(self, number, &waiter);
        if (rc == DRAX_ENOTFOUND)
            rc = settled_add(self, number, NULL);
        else if (rc == 0 && waiter.lease)
            rc = waiter_resume(self, number, &waiter);
        else if (rc == 0 && command->op == WAIT_CANCEL)
            rc = waiter_settle(self, number, &waiter, &given_up);
        else if (rc == 0)
            rc = confirmation_renew(self, number, &waiter);
        if (rc)
            return rc;
    }
    out->revision = self->meta.revision;
    return 0;
}
