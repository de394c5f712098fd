/* message.h: every message that actors exchange, as structs.
 *
 * Owns: the shapes and their memory. Knows no socket and no encoding (codec.h does). The raft core
 * includes this header and limits.h, nothing else of the broker.
 *
 * Three families:
 *   peer messages   raft actor to raft actor of another node, over tcp. `cluster`, `from` and `to`
 *                   are checked before anything else; `term` is the sender's term.
 *   local messages  between the raft, storage and gateway actors of one node.
 *   HELLO           opens every local link. A local message is accepted only if it carries the
 *                   receiver's current boot id in `to_boot` and comes from the `from_boot` that the
 *                   neighbour's last HELLO named; so nothing of an earlier life is ever obeyed.
 */
#ifndef DRAX_BROKER_MESSAGE_H
#define DRAX_BROKER_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/limits.h"
#include "broker/pack/payload.h"

#define MESSAGE_VERSION 1u

/* ---- levels ----
 *
 * What entries hold and come to, and what peers may say to each other, follows the level of the
 * cluster. It stands in the log, with the membership: 0 is that of release 0.1.0. A new cluster
 * begins at the highest; an older one stays where it is, so that the release before may come back,
 * until somebody raises it. Each level and what it brought: docs/internals/messages.md. */

#define LEVEL_DATED_BLOCKS 1u /* blocks tell when they were taken (block.h) */
#define LEVEL_DIGESTS 1u      /* heartbeats compare the nodes' states */
#define LEVEL_PINGS 1u         /* voters measure their round-trip times to each other */
#define LEVEL_USERS 1u        /* commands tell their senders (sender.h); keys may be on */
#define LEVEL_BOUNDS 2u       /* an entry has a work budget, and users share the pools of the state */
#define CLUSTER_VERSION_3 3u  /* what release 0.4.0 changes in the effect of entries */
#define CLUSTER_VERSION_4 4u  /* likewise for release 0.5.0 */
#define LEVEL_LAST CLUSTER_VERSION_4 /* that this release knows */

/* The levels that a node speaks, lowest in the upper half. Release 0.1.0 sends 0. */
#define LEVELS_SPOKEN ((uint64_t) LEVEL_LAST)
/* Said beside them: in a HEARTBEAT that the leader refuses writes for want of space, in its RESULT
 * that the sender's disk has none. Release 0.1.0 neither says nor reads it. */
#define LEVELS_NO_SPACE (UINT64_C(1) << 63)
/* Likewise, in a HEARTBEAT: how many blocks of the receiver the leader has not taken, modulo
 * LEVELS_REFUSED_END. The same bits of a RESULT are the mark of the sender's key file. */
#define LEVELS_REFUSED_SHIFT 40u
#define LEVELS_REFUSED_END (UINT64_C(1) << 23)

static inline uint64_t levels_highest(uint64_t levels) {
    return levels & UINT32_MAX;
}

static inline uint64_t levels_with(uint64_t levels, bool no_space) {
    return levels && no_space ? levels | LEVELS_NO_SPACE : levels;
}

static inline uint64_t levels_alone(uint64_t said) {
    return said & ((UINT64_C(1) << LEVELS_REFUSED_SHIFT) - 1);
}

static inline uint64_t levels_refused(uint64_t said) {
    return (said >> LEVELS_REFUSED_SHIFT) % LEVELS_REFUSED_END;
}

static inline uint64_t levels_key_mark(uint64_t said) {
    return levels_refused(said);
}

static inline bool levels_hold(uint64_t levels, uint64_t level) {
    return level >= levels >> 32 && level <= levels_highest(levels);
}

/* ---- members and entries ---- */

typedef enum { MEMBER_VOTER = 1, MEMBER_LEARNER = 2 } member_role_t;

typedef struct member {
    uint64_t id; /* 1 .. 2^32-1, random, never used again after removal */
    member_role_t role;
    char addr[LIMIT_ADDR_BYTES];      /* clients connect here */
    char raft_addr[LIMIT_ADDR_BYTES]; /* peers' raft actors connect here */
} member_t;

/* A membership, sorted by id, and the level. `index` is the log index of the entry that made it (0:
 * none yet). */
typedef struct config {
    uint64_t index;
    uint64_t level;
    bool keyed; /* keys are on, for good: no listener is plain */
    bool etcd_open; /* only with `keyed`, from version 4 on: the etcd port needs no logins */
    size_t count;
    member_t members[LIMIT_MEMBERS];
} config_t;

extern const config_t config_none;

/* Whether clients of the etcd port must log in, which etcd calls "authentication is enabled". */
static inline bool config_etcd_logins(const config_t *self) {
    return self->keyed && !self->etcd_open;
}

/* As `=`, without the room for members that there are not: it is most of a membership. */
void config_assign(config_t *self, const config_t *from);
config_t *config_copy(const config_t *self);                      /* on the heap; NULL: no memory */
const member_t *config_member(const config_t *self, uint64_t id); /* NULL when not in it */
size_t config_voters(const config_t *self);

typedef enum {
    ENTRY_NOOP = 0,  /* a new leader's first entry; no payload */
    ENTRY_BLOCK = 1, /* commands of one turn of one gateway, see block.h; opaque to the core */
    ENTRY_CONFIG = 2 /* a membership; `config` is set, `payload` is NULL */
} entry_kind_t;

/* One log entry. Whoever holds an entry_t owns one reference to `payload` and its own copy of
 * `config` (heap). */
typedef struct entry {
    uint64_t index;
    uint64_t term;
    uint64_t time_ms; /* cluster time, stamped by the leader that appended it; never goes back */
    entry_kind_t kind;
    payload_t *payload;
    config_t *config;
} entry_t;

/* A copy that shares the payload. DRAX_ENOMEM leaves `out` cleared. */
int entry_copy(entry_t *out, const entry_t *from);
void entry_clear(entry_t *self);
size_t entry_size(const entry_t *self); /* bytes it counts for in limits: payload and overhead */

typedef struct entries {
    entry_t *items;
    size_t count;
    size_t capacity;
} entries_t;

int entries_push(entries_t *self, const entry_t *entry); /* copies, sharing the payload */
/* Fills the empty `self` with copies of as many leading `items` as fit into `max_bytes`, and with
 * at least one. DRAX_ENOMEM: it stays empty. */
int entries_fill(entries_t *self, const entry_t *items, size_t count, uint64_t max_bytes);
void entries_clear(entries_t *self);                     /* frees all */

/* The first index of a run of entries that share a term; a list of these describes a whole log. */
typedef struct term_run {
    uint64_t index;
    uint64_t term;
} term_run_t;

/* ---- kinds ---- */

typedef enum {
    MESSAGE_NONE = 0,
    /* peer: raft <-> raft */
    MESSAGE_PRE_VOTE = 1,
    MESSAGE_PRE_VOTE_RESULT,
    MESSAGE_VOTE,
    MESSAGE_VOTE_RESULT,
    MESSAGE_APPEND,
    MESSAGE_APPEND_RESULT,
    MESSAGE_HEARTBEAT,
    MESSAGE_HEARTBEAT_RESULT,
    MESSAGE_TIMEOUT_NOW,
    MESSAGE_FORWARD,           /* a block for the leader; `propose` */
    MESSAGE_READ_INDEX,        /* `read`: a follower asks the leader */
    MESSAGE_READ_INDEX_RESULT, /* `read` */
    MESSAGE_SNAPSHOT_OFFER,    /* `snapshot`: fetch one from me; your log is gone here */
    MESSAGE_SNAPSHOT_FETCH,    /* `snapshot`: follower asks for a chunk; also raft -> storage */
    MESSAGE_SNAPSHOT_CHUNK,    /* `snapshot`; also storage -> raft and raft -> storage */
    MESSAGE_ADMIN,             /* `admin`; also gateway -> raft */
    MESSAGE_ADMIN_RESULT,      /* `admin`; also raft -> gateway */
    MESSAGE_MEMBERS,           /* for who may not know where the sender is */
    MESSAGE_PING,              /* `trip`: how long does a message take, there and back? */
    MESSAGE_PEER_LAST = 31,

    /* local: any <-> any */
    MESSAGE_HELLO = 32,
    /* raft -> storage */
    MESSAGE_OPEN,       /* no body: tell me what you hold */
    MESSAGE_FORMAT,     /* `format` */
    MESSAGE_WRITE,      /* `write` */
    MESSAGE_FETCH,      /* `fetch` */
    MESSAGE_READ_READY, /* `read`; also raft -> gateway */
    MESSAGE_CLOCK,      /* `clock` */
    /* storage -> raft */
    MESSAGE_OPENED,          /* `opened` */
    MESSAGE_WRITTEN,         /* `written` */
    MESSAGE_FETCHED,         /* `fetch` */
    MESSAGE_SNAPSHOT_STAGED, /* `snapshot`: chunk taken, or (last) all installed */
    /* gateway -> raft, storage -> raft (expiries, boot and seq 0) */
    MESSAGE_PROPOSE, /* `propose` */
    MESSAGE_READ,    /* `read`: everything up to read_id wants a read index */
    /* raft -> gateway */
    MESSAGE_PROPOSE_REFUSED, /* `propose`: not appended, and not sent on; safe to drop */
    MESSAGE_READ_FAILED,     /* `read` */
    MESSAGE_RAFT_STATUS,     /* `raft_status` */
    /* gateway -> storage */
    MESSAGE_QUERY, /* `batch`: requests with tokens */
    /* storage -> gateway */
    MESSAGE_ANSWER,       /* `batch`: answers with tokens */
    MESSAGE_RESULT,       /* `batch`: one answer a command of block `seq` */
    MESSAGE_SKIPPED,      /* `batch`: block(s) came out of order; resend after `seq` */
    MESSAGE_STORE_STATUS, /* `batch`, with no payload or a roster (roster.h) */
    /* gateway -> storage, for watches (past.h) */
    MESSAGE_SUBSCRIBE, /* `subscribe` */
    MESSAGE_HISTORY,   /* `batch`: questions about past changes, with tokens */
    /* storage -> gateway */
    MESSAGE_CHANGES, /* `batch`: a turn's changes, each with its revision as its token */
    MESSAGE_PAST,    /* `batch`: answers to HISTORY */
    MESSAGE_SETTLED, /* `batch`: what requests that waited for a lock came to, by number */
    /* storage -> raft: its state's digest, now and then; raft -> storage: what a majority has, and
     * this node has not */
    MESSAGE_DIGEST, /* `digest` */
    MESSAGE_KIND_END
} message_kind_t;

typedef enum {
    ACTOR_NONE = 0,
    ACTOR_SUPERVISOR,
    ACTOR_STORAGE,
    ACTOR_RAFT,
    ACTOR_GATEWAY,
    ACTOR_END
} actor_t;

typedef enum {
    RAFT_FOLLOWER = 0,
    RAFT_CANDIDATE, /* also while it gathers pre-votes */
    RAFT_LEADER,
    RAFT_LEARNER /* not a voter in its own latest configuration */
} raft_role_t;

/* Of what a node acknowledged, what its disk lost and the node has not got back. */
typedef enum {
    RAFT_LOSS_NONE = 0,
    RAFT_LOSS_POSSIBLE, /* nobody knows yet */
    RAFT_LOSS_GIVEN_UP, /* nor did anybody tell in time: the node votes without it */
    RAFT_LOSS_KNOWN
} raft_loss_t;

/* Why a node may lack entries or votes without knowing which. Later values take precedence. */
typedef enum {
    RAFT_DOUBT_NONE = 0,
    RAFT_DOUBT_POWER,  /* the machine restarted, and its disk may have dropped the last writes */
    RAFT_DOUBT_COPY,   /* the data directory is a copy, or was rolled back */
    RAFT_DOUBT_FORKED, /* its history is not the cluster's: the node never takes part again */
    RAFT_DOUBT_END
} raft_doubt_t;

/* The term in which a node continues after giving up what it may have lost. It is far above any
 * term that the node has forgotten, so the new history wins elections, and its entries are never
 * mistaken for those of the old history. */
#define RAFT_TERM_SKIP (UINT64_C(1) << 20)
static inline uint64_t raft_term_skip(uint64_t term, uint64_t random) {
    return term + RAFT_TERM_SKIP + random % RAFT_TERM_SKIP;
}

/* Why the leader has not made a learner a voter yet. */
typedef enum {
    LEARNER_WAITS_NOTHING = 0,
    LEARNER_WAITS_CONTACT,  /* the leader does not hear it */
    LEARNER_WAITS_SNAPSHOT, /* the log that it needs is gone */
    LEARNER_WAITS_LOG       /* it lacks more than comes in while a message goes there and back */
} learner_wait_t;

const char *message_kind_name(message_kind_t kind);
const char *actor_name(actor_t actor);
const char *raft_role_name(raft_role_t role); /* the protocol's: leader, follower, … */
const char *raft_loss_name(raft_loss_t loss); /* likewise: none, possible, … */
const char *learner_wait_name(learner_wait_t wait); /* likewise: contact, … */

/* ---- bodies ---- */

/* PRE_VOTE, VOTE (dissertation 3.4, 9.6). In a PRE_VOTE, message.term is the term the candidate
 * would take. `transfer`: the leader asked for this election, so leases do not forbid it. */
typedef struct {
    uint64_t last_index, last_term;
    bool transfer;
} message_vote_t;

/* PRE_VOTE_RESULT (term: as asked when granted, else the voter's own), VOTE_RESULT. A refusal with
 * a number in `to_boot` is a weak vote (actors/raft/core/loss.h). */
typedef struct {
    bool granted;
} message_vote_result_t;

/* APPEND (dissertation 3.5): entries follow (prev_index, prev_term). */
typedef struct {
    uint64_t prev_index, prev_term;
    uint64_t commit;
    uint64_t time_ms; /* the leader's cluster time now */
    entries_t entries;
} message_append_t;

/* APPEND_RESULT. Success: the follower's durable log matches up to `index`. Reject: `index` is the
 * refused prev_index, `hint_index`/`hint_term` where the leader should probe next. */
typedef struct {
    bool rejected;
    uint64_t index;
    uint64_t hint_index, hint_term;
} message_append_result_t;

/* Of the state when `index` was applied; index 0: none. */
typedef struct {
    uint64_t index, digest;
} message_digest_t;

/* HEARTBEAT: `commit` is capped at what the peer is known to hold. `round` numbers the leader's
 * heartbeat rounds for ReadIndex (dissertation 6.4) and is echoed. */
typedef struct {
    uint64_t commit;
    uint64_t round;
    uint64_t time_ms;
    uint64_t digest_of;      /* the index whose digest is asked for; 0: none, and no `agreed` */
    /* That a majority of the voters has. Index 0: there is none, and `digest` is the index at which
     * they differ, or 0. */
    message_digest_t agreed;
} message_heartbeat_t;

typedef struct {
    uint64_t round;
    bool watched;            /* somebody waits here for what is committed */
    uint64_t rtt_ms;         /* to a majority and back; 0: not told */
    message_digest_t digest; /* as asked for */
} message_heartbeat_result_t;

/* TRIP: a question, or the answer with its number. In a question, `to_boot` is 1 if the sender is
 * sound (actors/raft/sound.c). */
typedef struct {
    uint64_t number; /* from 1 */
    bool back;
} message_ping_t;

/* PROPOSE, FORWARD, PROPOSE_REFUSED. (boot, seq) name the block of the proposing gateway; both are
 * 0 for blocks of storage. `code` is set in PROPOSE_REFUSED alone: DRAX_ENOTLEADER (no leader
 * known), DRAX_ENOSPC, DRAX_EAGAIN (too much uncommitted). */
typedef struct {
    uint64_t boot, seq;
    int code;
    payload_t *payload;
} message_propose_t;

/* READ, READ_INDEX, READ_INDEX_RESULT, READ_READY, READ_FAILED. A gateway numbers its reads;
 * `read_id` stands for that read and all before it. `boot` is the gateway's. */
typedef struct {
    uint64_t boot;
    uint64_t read_id;
    uint64_t index; /* RESULT and READY: safe once this index is applied */
    int code;       /* FAILED */
    bool held;      /* READ: answers wait in the gateway, so it is to hear READY, not storage */
} message_read_t;

/* SNAPSHOT_*: pulled chunk by chunk. `session` names one LevelDB snapshot at the sender (0: begin a
 * new one), `chunk` counts from 0. The meta fields are set in every chunk. config: the membership at
 * `index`. */
typedef struct {
    uint64_t peer; /* local hops: the node at the other end */
    uint64_t session;
    uint64_t chunk;
    bool last;
    int code;                      /* not 0: the session ended with this error; begin again */
    uint64_t index, snapshot_term; /* what the snapshot includes */
    uint64_t time_ms;              /* cluster time in it */
    /* Local hops: the disk space that the snapshot needs. Between peers it travels in `to_boot`, and
     * is 0 unless the receiver may delete its own state to get that space. */
    uint64_t state_bytes;
    payload_t *payload;
} message_snapshot_t;

typedef enum {
    ADMIN_ADD = 1,   /* id (0: choose one), addr, raft_addr: in as a learner */
    ADMIN_REMOVE,    /* id */
    ADMIN_PROMOTE,   /* id */
    ADMIN_TRANSFER,  /* id, or 0: the most up-to-date voter */
    ADMIN_MOVE,      /* id, addr, raft_addr: of who sends it; its boot as token. Has no result */
    ADMIN_UPGRADE,   /* the cluster's level to the highest that all members speak */
    ADMIN_KEY_ON,    /* keys and etcd's logins on, once all members have the same key file */
    ADMIN_ETCD_OPEN, /* etcd's logins off */
    ADMIN_END
} admin_op_t;

/* ADMIN, ADMIN_RESULT. `token` names the request at its gateway (echoed). config, in a result: the
 * membership by then. If REMOVE or KEY_ON is refused with DRAX_EINVAL because a member is missing,
 * `id` in the result is that member. */
typedef struct {
    uint64_t token;
    admin_op_t op;
    uint64_t id;
    char addr[LIMIT_ADDR_BYTES];
    char raft_addr[LIMIT_ADDR_BYTES];
    int code; /* result: 0 or a DRAX_E… */
    union {
        uint64_t leader; /* result */
        uint64_t force;  /* REMOVE: 1 skips the quorum check; 0.2.0 ignores it */
    };
} message_admin_t;

/* MEMBERS has a config alone: the sender's latest membership. It says where to connect to, nothing
 * more; but to who is taken for no member, that it is none (actors/raft/not_member.c). */

typedef struct {
    actor_t actor;
    bool reply; /* an answer to a HELLO; not answered again */
} message_hello_t;

/* FORMAT: who this node is. config: the members it was told of when it joined (count 0: it founds
 * the cluster alone), where it looks for its peers until its log names them; with index 1 they are
 * the cluster's first ones, and its first entry. Cluster 0: it has none yet, but keeps its id, and
 * whom it is to join. */
typedef struct {
    uint64_t cluster, node;
} message_format_t;

/* OPENED: all that raft needs to (re)start. config: as FORMAT gave it. */
typedef struct {
    bool formatted; /* false: the home is empty, all else 0, but for a node's id that it keeps */
    uint64_t cluster, node;
    uint64_t term, vote;  /* hard state; vote 0 = none */
    uint64_t first_index; /* of the journal; last_index + 1 when it is empty */
    uint64_t last_index;
    uint64_t commit;  /* known to be committed: what is applied, or more; not above last_index */
    uint64_t time_ms; /* cluster time of the last entry or snapshot */
    /* The disk lost the log's end, which was at this entry; 0: that is not known. */
    uint64_t lost_index, lost_term;
    raft_doubt_t doubt;
    bool no_space;
    uint64_t gateway_boot; /* a lower bound for the last boot of this node's gateway */
    bool restored;         /* the home was made from a snapshot */
    bool confirmed;        /* the operator wants this cluster although another one calls it */
    size_t run_count;      /* runs[0].index is first_index - 1 (0 when never compacted) */
    term_run_t *runs;
    size_t config_count; /* oldest first; configs[0] is that of the applied state */
    config_t *configs;
} message_opened_t;

/* An acknowledgement: this node's log is as that of the leader of `term`, up to `index`. */
typedef struct {
    uint64_t to;   /* the leader; 0: none */
    uint64_t boot; /* of the core that says so */
    uint64_t term;
    uint64_t index;
} message_ack_t;

/* WRITE: make durable, in this order: hard state, entries. entries[0].index <= last_index means:
 * truncate from there first. Then apply up to min(commit, durable): a leader's `commit` may be
 * ahead of what is durable here. */
typedef struct {
    uint64_t seq; /* counts from 1 after each OPEN; 0: tells `commit` alone, and is not answered */
    bool has_hard_state;
    uint64_t term, vote;
    uint64_t commit;
    uint64_t time_ms;
    bool leader;
    message_ack_t ack; /* to be sent as soon as this is durable */
    entries_t entries;
} message_write_t;

/* WRITTEN: everything up to `seq` is durable, and `ack` was sent. Also sent, with the last seq
 * again, when first_index, no_space or reserve_left changed. */
typedef struct {
    uint64_t seq;
    uint64_t first_index;
    uint64_t applied;
    bool no_space;
    bool reserve_left; /* in spite of no_space, writes that free space can still be made */
    message_ack_t ack; /* to nobody: none left since the last WRITTEN */
} message_written_t;

/* FETCH: entries [from, …] up to `max_bytes` (at least one). FETCHED: `code` DRAX_ECOMPACTED when
 * `from` is before the journal's first index. */
typedef struct {
    uint64_t peer;
    uint64_t from;
    uint64_t max_bytes;
    int code;
    entries_t entries;
} message_fetch_t;

typedef struct {
    uint64_t time_ms; /* cluster time now */
    bool leader;
    uint64_t term;
    raft_doubt_t doubt; /* for storage to remember */
} message_clock_t;

/* RAFT_STATUS. config: the latest membership; of a new node: itself alone. */
typedef struct {
    uint64_t cluster, node;
    raft_role_t role;
    uint64_t leader; /* 0: unknown */
    uint64_t term, commit;
    bool no_space;
    bool cluster_full;     /* no quorum has space: writes that add data are to be refused */
    bool excluded;         /* the cluster has removed or rejected this node */
    /* An entry that was promptly committed without this node, or 0. It stays until it is stored,
     * or until the quorum stalls too. */
    uint64_t missing;
    uint64_t gateway_boot; /* a new gateway must take a boot above this */
    uint64_t time_ms;
    raft_loss_t loss;
    /* Has the leader not taken some of this node's blocks? Then it is another number than before;
     * 0: the leader does not tell. */
    uint64_t refused;
    char problem[LIMIT_PROBLEM_BYTES]; /* what somebody has to do something about; "": nothing */
    uint64_t awaits; /* new node: whom it expects to found its cluster */
    uint64_t rtt_ms; /* that a write is on the network, at least; 0: not known */
    learner_wait_t waits[LIMIT_MEMBERS]; /* of the members, as far as the leader itself tells */
} message_raft_status_t;

/* SUBSCRIBE: from now on CHANGES, or no more. The first one tells, without changes, where storage
 * is. To raft: whether the gateway waits for what is committed. */
typedef struct {
    bool on;
} message_subscribe_t;

/* QUERY, HISTORY, ANSWER, RESULT, SKIPPED, STORE_STATUS, CHANGES, PAST. `payload` is a batch
 * (block.h). */
typedef struct {
    /* QUERY: not 0: wait for READ_READY of this id or a later one. SKIPPED: the block itself, or 0
     * when it is of an earlier boot. */
    uint64_t read_id;
    uint64_t boot;    /* RESULT: the gateway's; SKIPPED: the greatest so far */
    /* QUERY: not 0: linearizable, and to be answered at once. ANSWER: as its query, and if not 0,
     * to be held until READ_READY of this id or a later one names an index that is not above
     * `applied`. RESULT: the block; SKIPPED: the last block that counted; CHANGES: the revision
     * they follow: all changes after it up to `revision` are in them; STORE_STATUS: the first
     * revision of which history tells. */
    uint64_t seq;
    uint64_t revision; /* from storage, always */
    uint64_t applied;  /* likewise. QUERY: not 0: wait until this is applied */
    uint64_t digest;   /* of the state at `applied` */
    bool no_space;
    /* QUERY: the gateway has room for small answers alone. What a turn of storage has no room for
     * is handed back: its outcome is empty. */
    bool small;
    payload_t *payload;
} message_batch_t;

typedef struct message {
    message_kind_t kind;
    /* Local: see above. Peer: the sender's boot, and in a HEARTBEAT or its RESULT the levels that
     * the sender speaks, and what is said beside them. */
    uint64_t from_boot, to_boot;
    actor_t actor;    /* local: the sender */
    uint64_t cluster; /* peer messages only, these four */
    uint64_t from, to;
    uint64_t term;
    config_t *config; /* the membership that it tells, on the heap; NULL: none */
    union {
        message_vote_t vote;
        message_vote_result_t vote_result;
        message_append_t append;
        message_append_result_t append_result;
        message_heartbeat_t heartbeat;
        message_heartbeat_result_t heartbeat_result;
        message_ping_t ping;
        message_propose_t propose;
        message_read_t read;
        message_snapshot_t snapshot;
        message_admin_t admin;
        message_hello_t hello;
        message_format_t format;
        message_opened_t opened;
        message_write_t write;
        message_written_t written;
        message_fetch_t fetch;
        message_clock_t clock;
        message_raft_status_t raft_status;
        message_batch_t batch;
        message_subscribe_t subscribe;
        message_digest_t digest;
    };
} message_t;

/* Frees what the message owns (membership, payloads, entries, arrays) and zeroes it, as far as its
 * kind reaches: a message begins zeroed, and keeps its kind. */
void message_clear(message_t *self);
/* The message tells a copy of `config` from now on. DRAX_ENOMEM: it tells none. */
int message_config_set(message_t *self, const config_t *config);
/* What it tells, or config_none. */
const config_t *message_config(const message_t *self);
/* Bytes of a message of this kind, from its beginning; what lies behind them is never used. Most
 * are far smaller than the largest, which hold texts. */
size_t message_bytes(message_kind_t kind);

static inline bool message_is_peer(message_kind_t kind) {
    return kind > MESSAGE_NONE && kind < MESSAGE_PEER_LAST;
}

#endif
