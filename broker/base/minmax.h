/* minmax.h: the smaller and the larger of two numbers.
 *
 * The result has the type of a + b, and each argument is evaluated once. A mix of signed and
 * unsigned variables gets a warning from -Wconversion. The result is not a constant expression. */
#ifndef DRAX_BROKER_BASE_MINMAX_H
#define DRAX_BROKER_BASE_MINMAX_H

#define MIN_OF(a, b) MINMAX_FUNCTION(min, (a) + (b))(a, b)
#define MAX_OF(a, b) MINMAX_FUNCTION(max, (a) + (b))(a, b)

/* clang-format off */
#define MINMAX_FUNCTION(which, sum)                                                                \
    _Generic((sum),                                                                                \
        int: which##_of_int,              unsigned: which##_of_uint,                               \
        long: which##_of_long,            unsigned long: which##_of_ulong,                         \
        long long: which##_of_llong,      unsigned long long: which##_of_ullong,                   \
        double: which##_of_double)

#define MINMAX_DEFINE(name, type)                                                                  \
    static inline type min_of_##name(type a, type b) { return a < b ? a : b; }                     \
    static inline type max_of_##name(type a, type b) { return a > b ? a : b; }
/* clang-format on */

MINMAX_DEFINE(int, int)
MINMAX_DEFINE(uint, unsigned)
MINMAX_DEFINE(long, long)
MINMAX_DEFINE(ulong, unsigned long)
MINMAX_DEFINE(llong, long long)
MINMAX_DEFINE(ullong, unsigned long long)
MINMAX_DEFINE(double, double)

#endif
