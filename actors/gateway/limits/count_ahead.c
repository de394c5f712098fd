/* count_ahead.c: delays a large deletion until its keys have been counted.
 *
 * Deleting a directory, a range or a lease requires a count of its keys. If that happened
 * while the entry is applied, all later entries would wait. So the gateway polls storage until it
 * has counted the keys in the background, and proposes an internal command that makes the other
 * nodes count them too. Meanwhile the deletion waits in order.c.
 *
 * Invariant: a deletion waits here for at most GATEWAY_COUNT_AHEAD_MS, and only while there is a
 * leader.
 */
#include <assert.h>

#include "actors/gateway/writes.h"
#include "broker/base/minmax.h"

static void storage_ask(gateway_order_t *self, counting_t *counting) {
    assert(self->node->raft.leader && self->node->now_ms < counting->deadline_ms);
    message_t message = {.kind = MESSAGE_QUERY};
    counting->ask_ms = self->node->now_ms + GATEWAY_READ_REPEAT_MS;
    buffer_reset(&self->scratch);
    batch_begin(&self->scratch, 1);
    batch_add(&self->scratch, counting->token, payload_slice(counting->command));
    message.query.payload = buffer_take(&self->scratch);
    if (message.query.payload)
        gateway_post(self->node, ACTOR_STORAGE, &message);
}

/* Proposes the command that makes the other nodes count the keys too. */
static void announce(gateway_order_t *self, counting_t *counting) {
    request_t request;
    rpc_error_t error;
    deletion_t deletion;
    if (self->node->now_ms < counting->announce_ms ||
        command_decode(payload_slice(counting->command), &request, &error) != 0 ||
        !request_deletion(&request, &deletion))
        return;
    counting->announce_ms = self->node->now_ms + GATEWAY_ANNOUNCE_MS;
    buffer_reset(&self->scratch);
    count_ahead_write(&self->scratch, &deletion);
    gateway_write(self->blocks, &self->scratch);
}

static bool may_wait(const gateway_order_t *self, const counting_t *counting) {
    return self->node->raft.leader && !self->node->stopping &&
           self->node->now_ms < counting->deadline_ms;
}

void gateway_count_ahead_begin(gateway_order_t *self, counting_t *counting, uint64_t token,
                               const payload_t *command, uint64_t received_ms) {
    assert(command);
    *counting = (counting_t){
        .token = token, .command = command, .deadline_ms = received_ms + GATEWAY_COUNT_AHEAD_MS};
    if (may_wait(self, counting))
        storage_ask(self, counting);
}

void gateway_count_ahead_answer(pending_t *pending, slice_t outcome) {
    unpack_t in = unpack_begin(outcome);
    pending->deletion = unpack_bool(&in) ? DELETION_READY : DELETION_LARGE;
}

bool gateway_count_ahead_waits(gateway_order_t *self, counting_t *counting, pending_t *pending) {
    assert(pendings_find(self->pendings, counting->token) == pending);
    if (pending->deletion == DELETION_READY || !may_wait(self, counting))
        return false;
    if (pending->deletion == DELETION_LARGE) {
        pending->deletion = DELETION_UNKNOWN;
        counting->ask_ms = self->node->now_ms + GATEWAY_COUNT_AHEAD_AGAIN_MS;
        announce(self, counting);
    }
    if (self->node->now_ms >= counting->ask_ms)
        storage_ask(self, counting);
    return true;
}

uint64_t gateway_count_ahead_deadline(const counting_t *counting) {
    return MIN_OF(counting->ask_ms, counting->deadline_ms);
}
