/* internal.h: from a command line to a command that runs. A file calls those below it.
 *
 *   main.c     the program, its client, the exit code
 *   parse.c    flags and arguments
 *   help.c     help, and what is said of a command that there is not
 *   habits.c   the words of etcdctl, redis-cli and consul kv
 *   list.c     all commands
 */
#ifndef DRAX_CLI_INTERNAL_H
#define DRAX_CLI_INTERNAL_H

#include "cli/drax-cli/cli.h"

/* What parsing found: go on, or end with an exit code. */
typedef enum { PARSE_ON, PARSE_HELP, PARSE_VERSION, PARSE_BAD } parse_t;

/* ---- parse.c: `words` end with NULL ---- */

/* The flags before the command, at which `*words` then stands. */
parse_t globals_parse(cli_t *cli, char ***words);
/* The flags and arguments after the command, in any order. `implied`: a switch, or NULL. */
parse_t command_parse(cli_t *cli, char **words, const char *implied);

/* ---- help.c: these give the exit code ---- */

int help_print(const char *first, const char *second);
int command_unknown(const char *first, const char *second);
void command_help_print(const command_t *command);

/* ---- habits.c ---- */

/* Is it a word that stands before commands elsewhere, as `kv`? */
bool habit_filler(const char *word);
/* Our flag, perhaps with =VALUE, for another tool's; NULL: none. Both are without dashes. */
const char *habit_flag(const command_t *command, const char *flag);

/* What to type instead, or NULL: for a command, a flag, and arguments that are too many or few. */
const char *habit_command_advice(const char *first, const char *second);
const char *habit_flag_advice(const char *flag);
const char *habit_arguments_advice(const cli_t *cli);

/* ---- list.c ---- */

/* The command named by the two words, else by the first alone; NULL when there is none. */
const command_t *command_find(const char *first, const char *second, bool *two_words);

#endif
