/* help.c: help texts, and the error messages for unknown commands. */
#include <stdio.h>
#include <string.h>

#include "broker/text/nearest.h"
#include "cli/drax-cli/internal.h"

/* The width of help texts, and the column at which the summaries of commands begin. */
enum { HELP_COLUMNS = 80, SUMMARY_COLUMN = 29 };

static void program_help_print(void);

/* Prints a command's line in a list: its name, its arguments without flags, and its summary. */
static void summary_print(const command_t *command) {
    const char *flags = strstr(command->usage, "--");
    size_t size = flags ? (size_t) (flags - command->usage) : strlen(command->usage);
    while (size > 0 && strchr(" [|", command->usage[size - 1]))
        size--;
    int width =
        printf("  %s%s%.*s", command->name, size > 0 ? " " : "", (int) size, command->usage);
    if (width > SUMMARY_COLUMN - 2) {
        putchar('\n');
        width = 0;
    }
    printf("%*s%s\n", SUMMARY_COLUMN - width, "", command->summary);
}

/* Returns whether there are two-word commands that begin with `first`, and lists them if `print` is
 * set. */
static bool family_print(const char *first, bool print) {
    size_t size = strlen(first);
    bool any = false;
    const command_t *command;
    for (size_t i = 0; (command = cli_command(i)); i++) {
        if (strncmp(command->name, first, size) != 0 || command->name[size] != ' ')
            continue;
        any = true;
        if (print)
            summary_print(command);
    }
    return any;
}

static const char *command_nearest(const char *first, const char *second) {
    static const char *const others[] = {"set",    "delete",   "list", "help",  "lease",
                                         "member", "snapshot", "user", "bench", "role"};
    char both[64];
    snprintf(both, sizeof both, "%s %s", first, second);
    nearest_t one = {.word = first}, two = {.word = both};
    const command_t *command;
    for (size_t i = 0; (command = cli_command(i)); i++)
        nearest_add(strchr(command->name, ' ') ? &two : &one, command->name);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        nearest_add(&one, others[i]);
    return second[0] && two.found ? two.found : family_print(first, false) ? NULL : one.found;
}

int command_unknown(const char *first, const char *second) {
    const char *advice = alias_command_advice(first, second);
    const char *nearest = command_nearest(first, second);
    bool family = family_print(first, false);
    char typed[128];
    snprintf(typed, sizeof typed, "%s%s%s", first, family ? " " : "", family ? second : "");
    if (advice)
        return cli_fail(EXIT_USAGE, "unknown command '%s'; type %s", typed, advice);
    if (nearest)
        return cli_fail(EXIT_USAGE, "unknown command '%s'; did you mean '%s'?", typed, nearest);
    if (family)
        return cli_fail(EXIT_USAGE, "'%s' needs %s second word; see drax-cli help %s", first,
                        second[0] ? "another" : "a", first);
    return cli_fail(EXIT_USAGE, "unknown command '%s'; see drax-cli --help", first);
}

int help_print(const char *first, const char *second) {
    if (!first || strcmp(first, "help") == 0) {
        program_help_print();
        return EXIT_OK;
    }
    const command_t *command = alias_command(first, second ? second : "").command;
    bool family = !second && family_print(first, false);
    if (!command && !family)
        return command_unknown(first, second ? second : "");
    if (command)
        command_help_print(command);
    if (family) {
        printf("%sCommands (for details, run drax-cli help %s COMMAND):\n", command ? "\n" : "",
               first);
        family_print(first, true);
    }
    return EXIT_OK;
}

static void program_help_print(void) {
    printf("Usage: drax-cli [FLAG]... COMMAND [ARGUMENT]...\n"
           "The command-line client for Drax, a replicated key/value store.\n"
           "For a command's details and flags, run drax-cli help COMMAND.\n");
    const command_t *command;
    for (size_t i = 0; (command = cli_command(i)); i++) {
        const char *heading = command_heading(command);
        if (heading)
            printf("\n%s:\n", heading);
        summary_print(command);
    }
    printf("  help [COMMAND]             Prints this text, or the help for a command\n"
           "\n"
           "Global flags, before or after the command's arguments:\n"
           "  --endpoints HOST:PORT[,...]   nodes to contact; unresponsive ones are skipped\n"
           "  --endpoints ./FILE | /HOME    a credentials file, or a node's data directory\n"
           "                                (default: the first of DRAX_ENDPOINTS,\n"
           "                                ~/.config/drax/default.drax, the data directory\n"
           "                                of a local node with --key, 127.0.0.1:2380)\n"
           "  --timeout DURATION            how long to retry: 500ms, 1m30s, 1d (default 5s)\n"
           "  -o, --output FORMAT           plain, json or table (default plain)\n"
           "  -h, --help                    print this text, or the help for the command\n"
           "  --version                     print the version\n"
           "  --                            treat all remaining words as arguments\n"
           "\n"
           "Exit codes:\n"
           "   0  success\n"
           "   1  not found, a comparison failed, or a lock was not acquired\n"
           "  64  invalid usage\n"
           "  69  cluster unavailable; nothing was changed\n"
           "  71  out of memory or sockets\n"
           "  74  file or output error\n"
           "  75  timed out; a write may have been applied\n"
           "  76  invalid response from the server\n"
           "  77  permission denied\n"
           "  78  invalid configuration\n");
}

/* Wraps a long usage line with a hanging indent, but never inside brackets. */
static void usage_print(const command_t *command) {
    int indent = printf("Usage: drax-cli %s", command->name), column = indent;
    for (const char *word = command->usage, *end; *word; word = end + (*end == ' ')) {
        int depth = 0;
        for (end = word; *end && (*end != ' ' || depth > 0); end++)
            depth += (*end == '[') - (*end == ']');
        int size = (int) (end - word);
        if (column + 1 + size > HELP_COLUMNS) {
            printf("\n%*s", indent, "");
            column = indent;
        }
        column += printf(" %.*s", size, word);
    }
    putchar('\n');
}

void command_help_print(const command_t *command) {
    usage_print(command);
    printf("\n%s.\n", command->summary);
    if (command->help[0])
        printf("\n%s", command->help);
    printf("\n"
           "Run drax-cli --help for the global flags.\n");
}
