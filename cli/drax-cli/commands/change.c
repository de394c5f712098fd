/* change.c: the commands incr, decr, expire, persist and ttl. Those that write read the key first,
 * and then use compare-and-swap. */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/clock.h"
#include "broker/base/slice.h"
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
    "\n" FENCE_HELP("   ")
#define TTL_HELP                                                                                   \
    "The key is rewritten with the same value, and is detached from its lease.\n"                  \
    "\n" FENCE_HELP("   ")

const command_t commands_change[] = {
    {"incr",
     "KEY [N] [--fence]",
     "Increments a number by 1, or by N",
     STEP_HELP,
     1,
     2,
     {FENCE_FLAG},
     incr_run},
    {"decr",
     "KEY [N] [--fence]",
     "Decrements a number by 1, or by N",
     STEP_HELP,
     1,
     2,
     {FENCE_FLAG},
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

typedef struct change {
    cli_t *cli;
    bool counts;
    long long step, number;
    uint64_t ttl_ms;
} change_t;

/* Allows trailing white space, such as the newline that `echo` adds. */
static bool integer_parse(const char *bytes, size_t size, long long *out) {
    char text[32] = "", *end;
    if (size == 0 || size >= sizeof text)
        return false;
    memcpy(text, bytes, size);
    errno = 0;
    *out = strtoll(text, &end, 10);
    return errno == 0 && end > text && end + strspn(end, " \r\n") == text + size;
}

/* As drax_atomic_put, but the key keeps its deadline, which atomic_put would set anew. */
static int deadline_keeping_put(cli_t *cli, slice_t key, slice_t value, uint64_t index) {
    drax_txn_t *txn = drax_txn_new();
    drax_options_t *keep = drax_options_new();
    drax_result_t *result = NULL;
    int error = DRAX_ERR_NO_MEMORY;
    if (txn && keep) {
        drax_options_keep_lease_set(keep, true);
        drax_txn_compare_index(txn, key.data, key.size, DRAX_EQUAL, index);
        drax_txn_put(txn, DRAX_THEN, key.data, key.size, value.data, value.size, keep);
        error = drax_txn_call(cli->drax, txn, cli->options, &result);
    }
    if (error == 0 && !drax_result_succeeded(result))
        error = DRAX_ERR_KEY_MODIFIED;
    drax_result_destroy(&result);
    drax_options_destroy(&keep);
    drax_txn_destroy(&txn);
    return error;
}

static int value_swap(const change_t *self, slice_t key, slice_t value, const drax_result_t *old) {
    cli_t *cli = self->cli;
    uint64_t index = drax_result_index(old);
    if (self->counts && old)
        return deadline_keeping_put(cli, key, value, index);
    drax_options_ttl_set(cli->options, self->ttl_ms);
    return drax_atomic_put(cli->drax, key.data, key.size, value.data, value.size, index,
                           cli->options, NULL);
}

/* `old` is NULL if the key does not exist. Returns an exit code, or AGAIN after a conflict. */
static int change_write(change_t *self, const drax_result_t *old) {
    char digits[32];
    size_t size, key_size;
    const char *value = drax_result_value(old, &size), *key = cli_argument(self->cli, 0, &key_size);
    long long before = 0;
    if (self->counts) {
        if (old && !integer_parse(value, size, &before))
            return cli_fail(EXIT_USAGE, "the value of %s is not a 64-bit integer", key);
        if (ckd_add(&self->number, before, self->step))
            return cli_fail(EXIT_USAGE, "the result would not fit in 64 bits");
        size = (size_t) snprintf(digits, sizeof digits, "%lld", self->number);
        value = digits;
    }
    int error = value_swap(self, (slice_t){(const uint8_t *) key, key_size},
                           (slice_t){(const uint8_t *) value, size}, old);
    if (error == DRAX_ERR_KEY_MODIFIED || error == DRAX_ERR_KEY_EXISTS ||
        error == DRAX_ERR_KEY_NOT_FOUND || error == DRAX_ERR_LEASE_NOT_FOUND)
        return AGAIN;
    return error ? cli_call_fail(self->cli, error) : EXIT_OK;
}

static int change_try(change_t *self) {
    const char *key = self->cli->arguments[0];
    int error = drax_get(self->cli->drax, key, strlen(key), NULL, cli_result(self->cli));
    if (error != 0 && !(self->counts && error == DRAX_ERR_KEY_NOT_FOUND))
        return cli_key_fail(self->cli, error, key);
    return change_write(self, self->cli->result);
}

static int change_make(change_t *self) {
    const cli_t *cli = self->cli;
    uint64_t until_ms = clock_now_ms() + (cli->timeout_given ? cli->timeout_ms : CONTEND_MS);
    int code = change_try(self);
    for (uint32_t pause_max_ms = 2; code == AGAIN && clock_now_ms() < until_ms;) {
        (void) poll(NULL, 0, (int) arc4random_uniform(pause_max_ms));
        pause_max_ms = pause_max_ms < PAUSE_MAX_MS ? 2 * pause_max_ms : pause_max_ms;
        code = change_try(self);
    }
    return code != AGAIN ? code
                         : cli_fail(EXIT_NOT, "KEY_MODIFIED: nothing was written, because other "
                                              "clients changed the key during every attempt");
}

static int incr_run(cli_t *cli) {
    change_t change = {.cli = cli, .counts = true};
    const char *step = cli->argument_count > 1 ? cli->arguments[1] : "1";
    if (!integer_parse(step, strlen(step), &change.step) || change.step == LLONG_MIN)
        return cli_fail(EXIT_USAGE, "'%s' is not a 64-bit integer", step);
    if (strcmp(cli->command->name, "decr") == 0)
        change.step = -change.step;
    int code = change_make(&change);
    return code == EXIT_OK ? cli_number_print(cli, "value", change.number) : code;
}

static int expire_run(cli_t *cli) {
    change_t change = {.cli = cli};
    if (cli->argument_count > 1 &&
        (!format_duration_parse(cli->arguments[1], &change.ttl_ms) || !change.ttl_ms))
        return cli_fail(EXIT_USAGE,
                        "'%s' is not a duration such as " CLI_DURATIONS
                        "; use del to delete a key now, or persist to remove its TTL",
                        cli->arguments[1]);
    int code = change_make(&change);
    if (code == EXIT_OK && cli->output == OUTPUT_JSON)
        return cli_number_print(cli, "ttl_ms", change.ttl_ms ? (long long) change.ttl_ms : -1);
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
