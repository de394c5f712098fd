/* home_wait.h: keeps the processes of a node from creating a store in place of one that is gone.
 *
 * Only a real start may create a store. draxd's supervisor passes its anchor (store/home/anchor.h)
 * to each actor that it starts, and the actor waits before it touches a file. An operator's
 * supervisor would make a real start, so there the actor waits before it exits.
 */
#ifndef DRAX_ACTORS_DRAXD_HOME_WAIT_H
#define DRAX_ACTORS_DRAXD_HOME_WAIT_H

#include <stdbool.h>

#include "broker/log.h"
#include "store/home/anchor.h"

/* The descriptors of the supervisor's anchor, each after a space. */
#define HOME_ANCHOR_VARIABLE "DRAX_ANCHOR"

/* Returns false unless a supervisor has passed an anchor. */
bool home_anchor_inherit(home_anchor_t *out, const char *home);

/* Waits until the path leads to the store again, and calls `alive` several times a second. Returns
 * the process's exit code: 0 if `signal_fd` has asked it to stop, and otherwise one that makes its
 * supervisor start it again. */
int home_wait(home_anchor_t *anchor, int signal_fd, const log_t *log, void (*alive)(void *hint),
              void *hint);

#endif
