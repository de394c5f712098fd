/* format.h: the text that drax-cli reads and writes: numbers, durations, escapes, base64, tables.
 * Knows nothing of clients or results. */
#ifndef DRAX_CLI_FORMAT_H
#define DRAX_CLI_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define FORMAT_NUMBER_MAX ((1ull << 53) - 1) /* the protocol's largest integer */

/* A decimal number without sign, up to FORMAT_NUMBER_MAX, and nothing else. */
bool format_number_parse(const char *text, uint64_t *out);

/* A duration in milliseconds, as broker/text/text.h has it. Up to FORMAT_NUMBER_MAX. */
bool format_duration_parse(const char *text, uint64_t *out_ms);

/* Bytes as they stand in lines with tabs: \t, \n, \\, and \xHH for a byte that is not part of
 * well-formed UTF-8 or, for a terminal, not plain. Write errors stay in `out`, for ferror(). */
void format_escaped(FILE *out, const void *data, size_t size);
/* As for a terminal, in memory and ended by NUL. NULL: out of memory. The caller frees it. */
char *format_escaped_new(const void *data, size_t size);

/* Are the bytes UTF-8 without any character that a terminal acts on, or that turns text round? */
bool format_plain(const void *data, size_t size);
/* As they are, but with \xHH for what is not plain; tabs and newlines stay. */
void format_harmless(FILE *out, const void *data, size_t size);
/* Whole characters of a JSON text; a terminal gets \uXXXX for those that are not plain. */
void format_json(FILE *out, const char *json, size_t size);
/* How wide the terminal is; SIZE_MAX: `out` is none. */
size_t format_columns(FILE *out);

/* A user's name as a file name that is neither a path, nor hidden, nor special in a shell. It keeps
 * letters, digits and, except at the start, . _ - @. Other bytes become %HH. It is cut to fit. */
void format_file_stem(char *out, size_t size, const char *name);

/* Base64 (RFC 4648, with padding). NULL: out of memory, or not base64. The caller frees the result,
 * which for encoding ends in NUL. */
char *format_base64_encode(const void *data, size_t size);
void *format_base64_decode(const char *text, size_t size, size_t *out_size);

/* A table: cells row by row, printed in aligned columns, the first row as given. */
typedef struct table {
    size_t columns;
    char **cells; /* owned, as are the texts */
    size_t count, capacity;
    bool uncut;  /* long cells overflow their columns, and the terminal's width is ignored */
    bool failed; /* out of memory; nothing will be printed */
} table_t;

void table_begin(table_t *self, size_t columns);
void table_text(table_t *self, const char *text);
void table_number(table_t *self, uint64_t number);
/* Escaped, so that a cell is one line. */
void table_bytes(table_t *self, const void *data, size_t size);
/* False when out of memory. Write errors stay in `out`. */
bool table_print(const table_t *self, FILE *out);
void table_end(table_t *self);

#endif
