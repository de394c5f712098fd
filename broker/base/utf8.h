/* utf8.h: validation of UTF-8.
 *
 * Overlong forms, surrogates and code points above U+10FFFF are invalid (Unicode, table 3-7).
 */
#ifndef DRAX_BROKER_BASE_UTF8_H
#define DRAX_BROKER_BASE_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The size in bytes of the character at `at`, or 0 if it is invalid or longer than the `left` bytes
 * that remain. `left` must be at least 1. */
size_t utf8_step(const uint8_t *at, size_t left);

/* Whether all `size` bytes are valid UTF-8. */
bool utf8_valid(const void *data, size_t size);

#endif
