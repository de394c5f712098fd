/* flush.c: see flush.h. */
#include "actors/storage/internal.h"
#include "broker/base/minmax.h"

/* How long a flush that nobody needs waits for the program that fills the volume to end. */
#define FILLER_MS 15000u

static storage_actor_t *flush_job_owner(worker_job_t *job) {
    return WORKER_JOB_OWNER(job, storage_actor_t, flush.job);
}

static void flush_run(worker_job_t *job) {
    storage_actor_t *self = flush_job_owner(job);
    uint64_t began_us = stats_now_us(self->options.stats);
    self->flush.code = state_flush_write(self->state);
    stats_flushed(self->options.stats, began_us);
}

static void no_space_set(storage_actor_t *self, bool full) {
    if (full == self->flush.no_space)
        return;
    self->flush.no_space = full;
    self->written_changed = true;
    if (full)
        log_error(self->log, "no space left for the state: new writes are refused");
    else
        log_info(self->log, "there is disk space for the state again");
}

static void flush_done(worker_job_t *job) {
    storage_actor_t *self = flush_job_owner(job);
    flush_t *flush = &self->flush;
    flush->running = false;
    /* Before the thaw, after which no read seems to wait any more. */
    self->busy |= long_reads_want_flush(&self->long_reads, self->state);
    int rc = state_thaw(self->state, flush->code);
    if (!self->space.reserved_bytes && rc == 0)
        space_replenish(&self->space); /* before another program takes the restart space */
    no_space_set(self, rc == DRAX_ENOSPC);
    if (rc == DRAX_EAGAIN)
        long_reads_end_all(&self->long_reads); /* LevelDB has to be reopened, and they hold it */
    if (rc == DRAX_ENOSPC && storage_used_release(self) != 0)
        self->fatal = DRAX_EIO;
    if (rc == DRAX_ENOSPC || rc == DRAX_EAGAIN || rc == DRAX_EMFILE) {
        flush->retry_ms = self->now_ms + STORAGE_RETRY_MS;
        storage_dirty(self, self->now_ms);
    } else if (rc) {
        log_error(self->log, "cannot flush the state to disk: %s", error_text(rc));
        self->fatal = rc;
    } else {
        flush->retry_ms = 0;
        space_flushed(&self->space);
        flush->release_ms = self->now_ms + STATE_RELEASE_MS;
        /* A repeated flush writes the older overlay, so later changes still need one. */
        if (state_flushed(self->state) < state_applied(self->state))
            storage_dirty(self, self->now_ms);
        if (storage_compact(self) != 0)
            self->fatal = DRAX_EIO;
    }
}

static bool flush_wanted(const storage_actor_t *self) {
    return self->stopping || long_reads_want_flush(&self->long_reads, self->state) ||
           state_applied(self->state) == storage_replay_limit(self);
}

static bool flush_spares_reserve(storage_actor_t *self, const pressure_plan_t *plan,
                                 uint64_t now_ms) {
    flush_t *flush = &self->flush;
    if (!self->space.reserved_bytes || !space_lacks_free(&self->space, plan->flush_wait_bytes))
        flush->short_ms = 0;
    else if (!flush->short_ms)
        flush->short_ms = now_ms;
    return plan->flush_may_wait && !flush_wanted(self) && flush->short_ms &&
           now_ms < flush->short_ms + FILLER_MS;
}

/* Releases what the plan gives to the flush. Returns false if the flush has to wait. */
static bool flush_room_make(storage_actor_t *self, uint64_t now_ms) {
    const pressure_plan_t plan = storage_pressure(self);
    if (flush_spares_reserve(self, &plan, now_ms))
        return false;
    bool gets_all = plan.flush_stuck || space_lacks_free(&self->space, plan.flush_free_bytes);
    if (gets_all && space_release_all(&self->space, plan.flush_room_bytes))
        return true;
    if (!plan.flush_stuck)
        space_release(&self->space);
    return !plan.flush_stuck;
}

/* The first flush after a pause comes early, by a fraction that depends on the node's position
 * among the members, so that the nodes flush one after the other. */
static uint64_t flush_part(const storage_actor_t *self, uint64_t whole) {
    const config_t *config = state_config(self->state);
    uint64_t place = 1;
    if (!self->flush.after_pause || config->count < 2 ||
        !config_member(config, self->identity.node))
        return whole;
    for (size_t i = 0; i < config->count; i++)
        place += config->members[i].id < self->identity.node;
    return whole * place / config->count;
}

static size_t flush_bytes(const storage_actor_t *self) {
    return (size_t) flush_part(self, storage_sizes_flush(&self->sizes, state_keys(self->state)));
}

uint64_t storage_flush_ms(const storage_actor_t *self) {
    if (self->flush.retry_ms)
        return self->flush.retry_ms;
    uint64_t wait_ms = self->options.flush_ms * flush_bytes(self) / self->sizes.flush;
    if (storage_pressure(self).flush_soon)
        wait_ms = MIN_OF(wait_ms, SPACE_CHECK_MS);
    return self->flush.dirty_ms + wait_ms;
}

void storage_dirty(storage_actor_t *self, uint64_t now_ms) {
    if (self->flush.dirty_ms)
        return;
    self->flush.dirty_ms = now_ms;
    self->flush.after_pause = now_ms >= self->flush.frozen_ms + self->options.flush_ms;
}

static void release_run(worker_job_t *job) {
    state_release(flush_job_owner(job)->state);
}

static void release_done(worker_job_t *job) {
    flush_job_owner(job)->flush.running = false;
}

/* In place of a flush: nothing has to be flushed yet. */
static void release_turn(storage_actor_t *self, uint64_t now_ms) {
    if (!self->flush.release_ms || now_ms < self->flush.release_ms)
        return;
    self->flush.release_ms = 0;
    if (!self->flush.dirty_ms && journal_rest(self->journal) != 0) {
        log_error(self->log, "cannot remove an unused segment of the write-ahead log");
        self->fatal = DRAX_EIO;
        return;
    }
    self->flush.running = true;
    self->flush.job = (worker_job_t){.run = release_run, .done = release_done};
    worker_submit(self->flusher, &self->flush.job);
}

/* Applied entries that a start would have to apply again. */
static bool replay_long(const storage_actor_t *self) {
    uint64_t bytes = journal_bytes_from(self->journal, state_flushed(self->state) + 1);
    uint64_t most = space_log_bytes(&self->space, STATE_FLUSH_LOG_BYTES);
    return bytes >= most &&
           bytes - journal_bytes_from(self->journal, state_applied(self->state) + 1) >= most;
}

static bool flush_due(const storage_actor_t *self, uint64_t now_ms) {
    if (!self->flush.dirty_ms)
        return false;
    uint64_t bytes = MIN_OF(flush_bytes(self), storage_pressure(self).flush_bytes);
    return flush_wanted(self) || now_ms >= storage_flush_ms(self) ||
           state_overlay_bytes(self->state) >= bytes || replay_long(self);
}

void storage_flush_turn(storage_actor_t *self, uint64_t now_ms) {
    if (!space_disk_low(&self->space))
        self->flush.roomy_index = journal_last_index(self->journal);
    if (self->flush.running || staging_complete(&self->staging) || now_ms < self->flush.retry_ms)
        return;
    if (storage_pressure(self).flush_history && storage_history_unsettled(self)) {
        state_touch(self->state); /* no entry will come to cause a flush */
        storage_dirty(self, now_ms);
    }
    if (!flush_due(self, now_ms)) {
        if (state_release_due(self->state))
            self->flush.release_ms = now_ms;
        release_turn(self, now_ms);
        return;
    }
    if (!flush_room_make(self, now_ms)) {
        self->flush.retry_ms = now_ms + STORAGE_RETRY_MS;
        self->flush.release_ms = 0; /* or its deadline would pass, and storage would never sleep */
        return;
    }
    self->busy |= storage_overlay_full(self); /* entries may have waited for this flush */
    int rc = storage_lost_save(self);
    if (rc == 0)
        rc = storage_history_settle(self, &(history_source_t){self, storage_entry_find});
    if (!self->space.frozen_bytes) /* a flush that failed is repeated as it was */
        self->space.frozen_bytes = state_overlay_bytes(self->state);
    if (rc == 0)
        rc = state_freeze(self->state);
    self->flush.dirty_ms = 0;
    if (rc == DRAX_EAGAIN) {
        space_flushed(&self->space);
        return;
    }
    if (rc) {
        self->fatal = rc;
        return;
    }
    self->flush.total_bytes += self->space.frozen_bytes;
    self->flush.running = true;
    self->flush.frozen_ms = now_ms;
    self->flush.release_ms = 0;
    self->flush.job = (worker_job_t){.run = flush_run, .done = flush_done};
    worker_submit(self->flusher, &self->flush.job);
}

uint64_t storage_flush_deadline(const storage_actor_t *self) {
    if (self->flush.running || staging_complete(&self->staging))
        return UINT64_MAX;
    return deadline_min(self->flush.dirty_ms ? storage_flush_ms(self) : UINT64_MAX,
                        self->flush.release_ms);
}

bool storage_flushed_since(const storage_actor_t *self, uint64_t since_ms) {
    return !self->flush.running && !self->flush.retry_ms && self->flush.frozen_ms >= since_ms;
}

void storage_flush_reset(storage_actor_t *self) {
    self->flush.dirty_ms = self->flush.retry_ms = 0;
    self->flush.no_space = false;
}
