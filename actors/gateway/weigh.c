/* weigh.c: deletions of directories, and of leases with their keys, which may be large: then each
 * node counts the keys before the deletion goes into the log, so that it holds nobody up there.
 *
 * Storage is asked until it is ready. Of a large deletion a command of the gateway's own tells the
 * other nodes. Later writes of the same client wait behind, as they are applied in the order sent;
 * those of others go on.
 *
 * Invariants
 *  1. What waits here is in no log yet.
 *  2. A client's items are in the order in which they came, and each is behind a deletion or one.
 *  3. Nothing waits longer than GATEWAY_WEIGH_MS, nor while there is no leader.
 */
#include <stdlib.h>

#include "actors/gateway/internal.h"
#include "broker/limits.h"

typedef struct weighed {
    uint64_t token;
    account_t *account;
    payload_t *command;
    uint64_t received_ms, ask_ms, announce_ms;
    bool deletion; /* else it waits for one */
    bool ready;
    struct weighed *next;
} weighed_t;

static void weighed_free(weighed_t *item) {
    payload_unref(&item->command);
    free(item);
}

static weighed_t *weighed_new(uint64_t token, account_t *account, slice_t command,
                              uint64_t now_ms) {
    weighed_t *item = calloc(1, sizeof *item);
    if (!item)
        return NULL;
    item->token = token;
    item->account = account;
    item->received_ms = item->ask_ms = now_ms;
    item->command = payload_copy(command.data, command.size);
    if (item->command)
        return item;
    weighed_free(item);
    return NULL;
}

void gateway_weigh(gateway_actor_t *self, uint64_t token, method_t method, slice_t command,
                   uint64_t now_ms) {
    account_t *account = pendings_find(self->pendings, token)->account;
    bool deletion = method == METHOD_DELETE_TREE || method == METHOD_LEASE_REVOKE;
    weighed_t *item =
        deletion || account->weighed ? weighed_new(token, account, command, now_ms) : NULL;
    if (!item) {
        gateway_write(self, token, command, now_ms);
        return;
    }
    item->deletion = deletion;
    account->weighed++;
    *self->weighed_last = item;
    self->weighed_last = &item->next;
}

/* ---- asking ---- */

static void storage_ask(gateway_actor_t *self, weighed_t *item, uint64_t now_ms) {
    message_t message = {.kind = MESSAGE_QUERY};
    item->ask_ms = now_ms + GATEWAY_READ_REPEAT_MS;
    buffer_reset(&self->scratch);
    batch_begin(&self->scratch, 1);
    batch_add(&self->scratch, item->token, payload_slice(item->command));
    message.batch.payload = buffer_take(&self->scratch);
    if (message.batch.payload)
        self->post->local(self->post->self, ACTOR_STORAGE, &message);
}

/* The other nodes are to count as well. */
static void announce(gateway_actor_t *self, weighed_t *item) {
    request_t request;
    rpc_error_t error;
    if (self->now_ms < item->announce_ms ||
        command_decode(payload_slice(item->command), &request, &error) != 0)
        return;
    item->announce_ms = self->now_ms + GATEWAY_ANNOUNCE_MS;
    const deletion_t deletion = {.lease = request.lease, .directory = request.key};
    buffer_reset(&self->scratch);
    weigh_write(&self->scratch, &deletion);
    if (!self->scratch.failed)
        gateway_write(self, GATEWAY_NO_TOKEN, (slice_t){self->scratch.data, self->scratch.size},
                      self->now_ms);
}

/* Takes the answer to the last question, if there is one. */
static void answer_take(gateway_actor_t *self, weighed_t *item, pending_t *pending) {
    if (pending->weight == WEIGHT_UNKNOWN)
        return;
    item->ready = pending->weight == WEIGHT_READY;
    item->ask_ms = self->now_ms + GATEWAY_WEIGH_AGAIN_MS;
    pending->weight = WEIGHT_UNKNOWN;
    if (!item->ready)
        announce(self, item);
}

/* ---- going on ---- */

static bool deletion_waits(const gateway_actor_t *self, const weighed_t *item, uint64_t now_ms) {
    return item->deletion && !item->ready && self->raft.leader && !self->stopping &&
           now_ms < item->received_ms + GATEWAY_WEIGH_MS;
}

static void item_release(gateway_actor_t *self, weighed_t *item) {
    account_t *account = item->account;
    if (pendings_find(self->pendings, item->token)) /* else it was cancelled */
        gateway_write_late(self, item->token, payload_slice(item->command), item->received_ms);
    account->weighed--;
    account_settle(self->pendings, account);
    weighed_free(item);
}

void gateway_weigh_turn(gateway_actor_t *self, uint64_t now_ms) {
    weighed_t **at = &self->weighed;
    bool released = false;
    for (weighed_t *item = self->weighed; item; item = item->next)
        item->account->held_up = false;
    while (*at) {
        weighed_t *item = *at;
        pending_t *pending = pendings_find(self->pendings, item->token);
        if (pending)
            answer_take(self, item, pending);
        bool waits = deletion_waits(self, item, now_ms);
        if (waits && now_ms >= item->ask_ms)
            storage_ask(self, item, now_ms);
        item->account->held_up = item->account->held_up || waits;
        if (item->account->held_up) {
            at = &item->next;
        } else {
            *at = item->next;
            item_release(self, item);
            released = true;
        }
    }
    self->weighed_last = at;
    if (released)
        self->open = NULL; /* what comes later has more time */
}

uint64_t gateway_weigh_deadline(const gateway_actor_t *self) {
    uint64_t at = UINT64_MAX;
    for (const weighed_t *item = self->weighed; item; item = item->next) {
        uint64_t over_ms = item->received_ms + GATEWAY_WEIGH_MS;
        bool asks = item->deletion && !item->ready && item->ask_ms < over_ms;
        uint64_t next_ms = asks ? item->ask_ms : over_ms;
        at = next_ms < at ? next_ms : at;
    }
    return at;
}

void gateway_weigh_free(gateway_actor_t *self) {
    while (self->weighed) {
        weighed_t *next = self->weighed->next;
        weighed_free(self->weighed);
        self->weighed = next;
    }
}
