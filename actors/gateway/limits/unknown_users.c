/* unknown_users.c: writes from public keys that are not in the gateway's roster of users.
 *
 * Such a write is not proposed, because every node would have to sync it only to refuse it. But the
 * roster may be out of date: the user may just have been added through another node. So the write
 * waits while a linearizable query asks storage whether a user has the public key.
 * Then it either gets storage's refusal or continues. A txn without writes is treated the same,
 * because it keeps its position among the writes.
 *
 * Invariant: the writes of a connection keep their order. While one of them waits here, all later
 * writes wait too, and they continue together.
 */
#include <assert.h>

#include "actors/gateway/writes.h"

bool gateway_write_needs_check(gateway_order_t *self, const envelope_t *envelope) {
    if (share_is_unknown_users(shares_find(pendings_shares(self->pendings), &envelope->sender)))
        return true;
    return pendings_has_unchecked(self->pendings, envelope);
}

/* It gets a new token, because storage may still answer the check under the old one. */
static void write_release(gateway_order_t *self, pending_t *pending) {
    assert(pending->request);
    payload_t *command = payload_ref(pending->request);
    if (pending->kind == METHOD_KIND_WRITE)
        payload_unref(&pending->request);
    uint64_t token = pendings_token_renew(self->pendings, pending);
    if (pending->lock)
        gateway_lock_token_set(pending, token);
    gateway_order(self, pending, payload_slice(command));
    payload_unref(&command);
}

void gateway_unknown_user_confirmed(gateway_order_t *self, account_t *account) {
    account->admitted = self->admitted = true;
}

void gateway_unknown_users_turn(gateway_order_t *self) {
    pending_t *next = NULL;
    for (pending_t *pending = pendings_oldest(self->pendings); pending && self->admitted;
         pending = next) {
        next = pendings_newer(pending);
        if (pending_is_unchecked(pending) && pending->account->admitted)
            write_release(self, pending);
    }
    self->admitted = false;
}
