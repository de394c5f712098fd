/* key.c: the cluster's key file, and switching keys on. */
#include <string.h>

#include "cli/drax-cli/cli.h"

#define DETAIL_BYTES 1024
#define STEPS_HELP                                                                                 \
    "A pair is changed in three steps: key add, key swap, key drop. After each, copy\n"            \
    "FILE to all nodes and send them SIGHUP. Before a server pair is swapped, all\n"               \
    "credentials need it: key refresh.\n"

static int new_run(cli_t *cli);
static int on_run(cli_t *cli);
static int add_run(cli_t *cli);
static int swap_run(cli_t *cli);
static int drop_run(cli_t *cli);
static int refresh_run(cli_t *cli);

const command_t commands_key[] = {
    {"key new",
     "FILE",
     "Makes the key file of a cluster",
     "Every node gets a copy, and --key FILE. Whoever can read it may do everything.\n",
     1,
     1,
     {{0}},
     new_run},
    {"key on",
     "",
     "Switches keys on in a cluster that ran without",
     "All nodes must run with the same --key, and all clients have their credentials\n"
     "(user add). It cannot be taken back.\n",
     0,
     0,
     {{0}},
     on_run},
    {"key add",
     "node|server FILE",
     "Adds a new pair to a key file, as the second",
     STEPS_HELP,
     2,
     2,
     {{0}},
     add_run},
    {"key swap",
     "node|server FILE",
     "Makes the second pair the first, which serves",
     STEPS_HELP,
     2,
     2,
     {{0}},
     swap_run},
    {"key drop",
     "node|server FILE",
     "Takes the second pair out of a key file",
     STEPS_HELP,
     2,
     2,
     {{0}},
     drop_run},
    {"key refresh",
     "[FILE...]",
     "Writes the cluster's server keys into credentials",
     "Without FILE, into those that --endpoints names. Their line `plain` goes.\n"
     "Programs that run with the file notice it when they need to.\n",
     0,
     SIZE_MAX,
     {{0}},
     refresh_run},
    {0}};

static int new_run(cli_t *cli) {
    char detail[DETAIL_BYTES];
    return cli_file_fail(drax_key_new(cli->arguments[0], detail, sizeof detail), detail);
}

static int on_run(cli_t *cli) {
    int error = drax_key_on(cli->drax, NULL, NULL);
    return error ? cli_call_fail(cli, error) : EXIT_OK;
}

static int step_run(const cli_t *cli, drax_key_step_t step) {
    char detail[DETAIL_BYTES];
    bool node = strcmp(cli->arguments[0], "node") == 0;
    if (!node && strcmp(cli->arguments[0], "server") != 0)
        return cli_fail(EXIT_USAGE, "the pair is node or server, not '%s'", cli->arguments[0]);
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
        return cli_fail(EXIT_USAGE, "no credentials are in use: name their FILE");
    return cli_file_fail(drax_credentials_refresh(cli->drax, file, detail, sizeof detail), detail);
}

static int refresh_run(cli_t *cli) {
    int code = cli->argument_count ? EXIT_OK : file_refresh(cli, drax_credentials(cli->drax));
    for (size_t i = 0; code == EXIT_OK && i < cli->argument_count; i++)
        code = file_refresh(cli, cli->arguments[i]);
    return code;
}
