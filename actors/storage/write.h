/* write.h: raft's writes, which are appended to the journal, synced and acknowledged. */
#ifndef DRAX_ACTORS_STORAGE_WRITE_H
#define DRAX_ACTORS_STORAGE_WRITE_H

#include "actors/storage/storage_actor.h"

/* A sync that takes this long is logged, but at most one in each period. */
#define STORAGE_SLOW_SYNC_MS 1000u
#define STORAGE_SLOW_SYNC_PERIOD_MS 5000u
/* If this many syncs in a row took this long, the next one waits as long for the commit. A few such
 * syncs also occur on a fast disk, if the CPUs are busy. */
#define STORAGE_LINGER_SYNCS 32u
#define STORAGE_LINGER_MS 2u
/* The wait after a single sync of STORAGE_SLOW_SYNC_MS or more. The nodes finish such syncs far
 * apart, and a write that has to wait for one more of them is likely to time out. */
#define STORAGE_SLOW_LINGER_MS 250u
/* So much later raft hears of a write that was acknowledged from here; at once after so many bytes,
 * because raft keeps the entries in memory until then. */
#define STORAGE_WRITTEN_MS 25u
#define STORAGE_WRITTEN_BYTES (1u << 20)

typedef struct write_item {
    message_t message; /* WRITE */
    struct write_item *next;
} write_item_t;

typedef struct writes {
    write_item_t *first, *last;         /* `last` is undefined while there are none */
    uint64_t seq_received, seq_durable; /* since raft's OPEN */
    bool blocked; /* the first write found no room, and is repeated at `retry_ms` */
    uint64_t retry_ms;
    message_ack_t acked;                 /* the last one that was sent since WRITTEN */
    uint64_t connected, connected_index; /* to this leader, by the membership of that index */
    uint64_t written_ms;                 /* when WRITTEN is sent at the latest; 0: none is due */
    size_t written_bytes;                /* of the entries that raft has not heard of */
    uint64_t sync_ms;                    /* how long the last sync took, with its appends */
    uint64_t long_syncs;                 /* in a row, of STORAGE_LINGER_MS or more */
    uint64_t linger_ms;                  /* until when the next sync waits for the commit */
    uint64_t sync_warn_ms;               /* no slow sync is logged before this time */
} writes_t;

static inline bool writes_waiting(const writes_t *self) {
    return self->first != NULL;
}

static inline bool writes_blocked(const writes_t *self) {
    return self->blocked;
}

static inline uint64_t writes_sync_ms(const writes_t *self) {
    return self->sync_ms;
}

void storage_write_receive(storage_actor_t *self, message_t *message);
int storage_write_turn(storage_actor_t *self, uint64_t now_ms);
/* Takes the commit index of the first waiting write, which must exist, as far as it is valid
 * without the write. */
void storage_commit_synced(storage_actor_t *self);
void storage_writes_clear(storage_actor_t *self);
/* Sends WRITTEN, if it is due. */
void storage_written_turn(storage_actor_t *self, uint64_t now_ms);
uint64_t storage_write_deadline(const storage_actor_t *self);
bool storage_no_space(const storage_actor_t *self);

#endif
