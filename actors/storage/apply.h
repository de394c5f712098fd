/* apply.h: the commit index, and applying committed entries to the state. */
#ifndef DRAX_ACTORS_STORAGE_APPLY_H
#define DRAX_ACTORS_STORAGE_APPLY_H

#include "actors/storage/storage_actor.h"
#include "store/journal/commit_note.h"

/* Committed work done in one turn, so that a turn stays short. */
#define STORAGE_APPLY_BYTES (2u << 20)
#define STORAGE_APPLY_ENTRIES 256u
/* The gateway is waited for with the first entries, and the results in them, after an OPEN. */
#define STORAGE_GATEWAY_MS 500u
/* Looked at in one turn, where keys were deleted. */
#define STORAGE_CLEAR_RECORDS 128u
/* For so long after a write or a query, more are expected. */
#define STORAGE_IN_USE_MS 50u
#define STORAGE_SETTLE_MS 3000u

typedef struct apply {
    uint64_t commit;
    commit_note_t *note;   /* NULL: it could not be created */
    bool skipping;         /* the last note found no space */
    uint64_t settle_index; /* the journal's end at the start, which may have been applied before */
    uint64_t settle_ms; /* without a leader, the node is settled at this time; 0: it is settled */
    uint64_t settle_floor; /* but not before it has applied this index, which the note had */
    bool was_listed;       /* it has applied a membership that lists this node */
    uint32_t behind;       /* turns in a row that left committed entries to be applied */
    uint64_t clear_ms;     /* when clearing continues; 0: it does not pause */
} apply_t;

/* The last entry that may have been applied before this start. */
static inline uint64_t apply_settle_index(const apply_t *self) {
    return self->settle_index;
}

/* False while a restarted node may not have applied all that it had before. Reads without a quorum
 * wait meanwhile, so that the revision does not go back. */
static inline bool apply_settled(const apply_t *self) {
    return !self->settle_ms;
}

static inline bool apply_was_listed(const apply_t *self) {
    return self->was_listed;
}

static inline uint32_t apply_turns_behind(const apply_t *self) {
    return self->behind;
}

/* Call this once the journal and the state have been recovered. */
void storage_apply_open(storage_actor_t *self);
/* The part of that which a new data directory needs: opens the note of the commit index. */
void storage_commit_open(storage_actor_t *self);
/* Continues from a state that has replaced the old one. */
void storage_apply_reset(storage_actor_t *self);
void storage_apply_close(storage_actor_t *self);

void storage_commit_raise(storage_actor_t *self, uint64_t commit);
/* The last index that is both committed and in the journal. */
uint64_t storage_committed(const storage_actor_t *self);

int storage_apply_turn(storage_actor_t *self, uint64_t now_ms);
void storage_settle_turn(storage_actor_t *self, uint64_t now_ms);
/* Removes the records that large deletions have left. */
void storage_clear_turn(storage_actor_t *self, uint64_t now_ms);
/* Counts ahead what is about to be deleted. */
void storage_precount_turn(storage_actor_t *self);
uint64_t storage_apply_deadline(const storage_actor_t *self, uint64_t now_ms);

#endif
