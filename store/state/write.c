/* write.c: the methods that write keys.
 *
 * Invariants
 *  1. A method checks first and changes then; a refusal changes nothing.
 *  2. All that a command changes has the revision change_revision (user.c).
 */
#include "store/state/internal.h"

#include "broker/error.h"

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

/* What the method demands of the key as it is (docs/PROTOCOL.md, "Methods"). */
static rpc_code_t key_check(const request_t *request, const user_t *user) {
    switch (request->method) {
    case METHOD_DELETE:
        return user->exists ? RPC_OK : RPC_KEY_NOT_FOUND;
    case METHOD_ATOMIC_PUT:
        if (!request->has_previous)
            return user->exists ? RPC_KEY_EXISTS : RPC_OK;
        return user->exists && user->record.index == request->previous ? RPC_OK : RPC_KEY_MODIFIED;
    case METHOD_ATOMIC_DELETE:
        if (!request->has_previous)
            return RPC_PREVIOUS_NOT_SPECIFIED;
        if (!user->exists)
            return RPC_KEY_NOT_FOUND;
        return user->record.index == request->previous ? RPC_OK : RPC_KEY_MODIFIED;
    default:
        return RPC_OK;
    }
}

/* Can the key be put on the request's lease? */
static int lease_check(state_t *self, const request_t *request, const user_t *user,
                       rpc_code_t *code) {
    lease_use_t use;
    int rc = lease_load(self, request->lease, &use);
    /* Another's was made by this very transaction, when it handed a lock on (rights.c). */
    if (rc == DRAX_ENOTFOUND || (rc == 0 && !principal_owns(self->author, &use.lease)))
        *code = RPC_LEASE_NOT_FOUND;
    else if (rc == 0 && use.lease.keys >= LIMIT_LEASE_KEYS &&
             !(user->exists && user->record.lease == request->lease))
        *code = RPC_TOO_LARGE;
    return rc == DRAX_ENOTFOUND ? 0 : rc;
}

/* All that stands against the write. */
static int key_guard(state_t *self, const request_t *request, const user_t *user,
                     rpc_code_t *code) {
    if (user->exists && user->record.locked)
        *code = lock_check(self, request, user);
    if (*code)
        return 0;
    int rc = request->lease ? lease_check(self, request, user, code) : 0;
    if (rc == 0 && *code == RPC_OK)
        *code = key_check(request, user);
    return rc;
}

static int key_put(state_t *self, const request_t *request, user_t *user) {
    life_t life = {.due_ms = request->ttl_ms ? self->meta.time_ms + request->ttl_ms : 0,
                   .lease = request->lease};
    if (user->exists && user->record.locked)
        life = (life_t){.lease = user->record.lease, .locked = true};
    return user_put(self, user, request->value, life);
}

static int key_write(state_t *self, const request_t *request, outcome_t *out) {
    user_t user;
    int rc = user_head_load(self, request->key, &user);
    if (rc)
        return rc;
    rc = key_guard(self, request, &user, &out->code);
    if (rc || out->code)
        return rc;
    if (request->method == METHOD_PUT || request->method == METHOD_ATOMIC_PUT) {
        rc = key_put(self, request, &user);
        out->index = self->change_revision;
    } else {
        uint64_t lock = user.record.locked ? user.record.lease : 0;
        rc = user_delete(self, &user, HISTORY_DELETE);
        if (rc == 0 && lock)
            rc = lock_let_go(self, lock);
    }
    out->revision = self->change_revision;
    return rc;
}

int write_apply(state_t *self, const request_t *request, outcome_t *out) {
    int rc = write_guard(self, request, &out->code);
    if (rc || out->code)
        return rc;
    if (request->method == METHOD_DELETE_TREE)
        return tree_delete(self, request, out);
    return key_write(self, request, out);
}
