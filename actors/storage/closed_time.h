/* closed_time.h: lets TTLs run while an embedded store without ports is closed.
 *
 * Owns: the file run/clock, which says how far the boot clock (CLOCK_BOOTTIME) has at most been
 * ahead of the cluster time. A start resumes at the boot clock minus that lead. It then catches up:
 * storage is not ready, and the gateway does not start, until the overdue keys and leases are gone.
 *
 *   run/clock = "drax-clock" 6*"\0" lead seal       8 bytes each, in this machine's byte order
 *   seal      = XXH3(boot_clock_id cluster term lead)
 *
 * Invariants
 *  1. The lead covers an entry before that entry reaches the journal. The cluster time stands still
 *     while the process is stopped, so an older lead would end later keys early.
 *  2. The file counts only in the boot, the directory and the Raft term for which it was written.
 *     So it needs no sync. Every run that does not update it, such as one of draxd or of an earlier
 *     release, begins a new term before it writes.
 */
#ifndef DRAX_ACTORS_STORAGE_CLOSED_TIME_H
#define DRAX_ACTORS_STORAGE_CLOSED_TIME_H

#include "actors/storage/storage_actor.h"

#define CLOSED_TIME_FILE "run/clock"
/* A catch-up is given up after this many looks without progress. They are counted instead of timed,
 * because the process may be stopped meanwhile. */
#define CATCH_UP_LOOKS 40U
#define CATCH_UP_LOOK_MS 50U

/* All zeros if closed time does not count. */
typedef struct closed_time {
    bool has_lead;
    int64_t lead_ms;
    uint64_t term; /* of the file */

    uint64_t resume_ms; /* the cluster time at the start; 0 once storage has caught up */
    uint64_t look_ms;   /* when the next look is due */
    uint64_t progress;  /* at the last look */
    unsigned idle_looks;
} closed_time_t;

static inline uint64_t closed_time_resume_ms(const closed_time_t *self) {
    return self->resume_ms;
}

static inline bool closed_time_catches_up(const closed_time_t *self) {
    return self->resume_ms != 0;
}

static inline uint64_t closed_time_deadline(const closed_time_t *self) {
    return self->resume_ms && self->look_ms ? self->look_ms : UINT64_MAX;
}

/* Reads the file, once the data directory is open. */
void storage_closed_time_open(storage_actor_t *self);
/* Call this before entries that are stamped up to `time_ms` reach the journal. */
void storage_closed_time_cover(storage_actor_t *self, uint64_t time_ms);
/* Follows the term, and ends the catch-up. */
void storage_closed_time_turn(storage_actor_t *self, uint64_t now_ms);

#endif
