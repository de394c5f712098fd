/* main.c: the program: flags and environment to a cli_t, the command found and run, the exit code.
 *
 * Owns: argument parsing, the list of commands, help.
 */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/text/flag.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/text/format.h"

enum { OPTION_ENDPOINTS = 256, OPTION_TIMEOUT, OPTION_VERSION, OPTION_FLAG };

#define GLOBAL_OPTIONS                                                                             \
    {"endpoints", required_argument, NULL, OPTION_ENDPOINTS},                                      \
        {"timeout", required_argument, NULL, OPTION_TIMEOUT},                                      \
        {"output", required_argument, NULL, 'o'}, {"help", no_argument, NULL, 'h'}, {              \
        "version", no_argument, NULL, OPTION_VERSION                                               \
    }
#define GLOBAL_OPTION_COUNT 5

const flag_t cli_global_flags[] = {{"endpoints", FLAG_TEXT}, {"timeout", FLAG_DURATION},
                                   {"output", FLAG_TEXT},    {"help", FLAG_SWITCH},
                                   {"version", FLAG_SWITCH}, {0}};

/* Of help texts: their width, and where the summaries of commands begin. */
enum { HELP_COLUMNS = 80, SUMMARY_COLUMN = 29 };

/* What parsing found: go on, or end with an exit code. */
typedef enum { PARSE_ON, PARSE_HELP, PARSE_VERSION, PARSE_BAD } parse_t;

static const command_t *const groups[] = {
    commands_kv,     commands_watch, commands_history,  commands_lock,
    commands_lease,  commands_txn,   commands_cluster,  commands_doctor,
    commands_user,   commands_key,   commands_transfer, commands_snapshot,
    commands_backup, commands_bench, commands_shell,    commands_complete};
#define GROUP_COUNT (sizeof groups / sizeof *groups)

static int program_run(cli_t *cli, int argc, char **argv);
static parse_t globals_parse(cli_t *cli, int argc, char **argv);
static parse_t command_parse(cli_t *cli, int argc, char **argv);
static parse_t option_take(cli_t *cli, int option, char *const *argv);
static int help_print(const char *first, const char *second);
static int command_unknown(const char *first);
static void program_help_print(void);
static void command_help_print(const command_t *command);
static int client_open(cli_t *cli);
static void descriptors_hold(void);
static int output_close(int code);

int main(int argc, char **argv) {
    cli_t cli = {.timeout_ms = 5000};
    descriptors_hold();
    cli.arguments = calloc((size_t) argc + 1, sizeof *cli.arguments);
    if (!cli.arguments)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    int code = output_close(program_run(&cli, argc, argv));
    drax_destroy(&cli.drax);
    free(cli.arguments);
    return code;
}

static int program_run(cli_t *cli, int argc, char **argv) {
    switch (globals_parse(cli, argc, argv)) {
    case PARSE_HELP:
        return help_print(NULL, NULL);
    case PARSE_VERSION:
        printf("drax-cli %s\n", drax_version());
        return EXIT_OK;
    case PARSE_BAD:
        return EXIT_USAGE;
    case PARSE_ON:
        break;
    }
    if (optind >= argc)
        return cli_fail(EXIT_USAGE, "no command given; see drax-cli --help");
    return cli_run(cli, argc - optind, argv + optind);
}

int cli_run(cli_t *cli, int argc, char **argv) {
    const char *endpoints = cli->endpoints;
    if (strcmp(argv[0], "help") == 0)
        return help_print(argc > 1 ? argv[1] : NULL, argc > 2 ? argv[2] : NULL);
    bool two_words = false;
    cli->command = command_find(argv[0], argc > 1 ? argv[1] : "", &two_words);
    if (!cli->command && argc == 2 &&
        (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0))
        return help_print(argv[0], NULL);
    if (!cli->command)
        return command_unknown(argv[0]);
    switch (command_parse(cli, argc - two_words, argv + two_words)) {
    case PARSE_HELP:
        command_help_print(cli->command);
        return EXIT_OK;
    case PARSE_VERSION:
        printf("drax-cli %s\n", drax_version());
        return EXIT_OK;
    case PARSE_BAD:
        return EXIT_USAGE;
    case PARSE_ON:
        break;
    }
    if (cli->inside && cli->endpoints != endpoints)
        return cli_fail(EXIT_USAGE, "a shell talks to the nodes that it was started with");
    int code = cli->inside ? EXIT_OK : client_open(cli);
    /* In a shell the command before may have had its own. */
    bool timeout = cli->timeout_given || cli->inside;
    if (code == EXIT_OK && timeout && drax_timeout_set(cli->drax, cli->timeout_ms) != 0)
        code = cli_fail(EXIT_USAGE, "--timeout must not be 0");
    return code == EXIT_OK ? cli->command->run(cli) : code;
}

/* The flags before the command. */
static parse_t globals_parse(cli_t *cli, int argc, char **argv) {
    static const struct option options[] = {GLOBAL_OPTIONS, {NULL, 0, NULL, 0}};
    int option;
    opterr = 0;
    while ((option = flag_next("drax-cli", "", argc, argv, "+:o:h", options)) != -1) {
        parse_t parse = option_take(cli, option, argv);
        if (parse != PARSE_ON)
            return parse;
    }
    return PARSE_ON;
}

/* The flags and arguments after the command, in any order; argv[0] is its last word. */
static parse_t command_parse(cli_t *cli, int argc, char **argv) {
    struct option options[GLOBAL_OPTION_COUNT + CLI_FLAGS + 1] = {GLOBAL_OPTIONS};
    const flag_t *flags = cli->command->flags;
    for (int i = 0; i < CLI_FLAGS && flags[i].name; i++)
        options[GLOBAL_OPTION_COUNT + i] = (struct option){
            flags[i].name, flags[i].kind == FLAG_SWITCH ? no_argument : required_argument, NULL,
            OPTION_FLAG + i};
    int option;
    optind = 0; /* begins anew */
    while ((option = flag_next("drax-cli", cli->command->name, argc, argv, "-:o:h", options)) !=
           -1) {
        if (option == 1) {
            cli->arguments[cli->argument_count++] = optarg;
            continue;
        }
        parse_t parse = option_take(cli, option, argv);
        if (parse != PARSE_ON)
            return parse;
    }
    for (; optind < argc; optind++)
        cli->arguments[cli->argument_count++] = argv[optind];
    bool few = cli->argument_count < cli->command->min;
    if (few || cli->argument_count > cli->command->max) {
        cli_fail(EXIT_USAGE, "%s; usage: drax-cli %s%s%s",
                 few ? "an argument is missing" : "too many arguments", cli->command->name,
                 cli->command->usage[0] ? " " : "", cli->command->usage);
        return PARSE_BAD;
    }
    return PARSE_ON;
}

static parse_t output_take(cli_t *cli, const char *name) {
    static const char *const names[] = {"plain", "json", "table"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) != 0)
            continue;
        cli->output = (output_t) i;
        return PARSE_ON;
    }
    cli_fail(EXIT_USAGE, "-o must be plain, json or table, not '%s'", name);
    return PARSE_BAD;
}

static parse_t flag_take(cli_t *cli, size_t at) {
    const flag_t *flag = &cli->command->flags[at];
    bool ok = true;
    if (flag->kind == FLAG_TEXT && cli->text_count == CLI_TEXTS) {
        cli_fail(EXIT_USAGE, "--%s is given too often", flag->name);
        return PARSE_BAD;
    }
    if (flag->kind == FLAG_TEXT) {
        cli->texts[cli->text_count].flag = at;
        cli->texts[cli->text_count++].text = optarg;
    }
    if (flag->kind == FLAG_NUMBER)
        ok = format_number_parse(optarg, &cli->number[at]);
    else if (flag->kind == FLAG_DURATION)
        ok = format_duration_parse(optarg, &cli->number[at]) && cli->number[at] > 0;
    else if (flag->kind == FLAG_WAIT)
        ok = format_duration_parse(optarg, &cli->number[at]);
    cli->text[at] = optarg;
    cli->given[at] = true;
    if (ok)
        return PARSE_ON;
    cli_fail(EXIT_USAGE, "--%s needs a %s, not '%s'", flag->name,
             flag->kind == FLAG_NUMBER ? "number" : "duration such as 500ms, 5s, 1m or 1h", optarg);
    return PARSE_BAD;
}

/* The long flag that getopt_long refuses because it was given a value; NULL for other refusals. */
static const char *switch_name(const cli_t *cli, int refused) {
    if (refused >= OPTION_FLAG)
        return cli->command->flags[refused - OPTION_FLAG].name;
    return refused == 'h' ? "help" : refused == OPTION_VERSION ? "version" : NULL;
}

static parse_t option_take(cli_t *cli, int option, char *const *argv) {
    if (option >= OPTION_FLAG)
        return flag_take(cli, (size_t) (option - OPTION_FLAG));
    switch (option) {
    case OPTION_ENDPOINTS:
        cli->endpoints = optarg;
        return PARSE_ON;
    case OPTION_TIMEOUT:
        cli->timeout_given = true;
        if (format_duration_parse(optarg, &cli->timeout_ms) && cli->timeout_ms > 0)
            return PARSE_ON;
        cli_fail(EXIT_USAGE, "--timeout needs a duration such as 500ms, 5s or 1m, not '%s'",
                 optarg);
        return PARSE_BAD;
    case 'o':
        return output_take(cli, optarg);
    case 'h':
        return PARSE_HELP;
    case OPTION_VERSION:
        return PARSE_VERSION;
    case ':':
        cli_fail(EXIT_USAGE, "'%s' needs a value", argv[optind - 1]);
        return PARSE_BAD;
    default:
        if (switch_name(cli, optopt))
            cli_fail(EXIT_USAGE, "--%s takes no value", switch_name(cli, optopt));
        else if (optopt > 0 && optopt < OPTION_ENDPOINTS)
            cli_fail(EXIT_USAGE, "unknown flag '-%c'; arguments that begin with - go after --",
                     optopt);
        else
            cli_fail(EXIT_USAGE, "unknown flag '%s'; arguments that begin with - go after --",
                     argv[optind - 1]);
        return PARSE_BAD;
    }
}

const command_t *command_find(const char *first, const char *second, bool *two_words) {
    const command_t *found = NULL;
    size_t size = strlen(first);
    *two_words = false;
    for (size_t i = 0; i < GROUP_COUNT; i++)
        for (const command_t *command = groups[i]; command->name; command++) {
            if (strcmp(command->name, first) == 0 && !found)
                found = command;
            if (strncmp(command->name, first, size) == 0 && command->name[size] == ' ' &&
                strcmp(command->name + size + 1, second) == 0) {
                *two_words = true;
                return command;
            }
        }
    return found;
}

/* A command in a list: its arguments without the flags, and what it does. */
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

/* All commands of two words that begin with `first`; false when there is none. */
static bool family_print(const char *first, bool print) {
    size_t size = strlen(first);
    bool any = false;
    for (size_t i = 0; i < GROUP_COUNT; i++)
        for (const command_t *command = groups[i]; command->name; command++) {
            if (strncmp(command->name, first, size) != 0 || command->name[size] != ' ')
                continue;
            any = true;
            if (print)
                summary_print(command);
        }
    return any;
}

static int command_unknown(const char *first) {
    if (family_print(first, false))
        return cli_fail(EXIT_USAGE, "'%s' needs a second word; see drax-cli help %s", first, first);
    return cli_fail(EXIT_USAGE, "unknown command '%s'; see drax-cli --help", first);
}

static int help_print(const char *first, const char *second) {
    if (!first || strcmp(first, "help") == 0) {
        program_help_print();
        return EXIT_OK;
    }
    bool two_words;
    const command_t *command = command_find(first, second ? second : "", &two_words);
    bool family = !second && family_print(first, false);
    if (!command && !family)
        return command_unknown(first);
    if (command)
        command_help_print(command);
    if (family) {
        printf("%sCommands (drax-cli help %s COMMAND tells more):\n", command ? "\n" : "", first);
        family_print(first, true);
    }
    return EXIT_OK;
}

static void program_help_print(void) {
    printf("Usage: drax-cli [FLAG]... COMMAND [ARGUMENT]...\n"
           "Talks to a Drax cluster.\n"
           "\n"
           "Commands (drax-cli help COMMAND tells more, and the flags of its own):\n");
    for (size_t i = 0; i < GROUP_COUNT; i++)
        for (const command_t *command = groups[i]; command->name; command++)
            summary_print(command);
    printf("  help [COMMAND]             Prints this text, or that of a command\n"
           "\n"
           "Flags, before or after the command's own arguments:\n"
           "  --endpoints HOST:PORT[,...]   nodes to ask; a silent one is skipped\n"
           "  --endpoints ./FILE | /HOME    a user's credentials, or the home of a node\n"
           "                                (default: DRAX_ENDPOINTS; ~/.config/drax/\n"
           "                                default.drax; the home of a node with a key;\n"
           "                                127.0.0.1:2380)\n"
           "  --timeout DURATION            how long to try: 500ms, 5s, 1m, 1h (default 5s)\n"
           "  -o, --output FORMAT           plain, json or table (default plain)\n"
           "  -h, --help                    print this text, or that of the command\n"
           "  --version                     print the version\n"
           "  --                            end the flags: what follows are arguments\n"
           "\n"
           "Exit codes: 0 ok; 1 not found or comparison failed; 64 usage; 69 unavailable;\n"
           "71 no memory or sockets; 74 file or output error; 75 timed out, outcome unknown;\n"
           "76 answer not understood; 77 denied; 78 configuration.\n");
}

/* A long usage goes on below where it began, and never breaks within brackets. */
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

static void command_help_print(const command_t *command) {
    usage_print(command);
    printf("\n%s.\n", command->summary);
    if (command->help[0])
        printf("\n%s", command->help);
    printf("\ndrax-cli --help lists the flags of all commands.\n");
}

static int client_open(cli_t *cli) {
    const char *environment = getenv("DRAX_ENDPOINTS");
    bool configured = !cli->endpoints && environment && environment[0];
    const char *endpoints = configured ? environment : cli->endpoints;
    cli->endpoints = endpoints;
    int error = drax_new(&cli->drax, endpoints);
    if (error == DRAX_ERR_USAGE) {
        char detail[1024];
        bool file = !endpoints || strspn(endpoints, "/.~") > 0;
        (void) drax_endpoints_check(endpoints, detail, sizeof detail);
        return cli_fail(configured || file ? EXIT_CONFIG : EXIT_USAGE, "%s%s",
                        configured  ? "DRAX_ENDPOINTS "
                        : endpoints ? "--endpoints "
                                    : "",
                        detail);
    }
    if (error != 0)
        return cli_fail(cli_error_exit(error), "%s", drax_error_text(error));
    return EXIT_OK;
}

const command_t *cli_command(size_t at) {
    for (size_t i = 0; i < GROUP_COUNT; i++)
        for (const command_t *command = groups[i]; command->name; command++)
            if (at-- == 0)
                return command;
    return NULL;
}

/* A closed standard descriptor would go to the next socket, and what is printed into it. Opened the
 * wrong way round, printing fails as it should. */
static void descriptors_hold(void) {
    for (int fd = 0; fd <= 2; fd++)
        if (fcntl(fd, F_GETFD) < 0 && errno == EBADF &&
            open("/dev/null", fd == 0 ? O_WRONLY : O_RDONLY) < 0)
            return;
}

/* What could not be printed makes the command fail. */
static int output_close(int code) {
    bool failed = ferror(stdout) != 0;
    errno = 0;
    if (fflush(stdout) == 0 && !failed)
        return code;
    return cli_fail(EXIT_IO, "cannot write to standard output%s%s", errno ? ": " : "",
                    errno ? strerror(errno) : "");
}
