/* lease.c: the lease commands. */
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/io/rows.h"
#include "cli/drax-cli/interrupt.h"
#include "cli/drax-cli/text/format.h"
#include "cli/drax-cli/text/json.h"

static int grant_run(cli_t *cli);
static int keepalive_run(cli_t *cli);
static int get_run(cli_t *cli);
static int list_run(cli_t *cli);
static int attach_run(cli_t *cli);
static int revoke_run(cli_t *cli);

const command_t commands_lease[] = {
    {"lease grant",
     "DURATION [--alias ID]",
     "Creates a lease and prints its id",
     "The lease expires after DURATION unless it is renewed. Keys that are attached to\n"
     "it (put --lease) are deleted when it ends.\n"
     "\n"
     "  --alias ID   the id by which etcd clients know the lease: 0x and up to 16\n"
     "               hexadecimal digits. The other lease commands accept it as LEASE.\n",
     1,
     1,
     {{"alias", FLAG_TEXT}},
     grant_run},
    {"lease keepalive",
     "LEASE [--forever] [--once]",
     "Renews a lease for its full duration",
     "Prints that duration in milliseconds.\n"
     "\n"
     "  --forever   keep renewing until SIGINT, like etcdctl lease keep-alive. Exits\n"
     "              with 1 if the lease ends, or is not renewed within its duration.\n"
     "  --once      renew only once\n",
     1,
     1,
     {{"forever", FLAG_SWITCH}, {"once", FLAG_SWITCH}},
     keepalive_run},
    {"lease list",
     "",
     "Lists all leases, including those of locks",
     "Each line has the lease id, the remaining and the granted time in milliseconds,\n"
     "and the number of attached keys. Only administrators can list leases.\n",
     0,
     0,
     {{0}},
     list_run},
    {"lease get",
     "LEASE [--keys]",
     "Prints a lease's remaining milliseconds",
     "  --keys   print the keys that are attached to the lease instead\n",
     1,
     1,
     {{"keys", FLAG_SWITCH}},
     get_run},
    {"lease attach",
     "LEASE KEY [--fence]",
     "Attaches an existing key to a lease",
     "The key keeps its value, and loses its previous lease or TTL. Prints its new\n"
     "index.\n"
     "\n" FENCE_HELP("   "),
     2,
     2,
     {FENCE_FLAG},
     attach_run},
    {"lease revoke",
     "LEASE [--fence]",
     "Revokes a lease and deletes its keys",
     "All keys are deleted at the same revision.\n"
     "\n" FENCE_HELP("   "),
     1,
     1,
     {FENCE_FLAG},
     revoke_run},
    {0}};

static void lease_print(const drax_result_t *result) {
    printf("%" PRIu64 "\n", drax_result_lease(result));
}

static void ttl_print(const drax_result_t *result) {
    printf("%" PRIu64 "\n", drax_result_ttl_ms(result));
}

static void index_print(const drax_result_t *result) {
    printf("%" PRIu64 "\n", drax_result_index(result));
}

static bool alias_parse(const char *text, int64_t *out) {
    size_t digits = strncmp(text, "0x", 2) == 0 ? strspn(text + 2, "0123456789abcdefABCDEF") : 0;
    if (digits == 0 || digits > 2 * sizeof *out || text[2 + digits])
        return false;
    *out = (int64_t) strtoull(text, NULL, 16);
    return *out != 0;
}

static int grant_run(cli_t *cli) {
    uint64_t ttl_ms;
    int64_t alias = 0;
    if (!format_duration_parse(cli->arguments[0], &ttl_ms) || ttl_ms == 0)
        return cli_fail(EXIT_USAGE, "'%s' is not a duration such as " CLI_DURATIONS,
                        cli->arguments[0]);
    if (cli->given[0] && !alias_parse(cli->text[0], &alias))
        return cli_fail(EXIT_USAGE, "'%s' is not an alias such as 0x694d77aa9e38260f",
                        cli->text[0]);
    drax_options_alias_set(cli->options, alias);
    int error = drax_lease_grant(cli->drax, ttl_ms, cli->options, cli_result(cli));
    return cli_report(cli, error, lease_print);
}

typedef int lease_call_fn(drax_t *drax, uint64_t lease, const drax_options_t *options,
                          drax_result_t **out);

/* Finds the number of the lease that the first argument names. Returns an exit code. */
static int lease_parse(cli_t *cli, uint64_t *out) {
    int64_t alias;
    if (format_number_parse(cli->arguments[0], out) && *out > 0)
        return EXIT_OK;
    if (!alias_parse(cli->arguments[0], &alias))
        return cli_fail(EXIT_USAGE, "'%s' is not a lease id; put 0x before a hexadecimal id",
                        cli->arguments[0]);
    int error = drax_lease_find(cli->drax, alias, NULL, cli_result(cli));
    if (error != 0)
        return cli_call_fail(cli, error);
    *out = drax_result_lease(cli->result);
    return EXIT_OK;
}

static int lease_call(cli_t *cli, lease_call_fn *call, cli_plain_fn *print) {
    uint64_t lease = 0;
    int code = lease_parse(cli, &lease);
    if (code != EXIT_OK)
        return code;
    int error = call(cli->drax, lease, cli->options, cli_result(cli));
    return cli_report(cli, error, print);
}

typedef struct keeping {
    cli_t *cli;
    int code; /* not EXIT_OK once the lease is lost */
} keeping_t;

static void on_lost(void *arg, drax_keeper_t *keeper) {
    keeping_t *self = arg;
    (void) keeper;
    self->code = cli_call_fail(self->cli, DRAX_ERR_LEASE_NOT_FOUND);
}

/* Drives the client until a signal arrives or the lease is lost. Returns an exit code. */
static int keep(cli_t *cli, drax_keeper_t *keeper, int signal_fd) {
    struct pollfd items[] = {{.fd = signal_fd, .events = POLLIN},
                             {.fd = drax_fd(cli->drax), .events = POLLIN}};
    struct signalfd_siginfo taken;
    keeping_t self = {cli, EXIT_OK};
    drax_keeper_lost_set(keeper, on_lost, &self);
    while (self.code == EXIT_OK && read(signal_fd, &taken, sizeof taken) < 0) {
        (void) poll(items, 2, -1);
        (void) drax_process(cli->drax);
    }
    drax_keeper_lost_set(keeper, NULL, NULL);
    return self.code;
}

static int keep_forever(cli_t *cli, uint64_t lease, int signal_fd) {
    drax_keeper_t *keeper;
    int error = drax_keeper_new(cli->drax, lease, &keeper);
    if (error == 0)
        error = drax_keeper_start(keeper, NULL, cli_result(cli));
    int code = error == 0 ? keep(cli, keeper, signal_fd) : EXIT_OK;
    if (code == EXIT_OK)
        code = cli_report(cli, error, ttl_print);
    drax_keeper_destroy(&keeper);
    return code;
}

static int keepalive_run(cli_t *cli) {
    if (!cli->given[0] || cli->given[1])
        return lease_call(cli, drax_lease_keepalive, ttl_print);
    uint64_t lease = 0;
    int code = lease_parse(cli, &lease);
    if (code != EXIT_OK)
        return code;
    int signal_fd = drax_fd(cli->drax) < 0 ? -1 : interrupt_open(0);
    if (signal_fd < 0)
        return cli_fail(EXIT_SYSTEM, "out of file descriptors");
    code = keep_forever(cli, lease, signal_fd);
    (void) close(signal_fd);
    return code;
}

static int leases_ask(drax_t *drax, const drax_options_t *options, drax_result_t **out) {
    drax_request_t *request = drax_request_new("lease_list", DRAX_READ);
    int error = request ? drax_request_call(drax, request, options, out) : DRAX_ERR_NO_MEMORY;
    drax_request_destroy(&request);
    return error;
}

static int listed_print(const cli_t *cli, rows_t *rows, const drax_field_t *lease) {
    static const char *const names[] = {"lease", "ttl_ms", "granted_ms", "keys"};
    if (cli->output == OUTPUT_JSON)
        return cli_field_print(lease);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        rows_field(rows, drax_field_find(lease, names[i]), "");
    return EXIT_OK;
}

static int list_run(cli_t *cli) {
    static const char *const head[] = {"LEASE", "LEFT MS", "GRANTED MS", "KEYS", NULL};
    return rows_list(cli, head, leases_ask, "leases", listed_print);
}

static void keys_print(const drax_result_t *result) {
    const drax_field_t *keys = drax_field_find(drax_result_map(result), "attached");
    for (size_t i = 0, size; i < drax_field_count(keys); i++) {
        const void *key = drax_field_bytes(drax_field_at(keys, i), &size);
        format_escaped(stdout, key, size);
        putchar('\n');
    }
}

static int get_run(cli_t *cli) {
    drax_options_with_keys_set(cli->options, cli->given[0]);
    drax_options_all_pages_set(cli->options, cli->given[0]);
    return lease_call(cli, drax_lease_get, cli->given[0] ? keys_print : ttl_print);
}

static int attach_run(cli_t *cli) {
    const char *key = cli->arguments[1];
    uint64_t lease = 0;
    int code = lease_parse(cli, &lease);
    if (code != EXIT_OK)
        return code;
    drax_options_lease_set(cli->options, lease);
    drax_options_keep_value_set(cli->options, true);
    int error = drax_put(cli->drax, key, strlen(key), NULL, 0, cli->options, cli_result(cli));
    return cli_report(cli, error, index_print);
}

static int revoke_run(cli_t *cli) {
    return lease_call(cli, drax_lease_revoke, NULL);
}
