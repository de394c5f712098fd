/* damage.c: see damage.h. This file chooses the next step and reports it. Other files take the
 * steps. */
#include "actors/storage/repair/damage.h"

#include <assert.h>

#include "actors/storage/internal.h"

static int note_save(storage_actor_t *self) {
    int rc = home_damage_save(self->options.fs, self->home, &self->damage.note);
    if (rc == DRAX_ENOSPC && space_release_all(&self->space, 1))
        rc = home_damage_save(self->options.fs, self->home, &self->damage.note);
    if (rc)
        log_warning(self->log, "cannot write the file state/DAMAGE: %s", error_text(rc));
    return rc;
}

int storage_damage_note(storage_actor_t *self, home_step_t step) {
    self->damage.note.number = self->current.number;
    self->damage.note.step = step;
    return note_save(self);
}

void storage_damage_open(storage_actor_t *self) {
    home_damage_t *note = &self->damage.note;
    int rc = home_damage_load(self->options.fs, self->home, note);
    if (rc) /* a note that cannot be read may have asked for a check */
        *note = (home_damage_t){.number = self->current.number,
                                .step = rc == DRAX_ENOTFOUND ? HOME_STEP_NONE : HOME_STEP_CHECK};
    /* The node may have crashed after a repair and before reporting it. */
    if (note->step != HOME_STEP_NONE && note->number != self->current.number)
        storage_state_repaired(self, "the state was replaced");
}

void storage_damage_close(storage_actor_t *self) {
    buffer_free(&self->damage.lost.ranges);
}

/* ---- finding damage ---- */

static void damage_log(storage_actor_t *self, int rc) {
    char detail[LIMIT_PATH_BYTES + 128] = "";
    state_detail(self->state, detail, sizeof detail);
    const char *reason = rc == DRAX_ECORRUPT ? "its records contradict each other" : error_text(rc);
    log_error(self->log, "this node's state is damaged: %s", detail[0] ? detail : reason);
}

int storage_rebuild_order(storage_actor_t *self) {
    self->damage.note.index = state_applied(self->state);
    int rc = storage_damage_note(self, HOME_STEP_REBUILD);
    if (rc == 0)
        storage_applied_note(self);
    return rc ? rc : STORAGE_RESTART;
}

void storage_damage_found(storage_actor_t *self, int rc) {
    assert(rc != 0);
    damage_t *damage = &self->damage;
    if (journal_damaged(self->journal)) { /* history is read from the log */
        self->fatal = DRAX_ECORRUPT;
        return;
    }
    if (rc == DRAX_EUNSOUND) { /* nobody can tell which records are wrong */
        damage_log(self, rc);
        int noted = storage_damage_note(self, HOME_STEP_CHECK);
        self->fatal = noted ? noted : STORAGE_RESTART;
        return;
    }
    if (damage->found != DAMAGE_NONE || self->fatal)
        return;
    damage->found = DAMAGE_UNREADABLE;
    damage_log(self, rc);
    bool replayable = journal_first_index(self->journal) == 1 && !damage->rebuilt;
    if (storage_damage_note(self, HOME_STEP_FOUND) == 0 && replayable)
        self->fatal = STORAGE_RESTART; /* the log has all entries, so no peer is needed */
}

int storage_read_failed(storage_actor_t *self, int rc, buffer_t *out) {
    /* These are not damage, and a later attempt may succeed. */
    if (rc == DRAX_EMFILE || rc == DRAX_ENOSPC || rc == DRAX_EACCES) {
        if (out)
            rpc_failure(out, RPC_UNAVAILABLE, error_text(rc));
        return 0;
    }
    if (rc != DRAX_ECORRUPT && rc != DRAX_EIO)
        return rc;
    storage_damage_found(self, rc);
    if (out)
        rpc_failure(out, RPC_UNAVAILABLE,
                    "this node cannot read the data, because it is damaged on its disk; ask "
                    "another node, or try again later");
    return 0;
}

int storage_turn_failed(storage_actor_t *self) {
    damage_t *damage = &self->damage;
    if (journal_damaged(self->journal)) {
        log_error(self->log, "this node's log is damaged: storage restarts to repair it");
        return STORAGE_RESTART;
    }
    if (self->phase == STORAGE_STATE_LOST)
        return DRAX_ECORRUPT;
    uint64_t applied = state_applied(self->state);
    bool stalled = self->phase == STORAGE_STALLED;
    damage_log(self, DRAX_ECORRUPT);
    if (stalled && applied >= damage->stall_index)
        return DRAX_ECORRUPT;
    bool rebuild_failed = damage->rebuilt && applied <= damage->note.index;
    if (!stalled && !rebuild_failed)
        return storage_rebuild_order(self);
    damage->note.index = applied;
    int rc = storage_damage_note(self, HOME_STEP_STALL);
    return rc ? rc : STORAGE_RESTART;
}

/* The stall is not saved in the note, so a new process tries again, because the cause may be
 * gone. */
void storage_stall(storage_actor_t *self) {
    damage_t *damage = &self->damage;
    storage_phase_set(self, STORAGE_STALLED);
    damage->stall_index = damage->note.index;
    if (damage->note.step == HOME_STEP_STALL) /* even an undamaged state may fail at that entry */
        damage->snapshot_least = damage->stall_index + 1;
    log_error(self->log,
              "this node cannot repair its state: it applies nothing after index=%llu until it has "
              "a snapshot from another node",
              (unsigned long long) damage->stall_index);
    (void) storage_damage_note(self, HOME_STEP_FOUND); /* or the next start stalls again */
}

uint64_t storage_apply_limit(const storage_actor_t *self) {
    return self->phase == STORAGE_STALLED ? self->damage.stall_index : UINT64_MAX;
}

uint64_t storage_snapshot_least(const storage_actor_t *self) {
    return self->damage.snapshot_least;
}

/* ---- reporting ---- */

void storage_repaired(storage_actor_t *self, const char *how) {
    if (self->options.salvage)
        return;
    log_warning(self->log, "damaged data was repaired: %s", how);
    self->damage.repaired = true;
    self->damage.note.repaired_s = self->options.wall_s ? self->options.wall_s() : 0;
    (void) note_save(self);
}

void storage_state_repaired(storage_actor_t *self, const char *how) {
    damage_t *damage = &self->damage;
    damage->found = DAMAGE_NONE;
    damage->note.step = HOME_STEP_NONE;
    storage_repaired(self, how);
}

bool storage_log_damaged(const storage_actor_t *self) {
    return self->damage.log_damaged || self->loss.mark.lost_index;
}

bool storage_state_wanted(const storage_actor_t *self) {
    return self->phase == STORAGE_STATE_LOST || self->phase == STORAGE_STALLED ||
           self->damage.found != DAMAGE_NONE;
}

bool storage_state_overdue(const storage_actor_t *self, uint64_t now_ms) {
    return self->phase == STORAGE_STATE_LOST && self->opened &&
           now_ms >= self->opened_ms + STORAGE_SETTLE_MS;
}

static damage_kind_t worst_damage(const storage_actor_t *self) {
    if (self->phase == STORAGE_STATE_LOST)
        return DAMAGE_STATE_LOST;
    if (self->phase == STORAGE_STALLED)
        return DAMAGE_STALLED;
    if (self->damage.found != DAMAGE_NONE)
        return self->damage.found;
    return self->damage.data_lost ? DAMAGE_DATA_LOST : DAMAGE_NONE;
}

void storage_damage_report(storage_actor_t *self) {
    assert(self->damage.found == DAMAGE_NONE || self->damage.found == DAMAGE_UNREADABLE);
    damage_kind_t kind = worst_damage(self);
    if (!self->opened || kind == self->damage.reported)
        return;
    self->damage.reported = kind;
    message_t message = {.kind = MESSAGE_DAMAGE, .damage = {.kind = kind}};
    self->post->local(self->post->self, ACTOR_RAFT, &message);
}

void storage_damage_report_again(storage_actor_t *self) {
    self->damage.reported = DAMAGE_NONE;
}

void storage_damage_figures(const storage_actor_t *self, stats_storage_t *figures) {
    metric_set(&figures->repaired_s, self->damage.note.repaired_s);
    metric_set(&figures->verified_s, scrub_passed_s(&self->scrub));
    metric_set(&figures->witness_lag_ms, witness_lag_ms(self->loss.witness));
}
