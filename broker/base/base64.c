/* base64.c: three bytes are four digits of six bits each. */
#include "broker/base/base64.h"

void base64_encode(slice_t bytes, uint8_t *out) {
    static const uint8_t digits[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    for (size_t i = 0; i < bytes.size; i += 3) {
        size_t left = bytes.size - i;
        uint32_t group = (uint32_t) bytes.data[i] << 16;
        group |= left > 1 ? (uint32_t) bytes.data[i + 1] << 8 : 0;
        group |= left > 2 ? bytes.data[i + 2] : 0;
        *out++ = digits[group >> 18];
        *out++ = digits[group >> 12 & 63];
        *out++ = left > 1 ? digits[group >> 6 & 63] : '=';
        *out++ = left > 2 ? digits[group & 63] : '=';
    }
}

/* -1 if the character is not a digit. */
static int digit_value(uint8_t digit) {
    if (digit >= 'A' && digit <= 'Z')
        return digit - 'A';
    if (digit >= 'a' && digit <= 'z')
        return digit - 'a' + 26;
    if (digit >= '0' && digit <= '9')
        return digit - '0' + 52;
    if (digit == '+' || digit == '-')
        return 62;
    return digit == '/' || digit == '_' ? 63 : -1;
}

bool base64_decode(slice_t text, uint8_t *out, size_t *size) {
    uint32_t group = 0;
    size_t digits = 0, padding = 0, written = 0;
    for (size_t i = 0; i < text.size; i++) {
        int value = digit_value(text.data[i]);
        if (value >= 0 && !padding) {
            group = group << 6 | (uint32_t) value;
            if (digits++ % 4) /* each digit of a group but the first completes a byte */
                out[written++] = (uint8_t) (group >> (digits * 6 % 8));
        } else if (text.data[i] == '=') {
            padding++;
        } else if (text.data[i] != '\n' && text.data[i] != '\r') {
            return false;
        }
    }
    *size = written;
    return digits % 4 != 1 && (!padding || padding == (4 - digits % 4) % 4);
}

bool base64_is_canonical(slice_t text) {
    size_t digits = text.size;
    while (digits && text.data[digits - 1] == '=')
        digits--;
    size_t padding = text.size - digits;
    if (text.size % 4 != 0 || padding > 2)
        return false;
    for (size_t i = 0; i < digits; i++)
        if (digit_value(text.data[i]) < 0 || text.data[i] == '-' || text.data[i] == '_')
            return false;
    /* Each padding character leaves two bits of the last digit unused, and those must be 0. */
    return !padding || digit_value(text.data[digits - 1]) % (1 << 2 * padding) == 0;
}
