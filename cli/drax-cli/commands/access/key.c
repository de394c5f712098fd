/* key.c: the key commands, which manage the cluster secret file and enable authentication. */
#include <string.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/unwritten.h"
#include "cli/drax-cli/text/request_options.h"

#define DETAIL_BYTES 1024
#define STEPS_HELP                                                                                 \
    "Rotate the node or server key pair of the cluster secret file in three steps:\n"              \
    "key add, key swap, key drop. After each step, copy FILE to all nodes and send\n"              \
    "them SIGHUP. Before you swap the server pair, update all credentials files with\n"            \
    "key refresh.\n"

enum { ON_KEEP_LOGINS };

static int new_run(cli_t *cli);
static int on_run(cli_t *cli);
static int add_run(cli_t *cli);
static int swap_run(cli_t *cli);
static int drop_run(cli_t *cli);
static int refresh_run(cli_t *cli);

const command_t commands_key[] = {
    {"key new",
     "FILE",
     "Creates a cluster secret file",
     "Copy the file to every node and start each node with --key FILE. Anyone who can\n"
     "read the file has full access to the cluster. A FILE of - means standard output.\n"
     "In drop-in mode, a member takes DRAX_KEY=FILE instead of --key.\n",
     1,
     1,
     {{0}},
     new_run},
    {"key on",
     "[--keep-logins]",
     "Enables encryption and authentication",
     "Use this for a cluster that has run unencrypted so far. First start all nodes\n"
     "with the same --key and with --open on, and give all clients their credentials\n"
     "(see user add). Without --open on, a single node with --key does this by itself.\n"
     "This cannot be undone. The command also turns on the logins of the etcd port,\n"
     "which locks out every etcd client that has no user. An administrator can turn\n"
     "them off again with etcdctl auth disable.\n"
     "\n"
     "  --keep-logins   secure only Drax's own ports, and leave the logins of the etcd\n"
     "                  port as they are\n",
     0,
     0,
     {{"keep-logins", FLAG_SWITCH}},
     on_run},
    {"key add",
     "node|server FILE",
     "Rotates secrets, step 1: adds a second pair",
     STEPS_HELP,
     2,
     2,
     {{0}},
     add_run},
    {"key swap",
     "node|server FILE",
     "Rotates secrets, step 2: activates the new pair",
     STEPS_HELP,
     2,
     2,
     {{0}},
     swap_run},
    {"key drop",
     "node|server FILE",
     "Rotates secrets, step 3: removes the old pair",
     STEPS_HELP,
     2,
     2,
     {{0}},
     drop_run},
    {"key refresh",
     "[FILE...]",
     "Updates keys and addresses in credentials files",
     "Writes the cluster's current public server keys into each FILE, or into the file\n"
     "that --endpoints names. It also removes the line `plain`, which allows\n"
     "unencrypted connections, and appends the addresses of members that FILE lacks.\n"
     "Running programs reload the file when they need to.\n",
     0,
     SIZE_MAX,
     {{0}},
     refresh_run},
    {0}};

static int new_run(cli_t *cli) {
    char detail[DETAIL_BYTES];
    return cli_file_fail(drax_key_new(cli->arguments[0], detail, sizeof detail), detail);
}

static int keep_logins_run(cli_t *cli) {
    /* It may be repeated like a read, because authentication stays on. */
    drax_request_t *request = drax_request_new("key_on", DRAX_READ);
    if (!request)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    request_options_add(request, (request_option_t[]){{"keep_logins", .on = true}, {0}});
    int error = drax_request_call(cli->drax, request, NULL, NULL);
    drax_request_destroy(&request);
    if (error)
        return cli_call_fail(cli, error);
    default_node_unused_warn(cli);
    return EXIT_OK;
}

static int on_run(cli_t *cli) {
    if (cli->given[ON_KEEP_LOGINS])
        return keep_logins_run(cli);
    int error = drax_key_on(cli->drax, NULL, NULL);
    return error ? cli_call_fail(cli, error) : EXIT_OK;
}

static int step_run(const cli_t *cli, drax_key_step_t step) {
    char detail[DETAIL_BYTES];
    bool node = strcmp(cli->arguments[0], "node") == 0;
    if (!node && strcmp(cli->arguments[0], "server") != 0)
        return cli_fail(EXIT_USAGE, "the key pair must be node or server, not '%s'",
                        cli->arguments[0]);
    int error = drax_key_change(cli->arguments[1], node ? DRAX_PAIR_NODE : DRAX_PAIR_SERVER, step,
                                detail, sizeof detail);
    return cli_file_fail(error, detail);
}

static int add_run(cli_t *cli) {
    return step_run(cli, DRAX_KEY_ADD);
}

static int swap_run(cli_t *cli) {
    return step_run(cli, DRAX_KEY_SWAP);
}

static int drop_run(cli_t *cli) {
    return step_run(cli, DRAX_KEY_DROP);
}

static int file_refresh(cli_t *cli, const char *file) {
    char detail[DETAIL_BYTES];
    if (!file)
        return cli_fail(EXIT_USAGE, "no credentials file is in use; give one as FILE");
    return cli_file_fail(drax_credentials_refresh(cli->drax, file, detail, sizeof detail), detail);
}

static int refresh_run(cli_t *cli) {
    int code = cli->argument_count ? EXIT_OK : file_refresh(cli, drax_credentials(cli->drax));
    for (size_t i = 0; code == EXIT_OK && i < cli->argument_count; i++)
        code = file_refresh(cli, cli->arguments[i]);
    return code;
}
