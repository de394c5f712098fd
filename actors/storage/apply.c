/* apply.c: committed entries into the state; what follows from them. */
#include <stdlib.h>
#include <string.h>

#include "actors/storage/internal.h"
#include "broker/base/minmax.h"

/* ---- the commit index ---- */

void storage_commit_raise(storage_actor_t *self, uint64_t commit) {
    self->apply.commit = MAX_OF(self->apply.commit, commit);
}

uint64_t storage_committed(const storage_actor_t *self) {
    uint64_t last = MIN_OF(journal_last_index(self->journal), writes_commit_limit(&self->writes));
    return MIN_OF(self->apply.commit, last);
}

/* What was known to be committed before this start counts at once; without the note the node serves
 * all the same. A note of what the log may have lost would speak of what comes in its place.
 * The same holds for a note from a later time than the log. */
void storage_commit_open(storage_actor_t *self) {
    const fs_t *fs = self->options.fs;
    char path[LIMIT_PATH_BYTES];
    home_commit_path(path, self->home);
    int rc = commit_note_open(&self->apply.note, fs, path, journal_salt(self->journal));
    bool later = rc == 0 && commit_note_index(self->apply.note) > journal_last_index(self->journal);
    if (later || storage_loss_possible(self)) {
        commit_note_close(&self->apply.note);
        rc = fs->remove(fs->self, path);
        if (rc == 0 || rc == DRAX_ENOTFOUND)
            rc = commit_note_open(&self->apply.note, fs, path, journal_salt(self->journal));
    }
    if (rc) {
        log_warning(self->log, "cannot record the commit index in %s: %s", path, error_text(rc));
        return;
    }
    self->apply.settle_floor = commit_note_index(self->apply.note);
    storage_commit_raise(self, self->apply.settle_floor);
}

static int commit_record(storage_actor_t *self, uint64_t index) {
    commit_note_t *note = self->apply.note;
    if (!note || index <= commit_note_index(note))
        return 0;
    return storage_note_check(self, "commit", commit_note_put(note, index), &self->apply.skipping);
}

/* A reservation may be much older than the node that has taken its id. */
static void listing_note(storage_actor_t *self, const config_t *applied) {
    const member_t *own = config_member(applied, self->identity.node);
    self->apply.was_listed |= own && !member_is_reserved(own);
}

/* The state of a removed node does not list it either. But unlike a node that was interrupted while
 * it joined, it has applied an earlier membership that does, in the file `members` or the log. */
static void listing_search(storage_actor_t *self) {
    if (!storage_lacks_data(self))
        return;
    const uint64_t applied = storage_applied(self), salt = journal_salt(self->journal);
    uint64_t at;
    config_t kept;
    if (home_members_load(self->options.fs, self->home, salt, &at, &kept) == 0 && at <= applied)
        listing_note(self, &kept);
    at = journal_first_index(self->journal);
    for (int rc = 0; rc == 0 && at <= applied && storage_lacks_data(self);) {
        entries_t entries = {0};
        rc = journal_read(self->journal, at, STORAGE_APPLY_BYTES, &entries);
        for (size_t i = 0; i < entries.count && at <= applied; i++, at++)
            if (entries.items[i].kind == ENTRY_CONFIG)
                listing_note(self, entries.items[i].config);
        entries_clear(&entries);
    }
}

void storage_apply_reset(storage_actor_t *self) {
    if (storage_has_state(self))
        listing_note(self, state_config(self->state));
    tail_clear(&self->tail);
    self->apply.commit = storage_applied(self);
}

void storage_apply_open(storage_actor_t *self) {
    storage_apply_reset(self);
    listing_search(self);
    if (self->phase == STORAGE_STATE_LOST) /* what the journal lacks was applied */
        self->apply.commit = journal_first_index(self->journal) - 1;
    self->apply.settle_index = journal_last_index(self->journal);
    self->apply.settle_ms = UINT64_MAX; /* counted from the first turn */
    storage_commit_open(self);
}

void storage_apply_close(storage_actor_t *self) {
    tail_clear(&self->tail);
    commit_note_close(&self->apply.note);
}

void storage_settle_turn(storage_actor_t *self, uint64_t now_ms) {
    if (!self->apply.settle_ms)
        return;
    if (self->apply.settle_ms == UINT64_MAX)
        self->apply.settle_ms = now_ms + STORAGE_SETTLE_MS;
    uint64_t last =
        journal_last_index(self->journal); /* a new leader may have cut the journal's end */
    uint64_t wanted = self->apply.settle_index < last ? self->apply.settle_index : last;
    uint64_t applied = state_applied(self->state);
    wanted = MIN_OF(wanted, storage_apply_limit(self));
    if (applied >= wanted ||
        (applied >= self->apply.settle_floor && now_ms >= self->apply.settle_ms))
        self->apply.settle_ms = 0;
}

/* ---- apply ---- */

/* Results of an earlier life of the gateway are told too (a replay); it knows its own by their
 * boot. */
static bool from_own_gateway(const storage_actor_t *self, const state_applied_t *applied) {
    return applied->node == self->identity.node && applied->boot != 0;
}

static int result_send(storage_actor_t *self, const state_applied_t *applied) {
    message_t message = {.kind = applied->skipped ? MESSAGE_SKIPPED : MESSAGE_RESULT};
    if (applied->skipped) {
        message.skipped.stamp = storage_stamp(self);
        message.skipped.last_boot = applied->last_boot;
        message.skipped.last_seq = applied->last_seq;
        message.skipped.seq = applied->boot == applied->last_boot ? applied->seq : 0;
    } else {
        message.result.stamp = storage_stamp(self);
        message.result.boot = applied->boot;
        message.result.seq = applied->seq;
        message.result.payload = payload_copy(applied->results->data, applied->results->size);
        if (!message.result.payload)
            return DRAX_ENOMEM;
    }
    self->post->local(self->post->self, ACTOR_GATEWAY, &message);
    return 0;
}

static void digest_tell(storage_actor_t *self) {
    message_t message = {.kind = MESSAGE_DIGEST,
                         .digest = {state_applied(self->state), state_digest(self->state)}};
    self->post->local(self->post->self, ACTOR_RAFT, &message);
}

/* Raft learns of the fork when storage has restarted, and then stops the node for good. */
static int fork_record(storage_actor_t *self) {
    log_error(self->log, "the rebuilt state differs again at index=%llu, so the log itself differs",
              (unsigned long long) state_applied(self->state));
    if (storage_sync_wait(self) == 0)
        storage_doubt_set(self, RAFT_DOUBT_FORKED);
    return self->fatal ? self->fatal : STORAGE_RESTART;
}

static int entry_apply(storage_actor_t *self, const entry_t *entry, uint64_t now_ms) {
    state_applied_t applied;
    int rc = state_apply(self->state, entry, &applied);
    if (rc) {
        log_error(self->log, "cannot apply a log entry index=%llu: %s",
                  (unsigned long long) entry->index, error_text(rc));
        return rc;
    }
    if (damage_differs_again(&self->damage, entry->index, state_digest(self->state)))
        return fork_record(self);
    storage_expiry_applied(self, entry->kind == ENTRY_BLOCK && applied.node == 0, now_ms);
    storage_digest_keep(self);
    if (entry->index % self->options.digest_step == 0)
        digest_tell(self);
    storage_dirty(self, now_ms);
    if (applied.access_changed) {
        storage_changes_gap(self); /* each watch asks for what it missed, and is checked again */
    } else if (applied.changed) {
        rc = storage_changed(self, entry);
        if (rc)
            return rc;
    }
    if (entry->kind == ENTRY_CONFIG)
        listing_note(self, entry->config);
    if (entry->kind != ENTRY_BLOCK)
        return 0;
    if (from_own_gateway(self, &applied))
        rc = result_send(self, &applied);
    if (rc == 0 && applied.settled_count)
        rc = storage_batch_send(self, MESSAGE_SETTLED, applied.settled, applied.settled_count);
    return rc;
}

/* Takes the entry's size, and the work that it caused, from what is left of the turn. */
static int entry_spend(storage_actor_t *self, const entry_t *entry, size_t *budget,
                       uint64_t now_ms) {
    uint64_t effort = state_effort(self->state);
    int rc = entry_apply(self, entry, now_ms);
    effort = state_effort(self->state) - effort;
    uint64_t spent =
        entry_size(entry) + effort / (STORAGE_APPLY_EFFORT_BYTES / STORAGE_APPLY_BYTES);
    *budget -= spent < *budget ? (size_t) spent : *budget;
    return rc;
}

/* From the journal, for what is not in the tail (after a restart, or a tail that was full). */
static int apply_from_journal(storage_actor_t *self, uint64_t upto, size_t *budget,
                              uint64_t now_ms) {
    entries_t entries = {0};
    int rc = journal_read(self->journal, state_applied(self->state) + 1, STORAGE_APPLY_BYTES / 2,
                          &entries);
    if (rc)
        log_error(self->log, "cannot read the write-ahead log to apply it: %s", error_text(rc));
    for (size_t i = 0; i < entries.count && rc == 0; i++) {
        if (entries.items[i].index > upto || !*budget || storage_overlay_full(self))
            break;
        rc = entry_spend(self, &entries.items[i], budget, now_ms);
    }
    entries_clear(&entries);
    return rc;
}

static int apply_from_tail(storage_actor_t *self, uint64_t upto, size_t *budget, uint64_t now_ms) {
    for (size_t done = 0;; done++) {
        const entry_t *entry = tail_next(&self->tail, state_applied(self->state));
        if (!entry || entry->index > upto)
            return 0;
        if (!*budget || done == STORAGE_APPLY_ENTRIES || storage_overlay_full(self))
            return 0;
        int rc = entry_spend(self, entry, budget, now_ms);
        if (rc)
            return rc;
    }
}

/* Where storage starts, raft may come before the gateway does, and what is applied meanwhile is the
 * answer that the gateway's clients wait for: nobody could tell it again. */
static uint64_t gateway_awaited_ms(const storage_actor_t *self, uint64_t now_ms) {
    uint64_t until_ms = self->opened_ms + STORAGE_GATEWAY_MS;
    bool awaited =
        self->opened && !self->post->boot(self->post->self, ACTOR_GATEWAY) && now_ms < until_ms;
    return awaited && !closed_time_catches_up(&self->closed_time) ? until_ms : 0;
}

int storage_apply_turn(storage_actor_t *self, uint64_t now_ms) {
    uint32_t behind = self->apply.behind;
    self->apply.behind = 0;
    if (!self->opened || staging_complete(&self->staging) || gateway_awaited_ms(self, now_ms))
        return 0;
    uint64_t upto = storage_committed(self);
    size_t budget = STORAGE_APPLY_BYTES;
    int rc = commit_record(self, upto); /* before anybody can see what it comes to */
    if (rc)
        return rc;
    upto = MIN_OF(upto, storage_apply_limit(self));
    upto = MIN_OF(upto, storage_replay_limit(self));
    while (budget && state_applied(self->state) < upto) {
        if (storage_overlay_full(self))
            return 0;
        uint64_t before = state_applied(self->state);
        bool in_tail = tail_next(&self->tail, before) != NULL;
        rc = in_tail ? apply_from_tail(self, upto, &budget, now_ms)
                     : apply_from_journal(self, upto, &budget, now_ms);
        if (rc)
            return rc;
        if (state_applied(self->state) == before)
            break;
        if (in_tail)
            break; /* one portion a turn */
    }
    if (state_applied(self->state) < upto) {
        self->busy = true;
        self->apply.behind = behind + 1;
    }
    return 0;
}

/* ---- deletions ---- */

/* Nobody waits for the clearing, and all nodes do it at once. So while there are requests it takes
 * one piece a millisecond, and leaves the processors to them in between. */
void storage_clear_turn(storage_actor_t *self, uint64_t now_ms) {
    if (now_ms < self->apply.clear_ms)
        return;
    self->apply.clear_ms = 0;
    if (!state_clears(self->state) || self->stopping || storage_overlay_full(self) ||
        state_overlay_bytes(self->state) > self->sizes.flush_most) /* the flush comes first */
        return;
    int rc = state_clear(self->state, STORAGE_CLEAR_RECORDS);
    if (rc) {
        log_error(self->log, "cannot remove the records of deleted keys: %s", error_text(rc));
        self->fatal = rc;
        return;
    }
    storage_dirty(self, now_ms);
    if (now_ms < self->asked_ms + STORAGE_IN_USE_MS)
        self->apply.clear_ms = now_ms + 1;
    else
        self->busy = true;
}

void storage_precount_turn(storage_actor_t *self) {
    if (!state_precounts(self->state) || self->stopping)
        return;
    int rc = state_precount(self->state);
    if (rc) {
        log_error(self->log, "cannot count the keys to be deleted: %s", error_text(rc));
        self->fatal = rc;
    }
    self->busy = true;
}

uint64_t storage_apply_deadline(const storage_actor_t *self, uint64_t now_ms) {
    uint64_t at = deadline_ahead(self->apply.settle_ms, now_ms);
    at = deadline_min(at, gateway_awaited_ms(self, now_ms));
    return deadline_min(at, self->apply.clear_ms);
}
