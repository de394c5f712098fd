/* push.c: sends snapshots to peers.
 *
 * Owns: the chunks that were last sent to each peer, and which chunks it has requested. Must not
 * know: what the chunks contain.
 *
 * A peer requests several chunks at once. Storage can only continue from its last chunk, so it is
 * asked in order, and chunks that were lost with a connection are resent from here. The last
 * SNAPSHOT_WINDOW are kept until the peer has been idle for SNAPSHOT_IDLE_MS.
 */
#include <string.h>

#include "actors/raft/internal.h"
#include "broker/base/minmax.h"

/* Storage is asked for this many chunks at a time. Under load each of its turns waits for a sync of
 * the write-ahead log, so one chunk per turn would limit the transfer. */
#define CHUNKS_PER_TURN 4u

static void push_end(push_t *self) {
    for (size_t i = 0; i < SNAPSHOT_WINDOW; i++)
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

static bool sending(const push_t *self) {
    return self->peer && !self->ended;
}

/* Reuses the slot of the peer's previous transfer, or else the slot that has been idle longest. A
 * complete transfer gives way before one that has only stalled. */
static push_t *push_begin(raft_actor_t *self, uint64_t peer, uint64_t session) {
    push_t *slot = &self->pushes[0];
    for (size_t i = 0; i < SNAPSHOT_SESSIONS; i++) {
        push_t *push = &self->pushes[i];
        if (push->peer == peer) {
            slot = push;
            break;
        }
        if (sending(push) != sending(slot) ? sending(slot) : push->used_ms < slot->used_ms)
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

static void wanted_ask(raft_actor_t *self, push_t *push) {
    push->asked = MAX_OF(push->asked, push->next);
    while (!push->ended && push->asked < push->wanted && push->asked < push->next + CHUNKS_PER_TURN)
        storage_ask(self, push->peer, push->session, push->asked++);
}

static const message_t *chunk_kept(const push_t *self, uint64_t chunk) {
    const message_t *sent = &self->sent[chunk % SNAPSHOT_WINDOW];
    return sent->kind && sent->snapshot.chunk == chunk ? sent : NULL;
}

/* Sends a copy, because sending consumes a message. Without memory, the chunk counts as lost. */
static void chunk_send(raft_actor_t *self, uint64_t peer, const message_t *chunk, uint64_t now_ms) {
    message_t out = *chunk;
    out.config = NULL;
    out.snapshot.may_free_bytes =
        raft_sound_without(self, peer, now_ms) ? chunk->snapshot.state_bytes : 0;
    out.snapshot.state_bytes = 0; /* earlier releases would drop a message with this field */
    out.snapshot.payload = payload_ref(chunk->snapshot.payload);
    if (message_config_set(&out, message_config(chunk)) == 0)
        raft_actor_peer(self, peer, &out);
    message_clear(&out);
}

void raft_push_fetch(raft_actor_t *self, const message_t *message, uint64_t now_ms) {
    const message_snapshot_t *wanted = &message->snapshot;
    push_t *push = push_find(self, message->from, wanted->session);
    if (!push) {
        /* Storage continues a transfer that this actor has forgotten, or says that it has ended. */
        const bool trusted = self->digests.damage == DAMAGE_NONE && !self->digests.disputed;
        message_t refusal = {.kind = MESSAGE_SNAPSHOT_CHUNK, .snapshot.code = DRAX_EAGAIN};
        if (wanted->session || trusted || raft_role(self->core) == RAFT_LEADER)
            storage_ask(self, message->from, wanted->session, wanted->chunk);
        else
            raft_actor_peer(self, message->from, &refusal);
        return;
    }
    push->used_ms = now_ms;
    const message_t *kept = chunk_kept(push, wanted->chunk);
    if (kept) {
        chunk_send(self, push->peer, kept, now_ms);
    } else if (wanted->chunk < push->next) {
        storage_ask(self, push->peer, push->session, wanted->chunk);
    } else {
        if (wanted->chunk == push->next) /* an earlier request to storage may have been lost */
            push->asked = push->next;
        if (push->wanted <= wanted->chunk)
            push->wanted = wanted->chunk + 1;
        wanted_ask(self, push);
    }
}

/* An oversized chunk replaces all other kept chunks, which bounds their memory. */
static void chunk_keep(push_t *self, message_t *message) {
    bool large = payload_size(message->snapshot.payload) > SNAPSHOT_CHUNK_BYTES;
    message_t *slot = &self->sent[message->snapshot.chunk % SNAPSHOT_WINDOW];
    for (size_t i = 0; i < SNAPSHOT_WINDOW; i++)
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
    push_t *push = push_find(self, peer, session);
    if (push && chunk_kept(push, chunk->chunk))
        return; /* storage was slow, and so it was asked twice */
    chunk_send(self, peer, message, now_ms);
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
    wanted_ask(self, push);
}
