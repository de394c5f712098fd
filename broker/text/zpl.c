/* zpl.c: see zpl.h. */
#include "broker/text/zpl.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "broker/text/text.h"

#define SPACES " \t\r\v\f"

static const char *text_load(int fd, char text[LIMIT_CONFIG_BYTES + 1]) {
    FILE *file = text_file_open(fd);
    if (!file)
        return "out of memory";
    size_t size = fread(text, 1, LIMIT_CONFIG_BYTES + 1, file);
    const char *problem = ferror(file) ? text_file_problem(errno) : NULL;
    (void) fclose(file);
    if (problem)
        return problem;
    if (size > LIMIT_CONFIG_BYTES)
        return "too large";
    text[size] = '\0';
    return strlen(text) < size ? "not a text file" : NULL;
}

const char *zpl_load(const char *path, char **out, mode_t *mode) {
    struct stat status = {0};
    *out = calloc(1, LIMIT_CONFIG_BYTES + 1);
    if (!*out)
        return "out of memory";
    /* Non-blocking: opening a pipe must not wait for its writer. */
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return strerror(errno);
    const char *problem = fstat(fd, &status) != 0    ? strerror(errno)
                          : !S_ISREG(status.st_mode) ? "not a regular file"
                                                     : text_load(fd, *out);
    (void) close(fd); /* cannot lose data, because the file was only read */
    *mode = status.st_mode;
    return problem;
}

/* Extracts the value from the text after the "=", in place. */
static int value_cut(char *text, char **out) {
    text += strspn(text, SPACES);
    if (*text == '"' || *text == '\'') {
        char *end = strchr(text + 1, *text);
        if (!end)
            return DRAX_EINVAL;
        *end++ = '\0';
        *out = text + 1;
        text_plain(end, strlen(end));
        end += strspn(end, SPACES);
        return *end == '\0' || *end == '#' ? 0 : DRAX_EINVAL;
    }
    size_t size = strcspn(text, "#");
    while (size > 0 && strchr(SPACES, text[size - 1]))
        size--;
    text[size] = '\0';
    *out = text;
    return 0;
}

static const char *line_cut(zpl_t *self, char *name) {
    size_t name_size = strcspn(name, SPACES "=#");
    char *rest = name + name_size + strspn(name + name_size, SPACES);
    self->name = name;
    self->value = rest; /* empty if the line has only a name */
    if (*rest == '=') {
        if (value_cut(rest + 1, &self->value))
            return "has a quote that is not closed, or text after the closing quote";
        if (strncmp(self->value, "\u201c", 3) == 0 || strncmp(self->value, "\u2018", 3) == 0)
            return "has curly quotes; type straight ones";
    } else if (*rest == '#' || *rest == '\0') {
        *rest = '\0';
    } else {
        return "is not NAME = VALUE";
    }
    name[name_size] = '\0';
    return NULL;
}

/* Whether a setting follows a character that an editor may show as the end of the line. It would be
 * taken for a part of the comment or value before it. */
static bool hides_line(const char *line) {
    for (; *line; line += text_character(line).size)
        if (*line == '\r' || text_character(line).kind == TEXT_LINE_END)
            break;
    return *line && strchr(line, '=');
}

bool zpl_next(zpl_t *self) {
    while (self->rest && !self->problem) {
        char *line = strsep(&self->rest, "\n");
        text_plain(line, strcspn(line, "="));
        char *name = line + strspn(line, SPACES);
        self->line++;
        text_hint(self->hint, name);
        if (hides_line(name)) {
            self->problem = "has a line ending of another kind inside it";
            return false;
        }
        if (*name == '\0' || *name == '#' || *name == ';')
            continue;
        self->problem = line_cut(self, name);
        return !self->problem;
    }
    return false;
}
