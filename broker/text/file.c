/* file.c: a stdio stream that converts the encodings and line endings of common editors.
 *
 *   descriptor -> `raw` -> iconv, unless it is UTF-8 -> `text` -> line endings -> the reader
 *
 * It never waits for more input than it needs, so another program can feed the reader line by line.
 */
#include <assert.h>
#include <errno.h>
#include <iconv.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/text/text.h"

#define RAW_BYTES 8192u
#define SIGNATURE_BYTES 4u

typedef enum { ENDS_UNKNOWN, ENDS_NEWLINE, ENDS_RETURN } ends_t;

typedef struct source {
    int fd;
    bool begun, ended, converts;
    iconv_t converter;
    char raw[RAW_BYTES];
    size_t raw_size;
    char text[2 * RAW_BYTES];
    size_t text_size, text_at;
    ends_t ends;
    bool after_return;
} source_t;

/* The first bytes by which an encoding is detected. `?` matches an ASCII character. */
static const struct encoding {
    const char *signature;
    size_t size, skip;
    const char *name; /* NULL for UTF-8 */
} encodings[] = {
    {"\xff\xfe\0\0", 4, 4, "UTF-32LE"}, {"\0\0\xfe\xff", 4, 4, "UTF-32BE"},
    {"\xff\xfe", 2, 2, "UTF-16LE"},     {"\xfe\xff", 2, 2, "UTF-16BE"},
    {"?\0?\0", 4, 0, "UTF-16LE"},       {"\0?\0?", 4, 0, "UTF-16BE"},
    {"\xef\xbb\xbf", 3, 3, NULL},       {"", 0, 0, NULL},
};

static bool raw_read(source_t *self) {
    ssize_t got;
    do
        got = read(self->fd, self->raw + self->raw_size, RAW_BYTES - self->raw_size);
    while (got < 0 && errno == EINTR);
    self->ended = got == 0;
    self->raw_size += got > 0 ? (size_t) got : 0;
    return got >= 0;
}

static void raw_drop(source_t *self, size_t size) {
    assert(size <= self->raw_size);
    self->raw_size -= size;
    memmove(self->raw, self->raw + size, self->raw_size);
}

static bool signature_matches(const source_t *self, const struct encoding *encoding) {
    bool fits = self->raw_size >= encoding->size;
    for (size_t i = 0; fits && i < encoding->size; i++) {
        unsigned char byte = (unsigned char) self->raw[i];
        fits = encoding->signature[i] == '?' ? byte >= '\t' && byte <= '~'
                                             : self->raw[i] == encoding->signature[i];
    }
    return fits;
}

static bool source_begin(source_t *self) {
    const struct encoding *encoding = encodings;
    while (self->raw_size < SIGNATURE_BYTES && !self->ended &&
           !memchr(self->raw, '\n', self->raw_size))
        if (!raw_read(self))
            return false;
    while (!signature_matches(self, encoding))
        encoding++;
    if (encoding->name) {
        self->converter = iconv_open("UTF-8", encoding->name);
        if ((intptr_t) self->converter == -1)
            return false;
    }
    raw_drop(self, encoding->skip);
    self->converts = encoding->name;
    self->begun = true;
    return true;
}

/* Converts `raw` into `text`, which must have been consumed. Returns false if the very next input
 * is invalid. */
static bool text_make(source_t *self) {
    char *from = self->raw, *to = self->text;
    size_t left = 0, room = sizeof self->text;
    bool damaged = false;
    if (self->converts) {
        left = self->raw_size;
        damaged = iconv(self->converter, &from, &left, &to, &room) == (size_t) -1 &&
                  (errno == EILSEQ || self->ended);
    } else {
        to = mempcpy(to, from, self->raw_size);
    }
    raw_drop(self, self->raw_size - left);
    self->text_at = 0;
    self->text_size = (size_t) (to - self->text);
    if (damaged)
        errno = EILSEQ;
    return self->text_size || !damaged;
}

static size_t text_give(source_t *self, char *out, size_t room) {
    size_t size = 0;
    while (size < room && self->text_at < self->text_size) {
        char byte = self->text[self->text_at++];
        bool second = self->after_return && byte == '\n';
        if (self->ends == ENDS_UNKNOWN && (byte == '\n' || byte == '\r'))
            self->ends = byte == '\n' ? ENDS_NEWLINE : ENDS_RETURN;
        self->after_return = self->ends == ENDS_RETURN && byte == '\r';
        if (self->after_return)
            byte = '\n';
        if (!second)
            out[size++] = byte;
    }
    return size;
}

static ssize_t source_read(void *cookie, char *out, size_t room) {
    source_t *self = cookie;
    size_t size;
    if (!self->begun && !source_begin(self))
        return -1;
    while ((size = text_give(self, out, room)) == 0) {
        if (!text_make(self))
            return -1;
        if (self->text_size == 0 && self->ended)
            return 0;
        if (self->text_size == 0 && !raw_read(self))
            return -1;
    }
    return (ssize_t) size;
}

static int source_close(void *cookie) {
    source_t *self = cookie;
    if (self->converts)
        (void) iconv_close(self->converter);
    free(self);
    return 0;
}

FILE *text_file_open(int fd) {
    source_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->fd = fd;
    FILE *file =
        fopencookie(self, "r", (cookie_io_functions_t){.read = source_read, .close = source_close});
    if (!file)
        free(self);
    return file;
}

const char *text_file_problem(int error) {
    return error == EILSEQ ? "its UTF-16 is damaged or cut off" : strerror(error);
}
