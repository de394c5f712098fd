/* retention.h: how much of the log and of the history is kept, and reading old entries. */
#ifndef DRAX_ACTORS_STORAGE_RETENTION_H
#define DRAX_ACTORS_STORAGE_RETENTION_H

#include "actors/storage/storage_actor.h"
#include "store/state/state.h"

/* Entries that were fetched for a follower stay for one to two such periods, while the journal is
 * no larger than this multiple of what it usually keeps. */
#define STORAGE_FETCHED_MS 3000u
#define STORAGE_FETCHED_KEEP_FACTOR 8u
/* History copied out of a log that is too long, with one flush. */
#define STORAGE_SETTLE_BYTES (4u << 20)

typedef struct storage_fetched {
    uint64_t period, index; /* index 0: none */
} storage_fetched_t;

typedef struct retention {
    storage_fetched_t fetched[2];
    uint64_t members_index; /* at which this actor last saved the file `members`; 0: it has not */
    bool lacked_room;       /* the last compaction of the log failed for lack of space */
    entries_t run;          /* entries that were read ahead from the journal */
} retention_t;

static inline bool retention_lacked_room(const retention_t *self) {
    return self->lacked_room;
}

/* Gives `keep_bytes` and `keep_revisions` their defaults, and fits them to the quota. */
void storage_retention_settle(storage_options_t *options);
/* Tells a state that was just opened how much history to keep. */
void storage_history_set(storage_actor_t *self);
/* Fits the history to the space that is left, and reports on it. `time_ms` is cluster time. */
void storage_history_fit(storage_actor_t *self, uint64_t time_ms);
/* How much history a snapshot has, for a peer or for a backup. */
uint64_t storage_snapshot_history_bytes(const storage_actor_t *self, bool for_peer);
/* Makes the file `members` durable at the index `dropped` or a later one. Call this before the
 * journal drops the entries up to that index, which must have been applied. */
void storage_members_keep(storage_actor_t *self, uint64_t dropped);
/* As journal_used_release, but the log keeps the file for its next segment if the reserve is too
 * small to replace it. */
int storage_used_release(storage_actor_t *self);
/* Drops the journal's segments that end at or before `upto`. Errors as of journal_compact. */
[[nodiscard]] int storage_log_drop(storage_actor_t *self, uint64_t upto);
void storage_fetch(storage_actor_t *self, const message_t *message);
[[nodiscard]] int storage_compact(storage_actor_t *self);
int storage_history_settle(storage_actor_t *self, const history_source_t *source);
/* Whether further flushes are needed before the history lets go of the oldest entries. */
bool storage_history_unsettled(const storage_actor_t *self);
/* Implements `entry` of history_source_t, and reads ahead in the journal. */
int storage_entry_find(void *hint, uint64_t index, slice_t *payload);
/* Frees the entries that were read ahead. */
void storage_entries_release(storage_actor_t *self);

#endif
