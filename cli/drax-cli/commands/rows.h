/* rows.h: rows of results, as lines with tabs or as a table, whichever -o says. */
#ifndef DRAX_CLI_ROWS_H
#define DRAX_CLI_ROWS_H

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/text/format.h"

typedef struct rows {
    bool aligned;
    size_t column;
    table_t table;
} rows_t;

/* `head` names the columns of a table, and ends with NULL. */
void rows_begin(rows_t *self, const cli_t *cli, const char *const *head);
void rows_text(rows_t *self, const char *text);
void rows_number(rows_t *self, uint64_t number);
/* `otherwise`: for a field that is neither bytes nor a number. */
void rows_field(rows_t *self, const drax_field_t *field, const char *otherwise);
/* Gives `code`, or the exit code for a table that could not be made. */
int rows_end(rows_t *self, int code);

#endif
