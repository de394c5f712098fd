/* fork.h: keeps the clients of a process usable across fork().
 *
 * Owns: the list of all clients, which is global because pthread_atfork handlers take no argument.
 * Must not know: calls, watches, locks.
 *
 * fork() waits until no thread is changing a client, so that the child's copy is consistent. The
 * child immediately closes its copies of the client's own descriptors, before the program can reuse
 * their numbers, and marks the client as `inherited`. Everything else is deferred until the child
 * first uses the client (client_enter), because most children just call exec.
 */
#ifndef DRAX_CLI_FORK_H
#define DRAX_CLI_FORK_H

#include "cli/libdrax/client.h"

/* Installs the handlers, before the first client is opened. Returns 0 or DRAX_ERR_NO_MEMORY. */
int fork_prepare(void);
/* Call both without the client's lock. */
void fork_register(drax_t *client);
void fork_unregister(drax_t *client);

#endif
