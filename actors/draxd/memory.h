/* memory.h: how much memory an actor's process may have, and its end when it has more.
 *
 * ZeroMQ queues all frames of a message before anybody sees the first, so whoever connects can make
 * a process take memory without end. It ends then and is started again, before the kernel chooses
 * whom to kill. What counts is memory that was touched: a frame that is announced takes none.
 *
 * Must not know: what the memory is for.
 */
#ifndef DRAX_ACTORS_MEMORY_H
#define DRAX_ACTORS_MEMORY_H

#include <stdint.h>

#include "broker/log.h"
#include "broker/message/message.h"
#include "broker/stats/stats.h"

typedef struct memory {
    const log_t *log;
    uint64_t most;    /* bytes that are the process's own; UINT64_MAX: the kernel does not tell */
    uint64_t lent;    /* bytes that it may have beyond that for now; the owner sets it */
    uint64_t present; /* when it last looked */
    uint64_t next_ms;
} memory_t;

/* From here on the process may have `bytes` more. */
memory_t memory_allow(uint64_t bytes, const log_t *log);
/* To be called every turn, and at memory_deadline. Does not return when there is too much. */
void memory_turn(memory_t *self, uint64_t now_ms);
uint64_t memory_deadline(const memory_t *self);

/* ---- the decision ---- */

/* The share of an actor in what its node may have. */
uint64_t memory_share(actor_t actor, uint64_t node_bytes);
/* What an actor may have beyond its share for now: most of what the other two leave unused, as
 * `stats` tells. An actor sizes its own buffers from its share, but not ZeroMQ's, which takes up to
 * 80 KB for each connection and reads messages before the actor can refuse them. With the loan an
 * actor never has more than it would have without a limit. */
uint64_t memory_loan(actor_t borrower, uint64_t node_bytes, const stats_t *stats);
/* The smallest limit under which a node that takes requests of `max_request_bytes` can work. */
uint64_t memory_least(uint64_t max_request_bytes);
/* The lowest limit of the control groups that this process is in, of version 1 or 2; UINT64_MAX:
 * none. `root` stands before /proc and /sys: "" but in tests. */
uint64_t memory_group_limit(const char *root);

#endif
