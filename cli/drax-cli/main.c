/* main.c: finds the command, opens the client, runs the command and returns its exit code. */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "cli/drax-cli/internal.h"
#include "cli/drax-cli/text/format.h"

static int client_open(cli_t *cli);
static void descriptors_hold(void);
static int output_close(int code);
static void *json_allocate(size_t size);

int main(int argc, char **argv) {
    cli_t cli = {.timeout_ms = 5000};
    (void) prctl(PR_SET_DUMPABLE, 0); /* keeps credentials and values out of core files */
    descriptors_hold();
    json_set_alloc_funcs(json_allocate, free);
    /* Treat keys as UTF-8 in widths, patterns and the shell. */
    (void) setlocale(LC_CTYPE, "C.UTF-8");
    cli.arguments = calloc((size_t) argc + 1, sizeof *cli.arguments);
    if (!cli.arguments)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    int code = output_close(cli_run(&cli, argv + (argc > 0)));
    drax_destroy(&cli.drax);
    free(cli.arguments);
    return code;
}

/* Handles a parse result other than PARSE_ON, and returns the exit code. */
static int parse_end(const cli_t *cli, parse_t parse) {
    if (parse == PARSE_VERSION)
        printf("drax-cli %s\n", drax_version());
    else if (parse == PARSE_HELP && cli->command)
        command_help_print(cli->command);
    else if (parse == PARSE_HELP)
        return help_print(NULL, NULL);
    return parse == PARSE_BAD ? EXIT_USAGE : EXIT_OK;
}

static int nameless_run(const cli_t *cli, char **words) {
    if (!words[0])
        return cli_fail(EXIT_USAGE, "no command given; see drax-cli --help%s",
                        cli->inside ? "" : ", or run drax-cli shell for an interactive prompt");
    const char *second = words[1] ? words[1] : "";
    if (strcasecmp(words[0], "help") == 0)
        return help_print(words[1], words[1] ? words[2] : NULL);
    if (strcmp(second, "--help") == 0 || strcmp(second, "-h") == 0)
        return help_print(words[0], NULL);
    return command_unknown(words[0], second);
}

static bool fence_given(const cli_t *cli) {
    for (size_t i = 0; i < CLI_FLAGS; i++)
        if (cli->given[i] && strcmp(cli->command->flags[i].name, "fence") == 0)
            return true;
    return false;
}

/* The variables alone are no fence, because a lock's command may also write to another cluster, or
 * leave processes behind that outlive the lock. */
static int fence_set(cli_t *cli) {
    const char *key = getenv("DRAX_LOCK_KEY"), *text = getenv("DRAX_LOCK_TOKEN");
    uint64_t token;
    if (!fence_given(cli))
        return EXIT_OK;
    if (!key || !key[0] || !text || !format_number_parse(text, &token) || token == 0)
        return cli_fail(EXIT_USAGE, "--fence needs a lock's key in DRAX_LOCK_KEY and its token in "
                                    "DRAX_LOCK_TOKEN; use drax-cli lock KEY -- COMMAND");
    if (drax_options_fence_set(cli->options, DRAX_TEXT(key), token) != 0)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    return EXIT_OK;
}

static int command_run(cli_t *cli) {
    cli->options = drax_options_new();
    int code = cli->options ? fence_set(cli) : cli_fail(EXIT_SYSTEM, "out of memory");
    if (code == EXIT_OK)
        code = cli->command->run(cli);
    drax_options_destroy(&cli->options);
    drax_result_destroy(&cli->result);
    return code;
}

int cli_run(cli_t *cli, char **words) {
    const char *endpoints = cli->endpoints;
    parse_t parse = globals_parse(cli, &words);
    if (parse != PARSE_ON)
        return parse_end(cli, parse);
    named_t named = alias_command(words[0] ? words[0] : "", words[0] && words[1] ? words[1] : "");
    if (!named.command)
        return nameless_run(cli, words);
    cli->command = named.command;
    parse = command_parse(cli, words + named.words, named.implied);
    if (parse != PARSE_ON)
        return parse_end(cli, parse);
    if (cli->inside && cli->endpoints != endpoints)
        return cli_fail(EXIT_USAGE, "a shell talks to the nodes that it was started with");
    int code = alias_argument_check(cli);
    if (code == EXIT_OK && !cli->inside)
        code = client_open(cli);
    /* In the shell, the previous command may have changed the timeout. */
    bool timeout = cli->timeout_given || cli->inside;
    if (code == EXIT_OK && timeout && drax_timeout_set(cli->drax, cli->timeout_ms) != 0)
        code = cli_fail(EXIT_USAGE, "--timeout must not be 0");
    return code == EXIT_OK ? command_run(cli) : code;
}

static int client_open(cli_t *cli) {
    const char *environment = getenv("DRAX_ENDPOINTS");
    bool configured = !cli->endpoints && environment && environment[0];
    if (!cli->endpoints && environment && !environment[0] && !getenv("DRAX_CREDENTIALS"))
        return cli_fail(EXIT_CONFIG, "DRAX_ENDPOINTS is empty; to use the default node, unset it");
    const char *endpoints = configured ? environment : cli->endpoints;
    cli->endpoints = endpoints;
    int error = drax_new(&cli->drax, endpoints);
    if (error == DRAX_ERR_USAGE) {
        char detail[1024];
        bool file = !endpoints || strspn(endpoints, "/.~") > 0;
        (void) drax_endpoints_check(endpoints, detail, sizeof detail);
        if (strncmp(detail, "DRAX_CREDENTIALS", strlen("DRAX_CREDENTIALS")) == 0)
            return cli_fail(EXIT_CONFIG, "%s", detail);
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

/* Ends the program if memory runs out. jansson would go on without the bytes that it could not
 * store, and then report a syntax error, or an error without any text. */
static void *json_allocate(size_t size) {
    void *memory = malloc(size);
    if (!memory)
        exit(cli_fail(EXIT_SYSTEM, "out of memory"));
    return memory;
}

/* If a standard descriptor is closed, the next socket would get its number and receive our output.
 * So /dev/null is opened there in the wrong direction, which makes I/O on it still fail. */
static void descriptors_hold(void) {
    for (int fd = 0; fd <= 2; fd++)
        if (fcntl(fd, F_GETFD) < 0 && errno == EBADF &&
            open("/dev/null", fd == 0 ? O_WRONLY : O_RDONLY) < 0)
            return;
}

/* Makes the command fail if its output could not be written. */
static int output_close(int code) {
    bool failed = ferror(stdout) != 0;
    int error = fflush(stdout) == 0 ? 0 : errno;
    if (!error && !failed)
        return code;
    return cli_fail(EXIT_IO, "cannot write to standard output%s%s", error ? ": " : "",
                    error ? strerror(error) : "");
}
