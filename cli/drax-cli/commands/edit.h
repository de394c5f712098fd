/* edit.h: lines from a terminal, with editing, history and completion (libedit); from anything else
 * as they come. */
#ifndef DRAX_CLI_EDIT_H
#define DRAX_CLI_EDIT_H

#include <stdbool.h>
#include <stddef.h>

#include "cli/drax-cli/cli.h"

typedef struct edit edit_t;

/* DROPPED: by Ctrl-C. FAILED: why has been said. */
typedef enum { EDIT_LINE, EDIT_DROPPED, EDIT_END, EDIT_FAILED, EDIT_NO_MEMORY } edit_result_t;

/* `cli` is borrowed: keys are completed from its store. So is `script`; without one, the terminal
 * is read. NULL: out of memory. */
edit_t *edit_new(cli_t *cli, FILE *script);
/* Keeps the history, if there is a file for it. */
void edit_destroy(edit_t **self);

/* The next line, borrowed until the next call. `more`: it goes on a line that was not complete. */
edit_result_t edit_line(edit_t *self, bool more, const char **out);
/* Remembers a whole command. */
void edit_remember(edit_t *self, const char *command);

#endif
