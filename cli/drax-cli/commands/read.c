/* read.c: the commands get, ls, keys, count and exists. */
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/base/minmax.h"
#include "cli/drax-cli/commands/io/pages.h"
#include "cli/drax-cli/commands/io/rows.h"
#include "cli/drax-cli/text/json.h"

/* get and ls share their first flags, and each has more of its own. */
enum { KEYS, LIMIT, PREFIX, VALUES, STALE, FULL, REVISION, OWN_FLAGS };
enum { GET_INDEX = OWN_FLAGS, GET_RAW };
enum { LS_START = OWN_FLAGS, LS_END, LS_SHALLOW };

#define LIST_FLAGS                                                                                 \
    {"keys", FLAG_SWITCH}, {"limit", FLAG_NUMBER}, {"prefix", FLAG_SWITCH},                        \
        {"values", FLAG_SWITCH}, {"stale", FLAG_SWITCH}, {"full", FLAG_SWITCH}, {                  \
        "revision", FLAG_NUMBER                                                                    \
    }
#define LIST_USAGE "[--keys] [--limit N] [--prefix] [--values] [--stale] [--full] [--revision N]"
#define LIST_HELP                                                                                  \
    "  --prefix      select all keys that begin with the argument\n"                               \
    "  --keys        print only the keys\n"                                                        \
    "  --values      print only the values\n"                                                      \
    "  --limit N     list at most N keys\n"                                                        \
    "  --stale       read from one node's local state, which may be out of date\n"                 \
    "  --full        add four fields: the index, the revision that created the key,\n"             \
    "                the number of writes since then, and the lease or -\n"                        \
    "  --revision N  read the keys as they were at this revision; the node must run\n"             \
    "                with --history-previous on\n"

static int get_run(cli_t *cli);
static int ls_run(cli_t *cli);
static int keys_run(cli_t *cli);
static int count_run(cli_t *cli);
static int exists_run(cli_t *cli);

const command_t commands_read[] = {
    {"get",
     "KEY [KEY...] [--index] [--raw] " LIST_USAGE,
     "Prints the value of a key",
     "Prints the value unchanged, followed by a newline. On a terminal, control\n"
     "characters are shown as \\xHH. Several keys are printed in the format of ls.\n"
     "\n"
     "  --index       first print the index of the last change and a tab; the value\n"
     "                is then escaped as in ls\n"
     "  --raw         do not add a newline\n" LIST_HELP,
     1,
     SIZE_MAX,
     {LIST_FLAGS, {"index", FLAG_SWITCH}, {"raw", FLAG_SWITCH}},
     get_run},
    {"ls",
     "[DIR] " LIST_USAGE " [--start KEY] [--before KEY] [--shallow]",
     "Lists the keys under a directory, or all keys",
     "Prints one line per key: key, tab, value. In keys and values, a tab, newline,\n"
     "backslash or byte that is not UTF-8 is escaped as \\t, \\n, \\\\ or \\xHH.\n"
     "\n" LIST_HELP "  --start KEY   start at this key\n"
     "  --before KEY  stop before this key\n"
     "  --shallow     list only one level; a subdirectory is one line, whose key ends\n"
     "                in a slash\n",
     0,
     1,
     {LIST_FLAGS, {"start", FLAG_TEXT}, {"before", FLAG_TEXT}, {"shallow", FLAG_SWITCH}},
     ls_run},
    {"keys",
     "[PATTERN]",
     "Lists the keys that match a pattern",
     "PATTERN may contain the shell wildcards *, ? and [...], so quote it. A * also\n"
     "matches slashes. A PATTERN without wildcards is treated as a prefix.\n",
     0,
     1,
     {{0}},
     keys_run},
    {"count",
     "[DIR] [--prefix]",
     "Counts the keys under a directory, or all keys",
     "  --prefix   count all keys that begin with the argument\n",
     0,
     1,
     {{"prefix", FLAG_SWITCH}},
     count_run},
    {"exists",
     "KEY [KEY...]",
     "Checks whether keys exist",
     "Prints true or false for each key. The exit code is 0 if all of the keys exist,\n"
     "and 1 otherwise.\n",
     1,
     SIZE_MAX,
     {{0}},
     exists_run},
    {0}};

/* ---- printing pairs as rows ---- */

typedef struct printer {
    cli_t *cli;
    rows_t rows;
    bool index_first, key, value, index_after, full;
    uint64_t count;
} printer_t;

static printer_t printer_begin(cli_t *cli, bool index_first, bool key, bool value, bool full) {
    bool table = cli->output == OUTPUT_TABLE;
    printer_t self = {
        .cli = cli, .index_first = index_first && !table, .key = key, .value = value, .full = full};
    self.index_after = (table || full) && !self.index_first;
    const char *head[7] = {NULL}, **next = head;
    if (self.index_first)
        *next++ = "INDEX";
    if (key)
        *next++ = "KEY";
    if (value)
        *next++ = "VALUE";
    if (self.index_after)
        *next++ = "INDEX";
    if (full) {
        *next++ = "CREATED";
        *next++ = "VERSION";
        *next = "LEASE";
    }
    rows_begin(&self.rows, cli, head);
    return self;
}

static void pair_print(printer_t *self, const drax_field_t *pair) {
    if (self->index_first)
        rows_field(&self->rows, drax_field_find(pair, "index"), "");
    if (self->key)
        rows_field(&self->rows, drax_field_find(pair, "key"), "");
    if (self->value)
        rows_field(&self->rows, drax_field_find(pair, "value"), "");
    if (self->index_after)
        rows_field(&self->rows, drax_field_find(pair, "index"), "");
    if (self->full) {
        rows_field(&self->rows, drax_field_find(pair, "created"), "");
        rows_field(&self->rows, drax_field_find(pair, "version"), "");
        rows_field(&self->rows, drax_field_find(pair, "lease"), "-");
    }
}

/* ---- listings ---- */

static bool pair_fits(const drax_field_t *pair, const char *pattern) {
    char key[PAGES_KEY_BYTES + 1];
    size_t size;
    const char *bytes = drax_field_bytes(drax_field_find(pair, "key"), &size);
    snprintf(key, sizeof key, "%.*s", (int) size, bytes);
    return fnmatch(pattern, key, 0) == 0;
}

static int page_print(printer_t *self, const pages_t *pages, const char *pattern) {
    const drax_field_t *pairs = drax_field_find(drax_result_map(pages->page), "pairs");
    for (size_t i = 0; i < pages->count; i++) {
        const drax_field_t *pair = drax_field_at(pairs, i);
        if (pattern && !pair_fits(pair, pattern))
            continue;
        self->count++;
        if (self->cli->output != OUTPUT_JSON) {
            pair_print(self, pair);
            continue;
        }
        fputs(self->count == 1 ? "{\"pairs\": [" : ", ", stdout);
        if (!json_print(stdout, json_from_field(pair)))
            return cli_fail(EXIT_SYSTEM, "out of memory");
    }
    return ferror(stdout) ? EXIT_IO : EXIT_OK;
}

/* The JSON output is one object for all pages: the pairs, followed by `more` and `revision` of the
 * last page. */
static int listing_print(printer_t *self, pages_t *pages, const char *pattern) {
    const drax_result_t *page;
    uint64_t revision = 0;
    int error = 0, code = EXIT_OK;
    do {
        while (code == EXIT_OK && (error = pages_next(pages, &page)) == 0 && page) {
            code = page_print(self, pages, pattern);
            revision = drax_result_revision(page);
        }
    } while (!self->count && pages_restart(pages, error));
    if (!pages->directory && !self->count && (error == 0 || error == DRAX_ERR_KEY_NOT_FOUND))
        code = cli_fail(EXIT_NOT, "KEY_NOT_FOUND: there are no such keys");
    else if (error != 0)
        code = cli_key_fail(self->cli, error, pages->directory ? pages->directory : "");
    else if (code == EXIT_OK && self->cli->output == OUTPUT_JSON)
        printf("%s], \"more\": %s, \"revision\": %" PRIu64 "}\n",
               self->count ? "" : "{\"pairs\": [", pages->more ? "true" : "false", revision);
    pages_end(pages);
    return rows_end(&self->rows, code);
}

static int flagged_print(cli_t *cli, pages_t *pages, bool index_first) {
    if (cli->given[KEYS] && cli->given[VALUES])
        return cli_fail(EXIT_USAGE, "--keys and --values cannot be used together");
    printer_t printer =
        printer_begin(cli, index_first, !cli->given[VALUES], !cli->given[KEYS], cli->given[FULL]);
    pages->drax = cli->drax;
    pages->keys_only = cli->given[KEYS];
    pages->stale = cli->given[STALE];
    pages->limit = cli->number[LIMIT];
    pages->full = cli->given[FULL];
    pages->revision = cli->number[REVISION];
    return listing_print(&printer, pages, NULL);
}

static int ls_run(cli_t *cli) {
    const char *name = cli->argument_count ? cli->arguments[0] : "";
    pages_t pages = {
        .start = cli->text[LS_START], .end = cli->text[LS_END], .shallow = cli->given[LS_SHALLOW]};
    if (pages.shallow && cli->given[REVISION])
        return cli_fail(EXIT_USAGE, "--shallow and --revision cannot be used together");
    if (cli->given[PREFIX])
        pages.prefix = name;
    else if (cli->argument_count || !pages.start)
        pages.directory = name;
    return flagged_print(cli, &pages, false);
}

static int keys_run(cli_t *cli) {
    const char *pattern = cli->argument_count ? cli->arguments[0] : "";
    size_t fixed = strcspn(pattern, "*?[\\");
    char *prefix = strndup(pattern, fixed);
    if (!prefix)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    pages_t pages = {.drax = cli->drax, .prefix = prefix, .keys_only = true};
    printer_t printer = printer_begin(cli, false, true, false, false);
    int code = listing_print(&printer, &pages, pattern[fixed] ? pattern : NULL);
    free(prefix);
    return code;
}

/* ---- reading individual keys ---- */

static void value_print(const drax_result_t *result, bool raw) {
    size_t size;
    const void *value = drax_result_value(result, &size);
    if (isatty(STDOUT_FILENO))
        format_harmless(stdout, value, size);
    else if (size > 0)
        fwrite(value, 1, size, stdout);
    if (!raw)
        fputc('\n', stdout);
}

static int key_get(printer_t *self, const char *key) {
    cli_t *cli = self->cli;
    int error = drax_get(cli->drax, key, strlen(key), cli->options, cli_result(cli));
    if (error != 0)
        return cli_key_fail(cli, error, key);
    self->count++;
    if (cli->output == OUTPUT_JSON)
        return cli_field_print(drax_result_map(cli->result));
    if (cli->argument_count == 1 && !self->key && !self->index_first && !self->full &&
        !self->rows.aligned)
        value_print(cli->result, cli->given[GET_RAW]);
    else
        pair_print(self, drax_result_map(cli->result));
    return EXIT_OK;
}

static int keys_get(cli_t *cli) {
    bool full = cli->given[FULL];
    bool named =
        (cli->argument_count > 1 || cli->output == OUTPUT_TABLE || full) && !cli->given[VALUES];
    printer_t printer = printer_begin(cli, cli->given[GET_INDEX], named, true, full);
    int code = EXIT_OK;
    for (size_t i = 0; i < cli->argument_count && code <= EXIT_NOT; i++) {
        int own = key_get(&printer, cli->arguments[i]);
        code = MAX_OF(own, code);
    }
    int printed = rows_end(&printer.rows, printer.count ? EXIT_OK : code);
    return MAX_OF(printed, code);
}

/* Whether two arguments were probably meant as a range, as in etcdctl: they are in ascending order,
 * and neither key exists. */
static bool range_meant(const cli_t *cli) {
    bool meant = cli->argument_count == 2 && strcmp(cli->arguments[0], cli->arguments[1]) < 0;
    for (size_t i = 0, size; meant && i < 2; i++) {
        const char *key = cli_argument(cli, i, &size);
        meant = drax_get(cli->drax, key, size, cli->options, NULL) == DRAX_ERR_KEY_NOT_FOUND;
    }
    return meant;
}

static int get_run(cli_t *cli) {
    bool lists = cli->given[PREFIX] || cli->given[KEYS];
    if (cli->given[GET_RAW] && (lists || cli->argument_count > 1 || cli->given[GET_INDEX] ||
                                cli->given[FULL] || cli->output != OUTPUT_PLAIN))
        return cli_fail(EXIT_USAGE, "--raw prints a single value and nothing else");
    if (lists ? cli->argument_count > 1 : cli->given[LIMIT])
        return cli_fail(EXIT_USAGE,
                        "to list keys, use get --prefix PREFIX, or ls --start A --before B");
    if (lists)
        return flagged_print(cli, &(pages_t){.prefix = cli->arguments[0]}, cli->given[GET_INDEX]);
    drax_options_stale_set(cli->options, cli->given[STALE]);
    drax_options_full_set(cli->options, cli->given[FULL]);
    drax_options_revision_set(cli->options, cli->number[REVISION]);
    if (range_meant(cli))
        return cli_fail(EXIT_USAGE,
                        "neither key exists; to list a range, use ls --start %s --before %s",
                        cli->arguments[0], cli->arguments[1]);
    return keys_get(cli);
}

static void exists_print(const drax_result_t *result) {
    puts(drax_result_exists(result) ? "true" : "false");
}

static int key_exists(cli_t *cli, const char *key) {
    int error = drax_exists(cli->drax, key, strlen(key), NULL, cli_result(cli));
    int code = cli_report(cli, error, exists_print);
    return code == EXIT_OK && !drax_result_exists(cli->result) ? EXIT_NOT : code;
}

static int exists_run(cli_t *cli) {
    return cli_each(cli, key_exists);
}

/* ---- counting ---- */

/* Counts page by page, so that the node can serve other requests in between. */
static int count_run(cli_t *cli) {
    const char *name = cli->argument_count ? cli->arguments[0] : "";
    pages_t pages = {.drax = cli->drax, .keys_only = true};
    const drax_result_t *page;
    int error;
    *(cli->given[0] ? &pages.prefix : &pages.directory) = name;
    while (((error = pages_next(&pages, &page)) == 0 && page) || pages_restart(&pages, error))
        continue;
    pages_end(&pages);
    if (error != 0 && error != DRAX_ERR_KEY_NOT_FOUND)
        return cli_call_fail(cli, error);
    return cli_number_print(cli, "count", (long long) pages.given);
}
