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
     "LEASE KEY",
     "Attaches an existing key to a lease",
     "The key keeps its value, and loses its previous lease or TTL. Prints its new\n"
     "index.\n",
     2,
     2,
     {{0}},
     attach_run},
    {"lease revoke", "LEASE", "Revokes a lease and deletes its keys", "", 1, 1, {{0}}, revoke_run},
    {0}};

typedef enum { PRINT_NOTHING, PRINT_LEASE, PRINT_TTL, PRINT_INDEX } print_t;

static int result_print(cli_t *cli, int error, drax_result_t **result, print_t print) {
    int code = EXIT_OK;
    if (error != 0)
        return cli_call_fail(cli, error);
    if (cli->output == OUTPUT_JSON)
        code = cli_json_print(*result);
    else if (print == PRINT_INDEX)
        printf("%" PRIu64 "\n", drax_result_index(*result));
    else if (print != PRINT_NOTHING)
        printf("%" PRIu64 "\n",
               print == PRINT_LEASE ? drax_result_lease(*result) : drax_result_ttl_ms(*result));
    drax_result_destroy(result);
    return code;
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
    drax_options_t *options = cli_options();
    if (!options)
        return EXIT_SYSTEM;
    drax_options_alias_set(options, alias);
    drax_result_t *result;
    int error = drax_lease_grant(cli->drax, ttl_ms, options, &result);
    drax_options_destroy(&options);
    return result_print(cli, error, &result, PRINT_LEASE);
}

typedef int lease_call_fn(drax_t *drax, uint64_t lease, const drax_options_t *options,
                          drax_result_t **out);

/* Finds the number of the lease that the first argument names. Returns an exit code. */
static int lease_parse(cli_t *cli, uint64_t *out) {
    int64_t alias;
    drax_result_t *result;
    if (format_number_parse(cli->arguments[0], out) && *out > 0)
        return EXIT_OK;
    if (!alias_parse(cli->arguments[0], &alias))
        return cli_fail(EXIT_USAGE, "'%s' is not a lease id", cli->arguments[0]);
    int error = drax_lease_find(cli->drax, alias, NULL, &result);
    if (error != 0)
        return cli_call_fail(cli, error);
    *out = drax_result_lease(result);
    drax_result_destroy(&result);
    return EXIT_OK;
}

static int lease_call(cli_t *cli, lease_call_fn *call, print_t print) {
    uint64_t lease = 0;
    int code = lease_parse(cli, &lease);
    if (code != EXIT_OK)
        return code;
    drax_result_t *result;
    int error = call(cli->drax, lease, NULL, &result);
    return result_print(cli, error, &result, print);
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
    drax_result_t *result = NULL;
    int error = drax_keeper_new(cli->drax, lease, &keeper);
    if (error == 0)
        error = drax_keeper_start(keeper, NULL, &result);
    int code = error == 0 ? keep(cli, keeper, signal_fd) : EXIT_OK;
    if (code == EXIT_OK)
        code = result_print(cli, error, &result, PRINT_TTL);
    drax_result_destroy(&result);
    drax_keeper_destroy(&keeper);
    return code;
}

static int keepalive_run(cli_t *cli) {
    if (!cli->given[0] || cli->given[1])
        return lease_call(cli, drax_lease_keepalive, PRINT_TTL);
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

static int leases_ask(drax_t *drax, uint64_t from, drax_result_t **out) {
    drax_request_t *request = drax_request_new("lease_list", DRAX_READ);
    if (!request)
        return DRAX_ERR_NO_MEMORY;
    drax_request_map_add(request, 1);
    drax_request_text_add(request, "from");
    drax_request_uint_add(request, from);
    int error = drax_request_call(drax, request, NULL, out);
    drax_request_destroy(&request);
    return error;
}

/* Prints one page, and sets `*from` to the start of the next page, or to 0 after the last. */
static int leases_print(cli_t *cli, rows_t *rows, uint64_t *from) {
    static const char *const names[] = {"lease", "ttl_ms", "granted_ms", "keys"};
    drax_result_t *page;
    int error = leases_ask(cli->drax, *from, &page), code = EXIT_OK;
    if (error != 0)
        return cli_call_fail(cli, error);
    const drax_field_t *leases = drax_field_find(drax_result_map(page), "leases"), *lease = NULL;
    for (size_t i = 0; code == EXIT_OK && i < drax_field_count(leases); i++) {
        lease = drax_field_at(leases, i);
        if (cli->output == OUTPUT_JSON && !json_line_print(stdout, json_from_field(lease)))
            code = cli_fail(EXIT_SYSTEM, "out of memory");
        for (size_t at = 0; cli->output != OUTPUT_JSON && at < sizeof names / sizeof *names; at++)
            rows_field(rows, drax_field_find(lease, names[at]), "");
    }
    *from =
        lease && drax_result_more(page) ? drax_field_uint(drax_field_find(lease, "lease")) + 1 : 0;
    drax_result_destroy(&page);
    return code;
}

static int list_run(cli_t *cli) {
    static const char *const head[] = {"LEASE", "LEFT MS", "GRANTED MS", "KEYS", NULL};
    rows_t rows;
    int code = EXIT_OK;
    rows_begin(&rows, cli, head);
    for (uint64_t from = 1; code == EXIT_OK && from;)
        code = leases_print(cli, &rows, &from);
    return rows_end(&rows, code);
}

/* Prints one page of the lease's keys, and sets the option `after` for the next page. */
static int keys_print(cli_t *cli, uint64_t lease, drax_options_t *options, bool *more) {
    drax_result_t *page;
    int error = drax_lease_get(cli->drax, lease, options, &page);
    if (error != 0)
        return cli_call_fail(cli, error);
    int code = cli->output == OUTPUT_JSON ? cli_json_print(page) : EXIT_OK;
    const drax_field_t *keys = drax_field_find(drax_result_map(page), "attached");
    const void *key = NULL;
    size_t size = 0;
    for (size_t i = 0; i < drax_field_count(keys); i++) {
        key = drax_field_bytes(drax_field_at(keys, i), &size);
        if (cli->output == OUTPUT_JSON)
            continue;
        format_escaped(stdout, key, size);
        putchar('\n');
    }
    *more = key && drax_result_more(page);
    if (drax_options_after_set(options, key, size) != 0)
        code = cli_fail(EXIT_SYSTEM, "out of memory");
    drax_result_destroy(&page);
    return code;
}

static int keys_run(cli_t *cli) {
    uint64_t lease = 0;
    int code = lease_parse(cli, &lease);
    if (code != EXIT_OK)
        return code;
    drax_options_t *options = cli_options();
    if (!options)
        return EXIT_SYSTEM;
    drax_options_with_keys_set(options, true);
    for (bool more = true; code == EXIT_OK && more;)
        code = keys_print(cli, lease, options, &more);
    drax_options_destroy(&options);
    return code;
}

static int get_run(cli_t *cli) {
    return cli->given[0] ? keys_run(cli) : lease_call(cli, drax_lease_get, PRINT_TTL);
}

static int attach_run(cli_t *cli) {
    const char *key = cli->arguments[1];
    uint64_t lease = 0;
    int code = lease_parse(cli, &lease);
    if (code != EXIT_OK)
        return code;
    drax_options_t *options = cli_options();
    if (!options)
        return EXIT_SYSTEM;
    drax_options_lease_set(options, lease);
    drax_options_keep_value_set(options, true);
    drax_result_t *result;
    int error = drax_put(cli->drax, key, strlen(key), NULL, 0, options, &result);
    drax_options_destroy(&options);
    return result_print(cli, error, &result, PRINT_INDEX);
}

static int revoke_run(cli_t *cli) {
    return lease_call(cli, drax_lease_revoke, PRINT_NOTHING);
}
