/* rows.c: see rows.h. */
#include "cli/drax-cli/commands/io/rows.h"

#include <assert.h>
#include <string.h>
#include <unistd.h>

/* Without -o table, only so many lines are aligned. Later ones are printed as they come. */
#define ALIGNED_ROWS_MOST 200u

void rows_begin(rows_t *self, const cli_t *cli, const char *const *head) {
    size_t columns = 0;
    while (head[columns])
        columns++;
    assert(columns > 0);
    /* Two columns, such as keys and their values, are clear without headings. */
    bool headings = columns > 2 && !cli->output_given && isatty(STDOUT_FILENO);
    *self = (rows_t){.aligned = cli->output == OUTPUT_TABLE || headings};
    table_begin(&self->table, columns);
    self->table.uncut = cli->output != OUTPUT_TABLE;
    for (size_t i = 0; i < columns; i++)
        table_text(&self->table, head[i]);
}

void rows_bytes(rows_t *self, const void *bytes, size_t size) {
    if (self->aligned && self->table.uncut &&
        self->table.count == ALIGNED_ROWS_MOST * self->table.columns)
        self->aligned = !table_print(&self->table, stdout); /* rows_end reports a failure */
    if (self->aligned) {
        table_bytes(&self->table, bytes, size);
        return;
    }
    format_escaped(stdout, bytes, size);
    self->column = (self->column + 1) % self->table.columns;
    putchar(self->column ? '\t' : '\n');
}

void rows_text(rows_t *self, const char *text) {
    rows_bytes(self, text, strlen(text));
}

void rows_number(rows_t *self, uint64_t number) {
    char text[24];
    snprintf(text, sizeof text, "%llu", (unsigned long long) number);
    rows_text(self, text);
}

void rows_field(rows_t *self, const drax_field_t *field, const char *otherwise) {
    size_t size;
    const void *bytes = drax_field_bytes(field, &size);
    if (bytes)
        rows_bytes(self, bytes, size);
    else if (drax_field_kind(field) == DRAX_FIELD_INTEGER)
        rows_number(self, drax_field_uint(field));
    else
        rows_text(self, otherwise);
}

int rows_end(rows_t *self, int code) {
    bool begun = self->table.uncut && self->table.count > self->table.columns;
    if (self->aligned && (code == EXIT_OK || begun) && !table_print(&self->table, stdout))
        code = cli_fail(EXIT_SYSTEM, "out of memory");
    table_end(&self->table);
    return code;
}

int rows_list(cli_t *cli, const char *const *head, rows_list_fn *list, const char *field,
              rows_print_fn *print) {
    drax_options_all_pages_set(cli->options, true);
    int error = list(cli->drax, cli->options, cli_result(cli));
    if (error != 0)
        return cli_call_fail(cli, error);
    const drax_field_t *items = drax_field_find(drax_result_map(cli->result), field);
    rows_t rows;
    int code = EXIT_OK;
    rows_begin(&rows, cli, head);
    for (size_t i = 0; code == EXIT_OK && i < drax_field_count(items); i++)
        code = print(cli, &rows, drax_field_at(items, i));
    return rows_end(&rows, code);
}
