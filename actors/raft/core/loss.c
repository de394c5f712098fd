/* loss.c: a node whose disk lost what it had acknowledged (Alagappan et al. 2018, "Protocol-Aware
 * Recovery for Consensus-Based Storage").
 *
 * Owns: whom such a node may vote for, and when it may stand. Must not know: how a disk's loss is
 * found out; storage tells (raft_boot_t), or a leader that was acknowledged more.
 *
 *   LOST     the log once ended at (lost_term, lost_index), and now ends before that. The node
 *            votes as if it still had it all: only for who has as much. It does not stand.
 *            -> over when the log reaches that end again
 *   DOUBTED  the log's end and votes may be lost, and nobody knows which. The node asks: it sends
 *            pre-votes, and hears those of others, which tell their terms and the ends of their
 *            logs. It neither votes nor leads until those it did not hear are, with itself, no
 *            majority: then one of those it heard has each entry that was committed. Or until a
 *            majority has been there for RAFT_DOUBT_MS and nobody leads: what only the silent have
 *            is given up. Then it votes in terms above all it heard of, for a log as good as the
 *            best; after as long again for one as good as its own, as who has the best may be
 *            unable to lead.
 *            -> over when it has all that a leader has committed, or leads itself. What comes from
 *               a leader may be of the past: it is asked, by a read index in this core's name.
 *
 * Why a vote is safe. A committed entry is on a majority, or was until this disk lost it. So an
 * entry counts as held by this node as long as it refuses all who lack it.
 *
 * A vote in a term that is lost can do no harm to a leader of an earlier one: while the machine
 * started, that leader heard no majority, and stepped down.
 */
#include <string.h>

#include "actors/raft/core/internal.h"

/* Whoever stands sends a pre-vote at least every second election timeout. */
#define LOSS_VOICE_TIMEOUTS 4u

typedef struct log_end {
    uint64_t term, index;
} log_end_t;

static bool reaches(log_end_t self, log_end_t other) {
    return self.term > other.term || (self.term == other.term && self.index >= other.index);
}

static log_end_t own_end(const raft_t *self) {
    return (log_end_t){log_term(&self->log, self->log.durable), self->log.durable};
}

void loss_open(raft_t *self, const raft_boot_t *boot) {
    self->loss.lost_term = boot->lost_term;
    self->loss.lost_index = boot->lost_index;
    self->loss.doubted = boot->doubted;
    /* A reboot outlasts the default election timeout, but may not outlast a raised one. A leader of
     * an earlier term than the one that was lost must have stepped down before it is answered. */
    uint64_t timeout_ms = self->options.election_timeout_ms;
    if ((boot->doubted || boot->lost_index) && timeout_ms > RAFT_ELECTION_TIMEOUT_MS)
        self->loss.follows_ms = self->now_ms + timeout_ms - RAFT_ELECTION_TIMEOUT_MS;
}

/* ---- what is heard ---- */

static voice_t *voice_of(raft_t *self, uint64_t id) {
    loss_t *loss = &self->loss;
    const config_t *config = log_config(&self->log);
    /* A learner may be a voter by now: its promotion is lost as well. */
    if (!loss->doubted || (config && !config_member(config, id)))
        return NULL;
    size_t at = 0;
    while (at < loss->voice_count && loss->voices[at].id != id)
        at++;
    if (at == LIMIT_MEMBERS)
        return NULL;
    if (at == loss->voice_count)
        loss->voices[loss->voice_count++] = (voice_t){.id = id};
    loss->voices[at].seen_ms = self->now_ms;
    return &loss->voices[at];
}

void loss_voice_see(raft_t *self, uint64_t id) {
    (void) voice_of(self, id);
}

void loss_voice_hear(raft_t *self, uint64_t id, uint64_t term, uint64_t last_term,
                     uint64_t last_index) {
    voice_t *voice = voice_of(self, id);
    if (!voice)
        return;
    voice->told = true;
    voice->last_term = last_term;
    voice->last_index = last_index;
    voice->told_ms = self->now_ms;
    if (term > self->loss.term)
        self->loss.term = term;
}

void loss_leader_hear(raft_t *self, uint64_t held) {
    loss_t *loss = &self->loss;
    log_end_t end = {self->term, held};
    if (held <= self->log.last || reaches((log_end_t){loss->lost_term, loss->lost_index}, end))
        return;
    loss->lost_term = end.term;
    loss->lost_index = end.index;
    loss->doubted = true; /* the disk has no note of it */
}

static bool lately(const raft_t *self, uint64_t at_ms) {
    return self->now_ms - at_ms <
           LOSS_VOICE_TIMEOUTS * (uint64_t) self->options.election_timeout_ms;
}

static bool voice_counts(const raft_t *self, const voice_t *voice) {
    return voice->told && lately(self, voice->told_ms);
}

static size_t voices_heard(const raft_t *self) {
    size_t count = 0;
    for (size_t i = 0; i < self->loss.voice_count; i++)
        count +=
            voice_counts(self, &self->loss.voices[i]) && raft_voter(self, self->loss.voices[i].id);
    return count;
}

static bool majority_seen(const raft_t *self) {
    const config_t *config = log_config(&self->log);
    size_t count = 1;
    for (size_t i = 0; i < self->loss.voice_count; i++) {
        const voice_t *voice = &self->loss.voices[i];
        count += lately(self, voice->seen_ms) && (!config || raft_voter(self, voice->id));
    }
    return count > (config ? config_voters(config) / 2 : 1);
}

/* ---- what it may do ---- */

/* How many voters, this one among them, may be missing so that the rest meets each majority; also
 * each of the membership before or after this one, as a change may be what was lost. */
static size_t missing_most(const config_t *config) {
    size_t voters = config_voters(config);
    return voters == 2 && config->count == 2 ? 1 : (voters - 1) / 2;
}

/* Has a majority been there, without a leader, for so many times RAFT_DOUBT_MS? */
static bool waited(const raft_t *self, unsigned times) {
    return self->loss.majority_ms &&
           self->now_ms - self->loss.majority_ms >= (uint64_t) times * self->options.doubt_ms;
}

/* Whether one of those that were heard must have each committed entry. */
static bool heard_enough(const raft_t *self) {
    const config_t *config = log_config(&self->log);
    if (!config) /* it is new; or the members were lost with its state, and may be any number */
        return self->log.last == 0;
    if (config->count == 1)
        return true; /* nobody is there to ask */
    size_t others = config_voters(config) - raft_voter(self, self->options.id);
    return others - voices_heard(self) + 1 <= missing_most(config);
}

/* Whether a log that ends at `end` has all that this one can be thought to have had. */
static bool end_suffices(const raft_t *self, log_end_t end) {
    const loss_t *loss = &self->loss;
    if (!reaches(end, (log_end_t){loss->lost_term, loss->lost_index}))
        return false;
    if (!loss->doubted || waited(self, 2))
        return true;
    for (size_t i = 0; i < loss->voice_count; i++) {
        const voice_t *voice = &loss->voices[i];
        if (voice_counts(self, voice) &&
            !reaches(end, (log_end_t){voice->last_term, voice->last_index}))
            return false;
    }
    return heard_enough(self) || waited(self, 1);
}

bool loss_may_stand(const raft_t *self) {
    return end_suffices(self, own_end(self)) &&
           (!self->loss.doubted || self->term >= self->loss.term);
}

bool loss_may_vote(const raft_t *self, const message_t *message) {
    log_end_t end = {message->vote.last_term, message->vote.last_index};
    return end_suffices(self, end) && (!self->loss.doubted || message->term > self->loss.term);
}

/* ---- when it is over ---- */

bool loss_asks(raft_t *self) {
    loss_t *loss = &self->loss;
    if (!loss->doubted || self->role != RAFT_FOLLOWER || !self->leader || loss->index ||
        (loss->asked_ms &&
         self->now_ms - loss->asked_ms < 2 * (uint64_t) self->options.heartbeat_ms))
        return false;
    loss->asked_ms = self->now_ms;
    loss->question++;
    return true;
}

uint64_t loss_asker(const raft_t *self) {
    return self->options.boot | UINT64_C(1) << 63;
}

bool loss_index_hear(raft_t *self, const message_read_t *read) {
    if (read->boot != loss_asker(self))
        return false;
    if (self->loss.doubted && read->read_id > self->loss.settled)
        self->loss.index = read->index;
    return true;
}

/* A leader was elected without this node's doubtful vote, so it has all that is committed. */
static bool caught_up(const raft_t *self) {
    if (self->role == RAFT_LEADER)
        return self->commit >= self->term_start;
    return self->loss.index && self->commit >= self->loss.index &&
           self->commit <= self->log.durable;
}

void loss_turn(raft_t *self) {
    loss_t *loss = &self->loss;
    if (loss->lost_index && reaches(own_end(self), (log_end_t){loss->lost_term, loss->lost_index}))
        loss->lost_term = loss->lost_index = 0;
    if (!loss->doubted)
        return;
    if (caught_up(self)) {
        loss->doubted = false;
        loss->voice_count = 0;
        loss->index = loss->asked_ms = 0;
        loss->settled = loss->question;
        return;
    }
    if (!majority_seen(self))
        loss->majority_ms = 0;
    else if (!loss->majority_ms)
        loss->majority_ms = self->now_ms ? self->now_ms : 1;
}

bool raft_doubted(const raft_t *self) {
    return self->loss.doubted;
}

raft_loss_t raft_loss(const raft_t *self) {
    if (self->loss.lost_index)
        return RAFT_LOSS_KNOWN;
    if (!self->loss.doubted)
        return RAFT_LOSS_NONE;
    return waited(self, 1) && !heard_enough(self) ? RAFT_LOSS_GIVEN_UP : RAFT_LOSS_POSSIBLE;
}
