/* loss.c: finds out whether this disk has lost data that it had synced, by the notes of
 * sync_note.h.
 *
 * A restore in place rolls the note in the data directory back too. So the same marks also go to a
 * second note outside it (witness.h), if there is a directory for that.
 *
 * Owns: the note of each sync, and what earlier notes prove at startup. Must not know: how a node
 * votes after a loss (actors/raft/core/loss.c).
 *
 * Invariants
 *  1. A sync is noted before it is acknowledged, unless the note finds no space.
 *  2. A loss stays noted until the log reaches its old end again, or the operator accepts the loss.
 *     The one exception is storage_loss_excuse.
 *  3. A term and vote that the log has lost are written to it again before raft starts.
 *  4. A doubt stays noted until raft ends it, or the operator accepts the loss. The fact that the
 *     data directory is a copy is durable before anything overwrites the evidence.
 *  5. The record of a clean shutdown is gone from the disk before the node acknowledges anything.
 *     So storage does not start unless it can write the note.
 */
#include <assert.h>
#include <stdio.h>

#include "actors/storage/internal.h"
#include "broker/base/minmax.h"

static bool ends_before(uint64_t term, uint64_t index, uint64_t other_term, uint64_t other_index) {
    return term < other_term || (term == other_term && index < other_index);
}

static bool log_ends_before(const storage_actor_t *self, uint64_t term, uint64_t index) {
    uint64_t last = journal_last_index(self->journal);
    return ends_before(journal_term_at(self->journal, last), last, term, index);
}

int storage_note_check(const storage_actor_t *self, const char *name, int rc, bool *skipping) {
    bool warned = *skipping;
    *skipping = rc == DRAX_ENOSPC;
    if (*skipping && !warned)
        log_warning(self->log, "no space left to update the file %s: going on without that", name);
    else if (rc && !*skipping)
        log_error(self->log, "cannot write the file %s: %s", name, error_text(rc));
    return *skipping ? 0 : rc;
}

static const sync_mark_t *mark_update(storage_actor_t *self) {
    sync_mark_t *mark = &self->loss.mark;
    const journal_t *journal = self->journal;
    assert(!writes_unsynced(&self->writes));
    mark->machine = sync_machine(self->options.machine, self->loss.doubt);
    mark->position = journal_synced(journal);
    mark->last_index = journal_last_index(journal);
    mark->last_term = journal_term_at(journal, mark->last_index);
    mark->term = journal_term(journal);
    mark->vote = journal_vote(journal);
    if (!log_ends_before(self, mark->lost_term, mark->lost_index))
        mark->lost_term = mark->lost_index = 0;
    return mark;
}

void storage_synced(storage_actor_t *self) {
    const sync_mark_t *mark = mark_update(self);
    int rc = sync_note_put(self->loss.synced, mark);
    if (storage_note_check(self, "synced", rc, &self->loss.skipping) != 0)
        self->fatal = rc;
    if (self->loss.witness &&
        self->loss.doubt < RAFT_DOUBT_COPY) /* the same copy may be restored again */
        witness_put(self->loss.witness, mark);
}

/* Storage waits for space instead of ending, because a restart would forget the doubt. */
void storage_doubt_record(storage_actor_t *self) {
    if (!self->loss.unrecorded)
        return;
    int rc = sync_note_save(self->loss.synced, mark_update(self));
    self->loss.unrecorded = rc != 0;
    if (rc == DRAX_ENOSPC)
        space_release(&self->space);
    else if (rc)
        self->fatal = rc;
}

void storage_doubt_set(storage_actor_t *self, raft_doubt_t doubt) {
    if (!storage_has_log(self))
        return;
    self->loss.doubt = doubt;
    if (doubt < RAFT_DOUBT_COPY) { /* any older note is cautious enough */
        storage_synced(self);
        return;
    }
    self->loss.unrecorded = true;
    storage_doubt_record(self);
    if (self->loss.unrecorded)
        log_error(self->log, "cannot record in the file synced that this data directory is out of "
                             "date: writes wait until that succeeds");
}

/* A node must never vote twice in a term, so the note's term and vote are written to the log
 * again. */
static int vote_restore(storage_actor_t *self, const sync_mark_t *was) {
    uint64_t term = journal_term(self->journal), vote = journal_vote(self->journal);
    if (was->term < term || (was->term == term && (vote || !was->vote)))
        return 0;
    int rc = journal_append(self->journal, true, was->term, was->vote, NULL, 0);
    return rc ? rc : journal_sync(self->journal);
}

/* The vote is restored last, because that makes the log longer and would hide a loss. */
static int note_take(storage_actor_t *self, const sync_mark_t *was) {
    sync_mark_t *mark = &self->loss.mark;
    *mark = *was;
    if (was->position > journal_synced(self->journal) &&
        ends_before(mark->lost_term, mark->lost_index, was->last_term, was->last_index)) {
        mark->lost_term = was->last_term;
        mark->lost_index = was->last_index;
        int rc = sync_note_save(self->loss.synced, mark);
        if (rc)
            return rc;
    }
    return vote_restore(self, was);
}

/* `made`: there was no note, as after release 0.1.0. A missing note is trusted, so the name of the
 * new file is synced, and a power loss cannot remove it. */
static int synced_open(storage_actor_t *self, bool *made) {
    const fs_t *fs = self->options.fs;
    char path[LIMIT_PATH_BYTES];
    fs_file_t *file = NULL;
    home_synced_path(path, self->home);
    *made = fs->open(fs->self, path, false, &file) == DRAX_ENOTFOUND;
    if (file)
        fs->close(&file);
    int rc = sync_note_open(&self->loss.synced, fs, path, journal_salt(self->journal));
    return rc == 0 && *made ? fs->sync_dir(fs->self, self->home) : rc;
}

/* A node works without a witness. It belongs to one path, node id and cluster. */
static void witness_read(storage_actor_t *self, sync_mark_t *seen) {
    char path[LIMIT_PATH_BYTES];
    if (!self->options.witness)
        return;
    (void) snprintf(path, sizeof path, "%.4000s-%llu", self->options.witness,
                    (unsigned long long) self->identity.node);
    /* The guard is for the data directory, and the witness's thread may outlast it. */
    const witness_options_t options = {.fs =
                                           self->options.fs->guard ? fs_posix() : self->options.fs,
                                       .path = path,
                                       .salt = self->identity.cluster,
                                       .threaded = self->options.workers == WORKER_THREAD};
    int rc = witness_open(&self->loss.witness, &options, seen);
    if (rc == DRAX_ETIMEDOUT)
        log_warning(self->log,
                    "the disk of the witness file %s does not respond: a restore over this node's "
                    "data directory may go unnoticed",
                    path);
    else if (rc)
        log_info(self->log, "cannot write the witness file %s: %s", path, error_text(rc));
}

/* Has the witness seen more than both the log and the local note? The term comes first, so
 * accepting a loss, which skips terms, overrules the witness. */
static bool rolled_back(const storage_actor_t *self, const sync_mark_t *was,
                        const sync_mark_t *seen) {
    return ends_before(was->term, was->position, seen->term, seen->position) &&
           ends_before(journal_term(self->journal), journal_synced(self->journal), seen->term,
                       seen->position);
}

/* The doubt that follows from a note that was written as `noted`. A power loss may take the last
 * writes together with their note, so another boot means doubt unless the shutdown was `clean`. */
static raft_doubt_t doubt_since(const storage_actor_t *self, uint64_t noted, bool clean) {
    uint64_t now = self->options.machine;
    raft_doubt_t doubt = sync_machine_doubt(noted);
    bool copied = (uint32_t) noted && (uint32_t) now && (uint32_t) noted != (uint32_t) now;
    if (copied && doubt < RAFT_DOUBT_COPY)
        return RAFT_DOUBT_COPY;
    if (doubt || clean)
        return doubt;
    return noted == now ? RAFT_DOUBT_NONE : RAFT_DOUBT_POWER;
}

/* Reads the local note, if there is one, and sets the doubt that follows from it. */
static int note_read(storage_actor_t *self, bool used, sync_mark_t *was, bool *noted) {
    bool made;
    int rc = synced_open(self, &made);
    if (rc) {
        log_error(self->log, "cannot open the file synced: %s", error_text(rc));
        return rc;
    }
    *noted = sync_note_last(self->loss.synced, was);
    if (used && (!made || self->damage.log_damaged))
        self->loss.doubt = doubt_since(self, was->machine, sync_note_is_clean(self->loss.synced));
    /* It may be an image from before the node joined, and the node may have voted since. */
    if (!used && self->identity.machine)
        self->loss.doubt = doubt_since(self, self->identity.machine, false);
    return 0;
}

int storage_loss_find(storage_actor_t *self, bool used) {
    sync_mark_t was = {0}, seen = {0};
    bool noted = false;
    int rc = note_read(self, used, &was, &noted);
    if (rc)
        return rc;
    witness_read(self, &seen);
    if (rolled_back(self, &was, &seen) && self->loss.doubt < RAFT_DOUBT_COPY)
        self->loss.doubt = RAFT_DOUBT_COPY;
    if (self->loss.doubt == RAFT_DOUBT_COPY)
        log_warning(self->log, "this data directory was copied or restored: it may lack writes "
                               "that its node acknowledged later, and only one of the copies may "
                               "run");
    self->loss.hot_copy = self->loss.doubt == RAFT_DOUBT_COPY &&
                          sync_machine_doubt(was.machine) < RAFT_DOUBT_COPY && !was.lost_index &&
                          !sync_note_is_clean(self->loss.synced);
    rc = noted ? note_take(self, &was) : 0;
    if (rc == 0)
        rc = sync_note_save(self->loss.synced, mark_update(self));
    if (rc == 0)
        rc = vote_restore(self, &seen);
    if (rc == 0)
        storage_synced(self);
    assert(rc || journal_term(self->journal) >= MAX_OF(was.term, seen.term)); /* invariant 3 */
    return rc;
}

void storage_loss_close(storage_actor_t *self) {
    bool clean = self->loss.synced && self->stopping;
    int rc = clean ? sync_note_save_clean(self->loss.synced, &self->loss.mark) : 0;
    if (rc)
        log_warning(self->log,
                    "cannot record the clean stop, so a reboot will count as a power loss: %s",
                    error_text(rc));
    sync_note_close(&self->loss.synced);
    witness_close(&self->loss.witness);
}

bool storage_loss_possible(const storage_actor_t *self) {
    return self->loss.doubt || self->loss.mark.lost_index;
}

bool storage_loss_from_copying(const storage_actor_t *self) {
    const damage_t *damage = &self->damage;
    const sync_mark_t *mark = &self->loss.mark;
    bool damaged = damage->log_damaged || damage->repaired || damage->rebuilt ||
                   damage->note.step != HOME_STEP_NONE || storage_state_wanted(self);
    return self->loss.hot_copy && !damaged &&
           log_ends_before(self, mark->lost_term, mark->lost_index);
}

void storage_loss_excuse(storage_actor_t *self) {
    sync_mark_t *mark = &self->loss.mark;
    log_warning(self->log,
                "this copy was made while its node was running, and lacks the log entries %llu to "
                "%llu and any later ones: going on without their writes. To back up a running "
                "node, save a snapshot",
                (unsigned long long) journal_last_index(self->journal) + 1,
                (unsigned long long) mark->lost_index);
    mark->lost_term = mark->lost_index = 0;
}

void storage_loss_conclude(storage_actor_t *self) {
    storage_synced(self); /* the state may have had what the log lacked */
    self->damage.log_damaged |= self->loss.mark.lost_index != 0;
    if (self->loss.mark.lost_index)
        log_warning(self->log,
                    "the disk lost what it had synced: the log ends at entry %llu, and once ended "
                    "at entry %llu",
                    (unsigned long long) journal_last_index(self->journal),
                    (unsigned long long) self->loss.mark.lost_index);
}

void storage_loss_report(const storage_actor_t *self, message_opened_t *opened) {
    opened->lost_index = self->loss.mark.lost_index;
    opened->lost_term = self->loss.mark.lost_term;
    opened->doubt = self->loss.doubt;
}
