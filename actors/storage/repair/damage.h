/* damage.h: what storage knows about damage in its data directory, and what it does about it.
 *
 * Damage never ends the process. The response depends on which operation fails:
 *
 *   a read, a scrub or a snapshot fails    The node keeps serving what it can read, and asks the
 *                                          others for a snapshot, which replaces the state.
 *   records do not match the digest        Storage restarts inside its process, checks again, and
 *                                          does not serve that state any more (recover.c).
 *   an entry, a flush or a cleanup fails   Storage restarts inside its process and rebuilds the
 *                                          state (rebuild.c). If that is impossible or does not
 *                                          help, the node stalls: it applies nothing after the last
 *                                          good entry, and waits for a snapshot.
 *   the log cannot be read                 Storage restarts and repairs the log (log_repair.c).
 *
 * The file state/DAMAGE (home.h) carries the next step across the restart.
 *
 * Invariants
 *  1. A damaged state stays on disk until its replacement is installed.
 *  2. Restarts do not loop: a state is rebuilt again only after it got further than the last time,
 *     and a stalled node restarts only to stall at an earlier entry.
 *  3. HOME_STEP_CHECK stays in the note until the state has passed, or has been replaced.
 */
#ifndef DRAX_ACTORS_STORAGE_REPAIR_DAMAGE_H
#define DRAX_ACTORS_STORAGE_REPAIR_DAMAGE_H

#include "actors/storage/storage_actor.h"
#include "broker/error.h"
#include "store/home/home.h"
#include "store/state/state.h"

/* If a turn returns this, the actor is destroyed and created again in the same process. */
#define STORAGE_RESTART DRAX_EVACATED

/* What rebuilds have left out (lost_keys.c). */
typedef struct lost {
    buffer_t ranges;       /* of keys */
    uint64_t number;       /* of the newest damaged state directory, */
    size_t newest_at;      /* whose ranges begin here */
    uint64_t once_applied; /* that state had applied no later entry */
    state_doubt_t doubt;   /* of the entries up to that one */
    uint64_t revision;     /* a key with a later revision may once have had another one */
    bool unsaved;          /* the ranges or the doubt have grown */
} lost_t;

typedef struct damage {
    home_damage_t note;
    damage_kind_t found;     /* in the state that is open: DAMAGE_NONE or DAMAGE_UNREADABLE */
    damage_kind_t reported;  /* to raft, since its last OPEN */
    bool repaired;           /* a file was repaired since this start */
    bool rebuilt;            /* the state was rebuilt at this start */
    uint64_t stall_index;    /* in STORAGE_STALLED, no entry after it is applied */
    uint64_t snapshot_least; /* a snapshot with a lower index would stall again */
    bool log_damaged;        /* the log was damaged or lost entries, and is not repaired yet */
    uint64_t forgot_ms;      /* when the history in the damaged part was dropped; 0: not yet */
    bool data_lost;          /* a rebuild left something out, and nobody has accepted that yet */
    lost_t lost;
    /* The digest for whose lack the last state was set aside; index 0: there is none. */
    message_digest_t majority;
} damage_t;

/* Whether a state that replaces an outvoted one lacks the majority's digest too. */
static inline bool damage_differs_again(const damage_t *self, uint64_t index, uint64_t digest) {
    return index == self->majority.index && digest != self->majority.digest;
}

static inline bool damage_has_lost_data(const damage_t *self) {
    return self->data_lost;
}

/* Loads the note at startup, once the current state directory is known. */
void storage_damage_open(storage_actor_t *self);
void storage_damage_close(storage_actor_t *self);
/* Saves the next step for the current state directory. Fails with errors of the file system. */
[[nodiscard]] int storage_damage_note(storage_actor_t *self, home_step_t step);

/* Reports damage that a read has found. `rc` is DRAX_EUNSOUND or the error of a read. */
void storage_damage_found(storage_actor_t *self, int rc);
/* Handles a read that failed with `rc`. If that means damage, records it. For damage and for a lack
 * of descriptors or disk space, appends an UNAVAILABLE outcome to `out` (which may be NULL), and
 * returns 0. Any other `rc` is returned unchanged. */
int storage_read_failed(storage_actor_t *self, int rc, buffer_t *out);
/* Handles a turn that failed with DRAX_ECORRUPT. Returns STORAGE_RESTART, or an error if a restart
 * would not help. */
int storage_turn_failed(storage_actor_t *self);
/* Arranges for the next start to rebuild the state. Returns STORAGE_RESTART or a disk error. */
int storage_rebuild_order(storage_actor_t *self);
/* Stalls at the index in the note. */
void storage_stall(storage_actor_t *self);
/* The last index that may be applied. UINT64_MAX unless the node has stalled. */
uint64_t storage_apply_limit(const storage_actor_t *self);
/* The lowest index of a snapshot that would repair the state. */
uint64_t storage_snapshot_least(const storage_actor_t *self);

/* Reports a repair, in the log and in `status`; `how` ends the log line. */
void storage_repaired(storage_actor_t *self, const char *how);
/* Reports that the state has been replaced, or has proved to be undamaged. */
void storage_state_repaired(storage_actor_t *self, const char *how);
/* Whether the log is damaged, or lacks entries that it once had. */
bool storage_log_damaged(const storage_actor_t *self);
/* Whether the state is damaged or lost, so that a snapshot must replace it. */
bool storage_state_wanted(const storage_actor_t *self);
/* Whether the state is lost and no snapshot has arrived within STORAGE_SETTLE_MS. The gateway then
 * answers `status` with revision 0, because otherwise nobody would see the problem. */
bool storage_state_overdue(const storage_actor_t *self, uint64_t now_ms);
/* Tells raft what is wrong, if that has changed. */
void storage_damage_report(storage_actor_t *self);
/* Call this for each OPEN, because raft then knows of no damage. */
void storage_damage_report_again(storage_actor_t *self);
void storage_damage_figures(const storage_actor_t *self, stats_storage_t *figures);

#endif
