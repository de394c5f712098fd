/* history.c: the command history, which shows who changed a key and when; compact; and
 * revision raise. */
#include <inttypes.h>
#include <time.h>

#include "cli/drax-cli/commands/io/rows.h"
#include "cli/drax-cli/text/json.h"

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

typedef struct history {
    cli_t *cli;
    rows_t rows;
    /* Revisions: the oldest retained, the next to request, and the store's at the first
     * response. */
    uint64_t first, next, last;
    size_t count;
} history_t;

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

static int page_print(history_t *self, const drax_field_t *page) {
    const drax_field_t *changes = drax_field_find(page, "events");
    if (self->count && number_of(page, "first") > self->next)
        return cli_fail(EXIT_NOT,
                        "COMPACTED: the history was compacted faster than it could be read");
    self->first = number_of(page, "first");
    self->next = number_of(page, "next");
    self->last = self->last ? self->last : number_of(page, "revision");
    for (size_t i = 0; i < drax_field_count(changes); i++, self->count++) {
        const drax_field_t *change = drax_field_at(changes, i);
        if (self->cli->output != OUTPUT_JSON)
            change_print(&self->rows, change);
        else if (!json_line_print(stdout, json_from_field(change)))
            return cli_fail(EXIT_SYSTEM, "out of memory");
    }
    return EXIT_OK;
}

static int page_ask(history_t *self) {
    cli_t *cli = self->cli;
    size_t size;
    const char *key = cli_argument(cli, 0, &size);
    drax_options_from_set(cli->options, self->next);
    int error = (cli->given[TREE] ? drax_history_tree : drax_history)(
        cli->drax, key, size, cli->options, cli_result(cli));
    return error ? cli_call_fail(cli, error) : page_print(self, drax_result_map(cli->result));
}

static int no_changes_fail(const history_t *self) {
    const char *advice = self->cli->given[TREE] ? "" : "; use --tree for all keys in a directory";
    return cli_fail(EXIT_NOT,
                    "no changes were found; the retained history starts at revision %" PRIu64 "%s",
                    self->first, advice);
}

static int history_run(cli_t *cli) {
    static const char *const head[] = {"TIME", "USER", "TYPE", "INDEX", "KEY", "VALUE", NULL};
    history_t self = {.cli = cli, .next = cli->number[FROM]};
    rows_begin(&self.rows, cli, head);
    int code;
    do
        code = page_ask(&self);
    while (code == EXIT_OK && self.next && self.next <= self.last);
    if (code == EXIT_OK && !self.count)
        code = no_changes_fail(&self);
    return rows_end(&self.rows, code);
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
