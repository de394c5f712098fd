/* raft_actor.h: the actor around the consensus core: it carries out what the core's readies say.
 *
 * Owns: the core (core/raft.h), how a node gets its identity (founding a cluster or joining one),
 * membership requests until they are decided, the pull of a snapshot. Must not know: disks,
 * clients, what blocks contain.
 *
 * Its phases are in phase.h.
 * A new life of storage, or a snapshot installed there, leads back to waiting: the core is made
 * anew from what is durable, which is what a crash of this process would do as well.
 */
#ifndef DRAX_ACTORS_RAFT_ACTOR_H
#define DRAX_ACTORS_RAFT_ACTOR_H

#include "actors/actor.h"
#include "actors/raft/core/group.h"
#include "broker/curve.h"
#include "broker/log.h"
#include "broker/stats/stats.h"

typedef struct raft_actor raft_actor_t;

typedef struct raft_actor_options {
    const post_t *post;
    const log_t *log;
    stats_t *stats; /* borrowed; NULL: nothing is counted */
    uint64_t boot, seed;
    uint64_t levels;       /* that this node speaks (message.h) */
    uint64_t memory_bytes; /* that this actor may use; 0: there is no limit */
    uint32_t doubt_ms;     /* 0: RAFT_DOUBT_MS */
    uint32_t voters;       /* the setting (seats.h); 0: every member becomes a voter, and stays */
    uint32_t machine;      /* as in seats_notice_t */
    size_t members_max;    /* for the simulator; 0: LIMIT_MEMBERS */
    bool embedded;         /* it may become a client instance */
    bool join;             /* --peer was given */
    bool existing;         /* the setting: with an empty data directory, it only joins */
    bool patient;          /* it waits at its start as with --peer, though it has none */
    bool etcd_open;        /* a new cluster has etcd's logins off */
    const char *addr;      /* advertised to clients; borrowed */
    const char *raft_addr; /* advertised to peers; borrowed */
    peer_scheme_t scheme;  /* of its peer URL, if it runs as etcd */
    const char *name;      /* only with `scheme`; borrowed */
    /* 0: RAFT_ELECTION_TIMEOUT_MS */
    uint32_t election_timeout_ms;
    uint32_t group_commit_ms; /* 0: there is no group commit */
    /* The wall clock, from which terms are taken. NULL, for tests: terms count up. */
    uint64_t (*wall_us)(void *hint);
    void *wall_hint;
} raft_actor_options_t;

int raft_actor_new(raft_actor_t **out, const raft_actor_options_t *options);
void raft_actor_destroy(raft_actor_t **self);

/* True while the node has no cluster: someone (formation.h) is to find out which it belongs to,
 * under this id and both advertised addresses. The next four do nothing at other times. */
bool raft_actor_wants_join(const raft_actor_t *self, uint64_t *id);
/* The members that have contacted it, and may let it in; count 0: nobody is known. */
const config_t *raft_actor_callers(const raft_actor_t *self);
/* The cluster has the node as `id`, which is its own or a reserved one. `members` is where its log
 * will come from; with index 1 they are the first ones, and the node is one of them. */
void raft_actor_joined(raft_actor_t *self, uint64_t id, uint64_t cluster, const config_t *members);
/* A new cluster of `members`, all voters and this node among them. Each of them waits for it. */
void raft_actor_found(raft_actor_t *self, const config_t *members);
/* This node waits for the new node `id` to found its cluster, as its status then tells: it knows of
 * no other, and if one comes about, it is told here first. 0 ends the wait. */
void raft_actor_await(raft_actor_t *self, uint64_t id);
/* A new random ticket for a join (member_t). It is never 0, and must never be stored on a disk. */
uint32_t raft_actor_ticket(raft_actor_t *self);
/* Another node has the same id: this one draws another. */
void raft_actor_rename(raft_actor_t *self);

/* The cluster that this node takes part in, or will again once a second cluster is gone; 0: none. */
uint64_t raft_actor_cluster(const raft_actor_t *self);
/* A node of that cluster says that it is `member`, and where. */
void raft_actor_met(raft_actor_t *self, const member_t *member, uint64_t now_ms);
/* The node that --peer names as `addr` reports that it is in another cluster. That is a problem
 * until it has not been reported for RAFT_FOREIGN_MS. `restored_alone` is from its status. */
#define RAFT_FOREIGN_MS 5000u
void raft_actor_met_other_cluster(raft_actor_t *self, const char *addr, uint64_t cluster,
                                  bool restored_alone, uint64_t now_ms);
/* Whether this node's fleet has too few voters to serve. */
bool raft_actor_too_few(const raft_actor_t *self);
/* Whether a node in a cluster should look for others without a pause: it has no leader, its fleet
 * has too few voters, or it is stopping and waits to be replaced. */
bool raft_actor_seeks(const raft_actor_t *self);
/* Whether this node should ask to be added again if its cluster does not list it. */
bool raft_actor_returns(const raft_actor_t *self);
/* Its latest membership; count 0: none. */
const config_t *raft_actor_members(const raft_actor_t *self);

/* Makes this node a client instance, or updates what it has heard of its cluster. It stays one
 * until it has joined and caught up, or is excluded. */
void raft_actor_client_set(raft_actor_t *self, const message_client_of_t *of,
                           const config_t *members);
bool raft_actor_is_client(const raft_actor_t *self);

/* `node_key`: the public one of this node's key file. `on`: a cluster that it founds has keys on. */
void raft_actor_keys_set(raft_actor_t *self, const curve_key_t *node_key, bool on);
/* Is it committed that the cluster has keys on? */
bool raft_actor_keyed(const raft_actor_t *self);
/* Enables authentication as soon as this node leads; repeat it until raft_actor_keyed. Returns
 * false if the log shows a cluster without authentication in which this node is not alone. */
bool raft_actor_key_on_alone(raft_actor_t *self, bool keep_logins);

extern const actor_ops_t raft_actor_ops;

#endif
