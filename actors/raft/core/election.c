/* election.c: who leads (dissertation 3.4, 3.6, 9.6 for pre-votes, 6.2 for the leader's lease).
 *
 * Owns: role, term, vote, and the election timer. Must not know: what leaders replicate.
 *
 *   follower --timeout--> candidate (pre-vote) --majority--> candidate (vote) --majority--> leader
 *       ^                    |  refused by a majority            | a leader, or a higher term
 *       +--------------------+-----------------------------------+------------------ leader
 *
 * Slow disks. An election needs two writes in a row, the candidate's and a voter's, and these may
 * take longer than any fixed timeout. So a candidate waits longer after each failed round
 * (round_length_ms), and a voter whose vote is still being written lets nobody start the next one.
 * The timer itself does not grow: lost requests are repeated, and a dead candidate is replaced, as
 * soon after many failed rounds as after none.
 *
 * Terms from the clock. Raft takes two entries with the same index and term for equal, and the log
 * with the later term for the better one. But disks can be rolled back without a trace, and their
 * nodes then repeat elections that an absent member has seen. Any node may win those, even one that
 * never stopped. So every candidate takes the wall clock as its term, plus a random number. The two
 * histories then contradict each other visibly (fork.c), and the abandoned one wins no election.
 * While no disk loses what it has acknowledged, nothing depends on the clock.
 *
 * Invariants
 *  1. The term never falls, and a vote never changes within one.
 *  2. A candidate counts its own vote only once that is durable.
 *  3. A pre-vote changes nothing durable, at either end.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "actors/raft/core/internal.h"

/* Keeps terms apart if the clock is unset or was rolled back too. It is only 0.1 s of the clock. */
#define TERM_RANDOM 100000u

static void campaign(raft_t *self, bool transfer);
static void votes_request(raft_t *self);
static void vote_record(raft_t *self, uint64_t id, vote_t vote);

/* The random part is smaller while there is a leader, which shortens failover. Retries use a wider
 * range, so that a split vote is unlikely to happen again. */
void election_timer_reset(raft_t *self) {
    uint64_t timeout = self->options.election_timeout_ms;
    uint64_t spread = self->leader ? (timeout + 1) / 2 : timeout;
    self->deadline_ms = self->now_ms + raft_random(self, timeout, timeout + spread);
}

void raft_election_hasten(raft_t *self) {
    assert(self->role != RAFT_LEADER);
    self->deadline_ms = self->now_ms + raft_random(self, RAFT_SOON_MIN_MS, RAFT_SOON_MAX_MS + 1);
}

static uint64_t wall_us(const raft_t *self) {
    return self->options.wall_us ? self->options.wall_us(self->options.wall_hint) : 0;
}

void election_terms_skip(raft_t *self) {
    uint64_t term = raft_term_skip(self->term, wall_us(self), raft_random(self, 0, UINT64_MAX));
    become_follower(self, term < RAFT_NUMBER_MAX ? term : self->term, 0);
    raft_election_hasten(self);
    self->yielded = false;
}

/* A leader that commits an entry has recovered. So this node has led in vain, for example because
 * it has no state to send. It would win again each time, because giving up hastens its election.
 * A leader that was only deposed early also counts, and loses one turn. */
static bool led_without_recovering(const raft_t *self) {
    return self->loss.given_up && self->term_start;
}

void election_tick(raft_t *self) {
    if (self->now_ms < self->deadline_ms)
        return;
    if (self->role == RAFT_CANDIDATE && !self->standing.pre_vote &&
        self->now_ms < self->standing.round_ms) {
        if (raft_hard_durable(self))
            votes_request(self);
        election_timer_reset(self);
        return;
    }
    /* It could not serve, so the others may go first, once. */
    bool yields = (self->no_space || led_without_recovering(self)) && !self->yielded;
    if (election_eligible(self) && !raft_disk_stalled(self) && !yields)
        election_stand(self, false);
    else
        become_follower(self, self->term, 0);
    self->yielded = yields;
}

/* A node that its own log removes may still be the only one that can lead, as long as the removal
 * is not committed: others may lack the entry, and it cannot vote for them (dissertation 4.2.2).
 * So may a learner whom somebody with an older log counts as a voter: it refuses its vote, and the
 * promotion may be in logs alone that nobody else can vote for. It does not count itself. */
bool election_eligible(const raft_t *self) {
    const raft_log_t *log = &self->log;
    if (raft_voter(self, self->options.id))
        return true;
    const config_t *config = log_config(log);
    if (config && config_member(config, self->options.id))
        return self->called_ms &&
               self->now_ms - self->called_ms < 4 * (uint64_t) self->options.election_timeout_ms;
    if (log->config_count < 2) /* else the latest is not committed: log_configs_prune */
        return false;
    const member_t *member = config_member(&log->configs[log->config_count - 2], self->options.id);
    return member && member->role == MEMBER_VOTER;
}

bool election_in_lease(const raft_t *self) {
    uint64_t silent_ms = self->now_ms - self->following.contact_ms;
    return self->role == RAFT_LEADER ||
           (self->leader && silent_ms < self->options.election_timeout_ms);
}

/* Begins to follow `leader`, or nobody if that is 0. */
static void leader_follow(raft_t *self, uint64_t leader) {
    self->leader = leader;
    self->following = (follower_state_t){0};
    self->snapshot_from = 0;
}

/* ---- standing ---- */

static void candidate_begin(raft_t *self, bool pre_vote, bool transfer) {
    self->role = RAFT_CANDIDATE;
    leader_follow(self, 0);
    self->standing = (candidate_state_t){
        .pre_vote = pre_vote,
        .transfer = transfer,
        .since_ms = self->now_ms,
        .round_ms = UINT64_MAX, /* the round begins when the requests leave */
    };
    election_timer_reset(self);
}

static void vote_request(raft_t *self, uint64_t voter) {
    message_t message =
        message_make(self, self->standing.pre_vote ? MESSAGE_PRE_VOTE : MESSAGE_VOTE, voter);
    message.vote.last_index = self->log.last;
    message.vote.last_term = log_term(&self->log, self->log.last);
    message.vote.transfer = self->standing.transfer;
    if (self->standing.pre_vote) {
        message.term = self->term + 1;
        message_send(self, &message);
    } else {
        message_hold(self, &message);
    }
}

static bool votes_weak(const raft_t *self) {
    for (size_t i = 0; i < self->standing.vote_count; i++)
        if (self->standing.votes[i].vote == VOTE_UNSURE ||
            self->standing.votes[i].vote == VOTE_LACKING)
            return true;
    return false;
}

/* Asks the voters, or else the rest of the electorate. */
static void electorate_ask(raft_t *self, bool voters) {
    const config_t *config = log_electorate(&self->log);
    for (size_t i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].id;
        if (id != self->options.id && raft_voter(self, id) == voters)
            vote_request(self, id);
    }
}

/* Only a unanimous election needs those who are no voters. */
static void votes_request(raft_t *self) {
    electorate_ask(self, true);
    if (votes_weak(self))
        electorate_ask(self, false);
}

void election_stand(raft_t *self, bool transfer) {
    assert(self->role != RAFT_LEADER && election_eligible(self));
    /* Nobody would accept a term beyond the limit, which only a forged message leads to. A node
     * that has lost the cluster time would lead from time 0, so nothing would expire for long. */
    if (self->term + TERM_RANDOM >= RAFT_NUMBER_MAX || self->time_lost) {
        become_follower(self, self->term, 0);
        return;
    }
    if ((transfer || raft_only_voter(self)) && loss_may_campaign(self)) {
        campaign(self, transfer);
        return;
    }
    candidate_begin(self, true, false);
    votes_request(self);
    vote_record(self, self->options.id, loss_own_vote(self));
}

/* What was verified against a leader holds for its term: another one may differ, even the same node
 * elected again. */
static void term_begin(raft_t *self, uint64_t term, uint64_t vote) {
    held_drop(self);
    self->leaderless = self->term > raft_last_term(self) ? self->leaderless + 1 : 0;
    self->term_before = self->term;
    self->term = term;
    self->vote = vote;
    self->hard_dirty = true;
    self->replica = (replica_state_t){0};
}

/* A new cluster's first election only counts, because there is no history to contradict. */
static uint64_t term_next(raft_t *self) {
    if (!self->options.wall_us || (self->term <= 1 && self->log.last <= 1))
        return self->term + 1;
    uint64_t least = raft_term_present(self->term, wall_us(self)) + 1;
    return raft_random(self, least, least + TERM_RANDOM);
}

static void campaign(raft_t *self, bool transfer) {
    term_begin(self, term_next(self), self->options.id);
    candidate_begin(self, false, transfer);
    votes_request(self);
}

/* An election timeout, doubled for each failed round, plus the time that this node's own vote took
 * to write. Every leader appends an entry, so the terms after the log's last one had no leader that
 * this node heard of. */
static uint64_t round_length_ms(const raft_t *self) {
    uint64_t length_ms = self->options.election_timeout_ms, most_ms = RAFT_BACKOFF_MAX * length_ms;
    for (uint64_t round = 0; round < self->leaderless && length_ms < most_ms; round++)
        length_ms *= 2;
    length_ms += self->now_ms - self->standing.since_ms;
    return length_ms < most_ms ? length_ms : most_ms;
}

void election_written(raft_t *self) {
    if (self->role != RAFT_CANDIDATE || self->standing.pre_vote || !raft_hard_durable(self))
        return;
    self->standing.round_ms = self->now_ms + round_length_ms(self);
    vote_record(self, self->options.id, loss_own_vote(self));
}

/* Leaves the state of a candidate or a leader all zeros. */
static void role_end(raft_t *self) {
    if (self->role == RAFT_CANDIDATE) {
        self->standing = (candidate_state_t){0};
    } else if (self->role == RAFT_LEADER) {
        reads_fail(self);
        free(self->leading.reads);
        self->leading = (leader_state_t){0};
        self->fetch_count = 0;
    }
}

static void become_leader(raft_t *self) {
    role_end(self);
    self->leading = (leader_state_t){
        .since_ms = self->now_ms,
        .heartbeat_due_ms = self->now_ms + self->options.heartbeat_ms,
        .beat_commit = self->commit,
        .commit_ms = self->now_ms,
        .group = {.wait_ms = self->options.group_commit_ms},
    };
    raft_time_lead(self);
    self->role = RAFT_LEADER;
    self->leader = self->options.id;
    self->term_start = self->log.last + 1;
    peers_sync(self);
    if (leader_append(self, ENTRY_NOOP, NULL, NULL))
        become_follower(self, self->term, 0);
}

void become_follower(raft_t *self, uint64_t term, uint64_t leader) {
    assert(term >= self->term);
    role_end(self);
    if (leader != self->leader)
        leader_follow(self, leader);
    if (term > self->term)
        term_begin(self, term, 0);
    self->role = RAFT_FOLLOWER;
    election_timer_reset(self);
}

/* ---- counting ---- */

static void votes_tally(raft_t *self) {
    size_t voters = config_voters(log_config(&self->log));
    size_t full = 0, refused = 0;
    for (size_t i = 0; i < self->standing.vote_count; i++) {
        bool voter = raft_voter(self, self->standing.votes[i].id);
        full += voter && self->standing.votes[i].vote == VOTE_FULL;
        refused += voter && self->standing.votes[i].vote == VOTE_REFUSED;
    }
    if (full > voters / 2 || loss_unanimous(self)) {
        if (self->standing.pre_vote)
            campaign(self, false);
        else
            become_leader(self);
    } else if (refused >= voters - voters / 2) { /* the rest cannot be a majority any more */
        become_follower(self, self->term, 0);
    }
}

static void vote_record(raft_t *self, uint64_t id, vote_t vote) {
    if (self->role != RAFT_CANDIDATE || !config_member(log_electorate(&self->log), id))
        return;
    size_t at = 0;
    while (at < self->standing.vote_count && self->standing.votes[at].id != id)
        at++;
    /* A refused pre-vote is not final: it may answer an earlier round, or a copy of this node. */
    if (at < self->standing.vote_count &&
        !(self->standing.pre_vote && self->standing.votes[at].vote == VOTE_REFUSED))
        return;
    bool were_weak = votes_weak(self);
    self->standing.vote_count += at == self->standing.vote_count;
    self->standing.votes[at].id = id;
    self->standing.votes[at].vote = vote;
    if (!were_weak && votes_weak(self))
        electorate_ask(self, false);
    votes_tally(self);
}

void handle_pre_vote_result(raft_t *self, const message_t *message) {
    if (self->standing.pre_vote && message->term == self->term + message->vote_result.granted)
        vote_record(self, message->from, vote_of(message));
}

void handle_vote_result(raft_t *self, const message_t *message) {
    if (!self->standing.pre_vote)
        vote_record(self, message->from, vote_of(message));
}

/* ---- voting ---- */

bool election_log_fresh(const raft_t *self, const message_vote_t *vote) {
    uint64_t last_term = log_term(&self->log, self->log.last);
    return vote->last_term > last_term ||
           (vote->last_term == last_term && vote->last_index >= self->log.last);
}

static bool has_refused(const raft_t *self, uint64_t id) {
    for (size_t i = 0; i < self->standing.vote_count; i++)
        if (self->standing.votes[i].id == id)
            return self->standing.votes[i].vote == VOTE_REFUSED;
    return false;
}

/* Two followers that lost their leader at the same moment would split the vote. While this node
 * stands itself, it lets only a longer log or, with equal ones, a greater id go before it. A node
 * that has refused is no rival: it is not asked again in this round, so both would lose. */
static bool pre_vote_rival(const raft_t *self, const message_t *message) {
    return self->standing.pre_vote && !has_refused(self, message->from) &&
           self->now_ms - self->standing.since_ms < 2 * self->options.heartbeat_ms &&
           message->from < self->options.id && message->vote.last_index == self->log.last &&
           message->vote.last_term == log_term(&self->log, self->log.last);
}

static raft_refusal_reason_t pre_vote_refusal(const raft_t *self, const message_t *message) {
    if (election_in_lease(self))
        return RAFT_REFUSAL_HAS_LEADER;
    if (message->term <= self->term)
        return RAFT_REFUSAL_OLD_TERM;
    if (!election_log_fresh(self, &message->vote))
        return RAFT_REFUSAL_OLD_LOG;
    if (fork_continues(self, message->vote.last_term))
        return RAFT_REFUSAL_FORKED_LOG;
    if (fork_leads_alone(self))
        return RAFT_REFUSAL_ONLY_VOTER;
    if (!raft_hard_durable(self) && raft_disk_stalled(self))
        return RAFT_REFUSAL_WRITING;
    return pre_vote_rival(self, message) ? RAFT_REFUSAL_RIVAL : RAFT_REFUSAL_NONE;
}

static raft_refusal_reason_t vote_refusal(const raft_t *self, const message_t *message) {
    if (self->vote && self->vote != message->from)
        return RAFT_REFUSAL_VOTED;
    if (!self->vote && self->leader)
        return RAFT_REFUSAL_HAS_LEADER;
    if (!election_log_fresh(self, &message->vote))
        return RAFT_REFUSAL_OLD_LOG;
    if (fork_continues(self, message->vote.last_term))
        return RAFT_REFUSAL_FORKED_LOG;
    if (fork_leads_alone(self))
        return RAFT_REFUSAL_ONLY_VOTER;
    return RAFT_REFUSAL_NONE;
}

/* `granted`: by Raft's own rules. */
static message_t vote_answer(const raft_t *self, message_kind_t kind, const message_t *request,
                             bool granted) {
    log_end_t end = {request->vote.last_term, request->vote.last_index};
    vote_t vote = granted ? loss_vote(self, end) : VOTE_REFUSED;
    message_t answer = message_make(self, kind, request->from);
    answer.vote_result.granted = vote == VOTE_FULL;
    answer.vote_result.weak_vote = vote == VOTE_FULL ? 0 : vote;
    return answer;
}

void handle_pre_vote(raft_t *self, const message_t *message) {
    raft_refusal_reason_t refusal = pre_vote_refusal(self, message);
    bool granted = refusal == RAFT_REFUSAL_NONE;
    if (message->term > self->term && !election_log_fresh(self, &message->vote))
        self->called_ms = self->now_ms;
    message_t answer = vote_answer(self, MESSAGE_PRE_VOTE_RESULT, message, granted);
    if (granted) {
        /* A weak vote looks like a refusal, so it must not name a term beyond the candidate's. */
        answer.term = answer.vote_result.granted ? message->term : message->term - 1;
        message_send(self, &answer);
    } else {
        election_refusal_note(self, message, refusal);
        message_hold(self, &answer);
    }
}

/* Such a node gave up leadership for a reason, and must not hurry to take it back. */
static bool led_previous_term(const raft_t *self) {
    return self->term_start && log_term(&self->log, self->term_start) == self->term_before;
}

void handle_vote(raft_t *self, const message_t *message) {
    raft_refusal_reason_t refusal = vote_refusal(self, message);
    bool granted = refusal == RAFT_REFUSAL_NONE;
    if (granted && self->vote == 0) {
        self->vote = message->from;
        self->hard_dirty = true;
        election_timer_reset(self);
    }
    if (!granted)
        election_refusal_note(self, message, refusal);
    if (!self->vote && !self->leader && message->vote.transfer && !led_previous_term(self))
        raft_election_hasten(self); /* the leader is gone, and its heir lacks something */
    message_t answer = vote_answer(self, MESSAGE_VOTE_RESULT, message, granted);
    message_hold(self, &answer);
}

/* ---- reporting refusals ---- */

/* The candidate's own slot, or else the one with the oldest term. */
static size_t refusal_slot(const raft_t *self, uint64_t candidate) {
    size_t oldest = 0;
    for (size_t i = 0; i < LIMIT_MEMBERS; i++) {
        if (self->refusals[i].candidate == candidate)
            return i;
        if (self->refusals[i].term < self->refusals[oldest].term)
            oldest = i;
    }
    return oldest;
}

void election_refusal_note(raft_t *self, const message_t *request, raft_refusal_reason_t reason) {
    assert(reason != RAFT_REFUSAL_NONE);
    size_t slot = refusal_slot(self, request->from);
    raft_refusal_t *last = &self->refusals[slot];
    if (last->candidate == request->from && last->term == request->term && last->reason == reason)
        return;
    *last =
        (raft_refusal_t){request->from, request->term, request->kind == MESSAGE_PRE_VOTE, reason};
    self->refusals_new |= 1u << slot;
}

bool raft_refusal_next(raft_t *self, raft_refusal_t *out) {
    if (!self->refusals_new)
        return false;
    *out = self->refusals[__builtin_ctz(self->refusals_new)];
    self->refusals_new &= self->refusals_new - 1;
    return true;
}

/* ---- connections ---- */

void raft_peer_down(raft_t *self, uint64_t peer) {
    if (self->role == RAFT_LEADER) {
        progress_t *progress = peer_find(self, peer);
        if (progress && progress->state != PROGRESS_SNAPSHOT)
            progress_probe(progress, true);
        return;
    }
    if (peer == 0 || peer != self->leader)
        return;
    /* Either end may close a silent connection, which must not cut a longer timeout short. */
    if (election_in_lease(self) &&
        self->now_ms - self->following.contact_ms >= RAFT_ELECTION_TIMEOUT_MS)
        return;
    become_follower(self, self->term, 0);
    raft_election_hasten(self);
}

void raft_peer_up(raft_t *self, uint64_t peer) {
    if (self->role == RAFT_CANDIDATE && peer != self->options.id && raft_voter(self, peer))
        vote_request(self, peer); /* the first one had no way there */
    progress_t *progress = self->role == RAFT_LEADER ? peer_find(self, peer) : NULL;
    if (!progress)
        return;
    if (progress->state == PROGRESS_SNAPSHOT)
        progress->offered_ms = 0;
    else
        progress_probe(progress, true);
}
