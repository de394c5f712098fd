/* curve.c: see curve.h. */
#include "broker/curve.h"

#include <string.h>

curve_hex_t curve_hex(const curve_key_t *self) {
    static const char digits[] = "0123456789abcdef";
    curve_hex_t hex = {""};
    for (size_t i = 0; i < CURVE_KEY_BYTES; i++) {
        hex.text[2 * i] = digits[self->bytes[i] >> 4];
        hex.text[2 * i + 1] = digits[self->bytes[i] & 15];
    }
    return hex;
}

/* Returns -1 if `digit` is not a hexadecimal digit. */
static int digit_value(uint8_t digit) {
    if (digit >= '0' && digit <= '9')
        return digit - '0';
    int lower = digit | 0x20;
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

bool curve_hex_parse(curve_key_t *out, const void *text, size_t size) {
    const uint8_t *digits = text;
    if (size != CURVE_HEX_DIGITS)
        return false;
    for (size_t i = 0; i < CURVE_KEY_BYTES; i++) {
        int high = digit_value(digits[2 * i]), low = digit_value(digits[2 * i + 1]);
        if (high < 0 || low < 0)
            return false;
        out->bytes[i] = (uint8_t) (high << 4 | low);
    }
    return true;
}

int curve_compare(const curve_key_t *a, const curve_key_t *b) {
    return memcmp(a->bytes, b->bytes, CURVE_KEY_BYTES);
}
