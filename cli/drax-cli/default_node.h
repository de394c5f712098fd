/* default_node.h: messages for a user who may have meant another node than the default one.
 *
 * Without endpoints, drax-cli does not find a member in drop-in mode. It reaches nothing,
 * or the unused node that the Debian package starts.
 */
#ifndef DRAX_CLI_DEFAULT_NODE_H
#define DRAX_CLI_DEFAULT_NODE_H

#include "cli/drax-cli/cli.h"

#define DROP_IN_ADVICE "; to reach a member in drop-in mode, use --endpoints DATA_DIR"

/* Whether the user has given neither endpoints nor credentials. */
bool default_node_chosen(const cli_t *cli);

/* What to append to an error message. It is "" if the call's `detail` is not about the
 * connection. A `detail` of NULL means that no node responded. */
const char *default_node_advice(const cli_t *cli, const char *detail);

#endif
