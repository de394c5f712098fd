/* process.h: what a Drax process needs from the system: its home, locks, signals, how it says that
 * it is ready. Nothing here is used by an embedded node. */
#ifndef DRAX_ACTORS_PROCESS_H
#define DRAX_ACTORS_PROCESS_H

#include <stdbool.h>
#include <stddef.h>

#include "broker/config/config.h"
#include "broker/log.h"
#include "broker/message/message.h"
#include "store/home/anchor.h"

/* Exit codes (docs/reference/DRAXD.md); the others are sysexits(3)'s. */
#define EXIT_USAGE 64
#define EXIT_UNAVAILABLE 69
#define EXIT_SOFTWARE 70
#define EXIT_CANTCREAT 73
#define EXIT_CONFIG 78

/* For the result of a function of store/home: 0, or an exit code after logging `detail`. */
int process_refusal(int rc, const char *detail, const log_t *log);

/* For a real start: creates the home if it is missing, resolves its links, and opens `anchor`,
 * which borrows from `settings`. 0, or an exit code after a line in the log. */
int process_home_make(settings_t *settings, home_anchor_t *anchor, const log_t *log);

/* Makes the home the working directory. 0, or an exit code after a line in the log that names the
 * path. */
int process_home(const settings_t *settings, const log_t *log);

/* Takes the lock file `name` in the home for as long as the process lives. 0, or EXIT_UNAVAILABLE
 * when another process has it, and keeps it (home/claim.h). */
int process_lock(const char *name, const settings_t *settings, const log_t *log);
int process_lock_actor(actor_t actor, const settings_t *settings, const log_t *log);

/* For what life_new or life_run came to. */
int process_exit_code(int rc);

/* Blocks SIGTERM, SIGINT and `more` (0: none) and gives a descriptor that reads them; -1 on
 * failure. Must come before any thread. SIGPIPE is ignored, and so is SIGHUP unless there is
 * `more`: then it is read too. */
int process_signals(int more);
/* The next signal read from it, 0: none. */
int process_signal_next(int fd);

/* The variable in which a supervisor tells its children who it is. */
#define PROCESS_PARENT "DRAX_SUPERVISOR"
/* Has this process die with the supervisor that started it, if one did; false when that has gone
 * already. It must come after exec: a binary with capabilities loses such a tie there. */
bool process_parent_tie(void);

/* What top shows: drax-NAME, instead of the "exe" by which a supervisor starts it. */
void process_name_set(const char *name);

/* As many descriptors as the system allows. */
void process_files_raise(void);

/* Logs the line for which whoever has started the node waits, whatever the log level. */
void process_ready_log(const settings_t *settings, const log_t *log);
/* Writes a newline to the --ready-fd and closes it, once. */
void process_ready_fd(settings_t *settings);

#endif
