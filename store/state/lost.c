/* lost.c: what an entry does in place of a write whose outcome is unknown, because it depends on
 * records that damage has removed.
 *
 * Owns: removing what that write may have changed. Must not know: which writes those are, and how
 * the removed keys are told from absent ones (actors/storage/repair/replay.c).
 */
#include <assert.h>

#include "broker/error.h"
#include "store/state/reads/span.h"
#include "store/state/write.h"

/* More than the entries between two flushes can use up. A restore skips as many revisions. */
#define SKIP UINT64_C(1000000000)

void state_lost_set(state_t *self, state_lost_fn *lost, void *hint) {
    self->lost = lost;
    self->lost_hint = hint;
}

void state_doubt_set(state_t *self, state_doubt_t doubt, uint64_t upto) {
    self->origins_doubted = doubt == STATE_DOUBT_ALL ? upto : 0;
    self->numbers = doubt && self->meta.applied < upto ? NUMBERS_DOUBTED : NUMBERS_EXACT;
}

uint64_t state_key_revision(state_t *self, slice_t key) {
    user_t user;
    const bool found =
        key.size <= LIMIT_KEY_BYTES && user_load(self, key, &user) == 0 && user.exists;
    return found ? user.record.index : 0;
}

void state_numbers_skip(state_t *self) {
    assert(self->applying);
    if (self->numbers == NUMBERS_SKIPPED)
        return;
    self->numbers = NUMBERS_SKIPPED;
    outcome_t outcome = {};
    const request_t raise = {.revision = self->meta.revision + SKIP};
    const int rc = revision_raise_apply(self, &raise, &outcome);
    assert(rc == 0); /* only a fence can fail */
    self->change_revision = self->meta.revision + 1;
    if (self->meta.granted) /* otherwise the first number comes from the clock */
        self->meta.granted += SKIP;
    self->meta.queued += SKIP;
}

/* The lock must not go on to a waiter, because its holder has not let it go. */
static int waiters_refuse(state_t *self, slice_t key) {
    const outcome_t refusal = {.code = RPC_TIMEOUT, .text = "the lock was lost to disk damage"};
    for (uint64_t number = 0;;) {
        waiter_t waiter;
        int rc = waiter_first(self, key, &number);
        if (rc || !number)
            return rc;
        rc = waiter_load(self, number, &waiter);
        if (rc == 0)
            rc = waiter_settle(self, number, &waiter, &refusal);
        if (rc)
            return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    }
}

/* Sets `*others` if the lock's lease takes further keys with it. */
static int lock_lose(state_t *self, uint64_t token, bool *others) {
    const uint64_t keys = state_keys(self);
    const int rc = lock_let_go(self, token);
    *others |= state_keys(self) != keys;
    return rc;
}

static int key_lose(state_t *self, slice_t key, bool *others) {
    user_t user;
    int rc = waiters_refuse(self, key);
    if (rc == 0)
        rc = user_head_load(self, key, &user);
    if (rc || !user.exists)
        return rc;
    const uint64_t token = user.record.locked ? user.record.lease : 0;
    rc = user_delete(self, &user, HISTORY_DELETE);
    return rc == 0 && token ? lock_lose(self, token, others) : rc;
}

/* Moves `*token` on to that of the next lock that is held; 0: there is none. */
static int lock_next(state_t *self, uint64_t *token) {
    static const uint8_t prefix = PREFIX_LOCK;
    record_key_t from;
    merge_t walk;
    record_key_lock(&from, *token + 1);
    *token = 0;
    state_walk_prefix(self, &walk, (slice_t){&prefix, 1});
    int rc = merge_seek(&walk, record_key(&from));
    if (rc == 0 && walk.valid && walk.key.data[0] == prefix)
        rc = record_key_lock_parse(walk.key, token);
    merge_close(&walk);
    return rc;
}

/* A held lock would make the deletion of its span fail. */
static int locks_lose(state_t *self, const deletion_t *deletion, bool *others) {
    span_t span;
    span_of_deletion(&span, deletion);
    for (uint64_t token = 0;;) {
        lock_t lock;
        record_key_t key;
        int rc = lock_next(self, &token);
        if (rc == 0 && token)
            rc = lock_load(self, token, &lock);
        if (rc || !token)
            return rc;
        record_key_user(&key, lock.key);
        if (span_has(&span, record_key(&key)))
            rc = key_lose(self, (slice_t){key.bytes + 1, key.size - 1}, others);
        if (rc)
            return rc;
    }
}

/* A rebuild makes an ordinary lease of a lock whose key is lost. Its holder may have ended it. */
static int token_lose(state_t *self, uint64_t token, bool *others) {
    lease_use_t use;
    const int rc = lease_load(self, token, &use);
    if (rc || use.lease.lock)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    return lock_lose(self, token, others);
}

static int keys_lose(state_t *self, const request_t *operation, bool *others) {
    deletion_t deletion;
    if (!request_deletion(operation, &deletion))
        return key_lose(self, operation->key, others);
    outcome_t outcome = {};
    request_t unfenced = *operation;
    unfenced.has_fence = false;
    if (operation->method == METHOD_LEASE_REVOKE)
        return lease_revoke_apply(self, &unfenced, &outcome);
    const int rc = locks_lose(self, &deletion, others);
    return rc ? rc : tree_delete(self, &unfenced, &outcome);
}

/* It costs nothing, so that it makes none of the entry's later commands exceed the budget. */
int state_keys_lose(state_t *self, const request_t *operation, bool *others) {
    assert(self->applying);
    const uint64_t cost = self->budget.cost;
    const uint64_t token = operation->method == METHOD_UNLOCK ? operation->token
                           : operation->has_fence             ? operation->fence_token
                                                              : 0;
    int rc = token ? token_lose(self, token, others) : 0;
    if (rc == 0 && operation->method != METHOD_TXN)
        rc = keys_lose(self, operation, others);
    self->budget.cost = cost;
    return rc;
}
