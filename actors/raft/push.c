/* push.c: sends snapshots to peers.
 *
 * Owns: the chunks that were last sent to each peer, and which chunks it has requested. Must not
 * know: what the chunks contain.
 *
 * A peer requests several chunks at once. Storage can only continue from its last chunk, so it is
 * asked for one at a time, in order, and chunks that were lost with a connection are resent from
 * here. The last RAFT_PULL_CHUNKS are kept until the peer has been idle for SNAPSHOT_IDLE_MS.
 */
#include <string.h>

#include "actors/raft/internal.h"

static void push_end(push_t *self) {
    for (size_t i = 0; i < RAFT_PULL_CHUNKS; i++)
        message_clear(&self->sent[i]);
    memset(self, 0, sizeof *self);
}

void raft_pushes_end(raft_actor_t *self) {
    for (size_t i = 0; i < SNAPSHOT_SESSIONS; i++)
        push_end(&self->pushes[i]);
}

void raft_pushes_turn(raft_actor_t *self, uint64_t now_ms) {
    for (size_t i = 0; i < SNAPSHOT_SESSIONS; i++)
        if (self->pushes[i].peer && now_ms > self->pushes[i].used_ms + SNAPSHOT_IDLE_MS)
            push_end(&self->pushes[i]);
}

static push_t *push_find(raft_actor_t *self, uint64_t peer, uint64_t session) {
    for (size_t i = 0; i < SNAPSHOT_SESSIONS; i++)
        if (session && self->pushes[i].peer == peer && self->pushes[i].session == session)
            return &self->pushes[i];
    return NULL;
}

/* Reuses the slot of the peer's previous transfer, or else the slot that has been idle longest. */
static push_t *push_begin(raft_actor_t *self, uint64_t peer, uint64_t session) {
    push_t *slot = &self->pushes[0];
    for (size_t i = 0; i < SNAPSHOT_SESSIONS; i++) {
        push_t *push = &self->pushes[i];
        if (push->peer == peer) {
            slot = push;
            break;
        }
        if (push->used_ms < slot->used_ms)
            slot = push;
    }
    push_end(slot);
    slot->peer = peer;
    slot->session = session;
    return slot;
}

static void storage_ask(raft_actor_t *self, uint64_t peer, uint64_t session, uint64_t chunk) {
    message_t out = {.kind = MESSAGE_SNAPSHOT_FETCH,
                     .snapshot = {.peer = peer, .session = session, .chunk = chunk}};
    raft_actor_local(self, ACTOR_STORAGE, &out);
}

/* Sends a copy, because sending consumes a message. Without memory, the chunk counts as lost. */
static void chunk_send(raft_actor_t *self, uint64_t peer, const message_t *chunk) {
    message_t out = *chunk;
    out.config = NULL;
    out.snapshot.payload = payload_ref(chunk->snapshot.payload);
    if (message_config_set(&out, message_config(chunk)) == 0)
        raft_actor_peer(self, peer, &out);
    message_clear(&out);
}

void raft_push_fetch(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    const message_snapshot_t *wanted = &message->snapshot;
    push_t *push = push_find(self, message->from, wanted->session);
    if (!push) {
        storage_ask(self, message->from, wanted->session, wanted->chunk);
        return;
    }
    push->used_ms = now_ms;
    const message_t *sent = &push->sent[wanted->chunk % RAFT_PULL_CHUNKS];
    if (wanted->chunk < push->next) {
        if (sent->kind && sent->snapshot.chunk == wanted->chunk)
            chunk_send(self, push->peer, sent);
        else
            storage_ask(self, push->peer, push->session, wanted->chunk); /* no longer kept */
    } else if (!push->ended) {
        bool asked = push->wanted > push->next;
        if (push->wanted <= wanted->chunk)
            push->wanted = wanted->chunk + 1;
        if (!asked || wanted->chunk == push->next)
            storage_ask(self, push->peer, push->session, push->next);
    }
}

/* An oversized chunk replaces all other kept chunks, which bounds their memory. */
static void chunk_keep(push_t *self, message_t *message) {
    bool large = payload_size(message->snapshot.payload) > SNAPSHOT_CHUNK_BYTES;
    message_t *slot = &self->sent[message->snapshot.chunk % RAFT_PULL_CHUNKS];
    for (size_t i = 0; i < RAFT_PULL_CHUNKS; i++)
        if (large || &self->sent[i] == slot)
            message_clear(&self->sent[i]);
    if (large)
        memset(self->sent, 0, sizeof self->sent);
    *slot = *message;
    memset(message, 0, sizeof *message);
}

void raft_push_chunk(raft_actor_t *self, message_t *message, uint64_t now_ms) {
    const message_snapshot_t *chunk = &message->snapshot;
    uint64_t peer = chunk->peer, session = chunk->session;
    chunk_send(self, peer, message);
    push_t *push = push_find(self, peer, session);
    if (chunk->code) {
        if (push)
            push_end(push);
        return;
    }
    if (!push)
        push = push_begin(self, peer, session);
    push->used_ms = now_ms;
    push->next = chunk->chunk + 1;
    push->ended = chunk->last;
    chunk_keep(push, message);
    if (!push->ended && push->wanted > push->next)
        storage_ask(self, peer, session, push->next);
}
