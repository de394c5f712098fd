/* lock.c: locks: keys that a lease of their own holds.
 *
 * A lock's record names its key by its lease; the key's record says that it is locked, and by which
 * lease. The lease's number is the token: it grows with every grant. A write needs to look at the
 * key's record alone to know whether it may be written.
 *
 *   free -- lock --> held -- unlock, expiry, the holder deletes the key --> free, or held by the
 * next
 *
 * Invariants
 *  1. Requests wait for a key only while it is locked.
 *  2. A lock's record, its lease and its key's `locked` come and go together.
 */
#include "store/state/internal.h"

#include <assert.h>

#include "broker/error.h"
#include "store/state/locks/etcd_locks.h"
#include "store/state/locks/rules.h"

typedef struct grant {
    uint64_t ttl_ms;
    uint64_t waiter; /* 0: the request did not wait */
    lock_claim_t claim;
    party_t party;
    bool has_value;
    slice_t value;
} grant_t;

static int lock_take(state_t *self, slice_t key, const grant_t *grant, uint64_t *token);

/* A transaction that releases a lock may hand it on to another user. The fence of that new grant
 * could not be checked in advance (rights.c), so it does not hold within that transaction. */
static int new_grant_guard(state_t *self, uint64_t token, rpc_code_t *code) {
    lease_use_t use;
    int rc = lease_load(self, token, &use);
    if (rc == 0 && !principal_owns(self->author, &use.lease))
        *code = RPC_LOCK_LOST;
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
}

int write_guard(state_t *self, const request_t *request, rpc_code_t *code) {
    user_t user;
    if (!request->has_fence)
        return 0;
    int rc = user_head_load(self, request->fence_key, &user);
    if (rc == 0 &&
        (!user.exists || !user.record.locked || user.record.lease != request->fence_token))
        *code = RPC_LOCK_LOST;
    else if (rc == 0 && state_bounded(self) && user.record.index == self->change_revision)
        rc = new_grant_guard(self, request->fence_token, code);
    return rc;
}

/* ---- asking ---- */

/* What the key is without its lock, if it has one that leaves it as data. */
static lock_finds_t key_found(const user_t *user) {
    if (!user->exists)
        return FOUND_NOTHING;
    if (!user->record.locked && (user->record.due_ms || user->record.lease))
        return FOUND_EXPIRING;
    return user->record.value_size ? FOUND_PERMANENT : FOUND_EMPTY;
}

static lock_claim_t claim_of(const lock_rules_t *rules, lock_finds_t found, bool has_value) {
    return has_value ? rules->claims[found].with_value : rules->claims[found].without_value;
}

static outcome_t claim_refusal(lock_finds_t found) {
    return outcome_refusal(found == FOUND_EXPIRING ? CAUSE_LOCK_ON_EXPIRING_KEY
                                                   : CAUSE_LOCK_WOULD_OVERWRITE);
}

static party_t party_of(const state_t *self, const request_t *request) {
    return (party_t){.known = lock_rules(&self->meta)->has_parties,
                     .since_ms = self->meta.time_ms,
                     .pid = (uint32_t) request->pid,
                     .host = request->host,
                     .user = self->author->name};
}

int lock_apply(state_t *self, const request_t *request, outcome_t *out) {
    user_t user;
    int rc = write_guard(self, request, &out->code);
    if (rc || out->code)
        return rc;
    rc = user_head_load(self, request->key, &user);
    if (rc)
        return rc;
    if (user.exists && user.record.locked) {
        out->code = request->has_wait && request->wait_ms == 0 ? RPC_CANNOT_LOCK : RPC_OK;
        return out->code ? 0 : waiter_add(self, request, party_of(self, request), out);
    }
    const lock_finds_t found = key_found(&user);
    grant_t grant = {.ttl_ms = request->ttl_ms,
                     .claim = claim_of(lock_rules(&self->meta), found, request->has_value),
                     .party = party_of(self, request),
                     .has_value = request->has_value,
                     .value = request->value};
    if (grant.claim == CLAIM_REFUSED)
        *out = claim_refusal(found);
    else
        rc = etcd_locks_guard_lock(self, request->key, out);
    if (rc || out->code)
        return rc;
    rc = lock_take(self, request->key, &grant, &out->index);
    out->revision = self->meta.revision;
    return rc;
}

/* ---- records ---- */

static int lock_find(state_t *self, const record_key_t *name, found_t *at, lock_t *out) {
    int rc = state_lookup(self, record_key(name), at);
    if (rc == 0)
        rc = lock_parse(at->value, out);
    return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc; /* invariant 2 */
}

static int lock_store(state_t *self, const record_key_t *name, const lock_t *lock) {
    buffer_reset(&self->record);
    lock_write(lock, &self->record);
    return state_record_put(self, name, &self->record);
}

int lock_load(state_t *self, uint64_t token, lock_t *out) {
    record_key_t name;
    found_t at;
    record_key_lock(&name, token);
    return lock_find(self, &name, &at, out);
}

int lock_claim_is(state_t *self, const record_t *record, lock_claim_t claim, bool *out) {
    lock_t lock;
    int rc = record->locked ? lock_load(self, record->lease, &lock) : 0;
    *out = rc == 0 && record->locked && lock.claim == claim;
    return rc;
}

int lock_data_written(state_t *self, uint64_t token) {
    record_key_t name;
    found_t at;
    lock_t lock;
    record_key_lock(&name, token);
    int rc = lock_find(self, &name, &at, &lock);
    if (rc || lock.claim != CLAIM_PLACEHOLDER)
        return rc;
    lock.claim = CLAIM_DATA;
    state_digest_swap(self, record_key(&name), at.value, (slice_t){NULL, 0});
    return lock_store(self, &name, &lock);
}

/* ---- holding ---- */

/* Loads the key and copies what it holds, so that it can be written again. */
static int value_keep(state_t *self, slice_t key, user_t *user, slice_t *out) {
    int rc = user_load(self, key, user);
    if (rc)
        return rc;
    buffer_reset(&self->kept);
    if (user->exists)
        buffer_append(&self->kept, user->record.value.data, user->record.value.size);
    *out = (slice_t){self->kept.data, self->kept.size};
    return self->kept.failed ? DRAX_ENOMEM : 0;
}

/* The key, which nobody holds, is locked under a new lease, `*token`. */
static int lock_take(state_t *self, slice_t key, const grant_t *grant, uint64_t *token) {
    user_t user;
    record_key_t name;
    slice_t value = grant->value;
    assert(grant->claim != CLAIM_REFUSED);
    int rc = lease_make(self, grant->ttl_ms, true, token);
    if (rc == 0)
        rc = grant->claim == CLAIM_DATA && !grant->has_value ? value_keep(self, key, &user, &value)
                                                             : user_head_load(self, key, &user);
    if (rc)
        return rc;
    lock_t lock = {
        .waiter = grant->waiter, .claim = grant->claim, .holder = grant->party, .key = key};
    lock.holder.since_ms = self->meta.time_ms;
    record_key_lock(&name, *token);
    rc = lock_store(self, &name, &lock);
    if (rc)
        return rc;
    self->meta.locks++;
    return user_put(self, &user, value, (life_t){.lease = *token, .locked = true});
}

static bool may_lock(state_t *self, const principal_t *who, slice_t key) {
    const reach_t reach = {.kind = REACH_KEY, .key = key};
    return roles_allow(&self->principals.roles, who, &reach, true) &&
           roles_allow(&self->principals.roles, who, &reach, false);
}

static lock_claim_t waiter_claim(const waiter_t *waiter, lock_finds_t found) {
    return claim_of(lock_rules_of(&waiter->party), found, waiter->has_value);
}

/* Sets `refusal` if the waiter does not get the lock although it is its turn. */
static int heir_check(state_t *self, uint64_t number, const waiter_t *waiter, lock_finds_t found,
                      outcome_t *refusal) {
    const principal_t *who = principals_find(&self->principals, &waiter->sender);
    bool overdue;
    int rc = waiter_is_overdue(self, number, waiter, &overdue);
    if (!who || !may_lock(self, who, waiter->key))
        refusal->code = RPC_PERMISSION_DENIED;
    else if (overdue)
        *refusal = (outcome_t){.code = RPC_TIMEOUT,
                               .text = "the lock request lost its place, because its client or "
                                       "its node was silent; send it again"};
    else if (waiter_claim(waiter, found) == CLAIM_REFUSED)
        *refusal = claim_refusal(found);
    return rc;
}

/* The first of those who wait that may still have the lock; 0: nobody. Those before it are refused. */
static int heir_find(state_t *self, slice_t key, lock_finds_t found, uint64_t *next) {
    for (*next = 0;;) {
        waiter_t waiter;
        int rc = waiter_first(self, key, next);
        if (rc == 0 && *next)
            rc = budget_spend(&self->budget, LIMIT_KEY_COST_BYTES);
        if (rc == 0 && *next)
            rc = waiter_load(self, *next, &waiter);
        if (rc == 0 && *next)
            rc = budget_spend(&self->budget, waiter.value.size);
        if (rc || !*next)
            return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
        outcome_t refusal = {.code = RPC_OK};
        rc = heir_check(self, *next, &waiter, found, &refusal);
        if (rc || !refusal.code)
            return rc;
        rc = waiter_settle(self, *next, &waiter, &refusal);
        if (rc)
            return rc;
    }
}

static int hand_on(state_t *self, slice_t key, lock_finds_t found, uint64_t next) {
    waiter_t waiter;
    int rc = waiter_load(self, next, &waiter);
    if (rc)
        return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    outcome_t outcome = {.code = RPC_OK};
    grant_t grant = {.ttl_ms = waiter.ttl_ms,
                     .claim = waiter_claim(&waiter, found),
                     .party = waiter.party,
                     .waiter = next,
                     .has_value = waiter.has_value,
                     .value = waiter.value};
    const principal_t *author = self->author;
    self->author = principals_find(&self->principals, &waiter.sender);
    rc = lock_take(self, key, &grant, &outcome.index);
    self->author = author;
    outcome.revision = self->meta.revision;
    return rc ? rc : waiter_settle(self, next, &waiter, &outcome);
}

/* ---- letting go ---- */

/* Takes the lock's record away; `key` gets the bytes of its key. */
static int lock_remove(state_t *self, uint64_t lease, uint8_t *key, lock_t *out) {
    record_key_t name;
    found_t at;
    record_key_lock(&name, lease);
    int rc = lock_find(self, &name, &at, out);
    if (rc)
        return rc;
    memcpy(key, out->key.data, out->key.size);
    out->key.data = key;
    self->meta.locks--;
    state_digest_swap(self, record_key(&name), at.value, (slice_t){NULL, 0});
    return state_pair_delete(self, &at, record_key(&name));
}

int lock_end(state_t *self, uint64_t lease, history_type_t type) {
    uint8_t key[LIMIT_KEY_BYTES];
    lock_t lock;
    user_t user;
    uint64_t next = 0;
    slice_t value;
    int rc = lock_remove(self, lease, key, &lock);
    if (rc == 0 && lock.waiter)
        rc = waiter_forget(self, lock.waiter);
    if (rc == 0)
        rc = user_head_load(self, lock.key, &user);
    if (rc)
        return rc;
    const lock_finds_t found = lock.claim == CLAIM_DATA ? key_found(&user) : FOUND_NOTHING;
    rc = heir_find(self, lock.key, found, &next);
    if (rc)
        return rc;
    if (next)
        return hand_on(self, lock.key, found, next);
    if (!user.exists)
        return 0; /* its holder deleted it */
    if (lock.claim != CLAIM_DATA)
        return user_delete(self, &user, type);
    rc = value_keep(self, lock.key, &user, &value);
    return rc ? rc : user_put(self, &user, value, (life_t){0});
}

int lock_let_go(state_t *self, uint64_t lease) {
    lease_use_t use;
    int rc = lease_load(self, lease, &use);
    if (rc)
        return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    return lease_end(self, &use, HISTORY_DELETE);
}

int unlock_apply(state_t *self, const request_t *request, outcome_t *out) {
    user_t user;
    lease_use_t use;
    int rc = write_guard(self, request, &out->code);
    if (rc == 0 && out->code == RPC_OK)
        rc = user_head_load(self, request->key, &user);
    if (rc || out->code)
        return rc;
    if (!user.exists || !user.record.locked || user.record.lease != request->token) {
        out->code = RPC_LOCK_LOST;
        return 0;
    }
    rc = lease_load(self, request->token, &use);
    if (rc)
        return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    rc = lease_end(self, &use, HISTORY_DELETE);
    out->revision = self->meta.revision;
    return rc;
}
