/* text.h: what people type, paste and save, read in one way by drax-cli, draxd and libdrax.
 *
 * What has one meaning is taken. What has two is refused, with the way out.
 */
#ifndef DRAX_TEXT_TEXT_H
#define DRAX_TEXT_TEXT_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* ---- amounts (amount.c), in any case and with blanks; below 2^53, fractions dropped ---- */

/* 500ms, 1.5s, 1m30s, 1 day 2 hours. A number alone is seconds. */
bool text_duration_parse(const char *text, uint64_t *out_ms);
/* 4096, 64kB, 1.5 MiB; k and M alone are KiB and MiB. */
bool text_size_parse(const char *text, uint64_t *out_bytes);

/* ---- addresses (endpoints.c) ---- */

#define TEXT_PORT "2380"

/* Writes HOST:PORT[,HOST:PORT...] to `out`, of addresses as they are pasted: with a scheme, a
 * slash, quotes, the brackets of a list, and commas, semicolons or blanks between them. With
 * `guess`, TEXT_PORT and 127.0.0.1 stand for what is left out. Returns NULL, or what to do instead.
 * Whether hosts and ports are valid, address_valid tells. */
const char *text_endpoints_clean(char *out, size_t size, const char *text, bool guess);

/* ---- files (file.c) ---- */

/* The text at `fd` as UTF-8 with newlines, from UTF-8, UTF-16 or UTF-32, with a byte-order mark or
 * not, and with the line ends that its first line has. A read fails with EILSEQ where UTF-16 or 32
 * is damaged; other bytes pass as they are. fclose leaves `fd` open. NULL: out of memory. */
FILE *text_file_open(int fd);
/* Why a read of it failed, from its errno. */
const char *text_file_problem(int error);

#endif
