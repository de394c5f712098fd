/* stats.h: what a node counts for those who watch it, in memory that all its processes share.
 *
 * To count is to store: no message, no system call, and an actor that hangs can still be seen. The
 * memory is no file of the home, where a store would wait for a disk that hangs.
 *
 * Invariants
 *  1. Each figure has one writer, named by its section. Readers see each whole, not all at once.
 *  2. Nothing that a node does depends on a figure. So the clock that is read here leaves actors
 *     as deterministic as they are without.
 */
#ifndef DRAX_BROKER_STATS_H
#define DRAX_BROKER_STATS_H

#include <stdatomic.h>

#include "broker/limits.h"
#include "broker/message/message.h"
#include "broker/rpc/rpc.h"

/* Figures that are no sums are renewed in an actor's first turn after so long. */
#define STATS_RENEW_MS 200u
#define STATS_RECENT_SYNCS 9u
/* The variable that names the descriptor which a supervisor's children inherit. */
#define STATS_VARIABLE "DRAX_STATS_FD"

typedef _Atomic uint64_t figure_t;

static inline uint64_t figure_get(const figure_t *self) {
    return atomic_load_explicit(self, memory_order_relaxed);
}

static inline void figure_set(figure_t *self, uint64_t value) {
    atomic_store_explicit(self, value, memory_order_relaxed);
}

static inline void figure_add(figure_t *self, uint64_t more) {
    figure_set(self, figure_get(self) + more);
}

/* Bucket i counts what took up to TIMING_FIRST_US << i, and longer than the one before allows. The
 * last one has no bound. */
#define TIMING_FIRST_US 125u
#define TIMING_BUCKETS 18u

typedef struct timing {
    figure_t buckets[TIMING_BUCKETS];
    figure_t sum_us;
} timing_t;

void timing_add(timing_t *self, uint64_t took_us);
uint64_t timing_count(const timing_t *self);

typedef struct stats_actor {
    figure_t turn_ms; /* by CLOCK_MONOTONIC; 0: it has taken none */
    figure_t memory_bytes, memory_most_bytes;
    figure_t restarts; /* by the supervisor */
    figure_t running;  /* it is ready; the supervisor resets this when the actor ends */
} stats_actor_t;

typedef struct stats_storage {
    figure_t applied, revision, keys;
    figure_t disk_bytes, disk_free_bytes;
    figure_t reserve_bytes, quota_bytes;
    figure_t quota_used_bytes; /* the state on disk, and what is about to be flushed */
    figure_t repaired_s; /* when damaged data was last repaired, in seconds since 1970; 0: never */
    timing_t syncs, flushes;
    figure_t recent_syncs_us[STATS_RECENT_SYNCS], recent_count;
} stats_storage_t;

typedef struct stats_peer {
    figure_t id; /* 0: none */
    figure_t connected;
    timing_t rtts; /* of heartbeats, while this node leads */
} stats_peer_t;

typedef struct stats_raft {
    figure_t cluster, node, leader, term, commit, last_term, last_index, voters;
    figure_t commit_before; /* two to four seconds ago: a node that keeps up has applied it */
    figure_t leader_changes, led_term;
    figure_t no_space, problem;
    stats_peer_t peers[LIMIT_MEMBERS];
    figure_t quorum_rtt_ms; /* the shortest recent round-trip time to a quorum; 0: unknown */
} stats_raft_t;

typedef struct stats_gateway {
    figure_t writes_pending, watches, locks_waiting;
    figure_t refused[RPC_CODE_END]; /* before anybody else has heard of them */
    struct {
        figure_t answers[RPC_CODE_END];
        timing_t took;
    } methods[METHOD_END];
} stats_gateway_t;

/* Zeroed, nothing has been counted. */
typedef struct stats {
    char version[16];                        /* of the release whose layout this is */
    stats_actor_t actors[ACTOR_GATEWAY + 1]; /* ACTOR_NONE: drax-web */
    stats_storage_t storage;
    stats_raft_t raft;
    stats_gateway_t gateway;
} stats_t;

/* For this process and those that it starts, as long as they live. NULL, with errno. */
stats_t *stats_share(void);
/* Those of the process that started this one; NULL: it has none, or is of another release. */
stats_t *stats_inherit(void);

/* CLOCK_MONOTONIC; 0 where `self` is NULL. */
uint64_t stats_now_us(const stats_t *self);

/* Each of these three began at `began_us`, and is over now. `self` may be NULL. */
void stats_synced(stats_t *self, uint64_t began_us);
void stats_flushed(stats_t *self, uint64_t began_us);
void stats_answered(stats_t *self, method_t method, slice_t outcome, uint64_t began_us);

/* The map `vitals` of a status (docs/PROTOCOL.md); nil where `self` is NULL. */
void stats_vitals_pack(const stats_t *self, buffer_t *out);

#endif
