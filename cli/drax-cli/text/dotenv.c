/* dotenv.c: reads a .env file into a keylist.
 *
 *   line  = [["export"] NAME "=" value] ["#" comment]      blanks are allowed between the parts
 *   value = '...'    taken as it is; may span lines
 *         | "..."    with the escapes \n \r \t \" \\ \$; may span lines
 *         | text     up to the end of the line, or to a # after a blank
 *
 * There is no standard for these files, so a notice marks each value that the common dialects read
 * differently. Messages never quote a value, because values are often secrets.
 */
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/array.h"
#include "broker/base/utf8.h"
#include "broker/text/text.h"
#include "cli/drax-cli/text/keylist.h"

#define FILE_MAX_BYTES (64u << 20)
#define BLOCK_BYTES 65536u
#define NO_BREAK_SPACE "\u00a0"
#define BYTE_ORDER_MARK "\ufeff" /* in the middle of concatenated files */

typedef struct dotenv {
    keylist_t *list;
    char *text; /* the whole file; values are decoded in place */
    char *at;
    uint64_t first_line;
    const char *name;
    size_t name_size;
    uint64_t line;
} dotenv_t;

static bool begins(const char *text, const char *start) {
    return strncmp(text, start, strlen(start)) == 0;
}

static bool refuse(const dotenv_t *self, const char *why) {
    return keylist_refuse(self->list, FAULT_INVALID, "line %" PRIu64 ": %s", self->line, why);
}

static void notice(const dotenv_t *self, notice_t kind) {
    keylist_notice(self->list, kind, self->name, self->name_size);
}

/* ---- values ---- */

static void blanks_skip(dotenv_t *self) {
    static const char *const blanks[] = {" ", "\t", "\x1a", NO_BREAK_SPACE, BYTE_ORDER_MARK};
    for (size_t i = 0; i < sizeof blanks / sizeof *blanks;) {
        bool found = begins(self->at, blanks[i]);
        self->at += found ? strlen(blanks[i]) : 0;
        i = found ? 0 : i + 1;
    }
}

static bool variable_begins(const char *at) {
    return at[0] == '$' && (isalpha((unsigned char) at[1]) || (at[1] && strchr("_{(", at[1])));
}

static bool bare_take(dotenv_t *self) {
    char *value = self->at, *end = value;
    bool variable = false;
    for (; *end && *end != '\n' && !(*end == '#' && isblank((unsigned char) end[-1])); end++)
        variable = variable || variable_begins(end);
    if (*end == '#' && end[1] && !isspace((unsigned char) end[1]))
        notice(self, NOTICE_COMMENT);
    self->at = end;
    while (end > value && isblank((unsigned char) end[-1]))
        end--;
    if (variable)
        notice(self, NOTICE_VARIABLE);
    if (*value == '`' || begins(value, "\u201c") || begins(value, "\u2018") ||
        begins(value, "\u201e"))
        notice(self, NOTICE_QUOTES);
    return keylist_add(self->list, self->name, self->name_size, value, (size_t) (end - value));
}

/* Decodes the text between double quotes in place, and returns its new size. */
static size_t escapes_decode(const dotenv_t *self, char *value, size_t size) {
    static const char escapes[] = "nrt\"\\$", meanings[] = "\n\r\t\"\\$";
    bool variable = false, control = false, path = size > 2 && begins(value + 1, ":\\");
    size_t kept = 0;
    for (size_t i = 0; i < size; i++) {
        const char *escape = value[i] == '\\' ? strchr(escapes, value[i + 1]) : NULL;
        variable = variable || variable_begins(value + i);
        control = control || (escape && isalpha((unsigned char) *escape));
        path = path || (value[i] == '\\' && !escape);
        value[kept++] = *(escape ? &meanings[escape - escapes] : &value[i]);
        i += escape != NULL;
    }
    if (variable)
        notice(self, NOTICE_VARIABLE);
    if (control && path)
        notice(self, NOTICE_BACKSLASH);
    return kept;
}

static bool quoted_take(dotenv_t *self) {
    char quote = *self->at, *value = self->at + 1, *end = value;
    uint64_t lines = 0;
    for (; *end && *end != quote; end++) {
        end += quote == '"' && *end == '\\' && end[1];
        lines += *end == '\n';
    }
    if (!*end)
        return refuse(self, "the quote is not closed");
    self->at = end + 1;
    blanks_skip(self);
    if (*self->at && !strchr("#\n", *self->at))
        return refuse(self, lines ? "the quote is not closed, or text follows it in a later line"
                                  : "text follows the closing quote");
    self->line += lines;
    size_t size = (size_t) (end - value);
    return keylist_add(self->list, self->name, self->name_size, value,
                       quote == '"' ? escapes_decode(self, value, size) : size);
}

/* ---- lines ---- */

static void name_take(dotenv_t *self) {
    self->name = self->at;
    while (isalnum((unsigned char) *self->at) || (*self->at && strchr("_.-/", *self->at)) ||
           ((*self->at & 0x80) && !begins(self->at, NO_BREAK_SPACE)))
        self->at++;
    self->name_size = (size_t) (self->at - self->name);
    blanks_skip(self);
}

static bool assignment_take(dotenv_t *self) {
    name_take(self);
    if (self->name_size == strlen("export") && begins(self->name, "export") && *self->at != '=')
        name_take(self);
    if (*self->at == ':' && !self->list->count && isspace((unsigned char) self->at[1]))
        return refuse(self, RECORDS_YAML);
    if (!self->name_size || *self->at != '=')
        return refuse(self, self->list->count ? "expected NAME=VALUE"
                                              : "not JSON, and not NAME=VALUE as in a .env file");
    self->at++;
    blanks_skip(self);
    return *self->at == '"' || *self->at == '\'' ? quoted_take(self) : bare_take(self);
}

static bool lines_take(dotenv_t *self) {
    self->line = self->first_line;
    for (self->at = self->text; *self->at; self->line++) {
        blanks_skip(self);
        if (*self->at && !strchr("#\n", *self->at) && !assignment_take(self))
            return false;
        self->at += strcspn(self->at, "\n");
        self->at += *self->at == '\n';
    }
    return true;
}

/* ---- the file ---- */

/* Checks the encoding, and turns each remaining CR LF into LF. */
static bool text_clean(dotenv_t *self, size_t size) {
    char *text = self->text;
    size_t kept = 0;
    self->line = self->first_line;
    for (size_t at = 0, step; at < size; at += step) {
        step = text[at] ? utf8_step((const uint8_t *) text + at, size - at) : 0;
        if (!step)
            return refuse(self, "not text in UTF-8; save the file as UTF-8");
        self->line += text[at] == '\n';
        if (text[at] == '\r' && (at + 1 == size || text[at + 1] == '\n'))
            continue;
        memmove(text + kept, text + at, step);
        kept += step;
    }
    text[kept] = '\0';
    return true;
}

static bool text_read(dotenv_t *self, FILE *file) {
    size_t size = 0, capacity = 0;
    do {
        if (!ARRAY_RESERVE(self->text, capacity, size + BLOCK_BYTES + 1))
            return keylist_refuse(self->list, FAULT_NO_MEMORY, "out of memory");
        size += fread(self->text + size, 1, BLOCK_BYTES, file);
        self->text[size] = '\0';
        if (ferror(file))
            return keylist_refuse(self->list, FAULT_IO, "%s", text_file_problem(errno));
        if (strcmp(self->text, "DRAXSNAP") == 0)
            return refuse(self, RECORDS_SNAPSHOT);
        if (size > FILE_MAX_BYTES)
            return refuse(self, "not JSON, and too large for a .env file");
    } while (!feof(file));
    return text_clean(self, size);
}

bool keylist_dotenv_read(keylist_t *self, FILE *file, uint64_t line) {
    dotenv_t dotenv = {.list = self, .first_line = line, .line = line};
    bool read = text_read(&dotenv, file) && lines_take(&dotenv);
    free(dotenv.text);
    return read;
}
