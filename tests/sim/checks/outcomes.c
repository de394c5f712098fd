/* outcomes.c: the table of accepted outcomes (outcomes.h). endings.c and forks.c find them.
 *
 * A run with an outcome fails unless one of the row's faults has struck, and unless the run has
 * more than orderly stops. A range of seeds fails if an outcome is more frequent than its ceiling.
 */
#include "tests/sim/checks/outcomes.h"

#include <inttypes.h>

#include "tests/sim/world/world_internal.h"

#define CEILING_SEEDS 10000U
#define FAULT(name) (UINT64_C(1) << FAULT_##name)
static_assert(FAULT_KINDS <= 64);

typedef struct outcome_row {
    const char *name;
    const char *reason; /* why no design prevents it, or why no node can detect its cause */
    uint64_t needs;
    unsigned ceiling;            /* in CEILING_SEEDS */
    const char *page, *sentence; /* where the manual admits it */
} outcome_row_t;

static const outcome_row_t rows[OUTCOME_KINDS] = {
    [OUTCOME_QUORUM_VANISHED] =
        {.name = "quorum-vanished",
         .reason = "The disks of half of the voters are gone, and the others cannot tell that from "
                   "a partition.",
         .needs =
             FAULT(VANISH) | FAULT(STOP_SEVERAL) | FAULT(DEPLOY) | FAULT(ORPHANS) | FAULT(WIPE),
         .ceiling = 310,
         .page = "docs/RECOVERY.md",
         .sentence = "Half of the voters or more are lost for good"},
    [OUTCOME_SECOND_CLUSTER] =
        {.name = "second-cluster",
         .reason = "New instances without `existing` have never heard of a member, or reach only a "
                   "stranger at a member's address. A first deploy looks the same to them.",
         .needs = FAULT(VANISH) | FAULT(STOP_SEVERAL) | FAULT(ORPHANS) | FAULT(NAME_GAP) |
                  FAULT(NO_HOME) | FAULT(WIPE),
         .ceiling = 8,
         .page = "docs/reference/FLEET-DETAILS.md",
         .sentence = "Only `existing` always prevents a second cluster"},
    [OUTCOME_STATES_TIED] =
        {.name = "states-tied",
         .reason = "Two states differ, and the voter that could break the tie is gone.",
         .needs = FAULT(DIFFER),
         .ceiling = 30,
         .page = "docs/reference/LOGS.md",
         .sentence = "Compare exports from each node, and keep the correct node."},
    [OUTCOME_LAST_STATE_WRONG] =
        {.name = "last-state-wrong",
         .reason = "One disk is left, and a state can go wrong after any comparison.",
         .needs = FAULT(DIFFER),
         .ceiling = 1,
         .page = "docs/reference/FLEET-DETAILS.md",
         .sentence = "If no other instance has the data either, restore a backup."},
    [OUTCOME_LOSS_AWAITED] =
        {.name = "loss-awaited",
         .reason = "A voter may lack writes that only a vanished or forked member has. Only the "
                   "operator knows that this member will not help.",
         .needs = FAULT(POWER) | FAULT(RETURN) | FAULT(COPY) | FAULT(OLD_HOME) | FAULT(ROLLBACK) |
                  FAULT(FORGET),
         .ceiling = 45,
         .page = "docs/reference/FAILURES.md",
         .sentence = "The same step ends a node's wait for permanently lost members."},
    [OUTCOME_WRITES_GIVEN_UP] =
        {.name = "writes-given-up",
         .reason = "A disk has dropped synced writes together with their note, so it looks like "
                   "any disk after a power loss.",
         .needs = FAULT(FORGET),
         .ceiling = 120,
         .page = "docs/reference/FAILURES.md",
         .sentence = "This assumes that their disks kept all synced writes."},
    [OUTCOME_QUORUM_ROLLED_BACK] =
        {.name = "quorum-rolled-back",
         .reason = "All evidence of the later writes was rolled back with them.",
         .needs = FAULT(ROLLBACK),
         .ceiling = 480,
         .page = "docs/reference/FAILURES.md",
         .sentence = "If a quorum is rolled back in this way, the cluster continues from the "
                     "earlier state"},
    [OUTCOME_HISTORIES_TIED] =
        {.name = "histories-tied",
         .reason =
             "There are two histories, and the members that could give one a quorum are gone.",
         .needs = FAULT(ROLLBACK) | FAULT(FORGET),
         .ceiling = 18,
         .page = "docs/internals/consensus.md",
         .sentence = "If the voters are split evenly, there is no leader until an operator"},
    [OUTCOME_ABANDONED_HISTORY_RETURNS] =
        {.name = "abandoned-history-returns",
         .reason = "A quorum was rolled back without a trace, and its clocks are behind too, so "
                   "the abandoned history looks like the later one.",
         .needs = FAULT(ROLLBACK),
         .ceiling = 8,
         .page = "docs/reference/FAILURES.md",
         .sentence = "With wrong clocks, or nodes that resume from a snapshot of their memory"},
};

void outcome_accept(world_t *self, outcome_t outcome) {
    const outcome_row_t *row = &rows[outcome];
    uint64_t struck = 0;
    for (fault_kind_t kind = 0; kind < FAULT_KINDS; kind++)
        struck |= (uint64_t) (self->counts.faults[kind] != 0) << kind;
    world_trace(self, "the outcome is %s", row->name);
    self->counts.outcomes[outcome] = 1;
    if (!(struck & row->needs) || schedule_is_orderly(self->schedule))
        world_fail(self, "outcome", "no fault of this run explains %s", row->name);
}

void outcomes_print(const uint64_t counts[static OUTCOME_KINDS], FILE *out) {
    fputs("accepted outcomes:", out);
    for (outcome_t outcome = OUTCOME_NONE + 1; outcome < OUTCOME_KINDS; outcome++)
        fprintf(out, " %s %" PRIu64, rows[outcome].name, counts[outcome]);
    fputc('\n', out);
}

void outcomes_table_print(FILE *out) {
    for (const outcome_row_t *row = rows + 1; row < rows + OUTCOME_KINDS; row++)
        fprintf(out, "%s\t%s\t%s\t%s\n", row->name, row->page, row->sentence, row->reason);
}

/* By chance, a count exceeds what is expected by four standard deviations only very rarely. */
static bool is_excessive(uint64_t count, uint64_t seeds, unsigned ceiling) {
    const double expected = (double) seeds * ceiling / CEILING_SEEDS;
    const double excess = (double) count - expected - 1;
    return excess > 0 && excess * excess > 4 * 4 * expected;
}

unsigned outcomes_excess_print(const uint64_t counts[static OUTCOME_KINDS], uint64_t seeds,
                               FILE *out) {
    unsigned excessive = 0;
    for (outcome_t outcome = OUTCOME_NONE + 1; outcome < OUTCOME_KINDS; outcome++) {
        if (!is_excessive(counts[outcome], seeds, rows[outcome].ceiling))
            continue;
        fprintf(out, "FAILED: %s in %" PRIu64 " of %" PRIu64 " seeds; its ceiling is %u in %u\n",
                rows[outcome].name, counts[outcome], seeds, rows[outcome].ceiling, CEILING_SEEDS);
        excessive++;
    }
    return excessive;
}
