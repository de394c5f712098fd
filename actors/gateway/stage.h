/* stage.h: the stages of a request. A stage says what the request waits for.
 *
 *                          ARRIVED --> CHECK_QUEUED <--> CHECKING     if storage must first
 *                             |             |               |         confirm the user
 *                             +<------------+---------------+
 *                             |
 *   a read or a watch         +--------------------+--> READ_QUEUED <--> READING
 *   a txn without writes      +--> BEHIND_WRITES --+
 *                             |
 *   a write or a lock         +--------------------+--> WRITE_QUEUED --> PROPOSED --> LOCK_QUEUED
 *   a deletion of many keys   +--> COUNTING -------+
 *                             |
 *   ping and status           +--------------------+--> AWAITING_NODE
 *   administration            +--> WITH_RAFT ------+ (only key_on)
 *
 * A request can end in any stage, and its slot is then FREE. A query goes back to its queue if
 * storage has no room for the answer, or if a stale answer is not good enough. A watch outlives the
 * request that opened it (watch.c).
 *
 * Invariants
 *  1. Only pendings_stage_set changes a stage, and only along these arrows.
 *  2. The kind of a request never changes.
 *  3. Any answer may arrive in any stage, because queries and proposals are repeated. So the stage
 *     decides what an answer means (requests.c), and nothing is asserted about the answer.
 */
#ifndef DRAX_ACTORS_GATEWAY_STAGE_H
#define DRAX_ACTORS_GATEWAY_STAGE_H

#include "broker/rpc/rpc.h"

/* Each comment says what the request waits for. */
typedef enum {
    STAGE_FREE,
    STAGE_ARRIVED,       /* nothing; it moves on within the same call */
    STAGE_CHECK_QUEUED,  /* its turn to ask storage about the user */
    STAGE_CHECKING,      /* storage's answer about the user */
    STAGE_BEHIND_WRITES, /* the results of its connection's earlier writes */
    STAGE_READ_QUEUED,   /* its turn to go to storage */
    STAGE_READING,       /* storage's answer */
    STAGE_COUNTING,      /* the count of the keys that it deletes */
    STAGE_WRITE_QUEUED,  /* its connection's earlier requests, and room in a block */
    STAGE_PROPOSED,      /* the result of its block, which may not have left yet */
    STAGE_LOCK_QUEUED,   /* the lock */
    STAGE_WITH_RAFT,     /* raft's result */
    STAGE_AWAITING_NODE  /* the node's start, or its port's switch to encryption */
} stage_t;

#define STAGE_COUNT (STAGE_AWAITING_NODE + 1)

static inline bool stage_checks_user(stage_t stage) {
    return stage == STAGE_CHECK_QUEUED || stage == STAGE_CHECKING;
}

static inline bool stage_is_with_storage(stage_t stage) {
    return stage == STAGE_CHECKING || stage == STAGE_READING;
}

/* Whether the request has a query for reads.c, which may not have been sent yet. */
static inline bool stage_has_query(stage_t stage) {
    return stage_checks_user(stage) || stage == STAGE_BEHIND_WRITES || stage == STAGE_READ_QUEUED ||
           stage == STAGE_READING;
}

/* The arrows of the drawing. */
static inline bool stage_may_change(method_kind_t kind, stage_t from, stage_t to) {
    bool at_fork = from == STAGE_ARRIVED || stage_checks_user(from);
    switch (to) {
    case STAGE_FREE:
        return from != STAGE_FREE;
    case STAGE_ARRIVED:
        return from == STAGE_FREE;
    case STAGE_CHECK_QUEUED:
        return from == STAGE_ARRIVED || from == STAGE_CHECKING;
    case STAGE_CHECKING:
        return from == STAGE_CHECK_QUEUED;
    case STAGE_BEHIND_WRITES:
        return at_fork && kind == METHOD_KIND_READ;
    case STAGE_READ_QUEUED:
        return at_fork ? kind == METHOD_KIND_READ
                       : from == STAGE_BEHIND_WRITES || from == STAGE_READING;
    case STAGE_READING:
        return from == STAGE_READ_QUEUED;
    case STAGE_COUNTING:
        return at_fork && kind == METHOD_KIND_WRITE;
    case STAGE_WRITE_QUEUED:
        return at_fork ? kind == METHOD_KIND_WRITE : from == STAGE_COUNTING;
    case STAGE_PROPOSED:
        return from == STAGE_WRITE_QUEUED;
    case STAGE_LOCK_QUEUED:
        return from == STAGE_PROPOSED;
    case STAGE_WITH_RAFT:
        return at_fork && kind == METHOD_KIND_ADMIN;
    case STAGE_AWAITING_NODE:
        return at_fork ? kind == METHOD_KIND_LOCAL : from == STAGE_WITH_RAFT;
    }
    return false;
}

#endif
