/* counts.h: what happened in a run, or in many: the figures. */
#ifndef DRAX_TESTS_SIM_COUNTS_H
#define DRAX_TESTS_SIM_COUNTS_H

#include <stdint.h>
#include <stdio.h>

#include "tests/sim/checks/outcomes.h"
#include "tests/sim/faults/schedule.h"

/* Nothing but uint64_t. */
typedef struct counts {
    uint64_t runs, steps, simulated_us, operations, direct_gets;
    uint64_t messages, turns, syncs;
    uint64_t elections, snapshots, process_crashes, power_losses, restarts, refusals, wipes, moves;
    uint64_t joins, removals, transfers, upgrades;
    uint64_t raised; /* runs in which the cluster version rose to 6 without an operator */
    uint64_t leaders_left, leaders_left_one; /* runs in which a leader removed itself; of two */
    uint64_t stalls;                         /* within a turn (stalls.c) */
    uint64_t reserved_joins, reserved_answers_lost; /* joining.c */
    uint64_t discards;        /* states that were deleted to make room for a snapshot */
    uint64_t served;          /* times that a majority was up amid faults, and wrote (serving.c) */
    uint64_t slow_ended;      /* times that a leader with a slow disk handed over (serving.c) */
    uint64_t leaderless_us;   /* without a leader after the last fault (settle.c) */
    uint64_t leaderless_long; /* runs in which that was long */
    uint64_t granted, handed_on, refused, fenced; /* history_locks_t */
    uint64_t keyed, keyed_elections, revoked, denied;
    uint64_t second_clusters; /* that an outdated --peer list founded (strangers.c) */
    /* Fleets (fleet.c, seats.c). The removals are those that nobody asked for. */
    uint64_t fleets, fleets_named, fleets_mixed, fleet_steps;
    uint64_t voters_removed, spares_removed, promotions, returns, copies_returned;
    uint64_t released, shrunk, demotions, twins; /* `shrunk`: removals to below N-1 voters */
    uint64_t fleets_large, clients_begun, clients_joined, members_turned; /* clients.c */
    uint64_t retired, deploys, addresses_reused;
    uint64_t outcomes[OUTCOME_KINDS];     /* runs that had it */
    uint64_t losses_accepted;             /* times that a node ran `accept-loss` */
    uint64_t rollbacks, rollbacks_unseen; /* of a quorum (rollbacks.c) */
    /* Runs that went past one of the product's time limits. */
    uint64_t waits_ended;         /* the power-loss wait */
    uint64_t forked;              /* nodes that stopped then */
    uint64_t calls_ended;         /* RAFT_FOREIGN_MS */
    uint64_t leaders_paused;      /* RAFT_STILL_MS */
    uint64_t sessions_ended;      /* SESSION_IDLE_MS */
    uint64_t faults[FAULT_KINDS]; /* that took effect */
    uint64_t struck[FAULT_KINDS]; /* runs in which one did */
} counts_t;

void counts_add(counts_t *self, const counts_t *more);
/* A few lines; `cpu_s` is the processor time that it took. */
void counts_print(const counts_t *self, double cpu_s, FILE *out);

#endif
