/* unwritten.c: see unwritten.h. */
#include "cli/drax-cli/commands/unwritten.h"

#include <sys/stat.h>

#include "cli/drax-cli/default_node.h"
#include "drax_node.h"

void default_node_unused_warn(const cli_t *cli) {
    drax_result_t *status = NULL;
    if (default_node_chosen(cli) && drax_status(cli->drax, NULL, &status) == 0 &&
        drax_field_bool(drax_field_find(drax_result_map(status), "unused")))
        unwritten_store_warn(cli, NULL);
    drax_result_destroy(&status);
}

/* An etcd client raises the revision to 1 just by making a call. */
bool snapshot_is_unwritten(const char *file, uint64_t revision) {
    char detail[DRAX_NODE_DETAIL_BYTES];
    drax_node_snapshot_t info;
    uint64_t cluster;
    struct stat status;
    if (revision != 1 || stat(file, &status) != 0 || !S_ISREG(status.st_mode))
        return revision == 0; /* a pipe cannot be read again */
    return drax_node_snapshot_info(file, &info, &cluster, detail, sizeof detail) == 0 &&
           info.keys == 0;
}

void unwritten_store_warn(const cli_t *cli, const char *home) {
    cli_fail(EXIT_OK, "warning: the store at %s is empty, and has never had a key%s",
             home ? home : drax_endpoints(cli->drax),
             !home && default_node_chosen(cli) ? DROP_IN_ADVICE : "");
}
