/* change.c: the commands incr, decr, expire, persist and ttl. expire and persist read the key
 * first, and then use compare-and-swap. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/clock.h"
#include "broker/base/decimal.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/text/format.h"

#define PAUSE_MAX_MS 64u
/* How long to retry conflicts without --timeout. This is longer than a call's timeout, because each
 * conflict means that another client made progress. */
#define CONTEND_MS 60000u
#define AGAIN (-1)

static int incr_run(cli_t *cli);
static int expire_run(cli_t *cli);
static int ttl_run(cli_t *cli);

#define STEP_HELP                                                                                  \
    "Prints the new number. A missing key counts as 0. The key keeps its TTL or\n"                 \
    "lease. Concurrent updates are safe: none of them is lost.\n"                                  \
    "\n"                                                                                           \
    "  --ttl DURATION   give the key this TTL, unless it has a TTL or lease already\n" FENCE_HELP( \
        "          ")
#define TTL_HELP                                                                                   \
    "The key is rewritten with the same value, and is detached from its lease.\n"                  \
    "\n" FENCE_HELP("   ")

const command_t commands_change[] = {
    {"incr",
     "KEY [N] [--ttl DURATION] [--fence]",
     "Increments a number by 1, or by N",
     STEP_HELP,
     1,
     2,
     {{"ttl", FLAG_DURATION}, FENCE_FLAG},
     incr_run},
    {"decr",
     "KEY [N] [--ttl DURATION] [--fence]",
     "Decrements a number by 1, or by N",
     STEP_HELP,
     1,
     2,
     {{"ttl", FLAG_DURATION}, FENCE_FLAG},
     incr_run},
    {"ttl", "KEY", "Prints a key's remaining TTL in seconds, or -1", "", 1, 1, {{0}}, ttl_run},
    {"expire",
     "KEY DURATION [--fence]",
     "Sets a key's time to live (TTL)",
     TTL_HELP,
     2,
     2,
     {FENCE_FLAG},
     expire_run},
    {"persist", "KEY [--fence]", "Removes a key's TTL", TTL_HELP, 1, 1, {FENCE_FLAG}, expire_run},
    {0}};

static int incr_run(cli_t *cli) {
    const char *step = cli->argument_count > 1 ? cli->arguments[1] : "1";
    int64_t amount, sum;
    if (!decimal_parse(slice_of_text(step), &amount) || amount == INT64_MIN)
        return cli_fail(EXIT_USAGE, "'%s' is not a 64-bit integer", step);
    if (strcmp(cli->command->name, "decr") == 0)
        amount = -amount;
    drax_options_ttl_set(cli->options, cli->number[0]);
    int error = drax_add(cli->drax, DRAX_TEXT(cli->arguments[0]), amount, cli->options, &sum, NULL);
    return error ? cli_call_fail(cli, error) : cli_number_print(cli, "value", sum);
}

/* Writes the key's value again, with cli->options. Returns an exit code, or AGAIN after a
 * conflict. */
static int rewrite_try(cli_t *cli) {
    const char *key = cli->arguments[0];
    int error = drax_get(cli->drax, key, strlen(key), NULL, cli_result(cli));
    if (error != 0)
        return cli_key_fail(cli, error, key);
    size_t size;
    const void *value = drax_result_value(cli->result, &size);
    error = drax_atomic_put(cli->drax, key, strlen(key), value, size,
                            drax_result_index(cli->result), cli->options, NULL);
    if (error == DRAX_ERR_KEY_MODIFIED || error == DRAX_ERR_KEY_NOT_FOUND)
        return AGAIN;
    return error ? cli_call_fail(cli, error) : EXIT_OK;
}

static int rewrite(cli_t *cli) {
    uint64_t until_ms = clock_now_ms() + (cli->timeout_given ? cli->timeout_ms : CONTEND_MS);
    int code = rewrite_try(cli);
    for (uint32_t pause_max_ms = 2; code == AGAIN && clock_now_ms() < until_ms;) {
        (void) poll(NULL, 0, (int) arc4random_uniform(pause_max_ms));
        pause_max_ms = pause_max_ms < PAUSE_MAX_MS ? 2 * pause_max_ms : pause_max_ms;
        code = rewrite_try(cli);
    }
    return code != AGAIN ? code
                         : cli_fail(EXIT_NOT, "KEY_MODIFIED: nothing was written, because other "
                                              "clients changed the key during every attempt");
}

static int expire_run(cli_t *cli) {
    uint64_t ttl_ms = 0;
    if (cli->argument_count > 1 && (!format_duration_parse(cli->arguments[1], &ttl_ms) || !ttl_ms))
        return cli_fail(EXIT_USAGE,
                        "'%s' is not a duration such as " CLI_DURATIONS
                        "; use del to delete a key now, or persist to remove its TTL",
                        cli->arguments[1]);
    drax_options_ttl_set(cli->options, ttl_ms);
    int code = rewrite(cli);
    if (code == EXIT_OK && cli->output == OUTPUT_JSON)
        return cli_number_print(cli, "ttl_ms", ttl_ms ? (long long) ttl_ms : -1);
    return code;
}

static int ttl_run(cli_t *cli) {
    const char *key = cli->arguments[0];
    int error = drax_get(cli->drax, key, strlen(key), NULL, cli_result(cli));
    if (error != 0)
        return cli_key_fail(cli, error, key);
    long long ms = (long long) drax_result_ttl_ms(cli->result);
    long long left = cli->output == OUTPUT_JSON ? ms : (ms + 999) / 1000;
    return cli_number_print(cli, "ttl_ms", left ? left : -1);
}
