/* subreaper.h: runs a command that cannot outlive this process.
 *
 * A small helper process, the subreaper, sits between this process and the command. This process
 * sends it signals for the command over a control socket. When that socket closes, which also
 * happens if this process dies, the subreaper terminates the command and all its descendants. It
 * adopts orphans (PR_SET_CHILD_SUBREAPER), so this includes processes that have left the session.
 * The command gets the same terminal, process group and descriptors as if this process had started
 * it.
 */
#ifndef DRAX_CLI_SUBREAPER_H
#define DRAX_CLI_SUBREAPER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

typedef struct subreaper {
    pid_t pid; /* 0 if no subreaper is running */
    int control;
} subreaper_t;

/* Starts `argv`, searching PATH. Call subreaper_ended after each SIGCHLD. When the control socket
 * closes, the process tree gets SIGTERM, and after `grace_ms` SIGKILL. Returns false with errno set
 * if no process or descriptor is available. */
bool subreaper_start(subreaper_t *self, const char **argv, uint64_t grace_ms);

void subreaper_signal(const subreaper_t *self, int number); /* only to the command itself */
void subreaper_end(const subreaper_t *self);                /* closes the control socket */

/* Returns true once, when the command has exited or, after subreaper_end, when its whole tree has.
 * `*code` is then the exit code as a shell would report it. `*error` is the errno if the command
 * could not be started, and otherwise 0. */
bool subreaper_ended(subreaper_t *self, int *code, int *error);

#endif
