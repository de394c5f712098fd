/* room.h: makes room for a snapshot that does not fit beside this node's state.
 *
 * The leader's figure for a snapshot's size is an upper estimate, so only a transfer that has run
 * out of space proves that both states do not fit. After each such transfer, the node takes one
 * step:
 *
 *   ROOM_KEEPING -> ROOM_TRIMMING   It gives up its history, and refuses transfers until the space
 *                -> ROOM_TRIMMED    has come back.
 *   ROOM_TRIMMED -> a restart       It deletes its state. The state is then lost (recover.c), so
 *                                   the node keeps its identity, its vote and its log.
 *
 * Invariants
 *  1. A step is taken only if the new state alone would fit, and if the leader has just reported a
 *     sound quorum of other voters (actors/raft/sound.c).
 *  2. A damaged state is never deleted here (damage.h).
 *  3. CURRENT names another directory before the first file is deleted, so a power failure leaves
 *     the whole state or none.
 */
#ifndef DRAX_ACTORS_STORAGE_ROOM_H
#define DRAX_ACTORS_STORAGE_ROOM_H

#include "actors/storage/storage_actor.h"

typedef enum { ROOM_KEEPING, ROOM_TRIMMING, ROOM_TRIMMED } room_step_t;

typedef struct room {
    room_step_t step;
    bool ran_out;                /* a transfer has run out of space since the last step */
    uint64_t applied;            /* all of this is void once the state has left this index */
    uint64_t free_bytes;         /* at the last attempt */
    uint64_t needed_bytes;       /* the leader's latest figure */
    uint64_t begun_ms, freed_ms; /* when trimming began, and when it last made progress */
} room_t;

/* On the sender: about the most disk space that a snapshot of this state takes on a peer. */
uint64_t storage_room_needed(const storage_actor_t *self);

/* Reports that a transfer has failed with DRAX_ENOSPC. */
void storage_room_ran_out(storage_actor_t *self);
/* Call this before a transfer begins, when nothing is staged. `needed_bytes` is `state_bytes` of
 * its first chunk. Returns false if the transfer must be refused, because room is being made. */
bool storage_room_make(storage_actor_t *self, uint64_t needed_bytes);
/* Whether the history and the log must shrink as if the disk were full. */
bool storage_room_wanted(const storage_actor_t *self);

#endif
