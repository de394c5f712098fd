/* log_repair.c: handles a damaged journal, from opening it until the repair is complete.
 *
 * Damage in entries that the flushed state already has loses nothing, and the log then starts after
 * the damage. Any other damage truncates the log. The node has then lost entries that it may have
 * acknowledged, so it follows the rules for a disk that lost a synced write (loss.c) until a leader
 * has sent the entries again.
 *
 * Owns: when a journal is repaired, and when the repair is complete. Must not know: segments and
 * records (store/journal/repair.c).
 */
#include "actors/storage/internal.h"

int storage_log_open(storage_actor_t *self, char *detail, size_t detail_size) {
    char path[LIMIT_PATH_BYTES];
    home_journal_path(path, self->home);
    journal_options_t options = {.segment_bytes = self->options.segment_bytes,
                                 .salt = self->options.seed,
                                 .existing = !self->options.salvage};
    int rc = journal_open(&self->journal, self->options.fs, path, &options, detail, detail_size);
    if (rc != DRAX_ECORRUPT)
        return rc;
    log_warning(self->log, "the write-ahead log is damaged: %s", detail);
    options.salvage = self->options.salvage;
    options.repair = self->damage.log_damaged = !options.salvage;
    options.reached = storage_state_reached(self, &options.reached_term);
    return journal_open(&self->journal, self->options.fs, path, &options, detail, detail_size);
}

/* Raises the current term to that of the last entry, because both the record of the term and the
 * note of the last sync may have been lost. */
int storage_log_recovered(storage_actor_t *self) {
    journal_t *journal = self->journal;
    uint64_t term = journal_term_at(journal, journal_last_index(journal));
    if (!self->damage.log_damaged || journal_term(journal) >= term)
        return 0;
    int rc = journal_append(journal, true, term, 0, NULL, 0);
    return rc ? rc : journal_sync(journal);
}

/* Drops the damaged segment. First the history that refers to that segment is dropped, and that
 * change is flushed. Returns DRAX_EAGAIN while more turns are needed. */
static int damage_drop(storage_actor_t *self, uint64_t upto) {
    damage_t *damage = &self->damage;
    if (!storage_flushed_since(self, 0) || state_flushed(self->state) < upto)
        return DRAX_EAGAIN;
    if (!damage->forgot_ms) {
        int rc = state_history_forget(self->state, upto + 1);
        state_touch(self->state);
        damage->forgot_ms = self->now_ms;
        storage_dirty(self, self->now_ms);
        return rc ? rc : DRAX_EAGAIN;
    }
    if (!storage_flushed_since(self, damage->forgot_ms + 1))
        return DRAX_EAGAIN;
    self->written_changed = true;
    return storage_log_drop(self, upto);
}

void storage_log_repair_turn(storage_actor_t *self) {
    if (!self->damage.log_damaged || storage_loss_possible(self))
        return;
    uint64_t upto = journal_damaged_upto(self->journal);
    int rc = upto ? damage_drop(self, upto) : 0;
    if (rc && rc != DRAX_EAGAIN)
        self->fatal = rc;
    if (rc)
        return;
    /* Without peers, the damaged files may be the only copy. */
    if (state_config(self->state)->count > 1)
        (void) journal_damaged_remove(self->journal); /* if they stay, they only take space */
    self->damage.log_damaged = false;
    storage_repaired(self, "the write-ahead log was repaired");
}
