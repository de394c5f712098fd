/* decimal.c: see decimal.h. */
#include "broker/base/decimal.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>

bool decimal_parse(slice_t text, int64_t *out) {
    char copy[DECIMAL_BYTES] = "";
    if (text.size == 0 || text.size >= sizeof copy)
        return false;
    memcpy(copy, text.data, text.size);
    const char *at = copy + strspn(copy, " \t\n\v\f\r");
    const int sign = *at == '-' ? -1 : 1;
    at += *at == '-' || *at == '+';
    const char *first = at;
    int64_t number = 0;
    for (; *at >= '0' && *at <= '9'; at++)
        if (ckd_mul(&number, number, 10) || ckd_add(&number, number, sign * (*at - '0')))
            return false;
    if (at == first || at + strspn(at, " \r\n") != copy + text.size)
        return false;
    *out = number;
    return true;
}

slice_t decimal_write(int64_t number, char digits[static DECIMAL_BYTES]) {
    int size = snprintf(digits, DECIMAL_BYTES, "%" PRId64, number);
    return (slice_t){(const uint8_t *) digits, (size_t) size};
}
