/* weigh.c: deletions of directories, and of leases with their keys, which may be large: then each
 * node counts the keys before the deletion goes into the log, so that it holds nobody up there.
 *
 * Storage is asked until it is ready. Of a large deletion a command of the gateway's own tells the
 * other nodes. Meanwhile the deletion waits in order.c.
 *
 * Invariant: no deletion waits for this longer than GATEWAY_WEIGH_MS, nor while there is no leader.
 */
#include "actors/gateway/internal.h"

static void storage_ask(gateway_actor_t *self, weighing_t *weighing) {
    message_t message = {.kind = MESSAGE_QUERY};
    weighing->ask_ms = self->now_ms + GATEWAY_READ_REPEAT_MS;
    buffer_reset(&self->scratch);
    batch_begin(&self->scratch, 1);
    batch_add(&self->scratch, weighing->token, payload_slice(weighing->command));
    message.batch.payload = buffer_take(&self->scratch);
    if (message.batch.payload)
        self->post->local(self->post->self, ACTOR_STORAGE, &message);
}

/* The other nodes are to count as well. */
static void announce(gateway_actor_t *self, weighing_t *weighing) {
    request_t request;
    rpc_error_t error;
    if (self->now_ms < weighing->announce_ms ||
        command_decode(payload_slice(weighing->command), &request, &error) != 0)
        return;
    weighing->announce_ms = self->now_ms + GATEWAY_ANNOUNCE_MS;
    const deletion_t deletion = {.lease = request.lease, .directory = request.key};
    buffer_reset(&self->scratch);
    weigh_write(&self->scratch, &deletion);
    if (!self->scratch.failed)
        gateway_write(self, GATEWAY_NO_TOKEN, (slice_t){self->scratch.data, self->scratch.size},
                      self->now_ms);
}

static bool may_wait(const gateway_actor_t *self, const weighing_t *weighing) {
    return self->raft.leader && !self->stopping && self->now_ms < weighing->over_ms;
}

void gateway_weigh_begin(gateway_actor_t *self, weighing_t *weighing, uint64_t token,
                         const payload_t *command, uint64_t received_ms) {
    *weighing =
        (weighing_t){.token = token, .command = command, .over_ms = received_ms + GATEWAY_WEIGH_MS};
    if (may_wait(self, weighing))
        storage_ask(self, weighing);
}

bool gateway_weigh_waits(gateway_actor_t *self, weighing_t *weighing, pending_t *pending) {
    if (pending->weight == WEIGHT_READY || !may_wait(self, weighing))
        return false;
    if (pending->weight == WEIGHT_LARGE) {
        pending->weight = WEIGHT_UNKNOWN;
        weighing->ask_ms = self->now_ms + GATEWAY_WEIGH_AGAIN_MS;
        announce(self, weighing);
    }
    if (self->now_ms >= weighing->ask_ms)
        storage_ask(self, weighing);
    return true;
}

uint64_t gateway_weigh_deadline(const weighing_t *weighing) {
    return weighing->ask_ms < weighing->over_ms ? weighing->ask_ms : weighing->over_ms;
}
