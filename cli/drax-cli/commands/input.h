/* input.h: the text that a command reads: a file, or standard input. */
#ifndef DRAX_CLI_INPUT_H
#define DRAX_CLI_INPUT_H

#include "cli/drax-cli/cli.h"

typedef struct input {
    FILE *text;     /* as of text_file_open */
    int fd;         /* -1: `text` is the rest of a shell's script, and stays open */
    uint64_t bytes; /* 0: not known */
} input_t;

/* Of the command's first argument; none, or -, is standard input. Gives the exit code. */
int input_open(input_t *out, const cli_t *cli);
void input_close(input_t *self);

#endif
