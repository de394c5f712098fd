/* shell.c: one command after the other, over one client. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/base/array.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/edit.h"
#include "cli/drax-cli/commands/io/input.h"
#include "cli/drax-cli/text/words.h"

static int shell_run(cli_t *cli);

const command_t commands_shell[] = {
    {"shell",
     "[FILE]",
     "Runs commands interactively, or from a file",
     "Quote words as in a Unix shell; a quoted word can span lines. A # starts a\n"
     "comment. The command exit, or the end of input, ends the shell with the exit\n"
     "code of the last command. Without a terminal, the shell also stops at the first\n"
     "exit code above 1. The history is saved in the file that DRAX_HISTORY names\n"
     "(default ~/.drax_history). Set DRAX_HISTORY to empty to save no history.\n",
     0,
     1,
     {{0}},
     shell_run},
    {0}};

/* Text to which lines are added until it is a whole command. */
typedef struct text {
    char *bytes;
    size_t size, capacity;
    words_state_t state; /* at its end */
} text_t;

static bool text_add(text_t *self, const char *line) {
    size_t size = strlen(line);
    if (!ARRAY_RESERVE(self->bytes, self->capacity, self->size + size + 1))
        return false;
    memcpy(self->bytes + self->size, line, size + 1);
    self->state = words_scan(self->size ? self->state : WORDS_COMPLETE, line);
    self->size += size;
    return true;
}

/* What watch and lock did with signals holds no longer than they. */
static int command_run(const cli_t *shell, words_t *words) {
    cli_t cli = {.drax = shell->drax,
                 .endpoints = shell->endpoints,
                 .timeout_ms = shell->timeout_ms,
                 .timeout_given = shell->timeout_given,
                 .output = shell->output,
                 .output_given = shell->output_given,
                 .inside = true,
                 .script = shell->script};
    sigset_t mask;
    cli.arguments = calloc(words->count + 1, sizeof *cli.arguments);
    if (!cli.arguments)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    (void) sigprocmask(SIG_SETMASK, NULL, &mask);
    int code = cli_run(&cli, words->list);
    (void) fflush(stdout);
    (void) sigprocmask(SIG_SETMASK, &mask, NULL);
    free(cli.arguments);
    return code;
}

/* Reads one whole command; false at the end. */
static bool command_read(edit_t *edit, text_t *text, words_t *words, int *code) {
    text->size = 0;
    const char *line;
    for (edit_result_t got; (got = edit_line(edit, text->size > 0, &line)) != EDIT_END;) {
        if (got == EDIT_FAILED) {
            *code = EXIT_IO;
            return false;
        }
        if (got == EDIT_DROPPED) {
            text->size = 0;
            continue;
        }
        words_result_t result = WORDS_NO_MEMORY;
        if (got == EDIT_LINE && text_add(text, line))
            result = text->state == WORDS_COMPLETE ? words_split(words, text->bytes) : WORDS_OPEN;
        if (result == WORDS_OK)
            return true;
        if (result == WORDS_NO_MEMORY) {
            *code = cli_fail(EXIT_SYSTEM, "out of memory");
            return false;
        }
    }
    if (text->size > 0)
        *code = cli_fail(EXIT_USAGE, "a quote is not closed");
    return false;
}

static int commands_run(cli_t *cli, FILE *script) {
    edit_t *edit = edit_new(cli, script);
    if (!edit)
        return cli_fail(EXIT_SYSTEM, "out of memory");
    text_t text = {0};
    words_t words;
    int code = EXIT_OK;
    bool on = true;
    while (on && command_read(edit, &text, &words, &code)) {
        on = words.count == 0 ||
             (strcasecmp(words.list[0], "exit") != 0 && strcasecmp(words.list[0], "quit") != 0);
        if (on && words.count > 0) {
            edit_remember(edit, text.bytes);
            code = command_run(cli, &words);
            on = !script || code <= EXIT_NOT; /* later commands may depend on this one */
        }
        words_free(&words);
    }
    free(text.bytes);
    edit_destroy(&edit);
    return code;
}

static int shell_run(cli_t *cli) {
    input_t input;
    if (cli->inside)
        return cli_fail(EXIT_USAGE, "cannot start a shell inside a shell");
    if (cli->argument_count == 0 && isatty(STDIN_FILENO))
        return commands_run(cli, NULL);
    int code = input_open(&input, cli);
    if (code != EXIT_OK)
        return code;
    cli->script = input.fd == STDIN_FILENO ? input.text : NULL;
    code = commands_run(cli, input.text);
    input_close(&input);
    return code;
}
