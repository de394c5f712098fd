/* loss.h: what the disk has lost of the data that it had synced. */
#ifndef DRAX_ACTORS_STORAGE_REPAIR_LOSS_H
#define DRAX_ACTORS_STORAGE_REPAIR_LOSS_H

#include "actors/storage/repair/witness.h"
#include "actors/storage/storage_actor.h"
#include "store/journal/sync_note.h"

typedef struct disk_loss {
    sync_note_t *synced; /* NULL: there is no log yet */
    witness_t *witness;  /* the same marks, outside the data directory; NULL: there is none */
    sync_mark_t mark;    /* as noted last */
    raft_doubt_t doubt;
    bool unrecorded; /* `doubt` must be durable, and is not yet */
    bool hot_copy;   /* this is the first start on a copy of a node that ran, and had no loss */
    bool skipping;   /* the last routine note found no space */
} disk_loss_t;

/* While this is true, nothing may be written to the log, so the node cannot vote. */
static inline bool loss_unrecorded(const disk_loss_t *self) {
    return self->unrecorded;
}

static inline raft_doubt_t loss_doubt(const disk_loss_t *self) {
    return self->doubt;
}

/* Opens the note of what was synced, and compares the journal with it, before anything is written
 * to it. `used`: the home is not just being made. Errors of the journal and of the note. */
int storage_loss_find(storage_actor_t *self, bool used);
/* Whether the log may lack what was synced, or have in its place what that had replaced. */
bool storage_loss_possible(const storage_actor_t *self);
/* Once the state has been recovered: whether the only fault is a note that is ahead of the journal,
 * in a copy of a running node. A copy may read the note later than the journal. */
bool storage_loss_from_copying(const storage_actor_t *self);
/* Gives those entries up, with a warning. Only for a node that has no peer to get them from. */
void storage_loss_excuse(storage_actor_t *self);
/* Logs what is lost and marks the log as damaged, once the state has been recovered. */
void storage_loss_conclude(storage_actor_t *self);
/* After each sync of the journal, before anybody hears of it. May set `fatal`. */
void storage_synced(storage_actor_t *self);
/* Closes the notes; after a clean stop, with a mark that says so. */
void storage_loss_close(storage_actor_t *self);
/* When raft's doubt has changed. The log must be synced, because the note also has its end. */
void storage_doubt_set(storage_actor_t *self, raft_doubt_t doubt);
/* Tries to make an unrecorded doubt durable. May set `fatal`. */
void storage_doubt_record(storage_actor_t *self);
/* Takes the result of writing a routine note to the file `name`, and returns it unless it is a lack
 * of space. That only sets `*skipping`, with one warning until a note succeeds again. */
int storage_note_check(const storage_actor_t *self, const char *name, int rc, bool *skipping);
/* Fills in what raft must know about it. */
void storage_loss_report(const storage_actor_t *self, message_opened_t *opened);

#endif
