/* storage_actor.c: the storage actor's life, messages and turns.
 *
 * A start enters the phase that fits the data directory (open.c, repair/recover.c). "Restart" means
 * that the actor is destroyed and created again in the same process.
 *
 *     +---------------------- EMPTY ----------------------+
 *       |                            ^
 *     FORMAT with a cluster          restart: an unused cluster of one is discarded
 *       v                            |
 *     +--------------------- SERVING ---------------------+
 *       |                     ^      |                    ^
 *     restart: the      a snapshot   restart: a rebuild   a snapshot is installed,
 *     state is unusable is installed does not help        and a restart follows
 *       v                     |      v                    |
 *     +------ STATE_LOST -----+      +------ STALLED -----+
 *
 * A state may also be given up to make room for a snapshot (room.h). A stall is not saved, so after
 * any other restart the node tries its state again.
 *
 *   the work of a turn                                      runs in
 *   log_turn      raft's writes, received snapshots         SERVING, STALLED, STATE_LOST
 *   state_turn    applying, reads, watches                  SERVING, STALLED
 *   upkeep_turn   expiry, clearing, flushes, the scrub      SERVING
 *
 * Owns: the order of the work in a turn, when the next one is due, and how the actor ends. Must not
 * know: how any of that work is done (internal.h has the map).
 */
#include "actors/storage/storage_actor.h"

#include <stdio.h>
#include <stdlib.h>

#include "actors/storage/convert.h"
#include "actors/storage/internal.h"
#include "broker/base/minmax.h"

/* ---- messages and turns ---- */

static void storage_receive(void *hint, message_t *message, uint64_t now_ms) {
    storage_actor_t *self = hint;
    self->now_ms = now_ms;
    switch (message->kind) {
    case MESSAGE_OPEN:
        storage_open_receive(self);
        break;
    case MESSAGE_FORMAT:
        if (!storage_has_log(self))
            self->fatal = storage_format(self, message);
        else if (!message->format.cluster && storage_home_unused(self))
            self->fatal = storage_home_vacate(self, message_config(message));
        break;
    case MESSAGE_WRITE:
        self->asked_ms = now_ms;
        if (message->write.seq)
            storage_closed_time_cover(self, message->write.time_ms);
        storage_write_receive(self, message);
        break;
    case MESSAGE_FETCH:
        storage_fetch(self, message);
        break;
    case MESSAGE_READ_READY:
        storage_read_ready(self, message);
        break;
    case MESSAGE_DIGEST:
        if (storage_has_state(self))
            storage_state_differs(self, &message->digest);
        break;
    case MESSAGE_CLOCK:
        storage_clock_set(self, message->clock.time_ms);
        self->leader = message->clock.leader;
        if (message->clock.doubt != loss_doubt(&self->loss) && storage_sync_wait(self) == 0)
            storage_doubt_set(self, message->clock.doubt);
        break;
    case MESSAGE_QUERY:
        self->asked_ms = now_ms;
        storage_query_receive(self, message, now_ms);
        break;
    case MESSAGE_SUBSCRIBE:
        storage_subscribe(self, message->subscribe.on);
        break;
    case MESSAGE_HISTORY:
        storage_history_receive(self, message);
        break;
    case MESSAGE_SNAPSHOT_FETCH:
        storage_snapshot_fetch(self, message, now_ms);
        break;
    case MESSAGE_SNAPSHOT_CHUNK:
        storage_snapshot_chunk(self, message);
        break;
    case MESSAGE_PING:
        self->post->local(self->post->self, ACTOR_GATEWAY,
                          &(message_t){.kind = MESSAGE_PING, .ping.back = true});
        break;
    default:
        log_warning(self->log, "unexpected message kind=%s", message_kind_name(message->kind));
    }
    message_clear(message);
}

static void storage_neighbour(void *hint, actor_t neighbour, uint64_t now_ms) {
    storage_actor_t *self = hint;
    if (neighbour == ACTOR_RAFT) {
        self->opened = false;
        self->leader = false;
        storage_writes_clear(self);
    } else if (neighbour == ACTOR_GATEWAY) {
        storage_queries_clear(self);
        storage_scans_clear(self);
        storage_watch_clear(self);
        self->status.due_ms = now_ms;
        self->status_changed = true;
    }
}

static bool status_news(const storage_actor_t *self) {
    uint64_t applied = storage_applied(self);
    uint64_t first = storage_has_state(self) ? state_history_first(self->state) : 1;
    return self->status_changed || self->status.applied != applied || self->status.first != first;
}

static void status_turn(storage_actor_t *self, uint64_t now_ms) {
    bool known = apply_settled(&self->apply) || storage_state_overdue(self, now_ms);
    if (now_ms < self->status.due_ms || !known || !status_news(self))
        return;
    self->status.due_ms = now_ms + STORAGE_STATUS_MS;
    self->status_changed = false;
    self->status.applied = storage_applied(self);
    self->status.first = storage_has_state(self) ? state_history_first(self->state) : 1;
    message_t message = {.kind = MESSAGE_STORE_STATUS};
    message.store_status.stamp = storage_stamp(self);
    message.store_status.history_first = self->status.first;
    self->post->local(self->post->self, ACTOR_GATEWAY, &message);
}

/* The work that changes the state, apart from applying entries. */
static void upkeep_turn(storage_actor_t *self, uint64_t now_ms) {
    storage_expire_turn(self, now_ms);
    storage_precount_turn(self);
    storage_clear_turn(self, now_ms);
    storage_scrub_turn(self, now_ms);
    storage_flush_turn(self, now_ms);
    storage_log_repair_turn(self);
    /* After a start or a snapshot; a compaction has done it already. */
    storage_members_keep(self, journal_first_index(self->journal) - 1);
}

/* What can be answered does not wait for the disk; others work on it meanwhile. */
static int answers_turn(storage_actor_t *self, uint64_t now_ms) {
    storage_commit_synced(self);
    bool backlog = apply_turns_behind(&self->apply) > 0; /* it is worked on once a turn */
    int rc = backlog ? 0 : storage_apply_turn(self, now_ms);
    if (rc == 0)
        rc = storage_changes_turn(self);
    return rc ? rc : storage_query_turn(self);
}

static int log_turn(storage_actor_t *self, uint64_t now_ms) {
    storage_doubt_record(self);
    if (loss_unrecorded(&self->loss))
        return self->fatal;
    int rc = storage_receive_turn(self, now_ms);
    return rc ? rc : storage_write_turn(self, now_ms);
}

static int state_turn(storage_actor_t *self, uint64_t now_ms) {
    long_reads_expire(&self->long_reads, now_ms);
    int rc = storage_apply_turn(self, now_ms);
    if (rc == 0)
        rc = storage_changes_turn(self);
    storage_settle_turn(self, now_ms);
    if (rc == 0)
        rc = storage_query_turn(self);
    /* The leader does not wait for this node, so its reads must not make it fall behind. */
    bool long_reads = apply_turns_behind(&self->apply) % STORAGE_BEHIND_TURNS == 0;
    if (rc == 0 && long_reads)
        rc = storage_scan_turn(self, now_ms);
    /* Until the log is applied again, the state may lack the user of a watch, or its grants. */
    if (rc == 0 && long_reads && apply_settled(&self->apply))
        rc = storage_history_turn(self, now_ms);
    return rc ? rc : storage_view_turn(self, now_ms);
}

/* Each change of a file is checked by itself. This check ends a node that only serves reads. */
static int guard_turn(storage_actor_t *self, uint64_t now_ms) {
    if (now_ms < self->guard_ms && !self->stopping)
        return 0;
    self->guard_ms = now_ms + STORAGE_GUARD_MS;
    return fs_guard_check(self->options.fs->guard);
}

static int turn(storage_actor_t *self, uint64_t now_ms) {
    self->now_ms = now_ms;
    self->busy = false;
    if (self->fatal)
        return self->fatal;
    storage_audit_turn(self);
    int rc = guard_turn(self, now_ms);
    if (rc == 0)
        rc = storage_sync_turn(self);
    if (rc == 0 && storage_has_state(self) && writes_waiting(&self->writes))
        rc = answers_turn(self, now_ms);
    if (rc == 0 && storage_has_log(self))
        rc = log_turn(self, now_ms);
    if (rc == 0 && storage_has_state(self))
        rc = state_turn(self, now_ms);
    if (rc)
        return rc;
    if (self->phase == STORAGE_SERVING)
        upkeep_turn(self, now_ms);
    if (storage_has_log(self))
        storage_reserve_turn(self, now_ms);
    storage_closed_time_turn(self, now_ms);
    storage_queries_expire(self, now_ms);
    storage_damage_report(self);
    storage_written_turn(self, now_ms);
    status_turn(self, now_ms);
    storage_sync_overdue_wait(self, now_ms); /* last, so that the next sync gets all new writes */
    return self->fatal;
}

static int storage_turn(void *hint, uint64_t now_ms) {
    storage_actor_t *self = hint;
    int rc = turn(self, now_ms);
    /* These failures will probably last, so clients should go elsewhere. */
    if (rc == DRAX_EIO || rc == DRAX_EACCES || rc == DRAX_EGONE)
        self->post->local(self->post->self, ACTOR_GATEWAY,
                          &(message_t){.kind = MESSAGE_DISK_FAILED});
    return rc == DRAX_ECORRUPT && storage_has_log(self) ? storage_turn_failed(self) : rc;
}

static uint64_t storage_deadline(const void *hint, uint64_t now_ms) {
    const storage_actor_t *self = hint;
    if (self->busy)
        return now_ms;
    uint64_t at =
        loss_unrecorded(&self->loss) ? now_ms + STORAGE_RETRY_MS : storage_write_deadline(self);
    at = MIN_OF(at, storage_ask_ms(self));
    at = MIN_OF(at, closed_time_deadline(&self->closed_time));
    at = MIN_OF(at, storage_reserve_deadline(self, now_ms));
    if (storage_has_state(self)) {
        at = MIN_OF(at, storage_apply_deadline(self, now_ms));
        at = MIN_OF(at, storage_scan_deadline(self, now_ms));
        if (apply_settled(&self->apply) && status_news(self))
            at = MIN_OF(at, self->status.due_ms);
    }
    if (self->phase == STORAGE_SERVING) {
        at = MIN_OF(at, storage_expire_deadline(self, now_ms));
        at = MIN_OF(at, storage_scrub_deadline(self, now_ms));
        at = MIN_OF(at, storage_flush_deadline(self));
    }
    return at;
}

static void storage_stop(void *hint, uint64_t now_ms) {
    storage_actor_t *self = hint;
    (void) now_ms;
    self->stopping = true;
}

/* Stopped when all that was applied is flushed, so that the next start has nothing to replay; a
 * full disk does not hold it up, as the journal has everything. */
static bool storage_stopped(const void *hint) {
    const storage_actor_t *self = hint;
    bool clean = !flush_pending(&self->flush);
    bool stuck = storage_pressure(self).flush_stuck || self->phase == STORAGE_STALLED;
    return self->stopping && (clean || stuck) && !reserve_running(&self->reserve) &&
           !writes_unsynced(&self->writes);
}

static bool storage_ready(const void *hint) {
    const storage_actor_t *self = hint;
    return !closed_time_catches_up(&self->closed_time);
}

static void storage_figures(void *hint, uint64_t now_ms) {
    const storage_actor_t *self = hint;
    stats_storage_t *figures = &self->options.stats->storage;
    bool whole = storage_has_state(self);
    (void) now_ms;
    metric_set(&figures->applied, storage_applied(self));
    metric_set(&figures->revision, whole ? state_revision(self->state) : 0);
    metric_set(&figures->keys, whole ? state_keys(self->state) : 0);
    storage_damage_figures(self, figures);
}

const actor_ops_t storage_actor_ops = {
    .neighbour = storage_neighbour,
    .receive = storage_receive,
    .turn = storage_turn,
    .deadline = storage_deadline,
    .stop = storage_stop,
    .stopped = storage_stopped,
    .ready = storage_ready,
    .figures = storage_figures,
};

/* ---- life ---- */

static int leveldb_open(void *hint, kv_t **out, const char *directory, bool create) {
    const storage_actor_t *self = hint;
    const storage_sizes_t *own = &self->sizes;
    kv_leveldb_sizes_t sizes = {
        .buffer = own->buffer, .many_buffer = own->many_buffer, .cache = own->values};
    return kv_leveldb_open_sized(out, directory, create, self->options.fs, &sizes);
}

static int leveldb_open_damaged(void *hint, kv_t **out, const char *directory,
                                const char *scratch) {
    const storage_actor_t *self = hint;
    return kv_leveldb_open_damaged(out, directory, scratch, self->options.fs);
}

static bool leveldb_continuous(void *hint, const char *directory) {
    const storage_actor_t *self = hint;
    return kv_leveldb_continuous(self->options.fs, directory);
}

static int leveldb_cut(void *hint, const char *directory) {
    const storage_actor_t *self = hint;
    int rc = kv_leveldb_correct(self->options.fs, directory);
    return rc ? rc : kv_leveldb_cut(self->options.fs, directory);
}

int storage_actor_new(storage_actor_t **out, const storage_options_t *options, char *detail,
                      size_t detail_size) {
    *out = NULL;
    detail[0] = '\0';
    bool converts = !options->kv_open; /* a salvage, which only reads, brings its own store */
    int rc = converts ? storage_convert_check(options, detail, detail_size) : 0;
    if (rc)
        return rc;
    storage_actor_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    self->options = *options;
    if (!self->options.kv_open) {
        self->options.kv_open = leveldb_open;
        self->options.kv_continuous = leveldb_continuous;
        self->options.kv_cut = leveldb_cut;
        self->options.kv_open_damaged = leveldb_open_damaged;
        self->options.kv_hint = self;
    }
    storage_retention_settle(&self->options);
    if (!self->options.chunk_bytes)
        self->options.chunk_bytes = SNAPSHOT_CHUNK_BYTES;
    if (!self->options.flush_ms)
        self->options.flush_ms = STATE_FLUSH_MS;
    if (!self->options.digest_step)
        self->options.digest_step = DIGEST_STEP;
    self->sizes = storage_sizes(options->memory_bytes, space_limit(options));
    if (!self->options.segment_bytes)
        self->options.segment_bytes = self->sizes.segment;
    space_open(&self->space, &self->options);
    if (!self->options.slice_bytes)
        self->options.slice_bytes = STORAGE_SLICE_BYTES;
    self->post = options->post;
    self->log = options->log;
    snprintf(self->home, sizeof self->home, "%s", options->home);
    storage_queries_init(self);
    storage_watch_init(self);
    self->status.first = 1;
    rc = worker_new(&self->flusher, options->workers);
    if (rc == 0)
        rc = worker_new(&self->reserver, options->workers);
    if (rc == 0)
        rc = worker_new(&self->scanner, options->workers);
    if (rc == 0)
        rc = worker_new(&self->syncer, options->workers);
    if (rc == 0)
        rc = storage_home_open(self, detail, detail_size);
    bool vacates = rc == 0 && options->join && storage_home_unused(self);
    if (vacates)
        rc = storage_home_vacate(self, &config_none);
    if (rc == 0 && converts)
        rc = storage_convert(self, detail, detail_size);
    if (rc)
        storage_actor_destroy(&self);
    if (rc == DRAX_EVACATED)
        return storage_actor_new(out, options, detail, detail_size);
    if (rc)
        return rc;
    if (storage_has_log(self))
        storage_reserve_open(self);
    storage_closed_time_open(self);
    *out = self;
    return 0;
}

void storage_actor_destroy(storage_actor_t **self_p) {
    storage_actor_t *self = *self_p;
    if (!self)
        return;
    storage_writes_close(self);
    worker_destroy(&self->flusher); /* early, because the end of a job can begin a long read */
    long_reads_end_all(&self->long_reads);
    worker_destroy(&self->scanner);
    worker_destroy(&self->reserver);
    worker_destroy(&self->syncer);
    storage_staging_drop(self);
    storage_queries_clear(self);
    storage_scans_clear(self);
    storage_watch_clear(self);
    state_close(&self->state);
    storage_apply_close(self);
    storage_loss_close(self);
    journal_close(&self->journal);
    storage_damage_close(self);
    buffer_free(&self->scratch);
    buffer_free(&self->outcome);
    free(self);
    *self_p = NULL;
}

worker_t *storage_actor_worker(storage_actor_t *self, unsigned number) {
    worker_t *const workers[STORAGE_WORKERS] = {self->flusher, self->reserver, self->scanner,
                                                self->syncer};
    return workers[number];
}
