/* room.c: see room.h. */
#include "actors/storage/room.h"

#include "actors/storage/internal.h"
#include "broker/base/minmax.h"

/* Trimming ends when it has freed nothing for the first time span, or after the second one. */
#define TRIM_QUIET_MS 2000u
#define TRIM_MOST_MS 60000u

/* The history counts on top, because its values may be in the log here, but not on the peer. */
uint64_t storage_room_needed(const storage_actor_t *self) {
    uint64_t history = state_history_status(self->state).bytes;
    uint64_t limit = storage_snapshot_history_bytes(self, true);
    return state_needed_bytes(self->state) + MIN_OF(history, limit);
}

static bool outdated(const storage_actor_t *self) {
    return self->state && self->room.applied != state_applied(self->state);
}

void storage_room_ran_out(storage_actor_t *self) {
    if (outdated(self))
        self->room = (room_t){.applied = state_applied(self->state)};
    self->room.ran_out = true;
}

bool storage_room_wanted(const storage_actor_t *self) {
    return self->options.volume_bytes && self->room.step != ROOM_KEEPING && !outdated(self);
}

/* ---- the history ---- */

static void trim_begin(storage_actor_t *self) {
    log_warning(self->log, "a snapshot does not fit beside the state: dropping the history");
    self->room.step = ROOM_TRIMMING;
    self->room.begun_ms = self->room.freed_ms = self->now_ms;
    state_touch(self->state); /* a flush trims the history and compacts the log */
    storage_dirty(self, self->now_ms);
}

/* Returns true when trimming has ended. */
static bool trim_follow(storage_actor_t *self, uint64_t free_bytes) {
    room_t *room = &self->room;
    if (flush_pending(&self->flush) || free_bytes > room->free_bytes)
        room->freed_ms = self->now_ms;
    room->free_bytes = free_bytes;
    if (self->now_ms < MIN_OF(room->freed_ms + TRIM_QUIET_MS, room->begun_ms + TRIM_MOST_MS))
        return false;
    room->step = ROOM_TRIMMED;
    room->ran_out = false;
    return true;
}

/* ---- the state ---- */

/* The next start removes the old directory, as it does after a snapshot was installed. */
static void state_discard(storage_actor_t *self) {
    log_warning(self->log, "a snapshot does not fit beside the state: deleting the state, because "
                           "a quorum of the other nodes has a newer one");
    (void) space_release_all(&self->space, 0);
    int rc = home_state_discard(self->options.fs, self->home, self->current.number);
    self->fatal = rc && rc != DRAX_ENOSPC ? rc : STORAGE_RESTART;
}

/* A transfer also needs room for LevelDB's log and for its compactions. */
static bool fits_surely(const storage_actor_t *self, uint64_t needed_bytes, uint64_t free_bytes) {
    uint64_t working =
        MIN_OF(needed_bytes, needed_bytes / 4 + WORKING_BUFFERS * self->sizes.buffer);
    return needed_bytes + working <= free_bytes;
}

bool storage_room_make(storage_actor_t *self, uint64_t needed_bytes) {
    const fs_t *fs = self->options.fs;
    uint64_t free_bytes = 0;
    if (!self->room.ran_out || storage_state_wanted(self) || outdated(self) ||
        fs->space(fs->self, self->home, &free_bytes) != 0)
        return true;
    if (needed_bytes) /* a leader gives no figure while its quorum depends on this node */
        self->room.needed_bytes = needed_bytes;
    if (self->room.step == ROOM_TRIMMING) /* an operator may have freed space meanwhile */
        return trim_follow(self, free_bytes) ||
               fits_surely(self, self->room.needed_bytes, free_bytes);
    if (fits_surely(self, needed_bytes, free_bytes)) /* also if the leader permits nothing */
        return true;
    /* Without the old state the reserve is smaller, which provides the working space. */
    uint64_t lacking = needed_bytes - MIN_OF(needed_bytes, free_bytes);
    uint64_t state_bytes = state_disk_bytes(self->state);
    uint64_t first = journal_first_index(self->journal);
    if (self->room.step == ROOM_KEEPING) {
        if (lacking > state_bytes + journal_bytes_from(self->journal, first))
            return true;
        trim_begin(self);
    } else {
        if (lacking > state_bytes || first == 1) /* a whole log would create the state again */
            return true;
        state_discard(self);
    }
    return false;
}
