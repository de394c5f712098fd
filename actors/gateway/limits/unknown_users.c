/* unknown_users.c: writes from public keys that are not in the gateway's roster of users.
 *
 * Such a write is not proposed, because every node would have to sync it only to refuse it. But the
 * roster may be out of date: the user may just have been added through another node. So the write
 * waits as a linearizable read that asks storage whether a user has the public key (senders.c).
 * Then it either gets storage's refusal or continues as a write. A txn without writes is treated
 * the same, because it keeps its position among the writes.
 *
 * Invariant: the writes of a connection keep their order. While one of them waits here, all later
 * writes wait too, and they continue together.
 */
#include <assert.h>

#include "actors/gateway/internal.h"
#include "broker/limits.h"

bool gateway_write_needs_check(gateway_actor_t *self, const envelope_t *envelope) {
    if (envelope->sender.kind != SENDER_USER)
        return false;
    if (share_is_unknown_users(shares_find(self->shares, &envelope->sender)))
        return true;
    return pendings_has_unchecked(self->pendings, envelope);
}

static void write_release(gateway_actor_t *self, pending_t *pending) {
    request_t request;
    rpc_error_t error;
    assert(pending->unchecked && pending->request);
    payload_t *command = payload_ref(pending->request);
    bool read = command_decode(payload_slice(command), &request, &error) == 0 &&
                request_kind(&request) == METHOD_KIND_READ;
    uint64_t token = pendings_checked(self->pendings, pending, !read);
    if (pending->lock)
        pending->lock->token = token;
    gateway_order(self, token, payload_slice(command), pending_received_ms(pending));
    payload_unref(&command);
}

void gateway_unknown_users_turn(gateway_actor_t *self) {
    pending_t *next = NULL;
    for (pending_t *pending = pendings_oldest(self->pendings); pending && self->admitted;
         pending = next) {
        next = pendings_newer(self->pendings, pending);
        if (pending->unchecked && pending->account->admitted)
            write_release(self, pending);
    }
    self->admitted = false;
}
