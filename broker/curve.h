/* curve.h: a key of Curve25519, public or secret, and how people see a public one. */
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

/* In digits, not in ZeroMQ's Z85: a shell takes those as they are. */
curve_hex_t curve_hex(const curve_key_t *self);
/* False: `text` is not CURVE_HEX_DIGITS digits, in either case. */
bool curve_hex_parse(curve_key_t *out, const void *text, size_t size);
/* As memcmp. For public keys: its time tells where they differ. */
int curve_compare(const curve_key_t *a, const curve_key_t *b);

#endif
