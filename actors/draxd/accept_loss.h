/* accept_loss.h: `draxd accept-loss INDEX` and `draxd confirm-restore`, which record an operator's
 * decision in the data directory of a stopped node. */
#ifndef DRAX_ACTORS_DRAXD_ACCEPT_LOSS_H
#define DRAX_ACTORS_DRAXD_ACCEPT_LOSS_H

#include "broker/config/config.h"

/* Returns the exit code of the process. On failure it prints a message to standard error. */
int accept_loss_run(const settings_t *settings);

#endif
