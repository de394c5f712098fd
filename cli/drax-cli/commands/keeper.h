/* keeper.h: runs a command that cannot outlive this process.
 *
 * A small helper process, the keeper, sits between this process and the command. This process sends
 * it signals for the command over a control socket. When that socket closes, which also happens if
 * this process dies, the keeper terminates the command and all its descendants. The keeper is a
 * subreaper, so this includes orphans and processes that have left the session. The command gets
 * the same terminal, process group and descriptors as if this process had started it.
 */
#ifndef DRAX_CLI_KEEPER_H
#define DRAX_CLI_KEEPER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

typedef struct keeper {
    pid_t pid; /* 0 if no keeper is running */
    int control;
} keeper_t;

/* Starts `argv`, searching PATH. Call keeper_ended after each SIGCHLD. When the control socket
 * closes, the process tree gets SIGTERM, and after `grace_ms` SIGKILL. Returns false with errno set
 * if no process or descriptor is available. */
bool keeper_start(keeper_t *self, const char **argv, uint64_t grace_ms);

void keeper_signal(const keeper_t *self, int number); /* only to the command itself */
void keeper_end(const keeper_t *self);                /* closes the control socket */

/* Returns true once, when the command has exited or, after keeper_end, when its whole tree has.
 * `*code` is then the exit code as a shell would report it. `*error` is the errno if the command
 * could not be started, and otherwise 0. */
bool keeper_ended(keeper_t *self, int *code, int *error);

#endif
