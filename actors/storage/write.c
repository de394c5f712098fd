/* write.c: what raft wants durable, in order, with one sync for all that came in a turn.
 *
 * On a slow disk, the sync runs on its own thread, so that storage goes on applying and answering.
 *
 * Invariants
 *  1. One sync runs at a time. Meanwhile the journal is only read, and new writes wait.
 *  2. Only sync_finish lets a write count as durable: for the leader, for raft, in the note of the
 *     last sync, and for the commit index.
 */
#include <stdlib.h>
#include <string.h>

#include "actors/storage/internal.h"
#include "broker/base/array.h"
#include "broker/base/availability.h"
#include "broker/base/minmax.h"

/* ---- the queue ---- */

/* If the running sync fails, `fatal` has the error. */
void storage_writes_clear(storage_actor_t *self) {
    (void) storage_sync_wait(self);
    while (self->writes.first) {
        write_item_t *next = self->writes.first->next;
        message_clear(&self->writes.first->message);
        free(self->writes.first);
        self->writes.first = next;
    }
    self->writes.seq_received = self->writes.seq_durable = 0;
}

void storage_writes_close(storage_actor_t *self) {
    self->writes.sync.ack.to = 0;
    storage_writes_clear(self);
}

/* What it speaks of may still be in the queue, while the journal holds other entries at those
 * indexes. */
static void commit_receive(storage_actor_t *self, uint64_t commit) {
    if (!self->writes.first)
        storage_commit_raise(self, commit);
    else if (commit > self->writes.last->message.write.commit)
        self->writes.last->message.write.commit = commit;
}

/* A write's commit index may be conditional: it counts this node's copy of an entry that is not
 * synced yet. The same quorum already has the entries before it. But counting commits only entries
 * of the leader's term (dissertation 3.6.2), so the synced log must end in that term. A write that
 * ends in the term of the synced log also replaces none of it. If the journal has unsynced
 * writes, the result holds once they are synced, and `commit_limit` covers the time until then. */
static bool continues_synced_term(const storage_actor_t *self, const message_write_t *write) {
    const entries_t *entries = &write->entries;
    uint64_t synced = journal_last_index(self->journal);
    return !write->has_hard_state && entries->count &&
           entries->items[entries->count - 1].term == journal_term_at(self->journal, synced);
}

void storage_commit_synced(storage_actor_t *self) {
    const message_write_t *write = &self->writes.first->message.write;
    if (continues_synced_term(self, write))
        storage_commit_raise(self, MIN_OF(write->commit, write->entries.items[0].index - 1));
}

/* Moves the entries of `next` to the end of `self`, if they continue it. On a network volume, each
 * append costs a round trip, so writes that wait must share one. */
static bool write_join(message_write_t *self, message_write_t *next) {
    entries_t *all = &self->entries, *more = &next->entries;
    size_t count = all->count + more->count;
    if (next->seq != self->seq + 1 || next->has_hard_state || !all->count || !more->count)
        return false;
    if (more->items[0].index != all->items[all->count - 1].index + 1 ||
        count > LIMIT_WRITE_ENTRIES || !ARRAY_RESERVE(all->items, all->capacity, count))
        return false;
    memcpy(all->items + all->count, more->items, more->count * sizeof *more->items);
    all->count = count;
    more->count = 0;
    self->seq = next->seq;
    self->commit = MAX_OF(self->commit, next->commit);
    self->ack = next->ack;
    return true;
}

void storage_write_receive(storage_actor_t *self, message_t *message) {
    if (!self->opened)
        return;
    if (message->write.seq == 0) {
        commit_receive(self, message->write.commit);
        return;
    }
    /* An append is all or nothing, and a full disk may have room for the earlier write alone. */
    if (self->writes.first && !storage_no_space(self) &&
        write_join(&self->writes.last->message.write, &message->write)) {
        self->writes.seq_received++;
        return;
    }
    write_item_t *item =
        message->write.seq == self->writes.seq_received + 1 ? malloc(sizeof *item) : NULL;
    if (!item) {
        log_error(self->log,
                  "a write from raft was lost, or memory ran out seq=%llu received=%llu",
                  (unsigned long long) message->write.seq,
                  (unsigned long long) self->writes.seq_received);
        self->fatal = DRAX_EPROTO;
        return;
    }
    item->message = *message;
    item->next = NULL;
    memset(message, 0, sizeof *message);
    if (self->writes.first)
        self->writes.last->next = item;
    else
        self->writes.first = item;
    self->writes.last = item;
    self->writes.seq_received++;
}

static int write_append(storage_actor_t *self, message_write_t *write) {
    entries_t *entries = &write->entries;
    uint64_t from = entries->count ? entries->items[0].index : 0;
    if (from && from <= storage_applied(self)) {
        log_error(self->log,
                  "internal error: raft tried to overwrite applied entries from=%llu applied=%llu",
                  (unsigned long long) from, (unsigned long long) storage_applied(self));
        return DRAX_EPROTO;
    }
    for (size_t i = 0; i < entries->count; i++) {
        const config_t *config = entries->items[i].config;
        int raised = config ? storage_identity_raise(self, config->level) : 0;
        if (raised)
            return raised;
    }
    int rc = journal_append(self->journal, write->has_hard_state, write->term, write->vote,
                            entries->items, entries->count);
    if (rc)
        return rc;
    if (from)
        tail_truncate(&self->tail, from);
    storage_entries_release(self); /* some of them may just have been replaced */
    for (size_t i = 0; i < entries->count; i++) {
        self->writes.sync.bytes += entry_size(&entries->items[i]);
        tail_push(&self->tail, &entries->items[i], self->sizes.tail);
    }
    return 0;
}

static void written_send(storage_actor_t *self) {
    self->written_changed = false;
    self->writes.written_ms = self->writes.written_bytes = 0;
    if (!self->opened)
        return;
    const pressure_plan_t plan = storage_pressure(self);
    message_t message = {.kind = MESSAGE_WRITTEN,
                         .written = {.seq = self->writes.seq_durable,
                                     .first_index = journal_first_index(self->journal),
                                     .applied = storage_applied(self),
                                     .no_space = plan.refuse_data,
                                     .reserve_left = !plan.refuse_all,
                                     .ack = self->writes.acked}};
    self->writes.acked.to = 0;
    self->post->local(self->post->self, ACTOR_RAFT, &message);
}

/* ---- acknowledgements ---- */

/* One connection is enough: to whoever leads. */
static void leader_connect(storage_actor_t *self, uint64_t leader) {
    const config_t *config = storage_has_state(self) ? state_config(self->state) : &config_none;
    if (self->writes.connected == leader && self->writes.connected_index == config->index)
        return;
    const member_t *member = config_member(config, leader);
    config_t members = {.count = member != NULL};
    if (member)
        members.members[0] = *member;
    self->post->peers(self->post->self, self->identity.node, &members, NULL);
    self->writes.connected = leader;
    self->writes.connected_index = config->index;
}

/* What was waited for is durable: the leader may know. Then raft need not hear of it at once; if
 * the leader cannot be told from here, raft does it. */
static void acknowledge(storage_actor_t *self, const message_ack_t *ack, uint64_t now_ms) {
    leader_connect(self, ack->to);
    message_t message = {.kind = MESSAGE_APPEND_RESULT,
                         .from_boot = ack->boot,
                         .cluster = self->identity.cluster,
                         .from = self->identity.node,
                         .to = ack->to,
                         .term = ack->term,
                         .append_result = {.index = ack->index}};
    if (!self->post->peer(self->post->self, &message)) {
        self->written_changed = true;
        return;
    }
    self->writes.acked = *ack;
    if (!self->writes.written_ms)
        self->writes.written_ms = now_ms + STORAGE_WRITTEN_MS;
}

static void write_blocked_set(storage_actor_t *self, bool blocked) {
    if (self->writes.blocked == blocked)
        return;
    self->writes.blocked = blocked;
    self->written_changed = true;
    if (blocked)
        log_error(self->log, "no space left for the write-ahead log: writes wait for free space");
    else
        log_info(self->log, "there is disk space for the write-ahead log again");
}

/* ---- syncs ---- */

static uint64_t clock_read(const storage_actor_t *self) {
    return self->options.clock_ms ? self->options.clock_ms() : 0;
}

static void sync_measure(storage_actor_t *self, uint64_t began_ms, uint64_t ended_ms) {
    self->writes.sync_ms = ended_ms - began_ms;
    if (self->writes.sync_ms < STORAGE_LONG_SYNC_MS)
        self->writes.long_syncs = 0;
    else
        self->writes.long_syncs++;
    if (self->writes.sync_ms < STORAGE_SLOW_SYNC_MS)
        return;
    self->writes.long_syncs = STORAGE_LONG_SYNCS;
    if (ended_ms < self->writes.sync_warn_ms)
        return;
    self->writes.sync_warn_ms = ended_ms + STORAGE_SLOW_SYNC_PERIOD_MS;
    log_warning(self->log, "slow disk: a sync of the write-ahead log took %llu ms",
                (unsigned long long) self->writes.sync_ms);
}

static bool disk_is_slow(const storage_actor_t *self) {
    return self->options.slow_disk || self->writes.long_syncs >= STORAGE_LONG_SYNCS;
}

bool storage_actor_is_quick(const storage_actor_t *self) {
    return self->phase == STORAGE_SERVING && !disk_is_slow(self);
}

static void sync_run(worker_job_t *job) {
    storage_actor_t *self = WORKER_JOB_OWNER(job, storage_actor_t, writes.sync.job);
    uint64_t began_us = stats_now_us(self->options.stats);
    self->writes.sync.code = journal_sync_run(self->journal);
    self->writes.sync.ended_ms = clock_read(self);
    if (!self->writes.sync.code)
        stats_synced(self->options.stats, began_us);
}

static void sync_done(worker_job_t *job) {
    storage_actor_t *self = WORKER_JOB_OWNER(job, storage_actor_t, writes.sync.job);
    journal_sync_end(self->journal, self->writes.sync.code);
    self->writes.sync.stage = SYNC_ENDED;
}

static void sync_finish(storage_actor_t *self) {
    log_sync_t *sync = &self->writes.sync;
    if (sync->code) {
        log_error(self->log, "journal sync failed: %s", error_text(sync->code));
        sync->stage = SYNC_FAILED;
        self->fatal = sync->code;
        return;
    }
    sync->stage = SYNC_IDLE;
    storage_synced(self);
    if (self->fatal)
        return;
    sync_measure(self, sync->began_ms, sync->ended_ms);
    self->writes.seq_durable = sync->seq;
    self->writes.written_bytes += sync->bytes;
    if (sync->ack.to)
        acknowledge(self, &sync->ack, self->now_ms);
    bool raft_waits = sync->has_hard_state || !sync->ack.to;
    self->written_changed |= raft_waits || self->writes.written_bytes >= STORAGE_WRITTEN_BYTES;
}

static void sync_begin(storage_actor_t *self, bool on_thread) {
    log_sync_t *sync = &self->writes.sync;
    sync->stage = SYNC_RUNNING;
    journal_sync_begin(self->journal);
    if (on_thread) {
        worker_submit(self->syncer, &sync->job);
    } else {
        sync_run(&sync->job);
        sync_done(&sync->job);
    }
}

int storage_sync_turn(storage_actor_t *self) {
    if (self->writes.sync.stage == SYNC_ENDED)
        sync_finish(self);
    if (self->written_changed && !self->fatal)
        written_send(self);
    return self->fatal;
}

int storage_sync_wait(storage_actor_t *self) {
    if (self->writes.sync.stage == SYNC_RUNNING) {
        storage_watchdog_feed(&self->options);
        worker_wait(self->syncer);
    }
    if (self->writes.sync.stage == SYNC_ENDED) {
        sync_finish(self);
        self->busy = true; /* its entries may be applied now */
    }
    return self->fatal;
}

void storage_sync_overdue_wait(storage_actor_t *self, uint64_t now_ms) {
    if (now_ms >= self->writes.sync.overdue_ms)
        (void) storage_sync_wait(self); /* a failure is kept in `fatal` */
}

/* Appends the waiting writes that find room, and notes in `sync` what follows from them. */
static int queue_append(storage_actor_t *self, log_sync_t *sync, uint64_t now_ms) {
    uint64_t committed = storage_committed(self);
    sync->commit_limit = journal_last_index(self->journal);
    while (self->writes.first) {
        write_item_t *item = self->writes.first;
        if (!continues_synced_term(self, &item->message.write))
            sync->commit_limit = committed;
        int rc = write_append(self, &item->message.write);
        if (rc == DRAX_ENOSPC) {
            write_blocked_set(self, true);
            self->writes.retry_ms = now_ms + STORAGE_RETRY_MS;
            break;
        }
        if (rc) {
            log_error(self->log, "cannot append to the write-ahead log: %s", error_text(rc));
            return rc;
        }
        write_blocked_set(self, false);
        sync->seq = item->message.write.seq;
        storage_commit_raise(self, item->message.write.commit);
        sync->has_hard_state |= item->message.write.has_hard_state;
        if (item->message.write.ack.to || item->message.write.entries.count)
            sync->ack = item->message.write.ack; /* what is replaced is acknowledged no more */
        self->writes.first = item->next;
        message_clear(&item->message);
        free(item);
    }
    return 0;
}

int storage_write_turn(storage_actor_t *self, uint64_t now_ms) {
    if (!self->writes.first) {
        write_blocked_set(self, false); /* what found no room was given up since */
        return 0;
    }
    if (writes_unsynced(&self->writes) || (self->writes.blocked && now_ms < self->writes.retry_ms))
        return 0;
    storage_watchdog_feed(&self->options); /* so that what it has sent does not wait for the disk */
    /* The segment is open, so an append would also succeed after it has been deleted. */
    int rc = fs_guard_check(self->options.fs->guard);
    if (rc)
        return rc;
    /* Not during a stop, which new writes could otherwise delay for ever. */
    bool on_thread = disk_is_slow(self) && !self->stopping;
    log_sync_t *sync = &self->writes.sync;
    *sync = (log_sync_t){.job = {.run = sync_run, .done = sync_done},
                         .began_ms = clock_read(self),
                         .overdue_ms = now_ms + SYNC_OVERDUE_MS};
    journal_cached_set(self->journal, on_thread);
    journal_margin_set(self->journal, storage_pressure(self).log_margin_bytes);
    rc = queue_append(self, sync, now_ms);
    if (rc)
        return rc;
    if (sync->seq)
        sync_begin(self, on_thread);
    return storage_sync_turn(self);
}

void storage_written_turn(storage_actor_t *self, uint64_t now_ms) {
    if (self->written_changed || (self->writes.written_ms && now_ms >= self->writes.written_ms))
        written_send(self);
}

uint64_t storage_write_deadline(const storage_actor_t *self) {
    if (self->writes.sync.stage == SYNC_ENDED)
        return 0;
    uint64_t at = UINT64_MAX;
    if (writes_unsynced(&self->writes))
        at = self->writes.sync.overdue_ms;
    else if (self->writes.blocked)
        at = self->writes.retry_ms;
    return deadline_min(at, self->writes.written_ms);
}
