/* cli.h: what the commands of drax-cli share: the parsed command line, failing, printing.
 *
 * drax-cli sees include/ only: whatever it can do, any program that links libdrax can do.
 *
 * A command is one line in the table of its file (see commands_kv and its like) and one function,
 * which returns the exit code.
 */
#ifndef DRAX_CLI_CLI_H
#define DRAX_CLI_CLI_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "drax.h"

/* Exit codes: those of CLI.md, and the values of sysexits.h for what it does not name. */
enum {
    EXIT_OK = 0,
    EXIT_NOT = 1,    /* not found, or a comparison failed */
    EXIT_USAGE = 64, /* bad command line, or bad input data */
    EXIT_UNAVAILABLE = 69,
    EXIT_SYSTEM = 71,   /* out of memory, sockets, descriptors */
    EXIT_IO = 74,       /* a file or standard output cannot be read or written */
    EXIT_TIMEOUT = 75,  /* outcome unknown */
    EXIT_PROTOCOL = 76, /* the server's answer is not understood */
    EXIT_DENIED = 77,
    EXIT_CONFIG = 78
};

typedef enum { OUTPUT_PLAIN, OUTPUT_JSON, OUTPUT_TABLE } output_t;

/* A FLAG_WAIT is a duration that may be 0. */
typedef enum { FLAG_SWITCH, FLAG_NUMBER, FLAG_DURATION, FLAG_WAIT, FLAG_TEXT } flag_kind_t;

#define CLI_DURATIONS "500ms, 5s, 1m30s or 1d"
#define CLI_FLAGS 16
#define CLI_TEXTS 192 /* values of FLAG_TEXT in one command */

typedef struct flag {
    const char *name; /* without the dashes; NULL ends a command's flags */
    flag_kind_t kind;
} flag_t;

/* If a command has this flag and it is given, cli->options has the fence when the command runs. */
#define FENCE_FLAG {"fence", FLAG_SWITCH}
/* Its line of the help. `gap` has the spaces that align it with the other flags. */
#define FENCE_HELP(gap) "  --fence" gap "write only while the enclosing lock or elect holds\n"

typedef struct cli cli_t;

typedef struct command {
    const char *name;    /* one word or two */
    const char *usage;   /* what follows the name */
    const char *summary; /* one line */
    const char *help;    /* more lines, each ended by a newline; "" for none */
    size_t min, max;     /* positional arguments */
    flag_t flags[CLI_FLAGS];
    int (*run)(cli_t *cli);
} command_t;

struct cli {
    drax_t *drax;
    const char *endpoints; /* as given or from the environment; NULL: the default */
    uint64_t timeout_ms;
    bool timeout_given;
    output_t output;
    bool output_given;
    bool inside; /* a shell, whose client this is */
    FILE *script; /* the rest of standard input, where a shell reads that; else NULL */
    const command_t *command;
    /* Of the command: */
    drax_options_t *options; /* for its calls; empty at first except for a fence, and never reset */
    drax_result_t *result;   /* see cli_result */
    const char **arguments;
    size_t argument_count;
    bool dashes;          /* the command line has "--" */
    size_t before_dashes; /* the number of arguments before it */
    bool given[CLI_FLAGS];
    uint64_t number[CLI_FLAGS]; /* a FLAG_NUMBER's, or milliseconds */
    const char *text[CLI_FLAGS];
    size_t text_count; /* for flags that may be given several times: */
    struct {
        size_t flag;
        const char *text;
    } texts[CLI_TEXTS];
};

/* Each ends with an entry whose name is NULL. */
extern const flag_t cli_global_flags[];
extern const command_t commands_read[];
extern const command_t commands_du[];
extern const command_t commands_kv[];
extern const command_t commands_change[];
extern const command_t commands_health[];
extern const command_t commands_watch[];
extern const command_t commands_lock[];
extern const command_t commands_locks[];
extern const command_t commands_lease[];
extern const command_t commands_txn[];
extern const command_t commands_cluster[];
extern const command_t commands_history[];
extern const command_t commands_user[];
extern const command_t commands_role[];
extern const command_t commands_key[];
extern const command_t commands_cert[];
extern const command_t commands_bundle[];
extern const command_t commands_transfer[]; /* import */
extern const command_t commands_export[];
extern const command_t commands_snapshot[];
extern const command_t commands_backup[];
extern const command_t commands_doctor[];
extern const command_t commands_verify[];
extern const command_t commands_complete[];
extern const command_t commands_bench[];
extern const command_t commands_shell[];

/* The command `at`, counted from 0 over all; NULL beyond the last. */
const command_t *cli_command(size_t at);

typedef struct named {
    const command_t *command; /* NULL: none */
    size_t words;             /* that named it */
    const char *implied;      /* a switch that the name stands for, or NULL */
} named_t;

/* The command, by its own name or another tool's, in any case. */
named_t alias_command(const char *first, const char *second);

/* Finds the command among `words`, which end with NULL, reads its flags and arguments, connects,
 * and runs it. Gives the exit code. */
int cli_run(cli_t *cli, char **words);

/* Calls `each` for every argument, and goes on after EXIT_NOT. The gravest exit code. */
int cli_each(cli_t *cli, int (*each)(cli_t *cli, const char *argument));

/* Prints `drax-cli: …` and gives `code` back. Control characters become \xHH, so it stays one line.
 */
int cli_fail(int code, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Prints what made a call fail and gives the exit code for it. */
int cli_call_fail(cli_t *cli, int error);
int cli_error_exit(int error); /* that exit code */

/* The same for a call about `key`; where that is missing, also what may have been meant. */
int cli_key_fail(cli_t *cli, int error, const char *key);

/* The same for a call about a file of keys, which gives its own `detail`; EXIT_OK for 0. */
int cli_file_fail(int error, const char *detail);

/* `addresses` with the keys of `file` (NULL: none), for drax_new. The caller frees it; NULL: out of
 * memory. */
char *cli_endpoints(const char *file, const char *addresses);

/* elect --observe of the election at argument 0 (drax-cli/commands/observe.c). */
int cli_observe(cli_t *cli);

/* status of all members (drax-cli/commands/admin/members.c). It leaves cli->result alone. */
int cli_status_all(cli_t *cli);
/* Whether the node has the setting `voters`; false if it does not say so within a second. */
bool cli_is_fleet(cli_t *cli);
/* Queries every member, and describes the fleet on standard error, as cli_status_all does. */
void cli_fleet_describe(cli_t *cli);

/* snapshot save, without printing; it leaves `spared_percent` of the disk free, or fails. */
int cli_snapshot_save(cli_t *cli, const char *name, unsigned spared_percent, uint64_t *revision);

/* snapshot save with --home (drax-cli/commands/admin/salvage.c). */
int cli_salvage(const cli_t *cli, const char *file, const char *home);

/* Argument `at` of the command, and its size. */
const char *cli_argument(const cli_t *cli, size_t at, size_t *size);

/* The `out` of a call whose result goes to cli->result, where it stays until this function is
 * called again or the command ends. */
drax_result_t **cli_result(cli_t *cli);
/* Prints the failure of such a call, or its result: as JSON if that was asked for, and otherwise
 * with `plain`, or not at all if that is NULL. Returns the exit code. */
typedef void cli_plain_fn(const drax_result_t *result);
int cli_report(cli_t *cli, int error, cli_plain_fn *plain);

/* Each prints one line of JSON, and returns the exit code. The first takes `object` over. */
struct json_t;
int cli_json_print(FILE *out, struct json_t *object);
int cli_field_print(const drax_field_t *field);

/* Prints a number; in JSON, under this name. */
int cli_number_print(const cli_t *cli, const char *name, long long number);

#endif
