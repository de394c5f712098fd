/* test.h: cmocka, after the four headers that it needs and does not include. */
#ifndef DRAX_TESTS_TEST_H
#define DRAX_TESTS_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#endif
