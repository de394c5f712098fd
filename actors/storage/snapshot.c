/* snapshot.c: snapshots, pulled chunk by chunk through the raft actors of two nodes.
 *
 * Sending: a session is a view of the flushed state, and ends when it has been idle for
 * SNAPSHOT_IDLE_MS. It pins the entries that its history names until it has sent that history.
 * receive.c has the other side.
 */
#include <stdlib.h>
#include <string.h>

#include "actors/storage/internal.h"
#include "broker/base/minmax.h"

#define INSTALL_MS 5000u /* for a peer to install a snapshot, and to ask for the entries after it */

static void session_close(void *reader) {
    snapshot_session_t *session = reader;
    state_snapshot_close(&session->snapshot);
    memset(session, 0, sizeof *session);
}

static snapshot_session_t *session_find(storage_actor_t *self, uint64_t id, uint64_t peer) {
    for (size_t i = 0; i < ALL_SESSIONS; i++)
        if (self->sessions.slots[i].id == id && self->sessions.slots[i].peer == peer)
            return &self->sessions.slots[i];
    return NULL;
}

/* A complete session still pins the entries that its peer needs next. They matter only if much was
 * written during the transfer, so a short transfer keeps its place only briefly. */
static bool session_needed(const snapshot_session_t *self, uint64_t now_ms) {
    uint64_t kept_ms = MIN_OF(self->used_ms - self->opened_ms, INSTALL_MS);
    return self->id && (!self->chunk_count || now_ms < self->used_ms + kept_ms);
}

/* Where a new session for `peer` goes: the place of its earlier one, a free one (never used, so
 * idle longest), or that of the finished one idle longest. NULL: the peer has to ask again, because
 * peers that ended each other's transfers would never finish. */
static snapshot_session_t *session_place(storage_actor_t *self, uint64_t peer, uint64_t now_ms) {
    snapshot_session_t *place = NULL;
    for (size_t i = 0; i < SNAPSHOT_SESSIONS; i++) {
        snapshot_session_t *session = &self->sessions.slots[i];
        if (session->id && session->peer == peer)
            return session;
        if (!session_needed(session, now_ms) && (!place || session->used_ms < place->used_ms))
            place = session;
    }
    return place;
}

/* Likewise for a client. Clients have places of their own, so that they end no session of a peer.
 * A complete session is given up before one that is still being read. */
static snapshot_session_t *backup_place(storage_actor_t *self) {
    snapshot_session_t *place = &self->sessions.slots[SNAPSHOT_SESSIONS];
    for (size_t i = SNAPSHOT_SESSIONS; i < ALL_SESSIONS; i++) {
        snapshot_session_t *session = &self->sessions.slots[i];
        if (!session->id)
            return session;
        if (session->complete != place->complete ? session->complete
                                                 : session->used_ms < place->used_ms)
            place = session;
    }
    return place;
}

static int session_open(storage_actor_t *self, uint64_t peer, uint64_t now_ms,
                        snapshot_session_t **out) {
    if (!storage_has_state(self) || state_flushed(self->state) == 0)
        return DRAX_EAGAIN;
    if (peer != BACKUP_PEER && storage_lost_alone(self)) /* it would take the keys for absent */
        return DRAX_EAGAIN;
    snapshot_session_t *session =
        peer == BACKUP_PEER ? backup_place(self) : session_place(self, peer, now_ms);
    if (!session)
        return DRAX_EAGAIN;
    long_read_end(&session->read);
    history_source_t source = {self, storage_entry_find};
    int rc = state_snapshot_open(self->state, &session->snapshot);
    if (rc == 0 && peer == BACKUP_PEER)
        rc = state_snapshot_for_backup(session->snapshot);
    if (rc) {
        state_snapshot_close(&session->snapshot);
        return rc;
    }
    state_snapshot_history(session->snapshot, &source);
    state_snapshot_history_limit(session->snapshot,
                                 storage_snapshot_history_bytes(self, peer != BACKUP_PEER));
    session->id = (self->options.seed + ++self->sessions.opened_count) & LIMIT_INTEGER;
    session->id += !session->id;
    session->peer = peer;
    session->opened_ms = now_ms;
    long_read_begin(&self->long_reads, &session->read, session_close, session);
    session->read.for_peer = peer != BACKUP_PEER;
    session->read.log_pin = state_history_index(self->state) - 1;
    *out = session;
    return 0;
}

int storage_snapshot_read(storage_actor_t *self, message_snapshot_t *out,
                          const message_snapshot_t *wanted, uint64_t history_bytes,
                          uint64_t now_ms) {
    snapshot_session_t *session = NULL;
    if (wanted->session == 0) {
        int rc = session_open(self, wanted->peer, now_ms, &session);
        if (rc)
            return rc;
        if (history_bytes)
            state_snapshot_history_limit(session->snapshot, history_bytes);
        log_info(self->log, "sending a snapshot to=%s peer=%llu index=%llu",
                 wanted->peer ? "peer" : "client", (unsigned long long) wanted->peer,
                 (unsigned long long) state_snapshot_index(session->snapshot));
    } else {
        session = session_find(self, wanted->session, wanted->peer);
        if (!session)
            return DRAX_ENOTFOUND;
    }
    session->used_ms = now_ms;
    session->read.end_ms = now_ms + SNAPSHOT_IDLE_MS;
    out->session = session->id;
    out->index = state_snapshot_index(session->snapshot);
    out->snapshot_term = state_snapshot_term(session->snapshot);
    out->time_ms = state_snapshot_time_ms(session->snapshot);
    int rc = state_snapshot_read(session->snapshot, wanted->chunk, self->options.chunk_bytes,
                                 &out->payload, &out->last);
    if (!state_snapshot_history_left(session->snapshot))
        session->read.log_pin = UINT64_MAX;
    if (session->peer != BACKUP_PEER) /* a peer continues with the entries after the snapshot */
        session->read.log_pin = MIN_OF(session->read.log_pin, out->index);
    session->complete = rc == 0 && out->last;
    if (session->complete)
        session->chunk_count = wanted->chunk + 1;
    if (rc || state_snapshot_sound(session->snapshot))
        return rc;
    storage_damage_found(self, DRAX_EUNSOUND);
    payload_unref(&out->payload);
    return DRAX_EUNSOUND;
}

uint64_t storage_snapshot_revision(const storage_actor_t *self, uint64_t session) {
    for (size_t i = 0; i < ALL_SESSIONS; i++)
        if (session && self->sessions.slots[i].id == session)
            return state_snapshot_revision(self->sessions.slots[i].snapshot);
    return 0;
}

static int members_tell(storage_actor_t *self, message_t *chunk) {
    const snapshot_session_t *session =
        session_find(self, chunk->snapshot.session, chunk->snapshot.peer);
    chunk->snapshot.state_bytes = storage_room_needed(self);
    return message_config_set(chunk, state_snapshot_config(session->snapshot));
}

/* Raft asks ahead, without knowing which chunk is the last. */
static bool past_end(storage_actor_t *self, const message_snapshot_t *wanted) {
    const snapshot_session_t *session = session_find(self, wanted->session, wanted->peer);
    return session && session->chunk_count && wanted->chunk >= session->chunk_count;
}

void storage_snapshot_fetch(storage_actor_t *self, const message_t *message, uint64_t now_ms) {
    if (!self->opened || past_end(self, &message->snapshot))
        return;
    message_t out = {.kind = MESSAGE_SNAPSHOT_CHUNK};
    out.snapshot.peer = message->snapshot.peer;
    out.snapshot.chunk = message->snapshot.chunk;
    out.snapshot.code = storage_snapshot_read(self, &out.snapshot, &message->snapshot, 0, now_ms);
    if (out.snapshot.code == 0)
        out.snapshot.code = members_tell(self, &out);
    if (out.snapshot.code == DRAX_EIO || out.snapshot.code == DRAX_ECORRUPT)
        storage_damage_found(self, out.snapshot.code);
    if (out.snapshot.code)
        out.snapshot.session = message->snapshot.session;
    if (out.snapshot.code && out.snapshot.code != DRAX_EAGAIN) {
        log_warning(self->log, "cannot send a snapshot chunk peer=%llu chunk=%llu: %s",
                    (unsigned long long) message->snapshot.peer,
                    (unsigned long long) message->snapshot.chunk, error_text(out.snapshot.code));
    }
    self->post->local(self->post->self, ACTOR_RAFT, &out);
}
