/* curve.h: a public or secret Curve25519 key, and the text form that users see of a public key. */
#ifndef DRAX_BROKER_CURVE_H
#define DRAX_BROKER_CURVE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CURVE_KEY_BYTES 32u
#define CURVE_HEX_DIGITS 64u

typedef struct curve_key {
    uint8_t bytes[CURVE_KEY_BYTES];
} curve_key_t;

typedef struct curve_hex {
    char text[CURVE_HEX_DIGITS + 1];
} curve_hex_t;

/* Formats a key in hexadecimal, which needs no quoting in a shell, unlike ZeroMQ's Z85. */
curve_hex_t curve_hex(const curve_key_t *self);
/* Returns false unless `text` is CURVE_HEX_DIGITS hexadecimal digits, in upper or lower case. */
bool curve_hex_parse(curve_key_t *out, const void *text, size_t size);
/* Compares like memcmp. Use it only for public keys, because it does not run in constant time. */
int curve_compare(const curve_key_t *a, const curve_key_t *b);

#endif
