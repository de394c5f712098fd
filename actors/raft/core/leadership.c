/* leadership.c: when a leader steps down, and who should lead instead.
 *
 * Owns: that decision and its measurements. It changes no role and sends nothing: transfer.c
 * carries the decision out.
 *
 * A leader that has lost its quorum steps down (dissertation 6.2). Otherwise there is one rule: it
 * steps down when entries wait and a quorum of the other voters would do better without it.
 *
 *   entries wait for           a voter would do better if it
 *   space on the leader        has space
 *   the leader's disk          writes the same entries in a quarter of the time
 *   the leader's network       has nothing to write, because the entries do not reach it
 *
 * Waiting alone is never a reason. If all disks are slow or all nodes are overloaded, an election
 * only adds to the wait.
 *
 * Disks are compared by timing one entry a second, a sample. The round trip counts against the
 * others, because a new leader gains nothing if the network is slower than this disk. A lost sample
 * adds one to a score and any other takes two off. So a pause has no effect, and disks that are all
 * slow at times do not pass leadership around.
 *
 * While the leader's disk stalls, samples follow each other quickly, as no-ops if clients send
 * nothing. The stalled entry itself proves too little: the others may have written it just before
 * they began the same long piece of work as the leader.
 */
#include "actors/raft/core/internal.h"

#include "broker/base/minmax.h"

/* A sample is lost if the leader's disk takes this many times as long as the others. */
#define SLOW_FACTOR 4U
/* The others count as taking at least this long. */
#define OTHERS_MIN_MS 5U
/* The score at which the leader's disk counts as slow. */
#define SLOW_SCORE 8U
/* Entries count as undelivered after this many election timeouts, plus the time that they need on
 * a link of 1 Mbit/s. A message that is still arriving cannot be told from one that is lost. */
#define UNDELIVERED_TIMEOUTS 4U
#define LINK_MIN_BYTES_PER_MS 125U

/* ---- the other voters ---- */

typedef bool peer_test_fn(const raft_t *self, const progress_t *peer);

/* Whether the active voters that pass `test` are a quorum without this node. */
static bool others_are_quorum(const raft_t *self, peer_test_fn *test) {
    size_t count = 0;
    for (size_t i = 0; i < self->leading.peer_count; i++)
        count += peer_active(self, &self->leading.peers[i]) && test(self, &self->leading.peers[i]);
    return count > config_voters(log_config(&self->log)) / 2;
}

/* A peer that waits for entries from this node's disk is not to blame for lacking the sample, as
 * long as some other voter has it. */
static bool keeps_up(const raft_t *self, const progress_t *peer) {
    return peer->match >= self->leading.sample.index || peer->fetching ||
           peer->state == PROGRESS_SNAPSHOT;
}

static uint64_t undelivered_ms(const raft_t *self) {
    return UNDELIVERED_TIMEOUTS * (uint64_t) self->options.election_timeout_ms;
}

/* The peer has done its part for the next commit, or has long been idle for lack of entries. A
 * snapshot takes long, and the core does not see its progress. */
static bool waits_for_leader(const raft_t *self, const progress_t *peer) {
    if (peer->match > self->commit && peer->match >= self->term_start)
        return true;
    uint64_t since_ms = MAX_OF(peer->busy_ms, self->leading.commit_ms);
    uint64_t bytes = peer->inflight_count ? peer->inflight[peer->inflight_head].bytes : 0;
    return peer->state != PROGRESS_SNAPSHOT &&
           self->now_ms - since_ms > undelivered_ms(self) + bytes / LINK_MIN_BYTES_PER_MS;
}

/* ---- the transfer target ---- */

static bool better(const raft_t *self, const progress_t *a, const progress_t *b) {
    if (space_left(self, a) != space_left(self, b))
        return space_left(self, a);
    if (a->missed != b->missed)
        return a->missed < b->missed;
    return a->match != b->match ? a->match > b->match : a->levels && !b->levels;
}

const progress_t *leadership_target(const raft_t *self, uint64_t index) {
    const progress_t *best = NULL;
    for (size_t i = 0; i < self->leading.peer_count; i++) {
        const progress_t *peer = &self->leading.peers[i];
        if (peer_active(self, peer) && peer->match >= index && (!best || better(self, peer, best)))
            best = peer;
    }
    return best;
}

/* ---- samples ---- */

/* How long this node's oldest unfinished write has waited. */
static uint64_t disk_wait_ms(const raft_t *self) {
    return self->write_count ? self->now_ms - self->writes[0].since_ms : 0;
}

static bool disk_lags_others(const raft_t *self) {
    uint64_t others_ms = self->leading.sample.others_ms;
    return disk_wait_ms(self) >= SLOW_FACTOR * MAX_OF(others_ms, OTHERS_MIN_MS);
}

/* The interval is short enough to reach SLOW_SCORE within one election timeout. */
static bool stall_needs_sample(const raft_t *self) {
    const sample_t *sample = &self->leading.sample;
    uint64_t timeout_ms = self->options.election_timeout_ms;
    return disk_wait_ms(self) >= timeout_ms / 2 && disk_lags_others(self) &&
           sample->state != SAMPLE_SENT && sample->score < SLOW_SCORE &&
           self->now_ms - sample->begun_ms >= timeout_ms / SLOW_SCORE;
}

static bool has_new_entry(const raft_t *self) {
    return raft_released(self) > self->log.offered;
}

bool leadership_wants_sample(const raft_t *self) {
    return stall_needs_sample(self) && !has_new_entry(self) && !self->leading.transfer_to &&
           others_are_quorum(self, peer_active);
}

static bool sample_is_due(const raft_t *self) {
    return has_new_entry(self) && self->leading.sample.state != SAMPLE_SENT &&
           (self->now_ms - self->leading.sample.begun_ms >= RAFT_RACE_MS ||
            stall_needs_sample(self));
}

void leadership_measure(raft_t *self) {
    sample_t *sample = &self->leading.sample;
    if (sample->state == SAMPLE_SENT) {
        sample->others_ms = self->now_ms - sample->begun_ms;
        if (others_are_quorum(self, keeps_up) && leadership_target(self, sample->index))
            sample->state = SAMPLE_ACKNOWLEDGED;
    }
    if (sample->state != SAMPLE_NONE && self->log.durable >= sample->index) {
        sample->score = sample->score > 2 ? sample->score - 2 : 0;
        sample->state = SAMPLE_NONE;
    }
    if (sample_is_due(self))
        *sample = (sample_t){SAMPLE_SENT, self->log.last, self->now_ms, 0, sample->score};
    if (sample->state == SAMPLE_SENT && !others_are_quorum(self, peer_active))
        *sample = (sample_t){.begun_ms = sample->begun_ms, .score = sample->score};
}

/* Ends the sample if the others have won it. */
static bool sample_lose(raft_t *self) {
    sample_t *sample = &self->leading.sample;
    if (sample->state != SAMPLE_ACKNOWLEDGED || self->log.durable >= sample->index ||
        !disk_lags_others(self))
        return false;
    sample->state = SAMPLE_NONE;
    sample->score += sample->score < SLOW_SCORE;
    return true;
}

/* ---- the decision ---- */

static uint64_t heard_of(const progress_t *peer) {
    return peer->heard_ms;
}

static bool has_quorum(const raft_t *self) {
    const uint64_t heard_ms = quorum_value(self, self->now_ms, heard_of, 0);
    return self->now_ms - heard_ms < self->options.election_timeout_ms;
}

/* Proposals that learners forwarded before such a pause may be older than what is remembered of
 * their clients, so they must not find this node leading. Other voters replace it long before. */
static bool was_paused(const raft_t *self) {
    return log_config(&self->log)->count > 1 &&
           self->now_ms > self->leading.heartbeat_due_ms + RAFT_STILL_MS;
}

/* Sending a snapshot slows a disk down, and a new leader may lack the entries after it. */
static bool sends_snapshot(const raft_t *self) {
    for (size_t i = 0; i < self->leading.peer_count; i++)
        if (self->leading.peers[i].state == PROGRESS_SNAPSHOT &&
            self->now_ms - self->leading.peers[i].heard_ms < self->options.election_timeout_ms)
            return true;
    return false;
}

/* A leader that still works transfers leadership only to a node that holds `index` and reports that
 * it has space. */
static step_down_t transfer_for(raft_t *self, raft_step_down_t reason, uint64_t index) {
    const progress_t *target = leadership_target(self, index);
    if (self->leading.transfer_to || !target || !target->levels || target->no_space)
        return (step_down_t){0};
    self->leading.sample.score = 0; /* if the transfer fails, writes are not held up again soon */
    return (step_down_t){reason, target->id};
}

step_down_t leadership_judge(raft_t *self) {
    uint64_t timeout_ms = self->options.election_timeout_ms;
    if (was_paused(self))
        return (step_down_t){RAFT_STEP_DOWN_PAUSED, 0};
    if (!has_quorum(self))
        return (step_down_t){RAFT_STEP_DOWN_NO_QUORUM, 0};

    bool stalled = disk_wait_ms(self) > timeout_ms;
    if (self->commit == self->log.last || self->commit != self->leading.beat_commit)
        self->leading.commit_ms = self->now_ms;
    if (self->now_ms - self->leading.commit_ms > undelivered_ms(self) &&
        others_are_quorum(self, waits_for_leader))
        return (step_down_t){stalled ? RAFT_STEP_DOWN_SLOW_DISK : RAFT_STEP_DOWN_UNDELIVERED, 0};

    bool lost = sample_lose(self), slow = self->leading.sample.score == SLOW_SCORE;
    if (slow && stalled)
        return (step_down_t){RAFT_STEP_DOWN_SLOW_DISK, 0};
    if (slow && lost && !sends_snapshot(self))
        return transfer_for(self, RAFT_STEP_DOWN_SLOW_DISK, self->leading.sample.index);

    /* The delay keeps nodes whose space comes and goes from passing leadership around. */
    if (self->no_space && !space_lacks(self) &&
        self->now_ms - self->leading.since_ms >= timeout_ms / 2)
        return transfer_for(self, RAFT_STEP_DOWN_FULL_DISK, 0);
    return (step_down_t){0};
}
