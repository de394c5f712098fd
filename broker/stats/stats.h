/* stats.h: a node's metrics, in memory that all its processes share.
 *
 * Updating a metric is one store instruction, without a message or a system call, and the metrics
 * of an actor that hangs can still be read. The memory is not a file in the data directory, because
 * a store into a mapped file can wait for the disk.
 *
 * Invariants
 *  1. Each metric has one writer, which its struct names, except for a peer's `sent_bytes`. Each
 *     read of a metric is atomic, but reads of several metrics are not a consistent snapshot.
 *  2. A node's behaviour never depends on a metric. So actors stay deterministic, although this
 *     module reads the clock. As an exception, the restarts of storage can make a node step aside,
 *     and the supervisor and the etcd port act on whether that port is or was open.
 */
#ifndef DRAX_BROKER_STATS_H
#define DRAX_BROKER_STATS_H

#include <stdatomic.h>

#include "broker/limits.h"
#include "broker/message/message.h"
#include "broker/rpc/rpc.h"

/* An actor updates its gauges in its first turn after this interval. */
#define STATS_RENEW_MS 200u
#define STATS_RECENT_SYNCS 9u
/* The environment variable that passes the file descriptor to the supervisor's children. */
#define STATS_VARIABLE "DRAX_STATS_FD"

typedef _Atomic uint64_t metric_t;

static inline uint64_t metric_get(const metric_t *self) {
    return atomic_load_explicit(self, memory_order_relaxed);
}

static inline void metric_set(metric_t *self, uint64_t value) {
    atomic_store_explicit(self, value, memory_order_relaxed);
}

static inline void metric_add(metric_t *self, uint64_t more) {
    metric_set(self, metric_get(self) + more);
}

/* A text is an array of these, of which the last stays 0. A reader may see a mix of two texts. */
typedef _Atomic char stats_letter_t;
#define STATS_SENTENCE_BYTES 1024U

/* `size` is that of the array, and of `out`. A longer text is cut. */
void stats_text_set(stats_letter_t *self, size_t size, const char *text);
const char *stats_text_get(const stats_letter_t *self, size_t size, char *out);

/* A histogram of durations. Bucket i counts those up to TIMING_FIRST_US << i that are too long for
 * bucket i - 1. The last bucket has no upper bound. */
#define TIMING_FIRST_US 125u
#define TIMING_BUCKETS 18u

typedef struct timing {
    metric_t buckets[TIMING_BUCKETS];
    metric_t sum_us;
} timing_t;

void timing_add(timing_t *self, uint64_t took_us);
uint64_t timing_count(const timing_t *self);

typedef struct stats_actor {
    metric_t turn_ms; /* the time of its last turn, by CLOCK_MONOTONIC; 0: none yet */
    metric_t memory_bytes, memory_most_bytes;
    metric_t resident_bytes; /* with mapped files; of threads, only one actor has it */
    metric_t virtual_bytes;  /* likewise */
    metric_t cpu_us;         /* likewise; it includes the time before a restart */
    metric_t restarts;       /* by the supervisor */
    metric_t running;        /* it is ready; the supervisor resets this when the actor ends */
} stats_actor_t;

typedef struct stats_storage {
    metric_t applied, revision, keys;
    metric_t disk_bytes, disk_free_bytes;
    metric_t reserve_bytes, quota_bytes;
    metric_t quota_used_bytes; /* the state on disk, and what is about to be flushed */
    metric_t capacity_bytes;   /* the quota, or else what the disk has room for; 0: not known */
    metric_t freeing;          /* 1 while work is pending that may make the state smaller */
    metric_t repaired_s; /* when damaged data was last repaired, in seconds since 1970; 0: never */
    metric_t verified_s; /* likewise, when the state last passed a check of all its records */
    metric_t witness_lag_ms;
    metric_t history_age_ms; /* of the oldest revision that is kept */
    metric_t history_bytes;
    metric_t history_short; /* 1 while the disk or the quota has cut it below --history-age */
    timing_t syncs, flushes;
    metric_t recent_syncs_us[STATS_RECENT_SYNCS], recent_count;
} stats_storage_t;

typedef struct stats_peer {
    metric_t id; /* 0: none */
    metric_t connected;
    timing_t rtts; /* of heartbeats, while this node leads */
    metric_t sent_bytes, received_bytes, send_failures;
} stats_peer_t;

#define STATS_CHANGES 32U

typedef struct stats_change {
    metric_t time_us, id, term;
    stats_letter_t what[16], addr[LIMIT_ADDR_BYTES], reason[96];
} stats_change_t;

typedef struct stats_raft {
    metric_t cluster, node, leader, term, commit, last_term, last_index, voters;
    metric_t voters_wanted; /* the setting `voters` */
    metric_t learner;       /* 1 while this node is no voter */
    metric_t spares;        /* 0 unless this node leads */
    metric_t commit_before; /* two to four seconds ago: a node that keeps up has applied it */
    metric_t leader_changes, led_term;
    metric_t no_space, problem;
    stats_peer_t peers[LIMIT_MEMBERS];
    metric_t quorum_rtt_ms; /* the shortest recent round-trip time to a quorum; 0: unknown */
    metric_t change_count;
    stats_change_t changes[STATS_CHANGES + 1];     /* a ring; nobody reads the slot that is next */
    stats_letter_t obstacle[STATS_SENTENCE_BYTES]; /* why the node has not joined yet */
} stats_raft_t;

typedef struct stats_method {
    metric_t answers[RPC_CODE_END];
    timing_t took;
} stats_method_t;

typedef struct stats_gateway {
    metric_t availability; /* an availability_t */
    metric_t standing;     /* standing_t */
    metric_t confirmed_ms; /* when a quorum last confirmed that the state is current; 0: never */
    stats_letter_t awaited[STATS_SENTENCE_BYTES]; /* why the node is not ready; "" if it is */
    stats_letter_t member[LIMIT_ADDR_BYTES];      /* that serves a client instance, or "" */
    metric_t writes_pending, watches, locks_waiting;
    metric_t refused[RPC_CODE_END]; /* requests that the gateway refused at once */
    stats_method_t methods[METHOD_END];
    /* By the callers of an embedded node, one at a time: */
    stats_method_t direct_gets, direct_exists;
} stats_gateway_t;

/* Records an answer to a request that came at `began_us`. */
void stats_method_add(stats_method_t *self, slice_t outcome, uint64_t began_us);
/* A copy of a method's metrics, which include the direct gets. */
stats_method_t stats_method_total(const stats_gateway_t *self, method_t method);

#define STATS_ETCD_CODES 17u /* gRPC's status codes */

#define STATS_ETCD_METHODS 64u

typedef struct stats_etcd_method {
    char labels[128]; /* its name, service and type, as they are written in /metrics */
    metric_t started, handled[STATS_ETCD_CODES];
    timing_t took;
} stats_etcd_method_t;

typedef struct stats_etcd {
    metric_t enabled; /* by the supervisor: the node has --etcd */
    metric_t running; /* the port is open; the supervisor resets this when the gateway ends */
    metric_t has_run; /* it has been open since the supervisor started */
    metric_t connections, streams, watches;
    metric_t buffered_bytes;
    metric_t other_files, max_files; /* descriptors that are no connections, and the limit of all */
    metric_t waiting;                /* calls that wait for memory */
    metric_t refused;                /* connections and calls that were refused at a limit */
    metric_t evictions;              /* stalled clients that were dropped to free memory */
    metric_t handshakes_failed, logins_failed;
    /* When the first certificate expires, in seconds since 1970, or 0 if there is none: in
     * --etcd-cert, in --etcd-ca, and among the clients that are connected. */
    metric_t cert_expiry_s, ca_expiry_s, client_expiry_s;
    metric_t reload_failed; /* the last reload of the certificates failed */
    metric_t answers[STATS_ETCD_CODES];
    timing_t took;                       /* of the calls that are not streams */
    metric_t received_bytes, sent_bytes; /* of the methods' requests and responses */
    stats_etcd_method_t methods[STATS_ETCD_METHODS];
    metric_t method_count; /* set once, after the labels of that many methods */
} stats_etcd_t;

#define STATS_SETTINGS 64U /* far more than there are; stats_setting_add asserts it */

typedef struct stats_setting {
    char name[32], value[32];
} stats_setting_t;

/* All metrics start as zero. */
typedef struct stats {
    char version[16];                        /* of the release whose layout this is */
    stats_actor_t actors[ACTOR_GATEWAY + 1]; /* ACTOR_NONE: drax-web */
    stats_storage_t storage;
    stats_raft_t raft;
    stats_gateway_t gateway;
    stats_etcd_t etcd;
    /* Those that all members should share. The supervisor sets them before it has a child. */
    stats_setting_t settings[STATS_SETTINGS];
    size_t setting_count;
    uint64_t start_s;      /* of the supervisor, in seconds since 1970 */
    bool portless;         /* the node binds no client port and no Raft port */
    metric_t disk_wait_ms; /* when storage was last seen to wait for its disk; 0: never */
} stats_t;

/* Creates the metrics for this process and its children; they are never freed. NULL, with errno. */
stats_t *stats_share(void);
/* Maps the parent process's metrics. NULL: the parent has none, or runs another release. */
stats_t *stats_inherit(void);

/* CLOCK_MONOTONIC; 0 where `self` is NULL. */
uint64_t stats_now_us(const stats_t *self);

/* Each of these records an operation that began at `began_us` and ends now. `self` may be NULL. */
void stats_synced(stats_t *self, uint64_t began_us);
void stats_flushed(stats_t *self, uint64_t began_us);
void stats_answered(stats_t *self, method_t method, slice_t outcome, uint64_t began_us);

/* Each of these counts a message to or from the member `peer`. `self` may be NULL. */
void stats_peer_sent(stats_t *self, uint64_t peer, size_t bytes);
void stats_peer_send_failed(stats_t *self, uint64_t peer);
void stats_peer_received(stats_t *self, uint64_t peer, size_t bytes);

/* Records that `what` has just happened to `member`. `term` is 0 unless it concerns leadership, and
 * `reason` is "" if this node does not know it. */
void stats_change_add(stats_t *self, const char *what, const member_t *member, uint64_t term,
                      const char *reason);
/* The result of `cluster_changes` (docs/reference/PROTOCOL.md). `self` may be NULL. */
void stats_changes_pack(const stats_t *self, buffer_t *out);

/* Adds a setting to the stats_t `hint`. The texts need no escaping in a label. */
void stats_setting_add(void *hint, const char *name, const char *value);
/* The value of that setting, or "". */
const char *stats_setting(const stats_t *self, const char *name);

/* The leader that the node knows; 0: none, or the raft actor is down. */
uint64_t stats_leader(const stats_t *self);
/* The number of writes that have failed with UNAVAILABLE or TIMEOUT. */
uint64_t stats_writes_failed(const stats_t *self);
/* The name of a gRPC status code, which is below STATS_ETCD_CODES. */
const char *stats_etcd_code_name(size_t code);

/* The map `vitals` of a status (docs/reference/PROTOCOL.md); nil where `self` is NULL. */
void stats_vitals_pack(const stats_t *self, buffer_t *out);

#endif
