/* write.c: the methods that write keys.
 *
 * Invariants
 *  1. A method checks first and changes then; a refusal changes nothing.
 *  2. All that a command changes has the revision change_revision (user.c).
 */
#include "store/state/write.h"

#include <assert.h>
#include <stdckdint.h>

#include "broker/base/decimal.h"
#include "broker/error.h"
#include "store/state/locks/etcd_locks.h"

/* What a held lock's key demands of those who write it. The lock's token is its lease's number,
 * which no other lock has or had: so a fence that holds and has it is this lock's. */
static rpc_code_t lock_check(const state_t *self, const request_t *request, const user_t *user) {
    uint64_t lease = user->record.lease;
    bool fenced =
        (request->has_fence && request->fence_token == lease) || self->fence_token == lease;
    if (!fenced)
        return RPC_CANNOT_LOCK;
    if (request->ttl_ms || (request->lease && request->lease != lease))
        return RPC_INVALID_ARGUMENT;
    return RPC_OK;
}

/* Can the key be put on the request's lease? If so, that lease becomes its `life`. */
static int lease_check(state_t *self, const request_t *request, const user_t *user, life_t *life,
                       rpc_code_t *code) {
    lease_use_t use;
    int rc = lease_find(self, request, &use);
    /* Another's was made by this very transaction, when it handed a lock on (rights.c). */
    if (rc == DRAX_ENOTFOUND || (rc == 0 && !principal_owns(self->author, &use.lease)))
        *code = RPC_LEASE_NOT_FOUND;
    else if (rc == 0 && use.lease.keys >= LIMIT_LEASE_KEYS &&
             !(user->exists && user->record.lease == use.id))
        *code = RPC_TOO_LARGE;
    else if (rc == 0)
        *life = (life_t){.lease = use.id, .alias = use.lease.alias};
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

/* Loads the key, and checks what every write of a key must satisfy: fence and lock. */
static int key_guard(state_t *self, const request_t *request, user_t *user, rpc_code_t *code) {
    int rc = write_guard(self, request, code);
    if (rc || *code)
        return rc;
    rc = user_head_load(self, request->key, user);
    if (rc == 0 && user->exists && user->record.locked)
        *code = lock_check(self, request, user);
    return rc;
}

/* Refuses a key that would become an etcd candidate for a name that is locked. */
static int candidate_guard(state_t *self, slice_t key, const life_t *life, outcome_t *out) {
    user_t user;
    const slice_t name = etcd_locks_name(self, key, life->alias ? life->alias : life->lease);
    if (!name.size)
        return 0;
    const int rc = user_head_load(self, name, &user);
    if (rc == 0 && user.exists && user.record.locked)
        *out = outcome_refusal(CAUSE_NATIVE_LOCK_EXISTS);
    return rc;
}

/* As key_guard, for a put. `life` is the lease or TTL that the request asks for. */
static int put_guard(state_t *self, const request_t *request, user_t *user, life_t *life,
                     outcome_t *out) {
    *life = (life_t){.due_ms = request->ttl_ms ? self->meta.time_ms + request->ttl_ms : 0};
    int rc = key_guard(self, request, user, &out->code);
    if (rc || out->code || !request->lease)
        return rc;
    rc = lease_check(self, request, user, life, &out->code);
    if (rc || out->code || (user->exists && user->record.lease == life->lease))
        return rc;
    return self->meta.locks ? candidate_guard(self, request->key, life, out) : 0;
}

/* Copies the key's present value, because user_put must not borrow it from the state. The
 * copy counts against the keys that a transaction may visit, because otherwise a small transaction
 * could write gigabytes. */
static int value_keep(state_t *self, const request_t *request, user_t *user, slice_t *out) {
    int rc = user_load(self, request->key, user);
    if (rc)
        return rc;
    uint64_t keys = user->record.value.size / LIMIT_KEY_COST_BYTES;
    if (keys > self->keys_left)
        return DRAX_ETOOLARGE;
    self->keys_left -= keys;
    buffer_reset(&self->kept);
    buffer_append(&self->kept, user->record.value.data, user->record.value.size);
    *out = slice_of_buffer(&self->kept);
    return self->kept.failed ? DRAX_ENOMEM : 0;
}

static int key_put(state_t *self, const request_t *request, user_t *user, life_t life,
                   outcome_t *out) {
    assert(out->code == RPC_OK); /* invariant 1 */
    slice_t value = request->value;
    int rc = request->keep_value ? value_keep(self, request, user, &value) : 0;
    if (rc)
        return rc;
    if (request->keep_lease)
        life = (life_t){.due_ms = user->record.due_ms,
                        .lease = user->record.lease,
                        .alias = user->record.alias};
    if (user->exists && user->record.locked)
        life = (life_t){.lease = user->record.lease, .locked = true};
    if (life.locked && !request->lease) /* naming the lock's lease asks to end with the lock */
        rc = lock_data_written(self, life.lease);
    if (rc)
        return rc;
    rc = user_put(self, user, value, life);
    assert(self->meta.revision == self->change_revision); /* invariant 2 */
    out->index = out->revision = self->change_revision;
    return rc;
}

static int key_delete(state_t *self, user_t *user, outcome_t *out) {
    assert(out->code == RPC_OK && user->exists); /* invariant 1 */
    uint64_t lock = user->record.locked ? user->record.lease : 0;
    int rc = user_delete(self, user, HISTORY_DELETE);
    if (rc == 0 && lock)
        rc = lock_let_go(self, lock);
    out->revision = self->change_revision;
    return rc;
}

/* ---- the methods (docs/reference/PROTOCOL.md, "Methods") ---- */

int put_apply(state_t *self, const request_t *request, outcome_t *out) {
    user_t user;
    life_t life;
    int rc = put_guard(self, request, &user, &life, out);
    if (rc || out->code)
        return rc;
    if (!user.exists && (request->keep_value || request->keep_lease))
        out->code = RPC_KEY_NOT_FOUND;
    return out->code ? 0 : key_put(self, request, &user, life, out);
}

int atomic_put_apply(state_t *self, const request_t *request, outcome_t *out) {
    user_t user;
    life_t life;
    int rc = put_guard(self, request, &user, &life, out);
    if (rc || out->code)
        return rc;
    if (!request->has_previous && user.exists)
        out->code = RPC_KEY_EXISTS;
    else if (request->has_previous && !(user.exists && user.record.index == request->previous))
        out->code = RPC_KEY_MODIFIED;
    return out->code ? 0 : key_put(self, request, &user, life, out);
}

/* The number that the key has. A lock's placeholder counts as 0, like the absent key before it. */
static int number_load(state_t *self, slice_t key, user_t *user, int64_t *number, outcome_t *out) {
    bool placeholder = false;
    int rc = user_start_load(self, key, DECIMAL_BYTES, user);
    *number = 0;
    if (rc || !user->exists)
        return rc;
    const record_t *record = &user->record;
    if (record->value_size < DECIMAL_BYTES && decimal_parse(record->value, number))
        return 0;
    if (record->value_size == 0)
        rc = lock_claim_is(self, record, CLAIM_PLACEHOLDER, &placeholder);
    if (!placeholder)
        *out = outcome_refusal(CAUSE_NOT_A_NUMBER);
    return rc;
}

int add_apply(state_t *self, const request_t *request, outcome_t *out) {
    user_t user;
    life_t life;
    int64_t amount, sum;
    int rc = put_guard(self, request, &user, &life, out);
    if (rc == 0 && !out->code)
        rc = number_load(self, request->key, &user, &sum, out);
    if (rc || out->code)
        return rc;
    if (!decimal_parse(request->value, &amount) || ckd_add(&sum, sum, amount)) {
        *out = outcome_refusal(CAUSE_OVERFLOW);
        return 0;
    }
    char digits[DECIMAL_BYTES];
    const request_t put = {.value = decimal_write(sum, digits),
                           .keep_lease = user.exists && (user.record.due_ms || user.record.lease)};
    out->number = (uint64_t) sum;
    return key_put(self, &put, &user, life, out);
}

int delete_apply(state_t *self, const request_t *request, outcome_t *out) {
    user_t user;
    int rc = key_guard(self, request, &user, &out->code);
    if (rc || out->code)
        return rc;
    if (!user.exists)
        out->code = RPC_KEY_NOT_FOUND;
    return out->code ? 0 : key_delete(self, &user, out);
}

int atomic_delete_apply(state_t *self, const request_t *request, outcome_t *out) {
    user_t user;
    int rc = key_guard(self, request, &user, &out->code);
    if (rc || out->code)
        return rc;
    if (!request->has_previous)
        out->code = RPC_PREVIOUS_NOT_SPECIFIED;
    else if (!user.exists)
        out->code = RPC_KEY_NOT_FOUND;
    else if (user.record.index != request->previous)
        out->code = RPC_KEY_MODIFIED;
    return out->code ? 0 : key_delete(self, &user, out);
}

int delete_tree_apply(state_t *self, const request_t *request, outcome_t *out) {
    int rc = write_guard(self, request, &out->code);
    return rc || out->code ? rc : tree_delete(self, request, out);
}

int delete_range_apply(state_t *self, const request_t *request, outcome_t *out) {
    if (!request->single)
        return delete_tree_apply(self, request, out);
    user_t user;
    int rc = key_guard(self, request, &user, &out->code);
    if (rc || out->code)
        return rc;
    out->number = user.exists;
    out->revision = self->meta.revision;
    return user.exists ? key_delete(self, &user, out) : 0;
}
