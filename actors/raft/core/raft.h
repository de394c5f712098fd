/* raft.h: the consensus core, a pure and deterministic state machine.
 *
 * Owns: term, vote, role, the in-memory tail of the log, each peer's progress, pending reads and
 * the membership. Must not know: sockets, clocks, disks, random(), msgpack, what a block contains.
 * Source: Ongaro, "Consensus: Bridging Theory and Practice" (the dissertation); sections are cited
 * where a rule is implemented.
 *
 * The integrator's contract
 *  1. One thread calls. Feed any number of events (the functions below), then call raft_ready() and
 *     carry out what it holds, in any order, then go on. Nothing in a ready may be dropped except
 *     `messages`, which the network may lose anyway.
 *  2. `write` goes to storage as a WRITE with its seq; raft_written(seq) is called once it and all
 *     before it are durable. What depends on a write (votes, granted votes, append results, the
 *     leader's own match) is held inside the core until then: `messages` may always leave at once.
 *     A leader's `commit_durable` may be acted upon by storage itself, once it has come so far.
 *  3. Time is what raft_tick says, in milliseconds of a monotonic clock: tick at the start of every
 *     turn, before its messages, or what a message sets in motion is dated too early. Randomness is
 *     drawn from the seed in the options. The same events give the same readies.
 *  4. A new core starts from what storage has durably (raft_boot_t): a restart of storage or of the
 *     raft actor both mean a new core. Unwritten state is forgotten, which is what a crash does.
 *  5. Messages of another cluster, to another node, or of an unknown sender are dropped; but
 * leaders of the cluster, and candidates whose log is ahead, are heard even when unknown, as this
 * node's membership may be old (step.c). So an answer may be for a node that raft_config does not
 * name.
 *  6. A snapshot must not replace a log that holds its (index, term) already, or what was applied.
 * When one is installed, WRITEs still under way are forgotten, and the core is made anew (4).
 *
 * Cluster time: entries are stamped with it by the leader. It advances with the leader's monotonic
 * clock, which followers follow, and no stamp is below the one before it. Of a period in which no
 * leader runs, or none can commit, it counts at most RAFT_TIME_GAP_MS.
 */
#ifndef DRAX_RAFT_H
#define DRAX_RAFT_H

#include "actors/raft/core/rtt.h"
#include "broker/limits.h"
#include "broker/message/message.h"

typedef struct raft raft_t;

#define RAFT_DOUBT_FOREVER UINT32_MAX
/* Long enough for an ordinary election to count in full, and short compared with a usual TTL. */
#define RAFT_TIME_GAP_MS 2000u

typedef struct raft_options {
    uint64_t cluster, id;
    uint64_t levels; /* that this node speaks (message.h) */
    uint64_t boot;   /* from_boot of its messages; greater than in the node's earlier lives */
    uint64_t seed;
    uint32_t election_timeout_ms; /* 0: RAFT_ELECTION_TIMEOUT_MS; randomized to 1..2 times this */
    uint32_t heartbeat_ms;        /* 0: RAFT_HEARTBEAT_MS */
    uint64_t cache_bytes;         /* 0: LIMIT_ENTRY_CACHE_BYTES */
    uint64_t memory_bytes;        /* of the actor: lowers the limits on entries; 0: there is none */
    uint32_t doubt_ms;            /* the wait after a power loss; 0: RAFT_DOUBT_MS */
    bool patient;                 /* an only voter waits for its election timeout like any other */
    uint32_t voters;              /* a fleet's setting; 0: it is no fleet */
    size_t members_max;           /* a leader adds no more; 0: LIMIT_MEMBERS */
    bool thrifty;                 /* followers that no majority needs are told later */
    uint32_t group_commit_ms;     /* how long a leader's entries may wait for more (group.c) */
    /* Counts the writes of clients in a block, for group commit. NULL: each block has one. */
    size_t (*block_writes)(const payload_t *block);
    /* The wall clock, from which candidates take their terms (election.c). NULL: terms count up. */
    uint64_t (*wall_us)(void *hint);
    void *wall_hint;
} raft_options_t;

/* What storage holds durably (borrowed during raft_new). */
typedef struct raft_boot {
    uint64_t term, vote;
    uint64_t first_index, last_index;
    uint64_t commit; /* known to be committed */
    uint64_t time_ms;
    bool time_lost; /* the node does not campaign until a leader has told it the time */
    /* The disk lost the log's end, which was this entry; 0: none is known (loss.h). */
    uint64_t lost_index, lost_term;
    raft_doubt_t doubt;
    uint64_t storage_up_ms; /* how long storage has been running; any loss is older than that */
    bool no_space;
    const term_run_t *runs; /* runs[0] is (first_index - 1, its term): the snapshot's end */
    size_t run_count;
    const config_t *configs; /* oldest first; may be empty */
    size_t config_count;
} raft_boot_t;

/* A new core as a follower, with no entries in memory: it fetches what it must send. `now_ms` is
 * the present. DRAX_ENOMEM; DRAX_EINVAL when the boot state contradicts itself. */
int raft_new(raft_t **out, const raft_options_t *options, const raft_boot_t *boot, uint64_t now_ms);
void raft_destroy(raft_t **self);

/* A node of a new cluster, on an empty log: entry 1 of term 1 is `config`, all voters, this node
 * among them. Each of them must be given the same; nobody leads in term 1. Alone, the node leads
 * once that is durable. DRAX_EINVAL when the log is not empty, or, alone, a term is known in which
 * this node did not vote for itself. */
int raft_bootstrap(raft_t *self, const config_t *config);
/* Starts the next pre-vote within a few tens of milliseconds, not after the election timeout.
 * This is always safe, because a node that has a leader refuses a pre-vote. Not for a leader. */
void raft_election_hasten(raft_t *self);

/* ---- events ---- */

void raft_tick(raft_t *self, uint64_t now_ms);

/* A peer message (message_is_peer, except ADMIN*, and SNAPSHOT_FETCH/CHUNK, which the actor
 * handles). Takes over what `message` owns and clears it. DRAX_ENOMEM: the message counts as lost.
 */
int raft_step(raft_t *self, message_t *message);

/* Appends a block when this node leads (the core takes its own reference to `payload`), else sends
 * it on to the leader as FORWARD. `boot` and `seq` travel with a forward. DRAX_ENOTLEADER: no
 * leader known; DRAX_ENOSPC; DRAX_EAGAIN: too much uncommitted, or a transfer is under way;
 * DRAX_ETOOLARGE: beyond LIMIT_ENTRY_BYTES; DRAX_ENOMEM. Nothing is kept after an error. */
int raft_propose(raft_t *self, uint64_t boot, uint64_t seq, payload_t *payload);

/* Appends an entry that changes nothing. DRAX_ENOTLEADER unless this node leads; otherwise the
 * errors of raft_propose. */
int raft_append_noop(raft_t *self);

/* Wants a read index for all reads of gateway `boot` up to `read_id` (dissertation 6.4); the answer
 * comes in ready.reads, or in ready.reads_failed when leadership is lost first. A follower asks the
 * leader, once: the caller repeats itself when no answer comes. DRAX_ENOTLEADER: no leader known;
 * DRAX_EAGAIN: LIMIT_READS_PENDING wait already; DRAX_ENOMEM. */
int raft_read(raft_t *self, uint64_t boot, uint64_t read_id);

/* Storage made everything up to write `seq` durable. */
void raft_written(raft_t *self, uint64_t seq);

/* Storage's journal now begins at `first_index` (compaction). */
void raft_compacted(raft_t *self, uint64_t first_index);

/* Whether watches at this node wait for what is committed: a leader then tells it of every commit
 * at once, else with the entries that follow, or a little later. */
void raft_watched(raft_t *self, bool watched);

/* Storage has (or again has) no room for new proposals. */
void raft_space(raft_t *self, bool no_space);

/* Whether storage can still write, out of its reserve, whatever raft_space says; false at first. If
 * it can, proposals are not refused for lack of space: the caller has to keep out those that add
 * data while raft_cluster_full is true. */
void raft_reserve(raft_t *self, bool reserve_left);
/* No quorum has space, as far as this node knows. A change is reported as ready.status_changed. */
bool raft_cluster_full(const raft_t *self);

/* The answer to ready.fetches[…]: entries for `peer` (taken over), or DRAX_ECOMPACTED. */
void raft_fetched(raft_t *self, uint64_t peer, int code, entries_t *entries);

/* The connection to `peer` broke or came up. A follower that loses its leader's connection stands
 * for pre-election within a few tens of milliseconds rather than after the whole timeout, and no
 * longer holds others off; safe, because a pre-vote needs a majority that lost it too. A leader
 * probes a peer that came up at once. */
void raft_peer_down(raft_t *self, uint64_t peer);
void raft_peer_up(raft_t *self, uint64_t peer);

/* Membership, one change at a time (dissertation 4.1), leader only. `*index` is the entry of the
 * change: it is done when raft_commit reaches it in the same term. DRAX_ENOTLEADER; DRAX_EPENDING
 * (a change, or the own-term no-op, is not committed yet); DRAX_ENOTFOUND; DRAX_EEXIST (the address
 * belongs to a live member); DRAX_EINVAL (the last voter, too many members); DRAX_ESILENT,
 * DRAX_ESNAPSHOT, DRAX_EBEHIND (what a learner waits for). Adding an id that is a member already
 * with the same addresses gives 0 and that config's index. Adding under the raft_addr of another
 * member that has not been heard of for an election timeout removes that one first: then
 * DRAX_EPENDING is returned, and the caller asks again. */
int raft_member_add(raft_t *self, uint64_t id, const char *addr, const char *raft_addr,
                    uint64_t *index);
int raft_member_remove(raft_t *self, uint64_t id, uint64_t *index);
int raft_member_promote(raft_t *self, uint64_t id, uint64_t *index);
/* Makes a learner of a voter other than the leader. The caller keeps enough voters. */
int raft_member_demote(raft_t *self, uint64_t id, uint64_t *index);
/* Leader only: whether the membership is not known to be committed, or leadership is moving. */
bool raft_change_pending(const raft_t *self);
/* Whether a quorum is smaller than the setting `voters` promises. A leader then refuses proposals
 * with DRAX_EAGAIN. It also does so before the removal that leads there, which is DRAX_EPENDING
 * until all earlier entries are committed. */
bool raft_too_few(const raft_t *self);
/* Leader only: would a quorum of live voters remain without member `id`? A voter counts as live if
 * it was heard after `since_ms` and has the log up to `index`. Returns 0 if so, or if `id` is not
 * one of several voters; otherwise the id of a remaining voter that is not live. */
uint64_t raft_quorum_lacks(const raft_t *self, uint64_t id, uint64_t since_ms, uint64_t index);
/* The member has other addresses from now on; 0 also when they are those that it has. Errors as
 * above; DRAX_EEXIST: one of them belongs to another member. */
int raft_member_move(raft_t *self, uint64_t id, const char *addr, const char *raft_addr);
/* Adds a reservation (member_is_reserved) as `*id`. If the same one exists, sets `*id` to its id.
 * Errors as above; DRAX_EEXIST: any other member has the address. */
int raft_member_reserve(raft_t *self, uint64_t *id, const char *addr, peer_scheme_t scheme,
                        uint64_t *index);
/* Uses up the reservation at `addr` for the join with `ticket`, which may repeat this. The node may
 * learn the id only from a committed member that has its ticket. Errors as above; DRAX_ENOTFOUND:
 * there is nothing for this join to use. */
int raft_reservation_use(raft_t *self, uint32_t ticket, const char *addr, const char *raft_addr,
                         uint64_t *index);
/* Sets the member's name and scheme, or removes both. Errors as above. */
int raft_member_name(raft_t *self, uint64_t id, const char *name, peer_scheme_t scheme);

/* A node elsewhere says, as `boot` (0: it does not tell), that it is the member `id`. HELD: the
 * member has answered since from where the log says, so the other one runs on a copy of its home.
 * FREE: nobody is heard there. Who does not lead is never sure. */
typedef enum { RAFT_CLONE_UNSURE, RAFT_CLONE_NO, RAFT_CLONE_YES } raft_clone_t;
raft_clone_t raft_clone_check(raft_t *self, uint64_t id, uint64_t boot);
/* The boot of the node that runs on a copy of the member's home, as the leader found; 0: none. */
uint64_t raft_clone_boot(const raft_t *self, uint64_t id);

/* What tells this node's key file from others: below MESSAGE_FINGERPRINT_END; 0: it has none. */
void raft_key_mark_set(raft_t *self, uint64_t mark);
/* Switches keys on; 0 also when they are. Errors as above; DRAX_EINVAL: member `*lacks` has not
 * answered after `since_ms`, or has another key file.
 * Also turns the etcd port's logins on, unless `keep_logins`. */
int raft_key_on(raft_t *self, bool keep_logins, uint64_t since_ms, uint64_t *index,
                uint64_t *lacks);
/* Turns the etcd port's logins off, until the next raft_key_on; 0 also if they are off. Errors as
 * for a change of the members. */
int raft_etcd_open(raft_t *self, uint64_t *index);
/* Is it committed that keys are on? */
bool raft_keyed(const raft_t *self);
/* Raises the cluster's level to the highest that this node speaks; 0 also when it is there. Errors
 * as above; DRAX_EINVAL: a member has not answered after `since_ms`, or lacks that level. */
int raft_upgrade(raft_t *self, uint64_t since_ms, uint64_t *index);
/* Whether the level in this node's log is below all that it speaks. Until a leader has raised it,
 * proposals get DRAX_EAGAIN, and changes of the members DRAX_EPENDING. */
bool raft_below_floor(const raft_t *self);

/* Leadership transfer (dissertation 3.10) to `id`, or to the most up-to-date active voter when 0.
 * Proposals are refused (DRAX_EAGAIN) until it succeeds or an election timeout passes.
 * DRAX_ENOTLEADER, DRAX_ENOTFOUND. */
int raft_transfer(raft_t *self, uint64_t id);

/* A leader that cannot go on (its storage is gone, its disk stalls) tells the most up-to-date
 * active voter to stand at once, without waiting until that one has everything: who lacks a
 * committed entry is not elected. Does nothing on others. */
void raft_abdicate(raft_t *self);

/* Without `voters`, the leader promotes a learner once it has kept up for a while. What one still
 * waits for; LEARNER_WAITS_NOTHING: nothing, or `id` is no learner, or this node does not lead. */
learner_wait_t raft_learner_wait(const raft_t *self, uint64_t id);

typedef struct raft_peer_facts {
    uint64_t boot;     /* 0: it has not answered this leader yet */
    uint64_t quiet_ms; /* since it last answered, or since this leader first called it */
    bool keeps_up;     /* of a learner, as of its last answer */
    bool no_space;
    bool current; /* it has all that was committed a heartbeat ago */
} raft_peer_facts_t;

/* Returns false unless this node leads `id`. */
bool raft_peer_facts(const raft_t *self, uint64_t id, raft_peer_facts_t *out);

/* ---- what to do ---- */

typedef struct raft_read_state {
    uint64_t boot, read_id;
    uint64_t index; /* safe once applied up to this */
} raft_read_state_t;

typedef struct raft_fetch {
    uint64_t peer;
    uint64_t from;
    uint64_t max_bytes;
} raft_fetch_t;

/* Why a leader gives up leadership by itself (leadership.c). */
typedef enum {
    RAFT_STEP_DOWN_NONE,
    RAFT_STEP_DOWN_NO_QUORUM,
    RAFT_STEP_DOWN_PAUSED,
    RAFT_STEP_DOWN_FULL_DISK,
    RAFT_STEP_DOWN_SLOW_DISK,
    RAFT_STEP_DOWN_UNDELIVERED
} raft_step_down_t;

typedef struct raft_ready {
    message_t *messages; /* to peers (`to`), borrowed: encode or move them before the next event */
    size_t message_count;
    bool write; /* `write_seq`, hard state and `entries` are to be written */
    uint64_t write_seq;
    bool has_hard_state;
    uint64_t term, vote;
    entries_t
        *entries; /* borrowed, as above; the receiver may move them out (then zero the struct) */
    /* What may be told to the leader once the write is durable. The core tells it as well, when it
     * hears of it; whoever is first will do. */
    message_ack_t ack;
    bool commit_advanced; /* commit_durable has */
    /* Committed as soon as all writes up to this ready's are durable here; at least raft_commit. */
    uint64_t commit_durable;
    raft_read_state_t *reads;
    size_t read_count;
    raft_read_state_t *reads_failed;
    size_t read_failed_count;
    raft_fetch_t *fetches;
    size_t fetch_count;
    uint64_t snapshot_from; /* not 0: pull a snapshot from this peer, the leader (once per offer) */
    bool status_changed;    /* role, term, leader, configuration, loss or refusals */
    raft_step_down_t step_down; /* this node has stepped down, or has begun a transfer (once) */
} raft_ready_t;

/* What has gathered since the last call; valid until the next call of any function here but the
 * accessors. Empty fields mean nothing to do. `entries` are LIMIT_WRITE_ENTRIES at most: when there
 * are more, raft_deadline_ms asks for the next ready at once. */
raft_ready_t *raft_ready(raft_t *self);

typedef enum {
    RAFT_REFUSAL_NONE,
    RAFT_REFUSAL_NOT_MEMBER,
    RAFT_REFUSAL_OLD_TERM,
    RAFT_REFUSAL_HAS_LEADER,
    RAFT_REFUSAL_VOTED,
    RAFT_REFUSAL_OLD_LOG,
    RAFT_REFUSAL_FORKED_LOG,
    RAFT_REFUSAL_ONLY_VOTER,
    RAFT_REFUSAL_WRITING, /* this node's term or vote has been waiting for its disk for too long */
    RAFT_REFUSAL_RIVAL    /* this node is a candidate itself, and goes first */
} raft_refusal_reason_t;

typedef struct raft_refusal {
    uint64_t candidate, term;
    bool pre_vote;
    raft_refusal_reason_t reason;
} raft_refusal_t;

/* Takes the next vote or pre-vote that this node refused; false if there is none. A refusal that
 * repeats the previous one for the same candidate is left out. */
bool raft_refusal_next(raft_t *self, raft_refusal_t *out);

/* ---- accessors ---- */

raft_role_t raft_role(const raft_t *self);
raft_loss_t raft_loss(const raft_t *self);
raft_doubt_t raft_doubt(const raft_t *self); /* what the next core is to be told */
bool raft_is_copy(const raft_t *self);       /* so its acknowledgements are weak (loss.h) */
bool raft_only_voter(const raft_t *self);    /* by the latest membership */
/* Whether this node ignores `leader` in `term`, because that leader's history cannot be its own. */
bool raft_refuses_leader(const raft_t *self, uint64_t leader, uint64_t term);
/* Whether the candidate's log is at least as up to date as this node's. */
bool election_log_fresh(const raft_t *self, const message_vote_t *vote);
/* Whether this node's disk has the entry, or has a log that begins right after it. */
bool raft_log_has(const raft_t *self, uint64_t index, uint64_t term);
/* Whether the leader of `term` has found where this node's log matches its own. */
bool raft_log_compared(const raft_t *self, uint64_t term);
uint64_t raft_term(const raft_t *self);
uint64_t raft_vote(const raft_t *self);
uint64_t raft_leader(const raft_t *self); /* 0: unknown */
uint64_t raft_commit(const raft_t *self);
uint64_t raft_leader_commit(const raft_t *self); /* as the term's leader has reported it */
uint64_t raft_commit_stored(const raft_t *self); /* the last committed entry on this node's disk */
/* For how long the entry has been waiting for this node's disk; 0 if it is not. */
uint64_t raft_write_wait_ms(const raft_t *self, uint64_t index);
uint64_t raft_last_index(const raft_t *self);
uint64_t raft_last_term(const raft_t *self);
uint64_t raft_time_ms(const raft_t *self);       /* cluster time now, as far as this node knows */
const config_t *raft_config(const raft_t *self); /* the latest in the log, in force */
/* The last one that is known to be committed; the earliest there is when none is. */
const config_t *raft_config_committed(const raft_t *self);
/* The peer's match index at the leader; 0 when unknown. */
uint64_t raft_match(const raft_t *self, uint64_t peer);
/* May `peer` not know where this node is? So for a leader that has not heard of it for an election
 * timeout, and for every peer of a candidate. */
bool raft_peer_silent(const raft_t *self, uint64_t peer);
/* Another number than before: the leader did not take all blocks that this node sent to it. 0: no
 * leader is known. */
uint64_t raft_refused(const raft_t *self);
/* How long `peer` takes to answer heartbeats; NULL unless this node leads it. */
const rtt_t *raft_peer_rtt(const raft_t *self, uint64_t peer);
/* When the next tick is needed at the latest, in the clock of raft_tick. */
uint64_t raft_deadline_ms(const raft_t *self);

#endif
