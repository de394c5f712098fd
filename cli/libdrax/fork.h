/* fork.h: what fork() does to the clients of a process.
 *
 * Owns: the list of all clients, which is global because handlers of pthread_atfork take no
 * argument. Must not know: calls, watches, locks.
 *
 * fork() waits until no thread is changing a client, so the child's copy is whole. The child closes
 * its copies of the client's own descriptors at once, before the program can reuse their numbers,
 * and marks the client as `inherited`. All else waits for its first use there (client_enter): most
 * children call exec.
 */
#ifndef DRAX_CLI_FORK_H
#define DRAX_CLI_FORK_H

#include "cli/libdrax/client.h"

/* Both with the client's lock free. DRAX_ERR_NO_MEMORY. */
int fork_register(drax_t *client);
void fork_unregister(drax_t *client);

#endif
