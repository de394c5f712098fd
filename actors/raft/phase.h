/* phase.h: the phases of the raft actor.
 *
 *   a node with data        WAITING --------------------------------------------> RUNNING
 *   a new node, alone       WAITING -----------------------------> FORMATTING --> RUNNING
 *   a new node with peers   WAITING --> FORMATTING --> JOINING --> FORMATTING --> RUNNING
 *                                       (its id)                   (its cluster)
 *
 * A new node that has stored its id in an earlier run goes from WAITING straight to JOINING. A node
 * that discards its unused cluster goes from RUNNING to FORMATTING. A restart of storage, or an
 * installed snapshot, leads back to WAITING.
 *
 * Invariants
 *  1. Only phase_set in start.c changes the phase.
 *  2. There is a core in RUNNING, and in no other phase.
 *  3. A node leaves EXCLUDED only when its conflict with another cluster ends. Copies and forks
 *     stay there.
 *  4. Storage may answer in any phase, because OPEN is repeated. So each starting phase may lead to
 *     RUNNING or EXCLUDED, and nothing is asserted about the answer.
 */
#ifndef DRAX_ACTORS_RAFT_PHASE_H
#define DRAX_ACTORS_RAFT_PHASE_H

#include <stdbool.h>

typedef enum {
    RAFT_WAITING,    /* for storage to say what the data directory has */
    RAFT_JOINING,    /* it has a durable id, and waits for formation.h to find its cluster */
    RAFT_FORMATTING, /* it waits for storage to write its identity */
    RAFT_RUNNING,
    RAFT_EXCLUDED /* it must not take part, and `problem` says why */
} raft_phase_t;

static inline bool raft_phase_is_starting(raft_phase_t phase) {
    return phase == RAFT_WAITING || phase == RAFT_JOINING || phase == RAFT_FORMATTING;
}

static inline bool raft_phase_may_change(raft_phase_t from, raft_phase_t to) {
    switch (to) {
    case RAFT_WAITING:
        return true;
    case RAFT_JOINING:
        return from == RAFT_WAITING || from == RAFT_FORMATTING;
    case RAFT_RUNNING:
        return raft_phase_is_starting(from);
    case RAFT_FORMATTING:
    case RAFT_EXCLUDED:
        return from != RAFT_EXCLUDED;
    }
    return false;
}

#endif
