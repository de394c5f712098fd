/* input.h: the text input of a command, from a file or from standard input. */
#ifndef DRAX_CLI_INPUT_H
#define DRAX_CLI_INPUT_H

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/text/records.h"

typedef struct input {
    FILE *text;     /* a stream from text_file_open */
    int fd;         /* -1 if `text` is the rest of the shell's script, which stays open */
    uint64_t bytes; /* the size of the file; 0 if unknown */
} input_t;

/* Opens the file that the command's first argument names, or standard input if that is missing or
 * "-". Returns an exit code. */
int input_open(input_t *out, const cli_t *cli);
void input_close(input_t *self);

/* The exit code for input that could not be read. */
int input_fault_exit(fault_t fault);

#endif
