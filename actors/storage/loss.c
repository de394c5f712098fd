/* loss.c: what this disk has lost of what it had synced, as far as its notes tell (sync_note.h).
 *
 * Owns: the note of each sync, and what an earlier one proves at the start. Must not know: how a
 * node votes that has lost something (actors/raft/core/loss.c).
 *
 * Invariants
 *  1. A sync is noted before anybody hears of it.
 *  2. What was lost stays noted until the log reaches its old end again, or somebody accepts it.
 *  3. A term and a vote that the journal lost are in it again before raft hears of it.
 */
#include "actors/storage/internal.h"

static bool ends_before(uint64_t term, uint64_t index, uint64_t other_term, uint64_t other_index) {
    return term < other_term || (term == other_term && index < other_index);
}

static bool log_ends_before(const storage_actor_t *self, uint64_t term, uint64_t index) {
    uint64_t last = journal_last_index(self->journal);
    return ends_before(journal_term_at(self->journal, last), last, term, index);
}

void storage_synced(storage_actor_t *self) {
    sync_mark_t *mark = &self->mark;
    const journal_t *journal = self->journal;
    mark->machine = self->doubted ? 0 : self->options.machine;
    mark->position = journal_synced(journal);
    mark->last_index = journal_last_index(journal);
    mark->last_term = journal_term_at(journal, mark->last_index);
    mark->term = journal_term(journal);
    mark->vote = journal_vote(journal);
    if (!log_ends_before(self, mark->lost_term, mark->lost_index))
        mark->lost_term = mark->lost_index = 0;
    if (self->synced)
        sync_note_put(self->synced, mark);
}

void storage_doubted(storage_actor_t *self, bool doubted) {
    if (self->doubted == doubted || !self->formatted)
        return;
    self->doubted = doubted;
    storage_synced(self);
}

/* A vote must never be given twice: what the note knows of it is written again. */
static int vote_restore(storage_actor_t *self, const sync_mark_t *was) {
    uint64_t term = journal_term(self->journal), vote = journal_vote(self->journal);
    if (was->term < term || (was->term == term && (vote || !was->vote)))
        return 0;
    int rc = journal_append(self->journal, true, was->term, was->vote, NULL, 0);
    return rc ? rc : journal_sync(self->journal);
}

/* The vote comes last: written again, it makes the journal longer, and a loss is seen no more. */
static int note_take(storage_actor_t *self, const sync_mark_t *was) {
    sync_mark_t *mark = &self->mark;
    *mark = *was;
    if (was->position > journal_synced(self->journal) &&
        ends_before(mark->lost_term, mark->lost_index, was->last_term, was->last_index)) {
        mark->lost_term = was->last_term;
        mark->lost_index = was->last_index;
        sync_note_put(self->synced, mark);
    }
    return vote_restore(self, was);
}

/* `made`: there was no note, as in a home of release 0.1.0. That is trusted, so a power loss must
 * not take the file away: its name is synced. */
static int synced_open(storage_actor_t *self, bool *made) {
    const fs_t *fs = self->options.fs;
    char path[LIMIT_PATH_BYTES];
    fs_file_t *file = NULL;
    home_synced_path(path, self->home);
    *made = fs->open(fs->self, path, false, &file) == DRAX_ENOTFOUND;
    if (file)
        fs->close(&file);
    int rc = sync_note_open(&self->synced, fs, path, journal_salt(self->journal));
    return rc == 0 && *made ? fs->sync_dir(fs->self, self->home) : rc;
}

/* Nobody but who did it knows why: it may be an old copy, and it may be one of several. */
static void copy_tell(const storage_actor_t *self, const sync_mark_t *was) {
    uint32_t then = (uint32_t) was->machine, now = (uint32_t) self->options.machine;
    if (then && now && then != now)
        log_warning(self->log, "this home was copied or restored: what its node acknowledged after "
                               "that is missing here, and only one of the copies may run");
}

/* A power loss may take what was written last, votes too, and the note of it: so another boot of
 * the machine than the one noted proves nothing, and excludes nothing. */
int storage_loss_find(storage_actor_t *self, bool used) {
    bool made;
    int rc = synced_open(self, &made);
    if (rc) {
        log_warning(self->log, "cannot keep a note of each sync in the home: %s", error_text(rc));
        self->doubted = used;
        return 0;
    }
    sync_mark_t was;
    bool noted = sync_note_last(self->synced, &was);
    bool same_boot = noted && was.machine && was.machine == self->options.machine;
    self->doubted = used && (!made || self->damage.log_damaged) && !same_boot;
    if (noted) {
        copy_tell(self, &was);
        rc = note_take(self, &was);
    }
    if (rc == 0)
        storage_synced(self);
    return rc;
}

bool storage_loss_possible(const storage_actor_t *self) {
    return self->doubted || self->mark.lost_index;
}

void storage_loss_tell(storage_actor_t *self) {
    storage_synced(self); /* the state may have had what the log lacked */
    if (self->mark.lost_index)
        log_warning(self->log,
                    "the disk lost what it had synced: the log ends at entry %llu, and once ended "
                    "at entry %llu",
                    (unsigned long long) journal_last_index(self->journal),
                    (unsigned long long) self->mark.lost_index);
}
