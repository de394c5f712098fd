/* receive.c: receives a snapshot from another node, and installs it.
 *
 * The flusher's thread stores the chunks in a new state directory. After the last chunk, replacing
 * the file CURRENT commits the new state. Then the journal restarts after the snapshot, and raft
 * sends OPEN again.
 */
#include <string.h>

#include "actors/storage/internal.h"

static void staged_send(storage_actor_t *self, uint64_t session, uint64_t chunk, bool last,
                        int code) {
    message_t out = {.kind = MESSAGE_SNAPSHOT_STAGED};
    out.snapshot.session = session;
    out.snapshot.chunk = chunk;
    out.snapshot.last = last;
    out.snapshot.code = code;
    if (code == DRAX_ENOSPC)
        storage_room_ran_out(self);
    self->post->local(self->post->self, ACTOR_RAFT, &out);
}

static bool staging_busy(const staging_t *self) {
    return self->stored < self->received;
}

void storage_staging_drop(storage_actor_t *self) {
    staging_t *staging = &self->staging;
    if (!staging_active(staging) || staging_busy(staging))
        return;
    if (staging->state)
        state_staging_abort(&staging->state, &staging->kv);
    kv_close(&staging->kv);
    storage_state_remove(&self->options, staging->number);
    *staging = (staging_t){.asked_ms = staging->asked_ms};
}

/* DRAX_EAGAIN: room is being made for the snapshot. */
static int staging_begin(storage_actor_t *self, const message_snapshot_t *first) {
    storage_staging_drop(self);
    if (self->fatal || !storage_room_make(self, first->state_bytes))
        return DRAX_EAGAIN;
    staging_t *staging = &self->staging;
    char path[LIMIT_PATH_BYTES];
    uint64_t number = self->current.number + 1;
    home_state_path(path, self->home, number);
    int rc = self->options.fs->remove_tree(self->options.fs->self, path);
    kv_t *kv = NULL;
    if (rc == 0)
        rc = self->options.kv_open(self->options.kv_hint, &kv, path, true);
    if (rc == 0)
        rc = state_staging_open(&staging->state, &kv);
    if (rc) {
        kv_close(&kv);
        return rc;
    }
    staging->phase = STAGING_RECEIVING;
    staging->session = first->session;
    staging->number = number;
    return 0;
}

/* After an error, state_staging_add refuses the chunks that follow. */
static void stage_run(worker_job_t *job) {
    staged_chunk_t *staged = (staged_chunk_t *) job;
    staging_t *staging = staged->staging;
    const message_snapshot_t *chunk = &staged->message.snapshot;
    staged->code =
        state_staging_add(staging->state, chunk->chunk, payload_slice(chunk->payload), chunk->last);
    if (staged->code == 0 && chunk->last) {
        staging->level = state_staging_level(staging->state);
        staged->code = state_staging_finish(&staging->state, &staging->kv);
    }
}

static void stage_done(worker_job_t *job) {
    staged_chunk_t *staged = (staged_chunk_t *) job;
    staging_t *staging = staged->staging;
    storage_actor_t *self = WORKER_JOB_OWNER(staging, storage_actor_t, staging);
    uint64_t chunk = staging->stored++;
    message_clear(&staged->message);
    if (staged->code && staging->phase != STAGING_FAILED) {
        log_error(self->log, "cannot accept a received snapshot chunk=%llu: %s",
                  (unsigned long long) chunk, error_text(staged->code));
        staged_send(self, staging->session, chunk, false, staged->code);
        staging->phase = STAGING_FAILED;
    }
    if (staging->phase == STAGING_FAILED)
        storage_staging_drop(self);
    else if (staging->phase == STAGING_ENDED && !staging_busy(staging))
        staging->phase = STAGING_COMPLETE;
    else
        staged_send(self, staging->session, chunk, false, 0);
}

static void stage_submit(storage_actor_t *self, message_t *message) {
    staging_t *staging = &self->staging;
    staged_chunk_t *staged = &staging->chunks[staging->received++ % SNAPSHOT_WINDOW];
    if (message->snapshot.last)
        staging->phase = STAGING_ENDED;
    staging->last = message->snapshot;
    staging->last.payload = NULL;
    *staged = (staged_chunk_t){
        .job = {.run = stage_run, .done = stage_done}, .staging = staging, .message = *message};
    memset(message, 0, sizeof *message);
    worker_submit(self->flusher, &staged->job);
}

/* While the flusher has chunks, only the one that follows them can be added. */
static bool staging_takes(const staging_t *self, const message_snapshot_t *chunk) {
    if (!staging_busy(self))
        return true;
    return chunk->session == self->session && chunk->chunk == self->received &&
           self->phase == STAGING_RECEIVING && self->received - self->stored < SNAPSHOT_WINDOW;
}

static bool in_journal(const storage_actor_t *self, const message_snapshot_t *snapshot) {
    return snapshot->index <= journal_last_index(self->journal) &&
           journal_term_at(self->journal, snapshot->index) == snapshot->snapshot_term;
}

/* Is the snapshot of no use: applied already, or in the log, whose later entries it would take
 * away? */
static bool superseded(const storage_actor_t *self, const message_snapshot_t *snapshot) {
    if (storage_state_wanted(self)) /* then it must only reach to where the log begins */
        return snapshot->index + 1 < journal_first_index(self->journal) ||
               snapshot->index < storage_snapshot_least(self);
    return snapshot->index <= state_applied(self->state) || in_journal(self, snapshot);
}

void storage_snapshot_chunk(storage_actor_t *self, message_t *message) {
    staging_t *staging = &self->staging;
    const message_snapshot_t *chunk = &message->snapshot;
    if (!self->opened || !staging_takes(staging, chunk) || staging_complete(&self->staging))
        return; /* raft asks again */
    const bool foreign = chunk->chunk == 0 && in_journal(self, chunk) &&
                         storage_entry_is_foreign(self, chunk->index, chunk->time_ms);
    if (foreign || superseded(self, chunk)) {
        staged_send(self, chunk->session, chunk->chunk, false, DRAX_EEXIST);
        return;
    }
    int rc = 0;
    if (chunk->chunk == 0 && (!staging_active(staging) || staging->session != chunk->session))
        rc = staging_begin(self, chunk);
    if (rc) {
        if (rc != DRAX_EAGAIN)
            log_error(self->log, "cannot prepare to receive a snapshot: %s", error_text(rc));
        staged_send(self, chunk->session, chunk->chunk, false, rc);
        return;
    }
    if (!staging_active(staging) || staging->session != chunk->session ||
        chunk->chunk > staging->received) {
        staged_send(self, chunk->session, chunk->chunk, false, DRAX_EINVAL);
        return;
    }
    if (chunk->chunk < staging->received) { /* asked for twice; it is here */
        staged_send(self, chunk->session, chunk->chunk, false, 0);
        return;
    }
    stage_submit(self, message);
}

/* The new state takes the old one's place. A crash before CURRENT is replaced leaves the old state,
 * one after it is finished by the next start (open.c). */
static int install(storage_actor_t *self) {
    staging_t *staging = &self->staging;
    const message_snapshot_t *meta = &staging->last;
    uint64_t old_number = self->current.number;
    home_current_t current = {staging->number, meta->index, meta->snapshot_term};
    int rc = storage_identity_raise(self, staging->level);
    if (rc == 0)
        rc = home_current_save(self->options.fs, self->home, &current);
    if (rc)
        return rc;
    self->current = current;
    bool repairs = storage_state_wanted(self);
    long_reads_end_all(&self->long_reads);
    state_close(&self->state);
    storage_phase_set(self, STORAGE_STATE_LOST);
    rc = state_open(&self->state, &staging->kv);
    if (rc)
        return rc;
    storage_state_set(self);
    if (!in_journal(self, meta)) /* a state that was lost needs the entries after it */
        rc = journal_reset(self->journal, meta->index, meta->snapshot_term);
    if (rc)
        return rc;
    if (repairs && !home_state_discarded(self->options.fs, self->home, old_number))
        storage_state_repaired(self, "the state was replaced by another node's");
    storage_phase_set(self, STORAGE_SERVING);
    storage_state_remove(&self->options, old_number);
    log_info(self->log, "snapshot installed index=%llu term=%llu keys=%llu",
             (unsigned long long) meta->index, (unsigned long long) meta->snapshot_term,
             (unsigned long long) state_keys(self->state));
    return 0;
}

uint64_t storage_ask_ms(const storage_actor_t *self) {
    if (!storage_state_wanted(self) || !self->opened)
        return UINT64_MAX;
    return self->staging.asked_ms + STORAGE_ASK_MS;
}

/* Raft knows whom to ask; a pull that is under way goes on. */
static void state_ask(storage_actor_t *self, uint64_t now_ms) {
    if (now_ms < storage_ask_ms(self))
        return;
    self->staging.asked_ms = now_ms;
    message_t message = {.kind = MESSAGE_SNAPSHOT_FETCH};
    self->post->local(self->post->self, ACTOR_RAFT, &message);
}

int storage_receive_turn(storage_actor_t *self, uint64_t now_ms) {
    state_ask(self, now_ms);
    /* If the sender has died and its successor sends entries, no further chunk would end this. */
    if (self->opened && self->staging.phase == STAGING_RECEIVING &&
        superseded(self, &self->staging.last))
        storage_staging_drop(self);
    if (!staging_complete(&self->staging) || flush_running(&self->flush) ||
        scrub_checks_files(&self->scrub))
        return 0;
    if (storage_sync_wait(self) != 0)
        return self->fatal;
    if (superseded(self, &self->staging.last)) { /* entries came first, of a new leader */
        staged_send(self, self->staging.session, self->staging.last.chunk, false, DRAX_EEXIST);
        storage_staging_drop(self);
        return 0;
    }
    /* A state that has served may be ahead of the snapshot. After a start, reads wait for the log
     * to be applied again, and the other actors know that they have to ask again. */
    bool restart = storage_state_wanted(self) && self->phase != STORAGE_STATE_LOST;
    int rc = install(self);
    if (rc) {
        log_error(self->log, "cannot install a snapshot: %s", error_text(rc));
        return rc;
    }
    uint64_t session = self->staging.session, chunk = self->staging.last.chunk;
    memset(&self->staging, 0, sizeof self->staging);
    if (restart)
        return STORAGE_RESTART;
    /* The log begins anew: what raft wrote before this does not fit it any more. */
    self->opened = false;
    storage_writes_clear(self);
    storage_apply_reset(self);
    storage_flush_reset(self);
    staged_send(self, session, chunk, true, 0);
    storage_changes_gap(self);
    return 0;
}
