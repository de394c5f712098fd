/* test.h: cmocka, after the four headers that it needs and does not include. */
#ifndef DRAX_TESTS_TEST_H
#define DRAX_TESTS_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

/* Like assert_true, but the static analyzer sees that the test goes no further if it fails. */
#define require(condition)                                                                         \
    ((condition) ? (void) 0 : (_assert_true(0, #condition, __FILE__, __LINE__), abort()))

#endif
