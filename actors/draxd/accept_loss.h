/* accept_loss.h: the commands of draxd that start no node. `accept-loss INDEX`, `confirm-restore`
 * and `set-aside` change the data directory of a stopped node, and `endpoint` prints how to reach
 * the node. */
#ifndef DRAX_ACTORS_DRAXD_ACCEPT_LOSS_H
#define DRAX_ACTORS_DRAXD_ACCEPT_LOSS_H

#include "broker/config/config.h"

/* Returns the exit code of the process. On failure it prints a message to standard error. */
int accept_loss_run(const settings_t *settings);

#endif
