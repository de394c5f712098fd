/* rows.h: prints rows of results as tab-separated lines or as a table, depending on -o. */
#ifndef DRAX_CLI_ROWS_H
#define DRAX_CLI_ROWS_H

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/text/format.h"

typedef struct rows {
    bool aligned;
    size_t column;
    table_t table;
} rows_t;

/* `head` is the NULL-terminated list of column names, which only a table shows. Without -o, a
 * terminal gets more than two columns as a table in which nothing is cut. */
void rows_begin(rows_t *self, const cli_t *cli, const char *const *head);
void rows_bytes(rows_t *self, const void *bytes, size_t size);
void rows_text(rows_t *self, const char *text);
void rows_number(rows_t *self, uint64_t number);
/* Prints `otherwise` if the field is neither bytes nor an integer. */
void rows_field(rows_t *self, const drax_field_t *field, const char *otherwise);
/* Prints the table if there is one. With -o table, it does so only if `code` is EXIT_OK. Returns
 * `code`, or the exit code for running out of memory. */
int rows_end(rows_t *self, int code);

/* Prints the array `field` of all pages of `list`. Returns an exit code, as `print` does. */
typedef int rows_list_fn(drax_t *drax, const drax_options_t *options, drax_result_t **out);
typedef int rows_print_fn(const cli_t *cli, rows_t *rows, const drax_field_t *item);
int rows_list(cli_t *cli, const char *const *head, rows_list_fn *list, const char *field,
              rows_print_fn *print);

#endif
