/* raft.c: the core's life: birth, time, what storage reports, and the ready.
 *
 * Owns: the order in which things gathered since the last ready are handed out. Must not know: the
 * rules of elections and replication; those are in the files named in internal.h.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actors/raft/core/internal.h"
#include "broker/base/minmax.h"

/* Time is corrected downwards no more often: halves of a millisecond would be lost. */
#define TIME_SLEW_MS 16u

static void ready_reset(raft_t *self);
static void ready_write(raft_t *self, raft_ready_t *ready);
static void ready_reads(raft_t *self, raft_ready_t *ready);
static bool status_moved(raft_t *self);
static void raft_check(const raft_t *self);

raft_ready_t *raft_ready(raft_t *self) {
    ready_reset(self);
    if (loss_turn(self))
        election_terms_skip(self);
    if (loss_asks(self))
        (void) raft_read(self, loss_read_origin(self), self->loss.question);
    if (self->role == RAFT_LEADER) {
        membership_version_raise(self);
        membership_copies_admit(self);
        reads_flush(self);
        leader_flush(self);
        transfer_flush(self);
        membership_flush(self);
    }
    follower_flush(self);

    raft_ready_t *ready = &self->ready;
    ready_write(self, ready);
    if (ready->write && !raft_is_copy(self)) /* storage sends only full acknowledgements */
        ready->ack = follower_ack(self, self->log.offered);
    ready_reads(self, ready);
    messages_t messages = self->ready_messages;
    self->ready_messages = self->outbox;
    self->outbox = messages;
    ready->messages = self->ready_messages.items;
    ready->message_count = self->ready_messages.count;
    memcpy(self->ready_fetches, self->fetches, self->fetch_count * sizeof *self->fetches);
    ready->fetches = self->ready_fetches;
    ready->fetch_count = self->fetch_count;
    self->fetch_count = 0;
    ready->snapshot_from = self->snapshot_from;
    self->snapshot_from = 0;
    uint64_t reported = self->commit_reported;
    self->commit_reported = commit_reportable(self);
    ready->commit_durable = self->commit_reported;
    ready->commit_advanced = self->commit_reported > reported;
    ready->status_changed = status_moved(self);
    ready->step_down = self->step_down;
    self->step_down = RAFT_STEP_DOWN_NONE;
    log_evict(&self->log);
    raft_check(self);
    return ready;
}

/* ---- birth and end ---- */

int raft_new(raft_t **out, const raft_options_t *options, const raft_boot_t *boot,
             uint64_t now_ms) {
    *out = NULL;
    if (options->id == 0 || boot->vote > RAFT_NUMBER_MAX)
        return DRAX_EINVAL;
    raft_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    self->options = *options;
    if (self->options.election_timeout_ms == 0)
        self->options.election_timeout_ms = RAFT_ELECTION_TIMEOUT_MS;
    if (self->options.heartbeat_ms == 0)
        self->options.heartbeat_ms = RAFT_HEARTBEAT_MS;
    if (self->options.members_max == 0)
        self->options.members_max = LIMIT_MEMBERS;
    if (self->options.doubt_ms == 0)
        self->options.doubt_ms = RAFT_DOUBT_MS;
    if (self->options.cache_bytes == 0)
        self->options.cache_bytes = memory_cache_bytes(self);
    int rc = log_open(&self->log, boot, self->options.cache_bytes);
    if (rc) {
        free(self);
        return rc;
    }
    self->random = options->seed;
    self->now_ms = now_ms;
    self->time_base_ms = self->time_led_ms = boot->time_ms;
    self->time_at_ms = self->time_led_at_ms = now_ms;
    self->time_lost = boot->time_lost;
    self->term = boot->term;
    self->vote = boot->vote;
    self->role = RAFT_FOLLOWER;
    uint64_t last_term = log_term(&self->log, self->log.last);
    if (last_term > self->term) { /* a snapshot of a term this node has not heard of otherwise */
        self->term = last_term;
        self->vote = 0;
        self->hard_dirty = true;
    }
    self->commit = self->commit_reported = boot->commit;
    self->no_space = boot->no_space;
    loss_open(self, boot);
    election_timer_reset(self);
    /* In doubt it waits for one timeout: the cluster may have grown, and its leader may call. */
    if (raft_only_voter(self) && loss_may_campaign(self) && !options->patient)
        election_stand(self, false);
    *out = self;
    return 0;
}

void raft_destroy(raft_t **self_p) {
    raft_t *self = *self_p;
    *self_p = NULL;
    if (!self)
        return;
    log_close(&self->log);
    messages_clear(&self->outbox);
    messages_clear(&self->ready_messages);
    held_drop(self);
    entries_clear(&self->ready_entries);
    free(self->outbox.items);
    free(self->ready_messages.items);
    free(self->held);
    free(self->writes);
    free(self->leading.reads);
    free(self->reads_safe.items);
    free(self->reads_failed.items);
    free(self->ready_reads.items);
    free(self->ready_failed.items);
    free(self);
}

int raft_bootstrap(raft_t *self, const config_t *config) {
    /* A first attempt may have made its vote durable and lost the entry. */
    bool begun = self->term == 0 || self->vote == self->options.id || config->count > 1;
    if (self->log.last != 0 || !begun || !config_member(config, self->options.id) ||
        config_voters(config) != config->count)
        return DRAX_EINVAL;
    config_t *copy = config_copy(config);
    if (!copy)
        return DRAX_ENOMEM;
    if (log_reserve(&self->log, 1, 1)) {
        free(copy);
        return DRAX_ENOMEM;
    }
    copy->index = 1;
    entry_t entry = {1, 1, raft_time_ms(self), ENTRY_CONFIG, NULL, copy};
    log_append(&self->log, &entry);
    if (config->count == 1 && !self->options.patient) {
        election_stand(self, false); /* leads once its vote and the entry are durable */
    } else if (self->term == 0) {
        become_follower(self, 1, 0);
        if (config->count == 1)
            self->vote = self->options.id; /* for `begun` */
    }
    return 0;
}

/* ---- time ---- */

void raft_tick(raft_t *self, uint64_t now_ms) {
    if (now_ms > self->now_ms)
        self->now_ms = now_ms;
    if (self->role == RAFT_LEADER) {
        leader_tick(self);
        return;
    }
    election_tick(self);
}

uint64_t raft_deadline_ms(const raft_t *self) {
    if (self->log.offered < raft_released(self))
        return self->now_ms; /* the next ready has more to write */
    if (self->role != RAFT_LEADER)
        return self->deadline_ms;
    uint64_t at = MIN_OF(thrifty_deadline_ms(self), self->leading.heartbeat_due_ms);
    return group_waits(&self->leading.group) ? MIN_OF(at, self->leading.group.until_ms) : at;
}

uint64_t raft_time_ms(const raft_t *self) {
    uint64_t time_ms = self->time_base_ms + (self->now_ms - self->time_at_ms);
    if (self->role == RAFT_LEADER && time_ms > self->leading.time_limit_ms)
        time_ms = self->leading.time_limit_ms;
    if (time_ms > RAFT_NUMBER_MAX) /* learned from who told a time near it */
        time_ms = RAFT_NUMBER_MAX;
    return time_ms > self->log.last_time_ms ? time_ms : self->log.last_time_ms;
}

/* The leader's clock is the cluster's, wherever this node's was when it was elected. What it tells
 * later may have been long on its way, so a time that is behind is not taken at once: this node's goes
 * at half its speed until they agree. That is only an estimate: if this node leads, it continues from
 * the latest time that it was told, so that nothing ends early. */
void raft_time_learn(raft_t *self, uint64_t time_ms) {
    self->time_lost = false;
    if (time_ms >= self->time_led_ms || self->time_term != self->term) {
        self->time_led_ms = time_ms;
        self->time_led_at_ms = self->now_ms;
    }
    uint64_t passed_ms = self->now_ms - self->time_at_ms;
    uint64_t own_ms = self->time_base_ms + passed_ms;
    if (time_ms == self->time_led_ms && own_ms > time_ms + RAFT_TIME_GAP_MS)
        own_ms = time_ms; /* the leader's time has stood still */
    if (time_ms < own_ms && self->time_term == self->term) {
        if (passed_ms < TIME_SLEW_MS)
            return;
        uint64_t slewed_ms = own_ms - passed_ms / 2;
        time_ms = time_ms > slewed_ms ? time_ms : slewed_ms;
    }
    self->time_base_ms = time_ms;
    self->time_at_ms = self->now_ms;
    self->time_term = self->term;
}

/* Called before this node leads. If it learned the time from a leader that may lack its last entries,
 * that time may be too far ahead of their timestamps, and their TTLs would end early. So the time
 * continues from the last entry, as it does after a restart. */
void raft_time_lead(raft_t *self) {
    if (self->commit < self->log.last && self->time_term > raft_last_term(self)) {
        self->time_led_ms = self->log.last_time_ms;
        self->time_led_at_ms = self->now_ms;
    }
    self->leading.time_limit_ms = self->time_led_ms + RAFT_TIME_GAP_MS;
    self->leading.time_commit = UINT64_MAX; /* an election counts as progress */
    raft_time_advance(self);
}

/* Called when this node is elected, and with each tick while it leads. Clients could renew nothing
 * while there was no leader, this node was paused, or its entries were not committed. So the time
 * stops RAFT_TIME_GAP_MS after the last tick at which the cluster made progress. */
void raft_time_advance(raft_t *self) {
    uint64_t time_ms = self->time_led_ms + (self->now_ms - self->time_led_at_ms);
    self->time_base_ms =
        time_ms < self->leading.time_limit_ms ? time_ms : self->leading.time_limit_ms;
    self->time_at_ms = self->time_led_at_ms = self->now_ms;
    self->time_base_ms = self->time_led_ms = raft_time_ms(self); /* not before the last entry */
    if (self->commit == self->log.last || self->commit != self->leading.time_commit)
        self->leading.time_limit_ms = self->time_led_ms + RAFT_TIME_GAP_MS;
    self->leading.time_commit = self->commit;
}

/* splitmix64: small, and every seed is a good one. */
uint64_t raft_random(raft_t *self, uint64_t from, uint64_t to) {
    uint64_t x = self->random += UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ (x >> 27)) * UINT64_C(0x94d049bb133111eb);
    x ^= x >> 31;
    return from + x % (to - from);
}

/* ---- what storage reports ---- */

void raft_written(raft_t *self, uint64_t seq) {
    if (seq > self->write_seq)
        seq = self->write_seq;
    if (seq <= self->written_seq)
        return;
    self->written_seq = seq;
    size_t done = 0;
    while (done < self->write_count && self->writes[done].seq <= seq) {
        if (self->writes[done].last > self->log.durable)
            self->log.durable = self->writes[done].last;
        done++;
    }
    self->write_count -= done;
    memmove(self->writes, self->writes + done, self->write_count * sizeof *self->writes);
    held_release(self);
    election_written(self);
    if (self->role == RAFT_LEADER)
        leader_commit_advance(self);
    else
        follower_lent_settle(self);
}

/* What is gone was applied, so it is committed: storage acts on commit_durable itself, and a leader
 * that fell before it heard of it has not counted so far. */
void raft_compacted(raft_t *self, uint64_t first_index) {
    if (first_index > self->commit + 1 && first_index <= self->log.durable + 1)
        raft_commit_to(self, first_index - 1);
    if (first_index <= self->commit + 1)
        log_compact(&self->log, first_index);
}

bool raft_disk_stalled(const raft_t *self) {
    return self->write_count &&
           self->now_ms - self->writes[0].since_ms > self->options.election_timeout_ms;
}

uint64_t raft_write_wait_ms(const raft_t *self, uint64_t index) {
    for (size_t i = 0; index > self->log.durable && i < self->write_count; i++)
        if (self->writes[i].last >= index)
            return self->now_ms - self->writes[i].since_ms;
    return 0;
}

bool raft_hard_durable(const raft_t *self) {
    return !self->hard_dirty && self->hard_seq <= self->written_seq;
}

/* ---- shared by the other files ---- */

void raft_truncate(raft_t *self, uint64_t from) {
    assert(from > self->commit);
    log_truncate(&self->log, from);
    for (size_t i = 0; i < self->write_count; i++)
        if (self->writes[i].last >= from)
            self->writes[i].last = from - 1;
    if (self->replica.verified >= from)
        self->replica.verified = from - 1;
    if (self->replica.acked >= from)
        self->replica.acked = from - 1;
}

void raft_commit_to(raft_t *self, uint64_t index) {
    assert(index >= self->commit && index <= self->log.last);
    self->commit = index;
    log_configs_prune(&self->log, index);
}

/* ---- the ready ---- */

static void ready_reset(raft_t *self) {
    messages_clear(&self->ready_messages);
    entries_clear(&self->ready_entries);
    self->ready_reads.count = 0;
    self->ready_failed.count = 0;
    memset(&self->ready, 0, sizeof self->ready);
}

/* Without memory for it the write waits for the next ready: nothing that depends on it has left. */
static void ready_write(raft_t *self, raft_ready_t *ready) {
    raft_log_t *log = &self->log;
    ready->entries = &self->ready_entries;
    ready->term = self->term;
    ready->vote = self->vote;
    bool entries = log->offered < raft_released(self);
    if (!self->hard_dirty && !entries)
        return;
    if (array_reserve((void **) &self->writes, &self->write_capacity, self->write_count + 1,
                      sizeof *self->writes))
        return;
    if (entries &&
        log_slice(log, log->offered + 1, UINT64_MAX, LIMIT_WRITE_ENTRIES, &self->ready_entries))
        return;
    log->offered += self->ready_entries.count;
    ready->write = true;
    ready->write_seq = ++self->write_seq;
    ready->has_hard_state = self->hard_dirty;
    if (self->hard_dirty)
        self->hard_seq = self->write_seq;
    self->hard_dirty = false;
    self->writes[self->write_count++] =
        (pending_write_t){self->write_seq, log->offered, self->now_ms};
}

static void ready_reads(raft_t *self, raft_ready_t *ready) {
    read_states_t safe = self->ready_reads, failed = self->ready_failed;
    self->ready_reads = self->reads_safe;
    self->ready_failed = self->reads_failed;
    self->reads_safe = safe;
    self->reads_failed = failed;
    ready->reads = self->ready_reads.items;
    ready->read_count = self->ready_reads.count;
    ready->reads_failed = self->ready_failed.items;
    ready->read_failed_count = self->ready_failed.count;
}

static bool status_moved(raft_t *self) {
    const config_t *config = log_config(&self->log);
    raft_seen_t now = {raft_role(self),
                       raft_loss(self),
                       self->term,
                       self->leader,
                       config ? config->index : 0,
                       raft_refused(self),
                       raft_cluster_full(self),
                       true};
    raft_seen_t *seen = &self->seen;
    bool moved = !seen->any || seen->role != now.role || seen->loss != now.loss ||
                 seen->term != now.term || seen->leader != now.leader ||
                 seen->config_index != now.config_index || seen->refused != now.refused ||
                 seen->cluster_full != now.cluster_full;
    *seen = now;
    return moved;
}

static void raft_check(const raft_t *self) {
    const raft_log_t *log = &self->log;
    assert(log->first <= self->commit + 1 && self->commit <= log->last);
    assert(log->durable <= log->offered && log->offered <= log->last);
    assert(log->cached <= log->durable + 1 && log->cached + log->count == log->last + 1);
    assert(log->runs[0].index == log->first - 1);
    assert(log->runs[log->run_count - 1].index <= log->last);
    assert(log->runs[log->run_count - 1].term <= self->term);
    assert(self->replica.verified <= log->last);
    assert(self->role != RAFT_LEADER || self->leader == self->options.id);
    assert(self->written_seq <= self->write_seq);
}

/* ---- accessors ---- */

raft_role_t raft_role(const raft_t *self) {
    if (self->role == RAFT_FOLLOWER && !raft_voter(self, self->options.id))
        return RAFT_LEARNER;
    return self->role;
}

uint64_t raft_term(const raft_t *self) {
    return self->term;
}

uint64_t raft_vote(const raft_t *self) {
    return self->vote;
}

uint64_t raft_leader(const raft_t *self) {
    return self->leader;
}

uint64_t raft_refused(const raft_t *self) {
    if (self->role == RAFT_LEADER)
        return 1; /* it refuses its own blocks to their face */
    return self->leader ? 1 + self->leader_refused : 0;
}

uint64_t raft_leader_commit(const raft_t *self) {
    return self->replica.leader_commit;
}

uint64_t raft_commit_stored(const raft_t *self) {
    return self->commit < self->log.durable ? self->commit : self->log.durable;
}

uint64_t raft_commit(const raft_t *self) {
    return self->commit;
}

uint64_t raft_last_term(const raft_t *self) {
    return log_term(&self->log, self->log.last);
}

bool raft_log_has(const raft_t *self, uint64_t index, uint64_t term) {
    return term && index <= self->log.durable && log_term(&self->log, index) == term;
}

uint64_t raft_last_index(const raft_t *self) {
    return self->log.last;
}

const config_t *raft_config(const raft_t *self) {
    const config_t *config = log_config(&self->log);
    return config ? config : &config_none;
}

const config_t *raft_config_committed(const raft_t *self) {
    return self->log.config_count ? &self->log.configs[0] : &config_none;
}

bool raft_peer_silent(const raft_t *self, uint64_t peer) {
    if (self->role != RAFT_LEADER)
        return self->role == RAFT_CANDIDATE;
    const progress_t *progress = peer_get(self, peer);
    return progress && self->now_ms - progress->heard_ms >= self->options.election_timeout_ms;
}

const rtt_t *raft_peer_rtt(const raft_t *self, uint64_t peer) {
    const progress_t *progress = self->role == RAFT_LEADER ? peer_get(self, peer) : NULL;
    return progress ? &progress->rtt : NULL;
}

uint64_t raft_match(const raft_t *self, uint64_t peer) {
    if (self->role != RAFT_LEADER)
        return 0;
    if (peer == self->options.id)
        return self->log.durable;
    const progress_t *progress = peer_get(self, peer);
    return progress ? progress->match : 0;
}
