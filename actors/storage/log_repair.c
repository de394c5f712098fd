/* log_repair.c: a journal that is damaged, from its opening until it is whole again.
 *
 * Damage in entries that the flushed state already has costs nothing: the log begins behind it.
 * Other damage ends the log early. The node has then lost entries that it may have acknowledged, so
 * it follows the rules for a disk that forgot a write (loss.c) until a leader has sent them again.
 *
 * Owns: when a journal is repaired, and when the repair is over. Must not know: segments and
 * records (store/journal/repair.c).
 */
#include "actors/storage/internal.h"

int storage_log_open(storage_actor_t *self, char *detail, size_t detail_size) {
    char path[LIMIT_PATH_BYTES];
    home_journal_path(path, self->home);
    journal_options_t options = {.segment_bytes = self->options.segment_bytes,
                                 .salt = self->options.seed};
    int rc = journal_open(&self->journal, self->options.fs, path, &options, detail, detail_size);
    if (rc != DRAX_ECORRUPT)
        return rc;
    log_warning(self->log, "the write-ahead log is damaged: %s", detail);
    options.salvage = self->options.salvage;
    options.repair = self->damage.log_damaged = !options.salvage;
    options.reached = storage_state_reached(self, &options.reached_term);
    return journal_open(&self->journal, self->options.fs, path, &options, detail, detail_size);
}

/* The record of the current term may be among the lost ones, and the note of the last sync too. */
int storage_log_recovered(storage_actor_t *self) {
    journal_t *journal = self->journal;
    uint64_t term = journal_term_at(journal, journal_last_index(journal));
    if (!self->damage.log_damaged || journal_term(journal) >= term)
        return 0;
    int rc = journal_append(journal, true, term, 0, NULL, 0);
    return rc ? rc : journal_sync(journal);
}

/* Drops the segment with the damage in it. First the history that refers to that segment is
 * forgotten, and that is flushed. DRAX_EAGAIN: it takes more turns. */
static int damage_drop(storage_actor_t *self, uint64_t upto) {
    damage_t *damage = &self->damage;
    if (self->flushing || self->flush_retry_ms || state_flushed(self->state) < upto)
        return DRAX_EAGAIN;
    if (!damage->forgot_ms) {
        int rc = state_history_forget(self->state, upto + 1);
        state_touch(self->state);
        damage->forgot_ms = self->now_ms;
        self->dirty_ms = self->dirty_ms ? self->dirty_ms : self->now_ms;
        return rc ? rc : DRAX_EAGAIN;
    }
    if (self->frozen_ms <= damage->forgot_ms)
        return DRAX_EAGAIN;
    self->written_changed = true;
    return journal_compact(self->journal, upto);
}

void storage_log_repair_turn(storage_actor_t *self) {
    if (!self->damage.log_damaged || storage_loss_possible(self) || self->state_lost)
        return;
    uint64_t upto = journal_damaged_upto(self->journal);
    int rc = upto ? damage_drop(self, upto) : 0;
    if (rc && rc != DRAX_EAGAIN)
        self->fatal = rc;
    if (rc)
        return;
    if (state_config(self->state)->count > 1) /* else what was cut off may be the only copy */
        (void) journal_damaged_remove(self->journal);
    self->damage.log_damaged = false;
    storage_repaired(self, "the write-ahead log was repaired");
}
