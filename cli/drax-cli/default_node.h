/* default_node.h: messages for a user who may have meant another node than the default one.
 *
 * Without endpoints, drax-cli does not find a member that runs in the place of etcd. It reaches
 * nothing, or the unused node that the Debian package starts.
 */
#ifndef DRAX_CLI_DEFAULT_NODE_H
#define DRAX_CLI_DEFAULT_NODE_H

#include "cli/drax-cli/cli.h"

/* What to append to an error message. It is "" if the user has chosen the endpoints, or if the
 * call's `detail` is not about the connection. A `detail` of NULL means that no node responded. */
const char *default_node_advice(const cli_t *cli, const char *detail);

/* Warns if the command has reached the default node, and that node has never been used. */
void default_node_unused_warn(const cli_t *cli);

/* Whether the saved `file`, which has this revision, is of a store that has never had a key. */
bool snapshot_is_unwritten(const char *file, uint64_t revision);

/* Warns that no key was ever written to the store in `home`, or, if that is NULL, to the store that
 * the client has reached. */
void unwritten_store_warn(const cli_t *cli, const char *home);

#endif
