/* du.c: the command du, which prints what cli/status/sizes.h has added up. */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "cli/drax-cli/commands/io/rows.h"
#include "cli/drax-cli/commands/progress.h"
#include "cli/drax-cli/text/json.h"
#include "cli/status/sizes.h"

enum { DEPTH, LIMIT, STALE };

#define ROWS_DEFAULT 50u
#define ROWS_MAX 10000u

static int du_run(cli_t *cli);

const command_t commands_du[] = {
    {"du",
     "[DIR] [--depth N] [--limit N] [--stale]",
     "Shows the size of each subdirectory, largest first",
     "Prints the bytes, the number of keys and the name: first the total, and then\n"
     "each subdirectory and key in DIR. The bytes are those of the current keys and\n"
     "values, without the history. For Kubernetes, du /registry shows the size of each\n"
     "resource. On a terminal, the default output is a table with rounded sizes.\n"
     "\n"
     "  --depth N  show the subdirectories that are N levels below DIR (default 1)\n"
     "  --limit N  show the N largest, and add up the rest in one line (default 50)\n"
     "  --stale    read from one node's local state, which may be out of date\n",
     0,
     1,
     {{"depth", FLAG_NUMBER}, {"limit", FLAG_NUMBER}, {"stale", FLAG_SWITCH}},
     du_run},
    {0}};

/* ---- printing ---- */

/* Rounds to three digits, with the units of the web UI. */
static void size_format(char *out, size_t size, uint64_t bytes) {
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
    double amount = (double) bytes;
    size_t unit = 0;
    for (; amount >= 999.5; unit++)
        amount /= 1000;
    (void) snprintf(out, size, "%.3g %s", amount, units[unit]);
}

static void row_print(rows_t *rows, sizes_sum_t sum, slice_t name) {
    char text[24];
    if (rows->aligned) {
        size_format(text, sizeof text, sum.bytes);
        rows_text(rows, text);
    } else {
        rows_number(rows, sum.bytes);
    }
    rows_number(rows, sum.keys);
    rows_bytes(rows, name.data, name.size);
}

static int rows_print(const cli_t *cli, const sizes_t *sizes) {
    rows_t rows;
    sizes_sum_t rest = sizes->total;
    rows_begin(&rows, cli, (const char *[]){"SIZE", "KEYS", "NAME", NULL});
    row_print(&rows, sizes->total, slice_of_text("(total)"));
    for (size_t i = 0; i < sizes->largest_count; i++) {
        const sizes_entry_t *entry = &sizes->largest[i];
        row_print(&rows, entry->sum, (slice_t){entry->name, entry->name_size});
        rest.keys -= entry->sum.keys;
        rest.bytes -= entry->sum.bytes;
    }
    char name[32];
    (void) snprintf(name, sizeof name, "(%" PRIu64 " more)", sizes->count - sizes->largest_count);
    if (rest.keys)
        row_print(&rows, rest, slice_of_text(name));
    return rows_end(&rows, EXIT_OK);
}

/* ---- counting ---- */

static int sizes_count(cli_t *cli, sizes_t *sizes) {
    progress_t progress;
    int error;
    progress_begin(&progress, "counted", 0, false);
    while ((error = sizes_step(sizes)) == 0 && !sizes->ended)
        progress_show(&progress, sizes->total.keys + sizes->unfinished.keys, 0);
    progress_wipe(&progress);
    sizes_sort(sizes);
    if (error == DRAX_ERR_NO_MEMORY)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    return error ? cli_call_fail(cli, error) : EXIT_OK;
}

static int du_run(cli_t *cli) {
    const char *directory = cli->argument_count ? cli->arguments[0] : "";
    uint64_t depth = cli->given[DEPTH] ? cli->number[DEPTH] : 1;
    uint64_t limit = cli->given[LIMIT] ? cli->number[LIMIT] : ROWS_DEFAULT;
    if (depth < 1 || depth > SIZES_KEY_BYTES)
        return cli_fail(EXIT_USAGE, "--depth must be from 1 to %u", SIZES_KEY_BYTES);
    if (limit < 1 || limit > ROWS_MAX)
        return cli_fail(EXIT_USAGE, "--limit must be from 1 to %u", ROWS_MAX);
    if (!cli->output_given && isatty(STDOUT_FILENO))
        cli->output = OUTPUT_TABLE;
    sizes_t sizes = {.drax = cli->drax,
                     .directory = slice_of_text(directory),
                     .depth = (size_t) depth,
                     .limit = (size_t) limit,
                     .stale = cli->given[STALE]};
    bool all_keys = !directory[0] || strcmp(directory, "/") == 0;
    int code = sizes_count(cli, &sizes);
    if (code == EXIT_OK && !sizes.count && !all_keys)
        code = cli_fail(EXIT_NOT, "KEY_NOT_FOUND: there is no key under %s", directory);
    if (code == EXIT_OK)
        code = cli->output == OUTPUT_JSON
                   ? cli_json_print(stdout, sizes_json(&sizes, json_from_bytes))
                   : rows_print(cli, &sizes);
    sizes_end(&sizes);
    return code;
}
