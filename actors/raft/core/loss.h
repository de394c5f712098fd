/* loss.h: the rules for a node whose disk lost, or may have lost, what the node had acknowledged.
 *
 * Such a node must not help to elect a leader that lacks those entries. So its vote is weak: it
 * counts only if the election is unanimous among all members, learners included. The winner of a
 * unanimous election has every entry that still exists anywhere, and every earlier leader has
 * stepped down.
 *
 * A copy of a data directory may run beside its original, even under the same host name, so that
 * two quorums have only that member in common. So its acknowledgements are weak too: they count for
 * a commit, a read or a leader's quorum only together with all other voters. The leader logs a new
 * ticket for the copy, and the doubt lasts until that is committed by this rule. Every quorum with
 * the original then has another voter with that ticket, which shows the original that it has been
 * replaced (actors/raft/superseded.c).
 *
 * tests/model/recovery.pml and copies.pml are models of these rules.
 */
#ifndef DRAX_RAFT_LOSS_H
#define DRAX_RAFT_LOSS_H

#include "actors/raft/core/raft.h"

/* An answer to a candidate. The weak ones travel as refusals, with this number in `weak_vote`,
 * which older releases ignore. */
typedef enum {
    VOTE_REFUSED = 0,
    VOTE_UNSURE = 1,  /* weak: the voter may have lost entries or votes */
    VOTE_LACKING = 2, /* weak: the voter knows that it had entries which the candidate lacks */
    VOTE_FULL
} vote_t;

typedef struct log_end {
    uint64_t term, index;
} log_end_t;

/* A peer's vote state: what a node that may have lost data has heard from it in elections. */
typedef struct vote_state {
    uint64_t id;
    uint64_t seen_ms;
    log_end_t end; /* of its log, in its latest pre-vote */
    bool refuses;  /* it refused this node and `end` is unknown, so its log may be the best */
} vote_state_t;

typedef struct loss {
    log_end_t lost; /* where the log once ended; index 0: nothing is known to be lost */
    raft_doubt_t doubt;
    bool no_tickets;     /* the leader that gave `index` runs release 0.10.0, and logs none */
    uint64_t follows_ms; /* messages of leaders are dropped until then (loss_open) */
    uint64_t quorum_ms;  /* when a quorum was first up without a leader, or 0 */
    bool given_up;       /* the wait is over */
    uint64_t asked_ms;   /* when the leader was last asked for its commit index; 0: never */
    uint64_t question;   /* the number of that question */
    uint64_t settled;    /* answers up to this number belong to an earlier recovery */
    uint64_t index;      /* the answer; 0: none yet */
    vote_state_t peers[LIMIT_MEMBERS];
    size_t peer_count;
} loss_t;

/* The vote in a PRE_VOTE_RESULT or VOTE_RESULT. */
vote_t vote_of(const message_t *answer);

void loss_open(raft_t *self, const raft_boot_t *boot);
/* Notes any request for a vote, or answer to one, whatever its term. */
void loss_vote_state_note(raft_t *self, const message_t *message);
/* Notes a message from the leader, which says that this node has acknowledged up to `held` (or
 * 0). */
void loss_leader_hear(raft_t *self, uint64_t held);

/* This node's vote for a log that ends at `end`, if Raft's own rules let it vote for that log. */
vote_t loss_vote(const raft_t *self, log_end_t end);
vote_t loss_own_vote(const raft_t *self);
/* Whether this node's vote for itself is a full one, so that it may skip the pre-vote. */
bool loss_may_campaign(const raft_t *self);
/* Whether the votes that this candidate has gathered, weak ones included, elect it. */
bool loss_unanimous(const raft_t *self);

/* Whether to ask the leader for its commit index now, by a read in the name of loss_read_origin. */
bool loss_asks(raft_t *self);
/* The id under which the core reads. It differs from any gateway's, which is a plain boot
 * number. */
uint64_t loss_read_origin(const raft_t *self);
/* Takes the answer to a read. Returns false if the answer is for a gateway. */
bool loss_index_hear(raft_t *self, const message_read_t *read);

/* Once per ready: ends the recovery, or the wait, when that is due. True: the node has just given
 * up, and must skip terms (raft_term_skip) before it votes again. */
bool loss_turn(raft_t *self);

#endif
