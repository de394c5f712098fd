/* recover.c: chooses the state that the node starts from, if LevelDB's files are damaged or gone.
 *
 * The journal has all entries since the last flush, and often many earlier ones. So a state that is
 * damaged, missing or outdated loses nothing, as long as the journal continues from a usable one:
 *
 *   the state        what is done
 *   opens            it is used, if the journal continues from it
 *   is damaged       it is truncated to its last complete flush, and then used likewise
 *   is unusable      it is created again if the journal has all entries, and otherwise it is lost
 *   was deleted      likewise, but that does not count as a repair (room.h)
 *
 * LevelDB opens files from different times as one database, which then holds a state that never
 * existed. So after any sign of that, of a copy or of a repair, the records are checked against the
 * digest (scrub.c), and a state that fails is unusable. An ordinary start reads no records.
 *
 * Before a state counts as lost, and if the previous run has asked for it (damage.h), the state is
 * rebuilt from its readable records (rebuild.c). If the disk has lost the end of the journal
 * (loss.c) and the state is further ahead, the journal restarts after the state.
 *
 * A node whose state is lost still has its whole log and its vote. So it keeps acknowledging and
 * voting, and pulls a snapshot from another node. It also stands for election, because it may be
 * the only node with the latest entries. If it wins, it sends those entries and transfers
 * leadership. It reads its membership from the file `members` (open.c).
 *
 * Owns: that choice. Must not know: what is damaged, or how a store is truncated (kv.h).
 *
 * Invariants
 *  1. A state is used only if the journal has the state's last entry, or begins right after it.
 *  2. A state is created again only if the journal has the cluster's first entry. If the journal is
 *     empty, it may have been lost too, and the node refuses to start.
 *  3. A state whose files are not continuous is served only after all of it has been read and has
 *     passed. A journal that may have lost entries is cut back only to such a state.
 */
#include <assert.h>
#include <stdio.h>

#include "actors/storage/internal.h"

typedef struct sentence {
    char *text;
    size_t size;
} sentence_t;

int storage_detail_set(char *detail, size_t size, const char *what, int rc) {
    if (detail && size && !detail[0])
        snprintf(detail, size, "%s: %s", what, error_text(rc));
    return rc;
}

static bool discarded(const storage_actor_t *self) {
    return home_state_discarded(self->options.fs, self->home, self->current.number);
}

static int check_demand(storage_actor_t *self) {
    bool needless = self->damage.note.step == HOME_STEP_CHECK || self->options.salvage;
    return needless ? 0 : storage_damage_note(self, HOME_STEP_CHECK);
}

int storage_state_inspect(storage_actor_t *self) {
    const storage_options_t *options = &self->options;
    char path[LIMIT_PATH_BYTES];
    home_state_path(path, self->home, self->current.number);
    bool continuous = !options->kv_continuous || options->kv_continuous(options->kv_hint, path);
    return continuous || discarded(self) ? 0 : check_demand(self);
}

void storage_state_set(storage_actor_t *self) {
    state_cluster_set(self->state, self->identity.cluster);
    storage_digests_reset(self);
    storage_history_set(self);
    state_heads_limit(self->state, self->sizes.heads);
    state_audit_set(self->state, storage_audit_command, self);
    storage_replay_begin(self);
    state_busy_set(self->state, self->options.busy, self->options.hint);
    if (self->options.bulk_delete_keys)
        state_bulk_delete_set(self->state, self->options.bulk_delete_keys);
}

int storage_state_open(storage_actor_t *self, bool create, char *detail, size_t detail_size) {
    char path[LIMIT_PATH_BYTES];
    home_state_path(path, self->home, self->current.number);
    kv_t *kv = NULL;
    int rc = self->options.kv_open(self->options.kv_hint, &kv, path, create);
    if (rc)
        return storage_detail_set(detail, detail_size, "cannot open the state", rc);
    rc = state_open(&self->state, &kv);
    if (rc)
        return storage_detail_set(detail, detail_size, "cannot read the state", rc);
    storage_state_set(self);
    return 0;
}

/* Discards the journal, and keeps only what the state has. */
static int state_alone(storage_actor_t *self) {
    log_warning(self->log,
                "the write-ahead log does not continue from the state, which ends at %llu",
                (unsigned long long) state_applied(self->state));
    return journal_reset(self->journal, state_applied(self->state),
                         state_applied_term(self->state));
}

/* Two logs may have the same term at an index, for example those of a cluster and of the one that
 * it has replaced. The entry's time tells them apart. */
bool storage_entry_is_foreign(storage_actor_t *self, uint64_t index, uint64_t time_ms) {
    entries_t entries = {0};
    bool foreign = index >= journal_first_index(self->journal) &&
                   journal_read(self->journal, index, 1, &entries) == 0 &&
                   entries.items[0].time_ms != time_ms;
    entries_clear(&entries);
    return foreign;
}

static int origin_check(storage_actor_t *self, sentence_t detail) {
    uint64_t applied = state_applied(self->state);
    if (self->options.salvage ||
        !storage_entry_is_foreign(self, applied, state_time_ms(self->state)))
        return 0;
    (void) snprintf(detail.text, detail.size,
                    "the state and the write-ahead log come from different data directories: they "
                    "disagree about entry %llu",
                    (unsigned long long) applied);
    return DRAX_ECORRUPT;
}

/* Checks that the journal continues from the state. DRAX_ECOMPACTED: the journal begins later.
 * DRAX_ECORRUPT: the journal has lost entries, or belongs to another state. */
static int state_check(storage_actor_t *self, sentence_t detail) {
    uint64_t applied = state_applied(self->state), term = state_applied_term(self->state);
    uint64_t first = journal_first_index(self->journal), last = journal_last_index(self->journal);
    if (applied + 1 < first) {
        if (self->options.salvage && applied)
            return state_alone(self);
        (void) snprintf(detail.text, detail.size,
                        "the state ends at %llu and the write-ahead log begins at %llu",
                        (unsigned long long) applied, (unsigned long long) first);
        return DRAX_ECOMPACTED;
    }
    bool begins = self->options.salvage && applied + 1 == first; /* in whatever term */
    if (applied <= last && (begins || journal_term_at(self->journal, applied) == term))
        return origin_check(self, detail);
    if (applied == self->current.index && term == self->current.term) {
        /* A snapshot was installed, and the journal was not reset before a crash. */
        return journal_reset(self->journal, applied, term);
    }
    if (last && storage_loss_possible(self)) {
        log_warning(
            self->log,
            "the write-ahead log has lost its last entries: continuing from the state at %llu",
            (unsigned long long) applied);
        return journal_reset(self->journal, applied, term);
    }
    if (self->options.salvage)
        return state_alone(self);
    (void) snprintf(detail.text, detail.size,
                    "the write-ahead log ends at %llu (term %llu at the state's index) but the "
                    "state is at %llu of term %llu: the log has lost entries",
                    (unsigned long long) last,
                    (unsigned long long) journal_term_at(self->journal, applied),
                    (unsigned long long) applied, (unsigned long long) term);
    return DRAX_ECORRUPT;
}

static int state_cut(storage_actor_t *self, sentence_t detail) {
    char path[LIMIT_PATH_BYTES];
    home_state_path(path, self->home, self->current.number);
    self->damage.repaired = true;
    int rc =
        self->options.kv_cut ? self->options.kv_cut(self->options.kv_hint, path) : DRAX_ECORRUPT;
    if (rc)
        return rc;
    detail.text[0] = '\0';
    rc = storage_state_open(self, false, detail.text, detail.size);
    if (rc)
        return rc;
    if (!storage_loss_possible(self)) /* damage is expected after a power loss */
        storage_repaired(self, "the state's last flushes are rebuilt from the write-ahead log");
    log_warning(self->log, "the state was damaged: continuing from an earlier flush index=%llu",
                (unsigned long long) state_applied(self->state));
    return 0;
}

uint64_t storage_state_reached(storage_actor_t *self, uint64_t *term) {
    char text[LIMIT_PATH_BYTES] = "";
    *term = 0;
    if (home_differs(self->options.fs, self->home, self->current.number, &self->damage.majority))
        return 0;
    int rc = storage_state_open(self, false, text, sizeof text);
    if (rc == DRAX_ECORRUPT)
        rc = state_cut(self, (sentence_t){text, sizeof text});
    uint64_t reached = rc ? 0 : state_applied(self->state);
    *term = rc ? 0 : state_applied_term(self->state);
    state_close(&self->state);
    return reached;
}

/* Creates an empty state in a new directory, to which the whole journal is then applied. */
static int state_renew(storage_actor_t *self, sentence_t detail) {
    assert(journal_first_index(self->journal) == 1); /* invariant 2 */
    state_close(&self->state);
    self->current = (home_current_t){.number = self->current.number + 1};
    int rc = storage_state_open(self, true, detail.text, detail.size);
    if (rc == 0)
        rc = home_current_save(self->options.fs, self->home, &self->current);
    if (rc)
        return rc;
    self->damage.rebuilt = true;
    storage_state_repaired(self, "the state was replaced");
    log_warning(self->log, "the state is unusable: it is rebuilt from the write-ahead log");
    storage_state_remove(&self->options, self->current.number - 1);
    return 0;
}

/* Works without a state until a snapshot arrives. The files on disk stay until then. */
static int state_await(storage_actor_t *self, const char *reason) {
    state_close(&self->state);
    storage_phase_set(self, STORAGE_STATE_LOST);
    if (discarded(self)) {
        log_warning(self->log,
                    "the state was deleted to make room: waiting for a snapshot from another node");
        return 0;
    }
    (void) check_demand(self); /* the node still votes on a full disk */
    log_error(self->log,
              "the state is lost (%s): waiting for a snapshot from another node. In a single-node "
              "cluster, restore a saved snapshot into a new data directory: "
              "drax-cli snapshot restore FILE HOME",
              reason);
    return 0;
}

/* Replaces a state that cannot be used. `rc` and `detail` give the reason. */
static int state_replace(storage_actor_t *self, int rc, sentence_t detail) {
    char reason[128];
    if (journal_last_index(self->journal) == 0)
        return DRAX_ECORRUPT;
    (void) snprintf(reason, sizeof reason, "%.120s", detail.text[0] ? detail.text : error_text(rc));
    detail.text[0] = '\0';
    return journal_first_index(self->journal) == 1 ? state_renew(self, detail)
                                                   : state_await(self, reason);
}

/* The history of an outdated state may refer to log entries that have been compacted since. */
static int history_check(storage_actor_t *self) {
    uint64_t first = journal_first_index(self->journal);
    if (state_history_index(self->state) >= first)
        return 0;
    log_warning(
        self->log,
        "the write-ahead log lacks part of the history: watches cannot start from those revisions");
    return state_history_forget(self->state, first);
}

void storage_state_differs(storage_actor_t *self, const message_digest_t *others) {
    log_error(self->log,
              "the state differs from that of a majority at index=%llu: it is set aside and "
              "replaced with the majority's state",
              (unsigned long long) others->index);
    int rc = home_differs_save(self->options.fs, self->home, self->current.number, others);
    self->fatal = rc ? rc : STORAGE_RESTART;
}

/* Rebuilds the state from its own records, and opens the copy. DRAX_EAGAIN: that is not possible,
 * and the state is closed. */
static int copy_open(storage_actor_t *self, sentence_t detail) {
    state_close(&self->state);
    int rc = storage_state_rebuild(self);
    if (rc)
        return rc;
    detail.text[0] = '\0';
    rc = storage_state_open(self, false, detail.text, detail.size);
    return rc ? rc : state_check(self, detail);
}

/* Why the records must be checked before they are served. NULL: this is an ordinary start. */
static const char *check_reason(const storage_actor_t *self) {
    if (self->options.salvage)
        return NULL; /* it checks them while it reads them */
    if (self->damage.note.step == HOME_STEP_CHECK)
        return "its files may be damaged or from different times";
    if (self->loss.doubt >= RAFT_DOUBT_COPY)
        return "the data directory is a copy";
    bool damaged = self->damage.repaired || self->damage.log_damaged ||
                   self->loss.mark.lost_index || self->damage.note.step == HOME_STEP_FOUND;
    return damaged ? "files of the data directory were damaged" : NULL;
}

/* Checks the records if there is a reason, and notes the next step. DRAX_EUNSOUND: the state must
 * not be served. Without HOME_STEP_CHECK, an unreadable part is ordinary damage. */
static int records_check(storage_actor_t *self, sentence_t detail) {
    const char *reason = check_reason(self);
    if (!reason)
        return 0;
    log_info(self->log, "checking all records of the state, because %s keys=%llu", reason,
             (unsigned long long) state_keys(self->state));
    home_step_t step = self->damage.note.step;
    bool derived_sound;
    int rc = storage_scrub_all(self, &derived_sound);
    bool unreadable = rc == DRAX_ECORRUPT || rc == DRAX_EIO;
    if (rc == DRAX_EUNSOUND || (unreadable && step == HOME_STEP_CHECK)) {
        (void) storage_detail_set(detail.text, detail.size, "it has failed its check", rc);
        log_error(self->log, "this node's state is damaged: %s", detail.text);
        return DRAX_EUNSOUND;
    }
    if (rc && !unreadable)
        return rc;
    if (step != HOME_STEP_NONE && step != HOME_STEP_CHECK)
        return 0; /* it is known to be damaged already */
    home_step_t next = rc ? HOME_STEP_FOUND : derived_sound ? HOME_STEP_NONE : HOME_STEP_REBUILD;
    self->damage.note.index = state_applied(self->state);
    if (next != step) /* if this fails, the next start checks again */
        (void) storage_damage_note(self, next);
    if (next == HOME_STEP_NONE)
        log_info(self->log, "the state has passed its check");
    return 0;
}

/* Takes the step that the damage note asks for (damage.h). The state must be open. */
static int step_take(storage_actor_t *self, sentence_t detail) {
    assert(self->state);
    home_step_t step = self->damage.note.step;
    if (step == HOME_STEP_NONE)
        return 0;
    if (step != HOME_STEP_STALL && journal_first_index(self->journal) == 1)
        return state_renew(self, detail);
    if (step == HOME_STEP_REBUILD) {
        int rc = copy_open(self, detail);
        if (rc != DRAX_EAGAIN)
            return rc;
        rc = storage_state_open(self, false, detail.text, detail.size);
        if (rc)
            return rc;
    }
    if (step == HOME_STEP_FOUND || step == HOME_STEP_CHECK) /* the latter only in a salvage */
        self->damage.found = DAMAGE_UNREADABLE;
    else
        storage_stall(self);
    return 0;
}

/* The state failed to open with `rc`. It is rebuilt from its readable records only if the journal
 * lacks entries. */
static int unopened_rebuild(storage_actor_t *self, int rc, sentence_t detail) {
    if (journal_first_index(self->journal) == 1 && !self->loss.mark.lost_index)
        return rc;
    int copied = copy_open(self, detail);
    return copied == DRAX_EAGAIN ? rc : copied;
}

int storage_state_recover(storage_actor_t *self, char *text, size_t size) {
    sentence_t detail = {text, size};
    storage_phase_set(self, STORAGE_SERVING); /* unless a step below loses the state, or stalls */
    if (home_differs(self->options.fs, self->home, self->current.number, &self->damage.majority)) {
        (void) snprintf(text, size, "it differed from that of the other nodes");
        return state_replace(self, DRAX_ECORRUPT, detail);
    }
    if (discarded(self))
        return state_replace(self, DRAX_ENOTFOUND, detail);
    int rc = storage_state_open(self, false, text, size);
    if (rc == DRAX_ECORRUPT)
        rc = state_cut(self, detail);
    /* Without a known loss, a state that is ahead of the journal is the only sign that the journal
     * was rolled back. It must not be replaced before that was noticed. */
    bool may_cut = storage_loss_possible(self);
    if (rc == 0 && !may_cut)
        rc = state_check(self, detail);
    if (rc == 0)
        rc = records_check(self, detail);
    if (rc == 0 && may_cut)
        rc = state_check(self, detail);
    if (rc == 0)
        rc = step_take(self, detail);
    else if (!self->state && (rc == DRAX_ECORRUPT || rc == DRAX_ENOTFOUND))
        rc = unopened_rebuild(self, rc, detail);
    bool lost = rc == DRAX_ECOMPACTED || rc == DRAX_ENOTFOUND || rc == DRAX_EUNSOUND;
    if (lost || (rc == DRAX_ECORRUPT && !self->state))
        rc = state_replace(self, rc, detail);
    return rc || self->phase == STORAGE_STATE_LOST ? rc : history_check(self);
}
