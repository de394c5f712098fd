/* zpl.h: reads configuration and secret files, which are in ZPL (ZeroMQ RFC 4) without sections.
 *
 *   file    = *( line newline )                         in any encoding that text.h accepts
 *   line    = [ name [ "=" value ] ] [ comment ] / ";" text
 *   value   = quoted / text without "#", trimmed of white space
 *   quoted  = "'" text "'" / """ text """
 *   comment = "#" text
 *
 * Outside a value, Unicode spaces count as spaces and invisible characters are ignored. A value is
 * returned as it is, because it may be a path.
 *
 * czmq's zconfig reads the same language, but is not used because it reads out of bounds if a line
 * exceeds 1024 bytes, does not report which line is wrong, and prints to standard output. A test
 * compares the two parsers on files that both accept.
 */
#ifndef DRAX_TEXT_ZPL_H
#define DRAX_TEXT_ZPL_H

#include <stdbool.h>
#include <sys/types.h>

#include "broker/text/text.h"

/* Reads the whole file into `*out` as a NUL-terminated string, which the caller must free even
 * after a failure. Returns NULL, or the reason why the file cannot be read. */
const char *zpl_load(const char *path, char **out, mode_t *mode);

/* A parser. Initialize only `rest`, with the text, which the parser modifies. */
typedef struct zpl {
    char *rest;
    unsigned line; /* starts at 1 */
    char *name, *value;
    /* Continues a sentence that begins with "the line"; NULL if there is none. */
    const char *problem;
    char hint[TEXT_HINT_BYTES]; /* text_hint of the line, to be appended to a problem */
} zpl_t;

/* Advances to the next line that has a name. Returns false at the end, or if `problem` is set. */
bool zpl_next(zpl_t *self);

#endif
