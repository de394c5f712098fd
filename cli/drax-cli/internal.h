/* internal.h: turns a command line into a running command. Each file calls only those below it.
 *
 *   main.c     the program, its client and the exit code
 *   parse.c    flags and arguments
 *   help.c     help texts, and errors for unknown commands
 *   aliases.c  commands and flags from etcdctl, redis-cli and consul kv
 *   list.c     the list of all commands
 */
#ifndef DRAX_CLI_INTERNAL_H
#define DRAX_CLI_INTERNAL_H

#include "cli/drax-cli/cli.h"

/* The result of parsing. Only PARSE_ON continues; the others end the command. */
typedef enum { PARSE_ON, PARSE_HELP, PARSE_VERSION, PARSE_BAD } parse_t;

/* ---- parse.c; `words` is NULL-terminated ---- */

/* Parses the flags before the command, and advances `*words` to the command. */
parse_t globals_parse(cli_t *cli, char ***words);
/* Parses the flags and arguments after the command, in any order. `implied` is a switch that an
 * alias adds, or NULL. */
parse_t command_parse(cli_t *cli, char **words, const char *implied);

/* ---- help.c; the first two return an exit code ---- */

int help_print(const char *first, const char *second);
int command_unknown(const char *first, const char *second);
void command_help_print(const command_t *command);

/* ---- aliases.c ---- */

/* Whether `word` precedes commands in another tool, like `kv` in consul, and is ignored here. */
bool alias_filler(const char *word);
/* Translates another tool's flag to ours, possibly with =VALUE, or returns NULL. Neither has its
 * dashes. */
const char *alias_flag(const command_t *command, const char *flag);

/* Advice for an unknown command, an unknown flag, or the wrong number of arguments. Each returns
 * NULL if it has none. */
const char *alias_command_advice(const char *first, const char *second);
const char *alias_flag_advice(const command_t *command, const char *flag);
const char *alias_arguments_advice(const cli_t *cli);
/* Warns or fails if the last argument means something else in another tool, unless the line has
 * "--". Returns an exit code. */
int alias_argument_check(const cli_t *cli);

/* ---- list.c ---- */

/* The heading of the help text under which `command` is the first, or NULL. */
const char *command_heading(const command_t *command);
/* The command that both words name, or else the one that the first word names, or NULL. */
const command_t *command_find(const char *first, const char *second, bool *two_words);

#endif
