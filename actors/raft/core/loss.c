/* loss.c: a node whose disk lost, or may have lost, what it had acknowledged (see loss.h, and
 * Alagappan et al. 2018, "Protocol-Aware Recovery for Consensus-Based Storage").
 *
 * Owns: how much the vote of such a node counts, and when that ends. Must not know: how a loss is
 * detected; storage reports it (raft_boot_t), or a leader that was acknowledged more.
 *
 *   known loss  The log once ended at `lost`. The node gives a full vote only to a log that reaches
 *               as far. This ends when its own log does.
 *   possible    Entries and votes may be lost, and nobody knows which (`doubt`). All its votes are
 *   loss        weak. This ends when the node has everything that a leader has committed. It asks
 *               the leader for that index by a read, because other messages may be old. A copy
 *               also waits until its ticket is committed.
 *   giving up   After a power loss, when a quorum has been up for `doubt_ms` without a leader,
 *               the node gives a full vote to the best log among the nodes that it hears.
 *
 * Such a node ignores leaders for an election timeout after its storage starts, so a leader that
 * was superseded with its forgotten vote has stepped down by then. Assumption: so has a candidate
 * that holds that vote.
 */
#include <assert.h>

#include "actors/raft/core/internal.h"
#include "broker/base/minmax.h"

/* A member without a leader starts an election at least every second election timeout. */
#define VOTE_STATE_TIMEOUTS 4u
/* An only voter that hears another leader does not know which entries it has lost. It records that
 * leader's term with one of these indexes, which every entry of that term reaches. */
#define LOST_PERHAPS 1u
#define LOST_SURELY 2u

static bool reaches(log_end_t self, log_end_t other) {
    return self.term > other.term || (self.term == other.term && self.index >= other.index);
}

static log_end_t own_end(const raft_t *self) {
    return (log_end_t){log_term(&self->log, self->log.durable), self->log.durable};
}

void loss_open(raft_t *self, const raft_boot_t *boot) {
    self->loss.lost = (log_end_t){boot->lost_term, boot->lost_index};
    self->loss.doubt = boot->doubt;
    /* A leader of an earlier term than one that was lost must have stepped down before it is
     * answered. Even a reboot may be quicker than that. An only voter must hear every leader,
     * because it would otherwise lead alone. */
    uint64_t timeout_ms = self->options.election_timeout_ms;
    if ((boot->doubt || boot->lost_index) && !raft_only_voter(self) &&
        boot->storage_up_ms < timeout_ms)
        self->loss.follows_ms = self->now_ms + timeout_ms - boot->storage_up_ms;
}

/* ---- messages from peers ---- */

vote_t vote_of(const message_t *answer) {
    if (answer->vote_result.granted)
        return VOTE_FULL;
    uint64_t weak = answer->vote_result.weak_vote;
    return weak < VOTE_FULL ? (vote_t) weak : VOTE_REFUSED;
}

void loss_vote_state_note(raft_t *self, const message_t *message) {
    loss_t *loss = &self->loss;
    if (!loss->doubt)
        return;
    size_t at = 0;
    while (at < loss->peer_count && loss->peers[at].id != message->from)
        at++;
    if (at == LIMIT_MEMBERS)
        return;
    vote_state_t *peer = &loss->peers[at];
    if (at == loss->peer_count) {
        *peer = (vote_state_t){.id = message->from};
        loss->peer_count++;
    }
    peer->seen_ms = self->now_ms;
    if (message->kind == MESSAGE_PRE_VOTE)
        peer->end = (log_end_t){message->vote.last_term, message->vote.last_index};
    peer->refuses = !peer->end.index && raft_voter(self, peer->id) &&
                    message->kind == MESSAGE_PRE_VOTE_RESULT && vote_of(message) == VOTE_REFUSED;
}

static bool peer_recent(const raft_t *self, const vote_state_t *peer) {
    return self->now_ms - peer->seen_ms <
           VOTE_STATE_TIMEOUTS * (uint64_t) self->options.election_timeout_ms;
}

/* A voter that refuses this node gets time to campaign after the wait has ended. That time is
 * limited, because a voter that has lost its membership never campaigns. */
static bool peer_awaited(const raft_t *self, const vote_state_t *peer) {
    uint64_t given_up_ms = self->loss.quorum_ms + self->options.doubt_ms;
    return peer->refuses &&
           self->now_ms <
               given_up_ms + VOTE_STATE_TIMEOUTS * (uint64_t) self->options.election_timeout_ms;
}

static void lost_raise(loss_t *self, uint64_t term, uint64_t index) {
    if (!reaches(self->lost, (log_end_t){term, index}))
        self->lost = (log_end_t){term, index};
}

void loss_leader_hear(raft_t *self, uint64_t held) {
    loss_t *loss = &self->loss;
    if (held > self->log.last) {
        if (!loss->doubt && !loss->lost.index)
            loss->doubt = RAFT_DOUBT_COPY; /* a rollback that storage did not detect */
        lost_raise(loss, self->term, held);
    }
    /* Another node leads, so a log that names this node as the only voter is an old one. The
     * exception is a learner that has won a unanimous election because it had the longest log. */
    if (loss->doubt && raft_only_voter(self)) {
        bool learner = config_member(log_config(&self->log), self->leader) != NULL;
        lost_raise(loss, self->term, learner ? LOST_PERHAPS : LOST_SURELY);
    }
}

/* ---- votes ---- */

vote_t loss_vote(const raft_t *self, log_end_t end) {
    const loss_t *loss = &self->loss;
    if (!reaches(end, loss->lost)) {
        if (loss->lost.index != LOST_PERHAPS || !self->log.last)
            return VOTE_LACKING;
        /* Giving up covers this possible loss too, but only in favour of a longer log, because the
         * node must not lead alone after it has heard another leader. */
        if (!loss->given_up || reaches(own_end(self), end))
            return VOTE_UNSURE;
    }
    if (loss->doubt && !loss->given_up)
        return VOTE_UNSURE;
    for (size_t i = 0; i < loss->peer_count; i++) {
        const vote_state_t *peer = &loss->peers[i];
        bool better = !reaches(end, peer->end) && !fork_continues(self, peer->end.term);
        if (peer_recent(self, peer) && (peer_awaited(self, peer) || better))
            return VOTE_UNSURE;
    }
    return VOTE_FULL;
}

vote_t loss_own_vote(const raft_t *self) {
    return loss_vote(self, own_end(self));
}

bool loss_may_campaign(const raft_t *self) {
    return loss_own_vote(self) == VOTE_FULL;
}

/* If a quorum has lost entries, they may have been committed: only an operator gives those up. */
bool loss_unanimous(const raft_t *self) {
    assert(self->role == RAFT_CANDIDATE);
    size_t voters = config_voters(log_config(&self->log));
    size_t not_refused = 0, lacking = 0;
    for (size_t i = 0; i < self->standing.vote_count; i++) {
        not_refused += self->standing.votes[i].vote != VOTE_REFUSED;
        lacking += self->standing.votes[i].vote == VOTE_LACKING &&
                   raft_voter(self, self->standing.votes[i].id);
    }
    return not_refused == log_electorate(&self->log)->count && lacking <= voters / 2;
}

/* ---- giving up ---- */

/* A candidate with a longer log counts too, because the voters that this node knows may have been
 * removed since, and then start no election. */
static bool quorum_seen(const raft_t *self) {
    const config_t *config = log_config(&self->log);
    size_t count = 1;
    for (size_t i = 0; i < self->loss.peer_count; i++) {
        const vote_state_t *peer = &self->loss.peers[i];
        count += peer_recent(self, peer) &&
                 (!config || raft_voter(self, peer->id) || !reaches(own_end(self), peer->end));
    }
    return count > (config ? config_voters(config) / 2 : 1);
}

/* A copy never gives up by itself, unless it is the only voter and waits for learners. A node that
 * still ignores leaders cannot tell that there is none. */
static bool wait_runs(const raft_t *self) {
    /* After giving up, a leader is no reason to wait again, because a node that has skipped more
     * terms may depose it at once. An only voter does wait again, because it could lead alone. */
    if (self->leader && (!self->loss.given_up || raft_only_voter(self)))
        return false;
    return (self->loss.doubt == RAFT_DOUBT_POWER || raft_only_voter(self)) &&
           self->now_ms >= self->loss.follows_ms && self->options.doubt_ms != RAFT_DOUBT_FOREVER &&
           quorum_seen(self);
}

/* Returns true if the wait has just ended. */
static bool wait_turn(raft_t *self) {
    loss_t *loss = &self->loss;
    bool given_up = loss->given_up;
    if (!wait_runs(self))
        loss->quorum_ms = 0;
    else if (!loss->quorum_ms)
        loss->quorum_ms = MAX_OF(self->now_ms, 1u);
    loss->given_up = loss->quorum_ms && self->now_ms >= loss->quorum_ms + self->options.doubt_ms;
    assert(given_up || !loss->given_up || !self->leader);
    return loss->given_up && !given_up;
}

/* ---- the end of the recovery ---- */

bool loss_asks(raft_t *self) {
    loss_t *loss = &self->loss;
    if (!loss->doubt || self->role != RAFT_FOLLOWER || !self->leader || loss->index ||
        (loss->asked_ms &&
         self->now_ms - loss->asked_ms < 2 * (uint64_t) self->options.heartbeat_ms))
        return false;
    loss->asked_ms = self->now_ms;
    loss->question++;
    return true;
}

uint64_t loss_read_origin(const raft_t *self) {
    return self->options.boot | UINT64_C(1) << 63;
}

bool loss_index_hear(raft_t *self, const message_read_t *read) {
    if (read->boot != loss_read_origin(self))
        return false;
    if (self->loss.doubt && read->read_id > self->loss.settled) {
        self->loss.index = read->index;
        self->loss.no_tickets = !read->member_mark;
    }
    return true;
}

static bool caught_up(const raft_t *self) {
    if (self->role == RAFT_LEADER)
        return self->commit >= self->term_start;
    return self->loss.index && self->commit >= self->loss.index &&
           self->commit <= self->log.durable;
}

/* The later memberships count too, because they may have the ticket of another node with this
 * id. */
static bool ticket_is_committed(const raft_t *self) {
    bool committed = self->log.config_count > 0;
    for (size_t i = 0; i < self->log.config_count; i++) {
        const member_t *own = config_member(&self->log.configs[i], self->options.id);
        committed = committed && own &&
                    (self->loss.no_tickets || own->ticket == ticket_of_copy(self->options.boot));
    }
    return committed;
}

bool loss_turn(raft_t *self) {
    loss_t *loss = &self->loss;
    if (loss->lost.index && reaches(own_end(self), loss->lost))
        loss->lost = (log_end_t){0};
    if (loss->doubt && caught_up(self) && (!raft_is_copy(self) || ticket_is_committed(self)))
        *loss = (loss_t){.lost = loss->lost, .question = loss->question, .settled = loss->question};
    return loss->doubt && wait_turn(self);
}

raft_doubt_t raft_doubt(const raft_t *self) {
    return self->loss.doubt;
}

bool raft_is_copy(const raft_t *self) {
    return self->loss.doubt == RAFT_DOUBT_COPY;
}

raft_loss_t raft_loss(const raft_t *self) {
    if (self->loss.lost.index)
        return RAFT_LOSS_KNOWN;
    if (!self->loss.doubt)
        return RAFT_LOSS_NONE;
    return self->loss.given_up ? RAFT_LOSS_GIVEN_UP : RAFT_LOSS_POSSIBLE;
}
