/* receive.h: the snapshot that is being received. */
#ifndef DRAX_ACTORS_STORAGE_RECEIVE_H
#define DRAX_ACTORS_STORAGE_RECEIVE_H

#include "actors/storage/storage_actor.h"
#include "store/state/state.h"

/* How often raft is told that a snapshot is wanted. */
#define STORAGE_ASK_MS 1000u

/* A received chunk, while the flusher has it. */
typedef struct staged_chunk {
    worker_job_t job;
    struct staging *staging;
    message_t message;
    int code;
} staged_chunk_t;

typedef enum {
    STAGING_NONE,
    STAGING_RECEIVING,
    STAGING_ENDED,   /* the last chunk was received, but is not stored yet */
    STAGING_FAILED,  /* it is dropped when the flusher has returned all chunks */
    STAGING_COMPLETE /* it is installed as soon as the flusher does not use the old state */
} staging_phase_t;

typedef struct staging {
    staging_phase_t phase;
    uint64_t asked_ms; /* when raft was last told that a snapshot is wanted */
    uint64_t session;
    uint64_t stored, received; /* counts of chunks; the flusher has those in between */
    uint64_t number;           /* of the state directory it goes to */
    state_staging_t *state;
    kv_t *kv;                /* complete, after the last chunk */
    uint64_t level;          /* the cluster version of `kv` */
    message_snapshot_t last; /* the latest chunk, without its payload */
    staged_chunk_t chunks[SNAPSHOT_WINDOW];
} staging_t;

static inline bool staging_active(const staging_t *self) {
    return self->phase != STAGING_NONE;
}

static inline bool staging_complete(const staging_t *self) {
    return self->phase == STAGING_COMPLETE;
}

void storage_snapshot_chunk(storage_actor_t *self, message_t *message);
int storage_receive_turn(storage_actor_t *self, uint64_t now_ms);
/* When raft is next told that a snapshot is wanted; UINT64_MAX: none is. */
uint64_t storage_ask_ms(const storage_actor_t *self);
/* Discards a snapshot that is being received, unless the flusher still has chunks of it. */
void storage_staging_drop(storage_actor_t *self);

#endif
