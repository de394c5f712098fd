/* text.h: parsers for user input, which drax-cli, draxd and libdrax share.
 *
 * They accept any input that is unambiguous. They refuse ambiguous input, and say how to correct
 * it.
 */
#ifndef DRAX_TEXT_TEXT_H
#define DRAX_TEXT_TEXT_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* ---- amounts (amount.c) ----
 *
 * Units are case-insensitive, and spaces are allowed. The result is rounded down, and must be less
 * than 2^53.
 */

/* Parses, for example, 500ms, 1.5s, 1m30s or "1 day 2 hours". A number without a unit is
 * seconds. */
bool text_duration_parse(const char *text, uint64_t *out_ms);
/* Parses, for example, 4096, 64kB or "1.5 MiB". The units k and M mean KiB and MiB. */
bool text_size_parse(const char *text, uint64_t *out_bytes);

/* ---- pasted characters (character.c) ---- */

#define TEXT_HINT_BYTES 64u

typedef enum {
    TEXT_ASCII,
    TEXT_OTHER,     /* none of the following, for example a letter with an accent */
    TEXT_SPACE,     /* looks like a space */
    TEXT_INVISIBLE, /* has no width */
    TEXT_LINE_END,  /* some editors show it as the end of a line */
    TEXT_LOOKALIKE, /* stands where a hyphen, a slash or another character was meant */
    TEXT_QUOTE,
    TEXT_DASH
} text_kind_t;

typedef struct text_character {
    uint32_t code;
    size_t size; /* in bytes; at least 1 */
    text_kind_t kind;
    const char *name; /* static; NULL for TEXT_ASCII and TEXT_OTHER */
} text_character_t;

/* The first character of `text`. A byte that is not UTF-8 is read as Windows-1252. */
text_character_t text_character(const char *text);
/* In the first `size` bytes of the string, replaces each TEXT_SPACE with an ASCII space, and drops
 * each TEXT_INVISIBLE. The rest of the string moves up. */
void text_plain(char *text, size_t size);
/* Does that to a copy in `out`, and returns the copy without spaces at its ends. Returns `text`
 * itself if it does not fit. */
const char *text_plain_copy(char *out, size_t size, const char *text);
/* Returns `out`, with words to append to an error message about `text`, such as "; it contains
 * U+00A0 (no-break space)". They are empty if no character of `text` has a `name`. */
const char *text_hint(char out[TEXT_HINT_BYTES], const char *text);

/* ---- addresses (endpoints.c) ---- */

#define TEXT_PORT "2380"

/* Normalizes pasted addresses to HOST:PORT[,HOST:PORT...] in `out`. The input may have schemes,
 * trailing slashes, quotes and list brackets, and may be separated by commas, semicolons or spaces.
 * Invisible characters are dropped. With `guess`, a missing port is TEXT_PORT and a missing host is
 * 127.0.0.1. Returns NULL, or advice on how to correct the input. It does not validate hosts and
 * ports; address_valid does. */
const char *text_endpoints_clean(char *out, size_t size, const char *text, bool guess);

/* ---- secrets (secret.c) ---- */

#define TEXT_SECRET_ADVICE "this looks like the contents of a secret file; give its path instead"

/* Whether `text`, which was given as a path or an address, looks like a cluster secret file,
 * credentials or a PEM file, or a line of one, also in base64. No message may then repeat it. A
 * path that exists is never a secret. */
bool text_is_secret(const char *text);

/* ---- files (file.c) ---- */

/* Opens a stream that reads `fd` as UTF-8 with "\n" line endings. The input may be UTF-8, with or
 * without a byte-order mark, UTF-16 likewise, or UTF-32 with one. Its first line determines the
 * kind of line ending. Reading invalid UTF-16 or UTF-32 fails with EILSEQ, but invalid UTF-8 is
 * passed through. fclose leaves `fd` open. Returns NULL if memory runs out. */
FILE *text_file_open(int fd);
/* Describes the errno of a failed read from such a stream. */
const char *text_file_problem(int error);

#endif
