/* history.c: the command history, which shows who changed a key and when; compact; and
 * revision raise. */
#include <inttypes.h>
#include <time.h>

#include "cli/drax-cli/commands/io/rows.h"

enum { TREE, FROM };

static int history_run(cli_t *cli);
static int compact_run(cli_t *cli);
static int raise_run(cli_t *cli);

const command_t commands_history[] = {
    {"history",
     "KEY | --tree DIR [--from REV]",
     "Prints who changed a key or directory, and when",
     "Prints the retained changes, oldest first. By default, a node retains its last\n"
     "100,000 revisions, up to 64 MiB. Each line has these tab-separated fields: time\n"
     "(UTC), user, type, index, key and value. A - means that the field is unknown.\n"
     "The exit code is 1 if no change is retained.\n"
     "\n"
     "  --tree       show the changes of every key under a directory\n"
     "  --from REV   start at this revision\n",
     1,
     1,
     {{"tree", FLAG_SWITCH}, {"from", FLAG_NUMBER}},
     history_run},
    {"compact",
     "REV",
     "Discards the history before a revision",
     "Afterwards, no node serves reads or watches of revisions before REV. This cannot\n"
     "be undone, but it does not affect the current keys. You never have to run this\n"
     "command, because each node limits the size of its history. Only administrators\n"
     "can run it.\n",
     1,
     1,
     {{0}},
     compact_run},
    {"revision raise",
     "REV",
     "Raises the store's revision",
     "The next write gets a revision above REV. Use this if clients remember revisions\n"
     "of another store. It changes no key, and does nothing if the revision is that\n"
     "high already. It cannot be undone. Only administrators can run it.\n",
     1,
     1,
     {{0}},
     raise_run},
    {0}};

static uint64_t number_of(const drax_field_t *map, const char *name) {
    return drax_field_uint(drax_field_find(map, name));
}

static void change_print(rows_t *rows, const drax_field_t *change) {
    char text[64] = "-";
    time_t time = (time_t) number_of(change, "time");
    struct tm parts;
    if (time && gmtime_r(&time, &parts))
        (void) strftime(text, sizeof text, "%FT%TZ", &parts);
    rows_text(rows, text);
    rows_field(rows, drax_field_find(change, "by"), "-");
    rows_field(rows, drax_field_find(change, "type"), "-");
    rows_number(rows, number_of(change, "index"));
    rows_field(rows, drax_field_find(change, "key"), "");
    rows_field(rows, drax_field_find(change, "value"), "");
}

static int changes_print(const cli_t *cli, const drax_field_t *changes) {
    static const char *const head[] = {"TIME", "USER", "TYPE", "INDEX", "KEY", "VALUE", NULL};
    rows_t rows;
    int code = EXIT_OK;
    rows_begin(&rows, cli, head);
    for (size_t i = 0; code == EXIT_OK && i < drax_field_count(changes); i++) {
        if (cli->output == OUTPUT_JSON)
            code = cli_field_print(drax_field_at(changes, i));
        else
            change_print(&rows, drax_field_at(changes, i));
    }
    return rows_end(&rows, code);
}

static int history_run(cli_t *cli) {
    size_t size;
    const char *key = cli_argument(cli, 0, &size);
    drax_options_from_set(cli->options, cli->number[FROM]);
    drax_options_all_pages_set(cli->options, true);
    int error = (cli->given[TREE] ? drax_history_tree : drax_history)(
        cli->drax, key, size, cli->options, cli_result(cli));
    if (error != 0)
        return cli_call_fail(cli, error);
    const drax_field_t *history = drax_result_map(cli->result);
    const drax_field_t *changes = drax_field_find(history, "events");
    if (drax_field_count(changes) > 0)
        return changes_print(cli, changes);
    const char *advice = cli->given[TREE] ? "" : "; use --tree for all keys in a directory";
    return cli_fail(EXIT_NOT,
                    "no changes were found; the retained history starts at revision %" PRIu64 "%s",
                    number_of(history, "first"), advice);
}

typedef int revision_call_fn(drax_t *drax, uint64_t revision, const drax_options_t *options,
                             drax_result_t **out);

static int revision_call(cli_t *cli, revision_call_fn *call) {
    uint64_t revision;
    if (!format_number_parse(cli->arguments[0], &revision) || revision == 0)
        return cli_fail(EXIT_USAGE, "'%s' is not a revision", cli->arguments[0]);
    return cli_report(cli, call(cli->drax, revision, NULL, cli_result(cli)), NULL);
}

static int compact_run(cli_t *cli) {
    return revision_call(cli, drax_compact);
}

static int raise_run(cli_t *cli) {
    return revision_call(cli, drax_revision_raise);
}
