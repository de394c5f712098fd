/* damage.h: what storage knows about damage in its data directory, and what it does about it.
 *
 * Damage never ends the process. What follows depends on what the damage stops:
 *
 *   a read, a scrub or a snapshot fails    The node goes on serving what it can read, and asks the
 *                                          leader for a snapshot, which replaces the state.
 *   an entry, a flush or a cleanup fails   Storage restarts inside its process and rebuilds the
 *                                          state (rebuild.c). If that is impossible or does not
 *                                          help, the node stalls: it applies nothing after the last
 *                                          good entry, and waits for a snapshot.
 *   the log cannot be read                 Storage restarts, and opens the log around the damage.
 *
 * The file state/DAMAGE (home.h) carries the next step across the restart.
 *
 * Invariants
 *  1. A damaged state stays on disk until its replacement is in force.
 *  2. Restarts do not loop: a state is rebuilt again only after it got further than the last time,
 *     and a stalled node restarts only to stall at an earlier entry.
 */
#ifndef DRAX_ACTORS_STORAGE_DAMAGE_H
#define DRAX_ACTORS_STORAGE_DAMAGE_H

#include "actors/storage/storage_actor.h"
#include "broker/error.h"
#include "store/home/home.h"

/* A turn that returns this has the actor made again in the same process. */
#define STORAGE_RESTART DRAX_EVACATED

typedef struct damage {
    home_damage_t note;
    damage_kind_t found; /* in the state that is open: DAMAGE_NONE, _UNSOUND or _UNREADABLE */
    damage_kind_t told;  /* to raft, since its last OPEN */
    bool rebuilt;        /* the state was rebuilt at this start */
    bool stalled;        /* nothing is flushed, and no entry after stall_index is applied */
    uint64_t stall_index;
    uint64_t snapshot_least; /* a snapshot with a lower index would stall again */
    uint64_t ask_pause_ms;   /* added to the time between two requests for a snapshot */
    bool log_damaged;        /* the log was damaged or lost entries, and is not whole again yet */
    uint64_t forgot_ms;      /* when the history in its damaged part was given up; 0: not yet */
    bool data_lost;          /* a rebuild left something out, and nobody has accepted that yet */
    buffer_t lost_keys;      /* the key ranges among it (lost_keys.c) */
} damage_t;

/* At a start, once the current state directory is known. */
void storage_damage_open(storage_actor_t *self);
/* Saves the next step for the current state directory. Errors of the file system. */
int storage_damage_note(storage_actor_t *self, home_step_t step);

/* The state has damage that does not stop the node. `rc`: DRAX_EUNSOUND, or a read's error. */
void storage_damage_found(storage_actor_t *self, int rc);
/* A read failed with `rc`. If that means damage, it is noted, an UNAVAILABLE outcome is appended to
 * `out` (which may be NULL), and the result is 0. Any other `rc` is returned as it is. */
int storage_read_failed(storage_actor_t *self, int rc, buffer_t *out);
/* A turn failed with DRAX_ECORRUPT. Returns STORAGE_RESTART, or an error if that would not help. */
int storage_turn_failed(storage_actor_t *self);
/* Has the state rebuilt by the next start. Returns STORAGE_RESTART or an error of the disk. */
int storage_rebuild_order(storage_actor_t *self);
/* Stalls at the index in the note. */
void storage_stall(storage_actor_t *self);

/* Reports a repair, in the log and in `status`; `how` ends the log line. */
void storage_repaired(storage_actor_t *self, const char *how);
/* The state has been replaced, or has proved to be whole: it is not damaged any more. */
void storage_state_repaired(storage_actor_t *self, const char *how);
/* Is the state damaged or lost, so that a snapshot is to replace it? */
bool storage_state_wanted(const storage_actor_t *self);
/* Is the state lost, and has no snapshot come within STORAGE_SETTLE_MS? Then the gateway answers
 * `status`, with revision 0, because nobody would see the problem otherwise. */
bool storage_state_overdue(const storage_actor_t *self, uint64_t now_ms);
/* Tells raft what is wrong, if that has changed. */
void storage_damage_tell(storage_actor_t *self);

#endif
