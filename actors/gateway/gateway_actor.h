/* gateway_actor.h: the actor that serves clients.
 *
 * Owns: requests until they are answered, the blocks they are proposed in, what is known of the
 * node for `ping` and `status`. Must not know: terms, the journal, which keys there are, what is
 * in a result.
 *
 * A write goes into the open block, which leaves with the turn or, while others are under way, when
 * it is as large as they are. Blocks go to raft in order until storage tells their results. They are
 * repeated, still in order, when something may be lost: after a change of leader or of the
 * connection to it, when it did not take one, and when one was skipped (block.h has the rule that
 * makes this safe); never because time has passed. So a change of leader costs a client time, not
 * an unknown outcome.
 *
 * A linearizable read goes to storage, where it waits, and to raft, which tells storage from when on
 * it is safe; or its answer waits here (held.c). Everything has a deadline of
 * LIMIT_REQUEST_TIMEOUT_MS.
 *
 * Invariants
 *  1. Every request gets exactly one answer.
 *  2. UNAVAILABLE is said of a write only if none of its proposals can have reached a log; such a
 * block is then never proposed again. Otherwise TIMEOUT.
 *  3. Pending requests, bytes and answers not taken are bounded, per connection, per user and
 * in all (shares.h).
 */
#ifndef DRAX_ACTORS_GATEWAY_ACTOR_H
#define DRAX_ACTORS_GATEWAY_ACTOR_H

#include "actors/actor.h"
#include "actors/gateway/envelope.h"
#include "broker/base/availability.h"
#include "broker/keys/keys.h"
#include "broker/log.h"
#include "broker/message/share.h"
#include "broker/stats/stats.h"

typedef struct gateway_actor gateway_actor_t;

/* How the node stands with keys. It may change between two calls. */
typedef struct gateway_keys {
    const char *file; /* NULL: it has none */
    bool on;
    size_t server_count;
    curve_key_t servers[KEYS_AT_ONCE];
    const char *warning; /* about a port that is open to all; NULL: none is */
} gateway_keys_t;

/* What the etcd port demands of its clients, as far as this node knows. */
typedef enum {
    ETCD_POLICY_UNKNOWN, /* the node is secured, and has not seen its cluster's membership yet */
    ETCD_POLICY_NONE,    /* the cluster has no authentication on any port */
    ETCD_POLICY_GUESTS,  /* Drax's own ports are secured, and etcd's logins are off */
    ETCD_POLICY_LOGINS
} etcd_policy_t;

/* The part of `status` that the etcd port needs in every turn. A number is 0 if it is unknown. */
typedef struct gateway_facts {
    uint64_t cluster, node, leader, term, revision;
    etcd_policy_t policy;
    availability_t availability;
    bool disk_awaited; /* by storage, now or a moment ago */
} gateway_facts_t;

/* Which gets may bypass the gateway (actors/life/direct.h), because it and raft would let them
 * through at once. */
typedef enum { GATEWAY_GETS_NONE, GATEWAY_GETS_STALE, GATEWAY_GETS_ALL } gateway_gets_t;

typedef struct gateway_bypass {
    gateway_gets_t gets;
    uint64_t revision; /* a get must show no later one, or a `status` after it would go back */
} gateway_bypass_t;

/* Writes the outcome of the method `metrics` or `key_reload`. */
typedef void gateway_operate_fn(void *hint, method_t method, buffer_t *outcome);

typedef struct gateway_options {
    const post_t *post;
    const log_t *log;
    stats_t *stats; /* borrowed; NULL: nothing is counted */
    uint64_t boot, seed;
    uint64_t max_request_bytes;
    uint64_t memory_bytes; /* that all of it may take, about; 0: as much as limits.h allows */
    size_t group_size;     /* the writes that the leader's group commit may wait for */
    size_t voters;         /* the setting; 0: every learner becomes a voter */
    uint32_t stop_wait_ms; /* the setting (stay.h) */
    bool ready_as_learner; /* the node is ready as soon as it serves, even if it cannot vote */
    bool probes;           /* it probes its node, and steps aside if that cannot serve */
    const char *addr, *raft_addr; /* as advertised; borrowed */
    const char *peers;            /* --peer, for `status`; borrowed, NULL for none */
    const char *home;             /* likewise */
    bool isolated;   /* the node has neither ports nor a transport, so no peer can reach it */
    bool routed;     /* its program carries its connections */
    bool as_etcd;    /* for `status` */
    const char *mix; /* borrowed: says that a neighbour runs another release, or is "" or NULL */
    const gateway_keys_t *keys; /* borrowed; NULL: as one that is zeroed */
    uint64_t (*wall_s)(void);   /* seconds since 1970, for people; may be NULL */
    /* Sends a response; as clients_send. */
    int (*respond)(void *hint, const envelope_t *envelope, slice_t response, payload_t *holder);
    /* As clients_line, of the request that is being given, and clients_line_stands. Both may be
     * NULL: nobody who waits for a lock is then known to be gone. */
    uint64_t (*line)(void *hint, const envelope_t *envelope);
    bool (*line_stands)(uint64_t line);
    /* For how long that connection has received nothing; 0 if that is not known. May be NULL. */
    uint64_t (*line_silence_ms)(uint64_t line);
    void *hint;
    /* As direct_gateway_answer. NULL if storage runs in another process. */
    slice_t (*direct)(void *hint, gateway_bypass_t allowed, slice_t request, buffer_t *out);
    void *direct_hint;
    gateway_operate_fn *operate; /* NULL unless the node is embedded */
    void *operate_hint;
} gateway_options_t;

int gateway_actor_new(gateway_actor_t **out, const gateway_options_t *options);
void gateway_actor_destroy(gateway_actor_t **self);

/* One message of a client; takes `*envelope` over. */
void gateway_actor_request(gateway_actor_t *self, envelope_t **envelope, slice_t payload,
                           uint64_t now_ms);

/* Makes its stop, which may have begun already, skip the stop-wait. */
void gateway_actor_hurry(gateway_actor_t *self);
/* A stop for a process that ends right afterwards. The gateway serves calls during the stop-wait,
 * so that the program's locks are renewed for as long as its threads run. It does not drain. */
void gateway_actor_linger(gateway_actor_t *self, uint64_t now_ms);

/* The id of the sender's user, as far as the gateway knows; 0 if there is none. */
uint64_t gateway_actor_user(gateway_actor_t *self, const sender_t *sender);
/* For `status`: how many connections there are, and which sender has the most. */
void gateway_actor_connections(gateway_actor_t *self, const sender_t *largest, pool_use_t use);
/* Whether this node is its cluster's only member and has never proposed a write. */
bool gateway_actor_unused(const gateway_actor_t *self);
etcd_policy_t gateway_etcd_policy(const gateway_actor_t *self);
gateway_facts_t gateway_actor_facts(const gateway_actor_t *self);

gateway_bypass_t gateway_actor_bypass(const gateway_actor_t *self);

extern const actor_ops_t gateway_actor_ops;

#endif
