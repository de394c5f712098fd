/* settings.h: reads and edits the text of a configuration file of draxd (broker/text/zpl.h).
 *
 * An edit keeps all other lines and comments. The caller frees each returned string. These
 * functions end the program if memory runs out.
 */
#ifndef DRAX_CLI_BUNDLE_SETTINGS_H
#define DRAX_CLI_BUNDLE_SETTINGS_H

#include <stdbool.h>
#include <stdio.h>

/* Reads a file and checks its syntax. Returns an exit code. Free `*out` also after a failure. */
int settings_text_load(const char *path, char **out);

/* The value of a setting, or "" if there is none. Repeated values are joined with commas. */
char *settings_value(const char *text, const char *name);
bool settings_have(const char *text, const char *name);
bool settings_value_equal(const char *a, const char *b, const char *name);
/* Whether all settings other than `except` have the same value in both. */
bool settings_equal(const char *a, const char *b, const char *except);

/* Writes one line, with quotes if `value` needs them. The value must be printable. */
void settings_line_print(FILE *out, const char *name, const char *value);
bool settings_value_printable(const char *value);

/* `text` with one line in place of those that set `name`. There must be such a line. */
char *settings_replace(const char *text, const char *name, const char *value);

/* A node's file `own` with `section` between two marker lines, in place of an earlier section. The
 * other lines of `own` stay, but become comments if `section` has the same setting. */
char *settings_merge(const char *own, const char *section);

/* A stream that collects a string. After text_end, the caller frees `text`. */
typedef struct text_builder {
    FILE *file;
    char *text;
    size_t size;
} text_builder_t;

FILE *text_begin(text_builder_t *self);
char *text_end(text_builder_t *self);

#endif
