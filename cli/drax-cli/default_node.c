/* default_node.c: see default_node.h. */
#include "cli/drax-cli/default_node.h"

#include <string.h>

#define ADVICE "; to reach a member that runs in the place of etcd, use --endpoints DATA_DIR"

bool default_node_chosen(const cli_t *cli) {
    return !cli->endpoints && !drax_credentials(cli->drax);
}

const char *default_node_advice(const cli_t *cli, const char *detail) {
    /* The client library names the endpoint when it cannot talk to it. */
    bool unreached = !detail || strstr(detail, drax_endpoints(cli->drax));
    return unreached && default_node_chosen(cli) ? ADVICE : "";
}
