/* unwritten.h: warns of a store that has never had a key, because the user may mean another. */
#ifndef DRAX_CLI_COMMANDS_UNWRITTEN_H
#define DRAX_CLI_COMMANDS_UNWRITTEN_H

#include "cli/drax-cli/cli.h"

/* Warns if the command has reached the default node, and that node has never been used. */
void default_node_unused_warn(const cli_t *cli);

/* Whether the saved `file`, which has this revision, is of a store that has never had a key. */
bool snapshot_is_unwritten(const char *file, uint64_t revision);

/* Warns that no key was ever written to the store in `home`, or, if that is NULL, to the store that
 * the client has reached. */
void unwritten_store_warn(const cli_t *cli, const char *home);

#endif
