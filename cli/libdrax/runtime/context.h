/* context.h: starts a ZeroMQ context without the risk that libzmq aborts the program.
 *
 * A context starts its threads with its first socket, and libzmq aborts if it gets no file
 * descriptor for their pollers. Later shortages are ordinary errors. So a client starts its context
 * as soon as it is created, after checking that enough descriptors are free.
 *
 * Owns: a process-wide lock, so that two new clients do not count the same free descriptors.
 */
#ifndef DRAX_CLI_CONTEXT_H
#define DRAX_CLI_CONTEXT_H

#include <stdbool.h>

#include "cli/libdrax/client.h"

/* Opens the client's own descriptors, and starts `context`, or a new context if that is NULL.
 * Returns 0, DRAX_ERR_SYSTEM or DRAX_ERR_NO_MEMORY. After an error nothing is left open. */
int context_open(drax_t *self, void *context);

/* Whether the process may open `count` more descriptors. It opens none to find out, because that
 * could make another thread fail. */
bool context_descriptors_free(unsigned count);

/* For fork.c, which holds the lock during fork(). Take it after the locks of clients. */
void context_lock(void);
void context_unlock(void);

#endif
