/* message.h: every message that actors exchange, as structs. kinds.h has a row for each.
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

#include "broker/base/minmax.h"
#include "broker/base/standing.h"
#include "broker/limits.h"
#include "broker/message/fields.h"
#include "broker/pack/payload.h"

#define MESSAGE_VERSION 1u

/* ---- levels ----
 *
 * What entries hold and come to, and what peers may say to each other, follows the level of the
 * cluster. It stands in the log, with the membership: 0 is that of release 0.1.0. A new cluster
 * begins at the highest; an older one stays where it is, so that the release before may come back,
 * until somebody raises it. Up to 6, a leader does that by itself. Below LEVEL_FLOOR, entries are
 * only replayed. Each level and what it brought: docs/internals/messages.md. */

#define LEVEL_BOUNDS 2u /* an entry has a work budget, and users share the pools of the state */
#define CLUSTER_VERSION_3 3u          /* what release 0.4.0 changes in the effect of entries */
#define CLUSTER_VERSION_4 4u          /* likewise for release 0.5.0 */
#define CLUSTER_VERSION_5 5u          /* release 0.6.0: see docs/internals/messages.md */
#define CLUSTER_VERSION_6 6u          /* release 0.10.0: the rules of locks, and the method add */
#define LEVEL_FLOOR CLUSTER_VERSION_5 /* the lowest at which this release takes writes */
#define LEVEL_LAST CLUSTER_VERSION_6  /* that this release knows */

/* The levels that a node speaks, lowest in the upper half. */
#define LEVELS_SPOKEN ((uint64_t) LEVEL_FLOOR << 32 | LEVEL_LAST)

static inline uint64_t levels_lowest(uint64_t levels) {
    return levels >> 32;
}

static inline uint64_t levels_highest(uint64_t levels) {
    return levels & UINT32_MAX;
}

static inline bool levels_hold(uint64_t levels, uint64_t level) {
    return level >= levels_lowest(levels) && level <= levels_highest(levels);
}

/* The ranges of member_mark, heartbeat.refused_blocks and heartbeat_result.key_fingerprint. */
#define MESSAGE_MARK_END (UINT64_C(1) << 26)
#define MESSAGE_REFUSED_END (UINT64_C(1) << 23)
#define MESSAGE_FINGERPRINT_END (UINT64_C(1) << 23)

/* ---- members and entries ---- */

typedef enum { MEMBER_VOTER = 1, MEMBER_LEARNER = 2 } member_role_t;

/* A member that runs as etcd has a peer URL, which is one of these schemes and its `addr`. */
typedef enum { PEER_SCHEME_NONE, PEER_SCHEME_HTTP, PEER_SCHEME_HTTPS } peer_scheme_t;

const char *peer_scheme_text(peer_scheme_t scheme); /* with its "://" */
peer_scheme_t peer_scheme_of(const char *url);

typedef struct member {
    uint64_t id; /* 1 .. 2^32-1, random; after a removal, only the same disk returns with it */
    member_role_t role;
    char addr[LIMIT_ADDR_BYTES];      /* clients connect here */
    char raft_addr[LIMIT_ADDR_BYTES]; /* peers' raft actors connect here */
    /* These are all zeros before cluster version 5. */
    /* Of the join that got this id from a reservation, or of the last copy of this member's data
     * directory that has taken its place; 0: there is neither. */
    uint32_t ticket;
    peer_scheme_t scheme;
    char name[LIMIT_MEMBER_NAME_BYTES]; /* etcd's --name; "" until the member has announced it */
} member_t;

/* A join's ticket is lower. If that of a release 0.10.0 is not, its node may count as a copy once. */
#define TICKET_COPY_FIRST UINT32_C(0xff000000)

static inline uint32_t ticket_of_copy(uint64_t boot) {
    return (uint32_t) (TICKET_COPY_FIRST + boot % (UINT32_MAX - TICKET_COPY_FIRST));
}

/* Whether this is a reservation: a learner whose id no node has been given yet. Its Raft port is
 * unknown, so `raft_addr` repeats `addr`. */
bool member_is_reserved(const member_t *self);

/* A membership, sorted by id, and the level. `index` is the log index of the entry that made it (0:
 * none yet). */
typedef struct config {
    uint64_t index;
    uint64_t level;
    bool keyed;     /* keys are on, for good: no listener is plain */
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
/* Whether their quorum is smaller than that of the odd number of voters that a fleet wants. */
static inline bool config_is_short(const config_t *self, size_t wanted) {
    return wanted && config_voters(self) + 1 < wanted;
}
/* Whether member `id` must pause, because the voters are too few. The log of a node that catches up
 * can show any old membership, so one that does not list the node tells nothing. */
static inline bool config_pauses(const config_t *self, size_t wanted, uint64_t id) {
    return config_is_short(self, wanted) && config_member(self, id);
}
/* Whether `id` is the only member. The count alone does not tell: a removed node, and a joining one
 * at the start of its log, have a membership that lists only another node. */
bool config_is_only(const config_t *self, uint64_t id);

typedef enum {
    ENTRY_NOOP = 0,  /* changes nothing, like a new leader's first entry; no payload */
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
void entries_clear(entries_t *self); /* frees all */

/* The first index of a run of entries that share a term; a list of these describes a whole log. */
typedef struct term_run {
    uint64_t index;
    uint64_t term;
} term_run_t;

/* ---- kinds ---- */

typedef enum {
    MESSAGE_NONE = 0,
#define MESSAGE_ROW(number, id, ...) MESSAGE_##id = (number),
#define MESSAGE_SAME MESSAGE_ROW
#define MESSAGE_BARE MESSAGE_ROW
#include "broker/message/kinds.h"
    MESSAGE_PEER_LAST = 31, /* above the number of every peer message */
    MESSAGE_KIND_END = 128  /* above every number */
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

/* Terms come from the wall clock (core/election.c), so this is about the latest term that a node
 * can have forgotten. The clock counts up to the year 2112, because a clock that is far off must
 * leave terms that JavaScript can still represent. */
static inline uint64_t raft_term_present(uint64_t term, uint64_t wall_us) {
    return MAX_OF(term, MIN_OF(wall_us, UINT64_C(1) << 52));
}

/* The term in which a node continues after giving up what it may have lost. It is above the terms
 * that the node has forgotten, unless the clock is behind. So the new history wins elections, and
 * its entries are not mistaken for those of the old history. */
#define RAFT_TERM_SKIP (UINT64_C(1) << 20)
static inline uint64_t raft_term_skip(uint64_t term, uint64_t wall_us, uint64_t random) {
    return raft_term_present(term, wall_us) + RAFT_TERM_SKIP + random % RAFT_TERM_SKIP;
}

/* The vote that `draxd accept-loss` stores in that term. It is for no member, and tells the node
 * that its operator has given up what another copy of its data directory may have acknowledged. */
static inline uint64_t raft_vote_of_acceptance(uint64_t node) {
    return node ^ UINT32_C(0x80000001);
}

/* Why the leader has not made a learner a voter yet. */
typedef enum {
    LEARNER_WAITS_NOTHING = 0,
    LEARNER_WAITS_CONTACT,  /* the leader does not hear it */
    LEARNER_WAITS_SNAPSHOT, /* the log that it needs is gone */
    LEARNER_WAITS_LOG       /* it lacks more than comes in while a message goes there and back */
} learner_wait_t;

typedef enum {
    ADMIN_ADD = 1,   /* id (0: choose one), addr, raft_addr, ticket: in as a learner */
    ADMIN_REMOVE,    /* id */
    ADMIN_PROMOTE,   /* id */
    ADMIN_TRANSFER,  /* id, or 0: the most up-to-date voter */
    ADMIN_MOVE,      /* id, addr, raft_addr, boot: of who sends it. Has no result */
    ADMIN_UPGRADE,   /* the cluster's level to the highest that all members speak */
    ADMIN_KEY_ON,    /* keys and etcd's logins on, once all members have the same key file */
    ADMIN_ETCD_OPEN, /* etcd's logins off */
    ADMIN_RESERVE,   /* addr, scheme: a reservation, whose id the leader chooses */
    ADMIN_NAME,      /* name, scheme: of the member that sends it. Has no result */
    /* As KEY_ON, but etcd's logins stay as they are. A leader before 0.7.0 drops this message,
     * whereas it would ignore a flag in KEY_ON, and lock the etcd clients out. */
    ADMIN_KEY_ON_KEEP_LOGINS,
    /* flags, voters, machine: a member's notice (actors/raft/membership/fleet.c). Or flags, boot:
     * the leader's release of that boot. It has no result. */
    ADMIN_NOTICE,
    /* addr: of a member that this new node can join through. It stays within the node. */
    ADMIN_INTRODUCE,
    ADMIN_END
} admin_op_t;

static inline bool admin_is_key_on(admin_op_t op) {
    return op == ADMIN_KEY_ON || op == ADMIN_KEY_ON_KEEP_LOGINS;
}

/* What is wrong with a node's state. */
typedef enum {
    DAMAGE_NONE,
    DAMAGE_UNREADABLE, /* a part of it cannot be read */
    DAMAGE_STALLED,    /* no more entries can be applied to it */
    DAMAGE_STATE_LOST, /* it cannot be opened, or its records do not match its digest */
    DAMAGE_DATA_LOST,  /* it was rebuilt without what could not be read */
    DAMAGE_KINDS
} damage_kind_t;

const char *message_kind_name(message_kind_t kind);
const char *actor_name(actor_t actor);
const char *raft_role_name(raft_role_t role);       /* the protocol's: leader, follower, … */
const char *raft_loss_name(raft_loss_t loss);       /* likewise: none, possible, … */
const char *learner_wait_name(learner_wait_t wait); /* likewise: contact, … */

/* ---- bodies ---- */

#define MESSAGE_FIELD(declaration, ...) declaration

typedef struct {
    FIELDS_OF_ACK()
} message_ack_t;

typedef struct {
    FIELDS_OF_STAMP()
} message_stamp_t;

#define MESSAGE_ROW(number, id, body, ...)                                                         \
    typedef struct {                                                                               \
        __VA_ARGS__                                                                                \
    } message_##body##_t;
#define MESSAGE_SAME(...)
#define MESSAGE_BARE(...)
#include "broker/message/kinds.h"
#undef MESSAGE_FIELD

typedef struct message {
    message_kind_t kind;
    /* Local: see above. Peer: the sender's boot and, only in MEMBERS, the boot that is refused. */
    uint64_t from_boot, to_boot;
    actor_t actor;    /* local: the sender */
    uint64_t cluster; /* peer messages only, these four */
    uint64_t from, to;
    uint64_t term;
    config_t *config; /* the membership that it tells, on the heap; NULL: none */
    union {
        message_stamp_t stamp; /* if message_has_stamp */
#define MESSAGE_ROW(number, id, body, ...) message_##body##_t body;
#define MESSAGE_SAME(...)
#define MESSAGE_BARE(...)
#include "broker/message/kinds.h"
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
/* Whether the body begins with a stamp, as all from storage to the gateway do. */
bool message_has_stamp(message_kind_t kind);

static inline bool message_is_peer(message_kind_t kind) {
    return kind > MESSAGE_NONE && kind < MESSAGE_PEER_LAST;
}

#endif
