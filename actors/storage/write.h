/* write.h: raft's writes, which are appended to the journal, synced and acknowledged. */
#ifndef DRAX_ACTORS_STORAGE_WRITE_H
#define DRAX_ACTORS_STORAGE_WRITE_H

#include "actors/storage/storage_actor.h"

/* A sync that takes this long is logged, but at most one in each period. */
#define STORAGE_SLOW_SYNC_MS 1000u
#define STORAGE_SLOW_SYNC_PERIOD_MS 5000u
/* After this many syncs in a row that took this long, or after one slow sync, the sync thread takes
 * over. For a faster sync, waking that thread would cost more than it gains. */
#define STORAGE_LONG_SYNCS 4u
#define STORAGE_LONG_SYNC_MS 2u
/* So much later raft hears of a write that was acknowledged from here; at once after so many bytes,
 * because raft keeps the entries in memory until then. */
#define STORAGE_WRITTEN_MS 25u
#define STORAGE_WRITTEN_BYTES (1u << 20)

typedef struct write_item {
    message_t message; /* WRITE */
    struct write_item *next;
} write_item_t;

typedef enum {
    SYNC_IDLE,    /* all that was appended is durable */
    SYNC_RUNNING, /* the job owns `code` and `ended_ms` */
    SYNC_ENDED,   /* the journal may be compacted, and the next turn takes the result */
    SYNC_FAILED   /* for good */
} sync_stage_t;

/* One sync of the journal, and what waits for its end. */
typedef struct log_sync {
    worker_job_t job;
    sync_stage_t stage;
    uint64_t seq;          /* of its last write */
    uint64_t commit_limit; /* until it has ended, the commit index counts only up to here */
    message_ack_t ack;
    bool has_hard_state;
    size_t bytes;                /* of its entries */
    uint64_t began_ms, ended_ms; /* with its appends */
    uint64_t overdue_ms;         /* from then on, storage waits for it */
    int code;
} log_sync_t;

typedef struct writes {
    log_sync_t sync;
    write_item_t *first, *last;         /* `last` is undefined while there are none */
    uint64_t seq_received, seq_durable; /* since raft's OPEN */
    bool blocked; /* the first write found no room, and is repeated at `retry_ms` */
    uint64_t retry_ms;
    message_ack_t acked;                 /* the last one that was sent since WRITTEN */
    uint64_t connected, connected_index; /* to this leader, by the membership of that index */
    uint64_t written_ms;                 /* when WRITTEN is sent at the latest; 0: none is due */
    size_t written_bytes;                /* of the entries that raft has not heard of */
    uint64_t sync_ms;                    /* how long the last sync took, with its appends */
    uint64_t long_syncs;                 /* in a row, of STORAGE_LONG_SYNC_MS or more */
    uint64_t sync_warn_ms;               /* no slow sync is logged before this time */
} writes_t;

static inline bool writes_waiting(const writes_t *self) {
    return self->first != NULL;
}

static inline bool writes_blocked(const writes_t *self) {
    return self->blocked;
}

/* Whether the journal has entries, a truncation or a vote that do not count as durable yet. */
static inline bool writes_unsynced(const writes_t *self) {
    return self->sync.stage != SYNC_IDLE;
}

static inline uint64_t writes_commit_limit(const writes_t *self) {
    return writes_unsynced(self) ? self->sync.commit_limit : UINT64_MAX;
}

static inline uint64_t writes_sync_ms(const writes_t *self) {
    return self->sync_ms;
}

void storage_write_receive(storage_actor_t *self, message_t *message);
[[nodiscard]] int storage_write_turn(storage_actor_t *self, uint64_t now_ms);
/* Takes the commit index of the first waiting write, which must exist, as far as it is valid
 * without the write. */
void storage_commit_synced(storage_actor_t *self);
/* Takes the result of a sync that has ended. Returns `fatal`. */
[[nodiscard]] int storage_sync_turn(storage_actor_t *self);
/* Waits for a running sync, and takes its result. Call this before resetting the journal or
 * recording its end. DRAX_EIO: the sync has failed, the journal is dead, and `fatal` is set. */
[[nodiscard]] int storage_sync_wait(storage_actor_t *self);
/* The same, but only for a sync that has run for SYNC_OVERDUE_MS. */
void storage_sync_overdue_wait(storage_actor_t *self, uint64_t now_ms);
/* Waits for a running sync, and drops the writes that are not appended yet. */
void storage_writes_clear(storage_actor_t *self);
/* The same for an actor that ends. It still waits and notes the sync, but acknowledges nothing. */
void storage_writes_close(storage_actor_t *self);
/* Sends WRITTEN, if it is due. */
void storage_written_turn(storage_actor_t *self, uint64_t now_ms);
uint64_t storage_write_deadline(const storage_actor_t *self);

#endif
