/* check.h: `draxd check-config`, which finds what would keep a node from starting.
 *
 * It writes no file, takes no lock and opens no port, so it can run beside the node itself.
 */
#ifndef DRAX_ACTORS_DRAXD_CHECK_H
#define DRAX_ACTORS_DRAXD_CHECK_H

#include "broker/config/config.h"

/* Checks the files and programs that `settings` name, logs each problem, and prints a summary if
 * there is none. `argv` is draxd's command line. Returns the exit code that a start would have. */
int check_run(const settings_t *settings, char *const *argv, const log_t *log);

/* Only checks that the node has its programs, its cluster secret and its TLS files. */
int check_files(const settings_t *settings, const log_t *log);

#endif
