/* accept_loss.h: `draxd accept-loss INDEX` and `draxd confirm-restore`: an operator's decisions, on
 * the home of a node that is stopped. */
#ifndef DRAX_ACTORS_DRAXD_ACCEPT_LOSS_H
#define DRAX_ACTORS_DRAXD_ACCEPT_LOSS_H

#include "broker/config/config.h"

/* Returns the process's exit code, after a line on standard error when it is not 0. */
int accept_loss_run(const settings_t *settings);

#endif
