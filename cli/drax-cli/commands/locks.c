/* locks.c: the command locks, which shows who holds locks and who waits for them. */
#include <inttypes.h>

#include "cli/drax-cli/commands/io/pages.h"
#include "cli/drax-cli/commands/io/rows.h"

static int locks_run(cli_t *cli);

const command_t commands_locks[] = {
    {"locks",
     "[PREFIX] [--stale]",
     "Shows who holds locks, and who waits",
     "Prints one line for the holder of each lock whose key begins with PREFIX, and\n"
     "then one for each of its first 100 waiters, in their order. The fields are the\n"
     "key, holds or waits, the host, the process id, the seconds since the grant or\n"
     "the request, the user, and the holder's token. An unknown field is -.\n"
     "To end a lock whose holder hangs, use lease revoke TOKEN.\n"
     "\n"
     "  --stale   read from one node's local state, which may be out of date\n",
     0,
     1,
     {{"stale", FLAG_SWITCH}},
     locks_run},
    {0}};

static void party_print(rows_t *rows, const drax_field_t *lock, const drax_field_t *party,
                        bool holds) {
    const drax_field_t *age = drax_field_find(party, "age_ms");
    rows_field(rows, drax_field_find(lock, "key"), "");
    rows_text(rows, holds ? "holds" : "waits");
    rows_field(rows, drax_field_find(party, "host"), "-");
    rows_field(rows, drax_field_find(party, "pid"), "-");
    if (age)
        rows_number(rows, drax_field_uint(age) / 1000);
    else
        rows_text(rows, "-");
    rows_field(rows, drax_field_find(party, "user"), "-");
    rows_field(rows, holds ? drax_field_find(lock, "token") : NULL, "-");
}

/* Returns how many of its waiters are not listed. */
static uint64_t lock_print(rows_t *rows, const drax_field_t *lock) {
    const drax_field_t *waiters = drax_field_find(lock, "waiters");
    party_print(rows, lock, drax_field_find(lock, "holder"), true);
    for (size_t at = 0; at < drax_field_count(waiters); at++)
        party_print(rows, lock, drax_field_at(waiters, at), false);
    return drax_field_uint(drax_field_find(lock, "waiting")) - drax_field_count(waiters);
}

static int locks_print(const cli_t *cli, const drax_field_t *locks) {
    static const char *const head[] = {"KEY",     "STATE", "HOST",  "PID",
                                       "SECONDS", "USER",  "TOKEN", NULL};
    uint64_t unlisted = 0;
    rows_t rows;
    int code = EXIT_OK;
    rows_begin(&rows, cli, head);
    for (size_t i = 0; code == EXIT_OK && i < drax_field_count(locks); i++) {
        if (cli->output == OUTPUT_JSON)
            code = cli_field_print(drax_field_at(locks, i));
        else
            unlisted += lock_print(&rows, drax_field_at(locks, i));
    }
    code = rows_end(&rows, code);
    if (unlisted)
        cli_fail(EXIT_OK, "further waiters that are not listed: %" PRIu64, unlisted);
    return code;
}

static int locks_run(cli_t *cli) {
    bound_t start, end;
    if (!pages_prefix_range(cli->argument_count ? cli->arguments[0] : "", &start, &end))
        return locks_print(cli, NULL); /* no key is that long */
    drax_options_stale_set(cli->options, cli->given[0]);
    drax_options_all_pages_set(cli->options, true);
    int error = drax_lock_list(cli->drax, start.bytes, start.size, end.bytes, end.size,
                               cli->options, cli_result(cli));
    if (error != 0)
        return cli_call_fail(cli, error);
    return locks_print(cli, drax_field_find(drax_result_map(cli->result), "locks"));
}
