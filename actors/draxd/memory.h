/* memory.h: the memory limit of an actor's process. A process that exceeds its limit exits.
 *
 * ZeroMQ queues all frames of a message before the application sees the first one, so anyone who
 * can connect can make a process allocate without bound. The process then exits and is restarted,
 * before the kernel's OOM killer picks a victim. Only resident memory counts, so a frame whose size
 * has merely been announced costs nothing.
 *
 * Must not know: what the memory is used for.
 */
#ifndef DRAX_ACTORS_MEMORY_H
#define DRAX_ACTORS_MEMORY_H

#include <stdint.h>

#include "broker/config/memory_limit.h"
#include "broker/log.h"
#include "broker/message/message.h"
#include "broker/stats/stats.h"

typedef struct memory {
    const log_t *log;
    uint64_t most; /* the process's own limit in bytes; UINT64_MAX if usage cannot be measured */
    uint64_t borrowed;                 /* extra bytes that it may use for now; set by the caller */
    uint64_t present;                  /* usage at the last check */
    uint64_t resident;                 /* the same, with the pages of mapped files */
    uint64_t mapped;                   /* its virtual memory */
    uint64_t cpu_us, published_cpu_us; /* its CPU time at that check, and at memory_publish */
    uint64_t next_ms;
    uint64_t trim_ms; /* the earliest time to return free memory, unless the limit is exceeded */
} memory_t;

/* Allows the process to use `bytes` more than it uses now. */
memory_t memory_allow(uint64_t bytes, const log_t *log);
/* Call this in every turn, and at memory_deadline. Exits the process if it is over its limit. */
void memory_turn(memory_t *self, uint64_t now_ms);
uint64_t memory_deadline(const memory_t *self);
/* Copies what the last check has found about the whole process into the metrics. */
void memory_publish(memory_t *self, stats_actor_t *metrics);

/* ---- computing the limits ---- */

/* The etcd port's share of its node's memory limit. */
uint64_t memory_etcd_share(uint64_t node_bytes);
/* What the port's connections may take beyond that share. It also follows the machine's memory. */
uint64_t memory_etcd_connections(uint64_t node_bytes);
/* What the port adds to the limit of the gateway's process: its share, and as much for its
 * connections as belongs to no actor. */
uint64_t memory_etcd_limit(uint64_t node_bytes);
/* The rest of what its connections may take. The gateway's loan is never less than that. */
uint64_t memory_etcd_least_loan(uint64_t node_bytes);
/* What is left of the node's limit for the three actors, to be passed as `node_bytes` below. */
uint64_t memory_for_actors(uint64_t node_bytes, bool etcd);
/* How much an actor may currently use beyond its share: most of what the other two actors leave
 * unused, according to `stats`. An actor sizes its own buffers from its share, but it cannot limit
 * ZeroMQ, which takes up to 80 KB per connection and reads messages before the actor can refuse
 * them. Share and loan together never exceed what the actor would get on a node without a limit. */
uint64_t memory_loan(actor_t borrower, uint64_t node_bytes, const stats_t *stats);
/* As memory_least, for a node with --etcd. */
uint64_t memory_least_with_etcd(uint64_t max_request_bytes);

#endif
