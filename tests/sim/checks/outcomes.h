/* outcomes.h: what the simulator accepts, although a user would call it a failure.
 *
 * An outcome has a row in outcomes.c only if no design can prevent it, or if no node can detect its
 * cause. Anything else that breaks safety or liveness is a fault of the product.
 */
#ifndef DRAX_TESTS_SIM_OUTCOMES_H
#define DRAX_TESTS_SIM_OUTCOMES_H

#include <stdint.h>
#include <stdio.h>

typedef enum {
    OUTCOME_NONE,
    OUTCOME_QUORUM_VANISHED,
    OUTCOME_SECOND_CLUSTER,
    OUTCOME_STATES_TIED,
    OUTCOME_LAST_STATE_WRONG,
    OUTCOME_LOSS_AWAITED,
    OUTCOME_WRITES_GIVEN_UP,
    OUTCOME_QUORUM_ROLLED_BACK,
    OUTCOME_HISTORIES_TIED,
    OUTCOME_ABANDONED_HISTORY_RETURNS,
    OUTCOME_KINDS
} outcome_t;

/* One line with the number of runs that had each outcome. */
void outcomes_print(const uint64_t counts[static OUTCOME_KINDS], FILE *out);
/* One line for each row, with tabs between its name, its page, its sentence and its reason. */
void outcomes_table_print(FILE *out);
/* Prints each outcome that is too frequent for `seeds` seeds in a row, and returns their number. */
unsigned outcomes_excess_print(const uint64_t counts[static OUTCOME_KINDS], uint64_t seeds,
                               FILE *out);

#endif
