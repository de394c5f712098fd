/* zpl.h: files of settings and of keys, in ZPL (ZeroMQ RFC 4) without sections:
 *
 *   file    = *( line newline )                         saved in any way that text.h takes
 *   line    = [ name [ "=" value ] ] [ comment ] / ";" text
 *   value   = quoted / text without "#", white space at both ends left out
 *   quoted  = "'" text "'" / """ text """
 *   comment = "#" text
 *
 * Read here instead of through czmq's zconfig, which takes the same language: zconfig reads out of
 * bounds where a line exceeds 1024 bytes, does not say which line is at fault, and prints to
 * standard output. A test compares the two on files that both accept.
 */
#ifndef DRAX_TEXT_ZPL_H
#define DRAX_TEXT_ZPL_H

#include <stdbool.h>
#include <sys/types.h>

/* The whole file, ended by NUL, in `*out`, which the caller frees also after a failure. Returns
 * NULL, or why it cannot be read. */
const char *zpl_load(const char *path, char **out, mode_t *mode);

/* Begins with `rest` alone: the text, which is cut into pieces. */
typedef struct zpl {
    char *rest;
    unsigned line; /* from 1 */
    char *name, *value;
    const char *problem; /* goes on from "the line"; NULL: none */
} zpl_t;

/* To the next line that has a name. False: there is none, or there is a problem. */
bool zpl_next(zpl_t *self);

#endif
