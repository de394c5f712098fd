/* settings.c: see settings.h. */
#include "cli/drax-cli/commands/bundle/settings.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/text/zpl.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/text/format.h"

#define SECTION_BEGIN "# BEGIN BUNDLE"
#define SECTION_END "# END BUNDLE"

static void *allocated(void *memory) {
    if (!memory)
        exit(cli_fail(EXIT_SYSTEM, "out of memory"));
    return memory;
}

FILE *text_begin(text_builder_t *self) {
    self->file = allocated(open_memstream(&self->text, &self->size));
    return self->file;
}

char *text_end(text_builder_t *self) {
    bool failed = ferror(self->file) != 0;
    return allocated(fclose(self->file) != 0 || failed ? NULL : self->text);
}

/* ---- lines ---- */

/* Initialize only `rest`, and call line_next until it returns false. */
typedef struct line {
    const char *rest;
    const char *text; /* without its newline */
    int size;
    const char *name, *value; /* "" if the line sets nothing */
    char *copy;
} line_t;

static bool line_next(line_t *self) {
    free(self->copy);
    self->copy = NULL;
    if (!self->rest[0])
        return false;
    size_t size = strcspn(self->rest, "\n");
    self->text = self->rest;
    self->size = (int) size;
    self->rest += size + (self->rest[size] != '\0');
    self->copy = allocated(strndup(self->text, size));
    zpl_t parser = {.rest = self->copy};
    bool sets = zpl_next(&parser);
    self->name = sets ? parser.name : "";
    self->value = sets ? parser.value : "";
    return true;
}

static void line_print(FILE *out, const char *prefix, const line_t *self) {
    fprintf(out, "%s%.*s\n", prefix, self->size, self->text);
}

static bool line_begins(const line_t *self, const char *start) {
    return strncmp(self->text, start, strlen(start)) == 0;
}

static bool line_is_marker(const line_t *self) {
    return line_begins(self, SECTION_BEGIN) || line_begins(self, SECTION_END);
}

/* ---- reading ---- */

int settings_text_load(const char *path, char **out) {
    mode_t mode;
    const char *problem = zpl_load(path, out, &mode);
    if (problem)
        return cli_fail(EXIT_IO, "cannot read %s: %s", path, problem);
    char *copy = allocated(strdup(*out));
    zpl_t parser = {.rest = copy};
    while (zpl_next(&parser))
        continue;
    free(copy);
    if (parser.problem)
        return cli_fail(EXIT_CONFIG, "%s:%u: the line %s%s", path, parser.line, parser.problem,
                        parser.hint);
    return EXIT_OK;
}

char *settings_value(const char *text, const char *name) {
    text_builder_t builder;
    FILE *out = text_begin(&builder);
    size_t count = 0;
    for (line_t line = {.rest = text}; line_next(&line);)
        if (strcmp(line.name, name) == 0)
            fprintf(out, "%s%s", count++ ? "," : "", line.value);
    return text_end(&builder);
}

bool settings_have(const char *text, const char *name) {
    bool found = false;
    for (line_t line = {.rest = text}; line_next(&line);)
        found |= line.name[0] && strcmp(line.name, name) == 0;
    return found;
}

bool settings_value_equal(const char *a, const char *b, const char *name) {
    char *first = settings_value(a, name), *second = settings_value(b, name);
    bool equal = strcmp(first, second) == 0;
    free(first);
    free(second);
    return equal;
}

static bool settings_within(const char *part, const char *whole, const char *except) {
    bool within = true;
    for (line_t line = {.rest = part}; line_next(&line);)
        if (line.name[0] && strcmp(line.name, except) != 0)
            within &= settings_value_equal(part, whole, line.name);
    return within;
}

bool settings_equal(const char *a, const char *b, const char *except) {
    return settings_within(a, b, except) && settings_within(b, a, except);
}

/* ---- writing ---- */

/* ZPL has no escape sequences. */
bool settings_value_printable(const char *value) {
    return !strpbrk(value, "\t\n\r") && format_plain(value, strlen(value)) &&
           !(strchr(value, '"') && strchr(value, '\''));
}

void settings_line_print(FILE *out, const char *name, const char *value) {
    assert(settings_value_printable(value));
    const char *quote = strchr(value, '"') ? "'" : strpbrk(value, "#' ") ? "\"" : "";
    fprintf(out, "%s = %s%s%s\n", name, quote, value, quote);
}

char *settings_replace(const char *text, const char *name, const char *value) {
    text_builder_t builder;
    FILE *out = text_begin(&builder);
    size_t count = 0;
    for (line_t line = {.rest = text}; line_next(&line);) {
        if (strcmp(line.name, name) != 0)
            line_print(out, "", &line);
        else if (count++ == 0)
            settings_line_print(out, name, value);
    }
    assert(count > 0);
    return text_end(&builder);
}

/* ---- the bundle's section in a node's file ---- */

/* Where the two marker lines start. Both are NULL unless both exist, so that a deleted marker never
 * makes the operator's own lines a part of the section. */
typedef struct span {
    const char *begin, *end;
} span_t;

static span_t section_find(const char *own) {
    span_t span = {0};
    for (line_t line = {.rest = own}; line_next(&line);) {
        if (!span.end && line_begins(&line, SECTION_BEGIN))
            span.begin = line.text;
        if (!span.end && span.begin && line_begins(&line, SECTION_END))
            span.end = line.text;
    }
    return span.end ? span : (span_t){0};
}

static void section_print(FILE *out, const char *section) {
    fputs(SECTION_BEGIN ": \"drax-cli bundle install\" replaces this section.\n", out);
    for (line_t line = {.rest = section}; line_next(&line);)
        if (!line_is_marker(&line))
            line_print(out, "", &line);
    fputs(SECTION_END "\n", out);
}

char *settings_merge(const char *own, const char *section) {
    const span_t old = section_find(own);
    text_builder_t builder;
    FILE *out = text_begin(&builder);
    for (line_t line = {.rest = own}; line_next(&line);) {
        bool inside = old.end && line.text >= old.begin && line.text <= old.end;
        if (line.text == old.begin)
            section_print(out, section);
        else if (!inside && !line_is_marker(&line))
            line_print(out, settings_have(section, line.name) ? "#" : "", &line);
    }
    if (!old.end) {
        fputs(own[0] ? "\n" : "", out);
        section_print(out, section);
    }
    return text_end(&builder);
}
