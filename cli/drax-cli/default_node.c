/* default_node.c: see default_node.h. */
#include "cli/drax-cli/default_node.h"

#include <string.h>

#define START_ADVICE "; if no node is running, start one with draxd or systemctl start drax"

bool default_node_chosen(const cli_t *cli) {
    return !cli->endpoints && !drax_credentials(cli->drax);
}

const char *default_node_advice(const cli_t *cli, const char *detail) {
    bool down = !detail || strstr(detail, "the node is down") ||
                (strstr(detail, "cannot connect") && !strstr(detail, "the port is open"));
    if (!default_node_chosen(cli))
        return down ? "; if no node is running there, start its draxd or embedding program" : "";
    if (down)
        return START_ADVICE DROP_IN_ADVICE;
    /* The client library names the endpoint when it cannot talk to it. */
    return strstr(detail, drax_endpoints(cli->drax)) ? DROP_IN_ADVICE : "";
}
