/* check.h: the one list of what would keep a node from starting, for a start and for
 * `draxd check-config`.
 *
 * No check changes a file. check-config also takes no lock and opens no port, so it can run beside
 * the node itself.
 */
#ifndef DRAX_ACTORS_DRAXD_CHECK_H
#define DRAX_ACTORS_DRAXD_CHECK_H

#include "broker/config/config.h"
#include "store/home/plan.h"

typedef struct check {
    const settings_t *settings;
    const home_survey_t *survey;
    start_plan_t plan;
    const log_t *log;
} check_t;

/* Logs the first problem, and returns its exit code. Returns 0 if there is none. */
int check_start(const check_t *self);

/* check-config: logs each problem, and prints a summary if there is none. Returns the exit code
 * that a start would have. */
int check_run(const settings_t *settings, const log_t *log);

#endif
