/* role.c: the role commands. */
#include <string.h>

#include "cli/drax-cli/commands/io/pages.h"
#include "cli/drax-cli/commands/io/rows.h"
#include "cli/drax-cli/text/json.h"

#define LINES_HELP                                                                                 \
    "Each line has the role's name, its right (read, write, write-only or none), and\n"            \
    "then key KEY or range START END. An empty END means that the range has no end.\n"             \
    "The fields are separated by tabs.\n"
#define RANGE_HELP                                                                                 \
    "With END, the range has the keys from KEY up to but not including END. An empty\n"            \
    "END means that the range has no end.\n"                                                       \
    "\n"                                                                                           \
    "  --prefix           the range has all keys that start with KEY\n"

enum { FLAG_PREFIX };

static int list_run(cli_t *cli);
static int get_run(cli_t *cli);
static int add_run(cli_t *cli);
static int grant_run(cli_t *cli);
static int revoke_run(cli_t *cli);
static int remove_run(cli_t *cli);

const command_t commands_role[] = {
    {"role list", "", "Lists the roles and their grants", LINES_HELP, 0, 0, {{0}}, list_run},
    {"role get", "NAME", "Prints a role's grants", LINES_HELP, 1, 1, {{0}}, get_run},
    {"role add",
     "NAME",
     "Adds a role without grants",
     "Give it rights with role grant, and give it to users with user grant --role.\n",
     1,
     1,
     {{0}},
     add_run},
    {"role grant",
     "NAME RIGHT KEY [END] [--prefix]",
     "Grants a role a right on a key or a range",
     "RIGHT is read, write (which includes reading) or write-only. It replaces the\n"
     "role's right on exactly the same range.\n"
     "\n" RANGE_HELP,
     3,
     4,
     {{"prefix", FLAG_SWITCH}},
     grant_run},
    {"role revoke",
     "NAME KEY [END] [--prefix]",
     "Revokes one grant of a role",
     "Name the key or the range exactly as it was granted.\n"
     "\n" RANGE_HELP,
     2,
     3,
     {{"prefix", FLAG_SWITCH}},
     revoke_run},
    {"role remove", "NAME", "Removes a role, also from its users", "", 1, 1, {{0}}, remove_run},
    {0}};

/* ---- printing ---- */

static const char *const head[] = {"NAME", "RIGHT", "ON", "KEY", "END", NULL};

static bool field_is(const drax_field_t *field, const char *text) {
    size_t size;
    const void *bytes = drax_field_bytes(field, &size);
    return bytes && size == strlen(text) && memcmp(bytes, text, size) == 0;
}

/* `grant` is NULL for a role that has none. */
static void row_add(rows_t *rows, const drax_field_t *role, const drax_field_t *grant) {
    const drax_field_t *right = drax_field_find(grant, "right"),
                       *end = drax_field_find(grant, "end");
    bool single = drax_field_kind(end) == DRAX_FIELD_BOOL;
    rows_field(rows, drax_field_find(role, "name"), "-");
    if (field_is(right, "write_only"))
        rows_text(rows, "write-only");
    else
        rows_field(rows, right, "none");
    if (grant)
        rows_text(rows, single ? "key" : "range");
    else
        rows_text(rows, "");
    rows_field(rows, drax_field_find(grant, "start"), "");
    rows_field(rows, end, "");
}

static int role_print(const cli_t *cli, rows_t *rows, const drax_field_t *role) {
    const drax_field_t *grants = drax_field_find(role, "grants");
    if (cli->output == OUTPUT_JSON)
        return cli_field_print(role);
    if (!drax_field_count(grants))
        row_add(rows, role, NULL);
    for (size_t i = 0; i < drax_field_count(grants); i++)
        row_add(rows, role, drax_field_at(grants, i));
    return EXIT_OK;
}

static int get_run(cli_t *cli) {
    rows_t rows;
    int error = drax_role_get(cli->drax, cli->arguments[0], NULL, cli_result(cli));
    if (error != 0)
        return cli_call_fail(cli, error);
    rows_begin(&rows, cli, head);
    int code = role_print(cli, &rows, drax_result_map(cli->result));
    return rows_end(&rows, code);
}

static int list_run(cli_t *cli) {
    return rows_list(cli, head, drax_role_list, "roles", role_print);
}

/* ---- changes ---- */

static int add_run(cli_t *cli) {
    return cli_report(cli, drax_role_add(cli->drax, cli->arguments[0], NULL, cli_result(cli)),
                      NULL);
}

static int remove_run(cli_t *cli) {
    return cli_report(cli, drax_role_remove(cli->drax, cli->arguments[0], NULL, cli_result(cli)),
                      NULL);
}

typedef struct range {
    const char *start, *end;
    size_t end_size;
    bound_t prefix_start, prefix_end;
} range_t;

/* Reads KEY [END] [--prefix], where KEY is the argument `at`. Returns an exit code. */
static int range_read(const cli_t *cli, size_t at, range_t *out) {
    *out = (range_t){cli->arguments[at], DRAX_ONE_KEY, .prefix_start = {.size = 0}};
    bool has_end = cli->argument_count > at + 1;
    if (has_end && cli->given[FLAG_PREFIX])
        return cli_fail(EXIT_USAGE, "give either END or --prefix");
    /* An unset variable in a script must not grant the whole store. */
    if (!out->start[0] && !has_end)
        return cli_fail(EXIT_USAGE, "KEY is empty; for all keys, give '' as both KEY and END");
    if (has_end) {
        out->end = cli_argument(cli, at + 1, &out->end_size);
    } else if (cli->given[FLAG_PREFIX]) {
        if (!pages_prefix_range(out->start, &out->prefix_start, &out->prefix_end))
            return cli_fail(EXIT_USAGE, "the prefix is longer than a key can be");
        out->end = out->prefix_end.bytes;
        out->end_size = out->prefix_end.size;
    }
    return EXIT_OK;
}

static int grant_run(cli_t *cli) {
    static const char *const rights[] = {[DRAX_RIGHT_READ] = "read",
                                         [DRAX_RIGHT_WRITE] = "write",
                                         [DRAX_RIGHT_WRITE_ONLY] = "write-only"};
    range_t range;
    size_t right = 0;
    while (right < sizeof rights / sizeof *rights && strcmp(rights[right], cli->arguments[1]) != 0)
        right++;
    if (right == sizeof rights / sizeof *rights)
        return cli_fail(EXIT_USAGE, "RIGHT must be read, write or write-only");
    int code = range_read(cli, 2, &range);
    if (code != EXIT_OK)
        return code;
    int error =
        drax_role_grant(cli->drax, cli->arguments[0], (drax_right_t) right, range.start,
                        strlen(range.start), range.end, range.end_size, NULL, cli_result(cli));
    return cli_report(cli, error, NULL);
}

static int revoke_run(cli_t *cli) {
    range_t range;
    int code = range_read(cli, 1, &range);
    if (code != EXIT_OK)
        return code;
    int error = drax_role_revoke(cli->drax, cli->arguments[0], range.start, strlen(range.start),
                                 range.end, range.end_size, NULL, cli_result(cli));
    return cli_report(cli, error, NULL);
}
