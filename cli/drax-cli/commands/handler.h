/* handler.h: runs the COMMAND of `watch KEY -- COMMAND` for one change. */
#ifndef DRAX_CLI_HANDLER_H
#define DRAX_CLI_HANDLER_H

#include "cli/drax-cli/commands/follow.h"

/* Runs `argv`, searching PATH, and waits for it, unless the event is not a change. The command gets
 * the value on standard input, and the event in DRAX_WATCH_* variables. If it fails, a warning is
 * printed. If it cannot be started, `follow` ends with an error. SIGINT and SIGTERM are passed on
 * to the command, and end `follow` when the command has exited. */
void handler_run(follow_t *follow, const char **argv, const char *type, const drax_event_t *event);

#endif
