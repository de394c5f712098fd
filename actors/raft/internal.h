/* internal.h: the internals of the raft actor, shared by its files:
 *
 *   raft_actor.c     creation, shutdown, and the turn
 *   receive.c        messages from this node's other actors and from peers
 *   other_cluster.c  another cluster contacts this node
 *   not_member.c     what a node does when it is told that it is not a member
 *   fork.c           a leader of this cluster has a different history than this node
 *   recovery.c       what the operator is told about a node that lost data
 *   start.c          the node's identity, and creating a core from the stored log
 *   ready.c          carries out what the core wants done, and reports the status
 *   admin.c          membership and leadership requests
 * + fleet.c          the setting `voters`: notices, and the leader's steps
 * + seats.c          which of those steps is next
 * + leave.c          how long a stopping member of a fleet stays
 *   members.c        the addresses of peers, and announcing them
 *   claims.c         nodes that wrongly claim to be a member
 *   superseded.c     a copy of this node's data directory has taken its place
 *   member_log.c     logs changes of the membership, and members that are unreachable
 *   changes.c        records the recent changes of members and leaders
 *   digests.c        checks that all nodes have the same state
 *   repair.c         chooses the node that replaces a damaged state
 *   pull.c           fetches a snapshot
 *   push.c           sends snapshots
 *   metrics.c        metrics
 *   quorum_rtt.c     round-trip times to the leader and to a quorum
 *   sound.c          whether the cluster can do without one node's state
 * + client_of.c      whose client this node is, while its cluster is full
 *   post.c           sending messages, `problem`, random numbers
 *   peer_table.c     one row for what is known about each node
 *
 * The files with a + are in membership/, beside the seeker (seeker.h), which is above them all.
 * A file calls only files below it in this list; tests/lint/circles.py checks that. One file
 * changes each field, and only a part's owner reads it. tests/lint/parts.py lists the exceptions.
 */
#ifndef DRAX_ACTORS_RAFT_ACTOR_INTERNAL_H
#define DRAX_ACTORS_RAFT_ACTOR_INTERNAL_H

#include "actors/raft/core/raft.h"
#include "actors/raft/membership/seats.h"
#include "actors/raft/phase.h"
#include "actors/raft/raft_actor.h"
#include "broker/error.h"

#define RAFT_STATUS_MS 100u
#define RAFT_MEMBERS_MS 500u
/* A node that has had no leader for this long asks whether it is still a member. */
#define RAFT_LOST_MS 3000u
/* A connection that failed for lack of memory is retried after this time. */
#define RAFT_CONNECT_MS 500u
#define RAFT_PING_MS 2000u
#define RAFT_STOP_MS 1500u
#define RAFT_PULL_RETRY_MS 1000u
#define RAFT_PULL_RETRY_MAX_MS 8000u
#define RAFT_PULL_STALL_MS 4000u
#define RAFT_ADMIN_MS 3500u
#define RAFT_ADMIN_HEAR_MS 2000u /* the longest wait to hear a member that has just started */
#define RAFT_FLOOR_MS 5000u /* by then, a leader of this release has raised the cluster version */
#define RAFT_ADMIN_RETRY_MS 20u
#ifdef FUZZING_BUILD_MODE_UNSAFE_FOR_PRODUCTION
#define RAFT_ADMIN_MAX 4u /* a fuzzer reaches it, and makes the table at every execution */
#else
#define RAFT_ADMIN_MAX 64u
#endif

/* A membership or transfer request that this node, as leader, has taken on. */
typedef struct admin_request {
    message_admin_t admin;
    uint64_t origin; /* node it came from; 0: this node's gateway */
    uint64_t index;  /* of the entry that decides it; 0: not begun (a change is pending) */
    uint64_t asked_ms, commit; /* when it arrived, and the commit index at that time */
    uint64_t lacking;          /* the voter that a removal waits for; 0: none */
    bool held;                 /* an addition waits for the voters to answer (seats_admit) */
} admin_request_t;

/* A snapshot that this node fetches (pull.c). */
typedef struct pull {
    uint64_t from; /* 0: none */
    uint64_t term; /* in which `from` was last asked as the leader; 0: it was not */
    uint64_t session;
    uint64_t chunk, next, asked;
    bool ended;   /* the last chunk has arrived */
    bool resumed; /* the leader was elected again during this transfer */
    uint64_t window;
    uint64_t begun_ms, news_ms, patience_ms;
    uint64_t stored_ms; /* when storage last stored a chunk; 0: never */
} pull_t;

/* A snapshot that this node sends to a peer (push.c). */
typedef struct push {
    uint64_t peer; /* 0: none */
    uint64_t session;
    uint64_t next;   /* chunk that storage makes next */
    uint64_t asked;  /* storage was asked for all chunks before this one */
    uint64_t wanted; /* the peer has requested all chunks before this one */
    bool ended;
    uint64_t used_ms;
    message_t sent[SNAPSHOT_WINDOW];
} push_t;

/* Who is sent read indexes: storage, where queries wait, or the gateway, where responses wait. */
typedef enum { READS_PARKED, READS_HELD, READS_END } raft_reads_t;

/* Whether a peer's address is reachable, and when the peer last answered from there. */
typedef struct address_state {
    bool up;
    uint64_t since_ms;
    uint64_t answered_ms, boot;
    uint64_t refused_boot; /* of a copy that was refused, and has not answered a heartbeat since */
} address_state_t;

/* A node that wrongly claims to be a member. */
#define RAFT_REFUSED_MAX 4u
typedef struct refused {
    uint64_t id, boot; /* as it claims; id 0: the slot is free */
    uint64_t heard_ms;
    bool told;    /* since it last asked */
    bool removed; /* it was refused because it was no member, and not as a copy */
    char raft_addr[LIMIT_ADDR_BYTES];
} refused_t;

/* A condition that needs an operator. `status` reports it. */
typedef enum {
    RAFT_PROBLEM_NONE,
    RAFT_PROBLEM_COPIED, /* a copy of a member's data directory is running too */
    RAFT_PROBLEM_COPY,   /* this node is that copy */
    RAFT_PROBLEM_REMOVED,
    RAFT_PROBLEM_WAITS,         /* it may have lost data, and no leader can be elected */
    RAFT_PROBLEM_DISPUTE,       /* no majority has the same state */
    RAFT_PROBLEM_DAMAGE,        /* this node's state is damaged */
    RAFT_PROBLEM_FLOOR,         /* the cluster version stays below LEVEL_FLOOR */
    RAFT_PROBLEM_TOO_FEW,       /* the fleet pauses (raft_too_few) */
    RAFT_PROBLEM_REFUSES,       /* the only leader that it hears contradicts it */
    RAFT_PROBLEM_FORKED,        /* that leader has a quorum: this node has stopped for good */
    RAFT_PROBLEM_OTHER_CLUSTER, /* another cluster calls it or is in --peer; it serves */
    RAFT_PROBLEM_SECOND         /* likewise, and it has stopped meanwhile */
} raft_problem_t;

/* A leader that calls this node, and that this node does not follow. */
typedef struct caller {
    uint64_t cluster, node;
    uint64_t since_ms, led_ms; /* its first and last heartbeat without a pause */
} caller_t;

#define DIGESTS_KEPT 1024u

/* A node's digest, which counts in the round that ends at `round_ms`. */
typedef struct told_digest {
    uint64_t round_ms, digest;
} told_digest_t;

typedef struct digests {
    message_digest_t kept[DIGESTS_KEPT]; /* this node's, in a ring */
    size_t next;
    uint64_t last;        /* the newest index */
    uint64_t wanted;      /* by the leader */
    damage_kind_t damage; /* as storage last reported */
    bool disputed;        /* the voters' states differ, and none has a majority */
    /* Used by the leader: */
    uint64_t asked; /* about this index; 0: none */
    uint64_t round_ms;
    uint64_t renew_ms;       /* the earliest next raft_digests_renew */
    message_digest_t agreed; /* in the round before */
} digests_t;

/* The attempts to replace this node's state (repair.c). */
typedef struct repair {
    uint64_t due_ms, pause_ms; /* the next attempt, and the last pause */
    uint64_t source;           /* the last one that was asked in turn */
    bool leader_asked;         /* by the last attempt, out of turn */
    config_t met;              /* nodes of this cluster that are no members, in no order */
    size_t met_next;
} repair_t;

typedef struct timed_beat {
    uint64_t term; /* 0: no heartbeat is being timed */
    uint64_t round, left_us;
} timed_beat_t;

typedef struct metrics {
    uint64_t commit, commit_ms;
} metrics_t;

#define RAFT_INTENTS 4U
#define RAFT_LEADERSHIP UINT64_MAX /* in the place of a member's id */

typedef struct intent {
    uint64_t id, until_ms;
    const char *reason;
} intent_t;

typedef struct changes {
    intent_t intents[RAFT_INTENTS];
    uint64_t term;         /* the latest in which this node has known a leader */
    uint64_t invited_term; /* in which a leader last told this node to take over */
    uint64_t current_ms;   /* when this node last had all that its leader had committed */
    uint64_t back_ms;      /* when that began */
    bool leads;
} changes_t;

/* A follower's pings to the other voters (quorum_rtt.c). */
typedef struct quorum_rtt {
    uint64_t number; /* of the last ping */
    uint64_t due_ms; /* when to send the next one */
    uint64_t now_ms; /* of the last tick */
    bool sound;      /* as the last ping reported */
} quorum_rtt_t;

/* A voter's report that it is sound, which counts for one membership. */
typedef struct sound_report {
    uint64_t config_index, until_ms;
} sound_report_t;

typedef struct absence {
    bool unreachable;
    uint64_t since_ms, logged_ms;
    bool connected; /* so only a leader can tell that it is absent */
} absence_t;

/* What a leader has heard from one boot of a member, in one term. */
typedef struct fleet_member {
    uint64_t boot, term;
    uint64_t since_ms, stop_ms; /* when it was first heard, and when it began to stop */
    seats_notice_t notice;
} fleet_member_t;

/* What this node knows about a member, or about another node that has contacted it. */
#define RAFT_PEER_ROWS ((size_t) 3 * LIMIT_MEMBERS)
typedef struct peer_row {
    uint64_t id;                     /* 0: the row is free */
    address_state_t address;         /* claims.c */
    absence_t absence;               /* member_log.c */
    fleet_member_t fleet;            /* fleet.c */
    sound_report_t sound;            /* sound.c */
    told_digest_t told;              /* digests.c */
    timed_beat_t beat;               /* metrics.c */
    rtt_t ping;                      /* quorum_rtt.c */
    char moved_to[LIMIT_ADDR_BYTES]; /* members.c: its Raft address if the log has another, or "" */
} peer_row_t;

/* If any of this changes, the next notice is due at once. */
typedef struct notice_sent {
    uint64_t flags, term, boot, config_index;
} notice_sent_t;

typedef struct fleet {
    notice_sent_t sent;
    uint64_t notice_ms;            /* when the notice is repeated */
    seats_step_t step;             /* the one that this node, as leader, has chosen last */
    uint64_t step_ms, step_commit; /* when that was, and the commit index at that time */
} fleet_t;

typedef struct leave {
    seats_stop_t stop;         /* of this node */
    uint64_t stop_ms;          /* when that began */
    uint64_t stay_boot;        /* of the gateway that has begun it */
    uint64_t last_call_index;  /* of its membership at its last call; 0: it has made none */
    uint64_t led_ms, spare_ms; /* when it last knew a leader, and a member that no seat needs */
} leave_t;

typedef struct raft_client {
    message_client_of_t of; /* its `cluster` is 0 unless this node is a client instance */
    config_t members;
} raft_client_t;

struct raft_actor {
    raft_actor_options_t options;
    uint64_t key_mark; /* of its cluster secret file; 0: it has none */
    const post_t *post;
    const log_t *log;
    raft_phase_t phase;
    int fatal;       /* not 0: the turn returns it */
    uint64_t random; /* splitmix64's state */
    uint64_t cluster, node;
    uint64_t awaits;           /* while joining */
    config_t callers;          /* while joining: members of the cluster that has called this node */
    config_t hint;             /* with a core: the members until the log names them */
    config_t latest, previous; /* memberships, as the core had them */
    config_t told;             /* by a peer that is not where the log says; count 0: none */
    uint64_t told_by;
    uint64_t members_ms; /* when the membership is announced again */
    uint64_t name_ms;    /* when this node may announce its name again, */
    uint64_t name_index; /* unless the membership has another index than this by then */
    uint64_t led_ms;     /* when a leader was last known */
    uint64_t storage_ms; /* when storage last connected, for example after a restart */
    uint64_t waits_ms;   /* since when it has had a possible loss and no leader, or 0 */
    uint64_t floor_ms;   /* since when it has waited for the cluster version to reach the floor */
    uint64_t foreign_ms; /* when foreign marks have gone on for too long; 0: there are none */
    uint64_t accepted_term; /* in which the operator has accepted a loss; 0: not at this start */
    peer_row_t peers[RAFT_PEER_ROWS];
    caller_t caller;           /* of another cluster */
    caller_t fork_caller;      /* of this one, and refused by the core */
    uint64_t other_cluster_ms; /* when the other cluster was last heard of */
    uint64_t warned;           /* the cluster that was warned of */
    bool vacated;              /* storage was asked to discard the unused cluster */
    raft_problem_t problem;
    char problem_text[LIMIT_PROBLEM_BYTES];
    bool status_due;     /* the gateway does not know the latest */
    bool client_due;     /* likewise, of `client` */
    uint64_t connect_ms; /* when the connections to peers are set up again */
    uint64_t gateway_boot;
    raft_t *core;
    uint64_t cores; /* created so far; peers see each one as a new boot, and probe its log again */
    bool keys_on;
    bool restored;  /* the data directory was restored from a snapshot */
    bool confirmed; /* the operator wants this cluster although another one calls it */
    bool watched;   /* the gateway has watches or lock waiters */
    bool no_space;
    uint64_t status_ms; /* when the next status is due */
    uint64_t status_commit;
    uint64_t missing;    /* as in message_raft_status_t */
    message_ack_t acked; /* by storage, as the last WRITTEN of this turn says; to nobody: none */
    raft_role_t status_role;
    raft_loss_t status_loss;
    uint64_t reads_wanted[READS_END]; /* the gateway's last read_id; 0: all have their index */
    config_t logged;                  /* the membership as it was last logged */
    admin_request_t admins[RAFT_ADMIN_MAX];
    size_t admin_count;
    /* The seeker thinks that another node under --peer may be a copy of this cluster. With too few
     * voters, a leader then admits nobody, or each copy would serve with its own new members. */
    bool rivalled;
    uint64_t seats_ms; /* when a fleet's leader chooses its next step */
    bool stopping, stop_over;
    bool leaving;     /* it is stopping, and waits for its removal */
    uint64_t stop_ms; /* until when it waits for that, or as a leader for its successor */

    /* The parts: */
    refused_t refused[RAFT_REFUSED_MAX];
    pull_t pull;
    push_t pushes[SNAPSHOT_SESSIONS];
    digests_t digests;
    repair_t repair;
    metrics_t metrics;
    changes_t changes;
    quorum_rtt_t quorum_rtt;
    fleet_t fleet;
    leave_t leave;
    raft_client_t client;
};

/* peer_table.c */
/* The node's row, which is new if it had none. It is valid until the next call. */
peer_row_t *raft_peer_row(raft_actor_t *self, uint64_t id, uint64_t now_ms);
/* For reading. A node without a row gets one that is all zeros. */
const peer_row_t *raft_peer_find(const raft_actor_t *self, uint64_t id);
/* Gives each member a row, which starts the wait for its first connection. There is a core. */
void raft_peers_watch(raft_actor_t *self, uint64_t now_ms);

/* client_of.c */
void raft_client_set(raft_actor_t *self, const message_client_of_t *of, const config_t *members);
void raft_client_end(raft_actor_t *self);
void raft_client_send(raft_actor_t *self);
/* Whether this node has no use for connections to its former peers. There is a core. */
bool raft_client_rests(const raft_actor_t *self);
/* Whether it has heard of its removal, although its log may still list it. There is a core. */
bool raft_client_was_removed(const raft_actor_t *self);

/* post.c */
uint64_t raft_actor_random(raft_actor_t *self);
void raft_actor_local(raft_actor_t *self, actor_t to, message_t *message);
/* Applies to the current core and to later ones. */
void raft_actor_watched(raft_actor_t *self, bool watched);
bool raft_actor_connected(const raft_actor_t *self, uint64_t peer);
/* Sends as this node, in the core's term. Returns false if the message could not be sent. */
bool raft_actor_peer(raft_actor_t *self, uint64_t to, message_t *message);
/* The boot number of the current core, or of the last one. */
uint64_t raft_actor_boot(const raft_actor_t *self);
/* Sets `problem`. It is logged once, and sent to the gateway in the next turn. */
void raft_actor_problem(raft_actor_t *self, raft_problem_t problem, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Whether `problem` is free for another one. The two that end by themselves give way to any. */
static inline bool raft_problem_is_free(const raft_actor_t *self) {
    return self->problem == RAFT_PROBLEM_NONE || self->problem == RAFT_PROBLEM_FLOOR ||
           self->problem == RAFT_PROBLEM_TOO_FEW;
}
void raft_actor_problem_end(raft_actor_t *self, raft_problem_t problem);

/* sound.c */
/* Whether this node is sound. There is a core. */
bool raft_sound(const raft_actor_t *self);
/* Takes the report in a peer's ping. There is a core. */
void raft_sound_heard(raft_actor_t *self, uint64_t from, bool sound, uint64_t now_ms);
/* Whether this node leads, and a quorum without `peer` is up to date and sound. */
bool raft_sound_without(const raft_actor_t *self, uint64_t peer, uint64_t now_ms);

/* quorum_rtt.c; there is a core. */
void raft_quorum_rtt_reset(raft_actor_t *self); /* when the core is dropped */
/* Call after each tick of the core. */
void raft_quorum_rtt_tick(raft_actor_t *self, uint64_t now_ms);
void raft_ping_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms);
/* The shortest recent round-trip time from this node to a quorum; 0: unknown. */
uint64_t raft_quorum_rtt_ms(const raft_actor_t *self);
/* The same on a leader. On another node, the time to the leader. */
uint64_t raft_leader_rtt_ms(const raft_actor_t *self);

/* member_log.c: only writes log lines and records. */
void raft_member_log_turn(raft_actor_t *self, uint64_t now_ms);
/* Call when the status has changed, so that changes within one turn keep their order. */
void raft_member_changes_log(raft_actor_t *self);

/* changes.c */
/* Notes the static `reason` of a change that this leader has begun. */
void raft_change_intend(raft_actor_t *self, uint64_t id, const char *reason);
void raft_change_record(raft_actor_t *self, const member_t *member, const char *what);
void raft_changes_turn(raft_actor_t *self);
void raft_changes_heard(raft_actor_t *self, const message_t *message);

/* metrics.c */
void raft_metrics_renew(void *hint, uint64_t now_ms); /* as in actor_ops_t */
/* Call when the leader may have changed. */
void raft_metrics_leader(const raft_actor_t *self);
/* For each message between the core and a peer. */
void raft_metrics_sent(raft_actor_t *self, const message_t *message);
void raft_metrics_heard(raft_actor_t *self, const message_t *message);

/* other_cluster.c */
/* Notes a heartbeat. Returns true if `message` is the membership that a live leader sends to a
 * member that has been silent for an election timeout. That leader has a quorum without this
 * node. */
bool raft_caller_leads(caller_t *self, const message_t *message, uint64_t now_ms);
void raft_other_cluster_turn(raft_actor_t *self, uint64_t now_ms);
/* Takes a message from another cluster. */
void raft_other_cluster_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms);

/* not_member.c */
/* Takes a MEMBERS message that is addressed to raft_claimant_id() of this node's id. */
void raft_not_member_receive(raft_actor_t *self, const message_t *message);
void raft_not_member_turn(raft_actor_t *self, uint64_t now_ms);

/* recovery.c; there is a core. */
void raft_recovery_log(raft_actor_t *self);
void raft_recovery_turn(raft_actor_t *self, uint64_t now_ms);

/* fork.c; there is a core. */
/* Call for each message of this cluster. Returns true if it was consumed; the core may then be
 * gone. */
bool raft_fork_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms);

/* start.c */
/* Drops the current core, and asks storage for what a new core needs. */
void raft_storage_ask(raft_actor_t *self);
/* Asks storage to discard this node's unused cluster, so that the node joins the cluster of
 * `callers`. Storage refuses if a client has written, and the node then continues as before. */
void raft_home_vacate(raft_actor_t *self, const config_t *callers);
/* Has storage record `doubt`. It takes effect with the next core. */
void raft_doubt_store(raft_actor_t *self, raft_doubt_t doubt);
/* The node stops for good, because its history is not the cluster's. */
void raft_forked(raft_actor_t *self);
/* Drops the core, if there is one, and stops taking part. The caller then sets `problem`. */
void raft_exclude(raft_actor_t *self);
/* Ends RAFT_PROBLEM_SECOND, which the node must have, and starts again from the stored log. */
void raft_exclusion_end(raft_actor_t *self);
void raft_opened_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms);

/* receive.c; the caller clears the message. */
void raft_local_receive(raft_actor_t *self, message_t *message, uint64_t now_ms);
void raft_peer_receive(raft_actor_t *self, message_t *message, uint64_t now_ms);

/* ready.c */
/* There is a core. */
void raft_ready_carry_out(raft_actor_t *self, uint64_t now_ms);
config_t raft_config_alone(const raft_actor_t *self); /* this node as a cluster of its own */
void raft_status_changed(raft_actor_t *self);
void raft_status_send(raft_actor_t *self); /* to the gateway */
void raft_clock_send(raft_actor_t *self);  /* to storage; nothing without a core */

/* repair.c */
/* Storage needs a new state, though its log may be whole, and says so every second. */
void raft_repair_ask(raft_actor_t *self, uint64_t now_ms);
/* A node of this cluster that is no member has been found at its address. */
void raft_repair_met(raft_actor_t *self, const member_t *node);

/* pull.c */
/* Cancels any pull that is in progress. */
void raft_pull_begin(raft_actor_t *self, uint64_t from, uint64_t now_ms);
void raft_pull_end(raft_actor_t *self);
/* Whether a transfer is going well, so that a new leader's offer should not replace it. */
bool raft_pull_advances(const raft_actor_t *self, uint64_t now_ms);
void raft_pull_turn(raft_actor_t *self, uint64_t now_ms);
/* There is a new connection to `peer`, so earlier requests to it may be lost. */
void raft_pull_connected(raft_actor_t *self, uint64_t peer, uint64_t now_ms);
/* Takes a chunk from a peer. If the chunk is kept, `message` is left empty. */
void raft_pull_chunk(raft_actor_t *self, message_t *message, uint64_t now_ms);
void raft_pull_staged(raft_actor_t *self, const message_snapshot_t *staged, uint64_t now_ms);

/* push.c */
/* A peer asks for a chunk. */
void raft_push_fetch(raft_actor_t *self, const message_t *message, uint64_t now_ms);
/* Takes a chunk from storage, and leaves `message` empty if it keeps the chunk. */
void raft_push_chunk(raft_actor_t *self, message_t *message, uint64_t now_ms);
void raft_pushes_turn(raft_actor_t *self, uint64_t now_ms);
void raft_pushes_end(raft_actor_t *self);

/* members.c */
/* Whether this node was restored from a snapshot and is its cluster's only voter. That is also
 * known while it has stopped serving. */
bool raft_restored_alone(const raft_actor_t *self);
void raft_members_connect(raft_actor_t *self);
void raft_members_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms);
void raft_members_turn(raft_actor_t *self, uint64_t now_ms);
void raft_name_announce(raft_actor_t *self, uint64_t now_ms);
/* On the leader: a member announces a new address. It repeats that until the log has the
 * address. */
void raft_members_move(raft_actor_t *self, const message_admin_t *admin, uint64_t now_ms);
/* Announces this node's address to `leader`, or to all of `config` if `leader` is 0. */
void raft_members_ask(raft_actor_t *self, const config_t *config, uint64_t leader);

/* claims.c */
/* A member that is unreachable may have moved. */
void raft_address_connected(raft_actor_t *self, uint64_t id, bool up, uint64_t now_ms);
void raft_address_heard(raft_actor_t *self, const message_t *message, uint64_t now_ms);
/* Whether to believe member `id`, with `boot` (0: unknown), that it has a new address. */
bool raft_claim_accepted(raft_actor_t *self, uint64_t id, uint64_t boot, uint64_t now_ms);
/* The node will be told that it is not a member. */
void raft_claim_refuse(raft_actor_t *self, uint64_t id, uint64_t boot, const char *raft_addr,
                       uint64_t now_ms);
/* The id under which messages are sent to a node that wrongly claims to be `id`. */
uint64_t raft_claimant_id(uint64_t id);
uint64_t raft_misdirected(const void *hint, const message_t *message); /* as in actor_ops_t */
/* Adds the addresses of the refused nodes. */
void raft_refused_addresses(const raft_actor_t *self, config_t *addresses);
void raft_claims_turn(raft_actor_t *self, uint64_t now_ms);

/* superseded.c; there is a core. */
typedef enum {
    RAFT_MARK_PASSES,
    RAFT_MARK_FOREIGN,   /* the message is meant for another node, and must be dropped */
    RAFT_MARK_SUPERSEDED /* likewise, and this node must count as a copy from now on */
} raft_mark_t;

/* Call for each message of the core before it is sent, and before the core takes one. */
void raft_mark_stamp(const raft_actor_t *self, message_t *message);
raft_mark_t raft_mark_judge(raft_actor_t *self, message_t *message, uint64_t now_ms);

/* digests.c */
/* Takes a digest of this node's state from storage. */
void raft_digest_keep(raft_actor_t *self, const message_digest_t *digest);
/* Takes storage's report of what is wrong with this node's state. */
void raft_damage_set(raft_actor_t *self, damage_kind_t damage);
void raft_digests_turn(raft_actor_t *self, uint64_t now_ms);
/* On the leader: has the present states compared soon, unless that was just done. */
void raft_digests_renew(raft_actor_t *self, uint64_t now_ms);
/* Call for each message before it is sent and after it arrives. Only heartbeats and their results
 * are affected. */
void raft_digest_stamp(const raft_actor_t *self, message_t *message);
void raft_digest_heard(raft_actor_t *self, const message_t *message, uint64_t now_ms);

/* leave.c */
void raft_stay_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms);
/* Ends the wait of a stopping node, if it waits. */
void raft_stay_end(raft_actor_t *self, const char *reason);
/* Call when a gateway has connected. A new one means that the node is not stopping after all, and
 * then the result is whether the core must be replaced. */
bool raft_stay_gateway_changed(raft_actor_t *self);
void raft_leave_turn(raft_actor_t *self, uint64_t now_ms);
void raft_leave_begin(raft_actor_t *self, uint64_t now_ms);
/* Whether a stopping raft actor should go on waiting for its removal. */
bool raft_leaves(const raft_actor_t *self, uint64_t now_ms);

/* fleet.c; there is a core. */
/* Takes a member's notice, or the leader's release. */
void raft_fleet_notice(raft_actor_t *self, const message_t *message, uint64_t now_ms);
/* Whether this node may add a node that has asked at `asked_ms`. */
bool raft_fleet_admits(raft_actor_t *self, uint64_t asked_ms, uint64_t now_ms);
void raft_fleet_turn(raft_actor_t *self, uint64_t now_ms);
uint64_t raft_fleet_deadline(const raft_actor_t *self);
/* Returns a bit for each member that is a spare, or 0 unless this node leads a fleet. Completes the
 * core's `waits`, so that exactly the learners that cannot inherit a seat wait for something. */
uint64_t raft_fleet_spares(raft_actor_t *self, learner_wait_t waits[static LIMIT_MEMBERS]);

/* admin.c */
void raft_admin_receive(raft_actor_t *self, const message_t *message, uint64_t now_ms);
void raft_admin_result(raft_actor_t *self, message_t *message);
void raft_admin_turn(raft_actor_t *self, uint64_t now_ms);
/* Sets `problem` if the cluster version has stayed below the floor for RAFT_FLOOR_MS. */
void raft_floor_turn(raft_actor_t *self, uint64_t now_ms);
uint64_t raft_admin_deadline(const raft_actor_t *self, uint64_t now_ms);
void raft_admin_fail_all(raft_actor_t *self, int code);

#endif
