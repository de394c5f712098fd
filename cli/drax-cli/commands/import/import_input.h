/* import_input.h: the keys that import reads from a file or a directory, whatever their format.
 *
 * Owns: the choice of the format, and the warnings about the input. Must not know: the cluster.
 */
#ifndef DRAX_CLI_IMPORT_INPUT_H
#define DRAX_CLI_IMPORT_INPUT_H

#include "cli/drax-cli/commands/io/input.h"
#include "cli/drax-cli/text/keylist.h"

typedef struct import_input {
    input_t input;
    records_t records;
    keylist_t list; /* if it has keys, they are the input, and `records` is not */
    size_t next;    /* an index into `list` */
    const char *into;
    const char *snapshot; /* if the input is a snapshot of etcd, its name */
} import_input_t;

/* Opens the command's first argument. `format` is the value of --format, and `into` the directory
 * that is put before each key; both may be NULL. Returns an exit code. Call import_input_close
 * afterwards, also after a failure. */
int import_input_open(import_input_t *self, const cli_t *cli, const char *format, const char *into);

/* Takes over the pair's key, but not its value. Returns false if it wants no more. */
typedef bool import_input_fn(void *hint, const imported_t *pair);

/* Calls `each` for every key, unless `records.problem` is set before. The positions of the keys
 * never decrease. Returns an exit code, which reports only a snapshot that cannot be read. */
int import_input_each(import_input_t *self, import_input_fn *each, void *hint);

/* Names the key at a position for a message, for example "line 7". */
void import_input_place(const import_input_t *self, uint64_t position, char *out, size_t size);

/* Prints what was skipped, or could also have meant something else, in the keys read so far.
 * Returns an exit code, which reports a dump that lacks keys. */
int import_input_report(const import_input_t *self);

void import_input_close(import_input_t *self);

#endif
