/* output.h: the file that a command writes (broker/base/outfile.h), with error messages.
 *
 * One file is open at a time. Its temporary file is removed if SIGINT, SIGTERM, SIGHUP or exit()
 * ends the process.
 */
#ifndef DRAX_CLI_OUTPUT_H
#define DRAX_CLI_OUTPUT_H

#include "broker/base/outfile.h"

/* Returns an exit code. `name` is borrowed until output_end. */
int output_begin(outfile_t *self, const char *name, unsigned flags);
/* Commits the file if `code` is EXIT_OK, and otherwise discards it. Returns the exit code. */
int output_end(outfile_t *self, int code);

#endif
