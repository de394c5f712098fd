/* backup_copy.h: runs the COMMAND of `backup DIR -- COMMAND` for one file. */
#ifndef DRAX_CLI_BACKUP_COPY_H
#define DRAX_CLI_BACKUP_COPY_H

#include "cli/drax-cli/cli.h"

/* Runs `command`, which ends with NULL, without a shell. `file` replaces each argument that is
 * exactly "{}", or else becomes the last argument. The command's standard output goes to standard
 * error. At `deadline_ms` (clock_now_ms), the command and its descendants are terminated. The locks
 * of `drax` are renewed meanwhile. Returns EXIT_OK, or prints why the command failed and returns
 * EXIT_IO or EXIT_SYSTEM. */
int backup_copy(drax_t *drax, const char *const *command, const char *file, uint64_t deadline_ms);

#endif
