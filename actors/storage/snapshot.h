/* snapshot.h: sending snapshots to peers (snapshot.c) and to clients (backup.c). */
#ifndef DRAX_ACTORS_STORAGE_SNAPSHOT_H
#define DRAX_ACTORS_STORAGE_SNAPSHOT_H

#include "actors/storage/long_read.h"
#include "actors/storage/storage_actor.h"

#define BACKUP_PEER 0u     /* stands for a client in a snapshot's session */
#define BACKUP_SESSIONS 4u /* the snapshots that clients can fetch at the same time */
#define ALL_SESSIONS (SNAPSHOT_SESSIONS + BACKUP_SESSIONS)

typedef struct snapshot_session {
    uint64_t id; /* 0: free */
    uint64_t peer;
    state_snapshot_t *snapshot;
    long_read_t read;
    bool complete; /* the last chunk was read; it may be asked for again */
    uint64_t opened_ms, used_ms;
    uint64_t chunk_count; /* 0 until the last chunk was built */
} snapshot_session_t;

typedef struct snapshot_sessions {
    snapshot_session_t slots[ALL_SESSIONS]; /* those of peers, then those of clients */
    uint64_t opened_count;
} snapshot_sessions_t;

/* Reads a chunk of the snapshot that `wanted` names, or of a new one (session 0), whose receiver is
 * `wanted->peer`: one at a time, except for BACKUP_PEER. DRAX_ENOTFOUND: there is no such snapshot
 * any more. DRAX_EINVAL: that chunk is not next. DRAX_EAGAIN: nothing is flushed yet, or other
 * peers have all sessions. Others: it cannot be read. A new snapshot has `history_bytes` of the
 * history, or the usual amount if that is 0. */
int storage_snapshot_read(storage_actor_t *self, message_snapshot_t *out,
                          const message_snapshot_t *wanted, uint64_t history_bytes,
                          uint64_t now_ms);
/* The revision of the snapshot `session`; 0: there is none. */
uint64_t storage_snapshot_revision(const storage_actor_t *self, uint64_t session);
void storage_snapshot_fetch(storage_actor_t *self, const message_t *message, uint64_t now_ms);

/* Appends to `out` the outcome of a request for a chunk. Not 0: storage cannot go on. */
int storage_backup_answer(storage_actor_t *self, const request_t *request, uint64_t now_ms,
                          buffer_t *out);

#endif
